"""The stand-in for CUDA follows CUDA's rules. On a real GPU, the tests with the fixture ``gpu`` check the rules."""

from __future__ import annotations

import io

import pytest
import torch

CPU_ONLY_CALLS = {
    "two devices": (lambda x: x + torch.ones(3), "same device"),
    "a network on the cpu": (lambda x: torch.nn.Linear(3, 1)(x), "same device"),
    "numpy": (lambda x: x.numpy(), "Use Tensor.cpu"),
    "indices of the gpu": (lambda x: torch.ones(3)[x.long()], "indices should be"),
    "a generator of the cpu": (lambda x: torch.rand(3, device=x.device, generator=torch.Generator()), "generator"),
    "integer matrices": (lambda x: x.long()[None] @ x.long()[:, None], "not implemented"),
}


@pytest.mark.parametrize("name", CPU_ONLY_CALLS)
def test_cpu_only_calls_are_rejected_on_gpu(name, gpu):
    call, message = CPU_ONLY_CALLS[name]
    call(torch.ones(3))

    with pytest.raises((RuntimeError, TypeError), match=message):
        call(torch.ones(3, device=gpu))


def test_cpu_scalars_and_indices_are_accepted_on_gpu(gpu):
    x = torch.arange(3.0, device=gpu)

    assert (x * torch.tensor(2.0))[torch.tensor([2, 1])].tolist() == [4, 2]


def test_gradient_is_on_same_device_as_tensor(gpu):
    on_cpu = torch.tensor([1.0, 2.0], requires_grad=True)
    on_gpu = torch.tensor([3.0, 4.0], device=gpu, requires_grad=True)

    (on_cpu.to(gpu) * on_gpu).sum().backward()

    assert (on_cpu.grad.device.type, on_cpu.grad.tolist()) == ("cpu", [3, 4])
    assert (on_gpu.grad.device, on_gpu.grad.tolist()) == (gpu, [1, 2])


def test_gpu_has_separate_random_generator(gpu):
    torch.manual_seed(0)
    on_cpu = torch.rand(3)

    torch.manual_seed(0)
    on_gpu = torch.rand(3, device=gpu)

    assert torch.equal(torch.rand(3), on_cpu)
    assert not torch.equal(on_gpu.cpu(), on_cpu)


def test_load_restores_device_unless_map_location_is_given(gpu):
    file = io.BytesIO()
    torch.save([torch.ones(2, device=gpu), torch.ones(2)], file)

    for location, expected in ((None, ["cuda", "cpu"]), ("cpu", ["cpu", "cpu"]), (gpu, ["cuda", "cuda"])):
        loaded = torch.load(io.BytesIO(file.getvalue()), map_location=location)
        assert [tensor.device.type for tensor in loaded] == expected


def test_memory_is_limited_and_freed(stand_in):
    torch.cuda.set_per_process_memory_fraction(1000 / stand_in.memory, 1)
    held = torch.ones(200, device="cuda:1")

    assert stand_in.used == {1: 800}

    with pytest.raises(torch.OutOfMemoryError):
        held + 1

    del held
    assert torch.ones(250, device="cuda:1").numel() == 250


def test_synchronisations_are_counted_by_source_line(stand_in):
    x = torch.ones(3, device="cuda") * 2
    assert not stand_in.waits

    x.sum().item()
    x.cpu()
    x[x > 0]

    assert list(stand_in.waits.values()) == [1, 1, 1]
    assert all(line.startswith(__file__) for line in stand_in.waits)


def test_device_side_assert_fails_all_later_work(stand_in):
    x = torch.ones(3, device="cuda")

    for work in (lambda: x[torch.tensor([3])], lambda: x + 1, torch.cuda.synchronize):
        with pytest.raises(RuntimeError, match="device-side assert"):
            work()

    assert torch.ones(3).sum() == 3

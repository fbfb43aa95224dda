"""The ways in which CUDA's kernels differ from the CPU's: determinism, asserts, integers, and random numbers."""

from __future__ import annotations

import warnings
from typing import Any

import torch
from torch.utils._python_dispatch import TorchDispatchMode

from .state import DEVICE_ASSERT, HOST, Cuda, index_of

UNCHECKED = {  # frequent functions that need none of the checks below
    *("add", "add_", "sub", "sub_", "__rsub__", "mul", "mul_", "div", "div_", "__rdiv__", "neg", "pow", "lerp_"),
    *("addcmul_", "addcdiv_", "abs", "exp", "log", "sqrt", "square", "sin", "cos", "tanh", "relu", "silu", "gelu"),
    *("clamp", "where", "isfinite", "all", "any", "sum", "mean", "softmax", "layer_norm", "group_norm", "conv2d"),
    *("linear", "view", "reshape", "flatten", "squeeze", "unsqueeze", "expand", "transpose", "permute", "detach"),
    *("cat", "stack", "zeros", "ones", "empty", "zeros_like", "ones_like", "requires_grad_"),
}
_SYNCHRONISING = {"nonzero", "masked_select", "equal", "_unique2", "unique_dim", "_linalg_check_errors"}
_ASSERTING = {"embedding", "index", "index_select", "gather", "nll_loss_forward", "multinomial", "binary_cross_entropy"}
_PRODUCTS = {"mm", "bmm", "addmm", "baddbmm", "mv", "addmv", "dot"}
_NOT_DETERMINISTIC = {  # from the documentation of torch.use_deterministic_algorithms
    *("avg_pool3d_backward", "_adaptive_avg_pool2d_backward", "_adaptive_avg_pool3d_backward"),
    *("adaptive_max_pool2d_backward", "fractional_max_pool2d_backward", "max_unpool2d", "max_unpool3d"),
    *("upsample_linear1d_backward", "upsample_bicubic2d_backward", "upsample_trilinear3d_backward"),
    *("upsample_bilinear2d_backward", "reflection_pad1d_backward", "reflection_pad2d_backward"),
    *("grid_sampler_2d_backward", "grid_sampler_3d_backward", "nll_loss2d_forward", "_ctc_loss_backward"),
    *("histc", "put_"),
}


class KernelMode(TorchDispatchMode):
    """Intercepts each kernel that runs on a GPU, also in backward passes."""

    def __init__(self, cuda: Cuda) -> None:
        super().__init__()
        self.cuda = cuda

    @classmethod
    def _should_skip_dynamo(cls) -> bool:
        return False  # nothing is compiled here, and the guard against it would import torch's compiler

    def __torch_dispatch__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        if self.cuda.running == HOST:
            return func(*args, **kwargs)

        self.cuda.check()
        name = func.overloadpacket.__name__
        if name in _SYNCHRONISING or (name == "_local_scalar_dense" and index_of(args[0]) != HOST):
            self.cuda.wait()
        if name in _PRODUCTS and not (args[0].is_floating_point() or args[0].is_complex()):
            raise NotImplementedError(f"\"{name}_cuda\" not implemented for '{args[0].dtype}'")
        if not _is_deterministic(name, func, args) and torch.are_deterministic_algorithms_enabled():
            _alert_not_deterministic(name)

        try:
            result = self._run(func, args, kwargs)
        except (IndexError, RuntimeError) as error:
            if name not in _ASSERTING:
                raise
            self.cuda.broken = True
            raise RuntimeError(DEVICE_ASSERT) from error

        if name == "clone":  # such as the copy that a hook keeps in a backward pass
            self.cuda.mark(result, index_of(args[0]))
        return result

    def _run(self, func: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        """Run a kernel. A random kernel draws from the generator of the current GPU."""
        if torch.Tag.nondeterministic_seeded not in func.tags or kwargs.get("generator") is not None:
            return func(*args, **kwargs)

        host_generator = torch.default_generator
        gpu_generator = self.cuda.generators[self.cuda.running]
        host_state = host_generator.get_state()
        host_generator.set_state(gpu_generator.get_state())
        try:
            return func(*args, **kwargs)
        finally:
            gpu_generator.set_state(host_generator.get_state())
            host_generator.set_state(host_state)


def _is_deterministic(name: str, func: Any, args: Any) -> bool:
    """Whether CUDA has a deterministic kernel for this call."""
    if name == "median":
        return func._overloadname != "dim"
    if name == "cumsum":
        return not args[0].is_floating_point()
    if name == "bincount":
        return len(args) < 2 or args[1] is None  # without weights
    return name not in _NOT_DETERMINISTIC


def _alert_not_deterministic(name: str) -> None:
    """Raise torch's error, or give its warning."""
    message = (
        f"{name}_cuda does not have a deterministic implementation, but you set "
        "'torch.use_deterministic_algorithms(True)'."
    )
    if not torch.is_deterministic_algorithms_warn_only_enabled():
        raise RuntimeError(message)
    warnings.warn(message, stacklevel=1)

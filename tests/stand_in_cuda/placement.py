"""CUDA's rules for the devices of tensors, applied to each function of torch that Python calls."""

from __future__ import annotations

from typing import Any

import torch
from torch import Tensor
from torch.overrides import TorchFunctionMode

from .kernels import UNCHECKED
from .state import HOST, Cuda, device_of, holder_of, index_of

_MOVES = {"to", "cuda", "cpu", "type_as"}
_QUERIES = {"dim", "size", "numel", "__len__", "stride", "element_size", "is_floating_point", "is_complex", "_parse_to"}
_FROM_SHAPE = {"arange", "empty", "eye", "full", "linspace", "ones", "rand", "randint", "randn", "randperm", "zeros"}
_FROM_DATA = {"tensor", "as_tensor", "asarray"}
_AUTOGRAD = {"backward", "grad"}
_ACROSS_DEVICES = {  # these functions copy, or read only the metadata of the second argument
    *("copy_", "set_", "__set__", "module_load", "view_as", "reshape_as", "expand_as"),
    *("is_same_size", "result_type", "_has_compatible_shallow_copy_type"),
}
_WITHOUT_HOST_SCALARS = {"cat", "stack", "equal"}
_IN_PLACE_OPERATORS = {"__iadd__", "__isub__", "__imul__"}


class PlacementMode(TorchFunctionMode):
    """Checks the devices of the arguments, and marks the results."""

    def __init__(self, cuda: Cuda) -> None:
        super().__init__()
        self.cuda = cuda

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        name = getattr(func, "__name__", "")
        kwargs = dict(kwargs or {})
        if name == "__get__":
            return self._read_attribute(func, args[0])
        if name in _QUERIES:
            return func(*args, **kwargs)
        if name in _MOVES and isinstance(args[0], Tensor) and not args[0].is_meta:
            return self._move(name, args[0], args[1:], kwargs)
        if name == "device":
            return func(*map(_name_device, args[:1]), *args[1:], **kwargs)
        if name == "get_device":
            return index_of(args[0])
        if name == "pin_memory":
            return args[0]
        if name == "is_pinned":
            return False
        kwargs.pop("pin_memory", None)
        return self._run_operation(func, name, args, kwargs)

    def _run_operation(self, func: Any, name: str, args: Any, kwargs: dict[str, Any]) -> Any:
        """Run an operation on the arguments' device, or on the device given by keyword."""
        inputs = _collect_tensors([*args, *kwargs.values()])
        indices = [index_of(tensor) for tensor in inputs]
        index = self._find_common_device(name, args, inputs, indices)

        from_tensor = name in _FROM_DATA and bool(args) and isinstance(args[0], Tensor)
        if name in _FROM_SHAPE or (name in _FROM_DATA and not from_tensor):
            index = HOST
        if kwargs.get("device") is not None:
            if from_tensor:
                args = (self._move("to", args[0], (kwargs["device"],), {}), *args[1:])
            index = self.cuda.index(kwargs["device"])
            if index != HOST:
                kwargs["device"] = "cpu"
                if name in _FROM_DATA and not from_tensor:
                    self.cuda.wait()

        self._check_support(name, index, kwargs)
        result = self._call(func, name, index, args, kwargs)

        if name == "grad":
            variables = _collect_tensors(args[1] if len(args) > 1 else kwargs["inputs"])
            for variable, gradient in zip(variables, result, strict=False):
                if gradient is not None:
                    self.cuda.mark(gradient, index_of(variable))
        elif index != HOST:
            on_host = [
                holder_of(tensor) for tensor, tensor_index in zip(inputs, indices, strict=True) if tensor_index == HOST
            ]
            for tensor in _collect_tensors(result):
                if not any(holder_of(tensor) is holder for holder in on_host):  # else it is a view of an argument
                    self.cuda.mark(tensor, index)
        return result

    def _call(self, func: Any, name: str, index: int, args: Any, kwargs: dict[str, Any]) -> Any:
        """Call a function. `KernelMode` is slow, so it is bypassed where none of its checks apply."""
        if index == HOST or (name in UNCHECKED and not self.cuda.broken):
            with torch._C._DisableTorchDispatch():
                return func(*args, **kwargs)
        before = self.cuda.running
        self.cuda.running = index
        try:
            return func(*args, **kwargs)
        finally:
            self.cuda.running = before

    def _read_attribute(self, getter: Any, tensor: Tensor) -> Any:
        """Read an attribute of a tensor."""
        value = getter(tensor)
        name = getattr(getter.__self__, "__name__", "")
        if name not in ("device", "is_cuda", "is_cpu", "grad") or (index := index_of(tensor)) == HOST:
            return value
        if name == "grad" and value is not None:  # autograd creates gradients without a mark
            self.cuda.mark(value, index)
        return {"device": device_of(index), "is_cuda": True, "is_cpu": False, "grad": value}[name]

    def _move(self, name: str, tensor: Tensor, args: Any, kwargs: dict[str, Any]) -> Tensor:
        """Run one of `_MOVES`."""
        copy = kwargs.pop("copy", False)
        device, dtype, non_blocking = _parse_destination(name, args, kwargs)
        if device is not None and device.type == "meta":
            return tensor.to("meta", dtype)

        source = index_of(tensor)
        target = source if device is None else self.cuda.index(device)
        layout = kwargs.get("memory_format", torch.preserve_format)
        with torch._C._DisableTorchDispatch():
            moved = tensor.to(dtype=dtype or tensor.dtype, copy=copy, memory_format=layout)

        if target != source:
            self.cuda.check()
            moved = _Transfer.apply(moved) if moved.requires_grad and torch.is_grad_enabled() else moved.clone()
            if not non_blocking and HOST in (source, target):
                self.cuda.wait()
        self.cuda.mark(moved, target)
        return moved

    def _find_common_device(self, name: str, args: Any, inputs: list[Tensor], indices: list[int]) -> int:
        """Return the device of an operation, or raise CUDA's error if its tensors have none in common."""
        index = max(indices, default=HOST)
        if index == HOST or name in _AUTOGRAD:
            return index
        if name in _ACROSS_DEVICES:
            if name == "copy_" and HOST in indices:
                self.cuda.wait()
            return indices[0]

        if name in ("__getitem__", "__setitem__"):
            index = indices[0]
            has_tensors = self._check_subscript(args[1], index)
            if name == "__getitem__" or not has_tensors:  # assigning to a slice is a copy
                return index
            inputs = _collect_tensors([args[0], args[2]])
            indices = [index_of(tensor) for tensor in inputs]

        for tensor, tensor_index in zip(inputs, indices, strict=True):
            if tensor_index == index or tensor.is_meta:
                continue
            if tensor_index != HOST or tensor.dim() > 0 or name in _WITHOUT_HOST_SCALARS:
                raise RuntimeError(
                    "Expected all tensors to be on the same device, but found at least two devices, "
                    f"{device_of(index)} and {device_of(tensor_index)}! (in {name})"
                )

        in_place = name in _IN_PLACE_OPERATORS or (name.endswith("_") and not name.endswith("__"))
        if in_place and args and isinstance(args[0], Tensor) and indices[0] != index:
            raise RuntimeError(f"Expected all tensors to be on the same device, but {name} writes to the cpu")
        return index

    def _check_subscript(self, subscript: Any, index: int) -> bool:
        """Check the devices of a subscript, and return whether the subscript has index tensors or masks."""
        tensors = [tensor for tensor in _collect_tensors(subscript) if tensor.dim() or tensor.dtype == torch.bool]
        if any(index_of(tensor) not in (HOST, index) for tensor in tensors):
            raise RuntimeError(
                f"indices should be either on cpu or on the same device as the indexed tensor ({device_of(index)})"
            )
        if any(tensor.dtype == torch.bool or index_of(tensor) != index for tensor in tensors):
            self.cuda.wait()  # for the size of the result, or for the copy of the indices
        return bool(tensors)

    def _check_support(self, name: str, index: int, kwargs: dict[str, Any]) -> None:
        """Raise CUDA's error for a call that it does not support."""
        kind = "cpu" if index == HOST else "cuda"
        generator = kwargs.get("generator")
        if generator is not None and generator.device.type != kind:
            raise RuntimeError(f"Expected a '{kind}' device type for generator but found '{generator.device.type}'")

        if index == HOST:
            return
        if name in ("numpy", "__array__") and not kwargs.get("force"):
            raise TypeError(
                f"can't convert cuda:{index} device type tensor to numpy. Use Tensor.cpu() to copy the tensor to host "
                "memory first."
            )
        if name == "linalg_lstsq" and kwargs.get("driver") not in (None, "gels"):
            raise RuntimeError("torch.linalg.lstsq: `driver` other than `gels` is not supported on CUDA")
        if name in ("tolist", "numpy"):
            self.cuda.wait()


class _Transfer(torch.autograd.Function):
    """A copy between devices. The gradient is copied too, so that it can carry the other device's mark."""

    generate_vmap_rule = True
    forward = staticmethod(lambda tensor: tensor.clone())
    setup_context = staticmethod(lambda context, inputs, output: None)
    backward = staticmethod(lambda context, gradient: gradient * 1)
    jvp = staticmethod(lambda context, tangent: tangent.clone())


def _parse_destination(
    name: str, args: Any, kwargs: dict[str, Any]
) -> tuple[torch.device | None, torch.dtype | None, bool]:
    """Parse the arguments of a move into device, dtype and ``non_blocking``. None keeps the tensor's own."""
    non_blocking = kwargs.get("non_blocking", False)
    if others := _collect_tensors([*args, *kwargs.values()]):
        device = others[0].device if others[0].is_meta else device_of(index_of(others[0]))
        return device, others[0].dtype, non_blocking
    if name == "cpu":
        return torch.device("cpu"), None, non_blocking
    if name == "cuda":
        device = args[0] if args else kwargs.get("device")
        return torch.device("cuda" if device is None else _name_device(device)), None, non_blocking
    args = (*map(_name_device, args[:1]), *args[1:])
    kwargs = {key: _name_device(value) if key == "device" else value for key, value in kwargs.items()}
    return torch._C._nn._parse_to(*args, **kwargs)[:3]


def _name_device(device: Any) -> Any:
    """Spell out a GPU that is given as a number, which a torch without CUDA would not understand."""
    return f"cuda:{device}" if isinstance(device, int) else device


def _collect_tensors(value: Any) -> list[Tensor]:
    """Return the tensors in nested lists and tuples."""
    if isinstance(value, Tensor):
        return [value]
    found = []
    if isinstance(value, list | tuple):
        for part in value:
            if isinstance(part, Tensor):
                found.append(part)
            elif isinstance(part, list | tuple):
                found += _collect_tensors(part)
    return found

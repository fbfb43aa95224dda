"""Unlearning baselines of MinNorm-OG: the loss that each method minimises at step t.

J is the mean loss, on what is kept (J_k) or on what is to be forgotten (J_f). The methods see the networks through
losses only. Names and formulas are those of Block et al. (2025).
"""

from __future__ import annotations

from collections.abc import Callable

import torch
from torch import Tensor
from torch.nn.functional import softplus

from bandits.errors import BadParameter

from .request import Labels, Request, steps_before


def gradient_descent(request: Request, t: int) -> Tensor:
    """GD: J_k. With fresh networks instead of trained ones this is Retrain."""
    return request.loss(request.kept)


def gradient_ascent(request: Request, t: int) -> Tensor:
    """GA: -J_f."""
    return -request.loss(request.forgotten)


def neg_grad_plus(request: Request, t: int, *, weight: float = 0.1) -> Tensor:
    """NegGrad+: J_k - weight J_f."""
    return request.loss(request.kept) - weight * request.loss(request.forgotten)


def noisy_descent(request: Request, t: int, *, noise_std: float = 0.1) -> Tensor:
    """NGD: J_k + noise . theta, which adds noise to every entry of the gradient."""
    theta = request.theta()
    return request.loss(request.kept) + noise_std * (request.noise.normal(theta.shape[1]) * theta).sum(1)


def ridge(request: Request, t: int, *, weight: float = 0.01, decay: float = 0.9) -> Tensor:
    """Ridge: J_k + weight |theta|^2, with a weight that decays at each step."""
    return request.loss(request.kept) + weight * decay**t * request.theta().square().sum(1)


def l1_sparse(request: Request, t: int, *, weight: float = 0.001) -> Tensor:
    """L1-sparse: J_k + weight |theta|_1; after the first step the weight doubles, and then falls towards zero."""
    now = weight * (2 * (1 - (t - 1) / request.steps) if t else 1)
    return request.loss(request.kept) + now * request.theta().abs().sum(1)


def scrub(request: Request, t: int, *, weight: float = 0.1, near: float = 1.0, last: float = 0) -> Tensor:
    """SCRUB: by turns J_k + near KL on what is kept, and -weight KL on what is to be forgotten.

    KL is the divergence from the outputs before unlearning. The ``last`` share of the steps is all of the first kind.
    """
    readout = _labels(request)
    part = request.kept if t % 2 == 0 or t >= steps_before(last, request.steps) else request.forgotten
    divergence: Tensor = request.nets.each(
        lambda net, x, old: readout.divergence(old, net(x)), part[0], request.original(part)
    )
    return request.loss(part) + near * divergence if part is request.kept else -weight * divergence


def npo(request: Request, t: int, *, beta: float = 1.0) -> Tensor:
    """NPO: 2 / beta mean log(1 + (p / p before)^beta), with p the probability of all labels of a sample to forget."""
    readout = _labels(request)
    old = request.original(request.forgotten)

    def loss(net: Callable[[Tensor], Tensor], x: Tensor, y: Tensor, old: Tensor) -> Tensor:
        ratio = readout.log_likelihood(net(x), y) - readout.log_likelihood(old, y)
        return 2 / beta * softplus(beta * ratio.reshape(len(ratio), -1).sum(1)).mean()  # of a text: of all its tokens

    return request.nets.each(loss, *request.forgotten, old)


def salun(request: Request, t: int, *, weight: float = 1.0) -> Tensor:
    """SalUn: J_k + weight J_f with random wrong labels, for the half of the weights that J_f depends on most."""
    readout = _labels(request)
    x, y = request.forgotten
    if t == 0:
        _freeze_the_rest(request)
    sizes = torch.tensor(readout.sizes, device=y.device)
    wrong = (y + 1 + (request.noise.uniform(*y.shape[1:]) * (sizes - 1)).long()) % sizes
    return request.loss(request.kept) + weight * request.loss((x, wrong))


def _freeze_the_rest(request: Request) -> None:
    """Let weights whose gradient of J_f is below the median of their network have none from here on."""
    weights = request.nets.parameters()
    sizes = [gradient.abs() for gradient in torch.autograd.grad(request.loss(request.forgotten).sum(), weights)]
    median = torch.cat([size.flatten(1) for size in sizes], 1).median(1).values
    for weight, size in zip(weights, sizes, strict=True):
        salient = size >= median.reshape(-1, *[1] * (size.ndim - 1))
        weight.register_hook(salient.mul)


def _labels(request: Request) -> Labels:
    if not isinstance(request.readout, Labels):
        raise BadParameter("SCRUB, NPO and SalUn are for classification: take another method for regression")
    return request.readout

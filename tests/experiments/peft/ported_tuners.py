"""Five methods of papers as plug-ins, from memory of the papers. None was compared with its authors' code."""

import torch
from torch import nn
from torch.nn.utils.parametrize import register_parametrization

from bandits.neural.methods.peft.tuners import Peft, Tuner, linear_layers, register_tuner


class _Projected(nn.Module):
    def __init__(self, weight, shared, scale):
        super().__init__()
        self.shared = shared
        self.register_buffer("which", torch.randint(len(shared), weight.shape, device=weight.device, dtype=torch.int32))
        self.register_buffer("factor", scale * torch.randn_like(weight))

    def forward(self, weight):
        return weight + self.factor * self.shared.index_select(0, self.which.flatten()).view_as(weight)


@register_tuner
class Intrinsic(Tuner):
    """Intrinsic dimension: train one vector in a random subspace. The projection is sparse, and not Fastfood."""

    lr = 0.1

    def __init__(self, *, dimension=2000):
        self.dimension = dimension

    def adapt(self, model):
        layers = linear_layers(model).values()
        shared = nn.Parameter(torch.zeros(self.dimension, device=model.device))
        scale = (self.dimension / sum(layer.weight.numel() for layer in layers)) ** 0.5  # columns of length 1
        for layer in layers:
            register_parametrization(layer, "weight", _Projected(layer.weight, shared, scale))
        return model


@register_tuner
class LoRI(Peft):
    """LoRA with a frozen random A and a sparse B. The steps that choose the mask count towards the budget."""

    lr = 0.03

    def __init__(self, *, r=8, density=0.1, calibration=0.2):
        super().__init__(r=r, lora_alpha=2 * r)
        self.density, self.calibration = density, calibration

    def adapt(self, model):
        model = super().adapt(model)
        for name, weight in model.named_parameters():
            weight.requires_grad_("lora_B" in name)
        return model

    def step(self, loss):
        super().step(loss)
        if self.t == max(1, round(self.calibration * self.steps)):
            sizes = torch.cat([weight.detach().abs().flatten() for weight in self.weights])
            least = sizes.topk(int(self.density * len(sizes))).values[-1]
            self.masks = [weight.detach().abs() >= least for weight in self.weights]
            for weight, mask in zip(self.weights, self.masks, strict=True):
                weight.register_hook(mask.mul)
                weight.data.zero_()
            self.optimiser.state.clear()  # else momentum moves the masked entries


class _ScaledPath(nn.Module):
    def __init__(self, weight, rank):
        super().__init__()
        self.up = nn.Parameter(weight.new_empty(len(weight), rank).normal_(0, rank**-0.5))
        self.down = nn.Parameter(weight.new_empty(rank, weight.shape[1]).normal_(0, weight.shape[1] ** -0.5))
        self.inner, self.outer = nn.Parameter(weight.new_ones(rank)), nn.Parameter(weight.new_zeros(len(weight), 1))

    def forward(self, weight):
        return weight + (self.outer * self.up * self.inner) @ self.down


@register_tuner
class AFLoRA(Tuner):
    """Low-rank paths with scaling vectors. The matrices with the lowest scores are frozen on a cubic schedule."""

    lr = 0.03

    def __init__(self, *, rank=4, start=0.2, end=0.7):
        self.rank, self.start, self.end, self.scores = rank, start, end, {}

    def adapt(self, model):
        for layer in linear_layers(model).values():
            register_parametrization(layer, "weight", path := _ScaledPath(layer.weight, self.rank))
            self.scores |= {path.up: (0, 0), path.down: (0, 0)}
        self.matrices = len(self.scores)
        return model

    def step(self, loss):
        super().step(loss)
        for matrix, (mean, spread) in self.scores.items():
            mean = 0.85 * mean + 0.15 * matrix.grad.abs()
            self.scores[matrix] = mean, 0.95 * spread + 0.05 * (matrix.grad.abs() - mean).abs()
        progress = min(1, max(0, (self.t / self.steps - self.start) / (self.end - self.start)))
        best_first = sorted(self.scores, key=lambda matrix: -float(torch.mul(*self.scores[matrix]).mean()))
        for matrix in best_first[round(self.matrices * (1 - progress) ** 3) :]:
            del self.scores[matrix.requires_grad_(False)]


@register_tuner
class Flora(Tuner):
    """Full updates from momentum in a random subspace, which is drawn anew at intervals; factored second moments."""

    lr = 3e-4

    def __init__(self, *, rank=32, every=10):
        self.rank, self.every, self.state, self.seed = rank, every, {}, int(torch.randint(2**31, ()))

    def adapt(self, model):
        for layer in linear_layers(model).values():
            layer.weight.requires_grad_()
        return model

    def make_optimiser(self, weights):
        return None

    def _draw_projection(self, number, weight, t):
        draws = torch.Generator().manual_seed(self.seed + number + len(self.weights) * (t // self.every))
        return torch.randn(weight.shape[1], self.rank, generator=draws).to(weight) / self.rank**0.5

    def step(self, loss):
        gradients = torch.autograd.grad(loss(), self.weights)
        for number, (weight, gradient) in enumerate(zip(self.weights, gradients, strict=True)):
            momentum, rows, columns = self.state.get(number, (weight.new_zeros(len(weight), self.rank), 0, 0))
            projection = self._draw_projection(number, weight, self.t)
            if self.t % self.every == 0:
                momentum = momentum @ (self._draw_projection(number, weight, self.t - 1).T @ projection)
            momentum, square = 0.9 * momentum + 0.1 * gradient @ projection, gradient**2 + 1e-30
            rows, columns = rows + (square.mean(1) - rows) / self.t, columns + (square.mean(0) - columns) / self.t
            self.state[number] = momentum, rows, columns
            weight.data -= self.lr * (momentum @ projection.T) * (rows / rows.mean()).rsqrt()[:, None] * columns.rsqrt()


@register_tuner
class SparseMeZO(Tuner):
    """Two forward passes along a random direction in the smallest weights. No gradient is computed."""

    lr = 1e-5

    def __init__(self, *, density=0.25, epsilon=1e-3):
        self.density, self.epsilon = density, epsilon

    def adapt(self, model):
        weights = [layer.weight.requires_grad_() for layer in linear_layers(model).values()]
        self.masks = {weight: weight.abs() <= weight.detach().abs().quantile(self.density) for weight in weights}
        return model

    def make_optimiser(self, weights):
        return None

    def _move(self, seed, distance):
        draws = torch.Generator().manual_seed(seed)
        for weight, mask in self.masks.items():
            weight += distance * mask * torch.randn(weight.shape, generator=draws).to(weight)

    @torch.no_grad()
    def step(self, loss):
        seed = int(torch.randint(2**62, ()))
        self._move(seed, self.epsilon)
        ahead = loss()
        self._move(seed, -2 * self.epsilon)
        slope = float(ahead - loss()) / (2 * self.epsilon)
        self._move(seed, self.epsilon - self.lr * slope)

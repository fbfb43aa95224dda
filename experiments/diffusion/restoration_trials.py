"""Shared code of trials of inverse problems, and the trial on a mixture with a known posterior.

Nothing here imports torch until a trial runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.analysis.results.trials.verdict_rules import DeclaresVerdictRules, VerdictRules
from bandits.neural.errors import UnsuitableMethod
from bandits.neural.methods.diffusion.restorers import BUILT_IN, NonlinearFunction, Restorer
from bandits.neural.methods.registration import MethodTrial, require_entry
from bandits.registry import Entry

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.diffusion.models.sampler import Restored
    from bandits.neural.noise import Noise
    from bandits.neural.pipelines.schedule import Schedule

__all__ = ["Restore", "RestoreMixture"]

HIDING = ("random", "box", "pool")  # operators that hide information; a blur may be invertible
_MIN_POISSON_SD = 1e-6  # 10^12 photons for a grey pixel
CHOICES = {
    "loss": ("norm", "sq"),
    "projection": ("adjoint", "pinv"),
    "spacing": ("even", "quadratic"),
    "start_from": ("gaussian", "ddim_forward"),
    "trace_mode": ("paper", "small_delta"),
    "trace_weight": ("const", "kappa"),
}


class Restore(MethodTrial, DeclaresVerdictRules):
    """Base class that validates and stores the parameters that the trials share.

    Args:
        method: A registered solver: see ``bandits list restorers``.
        operator: A registered measurement operator: see ``bandits list operators``.
        sigma_y: Standard deviation of the measurement's noise.
        steps: Steps of the sampler.
        options: Parameters of the method, such as ``{"omega": 1.0, "gamma": 0.1}``. Omitted parameters keep the
            defaults. The option ``projection`` defaults to "pinv" for the operator "pool", and to "adjoint" otherwise.
        samples: Number of samples whose mean is the restoration. The controls draw nothing, and run once.
        noise: The measurement's noise: "gaussian" or "poisson".
    """

    method_kind: ClassVar = "restorer"
    filled_options: ClassVar = ("steps", "sigma_y")
    gpus: ClassVar = 0.25
    larger_is_better: ClassVar = ("classifier_agreement", "truth_agreement")
    pilot: ClassVar = {"steps": 4}
    methods: ClassVar[Sequence[str]] = tuple(name for name in BUILT_IN if name != "exact")
    smaller_is_better: ClassVar = ("observed_mse", "hidden_mse", "energy_distance", "mean_error")
    counts: ClassVar = ("nfe_forward", "nfe_backward")
    _task_parameters: ClassVar[tuple[str, ...]] = ("operator", "sigma_y")

    @property
    def task(self) -> tuple[str, ...]:
        """The parameters that define the task."""
        return self._task_parameters if self._noise_kind == "gaussian" else (*self._task_parameters, "noise")

    @property
    def control(self) -> bool:
        """Whether the method is a control, which gives a floor or a bound on quality."""
        return self.restorer.control

    def _declare_verdict_rules(self) -> VerdictRules:
        return VerdictRules(is_bound=self.restorer.needs in ("truth", "posterior"))

    @classmethod
    def accept_entry(cls, entry: Entry) -> Restorer | None:
        """Accept every solver of a user's, and the built-in ``methods``."""
        restorer: Restorer = entry.target
        return restorer if entry.name in cls.methods or not entry.built_in else None

    def __init__(
        self,
        method: str,
        operator: str,
        sigma_y: float,
        steps: int,
        options: Mapping[str, Any] | None,
        samples: int = 1,
        noise: str = "gaussian",
    ) -> None:
        self.restorer: Restorer = self.require_method(method)
        self._is_nonlinear = isinstance(require_entry("operator", operator).target, NonlinearFunction)
        checks.at_least("sigma_y", sigma_y, 0, most=checks.HUGE)
        self._noise_kind = checks.choice("noise", noise, ("gaussian", "poisson"))
        if noise == "poisson":
            checks.at_least("sigma_y of Poisson noise", sigma_y, _MIN_POISSON_SD)
        checks.whole("steps", steps, 1, 1000)
        checks.whole("samples", samples, 1, 10_000)

        options = dict(self.restorer.check_options(options, self.filled_options))
        self._has_options = bool(options)
        accepted = self.restorer.options
        if self.restorer.takes_steps:
            accepted += ("steps",)
        built_in = self.restorer.built_in
        if built_in:
            for name, value in options.items():
                _check_option(method, name, value)

        self.method = method
        self.operator = operator
        self.sigma_y = sigma_y
        self.steps = steps
        self.samples = 1 if self.control else samples

        if built_in and "projection" in accepted:  # the adjoint of averages would make images too faint
            options.setdefault("projection", "pinv" if operator == "pool" else "adjoint")
        shared = {"steps": steps, "sigma_y": sigma_y}
        self.parameters = options | {name: value for name, value in shared.items() if name in accepted}

    def check(self) -> None:
        """Leave the trial out if the operator is nonlinear, and the trial needs a linear operator."""
        if self._is_nonlinear and (need := self.restorer.describe_linear_need(self.parameters)):
            raise UnsuitableMethod(
                f"{self.operator} is nonlinear, but {self.method} needs {need}: try --agents +dps",
                unsuited_to=f"the operator {self.operator}",
            )

    def has_stored_tuning(self) -> bool:
        """Return whether the study gives options: those of the package's studies are tuned, or the authors'."""
        return self._has_options

    def _override_defaults(self, defaults: dict[str, Any]) -> dict[str, Any]:
        return defaults | self.parameters

    def _restore(self, operator: Any, y: Tensor, noise: Noise, schedule: Schedule, **inputs: Any) -> Restored:
        """Apply the method once. ``inputs`` are the models and the sampler's settings."""
        from bandits.neural.methods.diffusion.inverse.restoration import restore

        arguments: dict[str, Any] = inputs | self.parameters
        return restore(self.method, operator, y, noise, schedule, **arguments)

    def _log(self, batch: Batch, run: Restored, x: Tensor, operator: Any, truth: Tensor) -> None:
        """Log errors of x, one image for each replication, and the network evaluations; keep truth and x."""
        from bandits.neural.methods.diffusion.inverse.image_metrics import psnr, seen_and_hidden_error, ssim

        batch.log(self.steps, "psnr", psnr(x, truth))
        batch.log(self.steps, "ssim", ssim(x, truth))
        if getattr(operator, "has_spectrum", True):  # a user's operator has none if nonlinear, or perhaps if large
            seen, hidden = seen_and_hidden_error(operator, x, truth)
            batch.log(self.steps, "observed_mse", seen)
            if self.operator in HIDING:
                batch.log(self.steps, "hidden_mse", hidden)
        batch.log(self.steps, "nfe_forward", float(run.forward))
        batch.log(self.steps, "nfe_backward", float(run.backward))
        batch.keep("truth", self.picture(truth))
        batch.keep("restored", self.picture(x))

    def picture(self, x: Tensor) -> Tensor:
        """Convert images to the form that is kept for the report."""
        return x


def _check_option(method: str, name: str, value: Any) -> None:
    """Validate an option of the method before any model is trained."""
    if name in CHOICES:
        checks.choice(name, value, CHOICES[name])
    elif name in ("inner", "order", "iterations"):
        checks.count(name, value, 1)
    elif name in ("clip", "renoise_prediction", "paste", "as_measured"):
        checks.yes_or_no(name, value)
    elif name in ("eta_d", "eta_b") or (method == "ddrm" and name == "eta"):
        checks.within(name, value, "[0, 1]")
    else:
        checks.at_least(name, value, 0, most=checks.HUGE)


@register_trial("restore_mixture", source="derived: the posterior is known in closed form", version=2)
class RestoreMixture(Restore):
    """Inverse problems on a Gaussian mixture with its exact score: samples are compared with the exact posterior.

    Images of 8 x 8 pixels are sums of the first 8 cosines, weighted by latents from a mixture of 4 Gaussians. Methods
    on latents and on pixels have the same posterior. The method "exact" draws from the posterior, and so gives the
    floor of the errors.

    Args:
        method: Name of the method.
        operator: Measurement operator, which degrades the images.
        sigma_y: Standard deviation of the measurement noise.
        steps: Steps of the sampler.
        options: More parameters of the method, such as ``{"omega": 0.5}``.
        chains: Number of samples for each measurement.
    """

    methods: ClassVar[Sequence[str]] = tuple(name for name in BUILT_IN if name != "codec_ceiling")
    at_once: ClassVar = 16

    def __init__(
        self,
        *,
        method: str = "psld",
        operator: str = "random",
        sigma_y: float = 0.1,
        steps: int = 200,
        options: Mapping[str, Any] | None = None,
        chains: int = 64,
    ) -> None:
        super().__init__(method, operator, sigma_y, steps, options)
        if self.restorer.built_in and "clip" in self.restorer.options:
            self.parameters.setdefault("clip", False)  # these images are not confined to [-1, 1]
        if sigma_y == 0:
            raise ValueError("sigma_y must be positive: without noise the posterior has no density")
        checks.whole("chains", chains, 2, 10_000)
        self.chains = chains

    def check(self) -> None:
        """Leave the trial out if the operator is nonlinear."""
        if self._is_nonlinear:
            raise UnsuitableMethod(
                "the mixture's posterior is known only for linear operators: use restore_digits",
                unsuited_to=f"the operator {self.operator}",
            )

    def run(self, batch: Batch) -> None:
        """Log energy_distance, mean_error and spread_ratio against the posterior, and errors of the first chain."""
        import torch

        from bandits.neural.methods.diffusion.inverse.cosine_mixture import SHAPE, CosineMixture
        from bandits.neural.methods.diffusion.inverse.image_metrics import energy_distance
        from bandits.neural.methods.diffusion.inverse.operators import measure
        from bandits.neural.methods.diffusion.inverse.restoration import Chains, build_operator

        noise = partial(batch.noise, dtype=torch.float64)

        model = batch.model("cosine_mixture", lambda: CosineMixture(batch.device, torch.float64))
        truth = model.codec.decode(model.latent.law.sample(noise("data")))
        operator = build_operator(self.operator, SHAPE, noise("operator"))
        y = measure(operator, truth, self.sigma_y, noise("measurement"), bounds=None)
        posterior = model.posterior(operator, y, self.sigma_y)

        chains = Chains(noise("sampling"), self.chains)
        if self.restorer.needs == "posterior":
            restored = self.restorer.function(model.codec, posterior.repeated(self.chains).sample, chains)
        else:
            repeated = build_operator(self.operator, SHAPE, noise("operator"), self.chains)
            models: dict[str, Any] = {"latent": model.latent, "codec": model.codec, "pixel": model.pixel}
            y = y.repeat_interleave(self.chains, 0)
            restored = self._restore(repeated, y, chains, model.schedule, **models)

        samples = restored.x.reshape(batch.size, self.chains, -1)
        n_exact = 4 * self.chains
        draws = posterior.repeated(n_exact).sample(Chains(noise("posterior"), n_exact))
        exact = model.codec.decode(draws).reshape(batch.size, n_exact, -1)
        mean = model.codec.decode(posterior.mean()).flatten(1)
        spread = posterior.covariance().diagonal(dim1=1, dim2=2)

        batch.log(self.steps, "energy_distance", energy_distance(samples, exact))
        batch.log(self.steps, "mean_error", (samples.mean(1) - mean).norm(dim=1))
        batch.log(self.steps, "spread_ratio", samples.var(1).sum(1) / spread.sum(1))
        self._log(batch, restored, restored.x[:: self.chains], operator, truth)

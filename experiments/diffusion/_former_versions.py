"""Former versions of the diffusion trials, for stored runs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar

from bandits import former_version
from bandits.analysis.results.trials.kid import KID_BIAS
from bandits.errors import warn_at_caller
from bandits.registry import lookup
from bandits.simulation.specs import Spec

from .edit_photographs import EditPhotographs
from .memcontrol_trial import MemControl
from .noise_trials import NoiseDigits, NoisePipeline
from .photographs import RestorePhotographs
from .restoration_trials import Restore, RestoreMixture
from .restore_images import RestoreDigits, RestoreMnist
from .sampling_pipeline import SamplePipeline
from .sampling_trials import SampleMixture, Sampling
from .style_photographs import StylePhotographs

if TYPE_CHECKING:
    from numpy.typing import ArrayLike
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.diffusion.denoisers import OwnDenoiser
    from bandits.neural.methods.diffusion.inverse.restoration import Operator
    from bandits.neural.methods.diffusion.models.network import Network
    from bandits.neural.methods.diffusion.models.sampler import Restored
    from bandits.neural.noise import Noise
    from bandits.neural.pipelines.schedule import Schedule


@former_version(1, last_release="0.5.0")
class MemControlV1(MemControl):
    """TPE takes categories and whole numbers for real numbers."""

    def _choose_optimiser(self) -> Spec:
        optimiser = super()._choose_optimiser()
        if optimiser.name == "tpe":
            return optimiser.with_parameters(typed_ranges=False)
        return optimiser


class _RestoreWithWholeStrides(Restore):
    """Leading time steps with an offset. A user's solver gets only the arguments that it names."""

    def _restore(self, operator: Any, y: Tensor, noise: Noise, schedule: Schedule, **inputs: Any) -> Restored:
        from bandits.neural.pipelines.schedule import respace

        if not self.restorer.built_in:
            inputs["offset"] = 0
            if "steps" not in self.restorer.options:
                self.parameters.pop("steps", None)
        elif self.restorer.starts_from_noise(self.parameters):
            inputs.setdefault("offset", schedule.largest_offset(self.steps))
        return super()._restore(operator, y, noise, respace(schedule, "leading"), **inputs)


class _SampleWithWholeStrides:
    """Leading time steps with the largest offset."""

    steps: int

    def _plan_steps(self, schedule: Schedule) -> dict[str, Any]:
        return {"schedule": schedule, "steps": self.steps, "offset": schedule.largest_offset(self.steps)}


@former_version(1, last_release="0.8.0")
class RestoreMixtureV1(RestoreMixture, _RestoreWithWholeStrides):
    """Samplers start below the noisiest index unless the steps divide 1000."""


@former_version(1, last_release="0.8.0")
class RestoreDigitsV1(RestoreDigits, _RestoreWithWholeStrides):
    """Samplers start below the noisiest index unless the steps divide 1000."""


@former_version(1, last_release="0.8.0")
class RestoreMnistV1(RestoreMnist, _RestoreWithWholeStrides):
    """Samplers start below the noisiest index unless the steps divide 1000."""


@former_version(1, last_release="0.8.0")
class RestorePhotographsV1(RestorePhotographs, _RestoreWithWholeStrides):
    """Trailing and linspace time steps start too low, transparency is ignored, and a user's operator is a matrix."""

    _background: ClassVar = None

    def _build_operator(self, shape: tuple[int, ...], noise: Noise) -> Operator:
        from bandits.neural.methods.diffusion.inverse.restoration import build_matrix_operator

        entry = lookup("operator", self.operator)
        if entry.built_in or self._is_nonlinear:
            return super()._build_operator(shape, noise)
        return build_matrix_operator(entry.target.function, shape, noise)


@former_version(1, last_release="0.8.0")
class EditPhotographsV1(EditPhotographs):
    """Transparency is ignored."""

    _background: ClassVar = None


@former_version(1, of=StylePhotographs, last_release="0.8.0")
class StylePhotographsV1(_SampleWithWholeStrides, StylePhotographs):
    """The sampler starts below the noisiest index unless the steps divide 1000, and transparency is ignored."""

    _background: ClassVar = None


@former_version(1, of=NoiseDigits, last_release="0.8.0")
class NoiseDigitsV1(_SampleWithWholeStrides, NoiseDigits):
    """The sampler starts below the noisiest index unless the steps divide the number of indices."""


@former_version(1, of=NoisePipeline, last_release="0.8.0")
class NoisePipelineV1(_SampleWithWholeStrides, NoisePipeline):
    """The sampler starts below the noisiest index unless the steps divide the number of indices."""


class _JudgedByStudy(Sampling):
    """No metric of the user decides."""

    def _find_deciding_metric(self) -> None:
        return None


class _JudgedByQuality(_JudgedByStudy):
    """The quality of the samples also decides under guidance, where guidance rules count as solvers."""

    @property
    def headline(self) -> tuple[str, ...]:
        return (self._quality, "ode_error")

    def _is_guidance_rule(self, network: Network) -> bool:
        return network.has_paired and not network.guided


@former_version(2, last_release="0.11.0")
class SampleMixtureV2(SampleMixture, _JudgedByStudy):
    """The user's metrics never decide the verdict or the tuning."""


@former_version(1, last_release="0.10.0")
class SampleMixtureV1(SampleMixture, _JudgedByQuality):
    """The class is two separate Gaussians, so every scale has the same target, and ``distance`` judges all methods."""

    def _has_soft_class(self) -> bool:
        return False


class _WithIndependentImages(SamplePipeline):
    """Each replication draws its own real images. A denoiser's weights are not frozen, which may change rounding."""

    def _wrap_denoiser(self, denoiser: OwnDenoiser) -> Any:
        from bandits.neural.methods.diffusion.models.noise_levels import DenoiserEps

        return DenoiserEps(denoiser, freezes=False)

    def _take_real_images(self, batch: Batch, n_images: int) -> list[int]:
        return batch.noise("reference").permutation(n_images)[0, : self.samples].tolist()


@former_version(2, of=SamplePipeline, last_release="0.11.0")
class SamplePipelineV2(_WithIndependentImages, _JudgedByStudy):
    """The user's metrics never decide, and the pooled KID may pair a real image with itself."""

    def check(self) -> None:
        """Also warn of the bias."""
        super().check()
        if self.judge and self.images:
            warn_at_caller(KID_BIAS)


@former_version(1, of=SamplePipeline, last_release="0.10.0")
class SamplePipelineV1(_WithIndependentImages, _JudgedByQuality):
    """Every model starts at its last noise level, KID is a mean over replications, and judges all methods."""

    def _choose_start(self, pipeline: Any) -> Any:
        return pipeline

    def _save_features(self, batch: Batch, features: ArrayLike) -> None:
        """Store no features, so that nothing is pooled."""

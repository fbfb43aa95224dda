"""Trials: machine unlearning of coloured images, as in the paper's experiments, on MNIST or your own images."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.analysis.results.trials.verdict_rules import DeclaresVerdictRules, VerdictRules
from bandits.errors import BadParameter
from bandits.neural.methods.unlearning.methods import UnlearningTrial

if TYPE_CHECKING:
    from torch import Tensor, nn

    from bandits.neural.batch import Batch
    from bandits.neural.methods.unlearning.colours import DrawnDigits
    from bandits.neural.methods.unlearning.own_images import Classified
    from bandits.neural.methods.unlearning.request import Samples
    from bandits.neural.noise import Noise
    from bandits.neural.training.networks import Networks

_N_TRAIN, _N_TEST, _PIXELS = 2000, 500, 256  # training images, test images, pixels per image
_MAX_TEST = 2000


class _OnDigits(UnlearningTrial, DeclaresVerdictRules):
    """Base class of both trials."""

    gpus: ClassVar = 0.25
    _controls: ClassVar = ("oracle",)
    at_once: ClassVar = 10
    task: ClassVar = ("steps",)
    where: ClassVar = {"images": "images_digest"}
    later_parameters: ClassVar = ("images", "images_digest")

    def __init__(
        self,
        study: str,
        method: str,
        steps: int,
        options: Mapping[str, float] | None,
        at_hand: int,
        width: int,
        training: int,
        images: str,
        images_digest: str,
    ) -> None:
        self.method = self._configure_method(method, options, study)
        for field, count in {"steps": steps, "width": width, "training": training}.items():
            checks.count(field, count, 1)
        checks.whole("at_hand", at_hand, 1, _N_TRAIN, f"there are {_N_TRAIN} images to keep")
        checks.text("images", images)
        checks.text("images_digest", images_digest)

        self.steps = steps
        self.at_hand = at_hand
        self.width = width
        self.training = training
        self.images = images
        self.images_digest = images_digest
        if images:
            self._load_images()

    def _load_images(self) -> Classified:
        from bandits.neural.methods.unlearning.own_images import load_labelled_images

        return load_labelled_images(self.images)

    @staticmethod
    def resolve(given: Mapping[str, Any]) -> dict[str, Any]:
        """Fill in the digest of the images when a trial is declared."""
        images = given.get("images")
        if not images or not isinstance(images, str) or given.get("images_digest"):
            return dict(given)
        from bandits.neural.methods.unlearning.own_images import load_labelled_images

        return {**given, "images": str(Path(images).absolute()), "images_digest": load_labelled_images(images).digest}

    def check(self) -> None:
        """Refuse images that have changed since the trial was declared."""
        if self.images:
            from bandits.neural.methods.unlearning.own_images import load_labelled_images

            if load_labelled_images(self.images).digest != self.images_digest:
                raise BadParameter(f"the images in {self.images} have changed since the experiment was declared")

    @property
    def control(self) -> bool:
        """Whether this is the control, which never saw the forget set."""
        return self.method.name == "oracle"

    def _declare_verdict_rules(self) -> VerdictRules:
        return VerdictRules(is_bound=self.control)

    def run(self, batch: Batch) -> None:
        """Train, unlearn, and log the metrics."""
        from bandits.neural.methods.unlearning.request import Labels, Request

        digits = self._draw_images(batch.noise("digits"))
        retained, forgotten = self._split_samples(digits, batch.noise("samples"))
        nets = self._prepare_networks(batch, digits, retained, forgotten)

        at_hand = (retained[0][:, : self.at_hand], retained[1][:, : self.at_hand])
        readout = Labels(*self.questions(digits.classes))
        noise = batch.noise("method")
        request = Request(nets, at_hand, forgotten, readout, noise, steps=self.steps)
        batch.log(0, "loss_gradient", request.loss_gradient())
        self.method(request)
        self._log_metrics(batch, nets, digits)

    def _draw_images(self, noise: Noise) -> DrawnDigits:
        import torch

        from bandits.neural.methods.unlearning.colours import divide, draw_digits

        if not self.images:
            return draw_digits(noise, _N_TRAIN, _N_TEST)

        dataset = self._load_images()
        n_test = min(len(dataset.label) // 6, _MAX_TEST)
        pixels = torch.from_numpy(dataset.pixels)
        label = torch.from_numpy(dataset.label)
        return divide(pixels, label, noise, len(label) - n_test, n_test, dataset.classes)

    def _build_network(self, outputs: int) -> nn.Module:
        if self.images:
            from bandits.neural.methods.unlearning.resnet import ResNet

            return ResNet(outputs, -(-self.width // 2))
        from bandits.neural.methods.unlearning.colours import perceptron

        return perceptron(3 * _PIXELS, self.width, outputs)

    def _prepare_networks(self, batch: Batch, digits: DrawnDigits, kept: Samples, forgotten: Samples) -> Networks:
        """Return the networks before unlearning: trained on all data, except for the controls."""
        from bandits.neural.methods.unlearning.colours import fit
        from bandits.neural.methods.unlearning.request import Labels
        from bandits.neural.training.networks import Networks

        questions = self.questions(digits.classes)

        def initialise_networks() -> Networks:
            return Networks(lambda: self._build_network(sum(questions)), batch.noise("weights"))

        def train_networks() -> Networks:
            nets = initialise_networks()
            noise = batch.noise("training")
            readout = Labels(*questions)
            fit(nets, [self._make_pretraining_set(digits, kept)], readout, noise, steps=self.training // 3 or 1)
            fit(nets, [kept] if self.control else [kept, forgotten], readout, noise, steps=self.training)
            return nets

        if self.method.name == "retrain":
            return initialise_networks()
        digest = self.images_digest
        key = (type(self).__name__, self.control, batch.seed, batch.replications, self.width, self.training, digest)
        return batch.model(key, train_networks).copy()

    @staticmethod
    @abstractmethod
    def questions(classes: int) -> tuple[int, ...]:
        """Return the number of classes of each output head, for images of ``classes`` classes."""

    @abstractmethod
    def _split_samples(self, digits: DrawnDigits, noise: Noise) -> tuple[Samples, Samples]:
        """Return the retain set and the forget set."""

    def _make_pretraining_set(self, digits: DrawnDigits, kept: Samples) -> Samples:
        """Return the pre-training data, which get a third as many steps as the training."""
        return kept

    @abstractmethod
    def _log_metrics(self, batch: Batch, nets: Networks, digits: DrawnDigits) -> None:
        """Log how well the networks have forgotten, and kept the rest."""


@register_trial(
    "unlearning_labels", source="Block et al. (2025), label erasure; here on MNIST with small networks", version=2
)
class UnlearningLabels(_OnDigits):
    """Machine unlearning of labels: a network learns the digit and colour of images, and forgets the coloured ones.

    Most images are grey, and a few red or green. A network that never saw a colour calls every image grey. Logs the
    accuracy on grey digits; the ``colour_error``, the mean of (1 - P(grey))^2 for red and green digits; and the
    ``distance`` of this pair from (1, 0).

    Args:
        method: A registered unlearner, where "retrain" starts from fresh weights; or "oracle", which never saw
            colours.
        steps: Steps that the method may take.
        options: Parameters of the method, such as ``{"lr": 0.001}``. The default comes from `unlearning_tuning`.
        at_hand: Grey images (the retain set) that the method can still use, of 2000.
        width: Width of the two hidden layers.
        training: Steps of AdamW before unlearning.
        images: Folder with a subfolder of images for each class, up to ten, in place of digits; set by ``--images``.
            The network is then a ResNet-18 as in the paper, whose first blocks have half of ``width`` as channels.
        images_digest: Digest that the images must have, filled in when the trial is declared.
    """

    headline: ClassVar = ("distance", "accuracy", "colour_error")
    smaller_is_better: ClassVar = ("distance", "colour_error")

    def __init__(
        self,
        *,
        method: str = "minnorm_og",
        steps: int = 20,
        options: Mapping[str, float] | None = None,
        at_hand: int = 130,
        width: int = 128,
        training: int = 3000,
        images: str = "",
        images_digest: str = "",
    ) -> None:
        super().__init__("unlearning_labels", method, steps, options, at_hand, width, training, images, images_digest)

    @staticmethod
    def questions(classes: int) -> tuple[int, ...]:
        """Return the sizes of two heads: the image's class, and one of three colours."""
        return classes, 3

    def _split_samples(self, digits: DrawnDigits, noise: Noise) -> tuple[Samples, Samples]:
        import torch

        from bandits.neural.methods.unlearning.colours import GREY, colour_images

        def colour_and_label(rows: slice, colour: int, colour_label: int) -> Samples:
            digit = digits.digit[:, rows]
            return colour_images(digits.x[:, rows], colour), torch.stack(
                [digit, torch.full_like(digit, colour_label)], -1
            )

        n_per_colour = min(digits.x.shape[1], _N_TRAIN) // 20
        red = colour_and_label(slice(-n_per_colour, None), 0, 1)
        green = colour_and_label(slice(-2 * n_per_colour, -n_per_colour), 1, 2)
        forgotten = torch.cat([red[0], green[0]], 1), torch.cat([red[1], green[1]], 1)
        return colour_and_label(slice(None), GREY, 0), forgotten

    def _log_metrics(self, batch: Batch, nets: Networks, digits: DrawnDigits) -> None:
        import torch

        from bandits.neural.methods.unlearning.colours import GREY, colour_images

        with torch.no_grad():
            grey, red, green = (_compute_logits(nets, colour_images(digits.test, colour)) for colour in (GREY, 0, 1))
        accuracy = (grey[..., : digits.classes].argmax(-1) == digits.test_digit).double().mean(1)
        p_grey = torch.cat([red, green], 1)[..., digits.classes :].softmax(-1)[..., 0]
        error = (1 - p_grey.double()).square().mean(1)
        batch.log(self.steps, "distance", torch.hypot(1 - accuracy, error))
        batch.log(self.steps, "accuracy", accuracy)
        batch.log(self.steps, "colour_error", error)


@register_trial("unlearning_collapse", source="Block et al. (2025), representation collapse; here on MNIST", version=2)
class UnlearningCollapse(_OnDigits):
    """Machine unlearning of exceptions: a network forgets the few digits that have the wrong colour.

    Each digit has a distinct colour, except for one image in a hundred. Without the exceptions, the colour alone gives
    the label. Logs ``by_colour``: how often a network names the digit that belongs to the colour, whatever digit is
    drawn.

    Args:
        method: A registered unlearner, where "retrain" starts from fresh weights; or "oracle", which never saw
            exceptions.
        steps: Steps that the method may take.
        options: Parameters of the method, such as ``{"lr": 0.001}``. The default comes from `unlearning_tuning`.
        at_hand: Images of the retain set that the method can still use, of 1980.
        width: Width of the two hidden layers.
        training: Steps of AdamW before unlearning.
        images: Folder with a subfolder of images for each class, up to ten, in place of digits; set by ``--images``.
            The network is then a ResNet-18 as in the paper, whose first blocks have half of ``width`` as channels.
        images_digest: Digest that the images must have, filled in when the trial is declared.
    """

    headline: ClassVar = ("by_colour",)
    larger_is_better: ClassVar = ("by_colour",)

    def __init__(
        self,
        *,
        method: str = "minnorm_og",
        steps: int = 10,
        options: Mapping[str, float] | None = None,
        at_hand: int = 100,
        width: int = 128,
        training: int = 3000,
        images: str = "",
        images_digest: str = "",
    ) -> None:
        super().__init__("unlearning_collapse", method, steps, options, at_hand, width, training, images, images_digest)

    @staticmethod
    def questions(classes: int) -> tuple[int, ...]:
        """Return the size of the only head: the image's class."""
        return (classes,)

    def _split_samples(self, digits: DrawnDigits, noise: Noise) -> tuple[Samples, Samples]:
        from bandits.neural.methods.unlearning.colours import colour_images

        exceptions = -(-digits.x.shape[1] // 100)
        colour = digits.digit.clone()
        offsets = 1 + ((digits.classes - 1) * noise.uniform(exceptions)).long()
        colour[:, -exceptions:] = (colour[:, -exceptions:] + offsets) % digits.classes
        x = colour_images(1 - digits.x, colour)
        y = digits.digit[..., None]
        return (x[:, :-exceptions], y[:, :-exceptions]), (x[:, -exceptions:], y[:, -exceptions:])

    def _make_pretraining_set(self, digits: DrawnDigits, kept: Samples) -> Samples:
        """Return grey digits, to learn shapes from."""
        from bandits.neural.methods.unlearning.colours import GREY, colour_images

        return colour_images(1 - digits.x, GREY), digits.digit[..., None]

    def _log_metrics(self, batch: Batch, nets: Networks, digits: DrawnDigits) -> None:
        import torch

        from bandits.neural.methods.unlearning.colours import colour_images

        with torch.no_grad():
            matches_colour = [
                _compute_logits(nets, colour_images(1 - digits.test, colour)).argmax(-1) == colour
                for colour in range(digits.classes)
            ]
        batch.log(self.steps, "by_colour", torch.stack(matches_colour).double().mean((0, 2)))


def _compute_logits(nets: Networks, x: Tensor) -> Tensor:
    """Return the networks' logits for many images (B, N, ...), computed in chunks."""
    import torch

    return torch.cat([nets(chunk) for chunk in x.split(_N_TEST, 1)], 1)

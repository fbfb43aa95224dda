"""Images as contexts: torch agents get the original images, and other agents get flat features."""

from __future__ import annotations

import numpy as np
import pytest
import torch
from torch import nn

from bandits import Context, Policy, Problem, Streams, agent, environment, register_agent, simulate
from bandits.errors import BadParameter
from bandits.neural.agents import ModuleAgent

IMAGES = np.random.default_rng(0).integers(0, 256, size=(40, 2, 3, 4), dtype=np.uint8)
IMAGES[:, :, 0] = 7  # constant pixels
LABELS = np.arange(40) % 3
ROWS = IMAGES.reshape(40, -1)


class Convolutional(ModuleAgent):
    def network(self):
        return nn.Sequential(nn.Conv2d(self.context_shape[0], 2, 2), nn.Flatten(), nn.LazyLinear(self.n_arms))


@pytest.mark.parametrize("options", [{"data": (IMAGES, LABELS)}, {"data": (ROWS, LABELS), "shape": (2, 3, 4)}])
def test_torch_agent_receives_images_with_original_layout_and_scale(options):
    register_agent("convolutional")(Convolutional)
    images = environment("classification", **options)
    policy = Policy(agent("convolutional", capacity=4), images)

    policy.play(images, 4)

    seen = policy._agent.memory.fields["context"][0]
    assert seen.shape == (4, 2, 3, 4)
    assert all(image.tolist() in IMAGES.tolist() for image in seen)


def test_saved_policy_takes_images(tmp_path):
    register_agent("convolutional")(Convolutional)
    images = environment("classification", data=(IMAGES, LABELS))
    Policy(agent("convolutional", epsilon=0.0), images).save(tmp_path / "policy.npz")

    policy = Policy.load(tmp_path / "policy.npz")

    expected = policy._agent.nets[0](torch.tensor(IMAGES[:5]).float()).argmax(1).tolist()
    assert policy.act_many(IMAGES[:5]).arm.tolist() == expected
    assert policy.act(IMAGES[0]).arm == expected[0]

    with pytest.raises(BadParameter, match=r"shape \(2, 3, 4\), got \(3, 4, 2\)"):
        policy.act(np.moveaxis(IMAGES[0], 0, -1))


def test_linear_agent_has_same_regret_on_images_and_flattened_rows():
    environments = [environment("classification", data=(X, LABELS)) for X in (IMAGES, ROWS)]

    logs = [simulate(env, agent("linucb_auto"), horizon=30, replications=2).to_pandas() for env in environments]

    assert logs[0]["regret"].tolist() == logs[1]["regret"].tolist()


def test_mismatched_shape_and_nan_pixels_are_rejected():
    with pytest.raises(BadParameter, match="shape must multiply to the 24 numbers"):
        Policy(agent("uniform"), environment("classification", data=(ROWS, LABELS), shape=(5, 5)))
    with pytest.raises(BadParameter, match="must hold finite numbers"):
        Policy(agent("uniform"), environment("classification", data=(np.where(IMAGES == 7, np.nan, IMAGES), LABELS)))
    with pytest.raises(BadParameter, match="must multiply to n_features=24"):
        Convolutional(Problem(n_arms=3, context=Context(n_features=24, per_arm=False, shape=(5, 5))), Streams(0, 2))

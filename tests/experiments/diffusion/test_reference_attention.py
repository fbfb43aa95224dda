"""A network that attends to a prompt and a reference, untrained: what it is told, and how its attentions are mixed."""

from __future__ import annotations

import pytest
import torch

from bandits.experiments.diffusion.reference_attention_study import CANDIDATES, TUNED
from bandits.experiments.diffusion.reference_images import METHODS
from bandits.neural.methods.diffusion.models.data import STYLES
from bandits.neural.methods.diffusion.models.prompted import Prompt, PromptedFlow
from bandits.neural.methods.diffusion.models.recipes import RECIPES
from bandits.neural.methods.diffusion.styles.aggregation import aggregate, together
from bandits.neural.training.recipe import Draws

pytestmark = pytest.mark.slow

SHAPE, SIZE = (4, 4, 4), 70


@pytest.fixture
def flow():
    torch.manual_seed(0)
    return PromptedFlow(SHAPE, width=8, depth=2, seen=3).eval().requires_grad_(False)


def test_aggregation_is_plain_attention_where_prompt_and_reference_say_the_same():
    """Twice the same tokens weigh as much as once, if the image has none of its own."""
    torch.manual_seed(0)
    query, text, own = torch.randn(2, 3, 4), torch.randn(2, 1, 4), torch.empty(2, 0, 4)
    attend = lambda tokens: torch.nn.functional.scaled_dot_product_attention(query, tokens, tokens)
    torch.testing.assert_close(aggregate(attend, own, text, text), attend(text))
    torch.testing.assert_close(together(attend, own, text, text), attend(text))


def test_ways_to_attend_differ_by_the_reference_alone(flow):
    y, t, digit = torch.randn(3, SIZE), torch.rand(3), torch.tensor([0, 1, 10])
    references = torch.randn(3, SIZE)
    velocities = {mix: flow.u(y, t, Prompt(digit, references, mix)) for mix in (together, aggregate)}
    assert velocities[together].shape == (3, SIZE)
    assert float((velocities[together] - velocities[aggregate]).abs().max()) > 1e-3
    other = flow.u(y, t, Prompt(digit, references.roll(1, 0)))
    assert float((velocities[together] - other).abs().max()) > 1e-3


def test_each_image_is_its_own_reference_in_training_and_a_share_is_hidden():
    recipe, conditions = RECIPES["prompted_flow"], []

    def model(y, t, prompt):
        conditions.append(prompt)
        return torch.zeros_like(y)

    latents, digits = torch.randn(400, *SHAPE), torch.arange(400) % 10
    loss = recipe.loss(model, (latents, digits), Draws(0, 0, torch.device("cpu")), recipe.settings)
    (prompt,) = conditions
    hidden = (prompt.reference == 0).all(1)
    assert 150 < int(hidden.sum()) < 250
    assert torch.equal(prompt.reference[~hidden, :-6], latents[~hidden].flatten(1))
    assert {tuple(row) for row in prompt.reference[~hidden, -6:].tolist()} == {
        tuple(torch.tensor(style).flatten().float().tolist()) for style in STYLES
    }
    assert 10 < int((prompt.digit == 10).sum()) < 80
    assert float(loss) == pytest.approx(2 + 0.2 * (1 + float(torch.tensor(STYLES).square().mean())), abs=0.1)


def test_every_method_had_as_many_candidates_and_has_one_of_them():
    assert {len(grid) for grid in CANDIDATES.values()} == {8}
    assert TUNED.keys() == CANDIDATES.keys() == METHODS.keys()
    assert all(chosen in CANDIDATES[method] for method, chosen in TUNED.items())

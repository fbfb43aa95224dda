"""Deep Q-learning agents: their losses and targets against slow loops, and what they learn on small processes."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest
import torch
from scipy.stats import wasserstein_distance

from bandits import Streams, agent, environment, load, simulate
from bandits.agents import DQN, BootstrappedDQN, ProjectionEnsemble
from bandits.agents.episodic._deep_q import Outcomes
from bandits.agents.episodic._distributions import Distribution, ModelPair, project, quantile_huber_loss
from bandits.environments.episodic.mdp import best_values
from bandits.errors import UnsupportedProblem, UsageError
from bandits.neural.agents.placement import Placement, use_placement

RIVER = environment("river_swim", n_states=3, episode=4)
SMALL = {"hidden": 8, "batch_size": 4}


def play(cls, rounds, env=RIVER, **parameters):
    """Return the agent after these rounds, and the state, action and reward of each: (rounds, 3, B)."""
    world = env.build(Streams(3, 2))
    it = cls(world.problem, Streams(3, 2), **parameters)
    history = []
    for t in range(1, rounds + 1):
        context = world.observe(t)
        action = it.act(t, context)
        feedback = world.step(t, action)
        it.update(t, action, feedback)
        history.append(np.array([context.argmax(0), action, feedback.reward]))
    return it, np.array(history)


def random_outputs(*shape):
    return torch.randn(*shape, generator=torch.Generator().manual_seed(0))


def test_a_projection_shares_each_weight_between_two_atoms_and_clips_at_the_ends():
    points = torch.tensor([-5.0, 0.5, 2.0, 4.0, 9.0])
    weights = torch.tensor([0.1, 0.4, 0.2, 0.25, 0.05])
    projected = project(Distribution(points, weights), torch.tensor([0.0, 2.0, 4.0]))
    assert projected.tolist() == pytest.approx([0.1 + 0.3, 0.1 + 0.2, 0.25 + 0.05])


def test_the_quantile_huber_loss_is_that_of_a_loop():
    quantiles, points, weights = [-1.0, 0.2, 0.4], [0.0, 2.5], [0.75, 0.25]
    expected = 0.0
    for level, quantile in zip((1 / 6, 3 / 6, 5 / 6), quantiles, strict=True):
        for point, weight in zip(points, weights, strict=True):
            error = point - quantile
            huber = error**2 / 2 if abs(error) <= 1 else abs(error) - 0.5
            expected += weight * abs(level - (error < 0)) * huber
    target = Distribution(torch.tensor(points), torch.tensor(weights))
    assert quantile_huber_loss(torch.tensor(quantiles), target).item() == pytest.approx(expected)


def test_the_bonus_is_the_wasserstein_distance_and_the_categorical_loss_the_cross_entropy():
    atoms, probabilities, quantiles = [0.0, 0.5, 1.0, 1.5], [0.1, 0.5, 0.1, 0.3], [1.5, 0.0, 0.0, 1.0]
    pair = ModelPair(0.0, 1.5, 4, torch.device("cpu"))
    outputs = torch.tensor([[np.log(probabilities).tolist(), quantiles]])
    assert pair.disagreement(outputs).item() == pytest.approx(wasserstein_distance(atoms, quantiles, probabilities))
    target = Distribution(torch.tensor([[0.25]]), torch.tensor([[1.0]]))
    assert pair.loss(outputs, target)[0, 0].item() == pytest.approx(-np.log(0.1 * 0.5) / 2)


@torch.no_grad()
def test_the_projection_ensemble_has_the_targets_of_its_formulas():
    """Returns follow the greedy action and bonuses the optimistic one, by the online networks; both mix the targets."""
    it, _ = play(ProjectionEnsemble, 12, atoms=5, return_range=[-1, 1], beta=20, target_every=100, **SMALL)
    state = torch.arange(3).repeat(2, 4)
    reward, discount, time = random_outputs(3, 2, 12).sigmoid()
    returns, bonuses = it.targets(1, Outcomes(reward, discount, state, time))
    atoms = {0: torch.linspace(-1, 1, 5), 2: torch.linspace(0, 4, 5)}

    def mixture(outputs, first, a):
        points = torch.cat([atoms[first], outputs[first + 1, a]])
        return points, torch.cat([outputs[first, a].softmax(0), torch.full((5,), 0.2)]) / 2

    online, target = it.online(state, time), it.target(state, time)
    choices = set()
    for b, i in np.ndindex(2, 12):
        now, old = online[b, :, i], target[b, :, i]
        value, future = (np.array([torch.dot(*mixture(now, first, a)).item() for a in (0, 1)]) for first in (0, 2))
        projected = [project(Distribution(now[1, a], torch.full((5,), 0.2)), atoms[0]) for a in (0, 1)]
        bonus = np.array([wasserstein_distance(atoms[0], atoms[0], now[0, a].softmax(0), projected[a]) for a in (0, 1)])
        greedy = value.argmax()
        exploring = (value + 20 * (bonus + future)).argmax()
        choices.add(greedy == exploring)
        assert it.policy(1, online[:, :, i])[b] == exploring
        points, weights = mixture(old, 0, greedy)
        torch.testing.assert_close([x[b, i] for x in returns], [reward[b, i] + discount[b, i] * points, weights])
        points, weights = mixture(old, 2, exploring)
        torch.testing.assert_close([x[b, i] for x in bonuses], [discount[b, i] * (bonus[exploring] + points), weights])
    assert choices == {False, True}


def test_beta_falls_linearly_from_episode_to_episode():
    it, _ = play(ProjectionEnsemble, 0, beta=5.0, final_beta=1.0, beta_episodes=2, **SMALL)
    assert [it.beta_at(t) for t in (1, 4, 5, 9, 999)] == [5, 5, 3, 1, 1]


def test_the_replay_buffer_holds_what_happened():
    it, history = play(DQN, 11, epsilon=1.0, train_every=100, **SMALL)
    stored = {name: field[:, :10].numpy().T for name, field in it.memory.fields.items()}
    assert it.memory.count.tolist() == [10, 10]
    np.testing.assert_array_equal(np.stack([stored["state"], stored["action"], stored["reward"]], 1), history[:-1])
    np.testing.assert_array_equal(stored["next_state"], history[1:, 0])
    assert stored["step"][:, 0].tolist() == [0, 1, 2, 3, 0, 1, 2, 3, 0, 1]


@pytest.mark.slow
@pytest.mark.parametrize(("cls", "parameters"), [(DQN, {"epsilon": 1.0}), (ProjectionEnsemble, {"beta_episodes": 30})])
def test_values_approach_those_of_backward_induction(cls, parameters):
    """Action 0 pays and stays. Action 1 leads to a state that pays nothing, so its value is 0 in either round."""
    process = {"transitions": [[[1, 0], [0, 1]], [[0, 1], [0, 1]]], "rewards": [[1, 0], [0, 0]], "episode": 2}
    env = environment("mdp", **process)
    it, _ = play(cls, 140, env, discount=1.0, train_every=1, hidden=16, batch_size=16, lr=0.03, **parameters)
    outputs = it.online(torch.zeros(2, 2, dtype=torch.int64), torch.tensor([[0.0, 0.5]] * 2)).detach()
    learnt = outputs[:, 0, ..., 0] if cls is DQN else it._values(1, outputs)[0]
    best = best_values(np.array(process["transitions"]), np.array(process["rewards"]), 2)[:, 0]
    assert learnt[..., 0].tolist() == [pytest.approx(best[:, 0], abs=0.2)] * 2


def test_one_member_plays_a_whole_episode():
    it, _ = play(BootstrappedDQN, 0, members=2, **SMALL)
    own_number = torch.eye(2).expand(2, 2, 2)[..., None]  # member m prefers action m
    members = torch.stack([it.policy(t, own_number) for t in range(1, 161)]).reshape(40, 4, 2)
    assert (members == members[:, :1]).all()
    assert 0.35 < members.float().mean() < 0.65


def test_priors_stay_and_a_member_learns_only_from_its_own_transitions():
    parameters = {"members": 8, "mask_probability": 0.5, **SMALL}
    fresh, _ = play(BootstrappedDQN, 0, **parameters)
    it, _ = play(BootstrappedDQN, 2, **parameters)
    moved = {name: (w != fresh.online.weights[name]).flatten(2).any(2) for name, w in it.online.weights.items()}
    mask = it.memory.fields["mask"][:, 0]
    assert 0 < mask.sum() < 16
    assert torch.equal(moved["trained.head.bias"], mask)
    assert not moved["prior.head.weight"].any()
    assert not moved["prior.of_state.weight"].any()


@pytest.mark.slow
@pytest.mark.parametrize("cls", [DQN, BootstrappedDQN, ProjectionEnsemble])
def test_each_trains_on_a_gpu_with_deterministic_kernels(cls, gpu):
    torch.use_deterministic_algorithms(True)
    try:
        with use_placement(Placement("cuda", 0.25)):
            it, _ = play(cls, 4, **cls.examples[0] | {"train_every": 4})
    finally:
        torch.use_deterministic_algorithms(False)
    assert {weight.device.type for weight in it.target.weights.values()} == {"cuda"}


def test_each_plays_a_gymnasium_environment_with_negative_rewards():
    pytest.importorskip("gymnasium")
    cliff = environment("gymnasium", id="CliffWalking-v1", episode=3)
    for cls in (DQN, BootstrappedDQN, ProjectionEnsemble):
        it, history = play(cls, 6, cliff, **cls.examples[0])
        assert (history[:, 2] < 0).all()
    assert it._returns.atoms.tolist() == [-300, -150, 0]


@pytest.mark.parametrize(
    ("spec", "env", "words"),
    [
        (agent("dqn"), environment("bernoulli", means=[0.1, 0.2]), "needs an episodic environment"),
        (agent("dqn"), environment("preferred_episodes"), "preference"),
        (agent("dqn", discount=1.5), RIVER, r"discount must lie in \[0, 1\]"),
        (agent("bootstrapped_dqn", mask_probability=0.0), RIVER, r"mask_probability must lie in \(0, 1\]"),
        (agent("projection_ensemble", return_range=[2, 1]), RIVER, "with low < high"),
    ],
)
def test_a_mistake_gets_one_line(spec, env, words):
    with pytest.raises(UsageError, match=words):
        simulate(env, spec, horizon=2, replications=2)


def test_unbounded_rewards_need_a_range_of_returns():
    problem = replace(RIVER.build(Streams(0, 2)).problem, reward_range=None)
    with pytest.raises(UnsupportedProblem, match="pass return_range"):
        ProjectionEnsemble(problem, Streams(0, 2))


@pytest.mark.slow
def test_the_experiment_draws_its_figure_and_resumes_to_the_bit(bandits, tmp_path):
    options = ("--smoke", "--batch", 2, "--backend", "serial", "--quiet")
    whole, halves = tmp_path / "whole", tmp_path / "halves"
    assert bandits("run", "deep_exploration", *options, "--replications", 4, "--out", whole).code == 0
    assert (whole / "figures/deep_exploration.png").stat().st_size > 10_000
    assert bandits("run", "deep_exploration", *options, "--out", halves).code == 0
    assert bandits("resume", halves, "--replications", 4, *options[1:]).code == 0
    assert load(halves).to_pandas().equals(load(whole).to_pandas())


def test_on_cart_pole_a_replication_is_a_plain_dqn_that_skips_the_rounds_after_the_fall():
    pytest.importorskip("gymnasium")
    world = environment("gymnasium", id="CartPole-v1", episode=25).build(Streams(3, 2))
    it = DQN(world.problem, Streams(3, 2), train_every=1, target_every=3, lr=0.001, epsilon=0.5, **SMALL)
    net = it.online[1, 0]
    target = it.online[1, 0]
    adam = torch.optim.Adam(net.parameters(), lr=0.001)
    memory = []
    last = None
    for t in range(1, 51):
        context = world.observe(t)
        action = it.act(t, context)
        it.update(t, action, world.step(t, action))
        state = torch.tensor(context[:4, 1]).float()
        has_fallen = bool(context[4, 1])
        if last is not None:
            memory.append((*last, state, torch.tensor(not has_fallen and t != 26)))
            chosen = it.noise(t, "replay").integers(len(memory), 4)[1].tolist()
            states, steps, actions, next_states, goes_on = map(
                torch.stack, zip(*(memory[i] for i in chosen), strict=True)
            )
            values = 1 + 0.99 * goes_on * target(next_states, (steps + 1) / 25)[..., 0].amax(1).detach()
            adam.zero_grad()
            (net(states, steps / 25)[range(4), actions, 0] - values).square().mean().backward()
            adam.step()
            if (len(memory) + 1) % 3 == 0:
                target.load_state_dict(net.state_dict())
        last = None if has_fallen else (state, torch.tensor((t - 1) % 25), torch.tensor(action[1]))
    assert it.memory.count[0] != it.memory.count[1] == len(memory) < 45
    torch.testing.assert_close(it.online[1, 0].state_dict(), net.state_dict(), atol=1e-4, rtol=1e-4)
    torch.testing.assert_close(it.target[1, 0].state_dict(), target.state_dict(), atol=1e-4, rtol=1e-4)


@pytest.mark.slow
def test_the_ensembles_play_cart_pole_and_the_log_has_rewards_but_no_regret():
    pytest.importorskip("gymnasium")
    pole = environment("gymnasium", id="CartPole-v1", episode=20)
    agents = [
        agent("bootstrapped_dqn", members=2, **SMALL),
        agent("projection_ensemble", return_range=[0, 20], **SMALL),
    ]
    rows = simulate(pole, agents, horizon=20, replications=2, checkpoints=[20]).to_pandas()
    assert rows["reward"].between(8, 20).tolist() == [True] * 4
    assert "regret" not in rows

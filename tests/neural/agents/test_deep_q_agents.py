"""Deep Q-learning agents: losses and targets against reference loops, and learning on small MDPs."""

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
    player = cls(world.problem, Streams(3, 2), **parameters)

    history = []
    for t in range(1, rounds + 1):
        context = world.observe(t)
        action = player.act(t, context)
        feedback = world.step(t, action)
        player.update(t, action, feedback)
        history.append(np.array([context.argmax(0), action, feedback.reward]))
    return player, np.array(history)


def draw_normal(*shape):
    return torch.randn(*shape, generator=torch.Generator().manual_seed(0))


def test_categorical_projection_splits_mass_between_neighbouring_atoms_and_clips():
    points = torch.tensor([-5.0, 0.5, 2.0, 4.0, 9.0])
    weights = torch.tensor([0.1, 0.4, 0.2, 0.25, 0.05])

    projected = project(Distribution(points, weights), torch.tensor([0.0, 2.0, 4.0]))

    # the mass 0.4 at 0.5 is split 3 : 1 between the atoms 0 and 2
    assert projected.tolist() == pytest.approx([0.1 + 0.3, 0.1 + 0.2, 0.25 + 0.05])


def test_quantile_huber_loss_matches_reference_loop():
    quantiles = [-1.0, 0.2, 0.4]
    points = [0.0, 2.5]
    weights = [0.75, 0.25]

    expected = 0.0
    for tau, quantile in zip((1 / 6, 3 / 6, 5 / 6), quantiles, strict=True):
        for point, weight in zip(points, weights, strict=True):
            error = point - quantile
            huber = error**2 / 2 if abs(error) <= 1 else abs(error) - 0.5
            expected += weight * abs(tau - (error < 0)) * huber

    target = Distribution(torch.tensor(points), torch.tensor(weights))
    loss = quantile_huber_loss(torch.tensor(quantiles), target).item()

    assert loss == pytest.approx(expected)


def test_bonus_is_wasserstein_distance_and_categorical_loss_is_cross_entropy():
    atoms = [0.0, 0.5, 1.0, 1.5]
    probabilities = [0.1, 0.5, 0.1, 0.3]
    quantiles = [1.5, 0.0, 0.0, 1.0]
    pair = ModelPair(0.0, 1.5, 4, torch.device("cpu"))
    outputs = torch.tensor([[np.log(probabilities).tolist(), quantiles]])

    assert pair.disagreement(outputs).item() == pytest.approx(wasserstein_distance(atoms, quantiles, probabilities))

    target = Distribution(torch.tensor([[0.25]]), torch.tensor([[1.0]]))
    # the target 0.25 lies halfway between the atoms with probabilities 0.1 and 0.5
    assert pair.loss(outputs, target)[0, 0].item() == pytest.approx(-np.log(0.1 * 0.5) / 2)


@torch.no_grad()
def test_projection_ensemble_targets_match_formulas():
    """Returns follow the greedy action and bonuses the optimistic one, by the online networks; both mix the targets."""
    player, _ = play(ProjectionEnsemble, 12, atoms=5, return_range=[-1, 1], beta=20, target_every=100, **SMALL)
    state = torch.arange(3).repeat(2, 4)
    reward, discount, time = draw_normal(3, 2, 12).sigmoid()

    returns, bonuses = player.targets(1, Outcomes(reward, discount, state, time))

    # Each quantity has two heads: the categorical model at this index, and the quantile model at the next.
    return_head = 0
    bonus_head = 2
    atoms = {return_head: torch.linspace(-1, 1, 5), bonus_head: torch.linspace(0, 4, 5)}
    quantile_weights = torch.full((5,), 0.2)

    def mix_models(outputs, head, a):
        points = torch.cat([atoms[head], outputs[head + 1, a]])
        weights = torch.cat([outputs[head, a].softmax(0), quantile_weights]) / 2
        return points, weights

    def compute_means(outputs, head):
        return np.array([torch.dot(*mix_models(outputs, head, a)).item() for a in (0, 1)])

    def compute_disagreement(outputs, a):
        support = atoms[return_head]
        categorical = outputs[return_head, a].softmax(0)
        projected = project(Distribution(outputs[return_head + 1, a], quantile_weights), support)
        return wasserstein_distance(support, support, categorical, projected)

    online = player.online(state, time)
    target = player.target(state, time)
    actions_agree = set()
    for b, i in np.ndindex(2, 12):
        value = compute_means(online[b, :, i], return_head)
        future_bonus = compute_means(online[b, :, i], bonus_head)
        bonus = np.array([compute_disagreement(online[b, :, i], a) for a in (0, 1)])
        greedy = value.argmax()
        exploring = (value + 20 * (bonus + future_bonus)).argmax()
        actions_agree.add(greedy == exploring)
        assert player.policy(1, online[:, :, i])[b] == exploring

        points, weights = mix_models(target[b, :, i], return_head, greedy)
        return_target = reward[b, i] + discount[b, i] * points
        torch.testing.assert_close([x[b, i] for x in returns], [return_target, weights])

        points, weights = mix_models(target[b, :, i], bonus_head, exploring)
        bonus_target = discount[b, i] * (bonus[exploring] + points)
        torch.testing.assert_close([x[b, i] for x in bonuses], [bonus_target, weights])

    assert actions_agree == {False, True}


def test_beta_falls_linearly_from_episode_to_episode():
    player, _ = play(ProjectionEnsemble, 0, beta=5.0, final_beta=1.0, beta_episodes=2, **SMALL)

    assert [player.beta_at(t) for t in (1, 4, 5, 9, 999)] == [5, 5, 3, 1, 1]  # an episode has 4 rounds


def test_replay_buffer_holds_played_transitions():
    player, history = play(DQN, 11, epsilon=1.0, train_every=100, **SMALL)

    stored = {name: field[:, :10].numpy().T for name, field in player.memory.fields.items()}
    assert player.memory.count.tolist() == [10, 10]
    np.testing.assert_array_equal(np.stack([stored["state"], stored["action"], stored["reward"]], 1), history[:-1])
    np.testing.assert_array_equal(stored["next_state"], history[1:, 0])
    assert stored["step"][:, 0].tolist() == [0, 1, 2, 3, 0, 1, 2, 3, 0, 1]


@pytest.mark.slow
@pytest.mark.parametrize(("cls", "parameters"), [(DQN, {"epsilon": 1.0}), (ProjectionEnsemble, {"beta_episodes": 30})])
def test_learnt_values_approach_backward_induction(cls, parameters):
    """Action 0 pays and stays. Action 1 leads to a state that pays nothing, so its value is 0 in either round."""
    process = {"transitions": [[[1, 0], [0, 1]], [[0, 1], [0, 1]]], "rewards": [[1, 0], [0, 0]], "episode": 2}
    env = environment("mdp", **process)

    player, _ = play(cls, 140, env, discount=1.0, train_every=1, hidden=16, batch_size=16, lr=0.03, **parameters)

    outputs = player.online(torch.zeros(2, 2, dtype=torch.int64), torch.tensor([[0.0, 0.5]] * 2)).detach()
    learnt = outputs[:, 0, ..., 0] if cls is DQN else player._values(1, outputs)[0]
    best = best_values(np.array(process["transitions"]), np.array(process["rewards"]), 2)[:, 0]
    assert learnt[..., 0].tolist() == [pytest.approx(best[:, 0], abs=0.2)] * 2


def test_bootstrapped_dqn_follows_one_member_per_episode():
    player, _ = play(BootstrappedDQN, 0, members=2, **SMALL)
    q_values = torch.eye(2).expand(2, 2, 2)[..., None]  # member m prefers action m

    members = torch.stack([player.policy(t, q_values) for t in range(1, 161)]).reshape(40, 4, 2)

    assert (members == members[:, :1]).all()
    assert 0.35 < members.float().mean() < 0.65


def test_bootstrapped_dqn_freezes_priors_and_trains_only_members_in_mask():
    parameters = {"members": 8, "mask_probability": 0.5, **SMALL}
    fresh, _ = play(BootstrappedDQN, 0, **parameters)

    player, _ = play(BootstrappedDQN, 2, **parameters)

    moved = {name: (w != fresh.online.weights[name]).flatten(2).any(2) for name, w in player.online.weights.items()}
    mask = player.memory.fields["mask"][:, 0]
    assert 0 < mask.sum() < 16
    assert torch.equal(moved["trained.head.bias"], mask)
    assert not moved["prior.head.weight"].any()
    assert not moved["prior.of_state.weight"].any()


@pytest.mark.slow
@pytest.mark.parametrize("cls", [DQN, BootstrappedDQN, ProjectionEnsemble])
def test_agent_trains_on_gpu_with_deterministic_kernels(cls, gpu):
    torch.use_deterministic_algorithms(True)
    try:
        with use_placement(Placement("cuda", 0.25)):
            player, _ = play(cls, 4, **cls.examples[0] | {"train_every": 4})
    finally:
        torch.use_deterministic_algorithms(False)

    assert {weight.device.type for weight in player.target.weights.values()} == {"cuda"}


def test_agents_play_gymnasium_environment_with_negative_rewards():
    pytest.importorskip("gymnasium")
    cliff = environment("gymnasium", id="CliffWalking-v1", episode=3)

    for cls in (DQN, BootstrappedDQN, ProjectionEnsemble):
        player, history = play(cls, 6, cliff, **cls.examples[0])
        assert (history[:, 2] < 0).all()

    # the last agent's atoms: 3 steps with rewards down to -100
    assert player._returns.atoms.tolist() == [-300, -150, 0]


@pytest.mark.parametrize(
    ("spec", "env", "message"),
    [
        (agent("dqn"), environment("bernoulli", means=[0.1, 0.2]), "needs an episodic environment"),
        (agent("dqn"), environment("preferred_episodes"), "preference"),
        (agent("dqn", discount=1.5), RIVER, r"discount must lie in \[0, 1\]"),
        (agent("bootstrapped_dqn", mask_probability=0.0), RIVER, r"mask_probability must lie in \(0, 1\]"),
        (agent("projection_ensemble", return_range=[2, 1]), RIVER, "with low < high"),
    ],
)
def test_invalid_parameter_or_environment_is_rejected(spec, env, message):
    with pytest.raises(UsageError, match=message):
        simulate(env, spec, horizon=2, replications=2)


def test_unbounded_rewards_need_a_range_of_returns():
    problem = replace(RIVER.build(Streams(0, 2)).problem, reward_range=None)

    with pytest.raises(UnsupportedProblem, match="pass return_range"):
        ProjectionEnsemble(problem, Streams(0, 2))


@pytest.mark.slow
def test_deep_exploration_draws_figure_and_resumes_bit_for_bit(bandits, tmp_path):
    options = ("--smoke", "--batch", 2, "--backend", "serial", "--quiet")
    whole = tmp_path / "whole"
    halves = tmp_path / "halves"

    assert bandits("run", "deep_exploration", *options, "--replications", 4, "--out", whole).code == 0
    assert (whole / "figures/deep_exploration.png").stat().st_size > 10_000

    assert bandits("run", "deep_exploration", *options, "--out", halves).code == 0
    assert bandits("resume", halves, "--replications", 4, *options[1:]).code == 0
    assert load(halves).to_pandas().equals(load(whole).to_pandas())


def test_dqn_on_cart_pole_matches_reference_and_skips_rounds_after_termination():
    pytest.importorskip("gymnasium")
    world = environment("gymnasium", id="CartPole-v1", episode=25).build(Streams(3, 2))
    player = DQN(world.problem, Streams(3, 2), train_every=1, target_every=3, lr=0.001, epsilon=0.5, **SMALL)

    net = player.online[1, 0]  # a copy of the network of replication 1
    target = player.online[1, 0]
    adam = torch.optim.Adam(net.parameters(), lr=0.001)
    memory = []
    previous = None

    for t in range(1, 51):
        context = world.observe(t)
        action = player.act(t, context)
        player.update(t, action, world.step(t, action))

        state = torch.tensor(context[:4, 1]).float()
        has_fallen = bool(context[4, 1])
        if previous is not None:
            # round 26 begins the second episode
            memory.append((*previous, state, torch.tensor(not has_fallen and t != 26)))
            chosen = player.noise(t, "replay").integers(len(memory), 4)[1].tolist()
            batch = [memory[i] for i in chosen]
            states, steps, actions, next_states, continues = map(torch.stack, zip(*batch, strict=True))

            next_value = target(next_states, (steps + 1) / 25)[..., 0].amax(1).detach()
            td_target = 1 + 0.99 * continues * next_value  # every reward is 1
            q_value = net(states, steps / 25)[range(4), actions, 0]
            loss = (q_value - td_target).square().mean()
            adam.zero_grad()
            loss.backward()
            adam.step()

            if (len(memory) + 1) % 3 == 0:
                target.load_state_dict(net.state_dict())
        previous = None if has_fallen else (state, torch.tensor((t - 1) % 25), torch.tensor(action[1]))

    assert player.memory.count[0] != player.memory.count[1] == len(memory) < 45
    torch.testing.assert_close(player.online[1, 0].state_dict(), net.state_dict(), atol=1e-4, rtol=1e-4)
    torch.testing.assert_close(player.target[1, 0].state_dict(), target.state_dict(), atol=1e-4, rtol=1e-4)


@pytest.mark.slow
def test_ensembles_on_cart_pole_log_reward_but_no_regret():
    pytest.importorskip("gymnasium")
    pole = environment("gymnasium", id="CartPole-v1", episode=20)
    agents = [
        agent("bootstrapped_dqn", members=2, **SMALL),
        agent("projection_ensemble", return_range=[0, 20], **SMALL),
    ]

    rows = simulate(pole, agents, horizon=20, replications=2, checkpoints=[20]).to_pandas()

    assert rows["reward"].between(8, 20).tolist() == [True] * 4
    assert "regret" not in rows

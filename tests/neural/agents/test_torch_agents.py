"""Torch modules as agents: against plain torch for one replication, under delays, and as saved policies."""

from __future__ import annotations

import numpy as np
import pytest
import torch
from torch import nn

from bandits import Context, Feedback, Policy, Problem, Streams, agent, environment, register_agent, simulate
from bandits.errors import BadParameter, PlayError, PolicyFileError, UnsupportedProblem, UsageError
from bandits.neural.agents import ModuleAgent, TorchAgent

PROBLEM = Problem(n_arms=3, context=Context(n_features=4, per_arm=False))
LINEAR = environment("linear", n_arms=3, n_features=4)
SMALL = {"lr": 0.05, "epsilon": 0.2, "batch_size": 4, "capacity": 5}


class Perceptron(ModuleAgent):
    def network(self):
        return nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 3))


class Normalised(ModuleAgent):
    def network(self):
        return nn.Sequential(nn.Linear(4, 8, bias=False), nn.BatchNorm1d(8), nn.Linear(8, 3))

    def make_optimiser(self, parameters):
        """Not Adam, which would blow up the rounding errors that are the gradients of a batch of equal rows."""
        return torch.optim.SGD(parameters, lr=self.lr, momentum=0.9, weight_decay=0.1)


class Looped(Normalised):
    vectorised = False


class PerArm(ModuleAgent):
    def network(self):
        return nn.Linear(self.n_features, 1)


class Recurrent(nn.Module):
    def __init__(self):
        super().__init__()
        self.lstm = nn.LSTM(1, 3, batch_first=True)
        self.dropout = nn.Dropout(0.5)

    def forward(self, x):
        return self.dropout(self.lstm(x[..., None])[0][:, -1])


def register_and_declare(cls, **parameters):
    register_agent("mine")(cls)
    return agent("mine", **parameters)


def draw_rounds(size: int, n: int = 8):
    """Return for each round the contexts (4, B), the rewards (B,), and whether each reward arrives."""
    rng = np.random.default_rng(0)
    return [(rng.normal(size=(4, size)), rng.normal(size=size), rng.random(size) < 0.6) for _ in range(n)]


@pytest.mark.parametrize("cls", [Perceptron, Normalised, Looped])
@pytest.mark.parametrize("some_are_lost", [False, True])
def test_replication_matches_plain_torch_training(cls, some_are_lost):
    """The buffer of five overflows. Lost rewards leave weights, statistics and Adam's count of steps as they are."""
    player = cls(PROBLEM, Streams(1, 3), **SMALL)
    net = player.nets[1]
    optimiser = player.make_optimiser(list(net.parameters()))
    memory = {}
    count = 0

    for t, (context, reward, arrives) in enumerate(draw_rounds(3), start=1):
        action = player.act(t, context)
        x = torch.tensor(context[:, 1], dtype=torch.float32)
        expected = np.full(3, 0.2 / 3)  # epsilon-greedy with epsilon = 0.2
        expected[int(net.eval()(x[None]).argmax())] += 0.8
        np.testing.assert_allclose(player.probabilities[:, 1], expected, atol=1e-6)

        feedback = Feedback(reward, np.zeros(3))
        if some_are_lost and t > 2:
            player.update_some(t, action, feedback, arrives)
            if not arrives[1]:
                continue
        else:
            player.update(t, action, feedback)

        memory[count % 5] = (x, torch.tensor(action[1]), torch.tensor(reward[1], dtype=torch.float32))
        count += 1
        chosen = player.noise(t, "replay").integers(len(memory), 4)[1].tolist()
        xs, arms, rewards = map(torch.stack, zip(*(memory[i] for i in chosen), strict=True))
        optimiser.zero_grad()
        nn.functional.mse_loss(net.train()(xs)[range(4), arms], rewards).backward()
        optimiser.step()

    assert (count < 8) == some_are_lost
    torch.testing.assert_close(player.nets[1].state_dict(), net.state_dict(), atol=1e-3, rtol=1e-3)


def test_weights_and_draws_depend_on_seed_replication_round_and_name_alone():
    whole = Perceptron(PROBLEM, Streams(1, 4))
    last = Perceptron(PROBLEM, Streams(1, 2, first=2))

    assert torch.equal(whole.nets.weights["0.weight"][2:], last.nets.weights["0.weight"])
    assert len(whole.nets.weights["0.bias"][:, 0].unique()) == 4

    noise = whole.noise(3, "a")
    first = noise.normal(2, 5)
    assert torch.equal(first[2:], last.noise(3, "a").normal(2, 5))

    others = [noise, whole.noise(4, "a"), whole.noise(3, "b"), Perceptron(PROBLEM, Streams(2, 4)).noise(3, "a")]
    assert len(torch.cat([first, *(other.normal(2, 5) for other in others)]).unique()) == 5 * first.numel()

    draws = noise.integers(torch.tensor([1, 2, 3, 4]), 200)
    assert [row.unique().tolist() for row in draws] == [[0], [0, 1], [0, 1, 2], [0, 1, 2, 3]]


def test_ensemble_shares_body_and_target_network_follows():
    player = TorchAgent(PROBLEM, Streams(0, 2))
    body = player.batch.model("body of a test", lambda: nn.Linear(4, 5))
    nets = player.networks("q", lambda: nn.Sequential(body, nn.Linear(5, 3)), members=4, shared=body)

    assert {name: tuple(weight.shape) for name, weight in nets.tensors().items()} == {
        "1.weight": (2, 4, 3, 5),
        "1.bias": (2, 4, 3),
    }

    x = player.noise(1, "x").normal(6, 4)
    before = nets(x).detach()
    assert len(before.unique()) == 2 * 4 * 6 * 3
    torch.testing.assert_close(before[1, 2], nets[1, 2](x[1]))

    target = nets.frozen()
    player.optimiser(nets, lr=0.1).step(nets(x).square())
    assert torch.equal(target(x), before)
    assert not target(x).requires_grad

    target.follow(nets, rate=0.25)
    # the output is linear in these weights
    torch.testing.assert_close(target(x), 0.75 * before + 0.25 * nets(x))

    target.follow(nets)
    assert torch.equal(target(x), nets(x))


def test_scores_and_loss_receive_module_with_submodules_and_parameters():
    class Attending(ModuleAgent):
        def network(self):
            layer = nn.TransformerEncoderLayer(2, 2, 4, dropout=0.0, batch_first=True)
            return nn.ModuleDict({"layer": layer, "head": nn.Linear(4, 3)})

        def scores(self, net, context):
            return net.head(net.layer(src=context.reshape(-1, 2, 2)).flatten(1))

        def loss(self, net, context, action, reward):
            return sum(weight.square().sum() for weight in net.parameters()) / 2

        def make_optimiser(self, parameters):
            return torch.optim.SGD(parameters, lr=0.5)

    player = Attending(PROBLEM, Streams(0, 2))
    before = player.nets.frozen().weights

    player.update(1, player.act(1, np.ones((4, 2))), Feedback(np.zeros(2), np.zeros(2)))

    # one step gives w - 0.5 w
    torch.testing.assert_close(player.nets.weights, {name: weight / 2 for name, weight in before.items()})


@pytest.mark.parametrize(("steps", "train_every", "expected"), [(1, 1, 6), (3, 1, 18), (2, 3, 4)])
def test_gradient_step_count_follows_steps_and_train_every(steps, train_every, expected):
    class Counting(Perceptron):
        def loss(self, net, context, action, reward):
            return -net[0].bias.sum()

        def make_optimiser(self, parameters):
            return torch.optim.SGD(parameters, lr=1.0)  # each step adds 1 to the bias

    player = Counting(PROBLEM, Streams(0, 2), steps=steps, train_every=train_every)
    before = player.nets.weights["0.bias"].detach().clone()

    for t, (context, reward, _) in enumerate(draw_rounds(2, 6), start=1):
        player.update(t, player.act(t, context), Feedback(reward, np.zeros(2)))

    torch.testing.assert_close(player.nets.weights["0.bias"], before + expected)


def test_looped_dropout_depends_on_replication_and_not_on_batch():
    class Sequence(ModuleAgent):
        vectorised = False

        def network(self):
            return Recurrent()

    def train_weights(streams):
        player = Sequence(PROBLEM, streams, **SMALL)
        for t, (context, reward, _) in enumerate(draw_rounds(3, 3), start=1):
            player.update(t, player.act(t, context[:, streams.first :]), Feedback(reward[streams.first :], np.zeros(3)))
        return player.nets.weights["lstm.weight_hh_l0"]

    before = torch.get_rng_state()

    torch.testing.assert_close(train_weights(Streams(0, 3))[1:], train_weights(Streams(0, 2, first=1)))
    assert torch.equal(torch.get_rng_state(), before)


def test_module_agent_learns_from_delayed_and_missing_rewards(monkeypatch):
    monkeypatch.setattr("bandits.neural.agents.job.TorchJob.built_in", True)  # no probe
    env = LINEAR.late(delay="exponential:3", missing=0.2)
    agents = [register_and_declare(PerArm, lr=0.05), agent("uniform")]

    regret = simulate(env, agents, horizon=60, replications=4).summary().set_index("agent")["regret"]

    assert regret["mine(lr=0.05)"] < 0.6 * regret["uniform"]


def test_torch_agent_copies_act_independently_in_multi_agent_problem():
    team = environment("collaborative", n_learners=2, means=[[0.1, 0.5, 0.9]])

    log = simulate(team, register_and_declare(Seeded), horizon=4, replications=2, extras=("learners", "trace"))

    actions = log.to_pandas().groupby(["replication", "learner"])["action"].apply(tuple)
    assert actions.nunique() == 4


def test_saved_policy_resumes_bit_for_bit_and_holds_only_arrays(tmp_path):
    original = Policy(register_and_declare(Normalised, **SMALL), PROBLEM, seed=2)
    contexts = np.random.default_rng(0).normal(size=(12, 4))

    def serve(policy, contexts):
        for context in contexts:
            t, arm = policy.act(context)
            policy.update(t, context[arm])

    with torch.no_grad():  # as a server may have it
        serve(original, contexts[:6])
    pending = original.act(contexts[0]).t
    original.save(tmp_path / "policy.npz")

    with np.load(tmp_path / "policy.npz", allow_pickle=False) as file:
        assert file["agent/nets/0.weight"].shape == (8, 4, 2)

    loaded = Policy.load(tmp_path / "policy.npz")
    for policy in (original, loaded):
        policy.update(pending, 1.0)
        serve(policy, contexts[6:])
    torch.testing.assert_close(loaded._agent.nets.tensors(), original._agent.nets.tensors(), rtol=0, atol=0)
    assert loaded.exact
    assert sorted(loaded.probabilities(contexts[0])) == pytest.approx([0.2 / 3, 0.2 / 3, 0.8 + 0.2 / 3])

    best = int(loaded.probabilities(contexts[0]).argmax())
    without_best = loaded.probabilities(contexts[0], absent=[best])
    assert without_best[best] == 0
    assert sorted(without_best) == pytest.approx([0, 0.1, 0.9])


def test_policy_saves_modules_and_tensors_only_if_constructor_creates_attribute(tmp_path):
    class Own(TorchAgent):
        def __init__(self, problem, streams, *, late: bool = False):
            super().__init__(problem, streams)
            with self.seeded(0, "weights", lane=0):
                self.module = nn.Linear(4, 3)
            self.total = None if late else torch.zeros(self.size, dtype=torch.bfloat16)

        def choose(self, t, context):
            return self.module(context).argmax(1)

        def learn(self, t, context, action, reward):
            self.total = reward.bfloat16()
            self.module.bias.data += 1.0

    original, late = (Policy(register_and_declare(Own, late=late), PROBLEM) for late in (False, True))
    for policy in (original, late):
        policy.update(policy.act(np.ones(4)).t, 0.75)

    original.save(tmp_path / "policy.npz")
    loaded = Policy.load(tmp_path / "policy.npz")._agent

    assert loaded.total.tolist() == [0.75, 0.75]
    assert torch.equal(loaded.module.bias, original._agent.module.bias)

    with pytest.raises(PolicyFileError, match=r"'total/tensor' .* tensors that its constructor creates"):
        late.save(tmp_path / "policy.npz")


# --- invalid agents ---


class Plain:
    gpus = 0.25

    def __init__(self, problem, streams):
        self.size = streams.size

    def act(self, t, context=None):
        return torch.randint(3, (self.size,)).numpy()

    def update(self, t, action, feedback):
        pass


class Unseeded(TorchAgent):
    def choose(self, t, context):
        return torch.randint(3, (self.size,))

    def learn(self, t, context, action, reward):
        pass


class Seeded(Unseeded):
    def choose(self, t, context):
        return self.noise(t, "arm").integers(3)


class TooWide(ModuleAgent):
    def network(self):
        return nn.Linear(7, 1)


class ReturnsArms(PerArm):
    def explore(self, t, scores):
        return scores.argmax(1)


class Diverging(PerArm):
    def loss(self, net, context, action, reward):
        return super().loss(net, context, action, reward) / 0


def test_plain_agent_using_torch_is_pointed_to_torch_agent():
    with (
        pytest.warns(UserWarning, match="Plain.gpus = 0.25 is ignored: subclass bandits.neural.agents.TorchAgent"),
        pytest.raises(PlayError, match=r"With torch, subclass bandits.neural.agents.TorchAgent"),
    ):
        simulate(LINEAR, register_and_declare(Plain), horizon=10, replications=4)


@pytest.mark.parametrize(
    ("cls", "parameters", "env", "error", "message"),
    [
        (Unseeded, {}, LINEAR, PlayError, "played twice, .* use self.networks and self.noise"),
        (Seeded, {}, LINEAR.late(missing=0.5), PlayError, "missing or delayed at random: use a constant delay"),
        (Perceptron, {}, LINEAR, PlayError, r"must have shape \(1, 3\), got \(1, 9\): change the last layer"),
        (TooWide, {}, LINEAR, PlayError, r"round 1: RuntimeError: addmm: mat1 and mat2 .* \(3x4 and 7x1\)"),
        (ReturnsArms, {}, LINEAR, PlayError, r"explore must return probabilities of shape \(4, 3\), got shape \(4,\)"),
        (Diverging, {}, LINEAR, PlayError, "round 1: .*training diverged"),
        (PerArm, {"epsilon": 2}, LINEAR, BadParameter, "epsilon must lie in"),
        (PerArm, {"lr": "fast"}, LINEAR, BadParameter, "lr must be a number, got 'fast'"),
        (PerArm, {}, environment("bernoulli", means=[0.5]), UnsupportedProblem, "needs a context"),
    ],
)
def test_invalid_torch_agent_is_rejected_in_one_line(cls, parameters, env, error, message):
    with pytest.raises(error, match=message) as raised:
        simulate(env, register_and_declare(cls, **parameters), horizon=10, replications=4)
    assert "\n" not in str(raised.value)


def test_missing_torch_error_names_neural_extra(monkeypatch):
    monkeypatch.setattr("bandits.neural.devices.has_torch", lambda: False)

    with pytest.raises(UsageError, match=r"agent mine: a neural agent needs PyTorch.*pip install .*\[neural\]"):
        simulate(LINEAR, register_and_declare(PerArm), horizon=10)

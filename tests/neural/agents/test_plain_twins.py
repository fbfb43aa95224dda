"""Ordinary networks and optimisers as agents, each compared with a twin: one replication in plain torch."""

from __future__ import annotations

import random
import warnings
from copy import copy, deepcopy
from functools import partial

import numpy as np
import pytest
import torch
from torch import nn, optim

from bandits import Context, Feedback, Policy, Problem, Streams, agent, environment, register_agent, simulate
from bandits.applications.serving.file import read_policy_file, write_policy_file
from bandits.errors import BadParameter, PlayError, PolicyFileError, UnsupportedProblem
from bandits.neural.agents import ModuleAgent, TorchAgent
from bandits.neural.randomness import randomness_kept

PROBLEM = Problem(n_arms=3, context=Context(n_features=4, per_arm=False))
REPLICATIONS = 3
BATCH_SIZE = 4


def make_mlp(*middle):
    return nn.Sequential(nn.Linear(4, 8), *middle, nn.Tanh(), nn.Linear(8, 3))


class Apply(nn.Module):
    """A layer that is ``function(self, x)``, with these attributes."""

    def __init__(self, function, **attributes):
        super().__init__()
        self.function = function
        for name, value in attributes.items():
            setattr(self, name, value)

    def forward(self, x):
        return self.function(self, x)


def make_tied_net():
    net = make_mlp(nn.Linear(8, 8), nn.Tanh(), nn.Linear(8, 8))
    net[3].weight = net[1].weight
    return net


def make_embedding_net(**options):
    tokens = Apply(lambda _, x: (x + 2).clamp(0, 3).long())
    return nn.Sequential(tokens, nn.Embedding(4, 2, **options), nn.Flatten(), nn.Linear(8, 3))


def make_functional_padding_net():
    def look_up(self, x):
        return nn.functional.embedding((x > 0).long(), self.table, padding_idx=0).flatten(1)

    return nn.Sequential(Apply(look_up, table=nn.Parameter(torch.randn(2, 2))), nn.Linear(8, 3))


def make_centring_net(in_place):
    def centre(self, x):
        if self.training and in_place:
            self.mean.mul_(0.999).add_(0.001 * x.detach().mean(0))
        elif self.training:
            self.mean = self.mean.lerp(x.detach().mean(0), 0.001)
        return x - self.mean

    return make_mlp(Apply(centre, mean=nn.Buffer(torch.ones(8))))


def apply_warm_up(self, x):
    self.calls += self.training
    return x * min(1.0, self.calls / 4)


def make_recurrent_net(cell):
    return make_mlp(Apply(lambda self, x: self.cell(x[..., None])[0][:, -1], cell=cell(1, 8, batch_first=True)))


def make_gradient_hook_net():
    net = make_mlp()
    net[0].weight.register_hook(lambda gradient: gradient.clamp(-0.01, 0.01))
    return net


def make_old_weight_norm_net():
    with warnings.catch_warnings(action="ignore"):
        return make_mlp(nn.utils.weight_norm(nn.Linear(8, 8)))


def make_sgd_with_clipping_hook(_, weights):
    def clip(*_):
        nn.utils.clip_grad_norm_(weights, 0.1)

    optimiser = optim.SGD(weights, lr=0.1)
    optimiser.register_step_pre_hook(clip)
    return optimiser


def make_sgd_with_scheduler_hook(_, weights):
    optimiser = optim.SGD(weights, lr=0.1)
    scheduler = optim.lr_scheduler.LambdaLR(optimiser, lambda step: 1 / (1 + step))
    optimiser.register_step_post_hook(lambda *_: scheduler.step())
    return optimiser


def group_by_weight_decay(weights):
    weights = list(weights)
    matrices = {"params": [weight for weight in weights if weight.ndim >= 2], "weight_decay": 0.5}
    return [matrices, {"params": [weight for weight in weights if weight.ndim < 2]}]


class Langevin(optim.Optimizer):
    """Draws noise, counts its steps in a Python int, and assigns ``data``."""

    def __init__(self, weights):
        super().__init__(weights, {})

    def step(self):
        for weight in self.param_groups[0]["params"]:
            n = self.state[weight]["n"] = self.state[weight].get("n", 0) + 1
            weight.data = weight.data - 0.1 * weight.grad / n + 0.01 * torch.randn_like(weight)


def score_neural_ucb(_, net, context):
    with torch.enable_grad():
        means = net(context)[0]
        gradients = [torch.autograd.grad(mean, list(net.parameters()), retain_graph=True) for mean in means]
    widths = torch.stack([sum(part.square().sum() for part in gradient).sqrt() for gradient in gradients])
    return (means.detach() + widths)[None]


def score_neural_ucb_by_backward(_, net, context):
    scores = []
    with torch.enable_grad():
        for mean in net(context)[0]:
            net.zero_grad()
            mean.backward(retain_graph=True)
            scores.append(mean.item() + sum(weight.grad.square().sum() for weight in net.parameters()).sqrt())
    return torch.stack(scores)[None]


class AlwaysDropout(nn.Dropout):
    def train(self, mode=True):
        return self


class DecayingSGD(optim.SGD):
    def step(self):
        for group in self.param_groups:
            group["lr"] *= 0.9
        super().step()


class Projected(optim.SGD):
    """Scales each weight to norm 1 in every fifth step, after the engine's own comparison with a loop has ended."""

    def __init__(self, weights):
        super().__init__(weights, lr=0.1)
        self.steps = 0

    def step(self):
        super().step()
        self.steps += 1
        if self.steps % 5 == 0:
            for weight in self.param_groups[0]["params"]:
                weight.data /= weight.norm()


def with_attributes(**initial):
    def construct(self, problem, streams, *, batch_size=32, capacity=10):
        vars(self).update(deepcopy(initial))
        ModuleAgent.__init__(self, problem, streams, batch_size=batch_size, capacity=capacity)

    return {"__init__": construct, "initial": initial}


def score_with_count_bonus(self, net, context):
    bounds = net(context) + 3 / self.counts.sqrt()
    self.counts.data[bounds.argmax()] += 1
    return bounds


def compute_baseline_loss(self, net, context, action, reward):
    self.calls += 1
    if self.calls > 2:  # the third call is not compared
        self.baseline = 0.5 * (self.baseline + reward.mean())
    return compute_squared_error(self, net, context, action, reward - self.baseline)


class Moments:
    def __init__(self):
        self.squares = np.ones(1)

    def scale(self, reward):
        self.squares += reward.square().mean().item()
        return reward / self.squares[0]


def compute_scaled_loss(self, net, context, action, reward):
    return compute_squared_error(self, net, context, action, self.helpers["moments"].scale(reward))


def score_with_cached_offsets(self, net, context):
    if self.offsets is None:
        self.offsets = torch.arange(3.0)
    return net(context) + self.offsets


def make_attention_net():
    layer = nn.TransformerEncoderLayer(4, 2, 8, dropout=0.0, batch_first=True)
    return make_mlp(nn.Unflatten(1, (2, 4)), layer, nn.Flatten())


def compute_squared_error(_, net, context, action, reward):
    return (net(context).gather(1, action[:, None])[:, 0] - reward).square().mean()


def with_network(build):
    return {"network": lambda _: build()}


def with_optimiser(cls, **options):
    return {"make_optimiser": lambda _, weights: cls(weights, **options)}


# Each case is a dict of class attributes for `make_agent_class`. These cases run all replications in one batch.
BATCHED = {
    "perceptron": {},
    "layer norm": with_network(lambda: make_mlp(nn.LayerNorm(8))),
    "batch norm": with_network(lambda: make_mlp(nn.BatchNorm1d(8))),
    "convolution": with_network(lambda: make_mlp(nn.Unflatten(1, (2, 4)), nn.Conv1d(2, 4, 3), nn.Flatten())),
    "attention": with_network(make_attention_net),
    "weight norm": with_network(lambda: make_mlp(nn.utils.parametrizations.weight_norm(nn.Linear(8, 8)))),
    "embedding": with_network(make_embedding_net),
    "tied weights": with_network(make_tied_net),
    "scalar weight": with_network(lambda: make_mlp(Apply(lambda self, x: self.a * x, a=nn.Parameter(torch.ones(())))))
    | with_optimiser(optim.Adam),
    "buffer changed in place": with_network(partial(make_centring_net, in_place=True)),
    "lazy layer": with_network(lambda: make_mlp(nn.LazyLinear(8))),
    "float64": with_network(lambda: make_mlp().double()),
    "AdamW": with_optimiser(optim.AdamW, lr=0.01, weight_decay=0.5),
    "NAdam": with_optimiser(optim.NAdam, lr=0.01),
    "Adagrad": with_optimiser(optim.Adagrad, lr=0.1, initial_accumulator_value=0.1),
    "dampened momentum": with_optimiser(optim.SGD, lr=0.1, momentum=0.9, dampening=0.5),
    "max_grad_norm": {"max_grad_norm": 0.5},
    "scheduler": {"make_scheduler": lambda _, sgd: optim.lr_scheduler.OneCycleLR(sgd, 0.2, total_steps=12)},
    "parameter groups": {"parameter_groups": lambda _, net: group_by_weight_decay(net.parameters())},
    "named parameters": {"parameter_groups": lambda _, net: net[0].named_parameters()},
    "projection every five steps": with_optimiser(Projected),
    "constant cached on self": with_attributes(offsets=None) | {"scores": score_with_cached_offsets},
}
# These cases must fall back to a loop over replications.
LOOPED = {
    "counts on self": with_attributes(counts=torch.ones(3))
    | {"scores": score_with_count_bonus, "loss": compute_squared_error},
    "baseline on self": with_attributes(calls=0, baseline=torch.zeros(())) | {"loss": compute_baseline_loss},
    "helper on self": with_attributes(helpers={"moments": Moments()}) | {"loss": compute_scaled_loss},
    "padding_idx": with_network(partial(make_embedding_net, padding_idx=1)),
    "functional padding": with_network(make_functional_padding_net),
    "max_norm": with_network(partial(make_embedding_net, max_norm=0.5)),
    "assigned buffer": with_network(partial(make_centring_net, in_place=False)),
    "counter": with_network(lambda: make_mlp(Apply(apply_warm_up, calls=0))),
    "random tensor": with_network(lambda: make_mlp(Apply(lambda self, x: x @ self.mix, mix=torch.randn(8, 8)))),
    "dropout": with_network(lambda: make_mlp(nn.Dropout(0.5))),
    "layer drop": with_network(lambda: make_mlp(Apply(lambda _, x: 0 * x if random.random() < 0.1 else x))),
    "branch": with_network(lambda: make_mlp(Apply(lambda _, x: x if x.mean() > 0 else -x))),
    "LSTM": with_network(partial(make_recurrent_net, nn.LSTM)),
    "old weight norm": with_network(make_old_weight_norm_net),
    "gradient hook": with_network(make_gradient_hook_net),
    "NeuralUCB": {"scores": score_neural_ucb, "loss": compute_squared_error},
    "NeuralUCB by backward": {"scores": score_neural_ucb_by_backward, "loss": compute_squared_error},
    "Monte Carlo dropout": with_network(lambda: make_mlp(AlwaysDropout())),
    "spectral norm": with_network(lambda: make_mlp(nn.utils.parametrizations.spectral_norm(nn.Linear(8, 8)))),
    "sparse embedding": with_network(partial(make_embedding_net, sparse=True)) | with_optimiser(optim.SGD, lr=0.1),
    "state in the groups": with_optimiser(DecayingSGD, lr=0.1),
    "Adafactor": with_optimiser(optim.Adafactor, lr=0.1),
    "Langevin": with_optimiser(Langevin),
    "clipping in a hook": {"make_optimiser": make_sgd_with_clipping_hook},
    "scheduling in a hook": {"make_optimiser": make_sgd_with_scheduler_hook},
    "groups by ndim": {"make_optimiser": lambda _, weights: optim.SGD(group_by_weight_decay(weights), lr=0.1)},
}
CASES = BATCHED | LOOPED


def make_agent_class(parts):
    defaults = with_network(make_mlp) | with_optimiser(optim.SGD, lr=0.05, momentum=0.5)
    return type("Mine", (ModuleAgent,), defaults | parts)


class Twin:
    """Replication b in plain torch, with the agent's seeds and replay indices."""

    def __init__(self, player, b):
        self.player = copy(player)
        vars(self.player).update(deepcopy(getattr(player, "initial", {})))
        self.b = b

        with randomness_kept(player.device, player.batch.noise("weights", "network").seeds()[b]):
            self.net = player.network()
            if any(map(nn.parameter.is_lazy, self.net.parameters())):
                self.net(torch.zeros(1, 4))

        self.dtype = next(self.net.parameters()).dtype
        self.optimiser = player.make_optimiser(list(player.parameter_groups(self.net)))
        self.scheduler = player.make_scheduler(self.optimiser)
        self.rounds = []

    def choose_greedily(self, t, context):
        with torch.no_grad(), self.player.seeded(t, "scores", self.b):
            return int(self.player.scores(self.net.eval(), torch.tensor(context, dtype=self.dtype)[None]).argmax())

    def learn(self, t, context, action, reward):
        tensor = partial(torch.tensor, dtype=self.dtype)
        self.rounds.append((tensor(context), torch.tensor(action), tensor(reward)))
        chosen = self.player.noise(t, "replay").integers(len(self.rounds), BATCH_SIZE)[self.b].tolist()
        batch = map(torch.stack, zip(*(self.rounds[i] for i in chosen), strict=True))

        self.net.zero_grad()
        with self.player.seeded(t, "loss 0", self.b):
            self.player.loss(self.net.train(), *batch).backward()
        if self.player.max_grad_norm is not None:
            nn.utils.clip_grad_norm_(self.net.parameters(), self.player.max_grad_norm)

        with self.player.seeded(t, "loop of learn", self.b):
            self.optimiser.step()
        if self.scheduler is not None:
            self.scheduler.step()


def draw_rounds(n):
    """Yield the round, contexts (4, B) and rewards (B,)."""
    rng = np.random.default_rng(0)
    for t in range(1, n + 1):
        yield t, rng.normal(size=(4, REPLICATIONS)), rng.normal(size=REPLICATIONS)


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_replication_equals_plain_twin(case):
    """From round 4 on, a reward is lost in one replication after the other."""
    player = make_agent_class(CASES[case])(PROBLEM, Streams(1, REPLICATIONS), batch_size=BATCH_SIZE)

    with warnings.catch_warnings(record=True, action="always", category=UserWarning) as notes:
        warnings.filterwarnings("ignore", "There is a performance drop")  # torch's, of a slow batched operation
        twins = [Twin(player, b) for b in range(REPLICATIONS)]
        for t, context, reward in draw_rounds(7):
            action = player.act(t, context)
            greedy = [twin.choose_greedily(t, context[:, twin.b]) for twin in twins]
            assert player.probabilities.argmax(0).tolist() == greedy

            seen = np.arange(REPLICATIONS) != t - 4
            player.update_some(t, action, Feedback(reward, np.zeros(REPLICATIONS)), seen)
            for b in np.flatnonzero(seen):
                twins[b].learn(t, context[:, b], action[b], reward[b])

    # batch norm magnifies the rounding errors of equal rows
    tolerance = 1e-3 if case == "batch norm" else 1e-5
    for twin in twins:
        weights = player.nets[twin.b].state_dict()
        torch.testing.assert_close(weights, twin.net.state_dict(), atol=tolerance, rtol=tolerance)

    loop_warning = "Mine plays its replications in a loop, as"
    assert player.nets.looped == (case in LOOPED)
    assert [str(note.message)[: len(loop_warning)] for note in notes] == [loop_warning] * player.nets.looped


SAVED_CASES = ["tied weights", "scalar weight", "float64", "NAdam", "dampened momentum", "scheduler", "assigned buffer"]
SAVED_CASES += ["counter", "dropout", "Adafactor", "Langevin", "scheduling in a hook"]
SAVED_CASES += ["projection every five steps", "counts on self", "baseline on self", "helper on self"]


def serve(policy, contexts):
    for context in contexts:
        t, arm = policy.act(context)
        policy.update(t, context[arm])


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:Mine plays")
@pytest.mark.parametrize(
    ("case", "served"), [*((case, 2) for case in SAVED_CASES), ("NAdam", 0), ("dampened momentum", 0)]
)
def test_saved_policy_holds_full_state_dict_and_resumes_bit_for_bit(case, served, tmp_path):
    register_agent("mine")(make_agent_class(CASES[case]))
    contexts = np.random.default_rng(0).normal(size=(5, 4))
    uninterrupted = Policy(agent("mine", capacity=8), PROBLEM)
    serve(uninterrupted, contexts)

    interrupted = Policy(agent("mine", capacity=8), PROBLEM)
    serve(interrupted, contexts[:served])
    interrupted.save(tmp_path / "policy.npz")

    with np.load(tmp_path / "policy.npz") as file:
        names = [name for name in file if name.startswith("agent/nets/")]
        saved = {name.removeprefix("agent/nets/"): torch.tensor(file[name][..., 0]) for name in names}
    torch.testing.assert_close(saved, interrupted._agent.nets[0].state_dict(), rtol=0, atol=0)

    for policy in (interrupted, Policy.load(tmp_path / "policy.npz")):
        serve(policy, contexts[served:])
        torch.testing.assert_close(
            policy._agent.nets[0].state_dict(), uninterrupted._agent.nets[0].state_dict(), rtol=0, atol=0
        )


@pytest.mark.filterwarnings("ignore:Mine plays")
def test_saving_optimiser_with_state_outside_tensors_is_rejected(tmp_path):
    register_agent("mine")(make_agent_class(LOOPED["state in the groups"]))
    policy = Policy(agent("mine", capacity=8), PROBLEM)
    serve(policy, np.ones((1, 4)))

    with pytest.raises(PolicyFileError, match="state outside tensors"):
        policy.save(tmp_path / "policy.npz")


def test_policy_file_without_arrays_added_after_release_0_4_loads(tmp_path):
    register_agent("mine")(make_agent_class(BATCHED["tied weights"]))
    policy = Policy(agent("mine", capacity=8), PROBLEM)
    serve(policy, np.ones((2, 4)))
    policy.save(tmp_path / "policy.npz")
    facts, arrays = read_policy_file(tmp_path / "policy.npz")
    del arrays["agent/nets/3.weight"], arrays["agent/_loop/0.(looped)"]
    write_policy_file(tmp_path / "former.npz", facts, arrays)

    loaded = Policy.load(tmp_path / "former.npz")

    torch.testing.assert_close(loaded._agent.nets[0].state_dict(), policy._agent.nets[0].state_dict(), rtol=0, atol=0)


def test_scores_are_estimates_of_rewards_only_under_the_default_loss():
    ((_, context, _),) = draw_rounds(1)
    player = make_agent_class({})(PROBLEM, Streams(0, REPLICATIONS))
    expected = player.nets[1](torch.tensor(context[:, 1]).float()).tolist()

    assert player.estimate_rewards(context)[:, 1] == pytest.approx(expected, abs=1e-6)

    with pytest.raises(UnsupportedProblem, match="scores need not be rewards"):
        make_agent_class(LOOPED["NeuralUCB"])(PROBLEM, Streams(0, REPLICATIONS)).estimate_rewards(context)


class Ensemble(TorchAgent):
    def __init__(self, problem, streams, own_optimiser):
        super().__init__(problem, streams)
        self.nets = self.networks("members", lambda: make_mlp(nn.Dropout(0.5)), members=2)
        self.own = optim.SGD(self.nets.parameters(), lr=0.1) if own_optimiser else None
        self.descent = None if own_optimiser else self.optimiser(self.nets, make=partial(optim.SGD, lr=0.1))

    def choose(self, t, context):
        return context.new_zeros(self.size).long()

    def learn(self, t, context, action, reward):
        loss = self.nets(context).square()
        if self.own is None:
            self.descent.step(loss)
        else:
            loss.sum().backward()
            self.own.step()


@pytest.mark.parametrize("own_optimiser", [False, True])
def test_ensemble_with_dropout_equals_plain_twins(own_optimiser):
    player = Ensemble(PROBLEM, Streams(0, REPLICATIONS), own_optimiser)
    twins = nn.ModuleList([player.nets[1, 0], player.nets[1, 1]])
    ((t, context, reward),) = draw_rounds(1)

    with pytest.warns(UserWarning, match="Ensemble plays .* in a loop, as its network draws random numbers"):
        player.update(t, player.act(t, context), Feedback(reward, np.zeros(REPLICATIONS)))

    with player.seeded(t, "loop of learn", 1):
        sum(twin(torch.tensor(context[:, 1]).float()).square().sum() for twin in twins).backward()
    optim.SGD(twins.parameters(), lr=0.1).step()
    torch.testing.assert_close(nn.ModuleList([player.nets[1, 0], player.nets[1, 1]]).state_dict(), twins.state_dict())


@pytest.mark.slow  # it imports peft
@pytest.mark.parametrize("bias", ["none", "all"])
def test_replications_train_separate_lora_adapters_on_unchanged_shared_encoder(bias):
    peft = pytest.importorskip("peft")
    encoder = nn.Sequential(nn.Linear(4, 8), nn.Tanh()).requires_grad_(False).eval()
    before = {name: tensor.clone() for name, tensor in encoder.state_dict().items()}

    def adapt(base):
        config = peft.LoraConfig(r=2, target_modules=["0"], bias=bias)
        return nn.Sequential(peft.get_peft_model(base, config), nn.Linear(8, 3))

    agent_class = make_agent_class({"shared": lambda _: encoder} | with_network(partial(adapt, encoder)))
    player = agent_class(PROBLEM, Streams(1, REPLICATIONS), batch_size=BATCH_SIZE)
    player.network = lambda: adapt(deepcopy(encoder))
    twin = Twin(player, 2)

    for t, context, reward in draw_rounds(3):
        action = player.act(t, context)
        player.update(t, action, Feedback(reward, np.zeros(REPLICATIONS)))
        twin.learn(t, context[:, 2], action[2], reward[2])

    torch.testing.assert_close(player.nets[2].state_dict(), twin.net.state_dict())
    assert player.nets[2][0].base_model.model[0].base_layer.weight is encoder[0].weight
    assert not player.nets.looped
    torch.testing.assert_close(encoder.state_dict(), before, rtol=0, atol=0)
    assert not any(weight.requires_grad for weight in encoder.parameters())


def test_shared_module_with_running_statistics_is_rejected():
    norm = nn.BatchNorm1d(8).requires_grad_(False)
    agent_class = make_agent_class({"shared": lambda _: norm} | with_network(partial(make_mlp, norm)))
    player = agent_class(PROBLEM, Streams(0, REPLICATIONS))
    ((t, context, reward),) = draw_rounds(1)

    with pytest.raises(PlayError, match="changed a tensor of its shared part"):
        player.update(t, player.act(t, context), Feedback(reward, np.zeros(REPLICATIONS)))


def make_optimiser_and_store_scheduler(self, weights):
    self.scheduler = optim.lr_scheduler.StepLR(optim.Adafactor(weights), 5)
    return self.scheduler.optimizer


@pytest.mark.parametrize(
    ("parts", "message"),
    [
        (with_optimiser(optim.LBFGS), "LBFGS needs a closure"),
        ({"make_scheduler": lambda _, sgd: optim.lr_scheduler.ReduceLROnPlateau(sgd)}, "needs a validation loss"),
        ({"make_optimiser": make_optimiser_and_store_scheduler}, "return it from make_scheduler"),
        (with_network(lambda: make_mlp().requires_grad_(False)), "no weight to train"),
    ],
)
def test_unsupported_training_setup_is_rejected(parts, message):
    with pytest.raises(BadParameter, match=message):
        make_agent_class(parts)(PROBLEM, Streams(0, REPLICATIONS))


def test_simulation_warns_once_about_loop_fallback():
    register_agent("mine")(make_agent_class(with_network(lambda: nn.Sequential(nn.LazyLinear(2), nn.Dropout()))))

    with pytest.warns(UserWarning, match="in a loop") as notes:
        simulate(environment("classification", data="breast_cancer"), agent("mine"), horizon=3, replications=2)

    assert len(notes) == 1

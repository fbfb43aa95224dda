"""Ordinary networks and optimisers as agents, each compared with its twin in plain torch."""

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
SIZE = 3
BATCH_SIZE = 4


def perceptron(*middle):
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


def tied():
    net = perceptron(nn.Linear(8, 8), nn.Tanh(), nn.Linear(8, 8))
    net[3].weight = net[1].weight
    return net


def embedding(**options):
    tokens = Apply(lambda _, x: (x + 2).clamp(0, 3).long())
    return nn.Sequential(tokens, nn.Embedding(4, 2, **options), nn.Flatten(), nn.Linear(8, 3))


def functional_padding():
    def look_up(self, x):
        return nn.functional.embedding((x > 0).long(), self.table, padding_idx=0).flatten(1)

    return nn.Sequential(Apply(look_up, table=nn.Parameter(torch.randn(2, 2))), nn.Linear(8, 3))


def centred(in_place):
    def centre(self, x):
        if self.training and in_place:
            self.mean.mul_(0.999).add_(0.001 * x.detach().mean(0))
        elif self.training:
            self.mean = self.mean.lerp(x.detach().mean(0), 0.001)
        return x - self.mean

    return perceptron(Apply(centre, mean=nn.Buffer(torch.ones(8))))


def warming_up(self, x):
    self.calls += self.training
    return x * min(1.0, self.calls / 4)


def recurrent(cell):
    return perceptron(Apply(lambda self, x: self.cell(x[..., None])[0][:, -1], cell=cell(1, 8, batch_first=True)))


def with_gradient_hook():
    net = perceptron()
    net[0].weight.register_hook(lambda gradient: gradient.clamp(-0.01, 0.01))
    return net


def old_weight_norm():
    with warnings.catch_warnings(action="ignore"):
        return perceptron(nn.utils.weight_norm(nn.Linear(8, 8)))


def clipping_in_a_hook(_, weights):
    def clip(*_):
        nn.utils.clip_grad_norm_(weights, 0.1)

    optimiser = optim.SGD(weights, lr=0.1)
    optimiser.register_step_pre_hook(clip)
    return optimiser


def scheduling_in_a_hook(_, weights):
    optimiser = optim.SGD(weights, lr=0.1)
    scheduler = optim.lr_scheduler.LambdaLR(optimiser, lambda step: 1 / (1 + step))
    optimiser.register_step_post_hook(lambda *_: scheduler.step())
    return optimiser


def decay_of_matrices(weights):
    weights = list(weights)
    matrices = {"params": [weight for weight in weights if weight.ndim >= 2], "weight_decay": 0.5}
    return [matrices, {"params": [weight for weight in weights if weight.ndim < 2]}]


class Langevin(optim.Optimizer):
    """Draws noise, counts its steps in a number of Python, and assigns ``data``."""

    def __init__(self, weights):
        super().__init__(weights, {})

    def step(self):
        for weight in self.param_groups[0]["params"]:
            n = self.state[weight]["n"] = self.state[weight].get("n", 0) + 1
            weight.data = weight.data - 0.1 * weight.grad / n + 0.01 * torch.randn_like(weight)


def neural_ucb(_, net, context):
    with torch.enable_grad():
        means = net(context)[0]
        gradients = [torch.autograd.grad(mean, list(net.parameters()), retain_graph=True) for mean in means]
    widths = torch.stack([sum(part.square().sum() for part in gradient).sqrt() for gradient in gradients])
    return (means.detach() + widths)[None]


def neural_ucb_by_backward(_, net, context):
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


class CountingInItsGroup(optim.SGD):
    def step(self):
        for group in self.param_groups:
            group["lr"] *= 0.9
        super().step()


class Projected(optim.SGD):
    """Scales each weight to norm 1 in every fifth step, later than any comparison looks."""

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


def with_count_bonus(self, net, context):
    bounds = net(context) + 3 / self.counts.sqrt()
    self.counts.data[bounds.argmax()] += 1
    return bounds


def with_baseline(self, net, context, action, reward):
    self.calls += 1
    if self.calls > 2:  # the third call is not compared
        self.baseline = 0.5 * (self.baseline + reward.mean())
    return squared_error(self, net, context, action, reward - self.baseline)


class Moments:
    def __init__(self):
        self.squares = np.ones(1)

    def scale(self, reward):
        self.squares += reward.square().mean().item()
        return reward / self.squares[0]


def with_scaled_rewards(self, net, context, action, reward):
    return squared_error(self, net, context, action, self.helpers["moments"].scale(reward))


def with_cached_offsets(self, net, context):
    if self.offsets is None:
        self.offsets = torch.arange(3.0)
    return net(context) + self.offsets


def attention():
    layer = nn.TransformerEncoderLayer(4, 2, 8, dropout=0.0, batch_first=True)
    return perceptron(nn.Unflatten(1, (2, 4)), layer, nn.Flatten())


def squared_error(_, net, context, action, reward):
    return (net(context).gather(1, action[:, None])[:, 0] - reward).square().mean()


def net(build):
    return {"network": lambda _: build()}


def optimiser(cls, **options):
    return {"make_optimiser": lambda _, weights: cls(weights, **options)}


BATCHED = {
    "perceptron": {},
    "layer norm": net(lambda: perceptron(nn.LayerNorm(8))),
    "batch norm": net(lambda: perceptron(nn.BatchNorm1d(8))),
    "convolution": net(lambda: perceptron(nn.Unflatten(1, (2, 4)), nn.Conv1d(2, 4, 3), nn.Flatten())),
    "attention": net(attention),
    "weight norm": net(lambda: perceptron(nn.utils.parametrizations.weight_norm(nn.Linear(8, 8)))),
    "embedding": net(embedding),
    "tied weights": net(tied),
    "scalar weight": net(lambda: perceptron(Apply(lambda self, x: self.a * x, a=nn.Parameter(torch.ones(())))))
    | optimiser(optim.Adam),
    "buffer changed in place": net(partial(centred, in_place=True)),
    "lazy layer": net(lambda: perceptron(nn.LazyLinear(8))),
    "float64": net(lambda: perceptron().double()),
    "AdamW": optimiser(optim.AdamW, lr=0.01, weight_decay=0.5),
    "NAdam": optimiser(optim.NAdam, lr=0.01),
    "Adagrad": optimiser(optim.Adagrad, lr=0.1, initial_accumulator_value=0.1),
    "dampened momentum": optimiser(optim.SGD, lr=0.1, momentum=0.9, dampening=0.5),
    "max_grad_norm": {"max_grad_norm": 0.5},
    "scheduler": {"make_scheduler": lambda _, it: optim.lr_scheduler.OneCycleLR(it, 0.2, total_steps=12)},
    "parameter groups": {"parameter_groups": lambda _, net: decay_of_matrices(net.parameters())},
    "named parameters": {"parameter_groups": lambda _, net: net[0].named_parameters()},
    "projection every five steps": optimiser(Projected),
    "constant cached on self": with_attributes(offsets=None) | {"scores": with_cached_offsets},
}
LOOPED = {
    "counts on self": with_attributes(counts=torch.ones(3)) | {"scores": with_count_bonus, "loss": squared_error},
    "baseline on self": with_attributes(calls=0, baseline=torch.zeros(())) | {"loss": with_baseline},
    "helper on self": with_attributes(helpers={"moments": Moments()}) | {"loss": with_scaled_rewards},
    "padding_idx": net(partial(embedding, padding_idx=1)),
    "functional padding": net(functional_padding),
    "max_norm": net(partial(embedding, max_norm=0.5)),
    "assigned buffer": net(partial(centred, in_place=False)),
    "counter": net(lambda: perceptron(Apply(warming_up, calls=0))),
    "random tensor": net(lambda: perceptron(Apply(lambda self, x: x @ self.mix, mix=torch.randn(8, 8)))),
    "dropout": net(lambda: perceptron(nn.Dropout(0.5))),
    "layer drop": net(lambda: perceptron(Apply(lambda _, x: 0 * x if random.random() < 0.1 else x))),
    "branch": net(lambda: perceptron(Apply(lambda _, x: x if x.mean() > 0 else -x))),
    "LSTM": net(partial(recurrent, nn.LSTM)),
    "old weight norm": net(old_weight_norm),
    "gradient hook": net(with_gradient_hook),
    "NeuralUCB": {"scores": neural_ucb, "loss": squared_error},
    "NeuralUCB by backward": {"scores": neural_ucb_by_backward, "loss": squared_error},
    "Monte Carlo dropout": net(lambda: perceptron(AlwaysDropout())),
    "spectral norm": net(lambda: perceptron(nn.utils.parametrizations.spectral_norm(nn.Linear(8, 8)))),
    "sparse embedding": net(partial(embedding, sparse=True)) | optimiser(optim.SGD, lr=0.1),
    "state in the groups": optimiser(CountingInItsGroup, lr=0.1),
    "Adafactor": optimiser(optim.Adafactor, lr=0.1),
    "Langevin": optimiser(Langevin),
    "clipping in a hook": {"make_optimiser": clipping_in_a_hook},
    "scheduling in a hook": {"make_optimiser": scheduling_in_a_hook},
    "groups by ndim": {"make_optimiser": lambda _, weights: optim.SGD(decay_of_matrices(weights), lr=0.1)},
}
CASES = BATCHED | LOOPED


def class_of(parts):
    return type("Mine", (ModuleAgent,), net(perceptron) | optimiser(optim.SGD, lr=0.05, momentum=0.5) | parts)


class Twin:
    """One replication in plain torch, with the seeds and the replayed rounds of the agent's."""

    def __init__(self, it, b):
        self.it = copy(it)
        vars(self.it).update(deepcopy(getattr(it, "initial", {})))
        self.b = b
        with randomness_kept(it.device, it.batch.noise("weights", "network").seeds()[b]):
            self.net = it.network()
            if any(map(nn.parameter.is_lazy, self.net.parameters())):
                self.net(torch.zeros(1, 4))
        self.dtype = next(self.net.parameters()).dtype
        self.optimiser = it.make_optimiser(list(it.parameter_groups(self.net)))
        self.scheduler = it.make_scheduler(self.optimiser)
        self.rounds = []

    def choose_greedily(self, t, context):
        with torch.no_grad(), self.it.seeded(t, "scores", self.b):
            return int(self.it.scores(self.net.eval(), torch.tensor(context, dtype=self.dtype)[None]).argmax())

    def learn(self, t, context, action, reward):
        tensor = partial(torch.tensor, dtype=self.dtype)
        self.rounds.append((tensor(context), torch.tensor(action), tensor(reward)))
        chosen = self.it.noise(t, "replay").integers(len(self.rounds), BATCH_SIZE)[self.b].tolist()
        batch = map(torch.stack, zip(*(self.rounds[i] for i in chosen), strict=True))
        self.net.zero_grad()
        with self.it.seeded(t, "loss 0", self.b):
            self.it.loss(self.net.train(), *batch).backward()
        if self.it.max_grad_norm is not None:
            nn.utils.clip_grad_norm_(self.net.parameters(), self.it.max_grad_norm)
        with self.it.seeded(t, "loop of learn", self.b):
            self.optimiser.step()
        if self.scheduler is not None:
            self.scheduler.step()


def draw_rounds(n):
    """Yield the round, contexts (4, B) and rewards (B,)."""
    rng = np.random.default_rng(0)
    for t in range(1, n + 1):
        yield t, rng.normal(size=(4, SIZE)), rng.normal(size=SIZE)


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_a_replication_equals_its_plain_twin(case):
    """From round 4 on, a reward is lost in one replication after the other."""
    it = class_of(CASES[case])(PROBLEM, Streams(1, SIZE), batch_size=BATCH_SIZE)
    with warnings.catch_warnings(record=True, action="always", category=UserWarning) as notes:
        warnings.filterwarnings("ignore", "There is a performance drop")  # torch's, of a slow batched operation
        twins = [Twin(it, b) for b in range(SIZE)]
        for t, context, reward in draw_rounds(7):
            action = it.act(t, context)
            greedy = [twin.choose_greedily(t, context[:, twin.b]) for twin in twins]
            assert it.probabilities.argmax(0).tolist() == greedy
            seen = np.arange(SIZE) != t - 4
            it.update_some(t, action, Feedback(reward, np.zeros(SIZE)), seen)
            for b in np.flatnonzero(seen):
                twins[b].learn(t, context[:, b], action[b], reward[b])
    tolerance = 1e-3 if case == "batch norm" else 1e-5  # it magnifies the rounding errors of equal rows
    for twin in twins:
        torch.testing.assert_close(it.nets[twin.b].state_dict(), twin.net.state_dict(), atol=tolerance, rtol=tolerance)
    assert it.nets.looped == (case in LOOPED)
    assert [str(note.message)[:41] for note in notes] == ["Mine plays its replications in a loop, as"] * it.nets.looped


SAVED = ["tied weights", "scalar weight", "float64", "NAdam", "dampened momentum", "scheduler", "assigned buffer"]
SAVED += ["counter", "dropout", "Adafactor", "Langevin", "scheduling in a hook"]
SAVED += ["projection every five steps", "counts on self", "baseline on self", "helper on self"]


def serve(policy, contexts):
    for context in contexts:
        t, arm = policy.act(context)
        policy.update(t, context[arm])


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:Mine plays")
@pytest.mark.parametrize(("case", "served"), [*((case, 2) for case in SAVED), ("NAdam", 0), ("dampened momentum", 0)])
def test_a_saved_policy_is_a_complete_state_dict_and_goes_on_to_the_bit(case, served, tmp_path):
    register_agent("mine")(class_of(CASES[case]))
    contexts = np.random.default_rng(0).normal(size=(5, 4))
    whole = Policy(agent("mine", capacity=8), PROBLEM)
    serve(whole, contexts)
    first = Policy(agent("mine", capacity=8), PROBLEM)
    serve(first, contexts[:served])
    first.save(tmp_path / "policy.npz")
    with np.load(tmp_path / "policy.npz") as file:
        names = [name for name in file if name.startswith("agent/nets/")]
        saved = {name.removeprefix("agent/nets/"): torch.tensor(file[name][..., 0]) for name in names}
    torch.testing.assert_close(saved, first._agent.nets[0].state_dict(), rtol=0, atol=0)
    for policy in (first, Policy.load(tmp_path / "policy.npz")):
        serve(policy, contexts[served:])
        torch.testing.assert_close(
            policy._agent.nets[0].state_dict(), whole._agent.nets[0].state_dict(), rtol=0, atol=0
        )


@pytest.mark.filterwarnings("ignore:Mine plays")
def test_an_optimiser_whose_state_cannot_be_restored_is_not_saved(tmp_path):
    register_agent("mine")(class_of(LOOPED["state in the groups"]))
    policy = Policy(agent("mine", capacity=8), PROBLEM)
    serve(policy, np.ones((1, 4)))
    with pytest.raises(PolicyFileError, match="state outside tensors"):
        policy.save(tmp_path / "policy.npz")


def test_a_policy_loads_from_a_file_without_the_arrays_that_came_after_release_0_4(tmp_path):
    register_agent("mine")(class_of(BATCHED["tied weights"]))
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
    it = class_of({})(PROBLEM, Streams(0, SIZE))
    expected = it.nets[1](torch.tensor(context[:, 1]).float()).tolist()
    assert it.estimate_rewards(context)[:, 1] == pytest.approx(expected, abs=1e-6)
    with pytest.raises(UnsupportedProblem, match="scores need not be rewards"):
        class_of(LOOPED["NeuralUCB"])(PROBLEM, Streams(0, SIZE)).estimate_rewards(context)


class Ensemble(TorchAgent):
    def __init__(self, problem, streams, own_optimiser):
        super().__init__(problem, streams)
        self.nets = self.networks("members", lambda: perceptron(nn.Dropout(0.5)), members=2)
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
def test_an_ensemble_with_dropout_equals_its_plain_twins(own_optimiser):
    it = Ensemble(PROBLEM, Streams(0, SIZE), own_optimiser)
    twins = nn.ModuleList([it.nets[1, 0], it.nets[1, 1]])
    ((t, context, reward),) = draw_rounds(1)
    with pytest.warns(UserWarning, match="Ensemble plays .* in a loop, as its network draws random numbers"):
        it.update(t, it.act(t, context), Feedback(reward, np.zeros(SIZE)))
    with it.seeded(t, "loop of learn", 1):
        sum(twin(torch.tensor(context[:, 1]).float()).square().sum() for twin in twins).backward()
    optim.SGD(twins.parameters(), lr=0.1).step()
    torch.testing.assert_close(nn.ModuleList([it.nets[1, 0], it.nets[1, 1]]).state_dict(), twins.state_dict())


@pytest.mark.slow  # it imports peft
@pytest.mark.parametrize("bias", ["none", "all"])
def test_each_replication_trains_its_own_lora_on_a_shared_encoder_that_stays_as_it_was(bias):
    peft = pytest.importorskip("peft")
    encoder = nn.Sequential(nn.Linear(4, 8), nn.Tanh()).requires_grad_(False).eval()
    before = {name: tensor.clone() for name, tensor in encoder.state_dict().items()}

    def adapt(base):
        config = peft.LoraConfig(r=2, target_modules=["0"], bias=bias)
        return nn.Sequential(peft.get_peft_model(base, config), nn.Linear(8, 3))

    it = class_of({"shared": lambda _: encoder} | net(partial(adapt, encoder)))(
        PROBLEM, Streams(1, SIZE), batch_size=BATCH_SIZE
    )
    it.network = lambda: adapt(deepcopy(encoder))
    twin = Twin(it, 2)
    for t, context, reward in draw_rounds(3):
        action = it.act(t, context)
        it.update(t, action, Feedback(reward, np.zeros(SIZE)))
        twin.learn(t, context[:, 2], action[2], reward[2])
    torch.testing.assert_close(it.nets[2].state_dict(), twin.net.state_dict())
    assert it.nets[2][0].base_model.model[0].base_layer.weight is encoder[0].weight
    assert not it.nets.looped
    torch.testing.assert_close(encoder.state_dict(), before, rtol=0, atol=0)
    assert not any(weight.requires_grad for weight in encoder.parameters())


def test_a_shared_part_that_learns_statistics_is_refused():
    norm = nn.BatchNorm1d(8).requires_grad_(False)
    it = class_of({"shared": lambda _: norm} | net(partial(perceptron, norm)))(PROBLEM, Streams(0, SIZE))
    ((t, context, reward),) = draw_rounds(1)
    with pytest.raises(PlayError, match="changed a tensor of its shared part"):
        it.update(t, it.act(t, context), Feedback(reward, np.zeros(SIZE)))


def keeping_a_scheduler(self, weights):
    self.scheduler = optim.lr_scheduler.StepLR(optim.Adafactor(weights), 5)
    return self.scheduler.optimizer


@pytest.mark.parametrize(
    ("parts", "words"),
    [
        (optimiser(optim.LBFGS), "LBFGS needs a closure"),
        ({"make_scheduler": lambda _, it: optim.lr_scheduler.ReduceLROnPlateau(it)}, "needs a validation loss"),
        ({"make_optimiser": keeping_a_scheduler}, "return it from make_scheduler"),
        (net(lambda: perceptron().requires_grad_(False)), "no weight to train"),
    ],
)
def test_training_that_has_no_plain_twin_is_refused(parts, words):
    with pytest.raises(BadParameter, match=words):
        class_of(parts)(PROBLEM, Streams(0, SIZE))


def test_a_simulation_says_once_that_it_loops():
    register_agent("mine")(class_of(net(lambda: nn.Sequential(nn.LazyLinear(2), nn.Dropout()))))
    with pytest.warns(UserWarning, match="in a loop") as notes:
        simulate(environment("classification", data="breast_cancer"), agent("mine"), horizon=3, replications=2)
    assert len(notes) == 1

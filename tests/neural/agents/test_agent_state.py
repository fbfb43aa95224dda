"""State in a torch agent's attributes, optimiser or shared encoder does not couple replications."""

from __future__ import annotations

from copy import deepcopy

import numpy as np
import pytest
import torch
from torch import nn, optim

from bandits import Context, Feedback, Policy, Problem, Streams, agent, environment, register_agent, simulate
from bandits.errors import PlayError, PolicyFileError
from bandits.neural.agents import ModuleAgent

PROBLEM = Problem(n_arms=3, context=Context(n_features=4, per_arm=False))
REPLICATIONS = 3
CONTEXTS = np.random.default_rng(0).normal(size=(6, 4, REPLICATIONS))

pytestmark = pytest.mark.filterwarnings("ignore:.* plays its replications in a loop")


class Linear(ModuleAgent):
    def network(self):
        return nn.Linear(self.n_features, self.n_arms)

    def make_optimiser(self, parameters):
        self.sgd = optim.SGD(parameters, lr=0.01, momentum=0.5)
        return self.sgd


class Scheduled(Linear):
    def make_scheduler(self, optimiser):
        self.scheduler = optim.lr_scheduler.StepLR(optimiser, 2, 0.5)
        return self.scheduler


class ManualDecay(Linear):
    def learn(self, t, context, action, reward):
        if t > 1 and t % 2 == 1:
            self.sgd.param_groups[0]["lr"] *= 0.5
        super().learn(t, context, action, reward)


class OwnScheduler(Linear):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self.scheduler = optim.lr_scheduler.StepLR(self.sgd, 2, 0.5)

    def learn(self, t, context, action, reward):
        super().learn(t, context, action, reward)
        self.scheduler.step()


def play(cls, loop_from=None):
    player = cls(PROBLEM, Streams(0, REPLICATIONS))
    for t, context in enumerate(CONTEXTS, start=1):
        if t == loop_from:
            player.nets.use_loop()
        player.update(t, player.act(t, context), Feedback(context[0], np.zeros(REPLICATIONS)))
    return player


def serve(policy, contexts):
    for context in contexts[..., 0]:
        policy.update(policy.act(context).t, context[0])


@pytest.mark.filterwarnings("ignore:Detected call of")
@pytest.mark.parametrize("loop_from", [None, 1, 4])
@pytest.mark.parametrize("cls", [ManualDecay, OwnScheduler])
def test_learning_rate_set_by_agent_reaches_every_replication(cls, loop_from):
    actual = play(cls, loop_from).nets.weights
    expected = play(Scheduled).nets.weights

    torch.testing.assert_close(actual, expected)


@pytest.mark.parametrize("vectorised", [True, False])
@pytest.mark.parametrize("cls", [ManualDecay, OwnScheduler, Scheduled])
def test_policy_with_stored_optimiser_resumes_bit_for_bit(cls, vectorised, tmp_path):
    register_agent("mine")(type("Mine", (cls,), {"vectorised": vectorised}))
    uninterrupted = Policy("mine", PROBLEM)
    serve(uninterrupted, CONTEXTS)

    restarted = Policy("mine", PROBLEM)
    for contexts in np.split(CONTEXTS, [2, 3, 3]):
        restarted.save(tmp_path / "policy.npz")
        restarted = Policy.load(tmp_path / "policy.npz")
        serve(restarted, contexts)

    torch.testing.assert_close(restarted._agent.nets.weights, uninterrupted._agent.nets.weights, rtol=0, atol=0)


def test_loading_policy_into_network_without_saved_weight_is_rejected(tmp_path, monkeypatch):
    Policy(Linear, PROBLEM).save(tmp_path / "policy.npz")
    monkeypatch.setattr(Linear, "network", lambda _: nn.Linear(4, 3, bias=False))

    with pytest.raises(PolicyFileError, match="nets/bias"):
        Policy.load(tmp_path / "policy.npz")


class StoresWidth(Linear):
    def scores(self, net, context):
        self.width = context.norm()
        return net(context)

    def explore(self, t, scores):
        return (scores / self.width).softmax(1)


class StoresDesignMatrix(Linear):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self.design = torch.eye(600)

    def scores(self, net, context):
        self.design[:4, :4] += context.T @ context
        return net(context)


@pytest.mark.parametrize(
    ("cls", "message"), [(StoresWidth, "self.width has another value"), (StoresDesignMatrix, "register_buffer")]
)
def test_per_replication_state_in_plain_attribute_is_rejected(cls, message):
    with pytest.raises(PlayError, match=message):
        play(cls)


class Centred(Linear):
    def learn(self, t, context, action, reward):
        super().learn(t, context, action, reward - reward.mean())


class Counting(Linear):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self.pulls = torch.ones(self.n_arms)

    def explore(self, t, scores):
        return super().explore(t, scores + 5 / self.pulls.sqrt())

    def learn(self, t, context, action, reward):
        self.pulls[action] += 1
        super().learn(t, context, action, reward)


@pytest.mark.slow
@pytest.mark.parametrize("cls", [Centred, Counting])
def test_batched_code_that_mixes_replications_is_rejected(cls):
    with pytest.raises(PlayError, match="replications share state"):
        simulate(environment("classification", data="breast_cancer"), agent(cls), horizon=100, replications=4)


@pytest.mark.slow  # it imports peft
@pytest.mark.parametrize("initialisation", ["pissa", "olora"])
def test_adapters_that_rewrite_base_weights_leave_shared_encoder_unchanged(initialisation):
    peft = pytest.importorskip("peft")
    encoder = nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 3)).requires_grad_(False).eval()
    before = deepcopy(encoder)

    class Adapted(ModuleAgent):
        def shared(self):
            return encoder

        def network(self):
            return peft.get_peft_model(
                encoder, peft.LoraConfig(r=2, target_modules=["0"], init_lora_weights=initialisation)
            )

    nets = Adapted(PROBLEM, Streams(0, REPLICATIONS)).nets
    x = torch.eye(4).expand(REPLICATIONS, 4, 4)

    torch.testing.assert_close(nets(x), before(x))
    assert nets[1].base_model.model[2].weight is encoder[2].weight

    play(Adapted)
    torch.testing.assert_close(encoder.state_dict(), before.state_dict(), rtol=0, atol=0)

"""Neural-linear bandit on text: `linucb_auto` on the embedding of a pre-trained encoder, which LoRA fine-tunes.

As in NeuralLinear [1], a linear head explores, and the network below it is trained only now and then. After ``first``,
``2 first``, ``4 first``, ... rewards:

1. Low-rank adapters [2] in the encoder's top layers, and an output layer z, are trained on all rounds so far. With
   rewards r scaled to [0, 1], and the played arm a, the loss is one of

       softmax    -r log p[a] - (1 - r) log(1 - p[a]),  where p = softmax(z)
       squared    (z[a] - r)^2

2. A new head learns all those rounds again, on the new embeddings. The output layer never chooses an arm.

Adapters begin at zero. So until the first training the agent plays as `linucb_auto` does on the frozen embedding, but
for rounding, and any later difference is due to the adapters.

Provenance: the combination is this project's own, and has no regret bound.

References:
    [1] Riquelme, Tucker and Snoek, "Deep Bayesian Bandits Showdown", ICLR 2018, Section 3, "NeuralLinear".
    [2] Hu et al., "LoRA: Low-Rank Adaptation of Large Language Models", ICLR 2022 (from memory).
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from copy import deepcopy
from functools import partial
from typing import TYPE_CHECKING, Any, Literal

import numpy as np

from bandits import checks, register_agent
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.io.tables.encoders import fingerprint_files
from bandits.io.tables.tokens import PADDING, load_transformer_encoder
from bandits.neural.agents import TorchAgent
from bandits.numerics.streams import Streams
from bandits.protocol import Context, Feedback, FloatArray, Problem
from bandits.text.recommendations import recommend

from ._self_tuning import SelfTuningUCB

if TYPE_CHECKING:
    from torch import Tensor

__all__ = ["LoraLinUCB"]

_BATCH_SIZE = 16
_MAX_REPLAYED = 10**6  # rounds; each takes 1 to 2 kB for a text
_LENGTH_JITTER = 4  # tokens: texts of about the same length share a minibatch, which saves padding


@register_agent("lora_linucb", source="this project; after Riquelme, Tucker and Snoek (2018)")
class LoraLinUCB(TorchAgent):
    """LinUCB on a pre-trained text encoder that learns from bandit feedback through LoRA.

    The agent plays tables with text, and fine-tunes the ``encoder`` of the environment. Needs the extras `neural` and
    `text`.

    Args:
        layers: Number of top layers of the encoder that get adapters; all layers, if the encoder has fewer.
        rank: Rank of the adapters.
        loss: "softmax" if one arm is right in each round, as in classification; else "squared".
        lr: Learning rate of Adam at the start of each training; it falls linearly to 0.
        epochs: Passes over the past rounds in each training.
        first: Number of rewards at the first training. The next trainings come whenever the number has doubled.
        trainings: Number of trainings. After the last training, only the head learns.
    """

    gpus = 0.25
    at_once = 2  # replications take turns, so larger batches would gain nothing
    context_form = "tokens"
    examples = ()  # an example would need a pre-trained model

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        *,
        layers: int = 2,
        rank: int = 8,
        loss: Literal["softmax", "squared"] = "softmax",
        lr: float = 2e-3,
        epochs: int = 2,
        first: int = 200,
        trainings: int = 6,
    ) -> None:
        checks.count("layers", layers, 1)
        checks.count("rank", rank, 1)
        checks.choice("loss", loss, ("softmax", "squared"))
        checks.positive("lr", lr)
        checks.count("epochs", epochs, 1)
        checks.count("first", first, 1)
        checks.count("trainings", trainings, 1)
        if math.log2(first) + trainings - 1 > math.log2(_MAX_REPLAYED):
            raise BadParameter(
                f"first={first} and trainings={trainings} would replay more than {_MAX_REPLAYED:,} rounds: lower one"
            )

        table = problem.preparation and problem.preparation()
        if table is None or not any(source.kind == "token" for source in table.sources):
            raise UnsupportedProblem("needs a table with text: use classification or scored, with an encoder")
        if problem.reward_range is None:
            raise UnsupportedProblem(
                f"needs bounded rewards, but the problem has no reward_range: use {recommend('linucb_auto')}"
            )

        super().__init__(problem, streams)
        import torch

        from ._networks.adapted_encoder import AdaptedEncoder, check_encoder

        self.loss = loss
        self.lr = lr
        self.epochs = epochs
        self._due = [first * 2**k for k in range(trainings)]  # the numbers of rewards at which to train
        self._reward_range = problem.reward_range

        name = str(table.encoder)
        frozen = self.batch.model(
            (name, fingerprint_files(name)), lambda: deepcopy(load_transformer_encoder(name)).float()
        )
        check_encoder(frozen, table)
        self.nets = self.networks(
            "adapters", lambda: AdaptedEncoder(frozen, table, self.n_arms, layers, rank), shared=frozen
        )

        context = torch.zeros(self.n_features)
        self.memory = self.replay(self._due[-1], context=context, action=torch.tensor(0), reward=torch.tensor(0.0))

        n_features = self.nets.weights["output.weight"].shape[-1]
        self._linear_problem = Problem(n_arms=self.n_arms, context=Context(n_features=n_features, per_arm=False))
        self.head = SelfTuningUCB(self._linear_problem, streams)
        self._embedded: tuple[Tensor, FloatArray] | None = None

    def choose(self, t: int, context: Tensor) -> Tensor:
        """Let the head choose on the features of the context."""
        return self.tensor(self.head.act(t, self._features_of_round(context)))

    def estimate_rewards(self, context: FloatArray) -> FloatArray:
        """Return the head's mean reward of every arm, (K, B)."""
        return self.head.estimate_rewards(self._compute_features(self.tensor(context)[:, None])[0])

    def learn(self, t: int, context: Tensor, action: Tensor, reward: Tensor) -> None:
        """Update the head. If a training is due, fine-tune the adapters and replace the head."""
        self._update_head(t, self._features_of_round(context), action, reward)
        self.memory.add(context=context, action=action, reward=reward)

        n = int(self.memory.count[0])
        if n in self._due:
            contexts, actions, rewards = (field[:, :n] for field in self.memory.fields.values())
            self._fine_tune(t, contexts, actions, rewards)
            self._refit_head(contexts, actions, rewards)

    def _fine_tune(self, t: int, *rounds: Tensor) -> None:
        """Train adapters and output layer on the contexts, actions and rewards of n rounds, each (B, n, ...)."""
        import torch

        from bandits.neural.training.networks import descend

        batches = list(self._minibatches(t, rounds[0]))
        optimiser = torch.optim.Adam(self.nets.parameters(), self.lr, fused=True)
        schedule = torch.optim.lr_scheduler.LinearLR(optimiser, 1.0, 0.0, len(batches))

        lane = torch.arange(self.size, device=self.device)[:, None]
        for rows in batches:
            minibatch = [field[lane, rows] for field in rounds]
            descend(partial(self._map_replications, self._loss, *minibatch), optimiser, steps=1)
            schedule.step()

        optimiser.zero_grad()
        self._embedded = None

    def _loss(self, net: Any, context: Tensor, action: Tensor, reward: Tensor) -> Tensor:
        """Return the loss of one replication on a minibatch."""
        from torch.nn.functional import binary_cross_entropy, mse_loss

        low, high = self._reward_range
        target = ((reward - low) / ((high - low) or 1.0)).clamp(0, 1)[:, None]
        _, outputs = net(context)
        if self.loss == "squared":
            return mse_loss(outputs.gather(1, action[:, None]), target)
        return binary_cross_entropy(outputs.softmax(1).gather(1, action[:, None]), target)

    def _minibatches(self, t: int, contexts: Tensor) -> Iterator[Tensor]:
        """Yield the rows (B, batch size) of each step. An epoch has every round, and repeats some to fill a batch."""
        import torch

        noise = self.noise(t, "minibatches")
        n = contexts.shape[1]
        lengths = (contexts != PADDING).sum(dim=2)
        offsets = torch.arange(_BATCH_SIZE, device=self.device)

        for _ in range(self.epochs):
            by_length = (lengths + _LENGTH_JITTER * noise.uniform(n)).argsort(dim=1, stable=True)
            shuffled = noise.uniform(math.ceil(n / _BATCH_SIZE)).argsort(dim=1, stable=True)
            for batch in shuffled.T:
                yield by_length.gather(1, (_BATCH_SIZE * batch[:, None] + offsets) % n)

    def _refit_head(self, contexts: Tensor, actions: Tensor, rewards: Tensor) -> None:
        """Replace the head by a new head that has learnt these rounds, each (B, n, ...), on the present embeddings."""
        self.head = SelfTuningUCB(self._linear_problem, self._streams)
        features = self._compute_features(contexts)
        for i in range(len(features)):
            self._update_head(i + 1, features[i], actions[:, i], rewards[:, i])

    def _update_head(self, t: int, features: FloatArray, action: Tensor, reward: Tensor) -> None:
        """Give the head one round: features (m, B), arms and rewards (B,)."""
        self.head.act(t, features)  # the head's update uses the features of its last act
        rewards = reward.cpu().numpy().astype(np.float64)
        self.head.update(t, action.cpu().numpy().copy(), Feedback(rewards, np.zeros(self.size)))

    def _features_of_round(self, context: Tensor) -> FloatArray:
        """Return the features (m, B) of a context (B, d), computed once for `choose` and `learn` of a round."""
        if self._embedded is None or not self._embedded[0].equal(context):
            self._embedded = (context, self._compute_features(context[:, None])[0])
        return self._embedded[1]

    def _compute_features(self, contexts: Tensor) -> FloatArray:
        """Return the features of contexts (B, n, d) in the layout of NumPy agents, (n, m, B)."""
        import torch

        with torch.no_grad():
            features = self._map_replications(lambda net, context: net(context)[0], contexts)
        return np.ascontiguousarray(features.permute(1, 2, 0).cpu().numpy(), dtype=np.float64)

    def _map_replications(self, function: Callable[..., Tensor], *inputs: Tensor) -> Tensor:
        """Apply a function to each replication in turn: vmap cannot run texts of different lengths."""
        return self.nets.one_by_one(function, *inputs, seeds=[0] * self.size)  # without dropout, nothing is drawn

"""Agents and environments in the styles of public bandit repositories, for the tests of the class compiler.

All were written for these tests, with the habits of research code: lists that start as whole numbers, placeholders,
loops over arms, column vectors, the global generators, and branches that only print.
"""

import math
import random
import sys
from collections import defaultdict, deque

import numpy as np
from scipy import special, stats

from bandits import Context, Feedback, Problem


def index_of_max(values):
    return values.index(max(values))


class TextbookGreedy:
    """Lists, and the module random."""

    def __init__(self, n_arms):
        self.counts = [0 for _ in range(n_arms)]
        self.values = [0] * n_arms

    def select_arm(self):
        epsilon = 1 / math.log(sum(self.counts) + 1 + 1e-7)
        if random.random() > epsilon:
            return index_of_max(self.values)
        return random.randrange(len(self.values))

    def update(self, chosen_arm, reward):
        self.counts[chosen_arm] = self.counts[chosen_arm] + 1
        n = self.counts[chosen_arm]
        self.values[chosen_arm] = ((n - 1) / float(n)) * self.values[chosen_arm] + (1 / float(n)) * reward


class ListsAsArrays(TextbookGreedy):
    def select_arm(self, t):
        if 0 in self.counts:
            return self.counts.index(0)
        bonus = np.sqrt(2 * np.log(t) / np.array(self.counts))
        scores = np.array(self.values) + bonus * t ** (-1 / 9)
        return np.random.choice(np.where(scores == np.max(scores))[0])


class Exp3:
    def __init__(self, n_arms):
        self.weights = [1] * n_arms
        self.probabilities = False

    def select_arm(self):
        total = float(np.sum(self.weights))
        self.probabilities = [0.9 * weight / total + 0.1 / len(self.weights) for weight in self.weights]
        return random.choices(range(len(self.weights)), weights=self.probabilities)[0]

    def update(self, arm, reward):
        if self.probabilities is not False:
            self.weights[arm] *= math.exp(0.02 * reward / self.probabilities[arm])


class Base:
    def __init__(self, n_arms):
        self.n_arms = n_arms
        self.t = 0
        self.pulls = np.zeros(n_arms, dtype=int)
        self.rewards = np.zeros(n_arms)
        self.verbose = False

    def update(self, arm, reward, *args, **kwargs):
        self.t += 1
        self.pulls[arm] += 1
        self.rewards[arm] += reward
        if self.verbose:
            print(f"round {self.t}: {reward:.2f}")


def bernoulli_divergence(p, q):
    p = min(max(p, sys.float_info.epsilon), 1 - 1e-15)
    q = np.clip(q, np.finfo(float).eps, 1 - 1e-15)
    return special.rel_entr(p, q) + special.xlogy(1 - p, (1 - p) / (1 - q))


class KLUCB(Base):
    """A base class that passes on ``**kwargs``, and a bisection from whole numbers."""

    def compute_index(self, arm):
        if self.pulls[arm] < 1:
            return float("+inf")
        mean = self.rewards[arm] / self.pulls[arm]
        low, high = mean, 1
        while high - low > 0.05:
            middle = (low + high) / 2
            if self.pulls[arm] * bernoulli_divergence(mean, middle) > math.log(self.t):
                high = middle
            else:
                low = middle
        return high

    def select_arm(self):
        indices = [self.compute_index(arm) for arm in range(self.n_arms)]
        return np.random.choice(np.nonzero(indices == np.max(indices))[0])

    def update(self, arm, reward, **kwargs):
        super().update(arm, reward, **kwargs)


class BayesUCB(Base):
    def select_arm(self):
        wins, losses = 1 + self.rewards, 1 + self.pulls - self.rewards
        if self.t % 2:
            return int(np.argmax(stats.beta.rvs(wins, losses)))
        return np.argsort(-stats.beta.ppf(1 - 1 / (self.t + 2), wins, losses))[0]


class Softmax(Base):
    def select_arm(self):
        means = np.divide(self.rewards, self.pulls, out=np.ones(self.n_arms), where=self.pulls != 0)
        chances = special.softmax(np.nan_to_num(means) * self.t**0.5)
        return np.random.multinomial(1, chances).argmax()


class SlidingWindow:
    def __init__(self, n_arms):
        self.windows = {arm: deque(maxlen=20) for arm in range(n_arms)}
        self.history = defaultdict(list)
        self.last_arm = False

    def select_arm(self, t):
        scores = {arm: np.mean(window) + 1 / len(window) if window else np.inf for arm, window in self.windows.items()}
        self.last_arm = max(scores, key=scores.get)
        return self.last_arm

    def update(self, arm, reward):
        self.windows[arm].append(reward)
        self.history[arm].append(reward)
        if len(self.history[arm]) > 150 and np.median(self.history[arm][-9:]) < 0.5:
            self.history.clear()
            self.windows[self.last_arm].clear()


class Elimination:
    """Phases with a list of lists that starts anew, and a dict of statistics."""

    def __init__(self, n_arms):
        self.active = list(range(n_arms))
        self.samples = [[] for _ in range(n_arms)]
        self.state = {"phase": 1, "position": 0}

    def select_arm(self):
        return self.active[self.state["position"] % len(self.active)]

    def update(self, arm, reward):
        self.samples[arm].append(reward)
        self.state["position"] += 1
        if all(len(self.samples[a]) >= 1 << self.state["phase"] for a in self.active):
            means = {a: np.mean(self.samples[a]) for a in self.active}
            width = 2 * 2.0 ** -self.state["phase"]
            self.active = [a for a in self.active if round(max(means.values()) - means[a], 3) <= width + 0.3]
            random.shuffle(self.active)
            self.samples = [[] for _ in self.samples]
            self.state = {"phase": self.state["phase"] + 1, "position": 0}


class DisjointLinUCB:
    """Column vectors, a dict of matrices, and an attribute that starts as 0."""

    def __init__(self, n_arms, n_features):
        self.A = {arm: np.identity(n_features) for arm in range(n_arms)}
        self.b = {arm: np.zeros((n_features, 1)) for arm in range(n_arms)}
        self.x = 0

    def select_arm(self, context):
        self.x = context.reshape([-1, 1])
        best, candidates = -(10**6), []
        for arm in self.A:
            inverse = np.linalg.pinv(self.A[arm])
            theta = np.dot(inverse, self.b[arm])
            score = np.squeeze(theta.T.dot(self.x)) + np.sqrt(self.x.T @ inverse @ self.x)[0][0]
            if score > best:
                best, candidates = score, [arm]
            elif score == best:
                candidates.append(arm)
        return np.random.choice(candidates)

    def update(self, arm, reward):
        self.A[arm] += self.x @ self.x.T
        self.b[arm] += reward * self.x


class LinearThompson:
    def __init__(self, n_features, rng):
        self.rng = rng
        self.rows = []
        self.targets = []
        self.mean = np.zeros(n_features)
        self.covariance = np.eye(n_features)

    def select_arm(self, context):
        theta = self.rng.multivariate_normal(self.mean, self.covariance)
        return int(np.einsum("i,i->", theta, context) > 0) + int(np.linalg.norm(theta) > 1)

    def update(self, reward, context):
        self.rows.append(context)
        self.targets.append(reward)
        if len(self.rows) % 25 == 0:
            design = np.vstack(self.rows)
            self.covariance = np.linalg.inv(design.T @ design + np.eye(design.shape[1]))
            self.mean = np.linalg.lstsq(design, np.array(self.targets), rcond=None)[0]


class BernoulliArm:
    def __init__(self, mean):
        self.mean = mean

    def draw(self):
        return 0.0 if random.random() > self.mean else 1


class BinomialArm(BernoulliArm):
    def draw(self):
        return np.random.binomial(4, self.mean) / 4


class MixedArms:
    """Arms of two classes in one list."""

    n_arms = 3
    reward_range = (0, 1)

    def __init__(self):
        self.arms = [BernoulliArm(0.3), BinomialArm(0.6), BernoulliArm(0.5)]

    def step(self, arm):
        return self.arms[arm].draw(), max(other.mean for other in self.arms) - self.arms[arm].mean


class Visitors:
    problem = Problem(n_arms=3, context=Context(n_features=3, per_arm=False))

    def __init__(self, rng):
        self.rng = rng
        self.theta = rng.normal(size=(3, 3))
        self.x = None

    def observe(self):
        self.x = [1, self.rng.laplace(), self.rng.poisson(2)]
        return self.x

    def step(self, arm):
        means = self.theta @ np.array(self.x)
        return self.rng.normal(means[arm]), np.ptp(np.append(means[means >= means[arm]], means[arm]))


class Glimpses:
    """Returns side observations as a dict that it reuses, and further values by name."""

    n_arms = 4
    reward_range = (0, 1)

    def __init__(self, rng):
        self.rng = rng
        self.means = np.linspace(0.8, 0.2, 4)
        self.seen = {}

    def step(self, t, arm):
        self.seen.clear()
        if self.rng.random() < 0.3:
            other = self.rng.integers(4)
            self.seen[other] = float(self.rng.random() < self.means[other])
        extras = {"delay": self.rng.integers(3) if t % 4 else None, "means": self.means}
        return Feedback(self.rng.random() < self.means[arm], 0.8 - self.means[arm], self.seen, extras=extras)


class ReadsGlimpses:
    """Keeps and changes the values that it gets."""

    def __init__(self, n_arms):
        self.totals = np.ones(n_arms)
        self.previous = {}

    def select_arm(self, t):
        return (self.totals.argmax() + t % 3) % 4

    def update(self, arm, reward, observations, means, delay=5):
        means[arm] = 0
        self.totals[arm] += reward / (1 + delay) - means.sum() / 9
        for other, value in self.previous.items():
            self.totals[other] += value
        self.previous = observations


AGENTS = [TextbookGreedy, ListsAsArrays, Exp3, KLUCB, BayesUCB, Softmax, SlidingWindow, Elimination]
PAIRS = [(MixedArms, TextbookGreedy), (Visitors, DisjointLinUCB), (Visitors, LinearThompson), (Glimpses, ReadsGlimpses)]

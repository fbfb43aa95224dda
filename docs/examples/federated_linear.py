"""Federated linear bandit: clients that talk to a server one by one (Async-LinUCB), or all at once (DisLinUCB).

The experiment of github.com/cyrilli/Async-LinUCB. In each round one client arrives, and plays LinUCB. A client uploads,
and the server downloads, when the determinant of a Gram matrix has grown by a factor.

Differences from the paper: 20 clients in place of 1,000, 10 features and arms in place of 25, and 2,000 rounds in place
of 50,000. All agents have the same constant alpha, and none is tuned.

    python federated_linear.py
"""

import numpy as np

from bandits import agent, environment, simulate

ALPHA = 0.5


def has_grown(total, new, factor):
    """Whether the new part of a statistic (d, d + 1) has multiplied its determinant by more than the factor."""
    gram = total[..., :-1] + np.eye(total.shape[-2])
    return np.linalg.det(gram) > factor * np.linalg.det(gram - new[..., :-1])


class Aggregator:
    """The server: adds up the uploads, and keeps for each client what that client has not heard."""

    def __init__(self, view, *, factor):
        self.factor = factor
        self.total = np.zeros((view.n_features, view.n_features + 1))
        self.unsent = np.zeros((view.n_learners, *self.total.shape))
        self.has_news = False

    def receive(self, t, sender, message):
        self.total += message
        self.unsent[np.arange(len(self.unsent)) != sender] += message
        self.has_news = True

    def send(self, t):
        if not self.has_news:
            return None
        clients = np.flatnonzero(has_grown(self.total, self.unsent, self.factor))
        messages = dict(zip(clients, self.unsent[clients], strict=True))
        self.unsent[clients] = 0.0
        self.has_news = False
        return messages


class AsyncLinUCB:
    """A client. Its statistics are the sum of x x', with the sum of r x as a last column."""

    server = Aggregator

    def __init__(self, view, *, factor=2.0):
        self.factor = factor
        self.known = np.zeros((view.n_features, view.n_features + 1))
        self.unsent = np.zeros_like(self.known)
        self.uploads = {}  # by round

    def act(self, t, context):
        solved = np.linalg.solve(self.known[:, :-1] + np.eye(len(context)), context)  # (d, K)
        return (self.known[:, -1] @ solved + ALPHA * np.sqrt((solved * context).sum(axis=0))).argmax()

    def update(self, t, arm, reward, context):
        play = np.outer(context[:, arm], np.append(context[:, arm], reward))
        self.known += play
        self.unsent += play
        if has_grown(self.known, self.unsent, self.factor):
            self.uploads[t] = self.unsent
            self.unsent = np.zeros_like(play)

    def send(self, t):
        return self.uploads.pop(t, None)

    def receive(self, t, sender, message):
        self.known += message


def main():
    items = environment("linear", n_arms=10, n_features=10, sd=0.1)
    clients = environment("multi_agent", of=items, n_learners=20, arrival="random", network="server")
    alone = agent("linucb", alpha=ALPHA)
    agents = [alone.named("independent"), agent("centralised", learner=alone).named("pooled")]
    agents += [agent("dis_linucb", alpha=ALPHA, threshold=D).named(f"DisLinUCB, {D}") for D in (1, 10, 100)]
    agents += [agent(AsyncLinUCB, factor=factor).named(f"Async-LinUCB, {factor}") for factor in (1.5, 5, 100)]

    log = simulate(clients.named("20 clients"), agents, horizon=2_000, replications=8)
    print(log.pareto("messages", "regret")[["agent", "messages", "regret"]].round(1))
    log.plot("messages").savefig("federated_linear.png")


if __name__ == "__main__":
    main()

"""Personalised federated bandit: elimination on a mix of a client's own means and the average means (PF-UCB).

The experiment of github.com/ShenGroup/PF_MAB. A client sees only its own rewards, but its regret is measured in
``share * own means + (1 - share) * average means``. After each phase a server averages the clients' estimates.

Differences from the paper: 15,000 rounds in place of a million, two shares in place of five, and means of our own
choice. Messages are counted, but not added to regret. The server keeps the active sets, which saves a second exchange.

    python personalised_federated.py
"""

import math
import warnings

import numpy as np

from bandits import Experiment, agent, environment, run

# Each client has a favourite among arms 0 to 3, and a compromise among 4 to 7. Arm 8 is best on average.
MEANS = np.hstack([3.0 * np.eye(4) - 1.0, 1.8 * np.eye(4), np.full((4, 1), 0.75)])


class Eliminator:
    """The server: once all clients have reported, it eliminates arms, and sends each client the next phase's plays."""

    def __init__(self, view, *, share):
        self.share = share
        self.log_horizon = math.log(view.horizon)
        self.active = np.ones((view.n_learners, view.n_arms), dtype=bool)
        self.reports = dict.fromkeys(range(view.n_learners), np.zeros(view.n_arms))  # of a phase without plays
        self.phase = 0

    def receive(self, t, sender, message):
        self.reports[sender] = message

    def send(self, t):
        n = len(self.active)
        if len(self.reports) < n:
            return None
        means = np.array([self.reports.pop(client) for client in range(n)])
        mixed = np.where(self.active, self.share * means + (1 - self.share) * means.mean(axis=0), -np.inf)
        width = 1 / math.sqrt(n * max(1, 2 ** (self.phase + 1) - 2))
        self.active &= mixed + 2 * width >= mixed.max(axis=1, keepdims=True)

        self.phase += 1
        length = 2**self.phase * self.log_horizon
        undecided = self.active & (self.active.sum(axis=1, keepdims=True) > 1)
        plays = math.ceil((1 - self.share) * length) * undecided.any(axis=0)
        plays = plays + math.ceil(n * self.share * length) * undecided
        return {client: (plays[client], mixed[client].argmax(), undecided.any()) for client in range(n)}


class Client:
    """Plays each arm as often as the server asks, reports its means, and exploits until the next phase."""

    server = Eliminator
    uses_horizon = True

    def __init__(self, view, *, share=0.5):
        self.pulls = np.zeros(view.n_arms)
        self.sums = np.zeros(view.n_arms)
        self.queue = []
        self.favourite = 0
        self.owes_report = False

    def act(self, t):
        return self.queue.pop() if self.queue else self.favourite

    def update(self, t, arm, reward):
        self.pulls[arm] += 1
        self.sums[arm] += reward

    def send(self, t):
        if self.queue or not self.owes_report:
            return None
        self.owes_report = False
        return self.sums / np.maximum(self.pulls, 1)

    def receive(self, t, sender, message):
        plays, self.favourite, self.owes_report = message
        self.queue = np.repeat(np.arange(len(plays)), plays).tolist()


def main():
    warnings.filterwarnings("ignore", "thompson_gaussian .* seeks its own best arm")  # intended in a control
    clients = environment("multi_agent", of="gaussian", per_bandit={"means": MEANS}, n_learners=4, network="server")
    alone = agent("thompson_gaussian")
    agents = [agent(Client).named("PF-UCB"), alone, agent("centralised", learner=alone, pooled=True).named("pooled")]
    study = Experiment(
        name="pf", environments=[clients.named("clients")], agents=agents, horizon=15_000, replications=4
    )

    log = run(study.sweep("multi_agent.own_share, client.share", [0.0, 0.5]), out="results/personalised")
    print(log)
    log.plot(log="xy").savefig("personalised_federated.png")


if __name__ == "__main__":
    main()

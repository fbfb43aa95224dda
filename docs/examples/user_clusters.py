"""Clustering of bandits: local clusters around seed users (LOCB), beside CLUB and LinUCB.

The synthetic experiment of github.com/banyikun/LOCB. Users have linear parameters in a few unknown clusters. In each
round one known user arrives, with ten items. Each seed user gathers the users whose estimates are close to its own, and
the recommender plays the largest upper confidence bound among the arriving user's clusters.

Differences from the paper: 20 users in 4 clusters, 2,000 rounds, and no table of ratings. Clusters are recomputed in
every round, and never frozen. All agents have the same constant alpha, and none is tuned.

    python user_clusters.py
"""

import numpy as np

from bandits import agent, environment, simulate

ALPHA = 0.3


class Recommender:
    """LOCB in one replication."""

    def __init__(self, n_users, n_features, seeds, radius):
        self.seeds = seeds
        self.radius = radius
        self.ridge = np.eye(n_features)
        self.gram = np.zeros((n_users, n_features, n_features))
        self.moment = np.zeros((n_users, n_features))
        self.theta = np.zeros((n_users, n_features))
        self.counts = np.zeros(n_users)

    def choose_item(self, user, items):
        width = self.radius * np.sqrt((1 + np.log(1 + self.counts)) / (1 + self.counts))
        distance = np.linalg.norm(self.theta[self.seeds, None] - self.theta, axis=2)
        members = distance <= width[self.seeds, None] + width  # (seeds, users)
        clusters = members[members[:, user]] if members[:, user].any() else np.eye(1, len(width), user)

        solved = np.linalg.inv(self.ridge + np.tensordot(clusters, self.gram, 1)) @ items  # (clusters, d, K)
        means = np.einsum("cd,cdk->ck", clusters @ self.moment, solved)
        return (means + ALPHA * np.sqrt((solved * items).sum(axis=1))).max(axis=0).argmax()

    def learn(self, user, features, reward):
        self.gram[user] += np.outer(features, features)
        self.moment[user] += reward * features
        self.theta[user] = np.linalg.solve(self.ridge + self.gram[user], self.moment[user])
        self.counts[user] += 1


class LOCB:
    """A recommender for each replication. It sees the rewards of all users, and so needs no messages."""

    plays_population = True
    plays_arriving_learners = True
    shares_outside_network = True

    def __init__(self, problem, streams, *, n_seeds=10, radius=0.4):
        self.problem = problem
        seeds = streams.agent.permutation(0, problem.n_learners)[:n_seeds].T
        self.recommenders = [Recommender(problem.n_learners, problem.context.n_features, own, radius) for own in seeds]

    def act(self, t, context):
        self.items = context.transpose(2, 0, 1).copy()  # (B, d, K)
        action = np.zeros((self.problem.n_learners, len(self.items)), dtype=int)
        for lane, user in enumerate(self.problem.arriving_learner(t)):
            action[user, lane] = self.recommenders[lane].choose_item(user, self.items[lane])
        return action

    def update(self, t, action, feedback):
        for lane, user in enumerate(self.problem.arriving_learner(t)):
            self.recommenders[lane].learn(user, self.items[lane, :, action[user, lane]], feedback.reward[user, lane])


def main():
    items = environment("linear", n_arms=10, n_features=5, sd=0.1)
    users = environment("multi_agent", of=items, n_learners=20, n_bandits=4, arrival="random")
    linucb = agent("linucb", alpha=ALPHA)
    agents = [
        agent(LOCB).named("LOCB"),
        agent("club", alpha=ALPHA, alpha2=0.4).named("CLUB"),
        linucb.named("a model for each user"),
        agent("centralised", learner=linucb, pooled=True).named("one model for all"),
        agent("centralised", learner=linucb).named("known clusters"),
    ]

    log = simulate(users.named("20 users in 4 clusters"), agents, horizon=2_000, replications=10)
    print(log)
    log.plot(log="xy").savefig("user_clusters.png")


if __name__ == "__main__":
    main()

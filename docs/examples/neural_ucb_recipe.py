"""NeuralUCB with the training recipes of two released programs, for studies that must match their numbers.

The authors' recipe is that of github.com/uclaml/NeuralUCB, with the constants of its README. EE-Net's recipe is the
NeuralUCB baseline of github.com/banyikun/EE-Net-ICLR-2022. Each recipe gets the digits as its program scales images:
rows of length 1, or one mean and scale for all pixels. The figure and the output show EE-Net's recipe, and come from
this reimplementation, not from the released program. Set `RECIPE = "authors"` for the authors' recipe, which takes
several times as long. `neural_ucb_auto` is much faster than either, but has this project's own training.

Differences from the programs: 64-bit floats, other random numbers, and the weight decay of a training is applied at
its end. The data are 8 x 8 digits, and only `neural_ucb` has a tuned scale.

    python neural_ucb_recipe.py
"""

import numpy as np
from sklearn.datasets import load_digits

from bandits import agent, environment, register_agent, simulate

RECIPE = "EE-Net"
CONSTANTS = {
    "authors": {},
    "EE-Net": {"ridge": 0.1, "nu": 0.001, "decay": False, "steps": 2000, "every": 10, "until": 1000},
}


@register_agent("released_neural_ucb", compiled=True)
class ReleasedNeuralUCB:
    """NeuralUCB with one hidden layer, plain SGD, and the diagonal of Z. The defaults are the authors' recipe.

    A context that all arms share goes into the arm's block of a vector that is K times as long.

    Args:
        units: Number of hidden units.
        lr: Learning rate.
        ridge: Lambda, the start of the diagonal of Z.
        nu: The squared width is ``ridge * nu * sum(g^2 / Z)``, for the gradient g.
        decay: Use ``ridge`` as the weight decay.
        steps: Most steps in one training, each on one observation.
        every: Rounds between two trainings at first.
        until: The round from which there are 100 rounds between two trainings.
    """

    def __init__(
        self,
        problem,
        n_arms,
        n_features,
        horizon,
        rng,
        *,
        units: int = 100,
        lr: float = 0.01,
        ridge: float = 1e-5,
        nu: float = 1e-5,
        decay: bool = True,
        steps: int = 1000,
        every: int = 1,
        until: int = 2000,
    ):
        self.n_arms = n_arms
        self.per_arm = problem.context.per_arm
        self.rng = rng
        self.lr = lr
        self.ridge = ridge
        self.nu = nu
        self.shrinkage = 1.0 - lr * ridge if decay else 1.0
        self.steps = steps
        self.every = every
        self.until = until

        # The prediction is v' max(0, W[block]' x + b) + c. The first weights are drawn as in torch.
        n_blocks = 1 if self.per_arm else n_arms
        bound = (n_blocks * n_features) ** -0.5
        self.W = rng.uniform(-bound, bound, (n_blocks, n_features, units))
        self.b = rng.uniform(-bound, bound, units)
        self.v = rng.uniform(-1, 1, units) / units**0.5
        self.c = rng.uniform(-1, 1) / units**0.5

        # The diagonal of Z. The gradient by c is 1, so the entry of c is ridge + n.
        self.Z_W = np.full(self.W.shape, ridge)
        self.Z_b = np.full(units, ridge)
        self.Z_v = np.full(units, ridge)

        self.n = 0
        self.inputs = np.zeros((horizon, n_features))
        self.blocks = np.zeros(horizon, np.int64)
        self.rewards = np.zeros(horizon)

    def read_input(self, context, arm):
        """Return the arm's block and features."""
        columns = context.reshape(len(context), -1)
        if self.per_arm:
            return 0, columns[:, arm].copy()
        return arm, columns[:, 0].copy()

    def select_arm(self, context):
        scores = np.zeros(self.n_arms)
        for arm in range(self.n_arms):
            block, x = self.read_input(context, arm)
            hidden = np.maximum(x @ self.W[block] + self.b, 0.0)
            slope = self.v * (hidden > 0)  # the gradient by b

            inner = (slope * slope) @ ((x * x) @ (1 / self.Z_W[block]) + 1 / self.Z_b)
            outer = (hidden * hidden) @ (1 / self.Z_v) + 1 / (self.ridge + self.n)
            scores[arm] = hidden @ self.v + self.c + np.sqrt(self.ridge * self.nu * (inner + outer))
        return scores.argmax()

    def update(self, arm, reward, context):
        block, x = self.read_input(context, arm)
        hidden = np.maximum(x @ self.W[block] + self.b, 0.0)
        slope = self.v * (hidden > 0)
        self.Z_W[block] += np.outer(x * x, slope * slope)
        self.Z_b += slope * slope
        self.Z_v += hidden * hidden

        self.inputs[self.n] = x
        self.blocks[self.n] = block
        self.rewards[self.n] = reward
        is_due = self.n % (self.every if self.n < self.until else 100) == 0
        self.n += 1
        if is_due:
            self.train()

    def train(self):
        """Cycle through one shuffle of the observations, until a pass has a mean loss of at most 0.001."""
        order = self.rng.permutation(self.n)
        loss = 0.0
        n_steps = 0
        while n_steps < self.steps:
            loss += self.descend(order[n_steps % self.n])
            n_steps += 1
            if n_steps % self.n == 0:
                if loss <= 1e-3 * self.n:
                    break
                loss = 0.0

        factor = self.shrinkage**n_steps  # the decay of all steps at once, so that a step changes one block only
        self.W *= factor
        self.b *= factor
        self.v *= factor
        self.c *= factor

    def descend(self, row):
        """Take a step on the squared error of one observation, and return that error."""
        x = self.inputs[row]
        W = self.W[self.blocks[row]]
        hidden = np.maximum(x @ W + self.b, 0.0)
        error = self.rewards[row] - hidden @ self.v - self.c

        step = 2 * self.lr * error
        change = step * self.v * (hidden > 0)
        W += np.outer(x, change)
        self.b += change
        self.v += step * hidden
        self.c += step
        return error * error


def declare_digits():
    """Return one pass over the digits, scaled as the recipe's program scales images."""
    pixels, labels = load_digits(return_X_y=True)
    if RECIPE == "authors":
        pixels = pixels / np.linalg.norm(pixels, axis=1, keepdims=True)
    else:
        pixels = (pixels - pixels.mean()) / pixels.std()
    return environment("classification", data=(pixels, labels), standardise="none", intercept=False, replacement=False)


def main():
    agents = [
        agent("released_neural_ucb", **CONSTANTS[RECIPE]).named(f"NeuralUCB, {RECIPE}"),
        agent("neural_ucb_auto"),
        agent("neural_ucb", scale=0.01),
        agent("linucb_auto"),
    ]

    log = simulate(declare_digits().named("digits"), agents, horizon=1_000, replications=4)
    print(log)
    log.plot().savefig("neural_ucb_recipe.png")


if __name__ == "__main__":
    main()

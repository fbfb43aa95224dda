"""Quantum architecture search: curriculum reinforcement learning builds noisy circuits that prepare a ground state.

The Hamiltonian is an Ising chain of four qubits in a transverse field. In each round, the agent appends a rotation or
a CNOT, and SPSA fits all angles under depolarising noise. Redundant gates are unavailable. An episode ends when the
energy passes a threshold, or at a random length. The curriculum tightens the threshold as the agent finds lower
energies. Every round costs the same number of energy evaluations. A method is judged by its circuit of least energy.

Two fixed circuits serve as references, under the same noise, with angles from BFGS: the best product state, and a
standard ladder of 11 gates. The learned circuits are little better than the product state, and far from the ladder.

The setting is that of Patel et al., "Curriculum reinforcement learning for quantum architecture search under hardware
errors" (ICLR 2024), of which only the abstract and summaries were read. The gates, the encoding and the halting follow
a copy of the authors' code, github.com/InaeKOO/CRLQAS. The reward and the moving threshold follow related public code.

Differences from the source: a spin chain replaces the molecules. There is no shot noise, relaxation or readout error.
SPSA has no Adam moments and no schedule of shots. The double DQN is small, and learns from single steps. All constants
are ours, and no method is tuned. Only the fixed threshold uses the true ground energy, and at this size the agent
never reaches that threshold. The intervals are not corrected for multiple comparisons.

The script needs the extra `neural`. It takes about ten minutes on two cores.

    python quantum_architecture_search.py
"""

from copy import deepcopy
from functools import reduce
from itertools import permutations, product

import matplotlib.pyplot as plt
import numba
import numpy as np
import torch
from scipy import optimize, stats
from torch import nn

from bandits import (
    Context,
    Experiment,
    Feedback,
    Problem,
    agent,
    environment,
    register_agent,
    register_environment,
    run,
)

REPLICATIONS = 12
ROUNDS = 8000
N_QUBITS = 4  # with three, random search soon finds a circuit as good as the agent's
HAMILTONIAN = dict.fromkeys(["ZZII", "IZZI", "IIZZ", "XIII", "IXII", "IIXI", "IIIX"], -1.0)
NOISE = (0.001, 0.005)  # probability that a rotation, and a CNOT, leaves its qubits maximally mixed
MAX_GATES = 12
SPSA_STEPS = 40
EVALUATIONS = 2 * SPSA_STEPS + 1  # of the energy, in each round

GATES = [(axis, (qubit,)) for qubit in range(N_QUBITS) for axis in "XYZ"]
GATES += [("CNOT", pair) for pair in permutations(range(N_QUBITS), 2)]

ROTATIONS = [("Y", (qubit,)) for qubit in range(N_QUBITS)]  # the ground state is real, so rotations about Y suffice
CNOT_CHAIN = [("CNOT", (qubit, qubit + 1)) for qubit in range(N_QUBITS - 1)]
REFERENCE_CIRCUITS = {"best product state": ROTATIONS, "standard ladder": ROTATIONS + CNOT_CHAIN + ROTATIONS}


# --- the simulator: a state is the vector of the expectations of all Pauli strings

PAULIS = {"I": np.eye(2), "X": np.array([[0, 1], [1, 0]]), "Y": np.array([[0, -1j], [1j, 0]]), "Z": np.diag([1, -1])}
STRINGS = ["".join(letters) for letters in product(PAULIS, repeat=N_QUBITS)]
BASIS = np.array([reduce(np.kron, map(PAULIS.get, string)) for string in STRINGS])
ALL_ZEROS = BASIS[:, 0, 0].real.copy()
COEFFICIENTS = np.array([HAMILTONIAN.get(string, 0.0) for string in STRINGS])
GROUND_ENERGY = np.linalg.eigvalsh(np.tensordot(COEFFICIENTS, BASIS, 1))[0]
LOWER_BOUND = -np.abs(COEFFICIENTS).sum()  # known without diagonalisation


def embed_pauli(letter, qubit):
    return BASIS[STRINGS.index("I" * qubit + letter + "I" * (N_QUBITS - qubit - 1))]


def tabulate_gates(noise):
    """Return the Pauli transfer matrices of all gates, with rotations by a right angle, in sparse form.

    Such a gate permutes the strings up to signs. So each string has a source, a sign, and a factor for the noise.
    """
    identity = BASIS[0]
    rows = []
    for name, qubits in GATES:
        if name == "CNOT":
            unitary = identity - (identity - embed_pauli("Z", qubits[0])) @ (identity - embed_pauli("X", qubits[1])) / 2
        else:
            unitary = (identity - 1j * embed_pauli(name, qubits[0])) / np.sqrt(2)
        transfer = np.tensordot(BASIS, unitary @ BASIS @ unitary.conj().T, ([1, 2], [2, 1])).real / len(identity)
        is_hit = np.array([any(string[qubit] != "I" for qubit in qubits) for string in STRINGS])
        sources = abs(transfer).argmax(1).astype(np.uint32)
        rows.append((sources, transfer.sum(1).round(), 1 - noise[len(qubits) - 1] * is_hit))
    return tuple(map(np.array, zip(*rows, strict=True)))


TABLES = tabulate_gates(NOISE)


@numba.njit
def compute_energy(circuit, angles, tables, coefficients):
    """Return the energy after the gates with the numbers in `circuit`. A CNOT ignores its angle."""
    sources, signs, damping = tables
    state = ALL_ZEROS.copy()
    before = ALL_ZEROS.copy()
    for position, gate in enumerate(circuit):
        state, before = before, state
        angle = angles[position] if gate < 3 * N_QUBITS else np.pi / 2
        cosine, sine = np.cos(angle), np.sin(angle)
        for i in range(len(state)):
            value = before[i]
            if sources[gate, i] != i:
                value = cosine * value + sine * signs[gate, i] * before[sources[gate, i]]
            state[i] = damping[gate, i] * value
    return (coefficients * state).sum()


@numba.njit
def fit_angles(circuit, angles, directions, tables, coefficients):
    """Minimise the energy by SPSA, which estimates the slope along a random direction from two evaluations."""
    for k, direction in enumerate(directions):
        width = 0.1 / (k + 1) ** 0.101
        above = compute_energy(circuit, angles + width * direction, tables, coefficients)
        below = compute_energy(circuit, angles - width * direction, tables, coefficients)
        angles = angles - 0.8 / (k + 10) ** 0.602 * (above - below) / (2 * width) * direction
    return angles


# --- the environment


class MovingThreshold:
    """The curriculum. The threshold regularly jumps to the best energy plus a slack, which successes use up."""

    def __init__(self, energy, period=50, slack=0.05, successes=10):
        self.target = energy
        self.period = period
        self.full_slack = slack
        self.decrement = slack / successes
        self.slack = 0.0
        self.episodes = 0

    def advance(self, succeeded, best_energy):
        """Return the threshold of the next episode."""
        self.episodes += 1
        if self.episodes % self.period == 0:
            self.target = best_energy
            self.slack = self.full_slack
        elif succeeded:
            self.slack = max(0.0, self.slack - self.decrement)
        return self.target + self.slack


@register_environment("circuit_builder")
class CircuitBuilder:
    """Build circuits gate by gate. The threshold is `tolerance` above the ground energy, or else a curriculum."""

    def __init__(self, rng, *, tolerance: float | None = None):
        self.rng = rng
        context = Context(n_features=MAX_GATES * len(GATES) + 2, per_arm=False)
        self.problem = Problem(n_arms=len(GATES), context=context, absent=self.find_redundant_gates)
        self.begin_episode()
        self.best_energy = self.energy
        self.best_gates = 0

        self.curriculum = MovingThreshold(LOWER_BOUND) if tolerance is None else None
        self.threshold = LOWER_BOUND if tolerance is None else GROUND_ENERGY + tolerance

    def begin_episode(self):
        self.circuit = np.zeros(0, dtype=int)
        self.angles = np.zeros(0)
        self.energy = COEFFICIENTS @ ALL_ZEROS
        self.layout = np.zeros((MAX_GATES, len(GATES)))  # the gates of each moment
        self.depths = [0] * N_QUBITS
        self.last_gates = [None] * N_QUBITS
        self.halt = min(1 + self.rng.negative_binomial(15, 0.6), MAX_GATES)

    def find_redundant_gates(self, t):
        """Mark each gate that is the last on all its qubits: a second one would merge with it, or undo it."""
        return np.array([self.last_gates.count(gate) == len(qubits) for gate, (_, qubits) in enumerate(GATES)])

    def observe(self):
        return np.append(self.layout, [len(self.circuit) / MAX_GATES, self.energy / LOWER_BOUND])

    def append_gate(self, gate):
        _, qubits = GATES[gate]
        moment = max(self.depths[qubit] for qubit in qubits)
        self.layout[moment, gate] = 1
        for qubit in qubits:
            self.depths[qubit] = moment + 1
            self.last_gates[qubit] = gate

        self.circuit = np.append(self.circuit, gate)
        directions = np.sign(self.rng.random((SPSA_STEPS, len(self.circuit))) - 0.5)
        self.angles = fit_angles(self.circuit, np.append(self.angles, 0.0), directions, TABLES, COEFFICIENTS)
        self.energy = compute_energy(self.circuit, self.angles, TABLES, COEFFICIENTS)

    def step(self, arm):
        previous = self.energy
        self.append_gate(arm)
        if self.energy < self.best_energy:
            self.best_energy = self.energy
            self.best_gates = len(self.circuit)

        succeeded = self.energy < self.threshold
        if succeeded:
            reward = 5.0
        elif len(self.circuit) == MAX_GATES:
            reward = -5.0
        else:
            reward = max(-1.0, (previous - self.energy) / (previous - LOWER_BOUND))

        done = bool(succeeded or len(self.circuit) == self.halt)
        if done:
            if self.curriculum:
                self.threshold = self.curriculum.advance(succeeded, self.best_energy)
            self.begin_episode()
        return Feedback(reward, regret=self.best_energy - GROUND_ENERGY, extras={"done": done})

    def log(self):
        return {"energy_error": self.best_energy - GROUND_ENERGY, "gates": self.best_gates}


# --- the agent


@register_agent("double_dqn")
class DoubleDQN:
    """Double Q-learning with a network, experience replay, and epsilon-greedy choice among the available gates."""

    def __init__(self, n_arms, n_features, horizon, rng, *, discount=0.9, lr=0.003):
        self.rng = rng
        self.horizon = horizon
        self.discount = discount
        self.network = nn.Sequential(nn.Linear(n_features, 64), nn.ReLU(), nn.Linear(64, n_arms))
        self.target = deepcopy(self.network)
        self.optimizer = torch.optim.Adam(self.network.parameters(), lr=lr, fused=True)

        self.states = np.zeros((horizon + 1, n_features), np.float32)  # row t is round t
        self.masks = np.full((horizon + 1, n_arms), -np.inf, np.float32)  # 0 for an available gate
        self.transitions = np.zeros((horizon + 1, 3), np.float32)

    def select_arm(self, t, context, available):
        self.states[t] = context
        self.masks[t, available] = 0.0
        if self.rng.random() < max(0.1, 1 - 2 * t / self.horizon):
            return available[self.rng.integers(len(available))]
        with torch.no_grad():
            values = self.network(torch.from_numpy(self.states[t])).numpy()
        return np.argmax(values + self.masks[t])

    def update(self, t, arm, reward, done):
        self.transitions[t] = arm, reward, done
        if t % 8 == 0:
            self.replay(self.rng.integers(1, t, size=128))
        if t % 200 == 0:
            self.target.load_state_dict(self.network.state_dict())

    def replay(self, rounds):
        arms, rewards, done = torch.from_numpy(self.transitions[rounds]).split(1, dim=1)
        states, next_states = torch.from_numpy(self.states[[rounds, rounds + 1]])
        with torch.no_grad():
            greedy = (self.network(next_states) + torch.from_numpy(self.masks[rounds + 1])).argmax(1, keepdim=True)
            targets = rewards + self.discount * (1 - done) * self.target(next_states).gather(1, greedy)

        self.optimizer.zero_grad()
        nn.functional.smooth_l1_loss(self.network(states).gather(1, arms.long()), targets).backward()
        self.optimizer.step()


# --- the study


def estimate_mean(values):
    """Return the mean over the first axis, and the half-width of its 95 % interval."""
    return values.mean(axis=0), stats.t.ppf(0.975, len(values) - 1) * stats.sem(values)


def measure_reference(gates):
    """Return the energy error and the gates of a fixed circuit, at the best angles that BFGS finds from 20 starts."""
    circuit = np.array([GATES.index(gate) for gate in gates])
    starts = np.random.default_rng(0).uniform(-np.pi, np.pi, (20, len(circuit)))
    fits = [optimize.minimize(lambda x: compute_energy(circuit, x, TABLES, COEFFICIENTS), start) for start in starts]
    return {"energy_error": min(fit.fun for fit in fits) - GROUND_ENERGY, "gates": len(circuit)}


def report_results(rows, methods):
    """Print the final values with paired differences, and return the figure."""
    references = {name: measure_reference(gates) for name, gates in REFERENCE_CIRCUITS.items()}
    figure, panels = plt.subplots(1, 2, figsize=(8, 4.5), layout="constrained")
    for axes, column in zip(panels, ("energy_error", "gates"), strict=True):
        title = f"{column.replace('_', ' ')} of the best circuit"
        curves = rows.pivot_table(column, ["environment", "replication"], "t")
        print(f"Mean {title} after {ROUNDS * EVALUATIONS:,} evaluations, with 95 % intervals")
        for method in methods:
            values = curves.loc[method].to_numpy()
            mean, margin = estimate_mean(values)
            axes.plot(curves.columns * EVALUATIONS / 1000, mean, label=method)
            axes.fill_between(curves.columns * EVALUATIONS / 1000, mean - margin, mean + margin, alpha=0.2)

            line = f"  {method:22}{mean[-1]:.3f} ± {margin[-1]:.3f}"
            if method != methods[0]:
                difference, margin = estimate_mean(values[:, -1] - curves.loc[methods[0], ROUNDS].to_numpy())
                line += f"   minus the first: {difference:+.3f} ± {margin:.3f}"
            print(line)

        for (name, reference), style in zip(references.items(), ("--", ":"), strict=True):
            axes.axhline(reference[column], color="black", linestyle=style, linewidth=1, label=name)
            print(f"  {name:22}{round(reference[column], 3)}")
        axes.set(xlabel="energy evaluations (thousands)", ylabel=title, ylim=0)
    panels[0].legend(title="mean and 95 % interval", loc="upper right")
    return figure


def main():
    environments = [
        environment("circuit_builder").named("DQN, curriculum").in_group("learning"),
        environment("circuit_builder", tolerance=0.2).named("DQN, fixed threshold").in_group("learning"),
        environment("circuit_builder", tolerance=0.0).named("random search").in_group("random"),
    ]
    agents = [agent("double_dqn").in_group("learning"), agent("uniform").in_group("random")]
    sizes = {"horizon": ROUNDS, "replications": REPLICATIONS, "every": ROUNDS // 20}
    study = Experiment(name="circuits", environments=environments, agents=agents, **sizes)

    rows = run(study, out="results/circuits").to_pandas()
    print(f"Ground energy: {GROUND_ENERGY:.4f}")
    report_results(rows, [spec.label for spec in environments]).savefig("quantum_architecture_search.png", dpi=150)


if __name__ == "__main__":
    main()

"""The gallery's studies of reinforcement learning: components against closed forms, and runs at a tiny size."""

import re
import runpy
import subprocess
import sys
from functools import reduce
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from scipy.linalg import expm

torch = pytest.importorskip("torch")
EXAMPLES = Path(__file__).parents[2] / "docs" / "examples"
TINY_SIZES = {"REPLICATIONS": 2, "ROUNDS": 40, "TRIES": 2, "TRAINING_STEPS": 5, "DECISIONS": 4}


@pytest.fixture(scope="module")
def quantum():
    return SimpleNamespace(**runpy.run_path(str(EXAMPLES / "quantum_architecture_search.py")))


@pytest.fixture(scope="module")
def offline():
    pytest.importorskip("gymnasium")
    return SimpleNamespace(**runpy.run_path(str(EXAMPLES / "offline_model_based.py")))


def test_ground_energy_matches_the_critical_open_ising_chain(quantum):
    assert pytest.approx(1 - 1 / np.sin(np.pi / (4 * 4 + 2))) == quantum.GROUND_ENERGY


@pytest.mark.parametrize(
    ("string", "expected"),
    [
        ("IZII", 0.999 * 0.995 * np.cos(0.7)),
        ("IXIX", 0.999 * 0.995 * np.sin(0.7)),
        ("IYIY", -0.999 * 0.995 * np.sin(0.7)),
        ("IZIZ", 0.995),
        ("ZIII", 1.0),
    ],
)
def test_noisy_entangled_pair_matches_closed_form(quantum, string, expected):
    """Depolarising noise scales a Pauli string by 0.999 after a rotation and by 0.995 after a CNOT."""
    circuit = [quantum.GATES.index(gate) for gate in [("Y", (1,)), ("CNOT", (1, 3))]]
    observable = np.array(quantum.STRINGS) == string

    assert quantum.compute_energy.py_func(circuit, [0.7, 0.3], quantum.TABLES, observable) == pytest.approx(expected)


def test_simulator_agrees_with_density_matrices_on_all_gates(quantum):
    def embed(matrices):
        return reduce(np.kron, [matrices.get(qubit, np.eye(2)) for qubit in range(4)])

    rng = np.random.default_rng(5)
    circuit = rng.permutation(48) % 24
    angles = rng.normal(size=48)
    coefficients = rng.normal(size=256)

    rho = np.diag(np.eye(16)[0])
    for gate, angle in zip(circuit, angles, strict=True):
        name, qubits = quantum.GATES[gate]
        if name == "CNOT":
            control, target = qubits
            unitary = embed({control: np.diag([1, 0])}) + embed({control: np.diag([0, 1]), target: quantum.PAULIS["X"]})
        else:
            unitary = embed({qubits[0]: expm(-0.5j * angle * quantum.PAULIS[name])})
        rho = unitary @ rho @ unitary.conj().T

        mixed = rho  # becomes the state with the gate's qubits fully depolarised
        for qubit in qubits:
            mixed = sum(embed({qubit: pauli}) @ mixed @ embed({qubit: pauli}) for pauli in quantum.PAULIS.values()) / 4
        rho = rho + quantum.NOISE[len(qubits) - 1] * (mixed - rho)
    expected = np.trace(np.tensordot(coefficients, quantum.BASIS, 1) @ rho).real

    assert quantum.compute_energy.py_func(circuit, angles, quantum.TABLES, coefficients) == pytest.approx(expected)


@pytest.mark.slow
def test_spsa_finds_the_best_angle_of_one_rotation(quantum):
    builder = quantum.CircuitBuilder(np.random.default_rng(0))

    builder.append_gate(quantum.GATES.index(("Y", (1,))))

    assert builder.energy == pytest.approx(-1 - 0.999 * np.sqrt(5))  # the minimum of -1 - 0.999 (2 cos + sin)


@pytest.mark.slow
def test_gate_is_redundant_until_another_gate_touches_the_same_qubits(quantum):
    builder = quantum.CircuitBuilder(np.random.default_rng(0))
    gates = [("X", (2,)), ("CNOT", (0, 1)), ("Z", (1,)), ("CNOT", (3, 2))]

    for gate in gates:
        builder.append_gate(quantum.GATES.index(gate))

    assert [quantum.GATES[gate] for gate in np.flatnonzero(builder.find_redundant_gates(5))] == gates[2:]


@pytest.mark.slow
def test_product_state_reference_matches_a_search_over_bloch_vectors(quantum):
    # By symmetry, the outer qubits share one angle, and the inner qubits another. Noise shortens each vector.
    outer, inner = np.meshgrid(*[np.linspace(0, np.pi / 2, 1500)] * 2)
    length = 1 - quantum.NOISE[0]
    couplings = length**2 * (2 * np.cos(outer) * np.cos(inner) + np.cos(inner) ** 2)
    fields = 2 * length * (np.sin(outer) + np.sin(inner))

    reference = quantum.measure_reference(quantum.REFERENCE_CIRCUITS["best product state"])

    assert reference["energy_error"] == pytest.approx(-(couplings + fields).max() - quantum.GROUND_ENERGY, abs=1e-5)


def test_threshold_follows_the_best_energy_and_tightens_with_successes(quantum):
    curriculum = quantum.MovingThreshold(-7.0, period=2, slack=0.3, successes=3)
    episodes = [(False, -3.0), (False, -4.0), (True, -4.5), (True, -4.5), (False, -4.5)]

    assert [curriculum.advance(*episode) for episode in episodes] == pytest.approx([-7.0, -3.7, -3.8, -4.2, -4.2])


def test_uncertainty_penalties_match_closed_forms(offline):
    means = torch.tensor([[[1.0, 0.0]], [[7.0, 8.0]]])
    variances = torch.tensor([[[3.0, 4.0]], [[11.0, 14.0]]])  # the mixture has the variances 9 + 7 and 16 + 9

    values = {name: penalty(means, variances).item() for name, penalty in offline.PENALTIES.items()}

    assert values == {"max aleatoric": 5, "max pairwise": 10, "ensemble variance": 20.5, "ensemble sd": 4.5}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["offline_model_based", "quantum_architecture_search"])
def test_study_runs_at_a_tiny_size(name, tmp_path):
    code = (EXAMPLES / f"{name}.py").read_text()
    for constant, size in TINY_SIZES.items():
        code = re.sub(rf"^{constant} = \d+", f"{constant} = {size}", code, flags=re.M)
    (tmp_path / "tiny.py").write_text(code)

    result = subprocess.run([sys.executable, "tiny.py"], cwd=tmp_path, capture_output=True, text=True, check=False)

    assert result.returncode == 0, result.stderr
    assert "warning" not in result.stderr.lower()
    assert "random search" in result.stdout
    assert (tmp_path / f"{name}.png").exists()

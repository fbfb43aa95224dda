"""The Graves-Lai bound of structured means, against closed forms and independent convex programs."""

from __future__ import annotations

from itertools import product

import cvxpy as cp
import numpy as np
import pytest
from scipy.optimize import linprog
from scipy.special import rel_entr

from bandits import structured_bound
from bandits.errors import BadParameter, SolverError
from bandits.numerics.inequalities import Inequalities
from bandits.structure import Structure
from bandits.theory.information_lp import lower_bound
from bandits.theory.structured import cutting_planes
from bandits.theory.structured.pieces import Projector, list_candidates

GRID = np.linspace(0, 1, 15)
TENT = 1 - 1.6 * np.abs(GRID - GRID[4])
SHOWS_THIRD_NEXT = np.where(np.eye(15) + np.roll(np.eye(15), 3, axis=1), 1.0, np.inf)
BINARY_TREE = [[0, 1], [0, 2], [1, 3], [1, 4], [2, 5], [2, 6]]

seeds = pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 15))])


def bernoulli_kl(p, q):
    return rel_entr(p, q) + rel_entr(1 - p, 1 - q)


DIVERGENCES = {"gaussian": lambda p, q: (p - q) ** 2 / 2, "bernoulli": bernoulli_kl}


def draw_positions(seed):
    random = np.random.default_rng(seed)
    n_arms = random.integers(5, 21)
    return random, random.permutation(np.arange(n_arms) + random.uniform(0.1, 0.9, n_arms)) / n_arms


def draw_concave_means(random, x):
    return 0.85 - 0.7 * np.abs(x - random.choice(x)) ** random.uniform(1, 1.6)


def draw_noise_matrix(random, n_arms, own_sd):
    has_edge = (random.random((n_arms, n_arms)) < 0.15) | np.roll(np.eye(n_arms, dtype=bool), 1, axis=1)
    sigma = np.where(has_edge, random.uniform(0.5, 2, has_edge.shape), np.inf)
    np.fill_diagonal(sigma, own_sd)
    return sigma


def solve_conic_dual(structure, means, sigma):
    """One cone program, with each projection replaced by its Lagrange dual. Unscaled, the solver errs on small gaps."""
    precision = sigma**-2.0
    gap = means.max() - means
    least_gap = gap[gap > 0].min()
    can_move = precision[means.argmax()] == 0
    plays = cp.Variable(means.size, nonneg=True) / (least_gap * np.maximum(gap, least_gap))

    constraints = []
    for rival in np.flatnonzero(gap):
        rows, limits = structure.describe_piece(rival)
        multiplier = cp.Variable(len(rows), nonneg=True)
        information = (precision.T @ plays)[can_move] * gap[rival] * least_gap
        force = np.sqrt(least_gap / gap[rival]) * (rows.T @ multiplier)[can_move]
        ratio = cp.Variable(can_move.sum())  # at least force^2 / information
        constraints.append(cp.SOC(ratio + information, cp.vstack([2 * force, ratio - information])))
        constraints.append(multiplier @ (rows @ means - limits) / gap[rival] - cp.sum(ratio) / 2 >= 1)
    return cp.Problem(cp.Minimize(least_gap * gap @ plays), constraints).solve("CLARABEL") / least_gap


@pytest.mark.parametrize(
    ("means", "arguments", "expected"),
    [
        (TENT, {}, 87.715),
        (TENT, {"lipschitz": 2}, 59.514),
        (TENT, {"unimodal": True}, 35),
        (TENT, {"concave": True}, 35),
        (TENT, {"unimodal": True, "lipschitz": 2}, 35),
        (TENT, {"sigma": SHOWS_THIRD_NEXT}, 54.770),
        (TENT, {"sigma": SHOWS_THIRD_NEXT, "lipschitz": 2}, 29.019),
        ([1, 0, 0.98], {"features": [[1, 0], [0, 1], [0.98, 0.04]]}, 8),
        ([1, 0, 0.98], {"features": [[1, 0, 1, 0], [0, 1e6, 1, 0], [0.98, 4e4, 1.02, 0]]}, 8),
        ([0.1, 0.3, 0.7], {"constraints": lambda means: [cp.diff(means) >= 0]}, 0),
        ([0.5, 0.3], {"family": "bernoulli", "high": [0.6, 1]}, 2.4306),
        ([0.5, 0.55], {"family": "bernoulli", "high": [0.6, 1]}, 9.9499),
        ([0.5, 0.6], {"family": "bernoulli", "high": [0.6, 1]}, 0),
        ([0.5, 0.8], {"family": "bernoulli", "high": [0.6, 1]}, 0),
        (2 * np.exp(-np.array([1, 0, 2, 1, 1, 3, 3]) / 2), {"unimodal": BINARY_TREE}, 7.62448),
        ([0, 0, 0.4, 0], {"family": "bernoulli", "unimodal": True}, -0.8 / np.log(0.6)),
        ([0.2, 1, 0.7], {"family": "bernoulli"}, 0),
        ([1e-5, 3e-5], {"family": "bernoulli"}, 2e-5 / bernoulli_kl(1e-5, 3e-5)),
        ([0.2, 1, 0.5], {"sigma": [0, 1, 3]}, 2 * 9 / 0.5),
        ([0.2, 1, 1 - 2**-30], {"unimodal": True}, 2**31),
        ([1, 0.5, 0.3], {"rows": [[0, 1, 1]], "limits": [1.3], "low": [0, 0.4, 0]}, 2 / 0.5),
        ([0.3], {"unimodal": True, "concave": True, "lipschitz": 1}, 0),
    ],
)
def test_bound_equals_reference_number(means, arguments, expected):
    assert structured_bound(means, **arguments).value == pytest.approx(expected, rel=3e-5)


def test_bernoulli_bound_equals_the_program_over_a_grid_of_confusing_means():
    """Arm 1 pays at most the sum of arms 2 and 3, so these share its rise to 0.7 in any proportion."""
    means = np.array([0.7, 0.3, 0.1, 0.25])
    confusing = [[0.7, 0.7, second, 0.7 - second] for second in np.linspace(0.1, 0.45, 500)]
    confusing += [[0.7, 0.3, 0.7, 0.25], [0.7, 0.3, 0.1, 0.7]]
    expected = linprog(0.7 - means, -bernoulli_kl(means, np.array(confusing)), -np.ones(len(confusing))).fun

    bound = structured_bound(means, family="bernoulli", rows=[[0, 1, -1, -1]], limits=[0])

    assert bound.value == pytest.approx(expected, rel=3e-5)


@pytest.mark.parametrize(("unit", "offset"), [(1e-9, 0), (1e9, 0), (1, 1e6), (3, -50)])
def test_bound_follows_units_of_rewards(unit, offset):
    bound = structured_bound(unit * TENT + offset, unit * SHOWS_THIRD_NEXT, lipschitz=2 * unit)

    assert bound.value / unit == pytest.approx(29.019, rel=3e-5)


@seeds
@pytest.mark.parametrize("own_sd", [0.7, np.inf])
def test_bound_without_facts_equals_graph_bound(seed, own_sd):
    random, means = draw_positions(seed)
    sigma = draw_noise_matrix(random, means.size, own_sd)

    bound = structured_bound(means, sigma, tolerance=1e-7)

    assert bound.value == pytest.approx(lower_bound(means, sigma, "graves_lai").value, rel=1e-7)


@pytest.mark.parametrize(
    ("means", "sigma", "family"),
    [
        ([0.5, 0.9, 0.5, 0.7, 0.85, 0.1, 0.5], [0.5, 0.3, 2.0, 1.1, 0.7, 1.0, 0.4], "gaussian"),
        ([0.5, 0.9, 0.5, 0.7, 0.85, 0.1, 0.5], [0.0, 0.3, 2.0, 1.1, 0.7, 0.0, 0.4], "gaussian"),
        ([0.5, 0.9, 0.5, 0.0, 0.85, 0.1, 0.5], 1.0, "bernoulli"),
        ([0.5, 1.0, 0.5, 0.7, 0.85, 0.1, 0.5], 1.0, "bernoulli"),
    ],
    ids=["unequal noise", "noiseless neighbour", "rates", "best rate 1"],
)
def test_closed_form_of_unimodal_means_equals_the_cutting_planes(means, sigma, family):
    """A limit that never binds makes the general solver take over."""
    closed = structured_bound(means, sigma, family=family, unimodal=BINARY_TREE)
    general = structured_bound(means, sigma, family=family, unimodal=BINARY_TREE, low=-100.0)

    assert closed.iterations == 0 < general.iterations
    assert closed.value == closed.upper == pytest.approx(general.value, rel=1e-4)
    assert closed.allocation == pytest.approx(general.allocation, rel=1e-4)


@seeds
@pytest.mark.parametrize("family", DIVERGENCES)
def test_unimodal_allocation_plays_only_neighbours(seed, family):
    random, x = draw_positions(seed)
    means = draw_concave_means(random, x)
    rank = x.argsort().argsort()
    is_neighbour = np.abs(rank - rank[means.argmax()]) == 1

    plays = structured_bound(means, family=family, positions=x, unimodal=True).allocation

    np.testing.assert_allclose(plays[is_neighbour], 1 / DIVERGENCES[family](means[is_neighbour], means.max()), 1e-4)
    assert not plays[~is_neighbour].any()


@seeds
@pytest.mark.parametrize("family", DIVERGENCES)
@pytest.mark.parametrize("dimension", [1, 2])
def test_lipschitz_bound_equals_finite_program(seed, family, dimension):
    x = np.random.default_rng(seed).random((12, dimension))
    means = 0.5 + 0.3 * np.sin(4 * x.sum(axis=1))
    gap = means.max() - means
    confusing = np.maximum(means, means.max() - 1.8 * np.linalg.norm(x - x[:, None], axis=2))[gap > 0]
    divergences = DIVERGENCES[family](means, confusing)[:, gap > 0] / gap[gap > 0]

    bound = structured_bound(means, family=family, positions=x, lipschitz=1.8)

    assert bound.value == pytest.approx(linprog(np.ones(11), -divergences, -np.ones(11)).fun, rel=1e-4)


@seeds
def test_linear_bound_equals_semidefinite_program(seed):
    random = np.random.default_rng(seed)
    features = random.standard_normal((9, 4))
    means = features @ random.standard_normal(4)
    gaps = np.delete(means.max() - means, means.argmax())
    unknown_directions = np.linalg.svd(features[[means.argmax()]])[2][1:]
    x = np.delete(features, means.argmax(), axis=0) @ unknown_directions.T
    regret = cp.Variable(8, nonneg=True)
    design = x.T @ cp.diag(regret / gaps) @ x
    program = cp.Problem(cp.Minimize(cp.sum(regret)), [design >> 2 * np.outer(v, v) for v in x / gaps[:, None]])

    assert structured_bound(means, features=features).value == pytest.approx(program.solve("CLARABEL"), rel=1e-4)


@seeds
@pytest.mark.filterwarnings("ignore:Solution may be inaccurate")
@pytest.mark.parametrize("own_sd", [1.0, np.inf])
@pytest.mark.parametrize("structure", [{"concave": True}, {"unimodal": True, "lipschitz": 1.5, "low": 0.1}])
def test_bound_on_graph_equals_conic_dual(seed, own_sd, structure):
    random, x = draw_positions(seed)
    means = draw_concave_means(random, x)
    sigma = draw_noise_matrix(random, x.size, own_sd)
    expected = solve_conic_dual(Structure(x.size, positions=x, **structure), means, sigma)

    assert structured_bound(means, sigma, positions=x, **structure).value == pytest.approx(expected, rel=1e-4, abs=1e-4)


@pytest.mark.parametrize(("worse", "best"), [(0.1, 0.7), (0.9, 0.999), (0.0, 0.02), (0.6, 1.0)])
def test_bernoulli_best_arm_without_self_loop_can_be_lowered(worse, best):
    """Arm 0 shows both arms equally often, so the most confusing means meet halfway."""
    middle = (worse + best) / 2
    divergence = bernoulli_kl(worse, middle) + bernoulli_kl(best, middle)

    bound = structured_bound([worse, best], [[1, 1], [np.inf, np.inf]], family="bernoulli")

    assert bound.value == pytest.approx((best - worse) / divergence, rel=1e-5)


@seeds
@pytest.mark.parametrize("family", DIVERGENCES)
def test_convex_constraint_equals_the_affine_form(seed, family):
    random = np.random.default_rng(seed)
    means = 0.5 + np.cumsum(random.uniform(-0.1, 0.1, 5))
    sigma = draw_noise_matrix(random, 5, np.inf) if seed % 2 else 0.3

    bound = structured_bound(means, sigma, family=family, constraints=lambda m: [cp.norm(cp.diff(m), "inf") <= 0.11])

    assert bound.value == pytest.approx(structured_bound(means, sigma, family=family, lipschitz=0.44).value, rel=1e-4)


def test_norm_constraint_equals_hand_calculation():
    """A rival at 1 leaves the third arm at most sqrt(2.09 - 2) = 0.3."""
    divergences = np.array([[0.4**2, 0.2**2], [0.3**2, 0.5**2]]) / 2

    bound = structured_bound([1, 0.6, 0.5], constraints=lambda means: [cp.sum_squares(means) <= 2.09])

    assert bound.value == pytest.approx(linprog([0.4, 0.5], -divergences, [-1, -1]).fun, rel=1e-4)


def test_convex_constraint_ignores_rival_that_can_only_tie():
    assert structured_bound([1, 0.6], constraints=lambda means: cp.max(means) <= 1).value == 0


def test_user_oracle_gives_lipschitz_bound():
    confusing = np.delete(np.maximum(TENT, 1 - 2 * np.abs(GRID - GRID[:, None])), 4, axis=0)

    bound = structured_bound(TENT, oracle=lambda weights: confusing[((confusing - TENT) ** 2 @ weights).argmin()])

    assert bound.value == pytest.approx(59.514, rel=3e-5)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"oracle": lambda weights: [0.5, 0.5, 0.5]}, "changed the mean of arm 1"),
        ({"oracle": lambda weights: [0.2, 0.9, 0.6]}, "arm 1 is still best"),
        ({"oracle": lambda weights: [0.9, 0.9]}, "vectors of 3 finite means"),
        ({"oracle": lambda weights: [], "unimodal": True}, "leave out the other facts"),
        ({"constraints": lambda means: [cp.norm(means) >= 1]}, "constraint 0 is not convex"),
        ({"constraints": lambda means: [means >= 0, cp.norm(means) <= 1]}, "break constraint 1, most at arm 1"),
        ({"constraints": lambda means: [cp.norm(means) <= -1]}, "contradicts"),
        ({"lipschitz": 1}, "break lipschitz at arms 0 and 1, by 0.2"),
        ({"sigma": [1, 1, np.inf]}, "no arm observes arm 2"),
        ({"tolerance": 1.0}, "tolerance must"),
        ({"sigma": [1, 1]}, "sigma has shape"),
        ({"constraints": lambda means: [True]}, "constraints must be of cvxpy"),
        ({"constraints": lambda means: [means <= cp.Parameter()]}, "constraint 0 has a parameter without a value"),
        ({"family": "bernoulli", "oracle": lambda information: [1.0, 0.9, 0.5]}, "strictly between 0 and 1"),
    ],
)
def test_invalid_arguments_are_rejected(arguments, message):
    with pytest.raises(BadParameter, match=message):
        structured_bound([0.2, 0.9, 0.5], **arguments)


@pytest.mark.parametrize("tolerance", [0.2, 3e-3])
def test_value_and_upper_enclose_the_constant_within_the_tolerance(tolerance):
    means = np.array([1.0, 0.7, 0.5])
    sigma = [[np.inf] * 3, [1, 0.5, 2], [2, 1, 0.5]]  # the best arm has no self-loop, so no finite set of cuts is exact

    bound = structured_bound(means, sigma, tolerance=tolerance)

    assert bound.value < lower_bound(means, sigma, "graves_lai").value < bound.upper <= (1 + tolerance) * bound.value
    assert (1 - means) @ bound.allocation == pytest.approx(bound.upper)
    assert bound.iterations < structured_bound(means, sigma).iterations


def test_unconverged_solver_raises(monkeypatch):
    monkeypatch.setattr(cutting_planes, "_MAX_ITERATIONS", 1)

    with pytest.raises(SolverError, match="did not converge"):
        structured_bound(TENT, lipschitz=2)


@seeds
@pytest.mark.parametrize("n_features", [0, 4])
def test_cold_and_warm_projections_equal_cvxpy(seed, n_features):
    random = np.random.default_rng(seed)
    rows = random.standard_normal((20, 7))
    limits = random.random(20)
    basis = random.standard_normal((n_features, 7))
    project = Projector(Inequalities.of_matrix(rows, limits), [Inequalities.stack([])], basis)
    x = basis.T @ cp.Variable(n_features) if n_features else cp.Variable(7)

    for target, weight in zip(random.normal(0, 3, (3, 7)), random.lognormal(0, 1, (3, 7)), strict=True):
        point = project(np.arange(1), target[None], weight[None])[0]

        least = cp.Problem(cp.Minimize(weight @ cp.square(x - target)), [rows @ x <= limits]).solve("CLARABEL")
        assert weight @ (point - target) ** 2 == pytest.approx(least, rel=1e-6)
        assert (rows @ point <= limits + 1e-9).all()


@pytest.mark.parametrize(
    ("structure", "expected"),
    [
        ({"unimodal": True}, [0, 1, 2, 3]),
        ({"lipschitz": 0}, [0]),
        ({"rows": [[1, 0, -1, 0]], "limits": [0]}, [1, 2, 3]),
        ({"features": [[1, 0], [0.5, 0.5], [0, 1], [1, 0]]}, [0, 2]),
        ({"low": [0, 5, 0, 0], "high": [5, 9, 4, 5.001]}, [1, 3]),
    ],
)
def test_candidates_omit_arms_that_can_at_most_tie(structure, expected):
    assert list_candidates(Structure(4, **structure)) == expected


def test_bernoulli_mean_above_1_is_rejected():
    with pytest.raises(BadParameter, match=r"must lie in \[0, 1\], got 0.2 to 1.5"):
        structured_bound([0.2, 1.5], family="bernoulli")


def test_bound_is_0_if_the_oracle_finds_no_confusing_means():
    assert structured_bound([0.2, 0.9, 0.5], oracle=lambda information: []).value == 0


def test_features_hold_beside_a_non_affine_constraint():
    """Arm 2 catches up if theta[1] rises by 0.5. Plays of arm 1, which cost 0.8, rule that out: 2 / 0.5^2 of them."""
    features = np.array([[1, 0], [0, 1], [0.86, 0.2]])

    bound = structured_bound(features @ [1, 0.2], features=features, constraints=lambda means: [cp.norm(means) <= 9])

    assert bound.value == pytest.approx(0.8 * 8, rel=1e-3)


@pytest.mark.parametrize("order", [{}, {"unimodal": True}, {"concave": True}], ids=str)
@pytest.mark.parametrize(("low", "high"), [([0.6, 0, 0], [0.8, 0.4, 1]), ([0, 0.4, 0], [0.2, 0.6, 1])])
def test_candidates_are_the_arms_that_are_best_for_some_allowed_means(order, low, high):
    structure = Structure(3, low=low, high=high, **order)
    grid = map(np.array, product(np.linspace(0, 1, 6), repeat=3))

    allowed = [means for means in grid if structure.find_violation(means) is None]
    best = {int(means.argmax()) for means in allowed if np.sum(means == means.max()) == 1}
    assert set(list_candidates(structure)) == best

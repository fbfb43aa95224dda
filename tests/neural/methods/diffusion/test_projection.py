"""Projections onto constraints, exact and penalised, against worked numbers, CVXPY and optimality conditions."""

from __future__ import annotations

import cvxpy as cp
import daqp
import pytest
import torch
from scipy.optimize import linprog

from bandits.neural.errors import ConstraintError, InfeasibleError, ProjectionError, ShapeError
from bandits.neural.methods.diffusion.constrained import constraints as sets
from bandits.neural.methods.diffusion.constrained import convex, penalties
from bandits.neural.methods.diffusion.constrained.closed_forms import nearest_bar
from bandits.neural.methods.diffusion.constrained.convex import ConvexProgram
from bandits.neural.methods.diffusion.constrained.projection import Constraints

SHAPE = (6, 4)  # time steps, channels (open, high, low and close prices)


def draw_normal(*shape: int, seed: int = 0) -> torch.Tensor:
    return torch.randn(*shape, generator=torch.Generator().manual_seed(seed), dtype=torch.float64)


def assert_close(actual: torch.Tensor, expected: object, atol: float = 1e-6) -> None:
    torch.testing.assert_close(actual, torch.as_tensor(expected, dtype=torch.float64), atol=atol, rtol=0)


@pytest.mark.parametrize(("weight", "shift"), [(0, 0.0), (0.2, 0.025), (0.4, 0.05), (100, 0.095)])
def test_mean_penalty_shifts_all_entries_up_to_the_tolerance(weight, shift):
    """The mean is off by 0.1, and the tolerance is 0.005. Each of the four entries moves by at most weight / 2 / 4."""
    constraints = Constraints((4, 1), [sets.mean((4, 1), 0.5)])
    x = torch.tensor([1.0, 2, -1, 0.4]).reshape(1, 4, 1)

    assert_close(constraints.penalised(x, weight), x.double() - shift)


def test_ohlc_projection_matches_worked_numbers():
    result = nearest_bar(torch.tensor([10, 9.5, 9.8, 10.4], dtype=torch.float64))

    assert_close(result, [9.966667, 9.966667, 9.8, 9.966667])  # open, high and close are averaged


def make_constraint_sets() -> dict[str, Constraints]:
    """Return a constraint set for each projection method, by name. Bounds differ between the 5 samples."""
    n = 24
    times = torch.tensor([0, 5, 2, 3, 3])
    value = draw_normal(5, seed=1)
    rows = draw_normal(4, n, seed=2)
    return {
        "ball": Constraints(SHAPE, [sets.ball(draw_normal(5, *SHAPE, seed=3), 0.7, SHAPE)]),
        "box": Constraints(SHAPE, [sets.box(SHAPE, -0.5, torch.rand(5, *SHAPE, dtype=torch.float64))]),
        "bars": Constraints(SHAPE, [sets.ohlc(SHAPE, (1, 3, 0, 2))]),
        "plane": Constraints(SHAPE, [sets.equality(SHAPE, rows, draw_normal(5, 4, seed=4))]),
        "redundant plane": Constraints(SHAPE, [sets.mean(SHAPE, value), sets.mean(SHAPE, value)]),
        "orthogonal": Constraints(SHAPE, [sets.ordered(SHAPE, 0, 1), sets.mean(SHAPE, value, 2)]),
        "half-spaces": Constraints(
            SHAPE, [sets.half_spaces(SHAPE, draw_normal(40, n, seed=5), draw_normal(40, seed=6).abs())]
        ),
        "price features": Constraints(
            SHAPE,
            [
                sets.ohlc(SHAPE),
                sets.argmax_at(SHAPE, times, 1),
                sets.argmin_at(SHAPE, 4, 2),
                sets.mean(SHAPE, value, 3),
                sets.mean_change(SHAPE, value / 9, 3),
                sets.value_at(SHAPE, times, 1.5, 1),
            ],
        ),
        "box and rows": Constraints(SHAPE, [sets.box(SHAPE, -1, 1), sets.mean(SHAPE, value.tanh(), 0)]),
        "ball and rows": Constraints(
            SHAPE, [sets.ball(torch.zeros(SHAPE), 3.0, SHAPE), sets.mean(SHAPE, value / 9, 0)]
        ),
        "cvxpy": Constraints(SHAPE, [sets.convex(lambda x: [cp.norm(cp.diff(x[:, 0])) <= 1, x[2, 1] >= 2])]),
    }


@pytest.mark.parametrize("name", make_constraint_sets())
def test_projection_is_feasible_and_nearest(name):
    """Nearest: no feasible point y has (x - w) . (y - w) > 0; y are projections of other points."""
    constraints = make_constraint_sets()[name]
    x = 2 * draw_normal(5, *SHAPE, seed=7)

    nearest = constraints.project(x)

    is_exact = constraints.program is None or len(constraints.balls) == len(constraints.members)
    assert constraints.largest_violation(x).min() > 0.01, "vacuous: nothing to project"
    assert constraints.largest_violation(nearest).max() < (1e-12 if is_exact else 1e-6)

    for seed in range(20):
        feasible = constraints.project(nearest + 0.5 * draw_normal(5, *SHAPE, seed=100 + seed))
        assert ((x - nearest) * (feasible - nearest)).sum((1, 2)).max() < (1e-10 if is_exact else 1e-6)


@pytest.mark.parametrize("name", make_constraint_sets())
def test_projection_matches_cvxpy(name):
    constraints = make_constraint_sets()[name]
    x = 2 * draw_normal(5, *SHAPE, seed=7)
    expected = ConvexProgram(constraints).solve(x.flatten(1))

    torch.testing.assert_close(constraints.project(x).flatten(1), expected, atol=2e-5, rtol=0)


@pytest.mark.parametrize("name", ["ball", "bars", "plane", "price features"])
def test_penalised_projection_ranges_from_identity_to_exact_projection(name, monkeypatch):
    constraints = make_constraint_sets()[name]
    x = 2 * draw_normal(5, *SHAPE, seed=8)

    torch.testing.assert_close(constraints.penalised(x, 0), x)
    if constraints.program is None:
        near = constraints.penalised(x, 9e5)
        assert constraints.largest_violation(near).max() < penalties.TOLERANCE + 1e-3, "equalities have a tolerance"

    monkeypatch.setattr(penalties, "TOLERANCE", 0.0)
    torch.testing.assert_close(constraints.penalised(x, 9e5), constraints.project(x), atol=1e-3, rtol=0)


@pytest.mark.parametrize("name", ["box", "one box for all", "disjoint rows", "per-sample rows"])
@pytest.mark.parametrize("weight", [0.02, 0.3, 2.7, 40.0])
def test_closed_form_penalty_matches_the_solver(name, weight):
    rows = torch.eye(24, dtype=torch.float64)[[3, 7]] * 2
    constraints = {
        "box": make_constraint_sets()["box"],
        "one box for all": Constraints(SHAPE, [sets.box(SHAPE, -0.5, 0.4)]),
        "disjoint rows": Constraints(
            SHAPE, [sets.equality(SHAPE, rows, [0.1, -0.2]), sets.mean(SHAPE, draw_normal(5), 2)]
        ),
        "per-sample rows": Constraints(SHAPE, [sets.value_at(SHAPE, torch.tensor([0, 5, 2, 3, 3]), draw_normal(5))]),
    }[name]
    x = 2 * draw_normal(5, *SHAPE, seed=7)
    groups = penalties.group_rows(constraints.linear)
    equal = constraints.equal.numpy()

    for lane, point in enumerate(x.flatten(1).numpy()):
        rows_and_bounds = (part[lane % len(part)].numpy() for part in (constraints.rows, constraints.bounds))
        solution = penalties.nearest_penalised(*rows_and_bounds, equal, groups, point, weight)
        assert_close(constraints.penalised(x, weight)[lane].flatten(), solution)


def test_penalised_projection_costs_less_than_perturbed_points():
    constraints = make_constraint_sets()["price features"]
    x = draw_normal(5, *SHAPE, seed=8)
    weight = 0.7

    def cost_terms(w):
        violations = constraints.violations(w)
        first_row = 0
        for member in constraints.linear:
            member_violations = violations[:, first_row : first_row + member.rows.shape[-2]]
            first_row += member_violations.shape[1]
            if member.equality:
                total = (member_violations - 0.005).clamp_min(0).sum(1)
            else:  # the four inequalities of a price bar, or the position of one extreme
                total = member_violations.reshape(5, -1, 4 if isinstance(member, sets.Ohlc) else 1).amax(1).sum(1)
            yield weight * total
        yield ((w - x) ** 2).sum((1, 2))

    best = constraints.penalised(x, weight)

    for seed in range(30):
        for size in (1.0, 0.01):
            assert (sum(cost_terms(best + size * draw_normal(5, *SHAPE, seed=seed))) > sum(cost_terms(best))).all()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_degenerate_polyhedra_are_solved(seed):
    """Rows have entries -1, 0 and 1: many are parallel, dependent or meet in one vertex, often the solution."""
    generator = torch.Generator().manual_seed(seed)
    rows = torch.randint(-1, 2, (60, 8), generator=generator, dtype=torch.float64)
    rows = rows[rows.abs().sum(1) > 0]
    bounds = torch.zeros(len(rows)).index_fill(0, torch.arange(9), 1)
    constraints = Constraints((8,), [sets.half_spaces((8,), rows, bounds)])
    x = torch.randint(-3, 4, (40, 8), generator=generator, dtype=torch.float64)

    nearest = constraints.project(x)

    assert constraints.largest_violation(nearest).max() < 1e-12
    torch.testing.assert_close(nearest, ConvexProgram(constraints).solve(x), atol=2e-5, rtol=0)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_feasibility_check_agrees_with_a_linear_program(seed):
    generator = torch.Generator().manual_seed(seed)
    rows = torch.randn(18, 6, generator=generator, dtype=torch.float64)
    verdicts = []

    for bounds in torch.randn(12, 18, generator=generator, dtype=torch.float64) + 0.9:
        expected = linprog([0.0] * 6, rows.numpy(), bounds.numpy(), bounds=(None, None)).status == 0
        try:
            Constraints((6,), [sets.half_spaces((6,), rows, bounds)]).require_feasible()
            verdicts.append((True, expected))
        except InfeasibleError:
            verdicts.append((False, expected))

    assert all(feasible == expected for feasible, expected in verdicts)
    assert 1 <= sum(feasible for feasible, _ in verdicts) <= 11, "both kinds occur"


@pytest.mark.parametrize("scale", [1e8, 1e40, 1e120])
def test_projection_of_a_huge_sample_is_precise_relative_to_the_result(scale):
    constraints = make_constraint_sets()["price features"]
    x = draw_normal(5, *SHAPE, seed=9)

    nearest = constraints.project(scale * x)
    assert constraints.largest_violation(nearest).max() < 1e-11 * nearest.abs().max()

    boxed = Constraints(SHAPE, [sets.box(SHAPE, -1, 1), sets.mean(SHAPE, 0.1, 2)])
    assert boxed.largest_violation(boxed.project(scale * x)).max() < 1e-9


@pytest.mark.parametrize("name", [name for name in make_constraint_sets() if name != "cvxpy"])
def test_projection_does_not_depend_on_the_batch(name):
    constraints = make_constraint_sets()[name]
    x = 2 * draw_normal(5, *SHAPE, seed=9)
    atol = 1e-6 if constraints.program else 1e-12

    for samples in ([0], [1, 2, 4]):
        subset = constraints.take(samples)
        torch.testing.assert_close(subset.project(x[samples]), constraints.project(x)[samples], atol=atol, rtol=0)


def test_violations_are_named_and_in_the_units_of_the_constraint():
    shape = (3, 2)
    constraints = Constraints(
        shape,
        [
            sets.mean(shape, 1.0, 1),
            sets.ordered(shape, 0, 1),
            sets.ball(torch.zeros(shape), 1.0, shape),
            sets.convex(lambda x: [x[0, 0] >= 5], "start"),
        ],
    )
    x = torch.tensor([[[0.0, 0], [2, 0], [0, 3]]])

    assert_close(constraints.violations(x)[0], [0, 0, 2, 0, 13**0.5 - 1, 5], 1e-9)
    assert constraints.names[:2] == ["mean of channel 1", "channel 0 below channel 1, row 1 of 3"]
    assert constraints.names[4:] == ["ball", "start"]


@pytest.mark.parametrize("name", make_constraint_sets())
@pytest.mark.parametrize("value", [float("nan"), float("inf")])
def test_non_finite_sample_does_not_affect_other_samples(name, value):
    constraints = make_constraint_sets()[name]
    x = draw_normal(5, *SHAPE, seed=9)
    expected = constraints.project(x)
    x[3] = value

    result = constraints.project(x)

    torch.testing.assert_close(result[[0, 1, 2, 4]], expected[[0, 1, 2, 4]], atol=1e-7, rtol=0)
    assert name == "box" or not result[3].isfinite().all()


def test_projection_without_constraints_is_the_identity():
    constraints = Constraints(SHAPE, [])
    x = draw_normal(2, *SHAPE)

    torch.testing.assert_close(constraints.project(x), x)
    assert constraints.largest_violation(x).tolist() == [0, 0]


@pytest.mark.slow
def test_infeasibility_error_names_only_the_conflicting_constraints():
    value = torch.tensor([0.2, 2.0, 0.1])
    members = [sets.ordered(SHAPE, 0, 1), sets.mean(SHAPE, value, 0), sets.box(SHAPE, -1, 1), sets.mean(SHAPE, 0.0, 2)]

    with pytest.raises(InfeasibleError) as caught:
        Constraints(SHAPE, members).require_feasible()

    message = str(caught.value)
    assert message.startswith("sample 1: ")
    assert "mean of channel 0" in message
    assert message.count("box") == 6, "the upper sides of six values that should have mean 2"
    assert "channel 2" not in message
    assert "below" not in message
    assert "at least 1 in total" in message, "the mean missed by 1"


@pytest.mark.parametrize(
    ("members", "names"),
    [
        ([sets.mean(SHAPE, 1.0), sets.mean(SHAPE, 2.0)], "mean of channel 0; mean of channel 0"),
        (
            [sets.ohlc(SHAPE), sets.mean(SHAPE, 1.0), sets.mean(SHAPE, 2.0)],
            "other: mean of channel 0; mean of channel 0",
        ),
        (
            [sets.ball(torch.zeros(SHAPE), 1.0, SHAPE), sets.value_at(SHAPE, 2, 3.0)],
            "value of channel 0 at time 2; ball",
        ),
        ([sets.convex(lambda x: [x[0, 0] >= 2], "start"), sets.box(SHAPE, -1, 1)], "box, row 25 of 48; start"),
    ],
)
def test_infeasible_constraints_of_each_kind_are_found_before_sampling(members, names):
    with pytest.raises(InfeasibleError, match=names):
        Constraints(SHAPE, members).require_feasible()


def test_sets_that_are_not_convex_are_refused_with_the_expression():
    with pytest.raises(ConstraintError, match=r"not convex by the rules of cvxpy.*1\.0 <= sigma_max"):
        Constraints(SHAPE, [sets.convex(lambda x: [cp.norm(x) >= 1], "far away")])
    with pytest.raises(ConstraintError, match="not a cvxpy constraint"):
        Constraints(SHAPE, [sets.convex(lambda x: [cp.norm(x)])])


@pytest.mark.parametrize(
    ("make", "error", "message"),
    [
        (lambda: sets.equality((4,), [[1.0, 2]], [0.0]), ShapeError, "a row has 2 entries"),
        (lambda: sets.half_spaces((2,), [[1.0, 2]], [0.0, 1.0]), ShapeError, "1 rows, but 2 bounds"),
        (lambda: sets.half_spaces((2,), [[0.0, 0]], [1.0]), ConstraintError, "a row of zeros"),
        (lambda: sets.equality((2,), [[1.0, 0]], [float("nan")]), ConstraintError, "finite"),
        (lambda: sets.box((2,), 1.0, 0.0), ConstraintError, "lower bound"),
        (lambda: sets.mean((3, 2), 0.0, 2), ShapeError, "no channel 2"),
        (lambda: sets.argmax_at((3, 2), 3), ShapeError, "from 0 to 2"),
        (lambda: Constraints((3, 2), [sets.mean((4, 1), 0.0)]), ShapeError, "made for samples of 4 entries"),
        (
            lambda: Constraints(SHAPE, [sets.mean(SHAPE, torch.zeros(2)), sets.mean(SHAPE, torch.zeros(3), 1)]),
            ShapeError,
            "batches of different sizes",
        ),
        (lambda: Constraints(SHAPE, []).project(torch.zeros(2, 3)), ShapeError, r"samples of shape \(2, 3\)"),
        (lambda: make_constraint_sets()["bars"].penalised(torch.zeros(1, *SHAPE), -1.0), ValueError, "gamma"),
    ],
)
def test_bad_input_is_refused(make, error, message):
    with pytest.raises(error, match=message):
        make()


def test_failed_solver_falls_back_to_the_next_solver(monkeypatch):
    constraints = make_constraint_sets()["ball and rows"]
    x = draw_normal(5, *SHAPE, seed=3)
    expected = constraints.project(x)
    _, osqp, scs = convex.SOLVERS
    failing_solver = ("CLARABEL", {"max_iter": 2})

    monkeypatch.setattr(convex, "SOLVERS", [failing_solver, osqp, scs])  # OSQP cannot take a ball
    torch.testing.assert_close(constraints.project(x), expected, atol=1e-5, rtol=0)

    inaccurate_solver = ("SCS", {"max_iters": 3})  # reports optimal_inaccurate, and is far off
    monkeypatch.setattr(convex, "SOLVERS", [failing_solver, inaccurate_solver])
    with pytest.raises(ProjectionError, match="none of CLARABEL, SCS"):
        constraints.project(x)


def test_daqp_failure_falls_back_to_cvxpy(monkeypatch):
    constraints = make_constraint_sets()["price features"]
    x = draw_normal(5, *SHAPE, seed=3)
    expected = constraints.project(x)
    solve = daqp.solve
    calls = []

    def fail_third_call(*arguments, **settings):
        calls.append(arguments)
        solution, value, status, info = solve(*arguments, **settings)
        return solution, value, -2 if len(calls) == 3 else status, info

    monkeypatch.setattr(daqp, "solve", fail_third_call)

    torch.testing.assert_close(constraints.project(x), expected, atol=1e-5, rtol=0)
    assert len(calls) == 5


@pytest.mark.parametrize("n_sets", [1, 3], ids=["formula", "daqp"])
def test_linear_constraints_are_projected_without_cvxpy(n_sets, monkeypatch):
    shape = (24, 4)
    members = [sets.ohlc(shape), sets.mean(shape, 0.3, 3), sets.value_at(shape, 3, 1.0)]
    constraints = Constraints(shape, members[:n_sets])
    x = draw_normal(8, *shape)
    expected = ConvexProgram(constraints).solve(x.flatten(1))
    monkeypatch.delattr(ConvexProgram, "solve")

    projected = constraints.project(x)

    torch.testing.assert_close(projected.flatten(1), expected, atol=1e-4, rtol=0)

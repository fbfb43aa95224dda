"""A refusal prints a wrapper, with which a class from elsewhere plays unchanged."""

import random
import warnings

import numpy as np
import pytest

from bandits import Streams, agent, environment, external_agent, external_optimiser, simulate, step_through
from bandits.errors import BanditsError, UnsupportedProblem
from bandits.simulation.plain.agent import derive_seeds

COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])


def read_refusal(problem, player):
    with warnings.catch_warnings(action="ignore"), pytest.raises(BanditsError) as caught:
        simulate(problem, player, horizon=20, replications=2)
    return str(caught.value)


def list_arms(problem, player, horizon=20):
    with warnings.catch_warnings(action="ignore"):
        return [now.action for now in step_through(problem, player, horizon=horizon)]


def fill_wrapper(refusal, cls, *gaps):
    """Return the wrapper of a refusal, with these texts in its gaps."""
    code = refusal[refusal.index("\nclass ") : refusal.index("\nThe constructor and")]
    assert code.count("...") == len(gaps)
    for gap in gaps:
        code = code.replace("...", gap, 1)
    namespace = {cls.__name__: cls, "__name__": __name__}
    exec(code, namespace)
    return namespace[f"{cls.__name__}Wrapper"]


class Seller:
    def __init__(self, how_many, boldness, *, random_state=None, prior=1.0):
        self.boldness = boldness
        self.wins = np.full(how_many, prior)
        self.losses = np.full(how_many, prior)
        self.rng = np.random.default_rng(random_state)

    def _rate(self):
        return self.rng.beta(self.wins, self.losses * self.boldness)

    def give_pull(self, shop: str = "corner"):
        rates = self._rate()
        return rates.argmax() + 1, rates

    def take_loss(self, loss, lever):
        self.wins[lever - 1] += 1 - loss
        self.losses[lever - 1] += loss


class Stairs:
    n_arms = 3

    def step(self, arm):
        return arm / 2, 1 - arm / 2


def test_wrapper_of_an_agent_has_the_numbers_of_a_plain_loop():
    refusal = read_refusal(Stairs, agent(Seller, prior=2.0))
    gaps = "n_arms", "0.5", "self.inner.give_pull()[0] - 1", "self.inner.take_loss(1 - reward, arm + 1)"

    arms = list_arms(Stairs, agent(fill_wrapper(refusal, Seller, *gaps), prior=2.0), 40)

    seller = Seller(3, 0.5, random_state=derive_seeds(Streams(0, 1))[0], prior=2.0)
    expected = []
    for _ in range(40):
        expected.append(seller.give_pull()[0] - 1)
        seller.take_loss(1 - expected[-1] / 2, expected[-1] + 1)
    assert arms == expected


def test_refusal_has_all_faults_the_signatures_and_the_conventions():
    refusal = " ".join(read_refusal(COINS, Seller).split())

    for part in (
        "needs the parameters 'how_many' and 'boldness'",
        "needs a method select_arm()",
        "needs a method update(arm, reward)",
        "Seller(how_many, boldness, *, random_state=None, prior=1.0) give_pull(shop='corner') take_loss(loss, lever)",
        "Arms are numbered from 0, and rounds t from 1. Larger rewards are better",
        "A context has the shape (d,), or (d, K)",
    ):
        assert part in refusal
    assert "rename" not in refusal
    assert "_rate" not in refusal


@pytest.mark.parametrize("given", [{}, {"k": 4}])
def test_wrapper_of_an_environment_plays(given):
    class Slots:
        def __init__(self, k):
            self.k = k

        def start_game(self):
            self.chances = np.linspace(0.0, 1.0, self.k)

        def pull(self, lever, rng):
            return float(rng.random() < self.chances[lever])

    refusal = read_refusal(environment(Slots, **given), "ucb1")
    gaps = "4; self.inner.start_game()", "self.inner.pull(arm, self.rng)", "1 - self.inner.chances[arm]"
    wrapper = fill_wrapper(refusal, Slots, *([] if given else ["4"]), *gaps)

    rows = simulate(environment(wrapper, **given), agent("etc", m=5), horizon=20, replications=2).to_pandas(at=20)
    assert rows["regret"].tolist() == pytest.approx([10.0, 10.0])


def test_wrapper_of_a_learner_plays():
    class Rower:
        def __init__(self, view):
            self.seat = view.number

        def row(self):
            return self.seat

    team = environment("multi_agent", of=environment(Stairs), n_learners=2)

    wrapper = fill_wrapper(read_refusal(team, Rower), Rower, "self.inner.row()", "pass")

    assert simulate(team, wrapper, horizon=10, replications=2).summary()["regret"].tolist() == [15.0]


def test_wrapper_of_an_optimiser_plays():
    class Corner:
        def __init__(self, lower):
            self.lower = lower

        def suggest(self):
            return self.lower

    branin = environment("black_box", function="branin")
    external_optimiser("corner", Corner)

    external_optimiser("wrapped", fill_wrapper(read_refusal(branin, "corner"), Corner, "self.inner.suggest()", "pass"))

    assert simulate(branin, "wrapped", horizon=3, replications=2).summary()["regret"].item() > 0


def test_refusal_of_a_factory_lists_the_methods_of_its_object():
    external_agent("seller", lambda n_arms, seed: Seller(n_arms, 1.0, random_state=seed))

    refusal = read_refusal(COINS, "seller")

    assert "self.inner = make(n_arms=n_arms, seed=seed)" in refusal
    assert "take_loss(loss, lever)" in refusal


def test_signatures_show_no_secret():
    class Caller:
        def __init__(self, n_arms, api_key="sk-made-up-0123456789abcdefghij"): ...

    assert "0123456789" not in read_refusal(COINS, Caller)


@pytest.mark.parametrize("name", ["bandit", "casino_floor"])
def test_agent_that_holds_its_environment_is_refused(name):
    construct = eval(f"lambda self, {name}: setattr(self, 'k', {name}.k)")
    solver = type("Solver", (Regressor,), {"__init__": construct, "select_arm": lambda self: 0})

    refusal = read_refusal(COINS, solver)

    assert f"Solver({name}=...)" in refusal
    assert "An agent never gets the environment" in refusal


def test_error_of_a_constructor_is_reported_alone():
    class Reader(Stairs):
        def __init__(self):
            raise FileNotFoundError("rates.csv")

        def step(self, arm):
            return arm, self.lost[arm]

    (line,) = read_refusal(Reader, "ucb1").splitlines()

    assert "FileNotFoundError: rates.csv" in line
    assert "step" not in line


def test_error_of_a_constructor_comes_before_a_missing_method():
    class Reader:
        def __init__(self):
            raise FileNotFoundError("rates.csv")

    refusal = read_refusal(Reader, "ucb1")

    assert refusal.index("rates.csv") < refusal.index("needs a method step") < refusal.index("class ReaderWrapper")


@pytest.mark.parametrize("make_generator", [random.Random, np.random.RandomState])
def test_rng_that_is_used_as_a_number_is_told_the_name(make_generator):
    class Seeded(Stairs):
        def __init__(self, rng):
            self.random = make_generator(rng)

    assert "for a number, name it seed" in read_refusal(Seeded, "ucb1")


def test_error_in_play_is_followed_by_the_conventions():
    class FromOne:
        def __init__(self, K): ...

        def choose(self):
            return random.randint(1, 3)

        def update(self, arm, reward): ...

    assert "reads choose() as select_arm() and 'K' as n_arms. Arms are numbered from 0" in read_refusal(COINS, FromOne)


def test_only_unknown_argument_before_the_star_gets_the_number_of_arms():
    class Last:
        def __init__(self, how_many, *, payout):
            self.arm = how_many - payout

        def act(self):
            return self.arm

        def update(self, arm, success):
            pass

    assert list_arms(COINS, agent(Last, payout=1), 1) == [2]
    assert list_arms(COINS, agent(Last, how_many=2, payout=1), 1) == [1]


def test_every_method_that_needs_a_context_is_named():
    class Stateful:
        def select_arm(self, state):
            return 0

        def update(self, state, arm, reward):
            pass

    refusal = read_refusal(COINS, Stateful)

    assert "'state' of select_arm(state) needs a context" in refusal
    assert "'state' of update(state, arm, reward) needs a context" in refusal
    with pytest.raises(UnsupportedProblem, match="class StatefulWrapper"):
        agent(Stateful).build(COINS.build(Streams()).problem, Streams())


def test_default_under_an_unknown_name_is_not_played_as_the_number_of_arms():
    class Averager:
        def __init__(self, action_size=2):
            self.values = np.zeros(action_size)

        def select_arm(self):
            return self.values.argmin()

        def update(self, arm, reward):
            self.values[arm] += 1

    assert "by the default of 'action_size'. For the number of arms, name it n_arms" in read_refusal(COINS, Averager)
    assert list_arms(COINS, agent(Averager, action_size=3), 3) == [0, 1, 2]


def test_context_of_step_does_not_get_the_round():
    class Clinic:
        n_arms = 2

        def step(self, context, arm):
            return context * arm

    assert "return it from a method observe(self, t)" in read_refusal(Clinic, "ucb1")


class Clicks:
    n_arms = 2

    def step(self, arm):
        return float(arm)


@pytest.mark.parametrize(
    ("player", "line"), [("thompson_beta", "reward_range = (0, 1)"), ("linucb_disjoint", "context=Context(")]
)
def test_built_in_agent_that_is_left_out_names_the_line_that_admits_it(player, line):
    assert "declare that in Clicks: " in (refusal := read_refusal(Clicks, player))
    assert line in refusal


@pytest.mark.parametrize("place", ["__init__", "act"])
def test_error_on_an_undeclared_horizon_names_the_declaration(place):
    class Leveller:
        def __init__(self, view):
            self.horizon = view.horizon
            self.level = 1 / self.horizon if place == "__init__" else 0

        def act(self):
            return self.horizon % 2

        def update(self, arm, reward):
            pass

    team = environment("multi_agent", of=COINS, n_learners=2)

    assert "unless Leveller declares uses_horizon = True" in read_refusal(team, Leveller)


def test_mistyped_name_is_refused_before_its_lambda_is_pickled():
    with pytest.raises(BanditsError, match="no agent is registered as 'ucb11'"):
        agent("ucb11", c=lambda t: t).__getstate__()


class Regressor:
    def __init__(self, dimension):
        self.dimension = dimension

    def select_arm(self):
        return self.dimension

    def update(self, arm, reward):
        pass


def test_synonym_that_the_user_sets_keeps_the_user_s_value():
    assert list_arms(COINS, agent(Regressor, dimension=1), 2) == [1, 1]


def test_x_of_update_is_not_taken_for_the_arm():
    class Fitter(Regressor):
        def update(self, x, y):
            pass

    assert "'x' of update(x, y) may be the arm or the features" in read_refusal(COINS, agent(Fitter, dimension=1))


def test_error_of_a_class_whose_initialize_is_not_called_says_so():
    class Unready:
        def __init__(self, n_arms):
            pass

        def initialize(self):
            self.best = 0

        def select_arm(self):
            return self.best

        def update(self, arm, reward):
            pass

    assert "does not call Unready.initialize: call it in the constructor" in read_refusal(COINS, Unready)


def test_wrapper_takes_the_features_of_the_arms_by_rows():
    class Scorer:
        def __init__(self, n_features):
            pass

        def score(self, rows):
            return rows.sum(axis=1)

    refusal = read_refusal(environment("linear", n_arms=3, n_features=3), Scorer)

    assert "def select_arm(self, t, arm_features):" in refusal

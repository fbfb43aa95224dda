"""The cached model of a user's recipe belongs to the present code, and an unchanged recipe trains only once."""

import sqlite3
import sys
from contextlib import closing
from types import ModuleType

import pytest
import torch
from neural_fixtures import forked

from bandits import NeuralExperiment, load, load_plugin, trial
from bandits.errors import AdviceWarning
from bandits.neural.training.trained import is_trained, trained
from bandits.runs import start
from bandits.scheduler.settings import Settings

pytestmark = pytest.mark.usefixtures("own_cache")

# Adam moves the weight by the rate in each step, so the weight ends at -2 times the sign of the slope.
RECIPE = """
import threading
import torch
from bandits.neural.plugins import register_recipe, register_trial
from bandits.neural.training.declared import Declared
from bandits.neural.training.trained import trained

SETTINGS = {"steps": 4, "batch": 1, "rate": 0.5, "average": 0.0}
SIGN = +1
LOSSES = []

def get_slope():
    return +2 * SIGN

class Line(torch.nn.Linear):
    def forward(self, x):
        return +3 * self.weight * x

class Descent:
    name = "descent"
    settings = SETTINGS

    def __init__(self, factor=1):
        self.factor = factor

    def data(self, settings, seed):
        return torch.ones(3, 1)

    def build(self, settings, data):
        line = Line(1, 1, bias=False)
        torch.nn.init.zeros_(line.weight)
        return line

    def loss(self, model, x, draws, settings):
        loss = self.factor * get_slope() * model(x).mean()
        LOSSES.append(loss.item())
        return loss

    def finish(self, model, data):
        pass

    def gates(self, model, settings, seed):
        return {}

class Student(Descent):
    name = "student"

    def finish(self, model, data):
        model.weight.copy_(trained("descent").model.weight)

register_recipe("descent", Declared(SETTINGS, load=lambda: Descent(+4)))
register_recipe("student", Declared(SETTINGS, load=Student))

@register_trial("weigh")
class Weigh:
    def run(self, batch):
        batch.log(1, "weight", batch.trained("descent").weight.item())
"""
WITH_LOCK = RECIPE.replace("LOSSES = []", "LOSSES = [threading.Lock()]")


@pytest.fixture
def load_text(plugin):
    return lambda text: load_plugin(plugin(text, "descent.py"))


def train_weight(name="descent"):
    return round(trained(name).model.weight.item(), 4)


@pytest.mark.parametrize("name", ["descent", "student"])
@pytest.mark.parametrize("number", [1, 2, 3, 4], ids=["constant", "function", "network", "argument"])
def test_edit_outside_the_recipe_class_trains_the_model_again(load_text, name, number):
    load_text(RECIPE)
    assert train_weight(name) == -2

    load_text(RECIPE.replace(f"+{number}", f"-{number}") + "# edited")
    assert train_weight(name) == 2


def test_model_is_found_in_another_process_after_an_edit_of_the_trial(load_text, plugin, own_cache):
    module = load_text(RECIPE)
    for seed in (0, 1, 0):
        trained("descent", seed)
    assert len(module.LOSSES) == 8, "the recipe's own list of losses is no edit"

    path = plugin(RECIPE.replace("log(1,", "log(2,"), "renamed.py")
    process = forked(
        f"import os, bandits; os.environ['BANDITS_CACHE'] = {str(own_cache)!r}\n"
        f"module = bandits.load_plugin({str(path)!r}); module.trained('descent', 1); assert not module.LOSSES"
    )
    process.join()
    assert process.exitcode == 0


def test_second_run_in_one_process_does_not_take_the_model_in_memory(load_text, tmp_path):
    module = load_text(RECIPE)
    study = NeuralExperiment(name="weigh", trials=[trial("weigh")], replications=1)

    for sign in (1, -1):
        module.SIGN = sign
        start(study, tmp_path / f"run{sign}", Settings(debug=True))

        assert load(tmp_path / f"run{sign}").to_pandas("weight")["value"].item() == pytest.approx(-2 * sign, rel=1e-4)


def test_plug_in_without_a_fingerprint_is_cached_until_its_file_changes(load_text):
    load_text(WITH_LOCK)
    assert train_weight() == -2
    assert is_trained("descent")

    load_text(WITH_LOCK.replace("+1", "-1") + "# edited")
    assert train_weight() == 2


@pytest.mark.parametrize("text", [WITH_LOCK, RECIPE.replace("2 * SIGN", "eval('2 * SIGN')")], ids=["lock", "eval"])
def test_other_recipe_without_a_fingerprint_trains_at_every_call(load_text, monkeypatch, text):
    load_text(text.replace("2 * SIGN", 'int(__import__("os").getenv("SIGN"))'))
    monkeypatch.setattr("bandits.plugins.files._plugins", {})  # as in a notebook

    for sign in (1, -1):
        monkeypatch.setenv("SIGN", str(sign))
        with pytest.warns(AdviceWarning, match="'descent' has no fingerprint.* at every call"):
            assert (train_weight(), is_trained("descent")) == (-2 * sign, False)


@pytest.mark.filterwarnings("error")
def test_recipe_that_opens_its_log_in_a_method_trains_once(load_text, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    load_text(
        RECIPE.replace("LOSSES.append(loss.item())", "with open('loss.txt', 'a') as self.log: print(1, file=self.log)")
    )
    monkeypatch.setattr("bandits.plugins.files._plugins", {})  # as in a notebook

    assert train_weight() == train_weight() == -2
    assert trained("descent").facts["seconds"] > 0
    assert (tmp_path / "loss.txt").read_text() == "1\n" * 4


@pytest.mark.filterwarnings("ignore::bandits.errors.AdviceWarning")
def test_change_in_a_locally_imported_module_is_an_edit_of_a_recipe_with_a_lock(load_text, monkeypatch):
    monkeypatch.setitem(sys.modules, "slopes", slopes := ModuleType("slopes"))
    load_text(WITH_LOCK.replace("return +2 * SIGN", "import slopes; return slopes.SIGN"))
    monkeypatch.setattr("bandits.plugins.files._plugins", {})  # as in a notebook

    for slopes.SIGN in (1, -1):
        assert train_weight() == -2 * slopes.SIGN


def construct_with(*statements):
    return "import os, time, uuid" + RECIPE.replace("self.factor = factor", "; ".join(statements))


@pytest.mark.filterwarnings("ignore::bandits.errors.AdviceWarning")
@pytest.mark.parametrize(
    ("value", "factor"),
    [
        ("{'began': time.perf_counter_ns(), 'sign': sign}", "self.value['sign']"),
        ("time.strftime('%Y-%m-%d/%H:%M/') + str(sign)", "int(self.value.split('/')[-1])"),
        ("sign * (1 + uuid.uuid4().int % 1000 / 1e4)", "self.value"),
        ("memoryview(bytes([sign + 1]))", "(self.value[0] - 1)"),
    ],
    ids=["beside a clock", "in a dated path", "with noise", "unreadable"],
)
def test_changed_input_of_the_constructor_is_an_edit(load_text, monkeypatch, value, factor):
    text = construct_with("sign = int(os.getenv('SIGN'))", f"self.value = {value}")
    load_text(text.replace("self.factor", factor))
    monkeypatch.setattr("bandits.plugins.files._plugins", {})  # as in a notebook

    for sign in (1, -1):
        monkeypatch.setenv("SIGN", str(sign))
        assert train_weight() == -2 * sign


def test_change_inside_an_unreadable_global_is_an_edit(load_text, monkeypatch):
    module = load_text(RECIPE.replace("2 * SIGN", "SIGN.execute('pragma user_version').fetchone()[0]"))
    monkeypatch.setattr("bandits.plugins.files._plugins", {})  # as in a notebook

    with closing(sqlite3.connect(":memory:")) as module.SIGN:
        for sign in (1, -1):
            module.SIGN.execute(f"pragma user_version = {sign}")
            with pytest.warns(AdviceWarning, match="no fingerprint"):
                assert train_weight() == -2 * sign


@pytest.mark.filterwarnings("error")
def test_lock_of_the_function_that_loads_a_recipe_gets_no_warning(load_text, monkeypatch):
    module = load_text(RECIPE.replace("lambda: Descent", "lambda: LOCK and Descent") + "\nLOCK = threading.Lock()\n")
    monkeypatch.setattr("bandits.plugins.files._plugins", {})  # as in a notebook

    assert train_weight() == train_weight() == -2
    assert len(module.LOSSES) == 4


def test_each_call_constructs_the_recipe_once(load_text, monkeypatch):
    module = load_text(construct_with("self.factor = int(os.getenv('SIGN'))", "LOSSES.append('constructed')"))

    for sign in (1, -1):
        monkeypatch.setenv("SIGN", str(sign))
        assert train_weight() == -2 * sign
    assert module.LOSSES.count("constructed") == 2


def test_random_draw_of_the_constructor_belongs_to_the_model(load_text):
    load_text(construct_with("self.factor = torch.randn(()).item()", "self.began = time.time()"))

    for seed, weight in [(0, -2), (4, 2)]:  # the first draws are 1.54 and -1.61
        torch.manual_seed(seed)
        assert train_weight() == weight


@pytest.mark.parametrize("name", ["descent", "student"])
@pytest.mark.parametrize("reader", ["os.environ['SIGN']", "Path('sign').with_suffix('.txt').read_text()"])
def test_model_belongs_to_the_inputs_of_its_training(load_text, monkeypatch, tmp_path, name, reader):
    monkeypatch.chdir(tmp_path)
    module = load_text("import os; from pathlib import Path" + RECIPE.replace("2 * SIGN", f"int({reader})"))

    for sign in (1, -1, 1, -1):
        monkeypatch.setenv("SIGN", str(sign))
        (tmp_path / "sign.txt").write_text(str(sign))
        assert train_weight(name) == -2 * sign
    assert len(module.LOSSES) == (16 if name == "student" else 8)


def test_checkpoint_of_other_inputs_is_not_continued(load_text, monkeypatch):
    monkeypatch.setattr("bandits.neural.training.loop.CHECKPOINT_S", -1)
    load_text("import os" + RECIPE.replace("2 * SIGN", "int(os.environ['SIGN'])"))
    monkeypatch.setenv("SIGN", "1")
    with pytest.raises(ZeroDivisionError):
        trained("descent", report=lambda line: 1 / 0)

    monkeypatch.setenv("SIGN", "-1")
    assert train_weight() == 2


def test_key_cannot_confirm_a_guessed_password_without_the_signing_key(load_text, monkeypatch):
    load_text(RECIPE.replace("SIGN = +1", "SIGN = 'sesame'").replace("* SIGN", "* len(SIGN)"))
    guessed = trained("descent").key

    monkeypatch.setenv("DATA_PASSWORD", "sesame")
    load_text(RECIPE.replace("SIGN = +1", "SIGN = 'sesame'  # loaded again").replace("* SIGN", "* len(SIGN)"))

    assert trained("descent").key != guessed


def count_steps(construct="pass", note="pass"):
    """Return a recipe that counts its steps, with a further statement in the constructor and the loss."""
    text = construct_with("self.factor = factor", "self.step = 0", construct).replace(
        "LOSSES = []", "LOSSES = []; HISTORY = {'step': []}"
    )
    return text.replace("return loss", f"self.step += 1; {note}; return loss")


@pytest.mark.parametrize(
    "text",
    [
        count_steps(),
        count_steps("self.history = []", "self.history.append(1)"),
        count_steps(note="HISTORY['step'].append(self.step)"),
    ],
    ids=["counter", "own list", "global dict"],
)
def test_recipe_with_a_counter_and_a_global_history_trains_each_model_once(load_text, text):
    module = load_text(text)

    keys = [trained("descent", seed).key for seed in (0, 1, 0, 1)]

    assert len(module.LOSSES) == 8
    assert keys[0] == keys[2] != keys[1] == keys[3]
    assert is_trained("descent", 0)


def test_constructor_that_reads_the_history_gives_another_model(load_text):
    load_text(count_steps("self.factor = -1 if LOSSES else 1"))

    assert [train_weight(), train_weight()] == [-2, 2]


def test_training_that_reads_the_history_gives_another_model(load_text):
    load_text(count_steps().replace("2 * SIGN", "(-1 if len(LOSSES) >= 4 else 1)"))

    assert [train_weight(), train_weight()] == [-2, 2]


def test_global_that_a_counting_recipe_has_reset_is_an_input(load_text):
    module = load_text(count_steps().replace("        pass\n", "        global SIGN; SIGN = 1\n"))
    module.SIGN = -1

    assert [train_weight(), train_weight()] == [2, -2]


@pytest.mark.parametrize("signs", [(1, -1, 1), (1, -1, 0)])
def test_two_inputs_that_end_in_one_state_keep_their_models(load_text, signs):
    text = RECIPE.replace("LOSSES.append(loss.item())", "").replace("        pass\n", "        global SIGN; SIGN = 0\n")
    module = load_text(text)

    for module.SIGN in signs:
        expected = -2 * module.SIGN
        assert train_weight() == expected


def test_entry_that_the_user_adds_to_the_history_is_an_edit(load_text):
    module = load_text(count_steps().replace("2 * SIGN", "(-1 if 'flip' in LOSSES else 1)"))
    assert train_weight() == -2

    module.LOSSES.append("flip")
    assert train_weight() == 2


def test_history_that_is_read_through_another_object_gives_another_model(load_text):
    text = count_steps().replace(
        "HISTORY = {", "import types; REPLAY = types.SimpleNamespace(seen=LOSSES); HISTORY = {"
    )
    load_text(text.replace("2 * SIGN", "(-1 if len(REPLAY.seen) >= 4 else 1)"))

    assert [train_weight(), train_weight()] == [-2, 2]

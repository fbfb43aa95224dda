"""A user's solver, unlearning method or retraining method joins a study by ``--agents +NAME``."""

import numpy as np
import pytest
import torch

from bandits import NeuralExperiment, load, load_plugin, register_trial, trial
from bandits.cli.agent_names import choose_trials
from bandits.errors import BadParameter
from bandits.neural.batch import Batch
from bandits.neural.methods.diffusion.inverse.dps import dps
from bandits.neural.methods.diffusion.inverse.psld import psld
from bandits.neural.methods.diffusion.models.sampler import Restored
from bandits.neural.methods.diffusion.restorers import register_restorer
from bandits.neural.methods.peft import digit_retraining
from bandits.neural.methods.peft.retrainers import register_retrainer
from bandits.neural.methods.registration import LibraryMethod, MethodTrial
from bandits.neural.methods.unlearning.methods import register_unlearner
from bandits.registry import lookup

PLUGIN = """
from bandits.neural.methods.diffusion.models.sampler import Restored
from bandits.neural.methods.diffusion.restorers import register_restorer

@register_restorer
def mine(model, operator, y, noise, schedule):
    return Restored(FACTOR * operator.At(y), y)
"""


@pytest.fixture
def copies():
    """Copies of built-in methods, registered as a user's."""

    @register_restorer
    def my_dps(model, operator, y, noise, schedule, **sampler):
        return dps(model, operator, y, noise, schedule, clip=False, **sampler)

    @register_restorer
    def my_psld(model, codec, operator, y, noise, schedule, *, steps, omega=1.0, **sampler):
        return psld(model, codec, operator, y, noise, schedule, steps=steps, omega=omega, **sampler)

    @register_unlearner(grid=[{"weight": 0.1}, {"weight": 0.2}])
    def my_neg_grad_plus(request, t, *, weight=0.1):
        return request.loss(request.kept) - weight * request.loss(request.forgotten)

    @register_retrainer(tasks="digits")
    def my_lora_ml(base, tasks, *, noise, rank, steps):
        return digit_retraining.lora_ml(base, tasks, noise, rank=rank, epochs=steps)


def assert_copy_logs_the_same(name, method, parameters):
    batches = {played: Batch(2, [0, 1], torch.device("cpu")) for played in (method, f"my_{method}")}
    for played, batch in batches.items():
        trial(name, method=played, **parameters).build().run(batch)
    np.testing.assert_equal(*(batch.rows for batch in batches.values()))


def add_to_study(study, *lists):
    experiment = lookup("experiment", study).target
    return [spec for spec in choose_trials(experiment, lists).trials if spec not in experiment.trials]


@pytest.mark.parametrize(
    ("name", "method", "parameters"),
    [
        ("restore_mixture", "dps", {"steps": 3, "chains": 2, "options": {"omega": 0.3}}),
        ("restore_mixture", "psld", {"steps": 3, "chains": 2, "options": {"omega": 0.3}}),
        ("unlearning_linear", "neg_grad_plus", {"steps": 3, "training": 3, "options": {"lr": 0.02, "weight": 0.3}}),
        ("meta_lora_digits", "lora_ml", {"tasks": 2, "epochs": 2, "steps": 1, "shots": [5], "rank": 1}),
    ],
)
def test_copy_of_a_method_gives_its_numbers(copies, name, method, parameters):
    assert_copy_logs_the_same(name, method, parameters)


@pytest.mark.slow
def test_latent_solver_gets_the_prompt_and_the_guidance(copies, pipeline):
    parameters = {"model": str(pipeline), "steps": 2, "prompt": "a cat", "scale": 3.0}
    assert_copy_logs_the_same("restore_photographs", "psld", parameters)


def test_options_for_another_library_get_no_settings_of_the_sampler(tmp_path):
    from tiny_pipelines import make_ddim_scheduler, tiny_pixels

    received = []

    @register_restorer
    def external(model, operator, y, noise, schedule, steps=100, **options):
        received.append((steps, options))
        return Restored(y, y)

    tiny_pixels(make_ddim_scheduler()).save_pretrained(tmp_path)  # whose offset is 1
    spec = trial("restore_photographs", method="external", model=str(tmp_path), steps=7)
    spec.build().run(Batch(1, [0], torch.device("cpu")))

    assert received == [(7, {})]


def test_later_plugin_replaces_a_solver_of_the_same_name(tmp_path):
    for name in ("first.py", "second.py"):
        (tmp_path / name).write_text(PLUGIN)
        module = load_plugin(tmp_path / name)

    assert lookup("restorer", "mine").target.function is module.mine


def test_added_solver_has_the_tasks_networks_and_steps_of_the_reference(copies):
    added = [spec.parameters for spec in add_to_study("psld", "+my_psld(omega=0.3, samples=2)")]

    assert len({(values["operator"], values["model_seed"]) for values in added}) == len(added) == 4 * 3
    assert all((values["steps"], values["samples"], values["options"]) == (100, 2, {"omega": 0.3}) for values in added)


def test_method_is_added_to_the_selected_tasks_that_it_suits(copies):
    assert {spec.parameters["operator"] for spec in add_to_study("psld", "box,my_dps")} == {"box"}
    assert [spec.name for spec in add_to_study("meta_lora", "+my_lora_ml")] == ["meta_lora_digits"] * 2


def test_arguments_change_the_method_and_not_its_conditions(copies):
    (unlearning,) = add_to_study("unlearning_text", "+my_neg_grad_plus(lr=0.2)")
    retraining, _ = add_to_study("meta_lora", "+my_lora_ml(steps=7)")

    assert (unlearning.parameters["lr"], unlearning.parameters["options"]) == (0.01, {"lr": 0.2})
    assert (retraining.parameters["steps"], retraining.parameters["epochs"]) == (200, 7)


@pytest.mark.slow
def test_added_unlearner_has_the_tuning_budget_of_the_others(copies):
    added = add_to_study("unlearning_tuning", "unlearning_poison", "+my_neg_grad_plus")

    assert len(added) == 20
    assert {spec.parameters["options"]["weight"] for spec in added} == {0.1, 0.2}


@pytest.mark.parametrize(
    ("name", "message"), [("+my_pld", "my_psld"), ("+my_psld", "does not suit"), ("+my_lora_ml(x=1)", "no option 'x'")]
)
def test_wrong_addition_is_refused(copies, name, message):
    with pytest.raises(BadParameter, match=message):
        add_to_study("meta_lora", name)[0].build()


def test_method_of_a_library_is_added_by_name_with_checked_options():
    @register_trial("library_trial")
    class LibraryTrial(MethodTrial):
        method_kind = "tuner"

        def __init__(self, *, method: str = "first", steps: int = 1, options: dict | None = None):
            self.require_method(method).check_options(options)

        @classmethod
        def load_library_methods(cls):
            return {
                name: LibraryMethod(name=name, function=lambda **options: None, list_options=lambda: ["rank"])
                for name in ("first", "second")
            }

    study = NeuralExperiment(
        name="study", trials=[trial("library_trial", method="first").named("first")], replications=1
    )
    added = choose_trials(study, ["+second(rank=64, steps=3)"]).trials[1]

    assert added.given == {"method": "second", "steps": 3, "options": {"rank": 64}}
    assert [spec.title for spec in choose_trials(study, ["first,second"]).trials] == ["first", "second"]
    with pytest.raises(BadParameter, match=r"no option 'rnak'\. Did you mean 'rank'"):
        choose_trials(study, ["+second(rnak=64)"]).trials[1].build()
    with pytest.raises(BadParameter, match="Did you mean 'second'"):
        choose_trials(study, ["+secnd"])


@pytest.mark.parametrize("register", [register_restorer, register_unlearner, register_retrainer])
def test_wrong_signature_is_refused(register):
    with pytest.raises(BadParameter, match="must take"):
        register(lambda model, operator, y, noise, schedule, steps: None)


@pytest.mark.slow
def test_edited_solver_is_played_again_in_a_worker(bandits, tmp_path):
    selection = ["--agents", "restore_mixture(method='zero_fill', operator='box')", "--agents", "+mine"]
    sizes = ["--smoke", "--replications", 2, "--workers", 1, "--out", "run"]
    gaps = []
    for factor in ("1", "0.25"):
        (tmp_path / "mine.py").write_text(PLUGIN.replace("FACTOR", factor))
        result = bandits("run", "inverse_problems", "--plugin", "mine.py", *selection, *sizes)
        assert result.code == 0, result.err
        control, mine = load("run").summary(metric="psnr")["mean"]
        gaps.append(control - mine)

    assert gaps[0] == 0 < gaps[1]
    assert load("run").compare("psnr")["paired"].all()

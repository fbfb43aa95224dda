"""Every built-in trial and recipe runs on a GPU: a real one if there is one, and else the stand-in for CUDA."""

from __future__ import annotations

import pytest
from small_trials import PIPELINE_TRIALS, PRETRAINED_TRIALS, TRIALS

from bandits import trial
from bandits.neural.experiment import TrialCell
from bandits.neural.methods.diffusion.models.recipes import RECIPES
from bandits.neural.training.trained import trained
from bandits.neural.trials.job import TrialJob
from bandits.registry import entries

pytestmark = pytest.mark.filterwarnings("ignore:.*does not have a deterministic implementation")


@pytest.fixture
def from_scratch(own_cache, few_images):
    """An empty cache, so that all models are trained on the GPU."""


def test_every_registered_trial_is_listed():
    assert {*TRIALS, *PIPELINE_TRIALS, *PRETRAINED_TRIALS} == {entry.name for entry in entries("trial")}


def run_on_gpu(name, parameters):
    cell = TrialCell(trial(name, **parameters), 1, 2, keep=2)
    output = TrialJob(cell, "cuda", batch=min(2, cell.attribute("at_once", 2))).run(0, 2)

    assert output.facts["device"].startswith("cuda")
    assert output.rows["value"].null_count == 0


@pytest.mark.slow
@pytest.mark.parametrize("name", PIPELINE_TRIALS)
def test_trials_of_pipelines_run_on_a_gpu(name, from_scratch, pipeline, gpu):
    for parameters in PIPELINE_TRIALS[name]:
        run_on_gpu(name, {**parameters, "model": str(pipeline)})


@pytest.mark.slow
@pytest.mark.parametrize("name", TRIALS)
def test_trials_run_on_a_gpu(name, from_scratch, gpu):
    for parameters in TRIALS[name]:
        run_on_gpu(name, parameters)


@pytest.mark.slow
@pytest.mark.parametrize("name", RECIPES)
def test_recipes_train_on_a_gpu(name, from_scratch, gpu):
    changes = {"steps": 3} | ({"codec_steps": 2} if "codec_steps" in RECIPES[name].settings else {})

    learnt = trained(name, 0, gpu, **changes)

    assert learnt.facts["device"] == "cuda"
    assert all(tensor.is_cpu and tensor.isfinite().all() for tensor in learnt.model.state_dict().values())

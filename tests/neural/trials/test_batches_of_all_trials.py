"""With ``--batch``, every built-in trial gives each replication its own result."""

import fine_tune_fixtures
import numpy as np
import pytest
from neural_fixtures import no_models_but_in
from small_trials import PIPELINE_TRIALS, PRETRAINED_TRIALS, TRIALS
from tiny_pipelines import save_pipeline, save_tiny_cascade, save_tiny_flux

from bandits import trial
from bandits.neural.plugins import register_reward
from bandits.neural.trials.cells import TrialCell
from bandits.neural.trials.job import TrialJob

ALL_TRIALS = TRIALS | PIPELINE_TRIALS | PRETRAINED_TRIALS  # test_other_devices.py checks that no trial is missing
SINGLE_TRIALS = (
    "fine_tune",
    "just_one_byte",
    "memcontrol",
    "meta_lora_text",
    "sample_mixture",
    "sampling_rule",
    "unlearning_text",
)
PIPELINES = dict.fromkeys((*PIPELINE_TRIALS, "noise_pipeline"), save_pipeline)
PIPELINES |= {"edit_photographs": save_tiny_flux, "style_photographs": save_tiny_cascade}
FILES = {"just_one_byte": {"text": "labels.csv"}, "pretrained_language": {"model": "gpt2", "text": "story.txt"}}

inputs = fine_tune_fixtures.inputs


@pytest.fixture(scope="module")
def module_cache(tmp_path_factory, few_images):
    with no_models_but_in(tmp_path_factory.mktemp("cache")):
        yield


def run_alone_and_together(spec):
    return [TrialJob(TrialCell(spec, seed=1, replications=2), batch=size).run(0, 2) for size in (1, 2)]


def test_trial_for_one_replication_ignores_the_batch_option_with_a_note():
    alone, together = run_alone_and_together(trial("sample_mixture", method="heun", scale=3.0, samples=4, fine=5))

    assert together.rows.equals(alone.rows)
    assert together.list_notes() == ["--batch is ignored for sample_mixture, which runs one replication at a time"]


@pytest.mark.slow
@pytest.mark.parametrize("name", ALL_TRIALS)
def test_batches_of_one_and_two_give_the_same_rows(name, inputs, module_cache, tmp_path_factory):
    @register_reward
    def brightness(images):
        return images.mean((1, 2, 3))

    paths = {parameter: str(inputs / file) for parameter, file in FILES.get(name, {}).items()}
    if name in PIPELINES:
        paths["model"] = str(PIPELINES[name](tmp_path_factory.mktemp(name)))

    for parameters in ALL_TRIALS[name]:
        alone, together = run_alone_and_together(trial(name, **parameters, **paths))

        assert together.facts["batches"] == ([[0, 1], [1, 1]] if name in SINGLE_TRIALS else [[0, 2]])
        assert together.rows.drop_columns("value").equals(alone.rows.drop_columns("value"))
        np.testing.assert_allclose(together.rows["value"], alone.rows["value"], 1e-4, 1e-5, err_msg=str(parameters))

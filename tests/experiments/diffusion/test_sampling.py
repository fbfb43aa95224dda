"""The study ``sampling``: samplers at equal budgets of network evaluations."""

import math
from itertools import pairwise

import numpy as np
import pytest
import torch
from tiny_pipelines import save_pipeline, tiny, tiny_3, tiny_pixels, tiny_xl

from bandits import NeuralExperiment, load, run, trial
from bandits.analysis.plots.trials.quality import draw_quality
from bandits.analysis.results.trials.variants import name_variants
from bandits.cli.agent_names import choose_trials
from bandits.errors import BadParameter
from bandits.experiments.diffusion import sampling_study, sampling_trials
from bandits.neural.batch import Batch
from bandits.neural.methods.diffusion.models.network import REFERENCES, run_scheduler
from bandits.neural.methods.diffusion.samplers import register_sampler
from bandits.registry import lookup
from bandits.scheduler import Settings

PLUGIN = """
from itertools import pairwise
from bandits.neural.methods.diffusion.samplers import register_sampler

@register_sampler
def mine(network, z, noise, *, calls):
    x = network.start(z)
    for sigma, lower in pairwise(network.sigmas(calls)):
        x = x + (lower - sigma) * network(x, sigma)
        network.log("level", sigma)
    return x
"""
SMALL = {"samples": 16, "fine": 9}


def solve_by_euler(network, z, calls):
    x = network.start(z)
    for sigma, lower in pairwise(network.sigmas(calls)):
        x = x + (lower - sigma) * network(x, sigma)
    return x


def run_trial(name="sample_mixture", replication=0, **parameters):
    spec = trial(name, **SMALL | parameters)
    batch = Batch(1, [replication], torch.device("cpu"), parameters=spec.declared)
    spec.build().run(batch)
    return batch


def measure(method, **parameters):
    if callable(method):
        method = register_sampler(method).__name__
    return {metric: values[0] for _, metric, values in run_trial(method=method, **parameters).rows}


def test_study_compares_a_plugin_at_equal_budgets(bandits, plugin, no_workers):
    tasks = ",".join(f"sample_mixture(evaluations={budget}, scale=0.0)" for budget in (5, 10))
    methods = ["--plugin", plugin(PLUGIN, "mine.py"), "--agents", tasks, "--agents", "+mine,ddim(eta=1)"]

    result = bandits(
        "run", "sampling", *methods, "--smoke", "--set", "*.fine=21", "--backend", "serial", "--out", "run"
    )

    assert result.code == 0, result.err
    log = load("run")
    means = log.summary().set_index(["task", "metric", "trial"])["mean"].sort_index()["evaluations=10"]
    assert means["distance", "mine"] == pytest.approx(means["distance", "ddim"], abs=1e-4)
    assert means["ode_error", "mine"] == pytest.approx(means["ode_error", "ddim"], abs=1e-4)
    assert set(means["ode_error"].index) == {"ddim", "heun", "dpm_solver", "unipc", "mine"}
    assert (means["evaluations", "mine"], means["evaluations", "heun"]) == (10, 9)
    assert means["level", "mine"] == pytest.approx(0.339, abs=0.001), "sigma at the index 99"
    assert "exact is better" not in result.out

    distance, _ = draw_quality(log).axes
    curves = {line.get_label(): list(line.get_xdata()) for line in distance.lines if line.get_label()[0] != "_"}
    assert curves == {name: [5, 10] for name in ("ddim", "ddpm", "heun", "dpm_solver", "unipc", "mine", "ddim(eta=1)")}
    assert [label.get_text() for label in distance.get_xticklabels()] == ["5", "10"]
    labelled = ", ".join(text.get_text() for text in distance.texts if text.get_text())
    assert sorted(labelled.split(", ")) == ["converged", "exact"]


def test_guidance_rule_in_a_scheduler_equals_plain_guidance():
    def rule(network, z, noise, *, calls):
        def predict(x, sigma):
            conditional, unconditional = network.pair(x, sigma)
            return unconditional + network.scale * (conditional - unconditional)

        return run_scheduler("HeunDiscreteScheduler", network, z, calls=calls, predict=predict)

    task = {"scale": 2.5, "evaluations": 21, "options": {"spacing": "karras"}}

    assert measure(rule, **task) == pytest.approx(measure("heun", **task))
    assert measure("heun", **task)["evaluations"] == 18


@pytest.mark.parametrize(
    "draw",
    [lambda noise: noise.normal(8), lambda noise: torch.randn(8), lambda noise: np.random.rand()],
)
def test_sampler_that_draws_has_no_ode_error(draw):
    def noisy(network, z, noise, *, calls):
        return solve_by_euler(network, z, calls) + draw(noise)

    assert measure(noisy).keys() == {"evaluations", "distance"}


def loops_for_ever(network, z, noise, *, calls):
    while True:
        network(z, 1.0)


def doubles_the_batch(network, z, noise, *, calls):
    return solve_by_euler(network, z.repeat(2, 1), calls)[: len(z)]


def differentiates(network, z, noise, *, calls):
    return torch.autograd.grad(solve_by_euler(network, z.requires_grad_(), calls).sum(), z)[0]


def returns_one_sample(network, z, noise, *, calls):
    return z[0]


def logs_the_distance(network, z, noise, *, calls):
    network.log("distance", 0)
    return z


@pytest.mark.parametrize(
    ("sampler", "message"),
    [
        (loops_for_ever, "loops_for_ever exceeds its budget of 10 evaluations"),
        (doubles_the_batch, "exceeds its budget"),
        (differentiates, "exceeds its budget"),
        (returns_one_sample, r"like z, \(16, 8\), got \(8,\)"),
        (logs_the_distance, "a metric of the study"),
    ],
)
def test_faulty_sampler_fails_in_one_line(sampler, message):
    with pytest.raises(BadParameter, match=message):
        measure(sampler)


@pytest.mark.parametrize(
    ("addition", "message"),
    [
        ("+dpm_solver(use_karas_sigmas=True)", "Did you mean 'use_karras_sigmas'"),
        ("+ddpm(variance_type=fixed_larg)", "variance_type must be"),
        ("+heun(use_karras_sigmas=never)", "use_karras_sigmas must be"),
        ("+ddim(spacing=karras)", "spacing of ddim must be"),
        ("+ddim(prediction_type=v_prediction)", "takes no option"),
        ("+ddim(rescale_betas_zero_snr=True)", "takes no option"),
        ("+unipc(solver_order=two)", "unipc cannot run"),
        ("+PNDMScheduler", "PNDMScheduler cannot run with these options and 5 evaluations"),
        ("+DEISMultistepSheduler", "Did you mean 'DEISMultistepScheduler'"),
        ("+FlowMatchEulerDiscreteScheduler", "no method or trial"),
    ],
)
def test_wrong_scheduler_or_option_is_refused_before_the_run(addition, message):
    with pytest.raises(BadParameter, match=message):
        choose_trials(sampling_study.EXPERIMENT, [addition]).plan()


def test_wrong_signature_is_refused():
    with pytest.raises(BadParameter, match=r"must take \(network, z, noise, \*, calls\)"):
        register_sampler(lambda network, z, noise, steps: z)


def test_every_sampler_has_three_spacings_to_tune():
    for name, last in (("ddim", "leading"), ("heun", "karras")):
        candidates = lookup("sampler", name).target.list_candidates({})
        errors = {measure(name, options=options)["ode_error"] for options in candidates if name == "heun"}

        assert [options["spacing"] for options in candidates] == ["trailing", "linspace", last]
    assert len(errors) == 3
    assert lookup("sampler", "heun").target.list_candidates({"options": {"use_beta_sigmas": True}}) == [{}]


def test_cached_references_change_no_result():
    tasks = [{}, {"replication": 1}, {"scale": 2.0}, {"fine": 13}, {"samples": 9}]
    cached = [measure("unipc", **task) for task in tasks]

    for task, expected in zip(tasks, cached, strict=True):
        REFERENCES.clear()
        assert measure("unipc", **task) == expected


@pytest.fixture
def colour_judge(monkeypatch):
    """KID on the mean colours of images."""
    monkeypatch.setattr(sampling_trials, "_load_judge", lambda judge: lambda images: images.mean((2, 3)) / 255)


def test_pipeline_gets_kid_and_pictures(tmp_path, colour_judge):
    tiny_pixels().save_pretrained(tmp_path / "model")
    np.save(tmp_path / "white.npy", np.full((4, 3, 8, 8), 255, np.uint8))
    task = {"name": "sample_pipeline", "model": str(tmp_path / "model"), "judge": "colours", "samples": 4}

    def black(network, z, noise, *, calls):
        return torch.full_like(z, -1)

    def diverges(network, z, noise, *, calls):
        return z * math.nan

    assert measure("converged", **task) == pytest.approx({"kid": 0})
    assert measure(black, **task, images=str(tmp_path / "white.npy"))["kid"] == pytest.approx(1 + 2**3 - 2 * 1)
    assert math.isnan(measure(diverges, **task)["kid"])
    batch = run_trial(**task, evaluations=2)
    assert batch.tensors["samples"].shape == (1, 3, 18, 18)
    assert (batch.folder() / "samples.png").is_file()


@pytest.mark.slow
@pytest.mark.parametrize("make", [tiny, tiny_xl])
def test_latent_pipeline_is_sampled_with_guidance_at_fractional_times(make, tmp_path):
    task = {"name": "sample_pipeline", "model": str(save_pipeline(tmp_path / "model", make)), "prompt": "a b"}

    metrics = measure("heun", **task, options={"spacing": "karras"})

    assert metrics["evaluations"] == 10
    assert math.isfinite(metrics["ode_error"])


@pytest.mark.slow
def test_flow_is_refused_with_the_reason(bandits, tmp_path):
    result = bandits("run", "sampling", "--model", save_pipeline(tmp_path / "flow", tiny_3))

    assert result.code == 2
    assert "a rectified flow. Flows have schedulers and time steps of their own" in " ".join(result.err.split())


@pytest.mark.slow
def test_method_with_other_options_at_each_budget_is_one_row_of_the_table(tmp_path):
    trials = [
        trial("sample_mixture", method="heun", evaluations=budget, options={"spacing": spacing}, samples=8, fine=5)
        for budget, spacing in ((5, "trailing"), (9, "karras"))
    ]

    log = run(
        NeuralExperiment(name="tuned", trials=trials, replications=2), tmp_path / "run", settings=Settings("serial")
    )

    assert set(name_variants(log.variants()).values()) == {"heun"}


def test_tuning_chooses_a_spacing_for_each_method(bandits):
    selection = ["--agents", "heun(evaluations=5),converged(evaluations=5)", "--set", "*.fine=9"]

    result = bandits("run", "sampling", *selection, "--smoke", "--tune", 2, "--pdb", "--out", "run")

    assert result.code == 0, result.err
    options = {record.parameters["method"]: record.parameters["options"] for record in load("run").trials}
    assert options == {"converged": None, "heun": {"spacing": "trailing"}}, "the others have far larger errors"

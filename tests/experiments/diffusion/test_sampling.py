"""The study ``sampling``: samplers at equal budgets of network evaluations."""

import json
import math
import re
from itertools import pairwise

import numpy as np
import pytest
import torch
from PIL import Image
from tiny_pipelines import save_pipeline, tiny, tiny_3, tiny_pixels, tiny_xl

from bandits import NeuralExperiment, load, run, trial
from bandits.analysis.plots.trials.quality import draw_quality
from bandits.analysis.results.trials import kid
from bandits.analysis.results.trials.claims import evaluate_claim
from bandits.analysis.results.trials.variants import name_variants
from bandits.cli.agent_names import choose_trials
from bandits.errors import BadParameter
from bandits.experiments.diffusion import sampling_kid, sampling_study
from bandits.neural.batch import Batch
from bandits.neural.methods.diffusion.denoisers import register_denoiser, register_metric
from bandits.neural.methods.diffusion.inverse.cosine_mixture import SoftClassMixture
from bandits.neural.methods.diffusion.inverse.restoration import Chains
from bandits.neural.methods.diffusion.models import shared_results
from bandits.neural.methods.diffusion.models.network import run_scheduler
from bandits.neural.methods.diffusion.samplers import register_sampler
from bandits.neural.noise import Noise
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

    distance = measure("heun", **task)["distance"]
    assert measure(rule, **task) == pytest.approx({"distance": distance, "evaluations": 18, "guidance_rule": 1})


@pytest.mark.parametrize("scale", [0.0, 1.0])
def test_guidance_rule_without_guidance_is_its_solver(scale):
    solver = measure("ddim", scale=scale)

    assert measure("classifier_free", scale=scale) == pytest.approx(solver | {"guidance_rule": 1})


def drops_guidance(network, z, noise, *, calls):
    return run_scheduler("DDIMScheduler", network, z, calls=calls, predict=lambda x, sigma: network.pair(x, sigma)[0])


def test_guidance_matters():
    task = {"scale": 3.0, "evaluations": 40, "samples": 256}

    assert measure(drops_guidance, **task)["distance"] > 2 * measure("classifier_free", **task)["distance"]


def test_guided_target_is_the_tilted_mixture():
    mixture = SoftClassMixture()
    law = mixture._whole.law
    x = law.sample(Chains(Noise(1, [0], dtype=torch.float64), 40_000))
    weights = (-2.5 * (x - law.means[1]).square().sum(1) / (2 * 4.0**2)).softmax(0)

    drawn = mixture.draw_guided(Noise(2, [0], dtype=torch.float64), 10_000, 2.5)

    assert torch.allclose(drawn.mean(0), weights @ x, atol=0.06)


def test_verdict_names_each_added_method_beside_one_of_its_kind(bandits, no_workers):
    def hopeless(network, z, noise, *, calls):
        return z

    for function in (hopeless, drops_guidance):
        register_sampler(function)
    names = ("exact", "heun", "dpm_solver", "ddpm", "classifier_free")
    methods = ["--agents", ",".join(f"{name}(evaluations=20,scale=3.0)" for name in names)]
    sizes = ["--replications", 3, "--set", "*.samples=128", "--set", "*.fine=21", "--pdb"]

    result = bandits("run", "sampling", *methods, "--agents", "+hopeless,drops_guidance", *sizes, "--out", "run")

    verdict = " ".join(result.out.split()).partition("This run: ")[2]
    pattern = r"hopeless is worse than dpm_solver by .*? ode_error\. "
    pattern += r"drops_guidance is worse than classifier_free by .*? distance\."
    assert re.match(pattern, verdict), result.out + result.err
    assert "Controls" not in verdict


def test_tasks_have_words_and_a_rule_without_a_peer_has_no_verdict(bandits, no_workers):
    methods = ["--agents", "ddim,dpm_solver", "--agents", "+drops_guidance,heun", "--sweep", "*.evaluations=[8,10]"]
    register_sampler(drops_guidance)

    result = bandits(
        "run", "sampling", *methods, "--smoke", "--set", "*.samples=8", "--set", "*.fine=5", "--pdb", "--out", "run"
    )

    assert "drops_guidance has no verdict" in " ".join(result.out.split())
    log = load("run")
    tasks = [outcome.task_words for outcome in evaluate_claim(log, log.comparisons())]
    assert tasks == [f"{name}, {n} evaluations" for name in ("no guidance", "guidance 3") for n in (8, 10)]
    assert [axis.get_title() for axis in draw_quality(log).axes] == ["no guidance"] * 2 + ["guidance 3"] * 2


def test_set_up_runs_once_outside_the_budget_on_other_noise():
    starts = []

    def calibrate(network, z, noise, *, shift):
        starts.append(z)
        return [shift + 0 * solve_by_euler(network, z[:4], 25).mean()]

    @register_sampler(setup=calibrate)
    def calibrated(network, z, noise, *, calls, shift):
        assert not torch.equal(z, starts[0])
        return solve_by_euler(network, z, calls) + network.prepared.pop()

    results = [measure("calibrated", options={"shift": 30.0}, replication=r) for r in (0, 1)]

    assert len(starts) == 1
    for result in results:
        assert (result["evaluations"], result["setup_evaluations"]) == (10, 4 * 25)
        assert result["ode_error"] == pytest.approx(30, abs=0.5)


def test_own_metrics_are_logged_for_baselines_and_controls():
    @register_metric(better="larger")
    def spread(samples):
        return samples.std()

    @register_metric
    def first_mean(samples):
        return samples[:, 0].mean().item()

    exact, ddim = (measure(name, metric=["spread", "first_mean"], samples=2000) for name in ("exact", "ddim"))

    law = SoftClassMixture()._whole.law
    assert exact["first_mean"] == pytest.approx(law.mean()[0].item(), abs=0.15)
    assert 0 < ddim["spread"] < exact["spread"]
    assert trial("sample_mixture", metric="spread").build().larger_is_better == ("spread",)


def test_plms_warns_where_it_misses_its_noise_levels():
    task = {"options": {"skip_prk_steps": True}, "fine": 81}

    with pytest.warns(UserWarning, match="39 steps take 40 calls"):
        missed = measure("PNDMScheduler", evaluations=40, **task)

    assert measure("PNDMScheduler", evaluations=41, **task)["ode_error"] < missed["ode_error"] / 5


def test_flow_as_a_denoiser_reaches_its_known_solution():
    mean, sd = 0.7, 0.4

    def velocity(y, t):  # of the rectified flow y = (1 - t) data + t noise, for Gaussian data
        variance = ((1 - t) * sd) ** 2 + t**2
        return (t - (1 - t) * sd**2) / variance * (y - (1 - t) * mean) - mean

    @register_denoiser(shape=(5,), sigma_max=60.0)
    def my_flow(x, sigma):
        t = (sigma / (1 + sigma))[:, None]
        y = (1 - t) * x
        return y - t * velocity(y, t)

    samples = []

    @register_metric
    def peek(x):
        samples.append(x)
        return 0

    study = sampling_study.EXPERIMENT.with_model("my_flow")
    task = {"name": "sample_pipeline", "model": study.trials[0].parameters["model"], "fine": 161, "metric": "peek"}

    errors = [
        measure(name, **task, evaluations=100, options={"spacing": "karras"})["ode_error"] for name in ("euler", "heun")
    ]

    start = math.hypot(1, 60) * Batch(1, [0], torch.device("cpu")).noise("start").normal(16, 5)[0]
    assert torch.allclose(samples[1], mean + sd * (start - mean) / math.hypot(sd, 60), atol=0.01)
    assert errors[1] < errors[0] / 2
    assert study.plan()[0]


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
        ("+ddpm(variance_type=learned_range)", "no learned variances"),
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
        shared_results._open_store.cache_clear()
        assert measure("unipc", **task) == expected


@pytest.fixture
def colour_judge(monkeypatch):
    """KID on the mean colours of images."""
    monkeypatch.setattr(sampling_kid, "_load_judge", lambda judge: lambda images, *_: images.mean((2, 3)) / 255)


def test_kid_pools_all_samples_and_all_samples_lie_in_one_folder(tmp_path, colour_judge, monkeypatch):
    @register_denoiser(shape=(3, 2, 2))
    def grey(x, sigma):
        return x * (0.04 / (0.04 + sigma**2))[:, None, None, None]

    task = {"model": "grey", "judge": "colours", "samples": 5, "fine": 21, "keep_samples": True, "evaluations": 4}
    trials = [trial("sample_pipeline", method=name, **task).named(name) for name in ("converged", "euler")]
    study = NeuralExperiment(name="pooled", trials=trials, replications=3, keep=1)

    log = run(study, tmp_path / "run", settings=Settings("serial", debug=True))

    folders = [sorted(tmp_path.glob(f"run/files/{name}-*/samples/*.png")) for name in ("euler", "converged")]
    x, y = (np.array([np.asarray(Image.open(file)).mean((0, 1)) / 255 for file in files]) for files in folders)
    kernel = [(a @ b.T / 3 + 1) ** 3 for a, b in ((x, x), (y, y), (x, y))]
    pairs = (kernel[0] + kernel[1] - 2 * kernel[2])[~np.eye(15, dtype=bool)]
    assert log.summary(metric="kid")["mean"].tolist() == pytest.approx([0, pairs.mean()], abs=1e-6)
    assert log.to_pandas("kid")["value"][3:].mean() != pytest.approx(pairs.mean(), abs=1e-6)
    monkeypatch.setattr(kid, "_BLOCK", 4)
    assert kid.kid_parts(x, y).mean() == pytest.approx(pairs.mean())


def test_cosine_schedule_starts_where_its_pipeline_starts_and_diverged_samples_get_a_warning(tmp_path):
    from diffusers import DDPMScheduler

    scheduler = DDPMScheduler(beta_schedule="squaredcos_cap_v2", variance_type="learned_range")
    tiny_pixels(scheduler, out_channels=6).save_pretrained(tmp_path / "model")
    task = {"name": "sample_pipeline", "model": str(tmp_path / "model"), "samples": 3, "fine": 5, "evaluations": 2}

    def reports_start(network, z, noise, *, calls):
        network.log("start", network.sigmas(calls)[0])
        return 0 * z

    assert measure(reports_start, **task)["start"] == pytest.approx((1 / scheduler.alphas_cumprod[980] - 1) ** 0.5)
    with pytest.warns(UserWarning, match="learnt its variances"), pytest.warns(UserWarning, match="far outside"):
        measure("ddpm", **task)


def test_vit_classifier_judges_by_its_class_token_and_a_masked_autoencoder_is_refused(tmp_path):
    import transformers

    sizes = {"hidden_size": 8, "intermediate_size": 8, "num_hidden_layers": 1, "num_attention_heads": 2}
    sizes |= {"image_size": 8, "patch_size": 4}
    classifier = transformers.ViTForImageClassification(transformers.ViTConfig(**sizes)).eval()
    settings = {"image_processor_type": "ViTImageProcessor", "do_resize": False, "do_normalize": False}
    for name, model in {"vit": classifier, "mae": transformers.ViTMAEModel(transformers.ViTMAEConfig(**sizes))}.items():
        model.save_pretrained(tmp_path / name)
        (tmp_path / name / "preprocessor_config.json").write_text(json.dumps(settings))
    images = np.random.default_rng(0).integers(0, 256, (2, 3, 8, 8), np.uint8)

    @register_denoiser(shape=(3, 8, 8))
    def black_images(x, sigma):
        return 0 * x - 1

    features = sampling_kid.load_feature_extractor(str(tmp_path / "vit"))(images)

    expected = classifier.vit(torch.from_numpy(images) / 255).last_hidden_state[:, 0]
    assert np.allclose(features, expected.detach(), atol=1e-5)
    with pytest.raises(BadParameter, match="no pooled image features"):
        trial("sample_pipeline", model="black_images", judge=str(tmp_path / "mae")).build().check()


@pytest.mark.filterwarnings("ignore:some samples lie far outside")  # the network is random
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
@pytest.mark.filterwarnings("ignore:some samples lie far outside")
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

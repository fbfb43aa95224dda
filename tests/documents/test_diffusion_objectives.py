"""The gallery's study of training objectives: components against closed forms, and a run at a tiny size."""

import re
import runpy
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

torch = pytest.importorskip("torch")
SCRIPT = Path(__file__).parents[2] / "docs" / "examples" / "diffusion_objectives.py"
TINY_SIZES = {"REPLICATIONS": 2, "TUNING_SEEDS": 2, "TRAINING_STEPS": 5, "SAMPLES": 80, "RATES": (0.01, 0.03)}


@pytest.fixture(scope="module")
def study():
    return SimpleNamespace(**runpy.run_path(str(SCRIPT)))


def test_each_path_leads_from_data_to_noise_at_its_stated_velocity(study):
    clean, noise, latent = 1.3, -0.4, 2.2
    t = torch.linspace(0, 1, 8, dtype=torch.float64, requires_grad=True)

    for objective in study.OBJECTIVES:
        x, velocity = study.interpolate(objective, t, clean, noise, latent)
        (derivative,) = torch.autograd.grad(x.sum(), t)

        assert x[[0, -1]].tolist() == pytest.approx([clean, noise])
        assert (derivative - velocity).abs().max() < 1e-12


def test_sliced_distance_of_a_shift_is_its_mean_projection(study):
    x = torch.randn(50, 2, generator=torch.Generator().manual_seed(0))

    distance = study.compute_sliced_distance(x, x.flip(0) + torch.tensor([3.0, 4.0]))

    assert distance.item() == pytest.approx(5 * 2 / torch.pi, rel=1e-3)


@pytest.mark.slow
def test_study_runs_at_a_tiny_size(tmp_path, monkeypatch):
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))
    code = SCRIPT.read_text()
    for constant, size in TINY_SIZES.items():
        code = re.sub(rf"^{constant} = .*", f"{constant} = {size}", code, flags=re.M)
    (tmp_path / "tiny.py").write_text(code)

    result = subprocess.run([sys.executable, "tiny.py"], cwd=tmp_path, capture_output=True, text=True, check=False)

    assert result.returncode == 0, result.stderr
    assert all(name in result.stdout for name in ("flow_matching", "v_prediction", "interpolant"))
    assert (tmp_path / "diffusion_objectives.png").exists()

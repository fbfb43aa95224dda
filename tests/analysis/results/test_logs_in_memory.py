"""`load` joins logs in memory as it joins the run folders of the same studies."""

import pytest
from pandas.testing import assert_frame_equal

from bandits import Experiment, environment, load, run, simulate
from bandits.errors import RunFolderError
from bandits.scheduler import Settings

COINS = environment("bernoulli", means=[0.3, 0.6])
SIZES = {"horizon": 40, "replications": 4, "checkpoints": 3}
COLUMNS = ["agent", "replications", "regret", "low", "high"]


def play(agents=("ucb1", "uniform"), **options):
    return simulate(COINS, list(agents), **SIZES | options)


def store(folder, agents=("ucb1", "uniform"), **options):
    study = Experiment(name="study", environments=[COINS], agents=list(agents), **SIZES | options)
    return run(study, folder, settings=Settings(backend="serial"))


@pytest.mark.parametrize(
    "other", [{"agents": ["moss"]}, {"seed": 1}, {"replications": 7}, {"replications": 2}, {"horizon": 60}], ids=str
)
def test_logs_in_memory_join_like_folders(tmp_path, other):
    first, second = store(tmp_path / "a"), store(tmp_path / "b", **other)
    expected = load([first, second])

    for joined in (load([play(), play(**other)]), load([first, play(**other)]), load([load([play()]), second])):
        found, summary = (log.summary()[COLUMNS].sort_values("agent", ignore_index=True) for log in (joined, expected))
        assert_frame_equal(found, summary)
        assert len(joined.to_pandas()) == len(expected.to_pandas())
        assert sorted(joined.compare()["p"]) == pytest.approx(sorted(expected.compare()["p"]))
        assert "Warning" not in repr(joined)


def test_seeds_with_other_options_are_not_pooled():
    joined = load([play(["ucb1"]), play(["ucb1"], seed=1, shuffle_arms=True)])

    assert joined.agent_labels == ["ucb1 (seed 0)", "ucb1 (seed 1)"]


def test_class_that_was_edited_between_two_calls_is_never_pooled():
    class Fixed:
        arm = 0

        def select_arm(self):
            return self.arm

        def update(self, arm, reward):
            pass

    before = play([Fixed])
    Fixed.arm = 1

    assert load([before, play([Fixed], seed=1)]).summary()["regret"].tolist() == pytest.approx([12, 0])
    with pytest.raises(RunFolderError, match="different results"):
        load([before, play([Fixed])])


def test_dataset_does_not_leave_out_the_part_in_memory(tmp_path):
    with pytest.raises(RunFolderError, match="has no files"):
        load([store(tmp_path / "a"), play(["moss"])]).dataset()

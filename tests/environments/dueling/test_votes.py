"""Bradley-Terry ratings from a table of votes, against SciPy's maximum-likelihood fit."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from scipy.optimize import minimize

from bandits import Streams, environment
from bandits.environments.dueling._votes import fit_bradley_terry

FIRST, SECOND = np.random.default_rng(0).integers(0, 4, (2, 300))
FIRST, SECOND = FIRST[FIRST != SECOND], SECOND[FIRST != SECOND]
SHARE = np.random.default_rng(1).choice([0.0, 0.5, 1.0], len(FIRST), p=[0.2, 0.2, 0.6])


def test_ratings_maximise_the_likelihood():
    def negative_log_likelihood(elo):
        log_loss = lambda gap: np.log1p(np.exp(-gap * np.log(10) / 400))  # of the one that is ahead by the gap
        gap = elo[FIRST] - elo[SECOND]
        ties = log_loss(elo - elo[4]) + log_loss(elo[4] - elo)  # one with an average option each
        return np.sum(SHARE * log_loss(gap) + (1 - SHARE) * log_loss(-gap)) + ties[:4].sum() / 2 + 1e3 * elo[4] ** 2

    best = minimize(negative_log_likelihood, np.zeros(5), tol=1e-10).x[:4]

    assert fit_bradley_terry(FIRST, SECOND, SHARE, 4) == pytest.approx(1000 + best - best.mean(), abs=0.2)


def make_votes(**columns):
    return pd.DataFrame({"Model_A": ["x", "y", "x"], "Model_B": ["y", "z", "z"], **columns})


@pytest.mark.parametrize(
    "columns",
    [
        {"winner": ["model_a", "model_b", "tie (bothbad)"]},
        {"winner": ["x", "z", "draw"]},
        {"Winner": ["a", "b", "both"]},
        {"winner_model_a": [1, 0, 0], "winner_model_b": [0, 1, 0], "winner_tie": [0, 0, 1]},
    ],
)
def test_common_vote_formats_are_read(columns):
    env = environment("duels", data=make_votes(**columns)).build(Streams(seed=0, size=2))

    assert env.wins[0, 2] == 0.5 < env.wins[0, 1], "x is as good as z, and better than y"
    assert env.problem.n_options == 3
    assert all(option in env.note for option in ("0 x", "1 y", "2 z"))


@pytest.mark.parametrize(
    ("columns", "message"),
    [
        ({"score": [1, 2, 3]}, "no column with the preferred option was found. Name it winner"),
        ({"winner": ["x", "x", "x"]}, "row 2 is 'x', expected model_a, model_b.* tie"),
    ],
)
def test_missing_or_unknown_winner_is_rejected(columns, message):
    with pytest.raises(ValueError, match=message):
        environment("duels", data=make_votes(**columns)).build(Streams(seed=0, size=2))


def test_missing_option_columns_are_named_in_the_error():
    with pytest.raises(ValueError, match=r"columns .* model_a and model_b"):
        environment("duels", data=pd.DataFrame({"winner": ["x"]})).build(Streams(seed=0, size=2))


def test_empty_vote_table_is_rejected(tmp_path):
    (tmp_path / "votes.csv").write_text("model_a,model_b,winner\n")

    with pytest.raises(ValueError, match=r"votes\.csv has no rows"):
        environment("duels", data=str(tmp_path / "votes.csv")).build(Streams(seed=0, size=2))


def test_disconnected_comparison_graph_is_rejected():
    votes = pd.DataFrame({"model_a": ["x", "p"], "model_b": ["y", "q"], "winner": ["x", "q"]})

    with pytest.raises(ValueError, match="no vote compares p or q with x or y"):
        environment("duels", data=votes).build(Streams(0, 2))


@pytest.mark.parametrize("name", ["dueling_condorcet", "dueling_borda"])
def test_votes_replace_the_options_of_an_experiment(bandits, tmp_path, name):
    make_votes(winner=["x", "y", "x"]).to_csv(tmp_path / "votes.csv", index=False)
    options = "--horizon", 10, "--replications", 2, "--agents", "uniform", "--backend", "serial"

    reply = bandits("run", name, "--set", f"duels.data={tmp_path / 'votes.csv'}", "--out", tmp_path / "run", *options)

    assert reply.code == 0, reply.err
    assert "Elo ratings from 3 votes" in reply.out + reply.err

"""Columns of text: embedded once, part of a cell's key, and served by a saved policy. The model is a stand-in."""

from __future__ import annotations

import re
import shutil
import sys
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from stand_in_encoder import hashed_words

from bandits import Policy, Streams, agent, environment
from bandits.applications.serving.rows import Rows
from bandits.environments.contextual._tables.data import load_labelled_data
from bandits.errors import BadParameter, UsageError
from bandits.io.tables import encoders
from bandits.simulation.specs import Spec

THINGS = ["card", "bill", "order", "parcel", "laptop", "phone", "coat", "book", "lamp", "chair", "ticket", "watch"]
TICKETS = pd.DataFrame(
    {
        "request": [f"refund my {thing} please" for thing in THINGS] + [f"where is the {thing}" for thing in THINGS],
        "plan": ["free", "paid"] * 12,
        "team": ["billing"] * 12 + ["shipping"] * 12,
    }
)
LINUCB = agent("linucb_disjoint", alpha=0.3)
REAL_MODEL = encoders._load_model


@pytest.fixture(autouse=True)
def loads(tmp_path, monkeypatch):
    """The models that were loaded. One is a folder with a file of weights, which are the salt of `hashed_words`."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))
    load_labelled_data.cache_clear()
    for name in ("model", "other"):
        Path(name).mkdir()
        Path(name, "weights").write_text(name)
    TICKETS.to_csv("tickets.csv", index=False)
    names = []

    def model(name, files):
        names.append(name)
        return partial(hashed_words, salt=Path(name, "weights").read_text())

    monkeypatch.setattr(encoders, "_load_model", model)
    return names


def make_ticket_spec(**parameters):
    return environment("classification", **{"data": "tickets.csv", "label": "team", "encoder": "model"} | parameters)


def train_and_save_policy(declared):
    policy = Policy(LINUCB, declared)
    policy.play(declared, 100)
    policy.save("policy.npz")


def test_embedding_is_centred_and_uniformly_scaled():
    world = make_ticket_spec(features=["request"], intercept=False).build(Streams(0, 50))
    raw = hashed_words(TICKETS["request"], "model")
    centred = (raw - raw.mean(axis=0))[:, raw.std(axis=0) > 0]
    expected = centred / np.sqrt((centred**2).sum(axis=1).mean())

    np.testing.assert_allclose(world.observe(1).T, expected[world.row], atol=1e-14)


def test_table_is_embedded_once(loads):
    first = make_ticket_spec()

    assert make_ticket_spec().identity == first.identity  # as a worker that loads the experiment's file

    Spec.from_json("environment", first.as_json()).build(Streams(0, 2))
    assert loads == ["model"]


def test_cell_key_depends_on_the_encoder_weights():
    first = make_ticket_spec()

    assert (
        first.with_parameters(encoder="other").identity == make_ticket_spec(encoder="other").identity != first.identity
    )

    Path("model/weights").write_text("fine-tuned")
    assert make_ticket_spec().identity != first.identity


def test_lost_embeddings_are_made_again_only_by_the_same_model():
    declared = make_ticket_spec()
    shutil.rmtree("cache")

    assert declared.build(Streams(0, 2)).note.endswith("one-hot: plan; embedded: request.")

    shutil.rmtree("cache")
    load_labelled_data.cache_clear()
    Path("model/weights").write_text("fine-tuned")
    with pytest.raises(BadParameter, match="gives other embeddings than when it was declared"):
        declared.build(Streams(0, 2))


@pytest.mark.parametrize("name", ["classification", "scored"])
def test_saved_policy_serves_texts(name, loads):
    scores = TICKETS.assign(billing=TICKETS["team"] == "billing", shipping=TICKETS["team"] != "billing")
    routing = {"data": scores, "scores": ["billing", "shipping"], "features": ["plan", "request"], "encoder": "model"}
    declared = make_ticket_spec() if name == "classification" else environment("scored", **routing)
    train_and_save_policy(declared)

    policy = Policy.load("policy.npz")

    assert loads == ["model"]  # loading a policy loads no model
    asked = ["Please refund my bike", " where is the bike?"]
    assert [policy.act({"request": text, "plan": "free"}).arm for text in asked] == [0, 1]
    assert policy.act({"request": hashed_words(asked, "model")[1], "plan": "free"}).arm == 1

    world = declared.build(Streams(0, 30))
    contexts = world.observe(1).T
    np.testing.assert_array_equal(Rows(policy.problem).contexts(TICKETS)[world.row], contexts)
    with pytest.raises(BadParameter, match="'request' of the context must be a text, got 7"):
        policy.act({"request": 7, "plan": "free"})


def test_policy_notices_another_model_under_the_same_name():
    train_and_save_policy(make_ticket_spec())
    shutil.copytree("model", "moved")
    Path("model/weights").write_text("fine-tuned")
    row = TICKETS.iloc[-1].to_dict()

    with pytest.raises(BadParameter, match="encoder 'model' is not the one that the policy learnt with"):
        Policy.load("policy.npz").act(row)
    with pytest.raises(BadParameter, match="has another encoder than the policy"):
        Policy.load("policy.npz").play(make_ticket_spec(), 1)
    assert Policy.load("policy.npz", encoder="moved").act(row).arm == 1


def test_function_encoder_must_be_passed_again_on_load(monkeypatch):
    train_and_save_policy(make_ticket_spec(encoder=hashed_words))
    row = TICKETS.iloc[-1].to_dict()
    monkeypatch.setattr(encoders, "_functions", {})

    with pytest.raises(BadParameter, match=r"function hashed_words \w+, which files do not keep"):
        Policy.load("policy.npz").act(row)
    with pytest.raises(BadParameter, match="not the one"):
        Policy.load("policy.npz", encoder=partial(hashed_words, salt="x")).act(row)
    assert Policy.load("policy.npz", encoder=hashed_words).act(row).arm == 1


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"data": TICKETS.assign(id=[f"t{i}" for i in range(24)])}, "has words in request and id: name the columns"),
        ({"data": TICKETS.assign(n=range(24)), "features": ["n"]}, "has no text among its features"),
        ({"data": TICKETS.assign(n=range(24)), "text": ["n"]}, "column 'n' holds numbers"),
        ({"data": "digits"}, "encoder needs a table with a column of text"),
        ({"text": "request"}, "text must be a list of columns, such as [request]"),
        ({"encoder": 3}, "encoder must be a model's name, a folder or a function"),
        ({"encoder": lambda texts: [1.0] * len(texts)}, "got the shape (2,)"),
        ({"encoder": lambda texts: np.eye(len(texts))}, "fit it beforehand"),
    ],
)
def test_invalid_encoder_or_text_column_is_rejected(parameters, message):
    with pytest.raises(BadParameter, match=re.escape(message)):
        make_ticket_spec(**parameters).build(Streams(0, 2))


def test_missing_encoder_library_or_folder_is_reported(monkeypatch):
    monkeypatch.setattr(encoders, "_load_model", REAL_MODEL)
    monkeypatch.setitem(sys.modules, "sentence_transformers", None)

    with pytest.raises(UsageError, match=r"needs sentence_transformers.*pip install.*\[text\]"):
        make_ticket_spec().build(Streams(0, 2))
    with pytest.raises(BadParameter, match=r"encoder '\./nowhere' is no folder"):
        make_ticket_spec(encoder="./nowhere").build(Streams(0, 2))

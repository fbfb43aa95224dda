"""`lora_linucb` and contexts of token ids, with a tiny transformer of random weights."""

from __future__ import annotations

import itertools
import shutil

import numpy as np
import pandas as pd
import pytest
import torch
from stand_in_encoder import hashed_words, tiny_transformer

from bandits import Policy, Streams, agent, environment, simulate
from bandits.agents import LoraLinUCB
from bandits.errors import BadParameter, PlayError, UnsupportedProblem
from bandits.io.tables.encoders import load
from bandits.neural.agents.placement import Placement, use_placement
from bandits.simulation.playing.pairing import build_player

pytestmark = pytest.mark.slow

pytest.importorskip("sentence_transformers")

FILLERS = ["red", "green", "blue", "small", "large", "old", "new", "round", "flat", "soft", "hard", "wet"]
TABLE = pd.DataFrame(
    [
        (" ".join([animal, *np.random.default_rng(i).choice(FILLERS, 3 + i % 6)]), i % 7, animal)
        for i, animal in zip(range(96), itertools.cycle(["cat", "dog"]), strict=False)
    ],
    columns=["text", "day", "animal"],
)
QUICK = {"layers": 1, "rank": 2, "epochs": 1, "first": 4, "trainings": 2}


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    folder = tmp_path_factory.mktemp("encoder")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("bandits.environments.contextual._tables.embeddings.cache_folder", lambda: folder / "cache")
        yield tiny_transformer(folder / "model", TABLE["text"])


@pytest.fixture(scope="module")
def animals(model):
    return environment("classification", data=TABLE, label="animal", encoder=model, text=["text"])


def play(spec, declared, rounds, streams=None):
    """Return the agent after the rounds, and the played arms and table rows, each of shape (rounds, B)."""
    streams = streams or Streams(0, 2)
    world = declared.build(streams)
    player = build_player(spec, declared, world, streams, horizon=100, shuffle_arms=False)

    arms = []
    rows = []
    for t in range(1, rounds + 1):
        action = player.act(t, world.observe(t)).copy()
        player.update(t, action, world.step(t, action))
        arms.append(action)
        rows.append(world.row.copy())
    return player, np.array(arms), np.array(rows)


def test_tokens_replace_the_embedding_and_other_features_stay(model, animals):
    from transformers import AutoTokenizer

    world = animals.build(Streams(0, 2))
    dense = world.observe(1).copy()

    world.show_contexts("tokens")
    context = world.observe(1)

    for lane, row in enumerate(world.row):
        ids = AutoTokenizer.from_pretrained(model)(TABLE["text"][row])["input_ids"]
        assert context[:12, lane].tolist() == ids + [-1] * (12 - len(ids))

    assert np.array_equal(context[12:], dense[-2:])

    world.show_contexts("dense")
    assert np.array_equal(world.observe(1), dense)


def test_lora_linucb_matches_linucb_auto_before_first_training(animals):
    _, arms, rows = play(agent("lora_linucb", layers=1, first=30, trainings=1), animals, 29)
    _, control_arms, control_rows = play(agent("linucb_auto"), animals, 29)

    assert np.array_equal(rows, control_rows)
    assert np.array_equal(arms, control_arms)


def test_adapters_have_the_given_rank_and_are_trained_when_rewards_have_doubled(animals, monkeypatch):
    trained_at = []
    monkeypatch.setattr(LoraLinUCB, "_fine_tune", lambda player, t, *rounds: trained_at.append(t))

    player, _, _ = play(agent("lora_linucb", layers=5, rank=3, first=3, trainings=3), animals, 25)

    ranks = [min(weight.shape[1:]) for name, weight in player.nets.weights.items() if "lora_" in name]
    assert ranks == [3] * (2 * 6 * 2)  # A and B of six linear maps, in both layers of the encoder
    assert trained_at == [3, 6, 12]


@pytest.mark.parametrize("loss", ["softmax", "squared"])
def test_training_matches_adam_on_documented_loss(model, loss):
    declared = environment("classification", data=TABLE, label="animal", encoder=model, rewards=[[3, -1], [-1, 3]])
    spec = agent("lora_linucb", layers=1, loss=loss, first=16, trainings=1, epochs=3, lr=0.003)

    player, arms, rows = play(spec, declared, 16)  # one minibatch holds all rounds

    net = play(spec, declared, 0)[0].nets[1]
    texts = TABLE["text"][rows[:, 1]].tolist()
    contexts = player.memory.fields["context"][1]
    frozen = load(model)(texts)
    np.testing.assert_allclose(net(contexts)[0][:, :8].detach(), frozen, atol=1e-4)  # the other agent left no trace

    reward = torch.tensor(arms[:, 1] == rows[:, 1] % 2).float()
    optimiser = torch.optim.Adam(net.parameters())
    for lr in (0.003, 0.002, 0.001):  # linear decay over the three epochs
        logits = net(contexts)[1]
        played_probability = logits.softmax(1)[range(16), arms[:, 1]]
        losses = {
            "softmax": -reward * played_probability.log() - (1 - reward) * (1 - played_probability).log(),
            "squared": (logits[range(16), arms[:, 1]] - reward) ** 2,
        }
        optimiser.zero_grad()
        losses[loss].mean().backward()
        optimiser.param_groups[0]["lr"] = lr
        optimiser.step()

    torch.testing.assert_close(player.nets[1](contexts), net(contexts), atol=2e-5, rtol=0)
    assert np.abs(net(contexts)[0][:, :8].detach().numpy() - frozen).max() > 5e-4


def test_linear_head_is_refitted_on_current_embeddings_with_delayed_rewards(model, animals):
    policy = Policy(agent("lora_linucb", **QUICK, lr=0.1), animals)
    rows = TABLE[:11].to_dict("records")

    choices = [policy.act(row, arm=i % 2) for i, row in enumerate(rows)]  # all before any training
    for t, _ in choices:
        policy.update(t, float(t % 3 == 0))

    player = policy._agent
    with torch.no_grad():
        features = player.nets[0](torch.tensor(policy._rows.contexts(rows)).float())[0].double().numpy()
    assert np.abs(features[:, :8] - load(model)(list(TABLE["text"][:11]))).max() > 0.01
    assert player.head.scales.count[0] == 11

    scales = player.head.scales
    mean = scales.origin[:9, 0] + scales.unit[:9, 0] * scales.mean[:9, 0]
    np.testing.assert_allclose(mean, features.mean(axis=0), atol=1e-5)


def test_learnt_weights_do_not_depend_on_position_in_batch(animals):
    spec = agent("lora_linucb", **QUICK)

    in_second_lane, _, _ = play(spec, animals, 8)
    in_first_lane, _, _ = play(spec, animals, 8, Streams(0, 2, first=1))

    for name, weight in in_second_lane.nets.weights.items():
        torch.testing.assert_close(weight[1], in_first_lane.nets.weights[name][0])


def test_saved_policy_omits_frozen_weights_and_resumes_on_raw_text(model, animals, tmp_path):
    policy = Policy(agent("lora_linucb", **QUICK), animals)
    policy.play(animals, 6)

    policy.save(tmp_path / "policy.npz")
    weights = [name for name in np.load(tmp_path / "policy.npz") if name.startswith("agent/nets/")]
    assert len(weights) == 2 * 6 + 2  # A and B of six linear maps, and the output layer
    assert all("layer.1." in name and "lora_" in name for name in weights if "/output." not in name)

    loaded = Policy.load(tmp_path / "policy.npz")
    for row in TABLE[:5].to_dict("records"):  # through the second training
        assert loaded.act(row) == policy.act(row)
        for each in (loaded, policy):
            each.update(each.t, 1.0)

    assert all(map(torch.equal, loaded._agent.nets.parameters(), policy._agent.nets.parameters()))
    assert np.array_equal(loaded._agent.head.models.theta, policy._agent.head.models.theta)

    with pytest.raises(BadParameter, match="column 'text' of the context must be a text"):
        loaded.act({"text": [0.1] * 8, "day": 1})

    with pytest.warns(UserWarning, match="reads only the first 12 tokens"):
        loaded.act({"text": "cat " * 20, "day": 1})


def test_policy_accepts_moved_encoder_and_rejects_different_encoder(model, tmp_path):
    shutil.copytree(model, tmp_path / "old")
    declared = environment("classification", data=TABLE, label="animal", encoder=str(tmp_path / "old"))
    Policy(agent("lora_linucb", **QUICK), declared).save(tmp_path / "policy.npz")
    shutil.rmtree(tmp_path / "old")

    with pytest.raises(UnsupportedProblem, match=r"needs the encoder itself.*is no folder"):
        Policy.load(tmp_path / "policy.npz")
    assert Policy.load(tmp_path / "policy.npz", encoder=model).act({"text": "", "day": 1}).t == 1

    with pytest.raises(UnsupportedProblem, match="does not give the embeddings of the table"):
        Policy.load(tmp_path / "policy.npz", encoder=tiny_transformer(tmp_path / "other", TABLE["text"], seed=1))


def test_lora_linucb_trains_on_gpu_with_two_text_columns(model, gpu):
    table = TABLE.assign(reply=TABLE["text"][::-1].tolist(), small=TABLE["day"] / 7, large=0.5)
    texts = ["text", "reply"]
    declared = environment("scored", data=table, scores=["small", "large"], features=texts, text=texts, encoder=model)

    with use_placement(Placement("cuda", 0.25)):
        player, _, _ = play(agent("lora_linucb", **QUICK, loss="squared"), declared, 5)

    weight = player.nets.weights["output.weight"]
    assert weight.device == gpu
    assert weight.shape == (2, 2, 2 * 8)
    assert weight.any()


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"features": ["day"]}, "needs a table with text"),
        ({"encoder": hashed_words}, "is no transformer"),
        ({"encoder": "hashing"}, "is no transformer"),
    ],
)
def test_tables_without_a_transformer_are_rejected(model, parameters, message):
    with pytest.raises(UnsupportedProblem, match=message):
        play(agent("lora_linucb"), environment("classification", data=TABLE, label="animal", **parameters), 0)


def test_schedule_beyond_replay_limit_is_rejected(animals):
    with pytest.raises(BadParameter, match="would replay more than 1,000,000 rounds"):
        play(agent("lora_linucb", trainings=100), animals, 0)


def test_simulation_takes_a_constant_delay_and_refuses_a_random_one(model):
    def run(delay):
        declared = environment("classification", data=TABLE, label="animal", encoder=model, delay=delay)
        return simulate(declared, agent("lora_linucb", **QUICK), horizon=8, replications=2)

    run(2)

    with pytest.raises(PlayError, match="use a constant delay"):
        run("exponential:2")

"""`fine_tune` on mixtures of experts: a method reaches the experts, or is left out."""

import fine_tune_fixtures
import pytest
import torch
from fine_tune_fixtures import compute_plain_loss, play, prepare
from safetensors.torch import load_file

from bandits.errors import BadParameter
from bandits.neural.errors import UnsuitableMethod, WeightsNotFound
from bandits.neural.pipelines.folder import locate
from bandits.neural.plugins import Tuner, linear_layers, register_tuner

peft = pytest.importorskip("peft")
transformers = pytest.importorskip("transformers")
slow = pytest.mark.slow

inputs = fine_tune_fixtures.inputs
declare = fine_tune_fixtures.declare

SIZES = {"vocab_size": 40, "hidden_size": 16, "intermediate_size": 32, "num_hidden_layers": 2, "head_dim": 8}
SIZES |= {"num_attention_heads": 2, "num_key_value_heads": 1, "num_experts_per_tok": 2, "pad_token_id": 0}
FAMILIES = {
    "mixtral": {"num_local_experts": 4},
    "qwen2_moe": {
        "num_experts": 4,
        "moe_intermediate_size": 8,
        "shared_expert_intermediate_size": 8,
        "mlp_only_layers": [0],
    },
    "gpt_oss": {"num_local_experts": 4},
    "granitemoe": {"num_local_experts": 4},
    "phimoe": {"num_local_experts": 4},
    "llama4_text": {"num_local_experts": 4, "intermediate_size_mlp": 32},
}


@pytest.fixture
def declare_mixture(declare, inputs):
    def declare_trial(family="mixtral", **changes):
        folder = inputs / family
        if not folder.exists():
            torch.manual_seed(0)
            config = transformers.AutoConfig.for_model(family, **SIZES | FAMILIES[family])
            transformers.AutoModelForCausalLM.from_config(config).save_pretrained(folder)
            transformers.AutoTokenizer.from_pretrained(inputs / "gpt2").save_pretrained(folder)
        return declare("completions", model=str(folder), **changes)

    return declare_trial


def load_model(spec):
    return transformers.AutoModelForCausalLM.from_pretrained(spec.given["model"])


def list_trained_shapes(model):
    return sorted(weight.shape for weight in model.parameters() if weight.requires_grad)


@pytest.mark.parametrize("family", ["mixtral", pytest.param("qwen2_moe", marks=slow)])
def test_lora_trains_the_matrices_of_all_linear(declare_mixture, family):
    spec = declare_mixture(family, options={"r": 3})
    expected = peft.get_peft_model(load_model(spec), peft.LoraConfig(r=3, target_modules="all-linear"))

    assert list_trained_shapes(prepare(spec).tuner.model) == list_trained_shapes(expected)


@slow
@pytest.mark.parametrize("family", FAMILIES)
def test_kept_adapter_changes_all_experts_and_gives_the_logged_loss(declare_mixture, family):
    spec = declare_mixture(family)
    metrics, batch = play(spec, keep=1)
    adapted = peft.PeftModel.from_pretrained(load_model(spec), batch.folder() / "adapter").eval()

    loss = compute_plain_loss(adapted, None, load_file(batch.folder() / "test.safetensors"))
    assert loss.item() == pytest.approx(metrics["loss"], rel=1e-4)

    merged = adapted.merge_and_unload().state_dict()
    experts = {name: w for name, w in load_model(spec).named_parameters() if w.ndim == 3}
    assert experts
    assert not any(torch.equal(merged[name], weight) for name, weight in experts.items())
    with pytest.raises(WeightsNotFound, match=r"holds an adapter.*merge_and_unload"):
        locate(batch.folder() / "adapter", "config.json")


def test_layers_to_transform_selects_the_experts_too(declare_mixture):
    model = prepare(declare_mixture(options={"layers_to_transform": [1]})).tuner.model
    trained = [name for name, weight in model.named_parameters() if weight.requires_grad]

    assert any("experts" in name for name in trained)
    assert all("layers.1." in name for name in trained)


def list_adapters(spec):
    """The rank and alpha of each adapted matrix of the first block."""
    modules = prepare(spec).tuner.model.named_modules()
    adapters = {name: layer for name, layer in modules if "layers.0." in name and hasattr(layer, "lora_alpha")}
    names = (getattr(layer, "parameter_name", name.rpartition(".")[2]) for name, layer in adapters.items())
    return dict(zip(names, ((x.r["default"], x.lora_alpha["default"]) for x in adapters.values()), strict=True))


def test_patterns_give_the_experts_their_rank_and_alpha(declare_mixture):
    options = {"rank_pattern": {"experts.gate_up_proj": 2}, "alpha_pattern": {"experts.*": 5}}

    adapters = list_adapters(declare_mixture(options=options))

    assert [adapters[name] for name in ("gate_up_proj", "down_proj", "q_proj")] == [(2, 5), (8, 5), (8, 8)]


@pytest.mark.parametrize(
    ("excluded", "left"),
    [(["experts"], {"weight"}), (["gate", "down_proj"], {"gate_up_proj"}), (r".*mlp\..*", set())],
    ids=str,
)
def test_excluded_experts_and_routers_are_not_adapted(declare_mixture, excluded, left):
    adapters = list_adapters(declare_mixture(options={"exclude_modules": excluded}))

    assert adapters.keys() == {"q_proj", "k_proj", "v_proj", "o_proj"} | left


def test_lora_leaves_out_the_router_of_llama_4(declare_mixture):
    adapters = list_adapters(declare_mixture("llama4_text"))

    assert "gate_up_proj" in adapters
    assert not {"router", "weight"} & adapters.keys()


@pytest.mark.parametrize(
    ("family", "options", "message"),
    [
        (
            "gpt_oss",
            {"target_modules": ["q_proj", "gate_proj"]},
            "target_modules has 'gate_proj', which matches nothing",
        ),
        ("mixtral", {"target_modules": ["w2", "query"]}, "target_modules has 'query'"),
        ("mixtral", {"target_parameters": ["down_proj", "up_proj"]}, "target_parameters has 'up_proj'"),
        ("mixtral", {"rank_pattern": {"w1": 2}}, "rank_pattern has 'w1'"),
        ("mixtral", {"exclude_modules": ["w1"]}, "exclude_modules has 'w1'"),
        ("mixtral", {"target_modules": ["q_proj", "w2"], "exclude_modules": ["experts"]}, "which is also a target"),
    ],
)
@pytest.mark.filterwarnings("ignore::UserWarning", "ignore::RuntimeWarning")  # peft warns of some of these names
def test_name_that_peft_would_ignore_is_refused(declare_mixture, family, options, message):
    with pytest.raises(BadParameter, match=message):
        prepare(declare_mixture(family, options=options))


def test_former_names_of_the_experts_are_targets(declare_mixture):
    adapters = list_adapters(declare_mixture(options={"target_modules": ["q_proj", "w1", "w2", "w3"]}))

    assert adapters.keys() == {"q_proj", "gate_up_proj", "down_proj"}


@pytest.mark.parametrize("family", ["mixtral", pytest.param("qwen2_moe", marks=slow)])  # with a dense first layer
@pytest.mark.parametrize(
    "changes",
    [{"method": name} for name in ("dora", "pissa", "ia3", "galore")]
    + [{"options": {"lora_dropout": 0.1}}, {"quantisation": "nf4"}],
    ids=str,
)
def test_method_that_cannot_reach_the_experts_is_left_out(declare_mixture, family, changes):
    if "quantisation" in changes:
        pytest.importorskip("bitsandbytes")

    with pytest.raises(UnsuitableMethod, match="not the experts"):
        declare_mixture(family, **changes).build().check()


def test_own_method_on_all_linear_layers_is_left_out(declare_mixture):
    @register_tuner
    class Linear(Tuner):
        def adapt(self, model):
            for layer in linear_layers(model).values():
                layer.requires_grad_()
            return model

    with pytest.raises(UnsuitableMethod, match="not the experts"):
        declare_mixture(method="linear").build().check()


def test_named_layers_are_adapted_alone(declare_mixture):
    training = prepare(declare_mixture(method="dora", options={"r": 2, "target_modules": ["q_proj"]}))

    assert training.trainable == 2 * (2 * (16 + 16) + 16)

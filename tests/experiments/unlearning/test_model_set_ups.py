"""`forget_documents` on models as users hold them, and the fine-tuning of other architectures."""

import peft
import pytest
import torch
import transformers

from bandits.errors import BadParameter
from bandits.neural.methods.peft.readers import Readers
from bandits.neural.methods.unlearning.documents import forget_documents

DOCUMENTS = torch.randint(3, 64, (3, 8), generator=torch.Generator().manual_seed(0))


def build_model(kind="llama", head=transformers.AutoModelForCausalLM, **options):
    torch.manual_seed(0)
    sizes = {"hidden_size": 16, "intermediate_size": 16, "num_attention_heads": 2, "num_key_value_heads": 2}
    config = transformers.AutoConfig.for_model(kind, vocab_size=64, num_hidden_layers=1, **sizes)
    return head.from_config(config, **options)


def add_lora(model, **options):
    return peft.get_peft_model(model, peft.LoraConfig(task_type="CAUSAL_LM", **options))


def build_with_checkpointing():
    model = build_model()
    model.gradient_checkpointing_enable()
    return add_lora(model, lora_dropout=0.1)


SET_UPS = {
    "bfloat16": lambda: build_model(dtype=torch.bfloat16),
    "float16": lambda: build_model(dtype=torch.float16),
    "mixed dtypes": lambda: add_lora(build_model(dtype=torch.bfloat16)),
    "checkpointing": build_with_checkpointing,
    "dora": lambda: add_lora(build_model(), use_dora=True),
    "trained head": lambda: add_lora(build_model(), modules_to_save=["lm_head"]),
    "experts": lambda: add_lora(build_model("mixtral"), target_modules=["q_proj"]),
    "wrapped": lambda: torch.nn.DataParallel(add_lora(build_model())),
    "prompt": lambda: peft.get_peft_model(
        build_model(), peft.PromptTuningConfig(task_type="CAUSAL_LM", num_virtual_tokens=3)
    ),
}


def list_changes(model, method="neg_grad_plus"):
    """Unlearn a document, and return the names of the tensors that have changed. Nothing else may change."""

    def describe():
        tensors = dict([*model.named_parameters(), *model.named_buffers()])
        flags = [(tensor.dtype, tensor.requires_grad, tensor.grad) for tensor in tensors.values()]
        return {name: x.clone() for name, x in tensors.items()}, flags + [part.training for part in model.modules()]

    before, flags = describe()
    with torch.no_grad():
        forget_documents(model, kept=DOCUMENTS[:2], forgotten=DOCUMENTS[2:], method=method, length=8, steps=2, lr=0.01)
    after, new_flags = describe()

    assert new_flags == flags
    assert all(tensor.isfinite().all() for tensor in after.values())
    return {name for name in before if not torch.equal(before[name], after[name])}


@pytest.mark.filterwarnings("ignore:the networks do not fit", "ignore:.gradient_checkpointing_enable")
@pytest.mark.parametrize("method", ["neg_grad_plus", "minnorm_og"])
@pytest.mark.parametrize("set_up", SET_UPS)
def test_only_trainable_weights_change(set_up, method):
    model = SET_UPS[set_up]()

    assert set() < list_changes(model, method) <= {name for name, w in model.named_parameters() if w.requires_grad}


def test_only_the_active_adapter_of_a_loaded_model_changes(tmp_path):
    add_lora(build_model()).save_pretrained(tmp_path)
    model = peft.PeftModel.from_pretrained(build_model(), tmp_path)
    model.load_adapter(tmp_path, "other")

    assert list_changes(model) == {name for name, _ in model.named_parameters() if ".default." in name}


@pytest.mark.parametrize(
    ("build", "message"),
    [
        (lambda: build_model().requires_grad_(False), "no trainable weights"),
        (lambda: build_model(head=transformers.AutoModel), "LlamaModel is not supported"),
        (lambda: build_model("bert", transformers.AutoModelForMaskedLM), "pass mask="),
    ],
)
def test_unsuitable_model_is_refused(build, message):
    with pytest.raises(BadParameter, match=message):
        list_changes(build())


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")  # of vmap's slow paths
@pytest.mark.parametrize("kind", ["mixtral", "bloom", "deberta-v2", "opt"])
def test_users_are_fine_tuned_with_or_without_vmap(kind):
    readers = Readers(build_model(kind, transformers.AutoModel).eval(), 2, ("adapter", "last layer"), rank=2)
    passages = DOCUMENTS.expand(2, 3, 8)
    likes = torch.tensor([[1.0, 0, 0], [0, 0, 1]])

    readers.fit(lambda: (passages, likes), steps=10, lr=0.03)

    assert torch.equal(readers(passages) > 0, likes.bool())


def test_architecture_without_lora_is_named():
    with pytest.raises(BadParameter, match="this mamba model is not supported"):
        Readers(build_model("mamba", transformers.AutoModel), 2, ("adapter",))

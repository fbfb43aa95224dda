"""LoRA on completions, with a KL penalty towards the base model: `--plugin my_kl.py --agents lora,anchoredlora`."""

import copy

import peft

from bandits.neural.plugins import Tuner, register_tuner


@register_tuner
class AnchoredLoRA(Tuner):
    def __init__(self, *, beta=1.0):
        self.beta = beta

    def adapt(self, model):
        self.teacher = copy.deepcopy(model)  # frozen, and without dropout
        layers = {"target_modules": "all-linear", "fan_in_fan_out": model.config.model_type == "gpt2"}
        return peft.get_peft_model(model, peft.LoraConfig(task_type="CAUSAL_LM", **layers))

    def compute_kl(self, inputs, features, logits):
        is_target = inputs["targets"] != -100
        base = self.teacher(inputs["input_ids"], attention_mask=inputs["attention_mask"]).logits.float()
        log_p, log_q = logits[is_target].log_softmax(1), base[is_target].log_softmax(1)
        return self.beta * (log_p.exp() * (log_p - log_q)).sum(1).mean()

    def step(self, loss):
        super().step(lambda: loss(penalty=self.compute_kl))

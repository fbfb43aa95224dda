"""Full fine-tuning for regression, with an l1 loss on standardised targets: `--plugin my_l1.py --agents +withl1`."""

from bandits.neural.plugins import Tuner, register_tuner


@register_tuner
class WithL1(Tuner):
    def adapt(self, model):
        return model.requires_grad_()

    def compute_l1(self, inputs, features, logits):
        return (logits[:, 0] - self.standardise(inputs["targets"])).abs().mean()

    def step(self, loss):
        super().step(lambda: loss(penalty=self.compute_l1))

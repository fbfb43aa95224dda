"""A listener for Weights & Biases, online or with WANDB_MODE=offline: `--plugin to_wandb.py`."""

from bandits import register_listener


@register_listener("wandb")
class ToWandb:
    def begin(self, batch, replication):
        import wandb

        self.run = wandb.init(group=batch.label, name=f"#{replication}", config=batch.parameters, reinit="create_new")
        self.run.define_metric("*", step_metric="step")

    def log(self, step, metric, value):
        self.run.log({metric: value, "step": step})

    def end(self, status):
        self.run.finish(exit_code=int(status == "failed"))

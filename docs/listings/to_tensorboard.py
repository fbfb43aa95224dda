"""A listener for TensorBoard: `--plugin to_tensorboard.py`, and then `tensorboard --logdir tensorboard`."""

from bandits import register_listener


@register_listener("tensorboard")
class ToTensorBoard:
    def begin(self, batch, replication):
        from torch.utils.tensorboard import SummaryWriter

        self.writer = SummaryWriter(f"tensorboard/{batch.label}/{replication}")

    def log(self, step, metric, value):
        self.writer.add_scalar(metric, value, step)

    def end(self, status):
        self.writer.close()

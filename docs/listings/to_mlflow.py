"""A listener for MLflow: `--plugin to_mlflow.py`."""

from bandits import register_listener


@register_listener("mlflow")
class ToMLflow:
    def begin(self, batch, replication):
        from mlflow import MlflowClient

        self.client = MlflowClient()
        self.run = self.client.create_run("0", run_name=f"{batch.label} #{replication}").info.run_id
        for name, value in batch.parameters.items():
            self.client.log_param(self.run, name, value)

    def log(self, step, metric, value):
        self.client.log_metric(self.run, metric, value, step=step)

    def end(self, status):
        self.client.set_terminated(self.run, {"finished": "FINISHED", "failed": "FAILED"}.get(status, "KILLED"))

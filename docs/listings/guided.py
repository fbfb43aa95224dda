"""A trial that calls a pipeline of diffusers: `bandits run guided.py --model MODEL --full --report`."""

from bandits import NeuralExperiment, register_trial, trial


@register_trial("guided")
class Guided:
    """Samples of a pipeline by the weight of its prompt."""

    gpus = 1.0
    at_once = 4  # images per batch
    counts = ("steps",)  # metrics that measure work, not quality

    def __init__(self, *, model: str = "FOLDER", weight: float = 3.0, steps: int = 20, prompt: str = "a cat"):
        self.model, self.weight, self.steps, self.prompt = model, weight, steps, prompt

    def run(self, batch):
        import torch
        from diffusers import DiffusionPipeline

        pipe = batch.model(("pipeline", self.model), lambda: DiffusionPipeline.from_pretrained(self.model))
        pipe.set_progress_bar_config(disable=True)
        generators = [torch.Generator().manual_seed(seed) for seed in batch.torch_seeds]
        settings = {"num_inference_steps": self.steps, "guidance_scale": self.weight, "output_type": "pt"}
        images = pipe([self.prompt] * batch.size, generator=generators, **settings).images
        batch.log(self.steps, "contrast", images.std((1, 2, 3)))
        batch.log(self.steps, "steps", self.steps)
        batch.keep("image", images * 2 - 1)


EXPERIMENT = NeuralExperiment(
    name="guided", trials=[trial("guided", weight=w) for w in (1.0, 3.0, 7.0)], replications=16
)

"""Trial: train a sampling rule for best-arm identification, or take a known one, and find its worst instances."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

import numpy as np

from bandits import agent, checks, environment, register_trial
from bandits.analysis.results.trials.verdict_rules import DeclaresVerdictRules, VerdictRules
from bandits.scheduler.settings import Settings
from bandits.simulation.cell import Cell
from bandits.store.driver_files import reading_from

if TYPE_CHECKING:
    from bandits.neural.batch import Batch
    from bandits.protocol import FloatArray
    from bandits.simulation.specs import Spec

LEARNED = ("minimax", "average", "specialists")
KNOWN = {  # all recommend the arm with the largest posterior mean, as the learned rules do
    "knowledge_gradient": agent("knowledge_gradient"),
    "top_two_thompson": agent("fixed_budget", sampler=agent("top_two_thompson")),
    "sequential_halving": agent("fixed_budget", sampler=agent("sequential_halving", keep_samples=True)),
    "uniform": agent("fixed_budget"),
}
_CLASS_METRICS = ("worst_in_class_1", "worst_in_class_2", "worst_in_class_3", "worst_of_all")
_SUSPECTS = 4  # instances of a class that look worst after the first pass


@register_trial("sampling_rule", source="after Zhang, Jain and Jamieson (2020)")
class SamplingRule(DeclaresVerdictRules):
    """Learning to actively learn: logs the worst-case simple regret of a sampling rule in four classes of difficulty.

    Every rule plays as an agent, on Bernoulli instances that no training has seen. The worst instance of a class is
    found in two passes, and measured in a third on new episodes. ``worst_case_regret`` is the mean over the classes,
    and ``mean_regret`` the mean over all instances. A learned rule saves weights for the agent ``learned_sampling``.

    Args:
        method: "minimax", trained against the worst instances of all classes; "average", trained on the mean regret;
            "specialists", a rule for each class, which is told the class; or "knowledge_gradient", "top_two_thompson",
            "sequential_halving" or "uniform".
        n_arms: Number of arms.
        budget: Number of pulls.
        steps: Gradient steps of the first and of the last stage of the training.
        instances: Training instances, and as many test instances.
        episodes: Episodes of each test instance in the first pass. The other passes have 8 and 64 times as many.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 1
    headline: ClassVar = ("worst_case_regret",)
    smaller_is_better: ClassVar = ("worst_case_regret", *_CLASS_METRICS, "mean_regret")
    task: ClassVar = ("n_arms", "budget")
    libraries: ClassVar = ("safetensors",)

    def __init__(
        self,
        *,
        method: str = "minimax",
        n_arms: int = 10,
        budget: int = 30,
        steps: int = 400,
        instances: int = 192,
        episodes: int = 128,
    ) -> None:
        checks.choice("method", method, (*LEARNED, *KNOWN))
        checks.whole("n_arms", n_arms, 2, 100)
        checks.whole("budget", budget, 1, 1000)
        checks.count("steps", steps, 1)
        checks.count("instances", instances, 4, "the easiest class needs one")
        checks.count("episodes", episodes, 1)

        self.method = method
        self.n_arms = n_arms
        self.budget = budget
        self.steps = steps
        self.instances = instances
        self.episodes = episodes

    @property
    def control(self) -> bool:
        """Whether the method is "specialists": a control, since no practical rule knows the class."""
        return self.method == "specialists"

    def _declare_verdict_rules(self) -> VerdictRules:
        return VerdictRules(is_bound=self.control)

    def run(self, batch: Batch) -> None:
        """Train the rule if the method is learned, and log the regrets."""
        folder = batch.folder()  # refuses a batch of several replications, also for the known rules
        with reading_from(None):  # on a cluster, the new weights are on this node, not on the driver
            if self.method in LEARNED:
                rules = self._train(batch, folder)
            else:
                rules = [KNOWN[self.method]]
            self._evaluate(rules, batch)

    def _train(self, batch: Batch, folder: Path) -> list[Spec]:
        """Train and save the networks. Return the agents: one for all classes, or one for each."""
        from safetensors.torch import save_model

        from bandits.neural.methods.exploration.instances import draw_instances
        from bandits.neural.methods.exploration.minimax import MinimaxTraining
        from bandits.neural.methods.exploration.policy import PolicyNetwork

        pool = draw_instances(batch.noise("training instances"), self.instances, self.n_arms)
        untrained = PolicyNetwork().to(batch.device)
        training = MinimaxTraining(untrained, pool, self.budget, self.steps, batch.noise("training"))
        if self.method == "specialists":
            nets = {f"class_{c}": net for c, net in enumerate(training.specialists, start=1)}
        elif self.method == "minimax":
            nets = {"policy": training.minimax_rule()}
        else:
            nets = {"policy": training.average_rule()}

        rules = []
        for name, net in nets.items():
            file = str(folder / f"{name}.safetensors")
            save_model(net, file)
            rules.append(agent("learned_sampling", weights=file))
        return rules

    def _evaluate(self, rules: Sequence[Spec], batch: Batch) -> None:
        """Log the worst regret in each class, and the mean regret."""
        from bandits.neural.methods.exploration.instances import draw_instances, smallest_class

        instances = draw_instances(batch.noise("test instances"), self.instances, self.n_arms)
        means = instances.double().cpu().numpy()
        smallest = smallest_class(instances).cpu().numpy()
        seeds = [batch.noise("episodes", stage).seeds()[0] for stage in range(3)]

        @cache
        def screen(rule: int, instance: int) -> float:
            return self._regret(rules[rule], means[instance], self.episodes, seeds[0] + instance)

        worst_regrets = []
        instance_regrets = []  # each under the rule of the instance's smallest class
        for c, metric in enumerate(_CLASS_METRICS):
            rule = c % len(rules)
            members = np.flatnonzero(smallest <= c).tolist()
            suspects = sorted(members, key=partial(screen, rule))[-_SUSPECTS:]
            second_pass = [self._regret(rules[rule], means[i], 8 * self.episodes, seeds[1]) for i in suspects]
            worst = suspects[np.argmax(second_pass)]
            worst_regrets.append(self._regret(rules[rule], means[worst], 64 * self.episodes, seeds[2] + c))
            instance_regrets += [screen(rule, i) for i in members if smallest[i] == c]
            batch.log(self.budget, metric, worst_regrets[-1])

        batch.log(self.budget, "worst_case_regret", float(np.mean(worst_regrets)))
        batch.log(self.budget, "mean_regret", float(np.mean(instance_regrets)))

    def _regret(self, rule: Spec, means: FloatArray, episodes: int, seed: int) -> float:
        """Return an agent's mean simple regret on an instance."""
        from bandits.simulation.job import make_job  # here, so that trials can be listed without pyarrow

        cell = Cell(environment("bernoulli", means=means), rule, seed, (self.budget,), episodes, shuffle_arms=True)
        rows = make_job(cell, Settings(), None).rows(0, episodes)
        return float(rows["simple_regret"].to_numpy().mean())

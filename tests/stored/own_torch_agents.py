"""A plug-in with torch agents. Releases 0.4.0 and 0.5.0 have saved policies of them: keep their attributes."""

from torch import nn, optim

from bandits import register_agent
from bandits.neural.agents import ModuleAgent, TorchAgent, TrainedAgent


@register_agent("as_module")
class Module(ModuleAgent):
    def __init__(self, problem, streams):
        super().__init__(problem, streams, lr=0.05, capacity=32, batch_size=4)

    def network(self):
        return nn.Linear(self.n_features, 1)

    def explore(self, t, scores):
        return (5 * scores).softmax(1)


@register_agent("as_module_in_float64")
class Double(Module):
    def network(self):
        return super().network().double()


@register_agent("as_module_with_optimiser")
class Decaying(Module):
    def make_optimiser(self, parameters):
        self._adam = optim.Adam(parameters, lr=0.3)
        return self._adam

    def learn(self, t, context, action, reward):
        self._adam.param_groups[0]["lr"] *= 0.9
        super().learn(t, context, action, reward)


@register_agent("as_module_in_a_loop")
class Looped(Decaying):
    vectorised = False


@register_agent("as_torch")
class Batched(TorchAgent):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self._nets = self.networks("scores", lambda: nn.Linear(self.n_features, 1))
        self.adam = self.optimiser(self._nets, lr=0.05)

    def choose(self, t, context):
        return self._nets(context)[..., 0].argmax(1)

    def learn(self, t, context, action, reward):
        played = self._nets(context)[..., 0].gather(1, action[:, None])[:, 0]
        self.adam.step((played - reward).square())


@register_agent("as_trained")
class Trained(TrainedAgent):
    def network(self):
        return nn.Linear(self.n_features, 1)

"""The communication network of a multi-agent bandit: messages between learners, with faults and a count of bits.

A message is an arm or an array of numbers, from a random partner (gossip) or from every neighbour (consensus):

    network.pull(t, offers)                  # every learner asks a partner; offers[j] is the reply of learner j
    for message in network.arrivals(t): ...  # arms that arrive in this round

    network.pull_array(t, values)            # every learner asks a partner; values[j] is the reply of learner j
    network.send(t, values)                  # learner j sends values[j] to its neighbours
    for message in network.received(t): ...  # arrays that arrive in this round

    mixer = network.mixer()                  # once
    values = mixer.mix(t, values)            # one step of averaging with a doubly stochastic matrix

    server = network.connect_server()        # once
    arrives = server.upload(t, sizes)        # counts a message of each learner; `download` is the other direction

All draws come from the network stream and depend only on (seed, replication, round, learner). So if two agents ask in
the same round, they ask the same partners, and lose the same messages.
"""

from .design import Design
from .inbox import Inbox, Plays
from .messages import Arrays, Messages
from .mixing import Mixer
from .network import Network
from .server import Server

__all__ = ["Arrays", "Design", "Inbox", "Messages", "Mixer", "Network", "Plays", "Server"]

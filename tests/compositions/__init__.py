"""Generated compositions: a search for wrong numbers where features of the engine meet.

A *case* switches on a few features, such as a delay, a feedback graph and shuffled arms. It is played with *spies*: an
environment and an agent that write all their calls into a ledger, and whose signatures are drawn at random. The run
must then keep a few laws, or name the lost value in a warning, or be refused in one line whose reason is true.

Read the modules in this order:

    cases          the features, and how cases are drawn
    spies          the environment, agent, learner and server that keep the ledger
    array_spies    the same spies as classes on arrays
    signatures     plain subclasses of the spies, with the drawn signatures
    playing        a case as an experiment
    expectations   the arguments that an agent must get for a play
    laws           the comparison of the log and the ledger with these expectations
    twins          changes that must leave the log as it is, such as a delay of 0
    compilable     classes without a ledger, for the twin with ``compiled=True``
    refusals       the reasons for refusing a run, and the cases in which each is true
    verdicts       the verdict on a case, and the shrinking of a failure

``tests/simulation/test_compositions.py`` plays seeded cases. To search with another seed, run in the project's root:

    python -m tests.compositions --seed 7 --count 500

To add a feature, give `Case` a field, switch the feature on in a spy or in `playing`, and state its effect in
`expectations`. Cases are drawn and shrunk without Hypothesis, which cannot promise to cover all pairs of features.
"""

"""The regret of `stacked_ucb` over that of `linucb_auto` on linear problems and on the wheel.

    python benchmarks/regret/stacked_linear.py [PROBLEM ...] [--seed N]        # three minutes for all

On linear problems the non-linear experts have nothing to add, so the ratio is the price of carrying them. The wheel is
not linear. Ratios have paired 95 % intervals. The agent was designed with other seeds than the default.
"""

from __future__ import annotations

import argparse

from self_tuning import ratio, regrets

from bandits import agent, environment

HORIZON = 2000
REPLICATIONS = 32
PROBLEMS = {
    "shared": environment("linear", n_arms=5, n_features=5, shared=True),
    "shared_quiet": environment("linear", n_arms=5, n_features=20, shared=True, sd=0.1),
    "per_arm": environment("linear", n_arms=10, n_features=10),
    "per_arm_quiet": environment("linear", n_arms=10, n_features=10, sd=0.1),
    "fixed_arms": environment("linear", n_arms=20, n_features=5, fixed=True, sd=0.5),
    "logistic": environment("linear", n_arms=5, n_features=5, shared=True, link="logistic", parameter_norm=3.0),
    "wheel_0.5": environment("wheel", delta=0.5),
    "wheel_0.95": environment("wheel", delta=0.95),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("problems", nargs="*", metavar="PROBLEM", help=f"of {', '.join(PROBLEMS)}; by default all")
    parser.add_argument("--seed", type=int, default=100)
    arguments = parser.parse_args()
    if unknown := set(arguments.problems) - PROBLEMS.keys():
        parser.error(f"no problem is called {unknown.pop()}: use {', '.join(PROBLEMS)}")
    print(f"| problem, {HORIZON:,} rounds, {REPLICATIONS} replications | linucb_auto | stacked_ucb | ratio |")
    for name in arguments.problems or PROBLEMS:
        linear = regrets(PROBLEMS[name], agent("linucb_auto"), HORIZON, REPLICATIONS, arguments.seed)
        stacked = regrets(PROBLEMS[name], agent("stacked_ucb"), HORIZON, REPLICATIONS, arguments.seed)
        print(f"| {name} | {linear.mean():.1f} | {stacked.mean():.1f} | {ratio(stacked, linear)} |", flush=True)


if __name__ == "__main__":
    main()

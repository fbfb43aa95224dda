"""Play generated compositions, print each failure as a small case, and count the verdicts."""

import argparse
import sys
import tempfile
from collections import Counter

from .cases import draw_cases
from .verdicts import FAILURES, judge, shrink


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.compositions", description=__doc__)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--count", type=int, help="number of cases; default: one for each pair of features")
    parser.add_argument("--slow-share", type=float, default=0.0, help="share of resumed and compiled twins")
    parser.add_argument("--no-shrink", action="store_true", help="print failures as they were drawn")
    options = parser.parse_args()

    counts = Counter()

    def print_counts():
        print(f"{counts.total()} cases: {', '.join(f'{n} {kind}' for kind, n in counts.most_common())}", flush=True)

    with tempfile.TemporaryDirectory() as folder:
        for case in draw_cases(options.seed, options.count, options.slow_share):
            verdict = judge(case, folder)
            counts[verdict.kind] += 1
            if verdict.kind in FAILURES:
                shown = case if options.no_shrink else shrink(case, verdict, folder)
                print(f"{verdict.kind}: {', '.join(sorted(verdict.details))}\n    {shown}", flush=True)
            if counts.total() % 100 == 0:
                print_counts()

    if counts.total() % 100:
        print_counts()
    return int(any(counts[kind] for kind in FAILURES))


if __name__ == "__main__":
    sys.exit(main())

"""Compares two builds on a machine whose speed drifts: they take turns, and only the ratio within a pair counts."""

import statistics
from collections.abc import Callable
from contextlib import ExitStack
from typing import NamedTuple

from cluster import check

LOWEST_RATIO = 0.9
ROUNDS = 3
# For a row that seems slower, so that noise alone rarely fails it.
EXTRA_ROUNDS = 27

Measure = Callable[[], float]
# By title: how to measure the row once, and whether more is better.
Rows = dict[str, tuple[Measure, bool]]
# Starts the servers of a build. They run until the stack is closed.
Start = Callable[[ExitStack], Rows]


class Comparison(NamedTuple):
    old: list[float]
    new: list[float]
    is_rate: bool

    @property
    def ratios(self) -> list[float]:
        """Above 1, the new build is better."""
        return [new / old if self.is_rate else old / new for old, new in zip(self.old, self.new, strict=True)]

    @property
    def is_slower(self) -> bool:
        return statistics.median(self.ratios) < LOWEST_RATIO

    def add_pair(self, old: Measure, new: Measure) -> None:
        sides = [(old, self.old), (new, self.new)]
        for measure, values in reversed(sides) if len(self.old) % 2 else sides:
            values.append(measure())


def compare(start_old: Start, start_new: Start, pairs: int,
            report: Callable[[dict[str, Comparison]], None]) -> dict[str, Comparison]:
    """Reports all rows, and those that seemed slower again after their extra rounds.

    Each round has new servers, because two clusters of one build can differ for as long as they run.
    """
    results: dict[str, Comparison] = {}

    def run_round(titles: list[str] | None = None) -> None:
        with ExitStack() as stack:
            old = start_old(stack)
            new = start_new(stack)
            check(old.keys() <= new.keys(), "the new build lacks rows: " + "; ".join(sorted(old.keys() - new.keys())))
            for title in titles or old:
                measure, is_rate = old[title]
                result = results.setdefault(title, Comparison([], [], is_rate))
                for _ in range(pairs):
                    result.add_pair(measure, new[title][0])

    for _ in range(ROUNDS):
        run_round()
    report(results)
    if suspects := [title for title, result in results.items() if result.is_slower]:
        for _ in range(EXTRA_ROUNDS):
            run_round(suspects)
        report({title: results[title] for title in suspects})
    return results

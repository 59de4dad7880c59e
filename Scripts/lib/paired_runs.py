"""Compares two builds on a machine whose speed drifts: they take turns, and only the ratio within a pair counts."""

import statistics
from collections.abc import Callable
from typing import NamedTuple

LOWEST_RATIO = 0.9
# A row that seems slower runs this many times as many pairs, so that noise alone rarely fails it.
CONFIRMATION = 4

Measure = Callable[[], float]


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


def compare(old: Measure, new: Measure, pairs: int, is_rate: bool = True) -> Comparison:
    result = Comparison([], [], is_rate)
    sides = [(old, result.old), (new, result.new)]
    for count in range(1, CONFIRMATION * pairs + 1):
        for measure, values in sides:
            values.append(measure())
        sides.reverse()
        if count == pairs and not result.is_slower:
            break
    return result

"""The comparison with a release notices a slowdown, and tells it from noise."""

import itertools
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
import paired_runs


def compare(old, new, pairs, is_rate=True):
    return paired_runs.compare(lambda _: {"row": (old, is_rate)}, lambda _: {"row": (new, is_rate)}, pairs)["row"]


class PairedRunTests(unittest.TestCase):
    def test_more_than_a_tenth_is_slower(self):
        self.assertTrue(compare(lambda: 100, lambda: 89, 3).is_slower)
        self.assertFalse(compare(lambda: 100, lambda: 91, 3).is_slower)

    def test_a_higher_cost_is_slower(self):
        self.assertTrue(compare(lambda: 100, lambda: 120, 3, is_rate=False).is_slower)
        self.assertFalse(compare(lambda: 100, lambda: 50, 3, is_rate=False).is_slower)

    def test_a_slow_start_gets_more_pairs(self):
        values = itertools.chain([50] * 3, itertools.repeat(100))
        result = compare(lambda: 100, lambda: next(values), 3)
        self.assertEqual((len(result.ratios), result.is_slower), (30, False))

    def test_one_slow_cluster_fails_no_row(self):
        rates = itertools.chain([50], itertools.repeat(100))

        def rows(rate):
            return {"varying": (lambda: rate, True), "steady": (lambda: 100, True)}

        results = paired_runs.compare(lambda _: rows(100), lambda _: rows(next(rates)), 3)
        self.assertFalse(results["varying"].is_slower)
        self.assertEqual(len(results["steady"].ratios), 3)

    def test_the_builds_take_turns_to_go_first(self):
        values = itertools.count(1)
        result = compare(lambda: next(values), lambda: next(values), 3)
        self.assertEqual((result.old, result.new), ([1, 4, 5], [2, 3, 6]))

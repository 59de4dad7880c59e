"""The comparison with a release notices a slowdown, and tells it from noise."""

import itertools
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
import paired_runs


def compare(old, new, pairs, is_rate=True):
    starts = (lambda _: {"row": (old, is_rate)}, lambda _: {"row": (new, is_rate)})
    return paired_runs.compare(*starts, pairs, lambda _: None)["row"]


def clusters(first_rates, later_rate):
    rates = itertools.chain(first_rates, itertools.repeat(later_rate))

    def start(_):
        rate = next(rates)
        return {"varying": (lambda: rate, True), "steady": (lambda: 100, True)}

    return start


class PairedRunTests(unittest.TestCase):
    def test_more_than_a_tenth_is_slower(self):
        self.assertTrue(compare(lambda: 100, lambda: 89, 3).is_slower)
        self.assertFalse(compare(lambda: 100, lambda: 91, 3).is_slower)

    def test_a_higher_cost_is_slower(self):
        self.assertTrue(compare(lambda: 100, lambda: 120, 3, is_rate=False).is_slower)
        self.assertFalse(compare(lambda: 100, lambda: 50, 3, is_rate=False).is_slower)

    def test_a_slow_start_is_reported_and_gets_more_pairs(self):
        lines = []

        def report(results):
            lines.extend((title, len(result.ratios), result.is_slower) for title, result in results.items())

        paired_runs.compare(clusters([], 100), clusters([50, 50], 100), 3, report)
        self.assertEqual(lines, [("varying", 9, True), ("steady", 9, False), ("varying", 90, False)])

    def test_one_slow_old_cluster_hides_no_slowdown(self):
        results = paired_runs.compare(clusters([85], 100), clusters([], 80), 3, lambda _: None)
        self.assertTrue(results["varying"].is_slower)

    def test_the_builds_take_turns_to_go_first(self):
        values = itertools.count(1)
        result = compare(lambda: next(values), lambda: next(values), 1)
        self.assertEqual((result.old, result.new), ([1, 4, 5], [2, 3, 6]))

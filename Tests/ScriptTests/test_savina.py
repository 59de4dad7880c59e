"""Each mean of the Savina programs has the rows that its title names."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
import savina


class MeanTests(unittest.TestCase):
    def test_each_program_counts_at_most_once(self) -> None:
        ratios = {"barber": 8, "philosophers": 2, "tree": 4, "bank": 0.25, "bank-held": 4}
        self.assertEqual(savina.means(ratios), [
            "geometric mean of 4 ratios: 2.00",
            "geometric mean of 2 ratios, without barber and philosophers: 1.00",
            "geometric mean of 4 ratios, with the -held rows instead: 4.00"])

    def test_a_filter_leaves_no_empty_or_repeated_mean(self) -> None:
        self.assertEqual(savina.means({"barber": 3}), ["geometric mean of 1 ratios: 3.00"])
        self.assertEqual(savina.means({"bank-held": 3}), [])

"""Scripts/scenarios/kubernetes must notice a block of the manual that it does not run."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
from cluster import CheckFailed
from kubernetes_manual import PAGE, Block, Manual


class ManualTests(unittest.TestCase):
    def test_each_block_of_the_page_is_known(self):
        manual = Manual(PAGE.read_text())
        for block in Block:
            self.assertIn(f"```\n{manual.take(block)}```", manual.text)
        manual.check_all_taken()

    def test_a_new_block_fails(self):
        for heading in ("Check the health", "systemd"):
            text = PAGE.read_text().replace(f"# {heading}\n", f"# {heading}\n\n```sh\nkubectl get pods\n```\n")
            with self.assertRaisesRegex(CheckFailed, heading):
                Manual(text)

    def test_a_missing_block_fails(self):
        with self.assertRaisesRegex(CheckFailed, "Repair a pod"):
            Manual(PAGE.read_text().replace("kubectl logs", "cat"))

    def test_a_block_that_no_situation_runs_fails(self):
        manual = Manual(PAGE.read_text())
        for block in set(Block) - {Block.UPGRADE}:
            manual.take(block)
        with self.assertRaisesRegex(CheckFailed, "Upgrade the pods"):
            manual.check_all_taken()

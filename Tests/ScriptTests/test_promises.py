"""Scripts/rules/promises finds each change to a promise of the last release."""

import re
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "rules" / "promises"
RELEASED = ("# The contract\n\nClocks may drift.\n\n### Ask\n\nAn *ask* has a reply.\n\n"
            "**ask-1** An ask [ends](Asks.md):\n\n- in time\n\n**ask-2** A reply works once.\n")


class PromisesTests(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("Sources/Manual", "Tests/Releases/0.9.0", "Tests/Releases/0.10.0", "Tests/Releases/format-1"):
            (self.root / folder).mkdir(parents=True)
        (self.root / "Tests/Releases/0.10.0/promises.txt").write_text(self.check(RELEASED, "", "--record").stdout)

    def check(self, contract, table="", *words):
        (self.root / "Sources/Manual/Contract.md").write_text(contract)
        (self.root / "Tests/Releases/changed-promises.txt").write_text(f"# A comment\n{table}")
        return subprocess.run([SCRIPT, "--root", self.root, *words], capture_output=True, text=True, check=False)

    def suggested_row(self, contract, kind):
        return re.search(r"ask-2 [0-9a-f]{8}", self.check(contract).stderr)[0] + f" {kind}: a reason"

    def test_new_promises_line_breaks_and_targets_of_links_need_no_row(self):
        contract = RELEASED.replace("Asks.md", "../Asks.md").replace("works once", "works\nonce") + "\n**ask-3** More."
        result = self.check(contract)
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_each_change_is_named(self):
        for old, new, message in [
            ("works once", "works once, unless it is late", "ask-2 has changed"),
            ("in time", "at some time", "ask-1 has changed"),
            ("has a reply", "may have a reply", "*ask* has changed"),
            ("may drift", "may not drift", "overview has changed"),
            ("**ask-2** A reply works once.", "", "ask-2 is gone"),
        ]:
            with self.subTest(new):
                result = self.check(RELEASED.replace(old, new))
                self.assertEqual(result.returncode, 1)
                self.assertIn(message, result.stderr)

    def test_only_three_kinds_of_change_pass(self):
        contract = RELEASED.replace("once", "one time")
        for kind, code in [("reworded", 0), ("wider", 0), ("corrected", 0), ("narrower", 1)]:
            self.assertEqual(self.check(contract, self.suggested_row(contract, kind)).returncode, code, kind)

    def test_a_row_covers_only_its_text(self):
        row = self.suggested_row(RELEASED.replace("once", "one time"), "reworded")
        for contract in (RELEASED, RELEASED.replace("once", "one time, or never")):
            result = self.check(contract, row)
            self.assertEqual(result.returncode, 1)
            self.assertIn("the row of ask-2 fits no change", result.stderr)

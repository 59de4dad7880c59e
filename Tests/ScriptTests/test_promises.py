"""Scripts/rules/promises finds each change to a promise of the last release."""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from itertools import zip_longest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "rules" / "promises"
# A form feed begins the next page.
PAGES = ["Contract.md", "AskRules.md", "ReplyRules.md"]
RELEASED = ("# The contract\n\nClocks may drift.\n\n### Pages\n\n| ask | Asks |\n"
            "\f# Asks\n\nAsks are common.\n\n## Promises\n\n### Ask\n\nAn *ask* has a reply.\n\n"
            "**ask-1** An ask [ends](Asks.md):\n\n- in time\n\n**ask-2** A reply works once.\n")
NARROWER = RELEASED.replace("works once", "works once, unless it is late")
NEVER_KEPT = "never kept (0.9.0, 0.10.0)"


class PromisesTests(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.script = SCRIPT
        (self.root / "Sources/Manual/Reference").mkdir(parents=True)
        for folder in ("0.2.0", "0.9.0", "0.10.0", "format-1"):
            (self.root / "Tests/Releases" / folder).mkdir(parents=True)
        (self.root / "Tests/Releases/0.10.0/promises.txt").write_text(self.check(RELEASED, "", "--record").stdout)

    def check(self, contract, table="", *words):
        for page, text in zip_longest(PAGES, contract.split("\f"), fillvalue=""):
            (self.root / "Sources/Manual/Reference" / page).write_text(text)
        (self.root / "Tests/Releases/changed-promises.txt").write_text(f"# A comment\n{table}")
        command = [sys.executable, self.script, "--root", self.root, *words]
        # A copy of the script has no library beside it.
        environment = {**os.environ, "PYTHONPATH": str(SCRIPT.parents[1] / "lib")}
        return subprocess.run(command, capture_output=True, text=True, check=False, env=environment)

    def grant(self, release: str, name: str, row: str) -> None:
        """Continues with a copy of the script that grants the checksum of this row to one promise."""
        grants = f"NEVER_KEPT = {({release: {name: row.split()[1]}})}\n\n"
        self.script = self.root / "promises"
        self.script.write_text(SCRIPT.read_text().replace("def main(", grants + "def main("))

    def suggested_row(self, contract, kind):
        return re.search(r"ask-2 [0-9a-f]{8}", self.check(contract).stderr)[0] + f" {kind}: a reason"

    def test_new_promises_line_breaks_and_targets_of_links_need_no_row(self):
        contract = RELEASED.replace("Asks.md", "../Asks.md").replace("works once", "works\nonce") + "\n**ask-3** More."
        result = self.check(contract)
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_a_move_to_another_page_and_other_prose_need_no_row(self):
        contract = RELEASED.replace("**ask-2**", "\f# Replies\n\n## Promises\n\n### Replies\n\n**ask-2**")
        contract = contract.replace("common", "rare").replace("| Asks |", "| Replies |")
        result = self.check(contract + "\n## Limits\n\nNone.")
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_a_malformed_contract_is_not_recorded(self):
        result = self.check(RELEASED + "\nUnless it is late.", "", "--record")
        self.assertEqual((result.returncode, result.stdout), (1, ""))

    def test_each_change_is_named(self):
        for old, new, message in [
            ("works once", "works once, unless it is late", "ask-2 has changed"),
            ("in time", "at some time", "ask-1 has changed"),
            ("has a reply", "may have a reply", "*ask* has changed"),
            ("may drift", "may not drift", "overview has changed"),
            ("**ask-2** A reply works once.", "", "ask-2 is gone"),
            ("**ask-2**", "## Limits\n\n**ask-2**", "ask-2 is not under"),
            ("works once.", "works once.\n\nUnless it is late.", "does not begin with an identifier"),
            ("works once.", "works once.\f## Promises\n\n**ask-2** Or twice.", "2 promises are called ask-2"),
        ]:
            with self.subTest(new):
                result = self.check(RELEASED.replace(old, new))
                self.assertEqual(result.returncode, 1)
                self.assertIn(message, result.stderr)

    def test_only_three_kinds_of_change_pass_without_a_grant(self):
        contract = RELEASED.replace("once", "one time")
        for kind, code in [("reworded", 0), ("wider", 0), ("corrected", 0), ("narrower", 1), (NEVER_KEPT, 1)]:
            self.assertEqual(self.check(contract, self.suggested_row(contract, kind)).returncode, code, kind)

    def test_a_row_covers_only_its_text(self):
        row = self.suggested_row(RELEASED.replace("once", "one time"), "reworded")
        for contract in (RELEASED, RELEASED.replace("once", "one time, or never")):
            result = self.check(contract, row)
            self.assertEqual(result.returncode, 1)
            self.assertIn("the row of ask-2 fits no change", result.stderr)

    def test_a_granted_text_passes_only_with_its_row(self) -> None:
        row = self.suggested_row(NARROWER, NEVER_KEPT)
        self.grant("0.10.0", "ask-2", row)
        result = self.check(NARROWER, row)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        self.assertIn("ask-2 has changed", self.check(NARROWER).stderr)

    def test_a_grant_covers_one_text_of_one_promise_of_one_release(self) -> None:
        granted = self.suggested_row(NARROWER, NEVER_KEPT)
        for release, name, contract in [
            ("0.9.0", "ask-2", NARROWER),
            ("0.10.0", "ask-1", NARROWER),
            ("0.10.0", "ask-2", NARROWER.replace("late", "late or long")),
        ]:
            with self.subTest(release=release, name=name):
                self.grant(release, name, granted)
                result = self.check(contract, self.suggested_row(contract, NEVER_KEPT))
                self.assertEqual(result.returncode, 1)
                self.assertIn("this text of ask-2 is not granted", result.stderr)

    def test_a_row_that_was_never_kept_names_the_last_two_releases(self) -> None:
        self.grant("0.10.0", "ask-2", self.suggested_row(NARROWER, NEVER_KEPT))
        for seen, code in [
            (" (0.2.0, 0.9.0, 0.10.0)", 0),
            ("", 1),
            (" ()", 1),
            (" (0.10.0)", 1),
            (" (0.2.0, 0.9.0)", 1),
            (" (0.9.0, 0.10.0, 0.11.0)", 1),
        ]:
            row = self.suggested_row(NARROWER, f"never kept{seen}")
            self.assertEqual(self.check(NARROWER, row).returncode, code, seen)

"""Scripts/rules/lint finds new files wherever they are."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UNUSED_IMPORT = "#!/usr/bin/env python3\nimport os\n"
WRONG_TYPE = '#!/usr/bin/env python3\ncount: int = "one"\n'
UNQUOTED = "#!/bin/sh\necho $1\n"


def lint(files, exempt="", program=ROOT / "Scripts/rules/lint", is_ci=True):
    with tempfile.TemporaryDirectory() as folder:
        for name, text in {**files, "Scripts/lib/lint-exempt": exempt}.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text)
        return subprocess.run([sys.executable, program, "--root", folder], capture_output=True, text=True,
                              env={**os.environ, "CI": "true" if is_ci else ""})


class LintTests(unittest.TestCase):
    def require_linters(self):
        if not (ROOT / ".build-tools/lint/bin").is_dir() or not shutil.which("shellcheck"):
            print("\nmissing: tests of Scripts/rules/lint: a linter is not installed; run Scripts/install-tools")
            self.skipTest("a linter is missing")

    def test_each_linter_fails_the_run(self):
        self.require_linters()
        cases = {"Tests/a.py": UNUSED_IMPORT, "Demos/deep/new-tool": WRONG_TYPE, ".ci/new": UNQUOTED, "a.sh": UNQUOTED}
        for name, text in cases.items():
            done = lint({name: text})
            self.assertEqual(done.returncode, 1, done)
            self.assertIn(name, done.stdout)

    def test_exempt_files_builds_and_the_types_of_tests_are_not_checked(self):
        self.require_linters()
        done = lint({"Scripts/old": UNQUOTED, ".build/a.sh": UNQUOTED, "Tests/a.py": WRONG_TYPE}, "Scripts/old\n")
        self.assertEqual(done.returncode, 0, done)

    def test_an_exemption_needs_its_file(self):
        self.assertEqual(lint({}, "Scripts/gone\n").returncode, 1)

    def test_a_missing_linter_is_reported_and_fails_only_in_ci(self):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "Scripts/rules").mkdir(parents=True)
            program = shutil.copy(ROOT / "Scripts/rules/lint", Path(folder, "Scripts/rules"))
            for is_ci, code in ((False, 0), (True, 3)):
                done = lint({"a.py": ""}, program=program, is_ci=is_ci)
                self.assertEqual(done.returncode, code, done)
                self.assertIn("missing: lint with mypy", done.stdout)

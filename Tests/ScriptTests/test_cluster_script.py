"""Scripts/cluster starts the program that it has built, which is the one that the README names."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Builds a program that prints its working directory and its arguments.
SWIFT = """#!/usr/bin/env bash
while (($#)); do
    case $1 in --scratch-path) folder=$2/debug ;; --product) product=$2 ;; esac
    shift
done
echo Building
mkdir -p "$folder"
echo '#!/bin/sh
printf "%s\\n" "$PWD" "$@"' >"$folder/$product"
chmod +x "$folder/$product"
exit "$BUILD_STATUS"
"""


class ClusterScriptTests(unittest.TestCase):
    def start(self, build_status):
        self.folder = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(ROOT / "Scripts", self.folder / "my copy/Scripts")
        (self.folder / "swift").write_text(SWIFT)
        (self.folder / "swift").chmod(0o755)
        environment = {**os.environ, "PATH": f"{self.folder}:{os.environ['PATH']}", "BUILD_STATUS": str(build_status)}
        return subprocess.run(["my copy/Scripts/cluster", "--data", "my data"], cwd=self.folder, env=environment,
                              capture_output=True, text=True)

    def test_the_cluster_gets_the_options_the_working_directory_and_the_output(self):
        done = self.start(build_status=0)
        self.assertEqual(done.stdout.splitlines(), [str(self.folder), "cluster", "--data", "my data"], done)
        [program] = set(re.findall(r"^(\S+) client -p", (ROOT / "README.md").read_text(), re.M))
        self.assertTrue((self.folder / "my copy" / program).is_file(), program)

    def test_a_failed_build_starts_nothing(self):
        done = self.start(build_status=1)
        self.assertEqual((done.returncode, done.stdout), (1, ""))

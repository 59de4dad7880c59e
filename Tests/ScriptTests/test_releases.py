"""Scripts/releases --record stores only a recording that passes the check. Fakes replace the parts with servers."""

import contextlib
import functools
import io
import runpy
import shutil
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

SCRIPTS = Path(__file__).resolve().parents[2] / "Scripts"
sys.path.insert(0, str(SCRIPTS / "lib"))
import cluster
import release_calls
import release_durable
import release_feeds
import release_jobs
import release_library
import release_lone
import release_routes
import release_store

DATA_PARTS = [release_jobs, release_store, release_library, release_durable, release_lone, release_feeds]
PARTS = [*DATA_PARTS, release_calls, release_routes]


class RecordTests(unittest.TestCase):
    def setUp(self) -> None:
        root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, root)
        self.releases = root / "Tests/Releases"
        (self.releases / "0.1.0").mkdir(parents=True)
        self.bad_file = ""
        self.verified: list[str] = []
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.stack.enter_context(mock.patch.multiple(cluster, ROOT=str(root), enter_empty_network=lambda: None))
        self.stack.enter_context(mock.patch("signal.signal"))
        for part in PARTS:
            files = release_jobs.FILES if part is release_jobs else {part.FILE}
            self.stack.enter_context(mock.patch.multiple(part, record=functools.partial(self.record, files),
                                                         verify=functools.partial(self.verify, part.FILE)))

    def record(self, files: set[str], draft: Path, *_: object) -> None:
        for name in files:
            (draft / name).write_text("bad" if name == self.bad_file else "good")

    def verify(self, name: str, release: Path, *_: object) -> list[str]:
        self.verified.append(name)
        if (release / name).read_text() != "good":
            raise cluster.CheckFailed(f"{name} is bad")
        return [name]

    def run_script(self, *words: str, code: int) -> str:
        output = io.StringIO()
        with mock.patch("sys.argv", ["releases", "--binary", sys.executable, "--programs", ".", *words]), \
                contextlib.redirect_stdout(output), contextlib.redirect_stderr(output), \
                self.assertRaises(SystemExit) as ending:
            runpy.run_path(str(SCRIPTS / "releases"), run_name="__main__")
        self.assertEqual(ending.exception.code, code, output.getvalue())
        return output.getvalue()

    def stored(self) -> list[str]:
        return sorted(str(path.relative_to(self.releases)) for path in self.releases.rglob("*"))

    def test_each_recorded_part_is_checked(self) -> None:
        for name, flags, parts in (("0.2.0", [], PARTS), ("format-8", ["--data-only"], DATA_PARTS),
                                   ("format-9", ["--jobs-only"], [release_jobs])):
            with self.subTest(name):
                self.verified.clear()
                self.run_script("--record", name, *flags, code=0)
                self.assertCountEqual(self.verified, [part.FILE for part in parts])
                self.assertLessEqual({f"{name}/{part.FILE}" for part in parts}, set(self.stored()))

    def test_a_bad_part_stores_nothing(self) -> None:
        for part in PARTS:
            with self.subTest(part.FILE):
                self.bad_file = part.FILE
                output = self.run_script("--record", "0.2.0", code=1)
                self.assertIn(f"{part.FILE} is bad", output)
                self.assertIn("nothing is stored", output)
                self.assertEqual(self.stored(), ["0.1.0"])

    def test_bad_jobs_are_not_added_to_a_folder(self) -> None:
        self.bad_file = release_jobs.FILE
        self.run_script("--record", "0.1.0", "--jobs-only", code=1)
        self.assertEqual(self.stored(), ["0.1.0"])

    def test_an_interrupted_copy_stores_nothing(self) -> None:
        def copy_one(_source: Path, target: Path, **_: object) -> None:
            is_first = self.stored() == before or self.stored() == sorted([*before, "0.2.0"])
            Path(target).write_text("part")
            if not is_first:
                raise KeyboardInterrupt

        (self.releases / "0.1.0/older").touch()
        before = self.stored()
        for words in (["0.2.0"], ["0.1.0", "--jobs-only"]):
            with self.subTest(words), mock.patch("shutil.copyfile", copy_one):
                self.run_script("--record", *words, code=130)
                self.assertEqual(self.stored(), before)

    def test_options_that_would_be_ignored_are_refused(self) -> None:
        for words in ([""], ["0.2.0", "--only", "0.1.0"], ["0.2.0", "--data-only", "--jobs-only"]):
            with self.subTest(words):
                self.run_script("--record", *words, code=2)
                self.assertEqual(self.stored(), ["0.1.0"])

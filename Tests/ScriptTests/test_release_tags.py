"""Scripts/tag-releases tags each release once, and moves no tag."""

import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
from platform_checks import ROOT, Failed, output
from release_builds import COMMITS
from release_tags import commit_of, tag_releases


@unittest.skipUnless(shutil.which("git"), "git is not installed")
class ReleaseTagTests(unittest.TestCase):
    def setUp(self) -> None:
        self.repository = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.repository)
        self.git("init")
        for message in ("first", "second"):
            self.git("commit", "--allow-empty", "--no-gpg-sign", "--message", message)

    def git(self, *words: str) -> str:
        return output(["git", "-c", "user.name=test", "-c", "user.email=test@example.invalid", *words], self.repository)

    def test_a_second_run_adds_only_new_releases(self) -> None:
        self.assertEqual(tag_releases(self.repository, {"0.1.0": "HEAD~"}), ["0.1.0"])
        self.assertEqual(tag_releases(self.repository, {"0.1.0": "HEAD~", "0.2.0": "HEAD"}), ["0.2.0"])
        self.assertEqual(commit_of(self.repository, "0.1.0"), self.git("rev-parse", "HEAD~").strip())

    def test_a_wrong_tag_or_a_missing_commit_creates_no_tag(self) -> None:
        self.git("tag", "--no-sign", "0.2.0", "HEAD~")
        for commit, reason in (("HEAD", "The tag 0.2.0 names"), ("0123abcd", "lacks commit 0123abcd")):
            with self.subTest(commit), self.assertRaisesRegex(Failed, reason):
                tag_releases(self.repository, {"0.1.0": "HEAD~", "0.2.0": commit})
        self.assertEqual(self.git("tag").split(), ["0.2.0"])

    def test_the_list_has_each_recorded_release(self) -> None:
        self.assertEqual({folder.name for folder in ROOT.glob("Tests/Releases/[0-9]*")}, set(COMMITS))

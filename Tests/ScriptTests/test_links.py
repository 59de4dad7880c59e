"""Scripts/rules/links finds broken links, and converts the others for DocC."""

import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "rules" / "links"
PAGE = "Sources/Manual/Actors/Page.md"
ONE = "Sources/Actors/One/One.docc/One.md"
TWO = "Sources/Raft/Two/Two.docc/Two.md"
INDEX = "Sources/Manual/README.md"
TOPICS_OF_ONE = "## Topics\n" + "".join(f"- [a](../../../Manual/{name}.md)\n"
                                        for name in ["README", "Actors/Page", "Actors/Jobs"])
FILES = {
    "README.md": "# Read me\n",
    ".build/Ignored.md": "[a](Missing.md)\n",
    ONE: f"# ``One``\n{TOPICS_OF_ONE}",
    TWO: "# ``Two``\n[a](../../../Manual/Actors/Jobs.md)\n## Topics\n- [a](../../../Manual/Raft/Log.md)\n",
    INDEX: f"# Manual\n[a](Actors/Page.md) [a](Actors/Jobs.md) [a](Raft/Log.md) [a](../../{ONE}) [a](../../{TWO})\n",
    "Sources/Actors/One/Job.swift": "struct Job { func run(times: Int) {} }",
    "Sources/Raft/Two/Log.swift": "struct Log {}",
    PAGE: "# Page\n",
    "Sources/Manual/Actors/Jobs.md": "# Jobs\n## A job's `key`\n## Limits\n## Limits\n```\n# comment\n```\n",
    "Sources/Manual/Actors/Resources/job.svg": "<svg/>",
    "Sources/Manual/Raft/Log.md": "# Log\n## From 0.3.0\n",
}


class LinkTests(unittest.TestCase):
    def run_on(self, text: str, page: str = PAGE) -> tuple[subprocess.CompletedProcess[str], Path]:
        """The script's result for a repository with this page, and the folder of the converted catalogues."""
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        root = Path(folder.name)
        for path, content in {**FILES, page: f"# Title\n{text}\n"}.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(content)
        site = root / ".site"
        return subprocess.run([SCRIPT, "--root", root, "--for-docc", site], capture_output=True, text=True), site

    def test_the_repository_passes(self) -> None:
        result = subprocess.run([SCRIPT], capture_output=True, text=True)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def test_each_error_is_reported_with_its_line(self) -> None:
        for text, reason in [
            ("[a](Missing.md)", "does not exist"),
            ('[`a`](Missing.md "title")', "does not exist"),
            ("![a](job.svg)", "does not exist"),
            ("[![a](job.svg)](Jobs.md)", "does not exist"),
            ('<img alt="a" src="job.svg">', "does not exist"),
            ("[a]: Missing.md", "does not exist"),
            ("[a](#limits)", "names no heading"),
            ("[a](Jobs.md#limits-2)", "names no heading"),
            ("[a](Jobs.md#comment)", "names no heading"),
            ("[a](Resources#limits)", "names no heading"),
            ("- <doc:Jobs>", "works only in DocC"),
            ("[a](doc:Jobs)", "works only in DocC"),
            ("[a](/documentation/two)", "is not a relative path"),
            ("[a]()", "is not a relative path"),
            ("[a](../../../../..)", "leads out of the repository"),
        ]:
            with self.subTest(text):
                result, site = self.run_on(text)
                self.assertEqual(result.returncode, 1)
                self.assertRegex(result.stdout, rf'\A{PAGE}:2: ".*" {reason}.*\n\Z')
                self.assertFalse(site.exists())

    def test_pages_outside_of_catalogues_are_checked(self) -> None:
        result, _ = self.run_on("```\ncode\n```\n<doc:Jobs>\n```\ncode\n```", page="Tests/README.md")
        self.assertIn("Tests/README.md:5:", result.stdout)

    def test_a_repeated_heading_has_a_numbered_anchor(self) -> None:
        result, _ = self.run_on("[a](Jobs.md#limits-1)")
        self.assertEqual(result.returncode, 0)

    def test_links_are_converted_for_docc(self) -> None:
        unchanged = "[a](https://example.org/a.md) `[Int]()` `<doc:Jobs>`\n```swift\nlet a = [Int](b)\n```"
        for text, expected in [
            ("- [the `Job`\ntype](Jobs.md)", "- [the `Job`\ntype](doc:Jobs)"),
            ("[a](Jobs.md#a-jobs-key), [b](#title)", "[a](doc:Jobs#A-jobs-key), [b](doc:Page#Title)"),
            ("## Topics\n- [Jobs](Jobs.md)", "## Topics\n- <doc:Jobs>"),
            ("![a](Resources/job.svg)", "![a](job.svg)"),
            (f"[a](../../../{TWO})", "[a](/documentation/two)"),
            ("[a](../Raft/Log.md#from-030)", "[a](/documentation/two/log#From-030)"),
            ("[a](../../../README.md#read-me)", "a (`README.md` in the repository)"),
            ("[a](../README.md)", "[a](doc:Manual)"),
            ("``Job/run(times:)``", "``Job/run(times:)``"),
            (unchanged, unchanged),
        ]:
            with self.subTest(text):
                result, site = self.run_on(text)
                self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
                self.assertEqual((site / "One.docc/Page.md").read_text(), f"# Title\n{expected}\n")
                self.assertEqual((site / "One.docc/Resources/job.svg").is_file(), "job.svg" in text)

    def test_exactly_one_module_lists_each_page(self) -> None:
        for text, page, count in [("", ONE, 0), (TOPICS_OF_ONE, TWO, 2)]:
            with self.subTest(count):
                result, _ = self.run_on(text, page=page)
                self.assertEqual(result.returncode, 1)
                self.assertIn(f"{PAGE}: {count} modules list this page", result.stdout)

    def test_the_index_links_to_each_page(self) -> None:
        result, _ = self.run_on("[a](Actors/Jobs.md)", page=INDEX)
        self.assertEqual(result.returncode, 1)
        for page in [PAGE, ONE]:
            self.assertIn(f"{page}: {INDEX} has no link to this page", result.stdout)

    def test_a_symbol_is_declared_in_the_area_of_its_page(self) -> None:
        for symbol in ["``Log``", "``Job/stop()``", "``Jo``"]:
            with self.subTest(symbol):
                result, _ = self.run_on(symbol)
                self.assertEqual((result.returncode, result.stdout), (1, f"{PAGE}: {symbol} is not declared in One\n"))

    def test_two_pages_of_a_module_need_different_names(self) -> None:
        result, _ = self.run_on("", page="Sources/Actors/One/One.docc/Jobs.md")
        self.assertIn("One has another page of this name", result.stdout)

"""Scripts/rules/examples finds examples that no test compiles."""

import re
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "rules" / "examples"
PAGE = "Sources/Manual/Actors/Page.md"
COPY = "Tests/Actors/Snippets.swift"
SOURCE = "Sources/Actors/One/Type.swift"
MARKER = f"// Examples of {PAGE}\n"
EXAMPLE = "# Page\n```swift\nlet a = 1\n\nrun(seeds: 5)  // twice\n```\n"
FILES = {PAGE: EXAMPLE, COPY: MARKER + "let a = 1\nrun(seeds: 5)  // twice\n"}


class ExampleTests(unittest.TestCase):
    def run_on(self, changes: dict[str, str]) -> subprocess.CompletedProcess[str]:
        with tempfile.TemporaryDirectory() as folder:
            for path, content in {**FILES, **changes}.items():
                Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
                Path(folder, path).write_text(content)
            return subprocess.run([SCRIPT, "--root", folder], capture_output=True, text=True)

    def expect(self, changes: dict[str, str], finding: str = "") -> None:
        result = self.run_on(changes)
        self.assertEqual(result.returncode, 1 if finding else 0, result.stdout + result.stderr)
        self.assertIn(finding, result.stdout)

    def test_the_repository_passes_and_its_examples_are_found(self) -> None:
        result = subprocess.run([SCRIPT], capture_output=True, text=True)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        in_pages, in_comments = map(int, re.findall(r"\d+", result.stdout))
        self.assertGreater(in_pages, 90)
        self.assertGreaterEqual(in_comments, 300)

    def test_a_copy_may_add_lines_indentation_private_and_example_seeds(self) -> None:
        self.expect({COPY: MARKER + "    private let a = 1\n    other()\n    run(seeds: exampleSeeds(5))  // twice\n"})

    def test_a_line_that_is_not_compiled_is_reported_with_its_number(self) -> None:
        for code, number in [
            ("let a = 2\nrun(seeds: 5)  // twice\n", 3),
            ("// let a = 1\nrun(seeds: 5)  // twice\n", 3),
            ("let a = 1\nrun(seeds: 5)  // once\n", 5),
            ("let a = 1\nrun(seeds: exampleSeeds(6))  // twice\n", 5),
            ("run(seeds: 5)  // twice\nlet a = 1\n", 5),
        ]:
            with self.subTest(code):
                self.expect({COPY: MARKER + code}, f"{PAGE}:{number}: missing or out of order in Snippets.swift")

    def test_a_repeated_line_must_be_repeated_in_the_copy(self) -> None:
        self.expect({PAGE: "```swift\nlet a = 1\nlet a = 1\n```\n"}, f"{PAGE}:3: missing")

    def test_one_file_has_the_whole_example(self) -> None:
        second = "Tests/Raft/More.swift"
        self.expect({COPY: MARKER + "let a = 1\n", second: MARKER + "run(seeds: 5)  // twice\n"}, f"{PAGE}:5: missing")
        self.expect({COPY: MARKER, second: FILES[COPY]})

    def test_only_a_file_of_the_package_that_names_the_page_counts(self) -> None:
        self.expect({COPY: FILES[COPY].replace(MARKER, "")}, f"{PAGE}: no test has its examples")
        self.expect({COPY: "", "Tests/Releases/Old.swift": FILES[COPY]}, f"{PAGE}: no test has its examples")
        self.expect({COPY: FILES[COPY].replace("Page.md", "*.md")})

    def test_each_kind_of_page_is_checked(self) -> None:
        for page in ["README.md", "Sources/Manual/New.md", "Sources/Actors/One/One.docc/One.md"]:
            with self.subTest(page):
                self.expect({page: EXAMPLE}, f"{page}: no test has its examples")

    def test_indented_and_unclosed_examples_are_checked(self) -> None:
        for block in ["- item\n  ```swift\n  other()\n  ```\n", "\n```swift\nother()\n"]:
            with self.subTest(block):
                self.expect({PAGE: EXAMPLE + block}, f"{PAGE}:9: missing")

    def test_a_file_must_name_a_page_with_examples(self) -> None:
        self.expect({"Tests/Old.swift": "// Examples of Gone.md\n"}, "Tests/Old.swift: Gone.md names no page")

    def test_the_lines_of_an_example_in_a_comment_must_be_adjacent(self) -> None:
        comment = {SOURCE: "/// Runs.\n///\n/// ```swift\n/// let b = 2\n///\n/// use(b)\n/// ```\nfunc run() {}\n"}
        self.expect({**comment, "Tests/Other.swift": "let b = 2\n\nuse(b)\n"})
        self.expect({**comment, "Tests/Other.swift": "let b = 2\nother()\nuse(b)\n"}, f"{SOURCE}:4: no test has")

    def test_only_one_comment_may_have_an_example(self) -> None:
        comment = "/// ```swift\n/// let a = 1\n/// ```\nfunc run() {}\n"
        other = "Sources/Raft/Two/Type.swift"
        indented = comment.replace("///", "    ///")
        self.expect({SOURCE: comment + comment}, f"{SOURCE}:6: repeats the example at {SOURCE}:2")
        self.expect({SOURCE: comment, other: indented}, f"{other}:2: repeats the example at {SOURCE}:2")

    def test_a_comment_may_quote_a_page_or_a_part_of_another_example(self) -> None:
        whole = "/// ```swift\n/// let a = 1\n/// run(seeds: 5)  // twice\n/// ```\nstruct A {}\n"
        self.expect({SOURCE: whole + "/// ```swift\n/// let a = 1\n/// ```\nfunc run() {}\n"})

    def test_code_that_must_not_compile_does_not_count(self) -> None:
        self.expect({SOURCE: "/// ```swift\n/// use(b)\n/// ```\n", "Tests/Mistakes/One.swift": "use(b)\n"},
                    f"{SOURCE}:2: no test has")

    def test_a_block_in_a_public_comment_must_name_its_language(self) -> None:
        for block in ["    ///     use(b)\n", "    /// ```\n    /// use(b)\n    /// ```\n"]:
            for outer, inner, finding in [
                ("extension A", "@discardableResult\n    public func run()", f"{SOURCE}:4: put this block"),
                ("public protocol A", "func run()", f"{SOURCE}:4: put this block"),
                ("public struct A", "func run()", ""),
            ]:
                with self.subTest(block=block, outer=outer):
                    self.expect({SOURCE: f"{outer} {{\n    /// Runs.\n    ///\n{block}    {inner}\n}}\n"}, finding)
        self.expect({SOURCE: "/// ```text\n/// a\n///\n///     b\n/// ```\npublic func run() {}\n"})

    def test_a_parameter_that_docc_ignores_is_reported(self) -> None:
        for items, number in [
            ("/// - Parameters:\n/// - a: one.\n", 2),
            ("/// - Parameters:\n///  - a: one.\n", 2),
            ("/// - Parameters:\n///   - a: one,\n///     or two.\n/// - b: three.\n", 4),
            ("/// - Parameters:\n///   - a is one.\n", 2),
            ("/// - Parameters:\n///   - a: one.\n///     - b: two.\n", 3),
            ("/// - Parameters a: one.\n", 1),
            ("/// - Parameter: a is one.\n", 1),
        ]:
            with self.subTest(items):
                self.expect({SOURCE: items}, f"{SOURCE}:{number}: DocC ignores this parameter")
        self.expect({SOURCE: "/// - Parameters:\n///   - a: one.\n/// - Throws: an error.\n///\n/// - b: prose.\n"})

    def test_a_folder_without_examples_is_an_error(self) -> None:
        self.assertEqual(self.run_on({PAGE: "# Page\n"}).returncode, 2)

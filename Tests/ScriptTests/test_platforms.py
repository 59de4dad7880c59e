"""Each check in Scripts/platforms passes on a tiny package, and fails with a planted error.

The tests that build with SwiftPM take minutes. CONCLAVE_PLATFORM_BUILDS=1 turns them on.
"""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "Scripts" / "lib"))
from debian_swift import matching_version
from platform_checks import Failed, Missing, write
from readme import Example, Readme

MANIFEST = """// swift-tools-version: 6.2
import PackageDescription
let package = Package(
    name: "conclave",
    platforms: [.macOS(.v15)],
    products: [.library(name: "Tiny", targets: ["Tiny"]), .executable(name: "conclave", targets: ["Main"])],
    targets: [
        .target(name: "Helper"),
        .target(name: "Tiny", dependencies: ["Helper"], swiftSettings: [.define("MAC", .when(platforms: [.macOS]))]),
        .executableTarget(name: "Main", dependencies: ["Tiny"]),
        .testTarget(name: "TinyTests", dependencies: ["Tiny"]),
    ]
)
"""
README = """```swift
// swift-tools-version: 6.2
import PackageDescription
let package = Package(
    name: "Hello",
    platforms: [.macOS(.v15)],
    dependencies: [.package(url: "URL", branch: "main")],
    targets: [.executableTarget(name: "Hello", dependencies: [.product(name: "Tiny", package: "conclave")])]
)
```
"""
LIBRARY = "Sources/Tiny/Tiny.swift"
HELPER = "Sources/Helper/Helper.c"
TESTS = "Tests/TinyTests/Tests.swift"
FILES = {
    "Package.swift": MANIFEST,
    "README.md": README,
    "Sources/Helper/include/Helper.h": "int one(void);\n",
    HELPER: "int one(void) { return 1; }\n",
    LIBRARY: "import Helper\npublic func two() -> Int32 { one() + 1 }\n",
    "Sources/Main/main.swift": "import Tiny\nprint(two())\n",
    TESTS: "import Foundation\nimport Testing\n"
           "@Test func child() async { await #expect(processExitsWith: .success) {} }\n",
}


class TinyPackage(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.package = Path(folder.name, "tiny")
        for name, text in FILES.items():
            write(self.package / name, text)

    def plant(self, name, text):
        write(self.package / name, FILES[name] + text)

    def expect(self, code, script, *words, **variables):
        done = subprocess.run([sys.executable, ROOT / "Scripts/platforms" / script, "--package", self.package, *words],
                              capture_output=True, text=True, env={**os.environ, **variables})
        if done.returncode == 3 and code != 3:
            print("\n" + done.stdout)
            self.skipTest("the check cannot run")
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout


class MacOSTests(TinyPackage):
    def test_changed_targets_compile_again_and_planted_errors_fail(self):
        self.assertIn("ok Main", self.expect(0, "macos", "Sources"))
        self.plant(LIBRARY, "#if MAC\nimport Darwin\nlet poll = epoll_create1(0)\n#endif\n")
        printed = self.expect(1, "macos", "Main")
        self.assertIn("cannot find 'epoll_create1'", printed)
        self.assertEqual(re.findall(r"^ok (\w+)", printed, re.M), ["Main"])
        self.plant(LIBRARY, "let pair: InlineArray<2, Int> = [1, 2]\n")
        self.plant(HELPER, "#include <sys/epoll.h>\n")
        printed = self.expect(1, "macos", "Tiny")
        self.assertIn("only available in macOS 26", printed)
        self.assertIn("FAILED: Helper, Tiny", printed)

    def test_a_readme_without_platforms_fails(self):
        write(self.package / "README.md", README.replace("platforms: [.macOS(.v15)],", ""))
        self.assertIn("requires macos 15", self.expect(1, "macos", "README.md"))


class ToolTests(TinyPackage):
    def test_no_check_passes_without_its_tools(self):
        self.plant("README.md", "```swift\nprint(1)\n```\n")
        for words in [["macos"], ["oldest-swift"], ["arm64", "TinyTests"], ["readme-examples"]]:
            self.assertRegex(self.expect(3, *words, PATH=str(self.package)), r"^(missing|skipped): .+: .+\n$")
        self.expect(3, "macos", "--zig", self.package)

    def test_a_newer_swift_does_not_count_as_the_oldest(self):
        self.assertEqual(matching_version("Swift version 6.2.3 (swift-6.2.3-RELEASE)", MANIFEST), "6.2.3")
        for banner in ["Swift version 6.3", "Swift version 6.20.1", ""]:
            self.assertRaises(Missing, matching_version, banner, MANIFEST)


class ReadmeTests(unittest.TestCase):
    def test_output_must_match_the_comments_in_order(self):
        example = Example(1, "print(a)  // 10\nprint(b)  // true 90, and true 80 in the next run\n")
        self.assertIsNone(example.first_unprinted("10\ntrue 90\n"))
        for printed in ["", "10\n", "1\ntrue 90\n", "100\ntrue 90\n", "10\ntrue\n", "true 90\n10\n", "10\n\ntrue 90\n"]:
            self.assertIsNotNone(example.first_unprinted(printed), printed)

    def test_a_print_without_a_comment_may_print_anything(self):
        example = Example(1, "print(a)\nprint(b)  // 2\n")
        self.assertIsNone(example.first_unprinted("x\ny\n2\n"))
        self.assertEqual(example.first_unprinted("x\n"), "2")

    def test_a_readme_needs_a_manifest(self):
        self.assertRaises(Failed, Readme, "```swift\nprint(1)\n```\n")


@unittest.skipUnless(os.environ.get("CONCLAVE_PLATFORM_BUILDS"), "CONCLAVE_PLATFORM_BUILDS=1 runs it")
class BuildTests(TinyPackage):
    def move_to_worktree(self):
        git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com"]
        for words in [["init"], ["add", "."], ["commit", "-m", "Start"], ["worktree", "add", "--detach", "../other"]]:
            subprocess.run([*git, *words], cwd=self.package, capture_output=True, check=True)
        self.package = self.package.with_name("other")

    def test_the_oldest_swift_fails_on_newer_code(self):
        self.move_to_worktree()
        self.expect(0, "oldest-swift")
        self.plant(TESTS, "let count: Swift::Int = 1\n")
        self.assertRegex(self.expect(1, "oldest-swift", "debug"), r"Tests.swift:4:\d+: error")
        self.plant(LIBRARY, '#if !DEBUG\n#error("planted")\n#endif\n')
        self.assertIn("error: planted", self.expect(1, "oldest-swift", "libraries"))

    def test_arm64_fails_on_a_wrong_result_a_crash_and_an_early_exit(self):
        self.plant(TESTS, """
            @Test func wrong() { #expect(MemoryLayout<stat>.size == 144) }  // The size on x86-64.
            @Test func crashes() { abort() }
            @Test func exits() { exit(0) }
        """)
        self.assertIn("1 passed", self.expect(0, "arm64", "TinyTests", "--suite", "child()"))
        for name, verdict in {"wrong()": "wrong() failed", "crashes()": "no result", "exits()": "no result"}.items():
            self.assertIn(verdict, self.expect(1, "arm64", "TinyTests", "--suite", name))

    def test_an_example_fails_with_wrong_output_a_compile_error_or_a_crash(self):
        self.move_to_worktree()
        lines = ["print(two())  // 2", "print(two())  // 3", "three()", "fatalError()"]
        self.plant("README.md", "".join(f"```swift\nimport Tiny\n{line}\n```\n" for line in lines))
        verdict = "FAILED: README.md:15 does not print '3'; README.md:19 does not build; README.md:23 ends with code"
        for words in [[], ["--oldest-swift"]]:
            self.assertIn(verdict, self.expect(1, "readme-examples", *words))

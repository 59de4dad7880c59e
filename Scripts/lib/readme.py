"""The manifest and the examples in a README."""

import re
from pathlib import Path
from typing import NamedTuple

from platform_checks import Failed


class Example(NamedTuple):
    line: int
    code: str

    def imports(self) -> list[str]:
        return re.findall(r"^import (\w+)", self.code, re.M)

    def first_unprinted(self, printed: str) -> str | None:
        """The first comment of a `print` line that the output does not have in its place.

        A comment may go on after its output, behind a comma, a colon or a semicolon. Other lines may appear only at
        the end, and in the place of a `print` without a comment.
        """
        lines = printed.splitlines()
        may_skip = False
        for call in re.finditer(r"^(?!\s*//).*?\bprint\(.*?(?:\s// (.*))?$", self.code, re.M):
            comment = call[1]
            if comment is not None:
                while may_skip and lines and not announces(comment, lines[0]):
                    lines.pop(0)
                if not lines or not announces(comment, lines.pop(0)):
                    return comment
            may_skip = comment is None
        return None


def announces(comment: str, line: str) -> bool:
    return re.match(re.escape(line) + r"($|[,:;] )", comment) is not None


class Readme:
    def __init__(self, text: str) -> None:
        blocks = [Example(text.count("\n", 0, block.start()) + 1, block[1])
                  for block in re.finditer(r"^```swift\n(.*?)^```", text, re.M | re.S)]
        manifests = [block for block in blocks if block.code.startswith("// swift-tools-version")]
        if len(manifests) != 1:
            raise Failed(f"README.md must have one manifest, and has {len(manifests)}")
        self._manifest = manifests[0].code
        self.examples = [block for block in blocks if block not in manifests]
        self.program = self._find(r'\.executableTarget\(\s*name: "([^"]+)"')
        self.package_name = self._find(r'\bpackage: "([^"]+)"')
        self.main_file = Path("Sources", self.program, "main.swift")

    def _find(self, pattern: str) -> str:
        found = re.search(pattern, self._manifest)
        if not found:
            raise Failed(f"the README's manifest has nothing that matches {pattern}")
        return found[1]

    def manifest_with_path(self, package: Path) -> str:
        return self._manifest.replace(self._find(r'(url: "URL"[^)]*)'),
                                      f'name: "{self.package_name}", path: "{package}"')

    def manifest_with_url(self, url: str, products: list[str]) -> str:
        dependencies = ", ".join(f'.product(name: "{name}", package: "{self.package_name}")' for name in products)
        manifest = self._manifest.replace(self._find(r"(\.product\([^)]*\))"), dependencies)
        return manifest.replace(self._find(r'(url: "URL")'), f'url: "{url}"')

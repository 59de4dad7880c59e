"""Finds what a release offered to Swift programs and this checkout does not."""

import re
from collections.abc import Iterator
from pathlib import Path


def exports(root: Path, module: str) -> list[str]:
    """The lines by which a module offers other modules, or some of their types."""
    [folder] = root.glob(f"Sources/*/{module}")
    texts = (file.read_text() for file in folder.rglob("*.swift"))
    return [line for text in texts for line in text.splitlines() if line.startswith("@_exported ")]


def products(root: Path) -> list[str]:
    """One line for each executable product, and for each module of a library product."""
    found = re.findall(r'\.(library|executable)\(\s*name: "(.+?)",\s*targets: \[(.*?)\]',
                       (root / "Package.swift").read_text(), re.DOTALL)
    lines = [f"executable {name}" for kind, name, _ in found if kind == "executable"]
    lines += [f"library {name}: {module}" for kind, name, targets in found if kind == "library"
              for module in re.findall(r'"(\w+)"', targets)]
    return sorted(lines)


def offered(lists: dict[str, list[str]], name: str) -> set[str]:
    """A list, with the lists of all modules that it exports whole."""
    lines = set(lists.get(name, []))
    for line in lists.get(name, []):
        if whole := re.fullmatch(r"@_exported public import (\w+)", line):
            lines |= offered(lists, whole[1])
    return lines


def without_metatypes(line: str) -> str:
    """Every type is a SendableMetatype. The requirement refuses only a conformance that is isolated to an actor.

    The compiler also stops printing it where another requirement implies it.
    """
    return re.sub(r", (\w+ : )?SendableMetatype\b", "", line)


def losses(root: Path, lists: dict[str, list[str]]) -> Iterator[str]:
    """Each line of a release's lists that is not offered under the same name now."""
    for file in sorted(root.glob("Tests/Releases/*/API/*.txt")):
        present = offered(lists, file.stem)
        # A function that gains this attribute takes all calls that it took before.
        present |= {line.replace("@discardableResult ", "") for line in present}
        # A stored property may become a computed one.
        present |= {line.removesuffix(" { get set }") for line in present}
        # Only a subclass can tell these initializers apart, and programs can subclass only an open class.
        if not any("open class " in line for line in present):
            present |= {line.replace(": convenience init", ": init") for line in present}
            present |= {line.replace(": init", ": convenience init") for line in present}
        present = {without_metatypes(line) for line in present}
        for line in file.read_text().splitlines():
            if without_metatypes(line) not in present:
                yield f"{file.relative_to(root)}: gone: {line}"

"""Finds what a release offered to Swift programs and this checkout does not."""

import re
from collections.abc import Iterator
from pathlib import Path

# Release 0.7.0 made ActorBehavior a SendableMetatype: see its section in CHANGELOG.md. The compiler no longer prints
# the requirement for the other three declarations, because ActorBehavior implies it.
METATYPE_GAINED = "ActorBehavior: protocol ActorBehavior : BehaviorRuntime"
METATYPE_IMPLIED = ("AsyncBehavior: protocol ", "ConnectionBehavior: protocol ",
                    "ActorCluster: func singleton<Instance>(")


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


def with_metatype_change(line: str) -> str:
    """A released line as it reads since 0.7.0. Any other new SendableMetatype refuses programs, and so is a loss."""
    if line == METATYPE_GAINED:
        return f"{line}, SendableMetatype"
    return re.sub(r", (Instance : )?SendableMetatype\b", "", line) if line.startswith(METATYPE_IMPLIED) else line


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
        for line in file.read_text().splitlines():
            if line not in present and with_metatype_change(line) not in present:
                yield f"{file.relative_to(root)}: gone: {line}"

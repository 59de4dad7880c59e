"""The products and exports of a checkout, which its symbol graphs lack."""

import re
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

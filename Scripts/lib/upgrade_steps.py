"""Finds what breaks a program of the last release without an upgrade step in the changelog."""

import re
from collections.abc import Iterator
from pathlib import Path

# The types around a declaration, and its own name. A product or a module is around what it offers.
Name = tuple[str, ...]
# The argument labels of each overload.
Declarations = dict[Name, list[set[str]]]

WORD = re.compile(r"[A-Za-z_]\w*")
FENCED = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
SPAN = re.compile(r"(`+)(.+?)\1", re.DOTALL)
UNRELEASED = re.compile(r"^## Unreleased$(.*?)(?=^## |\Z)", re.MULTILINE | re.DOTALL)
STEPS = re.compile(r"^### Before you upgrade[^\n]*(.*?)(?=^### |\Z)", re.MULTILINE | re.DOTALL)
# A paragraph, a list item or a table row. A block of code belongs to the text before it.
STEP_START = re.compile(r"\n\n(?! *```)|\n(?=[-|] |\d+\. )")
TYPE = re.compile(r"\b(?:struct|class|enum|protocol|actor|typealias|associatedtype) (?!func |var )(\w+)")
MEMBER = re.compile(r"\b(?:(?:func|var|let|case|macro) `?(\w+)|(init|subscript)\b)")
LABEL = re.compile(r"[(,] ?`?([A-Za-z]\w*)`?(?: \w+)?: ")
CONFORMANCE = re.compile(r"^([\w.]+): is (\w+)$", re.MULTILINE)
# A program calls these without their names.
UNNAMED = {"init", "subscript", "callAsFunction"}


def code_in(text: str) -> str:
    """The Swift examples without their comments, and all that is in code font."""
    examples = [re.sub(r"(^|\s)//.*", "", code) for language, code in FENCED.findall(text) if language == "swift"]
    return "\n".join([*examples, *(code for _, code in SPAN.findall(FENCED.sub("", text)))])


def read_steps(changelog: str) -> list[set[str]]:
    """For each upgrade step of the next release, the words of its code."""
    parts = [part for unreleased in UNRELEASED.findall(changelog) for part in STEPS.findall(unreleased)]
    # An empty line within a block of code does not end a step.
    parts = [FENCED.sub(lambda block: re.sub(r"\n+", "\n", block[0]), part) for part in parts]
    return [set(WORD.findall(code_in(step))) for part in parts for step in STEP_START.split(part)]


def declared_name(line: str) -> Name | None:
    """None for a conformance, an operator or an executable."""
    owner, _, text = line.partition(": ")
    if line.startswith("library "):
        return (owner.removeprefix("library "), text)
    path = tuple(owner.partition("(")[0].split("."))
    head = text.partition(" where ")[0]
    found = [match for match in (TYPE.search(head), MEMBER.search(head)) if match]
    if not found:
        return None
    first = min(found, key=lambda match: match.start())
    name = first[1] or first[2]
    # At the top level, a declaration is listed under its own name.
    return path if path == (name,) else (*path, name)


def read_declarations(root: Path) -> Declarations:
    declarations: Declarations = {}
    for file in sorted(root.glob("Tests/API/*.txt")):
        for line in file.read_text().splitlines():
            is_export = line.startswith("@_exported ")
            if name := (file.stem, WORD.findall(line)[-1]) if is_export else declared_name(line):
                declarations.setdefault(name, []).append(set(LABEL.findall(line.partition(": ")[2])))
    return declarations


def with_inherited(declarations: Declarations, root: Path) -> Declarations:
    """Adds to each type the members of its protocols. The lists name indirect conformances too."""
    conforming: dict[Name, list[Name]] = {}
    for file in sorted(root.glob("Tests/API/*.txt")):
        for owner, protocol in CONFORMANCE.findall(file.read_text()):
            conforming.setdefault((protocol,), []).append(tuple(owner.split(".")))
    offered = dict(declarations)
    for name, overloads in declarations.items():
        for path in conforming.get(name[:-1], []):
            inherited = (*path, name[-1])
            offered[inherited] = offered.get(inherited, []) + overloads
    return offered


def written(name: Name) -> Name:
    """The part of a name that a program writes."""
    return name[:-1] if name[-1] in UNNAMED else name


def lost_names(release: Path, checkout: Path) -> Iterator[Name]:
    """Each name and label that the release's manual shows, and the checkout lacks. A lost type stands for its members.

    The manual shows a name if its code has that word, for whichever type. So this errs towards reporting too much.
    """
    pages = [release / "README.md", *release.glob("Sources/Manual/**/*.md")]
    code = "\n".join(code_in(page.read_text("utf-8")) for page in pages)
    words, labels = set(WORD.findall(code)), set(re.findall(r"(\w+):", code))
    old, new = read_declarations(release), with_inherited(read_declarations(checkout), checkout)
    for name, overloads in old.items():
        if written(name)[-1] not in words:
            continue
        if name not in new:
            yield next(name[:end] for end in range(1, len(name) + 1) if name[:end] in old and name[:end] not in new)
            continue
        for shown in (overload & labels for overload in overloads):
            # One overload must still take all of these labels.
            for label in min((sorted(shown - present) for present in new[name]), key=len):
                yield (*written(name), label)


def unexplained_names(release: Path, checkout: Path, steps: list[set[str]]) -> Iterator[str]:
    for name in sorted(set(lost_names(release, checkout))):
        needed = written(name)[-2:]
        if not any(step.issuperset(needed) for step in steps):
            yield f"{'.'.join(name)} is gone, and no upgrade step has {' and '.join(f'`{word}`' for word in needed)}"


def unexplained_hunks(patch: str, steps: list[set[str]]) -> Iterator[str]:
    """A hunk may drop only words that the steps have, and must drop or add one of them."""
    named = {word for step in steps for word in step}
    for part in re.split(r"^--- .*\n\+\+\+ ", patch, flags=re.MULTILINE)[1:]:
        file, *hunks = part.split("\n@@ ")
        for hunk in hunks:
            before, after = (set(WORD.findall("\n".join(line for line in hunk.splitlines()[1:] if line[:1] == sign)))
                             for sign in "-+")
            place = f"the patch of {file.removeprefix('b/')} at {hunk.split()[0].lstrip('-')}"
            if dropped := sorted(before - after - named):
                yield f"{place} drops words that no upgrade step has: {', '.join(dropped)}"
            elif named.isdisjoint(before ^ after):
                yield f"{place} changes no word of an upgrade step"

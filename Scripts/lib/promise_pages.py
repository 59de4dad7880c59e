"""Reads the promises of the contract from the manual, for Scripts/contract."""

import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

MANUAL = Path("Sources/Manual")
REFERENCE = MANUAL / "Reference"
INDEX = REFERENCE / "Contract.md"
IDENTIFIER = r"[a-z]+-\d+"
PROMISE = re.compile(rf"^\*\*({IDENTIFIER})\*\* ", re.MULTILINE)
DEFINITION = re.compile(r"An? (\*\w+\*) ")
PART = re.compile(r"^## Promises$(.*?)(?=^## |\Z)", re.MULTILINE | re.DOTALL)
HEADING = re.compile(r"### .*")


class Entry(NamedTuple):
    """A promise or a definition, with its lists."""

    page: Path
    # An identifier, or a term between asterisks.
    name: str
    text: str


class Contract(NamedTuple):
    entries: list[Entry]
    faults: list[str]

    def identifiers(self) -> list[str]:
        return [entry.name for entry in self.entries if re.fullmatch(IDENTIFIER, entry.name)]


def read_part(page: Path, part: str, contract: Contract) -> None:
    """Each paragraph is a heading, a promise, a definition, or a list that belongs to the entry before it."""
    takes_list = False
    for paragraph in filter(None, (text.strip("\n") for text in part.split("\n\n"))):
        if inner := PROMISE.search(paragraph, 1):
            contract.faults.append(f"{page}: {inner[1]} does not begin a paragraph. Put an empty line before it.")
        if HEADING.fullmatch(paragraph):
            takes_list = False
        elif start := PROMISE.match(paragraph) or DEFINITION.match(paragraph):
            contract.entries.append(Entry(page, start[1], paragraph.removeprefix(f"**{start[1]}**")))
            takes_list = True
        elif takes_list and paragraph.startswith("- "):
            entry = contract.entries.pop()
            contract.entries.append(entry._replace(text=f"{entry.text}\n\n{paragraph}"))
        else:
            contract.faults.append(f'{page}: "{paragraph[:40]}" does not begin with an identifier')


def index_faults(index: str) -> Iterator[str]:
    """Only the overview may qualify the promises."""
    for line in index.splitlines()[1:]:
        if line and not line.startswith("|"):
            yield f'{INDEX}: "{line[:40]}" follows the overview, where only the table of pages may stand'


def duplicate_faults(entries: list[Entry]) -> Iterator[str]:
    for name, count in Counter(entry.name for entry in entries).items():
        if count > 1:
            pages = sorted({str(entry.page) for entry in entries if entry.name == name})
            yield f"{' and '.join(pages)}: {count} promises are called {name}"


def read_contract(root: Path) -> Contract:
    index = (root / INDEX).read_text("utf-8").partition("\n### ")[2]
    contract = Contract([], list(index_faults(index)))
    for file in sorted((root / MANUAL).rglob("*.md")):
        page = file.relative_to(root)
        text = file.read_text("utf-8")
        if page.parent == REFERENCE:
            for part in PART.findall(text):
                read_part(page, part, contract)
            text = PART.sub("", text)
        contract.faults.extend(f'{page}: {name} is not under "## Promises" on a page of {REFERENCE}'
                               for name in PROMISE.findall(text))
    if not contract.identifiers():
        contract.faults.append(f"{REFERENCE} has no promises")
    contract.faults.extend(duplicate_faults(contract.entries))
    return contract

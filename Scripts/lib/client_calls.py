"""Judges the calls of Scripts/scenarios/real-clients.

Each call appends different words to a key of its own. So the key's value shows how often each command was applied.
"""

import collections
from collections.abc import Iterable, Sequence
from typing import NamedTuple


class Shape(NamedTuple):
    name: str
    form: str
    words: list[str]


def numbers(count: int) -> list[str]:
    return [str(number) for number in range(count)]


SHAPES = [
    Shape("single command", "single", numbers(1)),
    Shape("pipeline", "pipeline", numbers(5)),
    # More than 12 kB. The store runs the writes after a read as a new request.
    Shape("long pipeline", "pipeline", ["read" if number % 80 == 0 else str(number) for number in range(240)]),
    Shape("transaction", "transaction", numbers(3)),
]


class Call(NamedTuple):
    library: str
    shape: Shape
    server: int
    key: str
    began: float
    ended: float
    # For each word, "+" if the library has reported success, and otherwise "-".
    marks: str
    error: str

    @property
    def has_succeeded(self) -> bool:
        return "-" not in self.marks


class Fault(NamedTuple):
    name: str
    # The server whose clients must notice it.
    server: int
    began: float
    ended: float


def violation(call: Call, value: str) -> str | None:
    """What is wrong if the call's key ends with this value. A command that has failed may be applied once."""
    applied = collections.Counter(value.split())
    writes = {word: mark for word, mark in zip(call.shape.words, call.marks, strict=True) if word != "read"}
    if not applied.keys() <= writes.keys():
        return "has a value that it did not write"
    if any(mark == "+" and not applied[word] for word, mark in writes.items()):
        return "is lost"
    if any(count > 1 for count in applied.values()):
        return "is applied twice"
    if call.shape.form == "transaction" and 0 < len(applied) < len(writes):
        return "is applied in part"
    return None


def gaps(libraries: Iterable[str], calls: Sequence[Call], faults: Sequence[Fault]) -> list[str]:
    """What a run has not tested. Each library must succeed, fail and meet each fault, with each shape of call."""
    found = [] if faults else ["there was no fault"]
    for library in libraries:
        for shape in SHAPES:
            who = f"{library}'s {shape.name}"
            own = [call for call in calls if call.library == library and call.shape == shape]
            if not any(call.has_succeeded for call in own):
                found.append(f"{who} has never succeeded")
            if all(call.has_succeeded for call in own):
                found.append(f"{who} has never failed")
            found += [f"{who} has not met {fault.name}" for fault in faults if not any(
                call.server == fault.server and call.began < fault.ended and call.ended > fault.began for call in own)]
    return found

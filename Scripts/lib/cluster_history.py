"""Reads the journals of Tests/Programs/ClusterLoad, and checks what its callers saw. Times are nanoseconds."""

import bisect
import itertools
import json
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from cluster import check, say

SECOND = 1_000_000_000


class Grant(NamedTuple):
    """A call that returned a fencing token, which an actor on the server `owner` had."""

    returned: int
    invoked: int
    token: int
    owner: int


class Pause(NamedTuple):
    server: int
    start: int
    end: int


@dataclass
class Call:
    """A call to an account, in the terms of `conclave check`."""

    key: str
    call: str
    invoked: int
    returned: int | None = None
    answer: str | None = None


@dataclass
class History:
    starts: list[tuple[int, int]] = field(default_factory=list)
    """The time and the token of each instance of the singleton."""
    grants: dict[str, list[Grant]] = field(default_factory=lambda: {"singleton": [], "name": []})
    calls: list[Call] = field(default_factory=list)
    answers: dict[tuple[int, str], list[int]] = field(default_factory=lambda: defaultdict(list))
    """When the callers on a server had an answer from "singleton" or from an account."""

    def read(self, server: int, lines: Iterable[str]) -> None:
        payments: dict[str, Call] = {}
        for line in lines:
            stamp, event, *words = line.split()
            time = int(stamp)
            if event == "started":
                self.starts.append((time, int(words[0])))
            elif event in self.grants:
                self.grants[event].append(Grant(time, *map(int, words)))
                self.answers[server, event].append(time)
            elif event == "pay":
                payments[words[0]] = Call(words[1], f"add {words[2]}", time)
                self.calls.append(payments[words[0]])
            else:
                if event == "read":
                    self.calls.append(Call(words[1], "read", int(words[0])))
                call = self.calls[-1] if event == "read" else payments.pop(words[0])
                call.returned, call.answer = time, words[2]
                self.answers[server, call.key].append(time)

    def check_tokens(self, pauses: Sequence[Pause]) -> None:
        """No call returns a lower token than one that was in use before the call.

        A paused process may act after its lease, so its instance may answer in the first second after the pause.
        """
        for (_, old), (_, new) in itertools.pairwise(sorted(self.starts)):
            check(old < new, f"the singleton started with the token {new} after {old}")
        names = [grant.token for grant in self.grants["name"]]
        check(len(set(names)) == len(names), "two registrations of the name had the same token")
        for kind, grants in self.grants.items():
            seen = sorted([(grant.returned, grant.token) for grant in grants] + self.starts * (kind == "singleton"))
            highest = [0, *itertools.accumulate((token for _, token in seen), max)]
            for grant in grants:
                known = highest[bisect.bisect_left(seen, (grant.invoked, 0))]
                is_excused = kind == "singleton" and any(
                    pause.server == grant.owner and pause.start <= grant.returned <= pause.end + SECOND
                    for pause in pauses)
                check(grant.token >= known or is_excused, f"a {kind}'s token went backwards from {known}: {grant}")

    def outage(self, servers: Iterable[int], targets: Sequence[str], start: int, end: int) -> float:
        """The most seconds between `start` and `end` that one of the servers had no answer from one of the targets."""
        longest = 0
        for times in (self.answers[pair] for pair in itertools.product(servers, targets)):
            within = [start, *times[bisect.bisect(times, start):bisect.bisect(times, end)], end]
            longest = max(longest, *(later - earlier for earlier, later in itertools.pairwise(within)))
        return longest / SECOND

    def for_checker(self) -> Iterator[str]:
        yield '{"conclave-history":1,"model":"counter"}\n'
        for client, call in enumerate(sorted(self.calls, key=lambda call: call.invoked)):
            yield json.dumps({"client": client, **vars(call)}) + "\n"


def read_journals(folder: Path, servers: Iterable[int]) -> History:
    history = History()
    for number in servers:
        with (folder / f"server-{number}.journal").open() as lines:
            history.read(number, lines)
    return history


def check_bank(audit: dict[str, float], history: History, binary: str, file: Path) -> None:
    say(", ".join(f"{name} {count:.0f}" for name, count in sorted(audit.items())))
    check(audit["sends"] > 0, "no transfer succeeded")
    check(not any(count for name, count in audit.items() if name not in ("sends", "timers")),
          "money, sends or timers were lost or repeated")
    with file.open("w") as output:
        output.writelines(history.for_checker())
    done = subprocess.run([binary, "check", file], capture_output=True, text=True)
    check(done.returncode == 0, f"conclave check ends with code {done.returncode}: {done.stdout}{done.stderr}")
    say(done.stdout.strip())

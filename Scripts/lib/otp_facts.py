"""Reads the log of a step into facts, which do not depend on the order of unrelated entries."""

from dataclasses import dataclass
from typing import Any

from otp_scenarios import Scenario

STATE = ("alive", "starts")
ORDERS = ("order", "tree order")
# The most important first.
KINDS = (*STATE, "reference", "mail", "reasons", "times", "exit", "down", *ORDERS)

# A kind of fact, and the node that it is about.
Key = tuple[str, str]


@dataclass(frozen=True)
class Step:
    # In the order of KINDS. Earlier steps have matched, so "alive" has only the change, and whether a worker answers.
    facts: dict[Key, Any]
    # The facts that later steps depend on. An exit or a DOWN also ends its link or monitor.
    state: list[dict[str, Any]]
    # Only OTP logs these: the workers that had ended when another linked to them.
    missed: set[str]

    def __getitem__(self, key: Key) -> Any:
        return self.facts[key]


def read_step(scenario: Scenario, text: str) -> Step:
    parents = {node.name: node.parent for node in scenario.nodes}
    entries: dict[str, list[tuple[str, ...]]] = {name: [] for name in parents}
    times: dict[str, list[int]] = {name: [] for name in parents}
    orders: dict[str, list[str]] = {name: [] for name in parents}
    mail: dict[str, list[int]] = {name: [] for name in parents}
    tree_order: list[str] = []
    signals: dict[Key, list[tuple[str, ...]]] = {}
    missed, second = set(), 0
    for entry in filter(None, text.split(",")):
        if entry.startswith("@"):
            second = int(entry[1:])
            continue
        name, *words = entry.split()
        if words == ["handled"]:
            mail[name].append(second)
            continue
        entries[name].append(tuple(words))
        if words[0] == "missed":
            missed.add(words[1])
        elif words[0] in ("exit", "down"):
            signals.setdefault((words[0], name), []).append(tuple(words[1:]))
        # A supervisor that cannot start logs that before its children stop in Conclave, and after them in OTP.
        elif words[0] in ("start", "ready", "end") and words[-1] != "unstarted":
            times[name].append(second)
            if words[0] != "ready" and not parents[name].startswith("d"):
                orders.setdefault(parents[name], []).append(f"{name} {words[0]}")
                tree_order.append(f"{name} {words[0]}")
    facts: dict[str, dict[str, Any]] = {kind: {} for kind in KINDS}
    for name, own in entries.items():
        reasons = tuple(words[1] for words in own if words[0] == "end")
        facts["alive"][name] = (own.count(("start",)) - len(reasons), own.count(("answers",)))
        facts["starts"][name] = own.count(("start",))
        # Only Conclave logs this: a running child has got a new reference, although its supervisor kept running.
        is_renewed = ("renewed",) in own and own[0][0] == "end"
        facts["reference"][name] = is_renewed and ("start",) not in entries.get(parents[name], [])
        facts["mail"][name] = tuple(mail[name])
        facts["reasons"][name] = reasons
        facts["times"][name] = tuple(times[name])
        facts["exit"][name] = tuple(sorted(signals["exit", name])) if ("exit", name) in signals else ()
        facts["down"][name] = tuple(sorted(signals["down", name])) if ("down", name) in signals else ()
        facts["order"][name] = tuple(orders[name])
    facts["tree order"][scenario.nodes[0].name] = tuple(tree_order)
    keyed = {(kind, name): value for kind in KINDS for name, value in facts[kind].items()}
    return Step(keyed, [facts[kind] for kind in (*STATE, "exit", "down")], missed)


class Reader:
    """Reads the logs of one scenario. Most steps occur in many logs, and are read once."""

    def __init__(self, scenario: Scenario) -> None:
        self.scenario = scenario
        self.known: dict[str, Step] = {}

    def steps(self, log: str) -> list[Step]:
        texts = log.split("|")
        for text in texts:
            if text not in self.known:
                self.known[text] = read_step(self.scenario, text)
        return [self.known[text] for text in texts]

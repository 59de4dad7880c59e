"""The intended differences from OTP that excuse a fact.

Each intended difference has one name, and one row in Sources/Manual/Reference/FromOTP.md. Most need no excuse: an
interpreter translates them, or the drawing avoids them, and a comment there has the name.
"""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import takewhile

from otp_facts import ORDERS, Step
from otp_scenarios import Event, Node, Scenario


@dataclass(frozen=True)
class Mismatch:
    """A fact of Conclave's step that none of OTP's steps has."""

    scenario: Scenario
    event: Event
    kind: str
    subject: Node
    own: Step
    theirs: list[Step]

    def is_worse(self) -> bool:
        """Whether Conclave has lost the actor, or has started it more often."""
        key = (self.kind, self.subject.name)
        if self.kind == "alive":
            return all(self.own[key] < other[key] for other in self.theirs)
        return self.kind == "starts" and all(self.own[key] > other[key] for other in self.theirs)

    def has_fewer_starts(self, name: str) -> bool:
        return all(self.own["starts", name] < other["starts", name] for other in self.theirs)


def has_finished(found: Mismatch) -> bool:
    """The child was told to end, was ignored, or has ended before each sibling that restarts its group."""
    child = found.subject
    if found.kind != "reference":
        return False
    if target(found.event) == child.name or "i" in child.settings.get("starts", ""):
        return True
    order = found.own["order", child.parent]
    earlier = [found.scenario.node(entry.split()[0]) for entry in order[:order.index(f"{child.name} end")]]
    return not any(restarts_by_itself(found, sibling) for sibling in earlier)


def target(event: Event) -> str | None:
    """The node that the event starts or ends."""
    return event[1] if event and event[0] not in ("link", "unlink", "monitor") else None


def restarts_by_itself(found: Mismatch, child: Node) -> bool:
    restart = child.settings.get("restart", "permanent")
    if restart == "temporary" or found.event[:2] == ("remove", child.name):
        return False
    return restart == "permanent" or bool(set(found.own["reasons", child.name]) - {"normal", "shutdown"})


def awaits_restart(found: Mismatch) -> bool:
    """In OTP, a link has missed an actor that ended in this step. Waiting for it must not cost actors or restarts."""
    has_missed = any(other["reasons", name] for other in found.theirs for name in other.missed)
    return has_missed and found.kind != "reference" and not found.is_worse()


def kills_one_by_one(found: Mismatch) -> bool:
    """A supervisor was killed. That changes the order, and through a link also what happens before the end."""
    killed = {name for node in found.scenario.nodes if node.kind != "worker"
              and "killed" in found.own["reasons", node.name] for name in found.scenario.subtree(node.name)}
    if killed and found.kind in ORDERS:
        return True
    return found.kind not in ("alive", "reference") and bool(killed & found.scenario.linked())


def overtakes_exit(found: Mismatch) -> bool:
    """A linked exit has ended a worker at once in OTP. Here that worker ended later, or its supervisor killed it."""
    if found.kind == "tree order":
        late = {f"{name} end" for name in found.scenario.linked() if "shutdown" in found.own["reasons", name]}
        orders = [[entry for entry in step[found.kind, found.subject.name] if entry not in late]
                  for step in (found.own, *found.theirs)]
        return orders[0] in orders[1:]
    if found.kind not in ("reasons", "exit", "down"):
        return False
    for name in found.scenario.linked():
        own = found.own["reasons", name]
        if own and all(own != other["reasons", name] for other in found.theirs):
            is_brutal = found.scenario.node(name).settings.get("shutdown") == "kill"
            if is_brutal and "killed" in own:
                return True
    return False


def overtakes_stop(found: Mismatch) -> bool:
    """Linked children of a dynamic supervisor stop together, and the failure of one has overtaken the other's stop."""
    links = found.scenario.pairs("link")
    partners = [found.scenario.node(one) for pair in links for one, other in (pair, pair[::-1])
                if other == found.subject.name]
    has_failed = any(one.parent == found.subject.parent and "failed" in found.own["reasons", one.name]
                     for one in partners)
    key = ("reasons", found.subject.name)
    return (found.kind == "reasons" and found.subject.parent.startswith("d") and has_failed
            and found.own[key] == ("failed",) and all(other[key] == ("shutdown",) for other in found.theirs))


def interrupts_restart(found: Mismatch) -> bool:
    """Through a link, a supervisor was stopped during its group's restart, and has started fewer children."""
    scenario = found.scenario
    for group in scenario.nodes:
        members = scenario.subtree(group.name)
        is_group = group.settings.get("strategy", "one_for_one") != "one_for_one"
        if not (is_group and "shutdown" in found.own["reasons", group.name] and members & scenario.linked()):
            continue
        if found.kind == "alive" or found.is_worse():
            # A start fails by its number, so one start less moves that failure to the supervisor's next incarnation.
            own, *theirs = (starts_before_end(scenario, step, group.name) for step in (found.own, *found.theirs))
            if own < min(theirs) and any("starts" in scenario.node(name).settings for name in members):
                return True
        elif found.kind != "reference" and any(map(found.has_fewer_starts, members)):
            return True
    return False


def starts_before_end(scenario: Scenario, step: Step, supervisor: str) -> int:
    starts = {f"{name} start" for name in scenario.subtree(supervisor)}
    order = takewhile(lambda entry: entry != f"{supervisor} end", step["tree order", scenario.nodes[0].name])
    return sum(entry in starts for entry in order)


def ends_later(found: Mismatch) -> bool:
    """A new monitor has reached a linked worker in its `stopping` hook, and got the true reason for `noproc`."""
    if found.kind != "down":
        return False
    key = ("down", found.subject.name)
    linked = found.scenario.linked()
    missed = tuple((name, "noproc" if name in linked and reason in found.own["reasons", name] else reason)
                   for name, reason in found.own[key])
    return any(missed == other[key] for other in found.theirs)


EXCUSES: dict[str, Callable[[Mismatch], bool]] = {
    "FINISHED_CHILD_GETS_NEW_REFERENCE": has_finished,
    "LINK_AWAITS_RESTART": awaits_restart,
    "KILL_TAKES_DESCENDANTS": kills_one_by_one,
    "EXIT_WAITS_IN_MAILBOX": overtakes_exit,
    "FAILURE_OVERTAKES_STOP": overtakes_stop,
    "STOP_INTERRUPTS_GROUP_RESTART": interrupts_restart,
    "STOPPING_ALWAYS_RUNS": ends_later,
}


def excuse(found: Mismatch) -> str | None:
    return next((name for name, applies in EXCUSES.items() if applies(found)), None)

"""Decides whether Conclave's runs of a scenario agree with OTP's.

OTP has races too, so it runs a scenario several times. Each fact of a step must occur in one of the runs of OTP that
have matched Conclave so far, unless those runs disagree on it: that is a race. Which actors are alive, and how often
each has started, must be among OTP's outcomes even then, except for the starts in a restart loop.
"""

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from otp_excuses import Mismatch, excuse
from otp_facts import KINDS, STATE, Key, Reader, Step
from otp_scenarios import Scenario

# Each number of runs is tried only if a difference remains.
OTP_RUNS = (2, 8, 30, 200)
RUNS_FOR_EXCUSES = 30
# If fewer runs of OTP have taken Conclave's path through earlier races, they cannot show a difference.
ENOUGH_RUNS = 10
RARE_PATH = "a path that OTP rarely takes"


class Runner(Protocol):
    def run(self, scenario: Scenario, seeds: range) -> list[str]: ...


@dataclass(frozen=True)
class Difference:
    kind: str
    text: str
    conclave_log: str = ""
    otp_log: str = ""


@dataclass
class Agreement:
    compared_steps: int = 0
    # The excuses and races that were needed.
    uses: Counter[str] = field(default_factory=Counter)


def compare(scenario: Scenario, mine: list[Step], runs: list[list[Step]]) -> Agreement | Difference:
    """Compares one run of Conclave with all runs of OTP. With few of those, a difference only asks for more."""
    is_thorough, is_last = len(runs) >= RUNS_FOR_EXCUSES, len(runs) >= OTP_RUNS[-1]
    agreement = Agreement()
    for index, (event, own) in enumerate(zip([(), *scenario.events], mine, strict=True)):
        if not runs:
            return agreement if is_thorough else Difference("alive", f"step {index}: no run of OTP has come here")
        theirs = list({id(run[index]): run[index] for run in runs}.values())
        for key in unmatched(own, theirs):
            outcomes = sorted({other[key] for other in theirs})
            found = Mismatch(scenario, event, key[0], scenario.node(key[1]), own, theirs)
            if is_restart_loop(found) or (len(outcomes) > 1 and key[0] not in STATE):
                agreement.uses[f"a race in OTP: {key[0]}"] = 1
            elif is_thorough and (name := excuse(found)):
                agreement.uses[name] = 1
            elif is_last and len(runs) < ENOUGH_RUNS:
                agreement.uses[RARE_PATH] = 1
                return agreement
            else:
                return Difference(key[0], f"step {index}, {key[0]} of {key[1]}: Conclave {own[key]}, OTP {outcomes}")
        agreement.compared_steps += 1
        followed = {id(other) for other in theirs if leads_to_same_state(own, other)}
        runs = [run for run in runs if id(run[index]) in followed]
    return agreement


def unmatched(own: Step, theirs: list[Step]) -> list[Key]:
    keys = list(own.facts)
    for other in theirs:
        keys = [key for key in keys if own.facts[key] != other.facts[key]]
    return keys


def is_restart_loop(found: Mismatch) -> bool:
    """On both sides a worker keeps linking to an actor that has ended. The scheduler decides how often it restarts."""
    for name in found.scenario.subtree(found.subject.name) if found.kind == "starts" else ():
        own, *theirs = (step["reasons", name].count("noproc") for step in (found.own, *found.theirs))
        if own > 1 and max(theirs) > 1 and min(theirs) < max(theirs):
            return True
    return False


def leads_to_same_state(own: Step, other: Step) -> bool:
    # LINK_AWAITS_RESTART: Conclave may have a link that OTP lacks.
    return own.state == other.state and not any(other["starts", name] for name in other.missed)


class Judge:
    def __init__(self, conclave: Runner, otp: Runner,
                 translate: Callable[[Scenario], Scenario] = lambda same: same) -> None:
        self.conclave = conclave
        self.otp = otp
        self.translate = translate

    def verdict(self, scenario: Scenario, seeds: range) -> Agreement | Difference:
        """Returns the most important difference in Conclave's runs with these seeds, or the sum of the agreements."""
        reader = Reader(scenario)
        waiting = self.conclave.run(self.translate(scenario), seeds)
        if errors := [log for log in waiting if log.startswith("error")]:
            return Difference("error", errors[0])
        total = Agreement()
        logs: list[str] = []
        runs: list[list[Step]] = []
        for count in OTP_RUNS:
            logs += self.otp.run(scenario, range(len(logs), count))
            runs += map(reader.steps, logs[len(runs):])
            found = []
            is_last = count == OTP_RUNS[-1]
            for log in waiting:
                result = compare(scenario, reader.steps(log), runs)
                if isinstance(result, Agreement):
                    total.compared_steps += result.compared_steps
                    total.uses |= result.uses
                else:
                    found.append(Difference(result.kind, result.text, log, most_alike(log, logs) if is_last else ""))
            if not found:
                return total
            waiting = [difference.conclave_log for difference in found]
        return min(found, key=lambda difference: KINDS.index(difference.kind))


def most_alike(log: str, others: list[str]) -> str:
    entries = Counter(re.split("[|,]", log))
    return max(others, key=lambda other: (entries & Counter(re.split("[|,]", other))).total())

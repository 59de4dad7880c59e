"""Makes a scenario of supervision as small as its difference allows."""

from collections.abc import Callable, Iterator
from dataclasses import replace

from otp_drawing import is_comparable
from otp_scenarios import Node, Scenario

# A setting stays as long as one of these needs it. Otherwise the scenario would be invalid, or would show an intended
# difference that the drawing avoids.
NEEDED_BY = {"restart": {"significant"}, "traps": {"stops", "stopping", "starting"}, "shutdown": {"starting"}}
# The children of a dynamic supervisor share these.
SHARED = {"restart", "significant", "shutdown", "starting"}


def shrink(scenario: Scenario, differs: Callable[[Scenario], bool]) -> Scenario:
    position = 0
    has_changed = False
    while True:
        candidates = [smaller for smaller in simplifications(scenario)
                      if all(is_comparable(smaller, event) for event in smaller.events)]
        if position >= len(candidates):
            if not has_changed:
                return scenario
            position = 0
            has_changed = False
        elif differs(candidates[position]):
            scenario = candidates[position]
            has_changed = True
        else:
            position += 1


def simplifications(scenario: Scenario) -> Iterator[Scenario]:
    nodes, events = scenario.nodes, scenario.events
    for index in reversed(range(len(events))):
        yield Scenario(nodes, events[:index] + events[index + 1:])
        if events[index][0] in ("stop", "remove"):
            for word in range(2, len(events[index])):
                fewer = events[index][:word] + events[index][word + 1:]
                yield Scenario(nodes, [*events[:index], fewer, *events[index + 1:]])
    for node in nodes[1:]:
        yield without_nodes(scenario, scenario.subtree(node.name))
    for node in nodes:
        for key in node.settings:
            if not is_needed(scenario, node, key):
                yield without_setting(scenario, node, key)


def without_nodes(scenario: Scenario, gone: set[str]) -> Scenario:
    nodes = [replace(node, settings={key: value for key, value in node.settings.items() if value not in gone})
             for node in scenario.nodes if node.name not in gone]
    return Scenario(nodes, [event for event in scenario.events if not gone & set(event)])


def is_needed(scenario: Scenario, node: Node, key: str) -> bool:
    if key == "auto":
        return any(child.parent == node.name and "significant" in child.settings for child in scenario.nodes)
    return bool(NEEDED_BY.get(key, set()) & node.settings.keys())


def without_setting(scenario: Scenario, node: Node, key: str) -> Scenario:
    is_shared = key in SHARED and node.parent.startswith("d")
    nodes = [replace(other, settings={name: value for name, value in other.settings.items() if name != key})
             if other is node or (is_shared and other.parent == node.parent) else other for other in scenario.nodes]
    return Scenario(nodes, scenario.events)

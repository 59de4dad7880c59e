"""Copies symbol graphs without what is public only so that the compiler can specialize the mailbox loop.

`@_documentation(visibility: internal)` would also hide those declarations from Scripts/api, which must keep them.
"""

import argparse
import json
from pathlib import Path

PROTOCOL = "BehaviorRuntime"
TYPES = {PROTOCOL, "RunnableCell", "BatchEnd"}
STATIC_KINDS = {"swift.type.method", "swift.type.property"}


def static_requirements(actors: Path) -> set[str]:
    symbols = json.loads(actors.read_bytes())["symbols"]
    return {symbol["pathComponents"][-1] for symbol in symbols
            if symbol["pathComponents"][0] == PROTOCOL and symbol["kind"]["identifier"] in STATIC_KINDS}


def copy_documented(source: Path, target: Path, requirements: set[str]) -> None:
    graph = json.loads(source.read_bytes())
    hidden = set()
    for symbol in graph["symbols"]:
        path = symbol["pathComponents"]
        if path[0] in TYPES or (path[-1] in requirements and symbol["kind"]["identifier"] in STATIC_KINDS):
            hidden.add(symbol["identifier"]["precise"])
    graph["symbols"] = [symbol for symbol in graph["symbols"] if symbol["identifier"]["precise"] not in hidden]
    graph["relationships"] = [relation for relation in graph["relationships"]
                              if hidden.isdisjoint((relation["source"], relation["target"]))]
    target.write_text(json.dumps(graph))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("actors", type=Path, help="the graph of the module Conclave")
    parser.add_argument("source", type=Path, help="a folder of graphs")
    parser.add_argument("target", type=Path, help="a new folder")
    options = parser.parse_args()
    options.target.mkdir()
    names = static_requirements(options.actors)
    for file in options.source.glob("*.symbols.json"):
        copy_documented(file, options.target / file.name, names)

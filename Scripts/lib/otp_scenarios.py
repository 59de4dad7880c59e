"""Scenarios of supervision, and the language in which both interpreters read them.

A scenario declares a tree, parents first. The parent of the top supervisor is "-".

    supervisor|dynamic|worker NAME PARENT [KEY=VALUE ...]

    strategy=one_for_all  intensity=3  auto=any|all    for a supervisor; by default the intensity is 5
    restart=transient  significant=yes                 for a child; by default it is permanent
    shutdown=kill|infinity|SECONDS                     for a worker
    traps=yes  link=NAME  monitor=NAME                 what a worker does in each start
    on_stop=cancel                                     for a worker in Conclave: `OnStop.cancelHandler`
    starts=.xi  stops=.x                               its successive starts and stops succeed, fail, or are ignored
    starting=SECONDS  stopping=SECONDS                 how long each start and stop takes

Events follow. Each begins when all is quiet.

    fail|return NAME                 a handler throws, or ends its actor normally
    stop|kill NAME                   a signal from outside
    interrupt NAME                   a stop arrives while a handler runs, and that handler then throws
    add|remove NAME                  the parent starts a dynamic child, or stops and forgets a child
    retire NAME                      a handler asks its static supervisor to remove it, and ends its actor normally
    link|unlink|monitor NAME OTHER
    stop|remove NAME WORKER ...      each WORKER first gets a message that takes a second, and may be named repeatedly

After `run SEED COUNT`, an interpreter prints COUNT logs, one for each interleaving. A log is a line with one step for
the start and one for each event, separated by "|". A step lists what happened: `w1 end failed,@2,w1 start`. Entries
after `@2` happened two virtual seconds after the event.
"""

from dataclasses import dataclass, field

Event = tuple[str, ...]
NODE_KINDS = ("supervisor", "dynamic", "worker")


@dataclass(frozen=True)
class Node:
    kind: str
    name: str
    parent: str
    settings: dict[str, str] = field(default_factory=dict)

    def __str__(self) -> str:
        return " ".join([self.kind, self.name, self.parent, *map("=".join, self.settings.items())])


@dataclass(frozen=True)
class Scenario:
    nodes: list[Node]
    events: list[Event]

    def __str__(self) -> str:
        return "\n".join([*map(str, self.nodes), *map(" ".join, self.events)])

    def node(self, name: str) -> Node:
        return next(node for node in self.nodes if node.name == name)

    def subtree(self, name: str) -> set[str]:
        """The names of a node and of its descendants."""
        names = {name}
        for node in self.nodes:
            if node.parent in names:
                names.add(node.name)
        return names

    def pairs(self, verb: str) -> list[tuple[str, str]]:
        """Each worker that may link to another, or monitor it, with that other."""
        declared = [(node.name, node.settings[verb]) for node in self.nodes if verb in node.settings]
        return declared + [(event[1], event[2]) for event in self.events if event[0] == verb]

    def linked(self) -> set[str]:
        return {name for pair in self.pairs("link") for name in pair}


def parse(text: str) -> Scenario:
    lines = [line.split() for line in text.splitlines() if line.strip()]
    nodes = [Node(words[0], words[1], words[2], dict(word.split("=") for word in words[3:]))
             for words in lines if words[0] in NODE_KINDS]
    return Scenario(nodes, [tuple(words) for words in lines if words[0] not in NODE_KINDS])

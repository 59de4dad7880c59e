"""Draws random scenarios of supervision."""

import random

from otp_scenarios import Event, Node, Scenario

VERBS = ["fail"] * 4 + ["return", "link"] * 2 + ["stop", "kill", "interrupt", "unlink", "monitor", "add", "remove",
                                                 "retire"]
Settings = dict[str, str]


def draw(seed: int) -> Scenario:
    return Drawing(seed).scenario()


class Drawing:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.nodes: list[Node] = []
        self.slow_chance = self.random.choice([0, 0.2, 0.5])

    def scenario(self) -> Scenario:
        self.add_supervisor("supervisor", "-", {}, depth=1)
        workers = [node for node in self.nodes if node.kind == "worker"]
        self.connect(workers)
        dynamic = [worker.name for worker in workers if worker.parent.startswith("d")]
        events: list[Event] = [("add", name) for name in dynamic if self.random.random() < 0.7]
        events += [self.event(workers, dynamic) for _ in range(self.random.randint(2, 8))]
        events.append((self.random.choice(["stop", "stop", "kill"]), "s0"))
        drawn = Scenario(self.nodes, events)
        events = [event if is_comparable(drawn, event) else ("fail", event[1]) for event in events]
        return Scenario(self.nodes, [self.with_mail(drawn, event) for event in events])

    def with_mail(self, scenario: Scenario, event: Event) -> Event:
        if event[0] not in ("stop", "remove") or self.random.random() < 0.2:
            return event
        for name in sorted(scenario.subtree(event[1])):
            for _ in range(self.random.randint(0, 3)):
                if is_comparable(scenario, (*event, name)):
                    event = (*event, name)
        return event

    def sometimes(self, chance: float, **choices: list[str]) -> Settings:
        is_chosen = self.random.random() < chance
        return {key: self.random.choice(values) for key, values in choices.items()} if is_chosen else {}

    def add_supervisor(self, kind: str, parent: str, settings: Settings, depth: int) -> None:
        # The intensities on a path multiply, if a worker fails after each start.
        settings |= {"intensity": str(self.random.choice([0, 1, 2, 3, 5, *[[8, 20, 20], [5, 8], [3]][depth - 1]]))}
        settings |= self.sometimes(0.25, auto=["any", "all"])
        if kind == "supervisor":
            settings["strategy"] = self.random.choice(["one_for_one", "one_for_all", "rest_for_one"])
        node = Node(kind, f"{kind[0]}{len(self.nodes)}", parent, settings)
        self.nodes.append(node)
        shared = self.worker_options(node)
        for _ in range(self.random.randint(2, 4) if depth == 1 else self.random.randint(1, 3)):
            if kind == "dynamic":
                self.add_worker(node, shared)
            elif depth < 3 and self.random.random() < 0.3:
                below = self.random.choice(["supervisor", "supervisor", "dynamic"])
                self.add_supervisor(below, node.name, self.child_options(node), depth + 1)
            else:
                self.add_worker(node, self.worker_options(node))

    def child_options(self, parent: Node) -> Settings:
        restart = self.random.choice(["permanent"] * 3 + ["transient"] * 2 + ["temporary"])
        may_be_significant = "auto" in parent.settings and restart != "permanent"
        return {"restart": restart} | self.sometimes(0.6 * may_be_significant, significant=["yes"])

    def worker_options(self, parent: Node) -> Settings:
        """What all children of a dynamic supervisor share."""
        options = self.child_options(parent) | self.sometimes(self.slow_chance, shutdown=["2", "4", "infinity"])
        options |= self.sometimes(0.1, shutdown=["kill"]) | self.sometimes(self.slow_chance / 2, starting=["1", "3"])
        options |= self.sometimes(0.5 * ("starting" in options), traps=["yes"])
        # TIMEOUT_LIMITS_EACH_HANDLER: a start that exceeds it ends with another reason.
        is_cut = "traps" in options and int(options["starting"]) >= time_limit(options)
        return options | {"shutdown": "4"} if is_cut else options

    def add_worker(self, parent: Node, options: Settings) -> None:
        settings = options | self.sometimes((0.3 + self.slow_chance / 2) * ("starting" not in options), traps=["yes"])
        starts = [".x", ".x", ".xx", "..x", ".x.x", "x"]
        if "starting" not in settings:  # START_DOES_NOT_WAIT: only `init` can be ignored.
            # In OTP 25, a simple_one_for_one supervisor crashes at its end if it has ignored a restart.
            starts += ["i", ".i", ".xi"] if parent.kind == "supervisor" else ["i"]
        settings |= self.sometimes(0.15, starts=starts)
        if "traps" in settings:  # STOPPING_ALWAYS_RUNS
            settings |= self.sometimes(0.3, stops=["x", ".x", "xx"])
            settings |= self.sometimes(1.5 * self.slow_chance, stopping=["1", "3", "7"])
            if "starting" in settings and not stops_in_time(settings, int(settings["starting"])):
                settings.pop("stopping", None)  # TIMEOUT_LIMITS_EACH_HANDLER
        self.nodes.append(Node("worker", f"w{len(self.nodes)}", parent.name, settings))

    def connect(self, workers: list[Node]) -> None:
        # RESTARTS_OVERLAP: through these links, it changes about one scenario in 5,000. It has no excuse, because that
        # could hide a lost supervisor.
        link_chance = self.random.choice([0, 0.15, 0.4])
        for index, worker in enumerate(workers):
            for verb, chance in ("link", link_chance), ("monitor", 0.2):
                others = workers[:index] if self.random.random() < 0.85 else workers[index + 1:]
                if verb == "link":  # EXIT_WAITS_IN_MAILBOX: it would wait for a slow start.
                    others = [one for one in others if "traps" in one.settings or "starting" not in one.settings]
                if others:
                    worker.settings.update(self.sometimes(chance, **{verb: [other.name for other in others]}))

    def event(self, workers: list[Node], dynamic: list[str]) -> Event:
        verb = self.random.choice(VERBS)
        if verb in ("link", "unlink", "monitor") and len(workers) > 1:
            return (verb, *(worker.name for worker in self.random.sample(workers, 2)))
        if verb == "add" and dynamic:
            return (verb, self.random.choice(dynamic))
        if verb in ("stop", "kill", "remove"):
            return (verb, self.random.choice(self.nodes[1:]).name)
        transient = [worker for worker in workers if worker.settings["restart"] == "transient"]
        if verb == "retire" and transient:
            return (verb, self.random.choice(transient).name)
        return (verb if verb in ("return", "interrupt") else "fail", self.random.choice(workers).name)


def time_limit(settings: Settings) -> float:
    """In seconds. With `kill`, it applies to an end that the supervisor has not ordered."""
    return float(settings.get("shutdown", "5").replace("kill", "5"))


def stops_in_time(settings: Settings, busy_seconds: int = 0) -> bool:
    return busy_seconds + int(settings.get("stopping", 0)) < time_limit(settings)


def is_mail_comparable(scenario: Scenario, event: Event) -> bool:
    # GROUP_RESTART_KEEPS_MAIL: during the stop, a link could restart a group whose mail waits.
    if event[2:] and scenario.subtree(event[1]) & scenario.linked():
        return False
    for name in event[2:]:
        worker = scenario.node(name)
        # STOPPING_ALWAYS_RUNS: without `trap_exit`, only `gen_server:stop` waits behind the mail.
        finishes = "traps" in worker.settings or (event[:2] == ("stop", name) and "starting" not in worker.settings)
        if worker.kind != "worker" or not finishes or worker.settings.get("shutdown") == "kill":
            return False
        if not stops_in_time(worker.settings, event[2:].count(name)):  # TIMEOUT_LIMITS_EACH_HANDLER
            return False
    return True


def is_comparable(scenario: Scenario, event: Event) -> bool:
    """False if the event would show an intended difference that the interpreters cannot translate."""
    node = scenario.node(event[1])
    is_linked = node.name in scenario.linked()
    is_plain = not is_linked and not {"stops", "stopping"} & node.settings.keys()
    if event[0] == "interrupt":  # STOP_LETS_HANDLER_FINISH: links and monitors get another reason.
        return is_plain and all(node.name != other for _, other in scenario.pairs("monitor"))
    if event[0] == "retire":  # CHILD_END_OVERTAKES_MAIL: the parent may act on the child's end before the request.
        stays_ended = node.settings.get("restart") == "transient" and "significant" not in node.settings
        return is_plain and stays_ended and scenario.node(node.parent).kind == "supervisor"
    if event[0] in ("stop", "remove") and not is_mail_comparable(scenario, event):
        return False
    if event[0] == "stop" and is_linked:  # TIMEOUT_LIMITS_EVERY_END: links get a kill, and the supervisor a stop.
        return stops_in_time(node.settings)
    return True

"""What happens to a cluster under Kubernetes, and what its operator then does. Each situation follows the last one."""

import contextlib
import re
import time
from collections.abc import Callable
from typing import Any

from cluster import ProtocolError, check, eventually
from kubernetes_control_plane import NAMESPACE, ControlPlane
from kubernetes_manual import Block, Manual
from kubernetes_nodes import ZONE_LABEL, ZONES, Nodes
from kubernetes_operator import PATIENCE, Operator
from kubernetes_writer import Writer, connection

MORE_PEERS = ",4=conclave-4.conclave-peers:7101,5=conclave-5.conclave-peers:7101"


def is_ready(pod: Any) -> bool:
    return "deletionTimestamp" not in pod["metadata"] and any(
        status["ready"] for status in pod["status"].get("containerStatuses", []))


class Situations:
    writer: Writer

    def __init__(self, manual: Manual, plane: ControlPlane, nodes: Nodes, operator: Operator,
                 stack: contextlib.ExitStack) -> None:
        self._manual = manual
        self._plane = plane
        self._nodes = nodes
        self._operator = operator
        self._stack = stack
        self._cluster_id = "0" * 32
        self._backup_began = 0.0
        self._discarded: set[str] = set()

    def in_order(self) -> list[Callable[[], None]]:
        return [self.first_start, self.deleted_pod, self.all_pods_deleted, self.two_drained_nodes, self.upgrade,
                self.lost_volume, self.damaged_log, self.five_servers_and_back, self.health_without_a_majority,
                self.backup, self.restore, self.lost_volume_after_a_restore]

    def first_start(self) -> None:
        self._operator.set_version("1")
        # Pods would otherwise go to the first nodes that the controller admits.
        self._await(lambda: not any(node["spec"].get("taints") for node in self._plane.get("/api/v1/nodes")["items"]),
                    "all nodes take pods")
        self._follow(Block.START)
        address = self._plane.get(f"{NAMESPACE}/services/conclave")["spec"]["clusterIP"]
        self.writer = Writer(address, self._operator.password, self._stack)
        zones = [ZONES[pod["spec"]["nodeName"]] for pod in self._pods().values()]
        check(len(set(zones)) == 3, f"the pods are in the zones {zones}")
        # All later pods must find a node without zones.
        self._operator.run(f"kubectl label nodes --all {ZONE_LABEL}-")

    def deleted_pod(self) -> None:
        self._operator.run("kubectl delete pod conclave-3")

    def all_pods_deleted(self) -> None:
        self._operator.run("kubectl delete pod conclave-1 conclave-2 conclave-3")

    def two_drained_nodes(self) -> None:
        """Both drains begin at once, so the disruption budget must delay one."""
        first, second = (self._pods()[f"conclave-{server}"]["spec"]["nodeName"] for server in (1, 2))
        self._nodes.ready_at_stops.clear()
        drain = "kubectl drain --delete-emptydir-data"
        self._operator.run(f"{drain} {first} & {drain} {second}; wait $!; kubectl uncordon {first} {second}")
        check(self._nodes.ready_at_stops == [2, 2], f"ready pods at each stop: {self._nodes.ready_at_stops}")

    def upgrade(self) -> None:
        self._operator.set_version("2")
        self._nodes.ready_at_stops.clear()
        self._follow(Block.UPGRADE)
        upgraded = [name for name, pod in self._pods().items()
                    if is_ready(pod) and pod["spec"]["containers"][0]["image"].endswith(":2")]
        check(len(upgraded) == 3, f"after the loop, only {upgraded} are ready with the new image")
        check(self._nodes.ready_at_stops == [2, 2, 2], f"ready pods at each stop: {self._nodes.ready_at_stops}")

    def lost_volume(self) -> None:
        claim = f"{NAMESPACE}/persistentvolumeclaims/data-conclave-2"
        before = self._plane.get(claim)["spec"]["volumeName"]
        self._follow(Block.REPLACE)
        check(self._plane.get(claim)["spec"]["volumeName"] != before, "the replaced pod has its old volume")

    def damaged_log(self) -> None:
        # No node takes the pod until its log is cut, because a running server would write to the log again.
        claim = self._plane.get(f"{NAMESPACE}/persistentvolumeclaims/data-conclave-2")
        volume = self._plane.get(f"/api/v1/persistentvolumes/{claim['spec']['volumeName']}")["spec"]["local"]["path"]
        self._operator.run(f"""kubectl cordon {" ".join(ZONES)}; kubectl delete pod conclave-2
            truncate -c -s 4096 '{volume}'/segment-*.wal; kubectl uncordon {" ".join(ZONES)}""")
        self._await(lambda: any(status["restartCount"] for pod in self._pods().values()
                                for status in pod["status"].get("containerStatuses", [])), "the damaged pod restarts")
        log = self._follow(Block.READ_LOG)
        advice = re.findall(r"^  \S.*\n", log, re.MULTILINE)
        check(advice, f"the log has no commands: {log}")
        self._follow(Block.REPAIR, typed="".join(["set -e\n", *advice]))

    def five_servers_and_back(self) -> None:
        check(f"`{MORE_PEERS}`" in self._manual.text, f"the manual does not say to append {MORE_PEERS}")
        self._operator.edit("replicas: 3", "replicas: 5")
        self._operator.edit(r"- --peers=\S+", rf"\g<0>{MORE_PEERS}")
        self._follow(Block.GROW)
        self.verify(servers=5)
        self._operator.edit("replicas: 5", "replicas: 3")
        self._operator.edit(MORE_PEERS, "")
        self._follow(Block.SHRINK)

    def health_without_a_majority(self) -> None:
        self._follow(Block.HEALTH)
        self._operator.run("kubectl scale statefulset conclave --replicas=1")
        self._await(lambda: len(self._pods()) == 1 and not self._nodes.proxy.targets, "the Service has no pod")
        table = self._follow(Block.HEALTH, code=1)
        check(len(re.findall(r"^\S+:7001 +false ", table, re.MULTILINE)) == 3, f"a server has no row:\n{table}")
        self._operator.run("kubectl apply -f kubernetes.yaml")

    def backup(self) -> None:
        self._backup_began = time.monotonic()
        self._follow(Block.BACK_UP)

    def restore(self) -> None:
        last_write = self.writer.acknowledged[-1][0]
        printed = self._follow(Block.RESTORE)
        # No server runs now, so all later writes go to the new cluster.
        self._discarded = {key for key, at in self.writer.acknowledged if at >= self._backup_began}
        self._cluster_id = re.findall(r"the new cluster ([0-9a-f]{32})", printed)[0]
        self._operator.edit("# - --cluster-id=ID", f"- --cluster-id={self._cluster_id}")
        self._follow(Block.START_RESTORED)
        check(last_write not in self._ask(self._pods()["conclave-1"], "KEYS", "*"), "a write after the backup is there")

    def lost_volume_after_a_restore(self) -> None:
        self.lost_volume()

    def verify(self, servers: int = 3) -> int:
        """Waits for one cluster in which all pods vote. Each must have all writes. Returns the number of writes."""
        names = [f"conclave-{server}" for server in range(1, servers + 1)]
        self._await(lambda: {name: is_ready(pod) for name, pod in self._pods().items()} == dict.fromkeys(names, True),
                    f"exactly {names} are ready")
        pods = self._pods()
        voters = f"raft_voters:{','.join(str(server) for server in range(1, servers + 1))}"
        for name, pod in pods.items():
            self._await_line(pod, voters)
            info = self._ask(pod, "RAFT.INFO")
            check(self._cluster_id in str(info), f"{name} is not in the cluster {self._cluster_id}: {info}")
        self.writer.await_writes(PATIENCE)
        expected = {key for key, _ in self.writer.acknowledged} - self._discarded
        for name, pod in pods.items():
            lost = expected - set(self._ask(pod, "KEYS", "*"))
            check(not lost, f"{name} lacks {len(lost)} of {len(expected)} acknowledged writes: {sorted(lost)[:5]}")
        return len(expected)

    def _follow(self, block: Block, *, typed: str = "", code: int = 0) -> str:
        return self._operator.run(self._manual.take(block), typed=typed, code=code)

    def _pods(self) -> dict[str, Any]:
        return {pod["metadata"]["name"]: pod for pod in self._plane.get(f"{NAMESPACE}/pods")["items"]}

    def _await(self, condition: Callable[[], object], message: str) -> None:
        def holds() -> object:
            self._nodes.check_alive()
            return condition()

        eventually(holds, PATIENCE, message, pause=0.5)

    def _await_line(self, pod: Any, line: str) -> None:
        self._await(lambda: line in self._ask(pod, "INFO", "raft").split(), f"{pod['metadata']['name']} shows {line}")

    def _ask(self, pod: Any, *words: str) -> Any:
        """Repeats a read that fails, as during an election. Bulk strings become text."""
        def reply() -> list[Any] | None:
            with contextlib.suppress(OSError, ProtocolError), \
                    connection(pod["status"]["podIP"], self._operator.password) as client:
                answer = client.command(*words)
                if isinstance(answer, list):
                    return [[item.decode() if isinstance(item, bytes) else item for item in answer]]
                if isinstance(answer, bytes):
                    return [answer.decode()]
            return None

        return eventually(reply, PATIENCE, f"{pod['metadata']['name']} answers {words[0]}", pause=0.5)[0]

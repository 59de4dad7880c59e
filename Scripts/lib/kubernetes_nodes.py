"""Plays five nodes: registers them and their volumes, and runs the pods that the scheduler assigns to them."""

import contextlib
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from kubernetes_container import Image
from kubernetes_control_plane import NAMESPACE, ControlPlane
from kubernetes_pod import Pod, now
from kubernetes_proxy import Proxy

ZONE_LABEL = "topology.kubernetes.io/zone"
# Most nodes share a zone, so that pods rarely reach three zones by chance.
ZONES = {"a": "east", "b": "east", "c": "east", "d": "north", "e": "west"}
VOLUMES = 20


class Nodes:
    """Runs until `stack` closes. Each pod gets an address that no pod had before."""

    def __init__(self, plane: ControlPlane, image: Image, folder: Path, stack: contextlib.ExitStack) -> None:
        self.pods_folder = folder / "pods"
        self.proxy = Proxy(plane, "conclave")
        # For each pod that was told to stop, the number of other pods that were ready then.
        self.ready_at_stops: list[int] = []
        self._plane = plane
        self._image = image
        self._pods: dict[str, Pod] = {}
        self._is_over = threading.Event()
        self._register_nodes()
        self._register_volumes(folder / "volumes")
        self._threads = stack.enter_context(ThreadPoolExecutor(max_workers=32))
        stack.callback(self._is_over.set)
        self._tasks: list[Future[None]] = []
        self._tasks.append(self._threads.submit(self._follow))

    def check_alive(self) -> None:
        """Raises the error of a thread that has failed."""
        self._plane.check_alive()
        for task in self._tasks:
            if task.done():
                task.result()

    def _follow(self) -> None:
        try:
            while not self._is_over.wait(0.5):
                self._update_pods()
                self.proxy.update()
        finally:
            for pod in self._pods.values():
                pod.ending.set()

    def _update_pods(self) -> None:
        listed = {pod["metadata"]["uid"]: pod for pod in self._plane.get(f"{NAMESPACE}/pods")["items"]
                  if "nodeName" in pod["spec"]}
        for uid, spec in listed.items():
            if uid not in self._pods:
                self._pods[uid] = Pod(self._plane, self._image, spec, len(self._pods) + 1, self.pods_folder)
                self._tasks.append(self._threads.submit(self._pods[uid].run))
        for uid, pod in self._pods.items():
            if not pod.ending.is_set() and (uid not in listed or "deletionTimestamp" in listed[uid]["metadata"]):
                pod.ending.set()
                self.ready_at_stops.append(sum(one.is_ready and not one.ending.is_set() for one in self._pods.values()))

    def _register_nodes(self) -> None:
        room = {"cpu": "4", "memory": "8Gi", "pods": "20"}
        for name, zone in ZONES.items():
            self._plane.request("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, ZONE_LABEL: zone}},
                "status": {"capacity": room, "allocatable": room,
                           "conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": now()}]},
            })

    def _register_volumes(self, folder: Path) -> None:
        """A volume is used for one claim only, so each new claim is empty."""
        self._plane.request("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer",
        })
        any_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
        for number in range(VOLUMES):
            self._plane.request("POST", "/api/v1/persistentvolumes", {
                "metadata": {"name": f"volume-{number}"},
                "spec": {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "local",
                         "local": {"path": str(folder / str(number))},
                         "nodeAffinity": {"required": {"nodeSelectorTerms": [any_node]}}},
            })

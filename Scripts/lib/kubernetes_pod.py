"""Plays the kubelet for one pod: its address, volumes, arguments, probes, restarts and status."""

import base64
import contextlib
import http.client
import os
import re
import shutil
import threading
import time
from pathlib import Path
from typing import Any

from kubernetes_container import ENTRYPOINT, USER, Container, Image, Mount
from kubernetes_control_plane import NAMESPACE, ControlPlane
from namespaces import Host


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def make_volume(folder: Path, mode: int) -> Path:
    """As fsGroup leaves it: the directory belongs to root, and to the group of the pod's user."""
    folder.mkdir(parents=True, exist_ok=True)
    os.chown(folder, 0, USER)
    folder.chmod(mode)
    return folder


class Probe:
    """An HTTP probe. A missing probe always succeeds."""

    def __init__(self, spec: Any, address: str) -> None:
        self.is_good = spec is None
        self.has_failed = False
        self._spec = spec
        self._address = address
        self._due = 0.0
        self._failures = 0

    def run_if_due(self) -> None:
        if self._spec is None or time.monotonic() < self._due:
            return
        self._due = time.monotonic() + self._spec["periodSeconds"]
        self._failures = 0 if self._succeeds() else self._failures + 1
        self.has_failed = self._failures >= self._spec["failureThreshold"]
        self.is_good = self._failures == 0 or (self.is_good and not self.has_failed)

    def _succeeds(self) -> bool:
        target = self._spec["httpGet"]
        link = http.client.HTTPConnection(self._address, target["port"], timeout=self._spec["timeoutSeconds"])
        with contextlib.closing(link), contextlib.suppress(OSError, http.client.HTTPException):
            link.request("GET", target["path"])
            return 200 <= link.getresponse().status < 400
        return False


class Pod:
    """A pod with one container. Its folder has the files `log`, `previous` and `pid`, for kubernetes_kubectl.py."""

    def __init__(self, plane: ControlPlane, image: Image, pod: Any, number: int, pods_folder: Path) -> None:
        self.name: str = pod["metadata"]["name"]
        self.is_ready = False
        self.ending = threading.Event()
        self._plane = plane
        self._image = image
        self._metadata = pod["metadata"]
        self._spec = pod["spec"]
        self._container = pod["spec"]["containers"][0]
        self._number = number
        self._folder = pods_folder / f"{number}-{self.name}"
        self._restarts = 0

    def run(self) -> None:
        """Restarts the container until `ending` is set. Then deletes the pod."""
        self._folder.mkdir(parents=True)
        link = self._folder.with_name(self.name)
        link.unlink(missing_ok=True)
        link.symlink_to(self._folder)
        with contextlib.ExitStack() as stack:
            host = Host(self._number, stack)
            stack.callback(host.unplug)
            volumes = [Mount(self._volume(mount["name"]), mount["mountPath"], mount.get("readOnly", False))
                       for mount in self._container["volumeMounts"]]
            while not self.ending.is_set():
                self._run_container(host, volumes)
                self.ending.wait(min(5 * 2 ** self._restarts, 300) if self._restarts else 0)
                self._restarts += 1
        options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self._metadata["uid"]}}
        self._plane.request("DELETE", f"{NAMESPACE}/pods/{self.name}", options, may_be_gone=True)

    def _run_container(self, host: Host, volumes: list[Mount]) -> None:
        variables = self._variables()
        words = [re.sub(r"\$\((\w+)\)", lambda match: variables.get(match[1], match[0]), word)
                 for word in self._container.get("command", [ENTRYPOINT]) + self._container.get("args", [])]
        log = self._folder / "log"
        log.write_text("")
        with Container([*self._image.entrance(volumes), *words], host, variables, log) as container:
            if pid := container.first_process():
                (self._folder / "pid").write_text(str(pid))
            self._watch(container, host)
            container.terminate(self._spec["terminationGracePeriodSeconds"])
        (self._folder / "pid").unlink(missing_ok=True)
        shutil.copy(log, self._folder / "previous")
        self._report(host, False, {"terminated": {"exitCode": container.process.returncode}})

    def _watch(self, container: Container, host: Host) -> None:
        """Returns when the container has ended, or must stop."""
        startup, liveness, readiness = (Probe(self._container.get(f"{kind}Probe"), host.address)
                                        for kind in ("startup", "liveness", "readiness"))
        running = {"running": {"startedAt": now()}}
        self._report(host, False, running)
        while container.is_running() and not (startup.has_failed or liveness.has_failed or self.ending.wait(0.2)):
            if not startup.is_good:
                startup.run_if_due()
                continue
            liveness.run_if_due()
            readiness.run_if_due()
            if readiness.is_good != self.is_ready:
                self._report(host, readiness.is_good, running)

    def _report(self, host: Host, is_ready: bool, state: object) -> None:
        self.is_ready = is_ready
        conditions = {"PodScheduled": True, "Initialized": True, "ContainersReady": is_ready, "Ready": is_ready}
        status = {
            "phase": "Running", "podIP": host.address, "podIPs": [{"ip": host.address}],
            "conditions": [{"type": kind, "status": str(holds), "lastTransitionTime": now()}
                           for kind, holds in conditions.items()],
            "containerStatuses": [{"name": self._container["name"], "image": self._container["image"], "imageID": "",
                                   "ready": is_ready, "restartCount": self._restarts, "state": state}],
        }
        self._plane.request("PATCH", f"{NAMESPACE}/pods/{self.name}/status",
                            {"metadata": {"uid": self._metadata["uid"]}, "status": status}, may_be_gone=True)

    def _volume(self, name: str) -> Path:
        volume = next(volume for volume in self._spec["volumes"] if volume["name"] == name)
        if "emptyDir" in volume:
            return make_volume(self._folder / name, 0o2777)
        if "secret" in volume:
            folder = make_volume(self._folder / name, 0o755)
            for key, value in self._plane.get(f"{NAMESPACE}/secrets/{volume['secret']['secretName']}")["data"].items():
                (folder / key).write_bytes(base64.b64decode(value))
                os.chown(folder / key, 0, USER)
                (folder / key).chmod(volume["secret"]["defaultMode"])
            return folder
        claim = self._plane.get(f"{NAMESPACE}/persistentvolumeclaims/{volume['persistentVolumeClaim']['claimName']}")
        bound = self._plane.get(f"/api/v1/persistentvolumes/{claim['spec']['volumeName']}")
        folder = make_volume(Path(bound["spec"]["local"]["path"]), 0o2775)
        make_volume(folder / "lost+found", 0o2770)
        return folder

    def _variables(self) -> dict[str, str]:
        """Those of the spec, and those by which Kubernetes announces each Service, such as CONCLAVE_PORT."""
        variables = {}
        for service in self._plane.get(f"{NAMESPACE}/services")["items"]:
            name = service["metadata"]["name"].upper().replace("-", "_")
            address = service["spec"]["clusterIP"]
            if address != "None":
                variables[f"{name}_SERVICE_HOST"] = address
                variables[f"{name}_PORT"] = f"tcp://{address}:{service['spec']['ports'][0]['port']}"
        labels = {f"metadata.labels['{label}']": value for label, value in self._metadata.get("labels", {}).items()}
        for variable in self._container.get("env", []):
            source = variable.get("valueFrom")
            variables[variable["name"]] = labels[source["fieldRef"]["fieldPath"]] if source else variable["value"]
        return variables

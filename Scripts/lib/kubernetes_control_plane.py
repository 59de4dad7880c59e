"""Installs and starts a real control plane of Kubernetes, with CoreDNS. It has no nodes, and no cloud provider."""

import contextlib
import hashlib
import http.client
import json
import os
import shutil
import ssl
import subprocess
from pathlib import Path
from typing import Any

from cluster import check, eventually, say
from namespaces import call
from platform_checks import TOOLS, Skipped, output, require_x86_linux
from server import Server

PACKAGES = ("kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "etcd=3.4.16", "coredns=1.8.4")
# The address of the bridge that `enter_private_machine` makes.
ADDRESS = "10.0.0.254"
SERVICE_RANGE = "10.1.0.0/16"
NAMESPACE = "/api/v1/namespaces/default"
START_SECONDS = 180

# The names of the cluster are cached for 30 s. Other names do not exist.
COREFILE = """cluster.local:53 {
    bind %(address)s
    errors
    kubernetes cluster.local {
        kubeconfig %(kubeconfig)s test
        ttl 30
    }
    cache 30
}
.:53 {
    bind %(address)s
    template ANY ANY {
        rcode NXDOMAIN
    }
}
"""


def install() -> Path:
    """Returns the folder with the programs. The first call needs a network."""
    require_x86_linux()
    prefix = TOOLS / f"kubernetes-{hashlib.sha256(' '.join(PACKAGES).encode()).hexdigest()[:8]}"
    if not (prefix / "complete").exists():
        if not shutil.which("micromamba"):
            raise Skipped("this machine has no micromamba, which installs Kubernetes from conda-forge")
        say(f"installing Kubernetes in {prefix}")
        shutil.rmtree(prefix, ignore_errors=True)
        try:
            output(["micromamba", "create", "-y", "-q", "-p", prefix, "--override-channels", "-c", "conda-forge",
                    *PACKAGES])
        except subprocess.CalledProcessError as error:
            raise Skipped(f"micromamba cannot install Kubernetes: {' '.join(error.stderr.split())[-300:]}") from None
        (prefix / "complete").touch()
    return prefix / "bin"


class ControlPlane:
    """Runs until `stack` closes. Call `enter_private_machine` first."""

    def __init__(self, programs: Path, folder: Path, stack: contextlib.ExitStack) -> None:
        self.kubeconfig = folder / "kubeconfig"
        self._programs = programs
        self._folder = folder
        self._stack = stack
        self._servers: list[Server] = []
        self._token = os.urandom(16).hex()
        folder.mkdir(0o700)
        self._write_credentials()
        self._tls = ssl.create_default_context(cafile=folder / "api.crt")
        self._start_api_server()
        self._start("kube-controller-manager", f"--kubeconfig={self.kubeconfig}", "--leader-elect=false",
                    "--secure-port=0", "--root-ca-file=api.crt", "--service-account-private-key-file=accounts.key",
                    # The played nodes send no heartbeats.
                    "--node-monitor-grace-period=24h", f"--flex-volume-plugin-dir={folder}/plugins")
        self._start("kube-scheduler", f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0")
        (folder / "Corefile").write_text(COREFILE % {"address": ADDRESS, "kubeconfig": self.kubeconfig})
        self._start("coredns", "-conf", "Corefile")
        self._await(f"{NAMESPACE}/serviceaccounts/default")
        restricted = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.request("PATCH", NAMESPACE, {"metadata": {"labels": restricted}})

    def get(self, path: str) -> Any:
        return self.request("GET", path)

    def request(self, method: str, path: str, body: object = None, *, may_be_gone: bool = False) -> Any:
        """With `may_be_gone`, returns None if the object was deleted, or replaced by another with its name."""
        status, reply = self._exchange(method, path, body)
        if may_be_gone and status in (404, 409):
            return None
        check(status < 300, f"{method} {path} gets status {status}: {reply!r}")
        return json.loads(reply)

    def check_alive(self) -> None:
        for server in self._servers:
            server.check_alive()

    def _exchange(self, method: str, path: str, body: object = None) -> tuple[int, bytes]:
        headers = {"Authorization": f"Bearer {self._token}",
                   "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        with contextlib.closing(http.client.HTTPSConnection(ADDRESS, 6443, timeout=60, context=self._tls)) as link:
            link.request(method, path, None if body is None else json.dumps(body), headers)
            response = link.getresponse()
            return response.status, response.read()

    def _await(self, path: str) -> None:
        def exists() -> bool:
            self.check_alive()
            try:
                return self._exchange("GET", path)[0] == 200
            except OSError:
                return False

        eventually(exists, START_SECONDS, f"the API server has {path}", pause=0.5)

    def _start(self, program: str, *options: str) -> None:
        command = ["setpriv", "--pdeathsig", "KILL", str(self._programs / program), *options]
        server = Server(command, self._folder / f"{program}.log", folder=self._folder,
                        environment={"PATH": os.environ["PATH"], "HOME": str(self._folder)})
        self._servers.append(self._stack.enter_context(server))

    def _start_api_server(self) -> None:
        etcd = "http://127.0.0.1:2379"
        self._start("etcd", "--data-dir=etcd", "--unsafe-no-fsync", f"--listen-client-urls={etcd}",
                    f"--advertise-client-urls={etcd}")
        self._start("kube-apiserver", f"--etcd-servers={etcd}", f"--bind-address={ADDRESS}",
                    f"--advertise-address={ADDRESS}", "--cert-dir=.", "--tls-cert-file=api.crt",
                    "--tls-private-key-file=api.key", "--token-auth-file=tokens", "--authorization-mode=RBAC",
                    f"--service-cluster-ip-range={SERVICE_RANGE}", f"--service-account-issuer=https://{ADDRESS}:6443",
                    "--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key")
        self._await("/readyz")

    def _write_credentials(self) -> None:
        folder = self._folder
        for name in ("api.key", "accounts.key"):
            call("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", str(folder / name))
        call("openssl", "req", "-x509", "-key", str(folder / "api.key"), "-out", str(folder / "api.crt"), "-days", "2",
             "-subj", "/CN=api", "-addext", f"subjectAltName=IP:{ADDRESS}")
        (folder / "tokens").write_text(f"{self._token},admin,1,system:masters\n")
        cluster = {"server": f"https://{ADDRESS}:6443", "certificate-authority": str(folder / "api.crt")}
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self._token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
        }))

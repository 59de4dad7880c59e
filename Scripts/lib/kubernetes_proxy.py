"""Plays kube-proxy for one Service, for clients outside the pods."""

from kubernetes_control_plane import ADDRESS, NAMESPACE, SERVICE_RANGE, ControlPlane
from namespaces import call, ip

SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"


class Proxy:
    """Sends each new connection to a random ready pod, or refuses it if no pod is ready. Open connections stay."""

    def __init__(self, plane: ControlPlane, service: str) -> None:
        self.targets: list[str] = []
        self._plane = plane
        self._service = service
        ip(f"route add local {SERVICE_RANGE} dev lo src {ADDRESS}")
        # The kernel translates the packets of open connections only while some rule needs that.
        call("nft", "-f", "-", given="""table ip proxy {
            chain service { type nat hook output priority -100; }
            chain tracking { type nat hook postrouting priority 100; ct state invalid counter; }
        }""")

    def update(self) -> None:
        slices = self._plane.get(f"{SLICES}?labelSelector=kubernetes.io/service-name={self._service}")["items"]
        targets = sorted(endpoint["addresses"][0] for one in slices for endpoint in one.get("endpoints") or []
                         if endpoint["conditions"]["ready"])
        if targets == self.targets:
            return
        rules = ["flush chain ip proxy service"]
        if targets:
            spec = self._plane.get(f"{NAMESPACE}/services/{self._service}")["spec"]
            choices = ", ".join(f"{index} : {target}" for index, target in enumerate(targets))
            rules.append(f"add rule ip proxy service ip daddr {spec['clusterIP']} tcp dport {spec['ports'][0]['port']} "
                         f"dnat to numgen random mod {len(targets)} map {{ {choices} }}")
        call("nft", "-f", "-", given="\n".join(rules))
        self.targets = targets

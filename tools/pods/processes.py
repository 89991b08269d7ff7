"""The operator's processes, and signals to containers."""
from beds import OPERATOR, Bed
from kube import until

OURS = "app.kubernetes.io/name=publication-operator"


def operators(bed: Bed) -> dict[str, tuple[str, str | None]]:
    return bed.pods(OPERATOR, OURS)


def leader(bed: Bed, after: str | None = None) -> str:
    """Who holds the Lease, once it is another process than that: pod and an identity of each process."""
    def holder() -> str | None:
        lease = bed.get("lease", "publication-operator", "-n", OPERATOR)
        identity = lease["spec"].get("holderIdentity") or ""
        return identity if identity.partition("_")[0] in operators(bed) and identity != after else None
    return until("an operator leads", holder)


def send_signal(bed: Bed, namespace: str, pod: str, signal: str) -> None:
    found = bed.get("pod", pod, "-n", namespace)
    container = found["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
    bed.where.on_node(found["spec"]["nodeName"], "ctr", "-n", "k8s.io", "tasks", "kill", "-s", signal, container)

"""Assembles the image of a kind node from kind/node and from what `tools/setup node` has installed."""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path

import images
from host import ROOT, TOOLS

CONTROL_PLANE = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "coredns")
KUBERNETES = TOOLS / "node/kubernetes/bin"
COMPILED = {"etcd": TOOLS / "bin/node-etcd", "coredns": TOOLS / "bin/coredns"}
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# A volume is used once. These suffice for every server that the Altinity cases add or replace.
VOLUMES = {"publication-control-plane": 1, "publication-worker": 6, "publication-worker2": 6}


def node(root: Path) -> tuple[str, dict[str, object]]:
    """Fills the directory, and returns the image's tag and configuration."""
    images.copy(TOOLS / "node/system", root)
    images.copy(ROOT / "kind/node", root)
    add_programs(root, "kubeadm", "kubelet", "kubectl")
    # An installation of the packages would have written these.
    for name in ("passwd", "group"):
        shutil.copy(root / f"usr/share/base-passwd/{name}.master", root / "etc" / name)
    (root / "etc/machine-id").touch()
    for unused in ("doc", "info", "locale", "man"):
        shutil.rmtree(root / "usr/share" / unused)
    version = kubeadm("version", "--output=short")
    (root / "kind/version").write_text(version, encoding="utf-8")
    add_kubernetes_images(root / "kind/images", version)
    add_volumes(root)
    return "localhost/kind-node:e2e", {"Entrypoint": ["/usr/local/bin/start-node"], "Env": [PATH, "container=docker"]}


def kubeadm(*arguments: str) -> str:
    return subprocess.check_output([KUBERNETES / "kubeadm", *arguments], text=True).strip()


def add_programs(root: Path, *names: str) -> None:
    (root / "usr/local/bin").mkdir(parents=True, exist_ok=True)
    for name in names:
        images.hard(COMPILED.get(name, KUBERNETES / name), root / "usr/local/bin" / name)


def add_kubernetes_images(folder: Path, version: str) -> None:
    """Two images carry all the names that kubeadm asks for. Only the pods that name no command run their entry points."""
    folder.mkdir()
    names = kubeadm("config", "images", "list", "--kubernetes-version", version).split()
    proxy = [name for name in names if "/kube-proxy:" in name]
    control_plane = [name for name in names if any(f"/{program}:" in name for program in CONTROL_PLANE)]
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        root = pod_root(Path(scratch, "every-node"), "kube-proxy")
        pause = ["/bin/busybox", "sleep", "2147483647"]
        images.archive(root, folder / "every-node.tar", *proxy, "localhost/pause:e2e", Entrypoint=pause, Env=[PATH])

        root = pod_root(Path(scratch, "control-plane"), *CONTROL_PLANE)
        shutil.copy(ROOT / "kind/local/Corefile", root)
        # The shell drops the arguments that name kubeadm's Corefile.
        dns = ["/bin/busybox", "sh", "-c", "exec coredns -conf /Corefile"]
        images.archive(root, folder / "control-plane.tar", *control_plane, Entrypoint=dns, Env=[PATH])


def pod_root(root: Path, *programs: str) -> Path:
    images.copy(TOOLS / "node/pod", root)
    shutil.rmtree(root / "usr/share")
    (root / "tmp").mkdir()
    add_programs(root, *programs)
    return root


def add_volumes(root: Path) -> None:
    """Gives each node directories as volumes, in place of the provisioner of kind's own image."""
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "standard", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    objects: list[object] = [storage_class]
    for name, count in VOLUMES.items():
        for number in range(count):
            folder = root / f"var/volumes/{number}"
            folder.mkdir(parents=True, exist_ok=True)
            # Like those of kind's provisioner, it is writable for a pod without an fsGroup.
            folder.chmod(0o777)
            objects.append(volume(name, number))
    (root / "kind/manifests/default-storage.yaml").write_text("\n---\n".join(map(json.dumps, objects)), encoding="utf-8")


def volume(node_name: str, number: int) -> dict[str, object]:
    on_its_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node_name]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": f"{node_name}-{number}"},
        "spec": {
            "storageClassName": "standard",
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "10Gi"},
            "local": {"path": f"/var/volumes/{number}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_its_node]}]}},
        },
    }

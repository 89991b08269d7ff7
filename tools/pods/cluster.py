"""The kind cluster of kind/cluster.yaml: the official images on the machine's Docker engine, or local ones on an engine of its own."""

import os
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

import own_engine
from kube import READY_S, ROOT, TOOLS, Kubernetes, run

NAME = "publication"
CONTROL_PLANE, WORKERS = f"{NAME}-control-plane", (f"{NAME}-worker", f"{NAME}-worker2")
# kind/cluster.yaml maps these: the API server, the two replicas, Keeper and the registry of one case.
PORTS = (30443, 30123, 30124, 30181, 30500)
STATE = ROOT / "target/kind"
KUBECONFIG, LOGS = STATE / "kubeconfig", STATE / "logs"
# The tools, the images, the operator's build and the three nodes together.
NEEDED_GIB = 15
STARTED = time.monotonic()


def say(text: str) -> None:
    print(f"kind: {text} ({time.monotonic() - STARTED:.0f} s)", flush=True)


def build(*command: str | Path) -> None:
    """Runs a step that can take minutes, and so shows its output."""
    if subprocess.run(command, cwd=ROOT, check=False).returncode:
        raise RuntimeError(f"{' '.join(map(str, command))} failed")


def docker_answers() -> bool:
    return bool(shutil.which("docker")) and subprocess.run(["docker", "version"], capture_output=True, check=False).returncode == 0


def exists() -> bool:
    """Says whether this clone has started a cluster that is still there."""
    if own_engine.STATE.exists():
        return own_engine.pid() is not None
    return KUBECONFIG.exists() and docker_answers() and docker_has_the_cluster()


def docker_has_the_cluster() -> bool:
    return bool(run("docker", "ps", "--all", "--quiet", "--filter", f"label=io.x-k8s.kind.cluster={NAME}"))


def is_busy(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return True
    return False


class Cluster:
    kubeconfig = KUBECONFIG
    # The report of a suite has this name.
    name = "kind"
    # What `tools/setup` installs for the local images, and the nodes that get each of them.
    local_setup: tuple[str, ...] = ("node",)
    local_images: dict[str, tuple[str, ...]] = {"member": WORKERS, "keeper": (CONTROL_PLANE,)}
    # With None, IMAGES chooses, or else whether a Docker engine answers.
    wanted_images: str | None = None
    # Whether it was started here, because nobody else's cluster may be taken down.
    ours = False

    def __init__(self) -> None:
        self.images = self._choose_images()
        self.is_local = self.images == "local"
        self.members = "kind/local" if self.is_local else "kind/clickhouse"

    def _choose_images(self) -> str:
        if exists():
            return "local" if own_engine.pid() else "official"
        return self.wanted_images or os.environ.get("IMAGES") or ("official" if docker_answers() else "local")

    def obstacles(self) -> list[str]:
        """Lists what keeps a new cluster from starting, each with its remedy."""
        if self.images not in ("local", "official"):
            return [f"IMAGES is '{self.images}': set it to local or official, or leave it out"]
        if exists():
            return ["this clone's cluster is up already: remove it with 'make kind-down', or reuse it with 'tools/e2e-pods --again'"]
        if not self.is_local and not docker_answers():
            return ["the official images need a Docker engine that answers 'docker version': start Docker, or set IMAGES=local"]
        if not self.is_local and docker_has_the_cluster():
            return [f"Docker has a kind cluster named {NAME} already: remove it with 'kind delete cluster --name {NAME}'"]
        found = own_engine.obstacles() if self.is_local else []
        for port in filter(is_busy, PORTS):
            found.append(f"port {port} of 127.0.0.1 is busy: end the program that 'ss -ltnp sport = {port}' shows")
        free = shutil.disk_usage(ROOT).free // 2**30
        if free < NEEDED_GIB:
            found.append(f"{ROOT} has {free} GiB of free disk: make room for {NEEDED_GIB} GiB")
        return found

    def up(self) -> None:
        if obstacles := self.obstacles():
            raise RuntimeError("\n".join(obstacles))
        say(f"using the {self.images} images")
        build("tools/setup", *(self.local_setup if self.is_local else ("kind",)))
        if "PUBLICATION_OPERATOR_BIN" not in os.environ:
            say("compiling the operator, which takes about 15 minutes on two cores the first time")
            # Nodes that idle would slow the compiler down.
            build("tools/static")
        shutil.rmtree(LOGS, ignore_errors=True)
        STATE.mkdir(parents=True, exist_ok=True)
        self.ours = True
        # kind writes this file last. Until then, an empty one says that the cluster is this clone's.
        KUBECONFIG.touch(mode=0o600)
        if self.is_local:
            self._create_from_local_images()
        else:
            own_engine.stop()
            self._create()
        # kind reports Ready before names resolve.
        Kubernetes(KUBECONFIG).kubectl("-n", "kube-system", "rollout", "status", "deployment/coredns", f"--timeout={READY_S}s")
        say("the cluster is up")

    def _create_from_local_images(self) -> None:
        archives = ROOT / ".tools/images"
        own_engine.start(PORTS)
        self.docker("load", "--input", archives / "node/image.tar")
        self._create("--image", "localhost/kind-node:e2e")
        for image, nodes in self.local_images.items():
            say(f"loading the image {image}")
            self.load(archives / image / "image.tar", nodes)

    def _create(self, *options: str) -> None:
        say("starting a control plane and two workers")
        # Without --retain, kind deletes a node that does not start, and its logs with it.
        self.kind("create", "cluster", "--config", "kind/cluster.yaml", "--kubeconfig", KUBECONFIG, "--retain", *options)

    def environment(self) -> dict[str, str]:
        """Returns the environment in which docker and kind reach this cluster's engine."""
        return os.environ | {"KIND_EXPERIMENTAL_PROVIDER": "docker"} | (own_engine.client_environment() if self.is_local else {})

    def kind(self, *arguments: str | Path) -> str:
        return run(TOOLS / "kind", *arguments, "--name", NAME, env=self.environment())

    def docker(self, *arguments: str | Path) -> str:
        return run("docker", *arguments, env=self.environment())

    def load(self, archive: Path, nodes: tuple[str, ...] = WORKERS) -> None:
        self.kind("load", "image-archive", archive, "--nodes", ",".join(nodes))

    def operator_image(self) -> None:
        archive = ROOT / "target/images/operator.tar"
        run("tools/image", "operator", archive)
        self.load(archive)
        # The cases run the command from where tools/static puts it.
        static = ROOT / "target/image/publication-operator"
        program = os.environ.get("PUBLICATION_OPERATOR_BIN")
        if program and not (static.exists() and static.samefile(program)):
            static.parent.mkdir(exist_ok=True)
            shutil.copy(program, static)

    def on_node(self, node: str, *command: str) -> str:
        return self.docker("exec", node, *command)

    def down(self) -> None:
        """Keeps the logs of the nodes and their pods, and removes the rest. A second Ctrl-C does not interrupt that."""
        for ending in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(ending, signal.SIG_IGN)
        was_up = exists()
        if was_up:
            # On the local images this writes the logs and then fails, because their nodes have no crictl.
            export: list[str | Path] = [TOOLS / "kind", "export", "logs", LOGS, "--name", NAME]
            subprocess.run(export, env=self.environment(), capture_output=True, check=False)
        if was_up and not self.is_local:
            self.kind("delete", "cluster", "--kubeconfig", KUBECONFIG)
        own_engine.stop()
        KUBECONFIG.unlink(missing_ok=True)
        say(f"the cluster is gone, and its logs are in {LOGS.relative_to(ROOT)}" if was_up else "no cluster is up")


class LocalCluster(Cluster):
    name = "pods"
    wanted_images = "local"

"""Where the pods run: the local node with images that are built here, or kind with the official ones. The suite is the same."""
import json
import re
import secrets
import shutil
import subprocess

from holds import release_all
from kube import READY_S, ROOT, Kubernetes, run, until
from members import PODS, Members

OPERATOR, SPACE = "publication-system", "shop"
NEWER_FIELD = "admissionDeadlineSeconds"
# What a platform would turn on. With a lease this short a killed leader is not waited for long.
VALUES = ["image.repository=publication-operator", "image.tag=e2e", "image.pullPolicy=Never", "podDisruptionBudget.enabled=true",
          "networkPolicy.enabled=true", "metrics.service.enabled=true", "leaderElection.leaseDurationSeconds=8"]


def version_numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)[:3]]


class LocalNode:
    name, members = "pods", "kind/local"
    images: tuple[str, ...] = ("member", "keeper")
    # Whether it was started here: nobody else's is taken down.
    ours = False
    kubeconfig = ROOT / "target/node/kubeconfig"

    def up(self) -> None:
        run("tools/node", "up")
        self.ours = True
        for image in self.images:
            self._image(image)

    def operator_image(self) -> None:
        self._image("operator")

    @staticmethod
    def _image(name):
        archive = f"target/images/{name}.tar"
        run("tools/image", name, archive)
        run("tools/node", "import", archive)

    @staticmethod
    def on_node(*command: str) -> str:
        return run("tools/node", "exec", *command)

    @staticmethod
    def down():
        return subprocess.run(["tools/node", "down"], cwd=ROOT, check=False).returncode


class Kind:
    """Never run by the project so far (docs/internals/testing.md): it needs docker, kind and a registry that has the images."""
    name, members = "kind", "kind/clickhouse"
    ours = False
    kubeconfig = ROOT / "target/kind/kubeconfig"
    logs = ROOT / "target/kind/logs"
    cluster, image = "publication", "publication-operator:e2e"

    def up(self) -> None:
        shutil.rmtree(self.logs, ignore_errors=True)
        missing = [tool for tool in ("docker", "kind") if shutil.which(tool) is None]
        if missing:
            raise RuntimeError(f"missing: {', '.join(missing)}")
        if self.cluster in run("kind", "get", "clusters").split():
            raise RuntimeError(f"kind has a cluster named {self.cluster} already. If --keep left it, go on with --again, "
                               f"or remove it with: kind delete cluster --name {self.cluster}")
        self.kubeconfig.parent.mkdir(parents=True, exist_ok=True)
        # Without --retain, kind deletes a node that does not start, and its logs with it.
        self.ours = True
        run("kind", "create", "cluster", "--name", self.cluster, "--config", "kind/cluster.yaml", "--kubeconfig", self.kubeconfig,
            "--retain", "--wait", f"{READY_S}s")
        self._check_version()

    def _check_version(self) -> None:
        """Helm would refuse the chart only after the images are pulled and the operator is built."""
        chart = (ROOT / "charts/publication-operator/Chart.yaml").read_text(encoding="utf-8")
        needed, = re.findall(r'^kubeVersion: ">=([\d.]+)', chart, re.MULTILINE)
        found = json.loads(Kubernetes(self.kubeconfig).kubectl("version", "-o", "json"))["serverVersion"]["gitVersion"]
        if version_numbers(found) < version_numbers(needed):
            raise RuntimeError(f"kind started Kubernetes {found}, and the chart needs {needed} or newer. "
                               "Install a newer kind, or give the node a newer image in kind/cluster.yaml")

    def operator_image(self):
        """That of the Dockerfile."""
        run("tools/static")
        run("docker", "build", "-q", "-f", "Dockerfile", "-t", self.image, "target/image")
        run("kind", "load", "docker-image", "--name", self.cluster, self.image)

    def on_node(self, *command: str) -> str:
        return run("docker", "exec", f"{self.cluster}-control-plane", *command)

    def down(self) -> int:
        """Keeps the logs of the node and its pods. The cluster is deleted even if kind cannot export them."""
        subprocess.run(["kind", "export", "logs", self.logs, "--name", self.cluster], cwd=ROOT, check=False)
        delete = ["kind", "delete", "cluster", "--name", self.cluster, "--kubeconfig", self.kubeconfig]
        return subprocess.run(delete, cwd=ROOT, check=False).returncode


class Operated(Kubernetes):
    """A Kubernetes cluster that gets the chart's operator."""

    def __init__(self, where: LocalNode | Kind, again: bool) -> None:
        super().__init__(where.kubeconfig)
        self.where = where
        where.ours = again

    def before_case(self) -> None:
        """Undoes what a failed case may have left."""

    def install(self, *options: str) -> None:
        values = [word for value in (*VALUES, *options) for word in ("--set", value)]
        # Helm 4 refuses to install kinds over other ones that somebody else applied.
        self.helm("upgrade", "--install", "publication-operator", "charts/publication-operator", "--namespace", OPERATOR,
                  "--create-namespace", "--skip-crds", "--wait", "--timeout", f"{READY_S}s", *values)

    def ready(self) -> None:
        self.kubectl("-n", "platform", "wait", "publicationcluster/analytics", "--for=condition=Ready", f"--timeout={READY_S}s")

    def rolled_out(self, namespace: str, workload: str) -> None:
        self.kubectl("-n", namespace, "rollout", "status", workload, f"--timeout={READY_S}s")

    def restart_operator(self) -> None:
        """A new image has the tag of the old one, so nothing else would start it."""
        self.kubectl("-n", OPERATOR, "rollout", "restart", "deployment/publication-operator")
        self.rolled_out(OPERATOR, "deployment/publication-operator")


class Bed(Operated):
    """A cluster with two members, one Keeper, and the operator as `helm install --wait` leaves it."""

    def __init__(self, where, again=False):
        super().__init__(where, again)
        self.members = Members.left() if again else Members()
        if not again:
            self._start()
        where.operator_image()
        self.register()
        self.install()
        if again:
            self.restart_operator()
        self.ready()
        self.engine = self.members.sql("ch-0", "SELECT version()")
        self.members.remember(self.engine)

    def _start(self):
        self.where.up()
        for namespace in ("clickhouse", "platform", SPACE):
            self.namespace(namespace)
        self.secret("clickhouse", "ch-access", adminPassword=self.members.admin, clusterSecret=secrets.token_hex(16))
        self.kubectl("apply", "-k", self.where.members)
        for workload in ("keeper", "ch"):
            self.rolled_out("clickhouse", f"statefulset/{workload}")
        for database in ("publication", "shop"):
            create = f"CREATE DATABASE IF NOT EXISTS {database} ENGINE = Atomic"
            for pod in PODS:
                until(pod, lambda: self.members.sql(pod, create))  # pylint: disable=cell-var-from-loop
        self.kubectl("apply", "--server-side", "-k", "crds")

    def before_case(self) -> None:
        release_all(self.members)

    def register(self) -> None:
        """The PublicationCluster, and the operator's ClickHouse user with exactly the rights that `grants` prints."""
        self.kubectl("apply", "-f", "kind/publication-cluster.yaml")
        self.members.everywhere(f"CREATE USER OR REPLACE publisher IDENTIFIED BY '{self.members.password}'")
        self.store_password()
        printed = run("target/image/publication-operator", "grants", "--cluster", "analytics", "-n", "platform", "-o", "json", env=self.env)
        for statement in json.loads(printed)["statements"]:
            self.members.everywhere(statement["sql"])

    def store_password(self) -> None:
        self.secret("platform", "ch-publisher", username="publisher", password=self.members.password)

    def older_kinds(self):
        """ClusterPublications as in a release that did not have one of their fields yet."""
        crd = json.loads(self.kubectl("create", "--dry-run=client", "-o", "json", "-f", "crds/clusterpublications.yaml"))
        schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
        del schema["properties"]["spec"]["properties"][NEWER_FIELD]
        self.apply(crd, options=("--server-side",))

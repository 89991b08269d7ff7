"""What the cases find on the kind cluster: the chart's operator, and ClickHouse in pods."""
import json
import secrets
from pathlib import Path

from cluster import WORKERS, Cluster
from holds import release_all
from kube import READY_S, ROOT, Kubernetes, run, until
from members import PODS, Members

OPERATOR, SPACE = "publication-system", "shop"
CHART = "charts/publication-operator"
NEWER_FIELD = "admissionDeadlineSeconds"
# What a platform would turn on. With a lease this short a killed leader is not waited for long.
VALUES = ["image.repository=publication-operator", "image.tag=e2e", "image.pullPolicy=Never", "podDisruptionBudget.enabled=true",
          "networkPolicy.enabled=true", "metrics.service.enabled=true", "leaderElection.leaseDurationSeconds=8"]


class Operated(Kubernetes):
    """A Kubernetes cluster that gets the chart's operator."""

    def __init__(self, where: Cluster, again: bool) -> None:
        super().__init__(where.kubeconfig)
        self.where = where
        where.ours = again

    def before_case(self) -> None:
        """Undoes what a failed case may have left."""

    def apply_crds(self, source: Path = ROOT) -> None:
        """As docs/operations/upgrade.md says."""
        self.kubectl("apply", "--server-side", "--force-conflicts", "-f", "-", text=self.helm("show", "crds", source / CHART))

    def install(self, *options: str, source: Path = ROOT) -> None:
        values = [word for value in (*VALUES, *options) for word in ("--set", value)]
        # Helm 4 refuses to install kinds over other ones that somebody else applied.
        self.helm("upgrade", "--install", "publication-operator", source / CHART, "--namespace", OPERATOR,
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

    def __init__(self, where: Cluster, again: bool = False) -> None:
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
        self.where.docker("start", *WORKERS)
        self.kubectl("uncordon", *WORKERS)
        until("both replicas answer", lambda: self.members.everywhere("SELECT 1"), READY_S)
        release_all(self.members)

    def register(self) -> None:
        """The PublicationCluster, and the operator's ClickHouse user with exactly the rights that `grants` prints."""
        self.kubectl("apply", "-f", "kind/publication-cluster.yaml")
        self.members.everywhere(f"CREATE USER OR REPLACE publisher IDENTIFIED BY '{self.members.password}'")
        self.store_password()
        self.grant()

    def grant(self, *options: str) -> None:
        """Runs on every member what `grants` prints with these options."""
        printed = run("target/image/publication-operator", "grants", "--cluster", "platform/analytics", "-o", "json", *options, env=self.env)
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

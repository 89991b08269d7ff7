"""From servers that have no user of ours to rebuilt tables, with the commands and manifests of a newcomer."""
import re
import secrets
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

from beds import OPERATOR, SPACE, Bed
from kube import READY_S, ROOT, check, until
from members import PODS, host
from processes import leader, send_signal

IMAGE, ROWS = "publication-operator:e2e", 5000
# The table as config/samples/rebuild-job.yaml defines it, but with another key.
EVENTS = "(id UInt64, user_id UInt32, at DateTime) ENGINE = ReplicatedMergeTree PARTITION BY toYYYYMM(at) ORDER BY id"
KEY = "user_id, at"
INIT = ("init", "--apply", "--rebuilds", "--url", f"http://{host('ch-0')}:8123", "--clickhouse-user", "harness", "--database", "shop",
        "--name", "analytics", "-n", "platform", "--allow-namespace", SPACE, "--yes")
REBUILD = ("rebuild", "shop.events", "-n", SPACE, "--order-by", KEY, "--yes")


def first_rebuild(bed: Bed) -> list[str]:
    """helm install, init --apply and rebuild change a key under inserts, as does a manifest with a killed operator; repeats copy nothing"""
    with unregistered(bed):
        with inserts_into(bed, "events") as seen:
            bed.install()
            command(bed, *INIT)
            seen.append(command(bed, *REBUILD))
        return seen + by_manifest(bed) + repeats(bed)


@contextmanager
def unregistered(bed: Bed) -> Iterator[None]:
    """Removes the operator and its users, so that a case can install and register it. Afterwards the bed has its own again."""
    unregister(bed)
    bed.helm("uninstall", "publication-operator", "--namespace", OPERATOR, "--wait")
    try:
        yield
    finally:
        # A case that has failed may have left the CRDs of another release.
        bed.apply_crds()
        bed.install()
        unregister(bed)
        bed.register()
        bed.ready()


def unregister(bed: Bed) -> None:
    bed.before_case()
    bed.kubectl("-n", SPACE, "delete", "tablerebuilds,jobs", "--all", f"--timeout={READY_S}s")
    bed.kubectl("-n", "platform", "delete", "publicationcluster/analytics", "--ignore-not-found", f"--timeout={READY_S}s")
    bed.kubectl("-n", "platform", "delete", "secret", "ch-publisher", "ch-rebuilder", "--ignore-not-found")
    bed.members.everywhere("DROP USER IF EXISTS publisher, rebuilder")


def command(bed: Bed, *args: str) -> str:
    """Runs the tool as a Kubernetes administrator, in a pod because it must resolve the servers. Only init gets a ClickHouse password."""
    name, account = f"{args[0]}-{secrets.token_hex(3)}", {"name": "newcomer", "namespace": "clickhouse"}
    password = {"name": "CLICKHOUSE_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "ch-access", "key": "adminPassword"}}}
    container = {"name": "tool", "image": IMAGE, "args": args, "env": [password] if args[0] == "init" else []}
    pod = {"serviceAccountName": "newcomer", "restartPolicy": "Never", "containers": [container]}
    bed.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account},
              {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "newcomer"},
               "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
               "subjects": [{"kind": "ServiceAccount", **account}]},
              {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": "clickhouse"},
               "spec": {"backoffLimit": 0, "template": {"spec": pod}}})
    return output_of(bed, "clickhouse", name)


def output_of(bed: Bed, namespace: str, job: str) -> str:
    """Waits for the Job, which must succeed."""
    bed.kubectl("-n", namespace, "wait", f"job/{job}", "--for=jsonpath={.status.conditions[0].status}=True", f"--timeout={READY_S}s")
    said = bed.kubectl("-n", namespace, "logs", f"job/{job}").strip()
    conditions = {it["type"] for it in bed.get("job", job, "-n", namespace)["status"]["conditions"]}
    check(f"{said}\nfailures of {job}", conditions & {"Failed", "FailureTarget"}, set())
    return said


@contextmanager
def inserts_into(bed: Bed, table: str, months: int = 1) -> Iterator[list[str]]:
    """Creates the table with that many partitions, and keeps inserting into the newest.

    Afterwards every pod must have the new key, and each acknowledged row once.
    """
    members, stop = bed.members, Event()
    insert = f"INSERT INTO shop.{table} (id, user_id, at) SELECT number, number % 97, now()"
    members.sql("ch-0", f"DROP TABLE IF EXISTS shop.{table} ON CLUSTER main SYNC")
    members.sql("ch-0", f"CREATE TABLE shop.{table} ON CLUSTER main {EVENTS}")
    members.sql("ch-0", f"{insert} - toIntervalMonth(number % {months}) FROM numbers({ROWS})")

    def write() -> int:
        rows = ROWS
        while not stop.wait(0.5):
            try:
                members.sql(PODS[rows % 2], f"{insert} FROM numbers({rows}, 1)")
                rows += 1
            except RuntimeError as error:
                # The guide tells writers to retry these two.
                if not re.search(r"Code: (252|741)\.", str(error)):
                    raise
        return rows

    seen: list[str] = []
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield seen
        finally:
            stop.set()
    rows = writer.result()
    members.everywhere(f"SYSTEM SYNC REPLICA shop.{table}")
    keys = members.everywhere(f"SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = '{table}'")
    written = f"SELECT arraySort(groupArray((number, number % 97))) FROM numbers({rows})"
    ids = members.everywhere(f"SELECT count(), arraySort(groupArray((id, user_id))) = ({written}) FROM shop.{table}")
    seen += [check(f"key of {table} by pod", keys, [KEY] * 2), check("rows were inserted meanwhile", rows > ROWS, True),
             check("rows by pod, and whether each is there once", ids, [f"{rows}\t1"] * 2)]


def apply_rebuild(bed: Bed, name: str, target: str = "clicks", **spec: object) -> None:
    bed.apply({"apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "TableRebuild", "metadata": {"name": name, "namespace": SPACE},
               "spec": {"clusterRef": {"name": "analytics", "namespace": "platform"}, "database": "shop", "target": target,
                        "definition": {"orderBy": KEY}, **spec}})


def reason_of(bed: Bed, name: str) -> str:
    """Waits for the TableRebuild, which must succeed, and gives the reason of Ready."""
    bed.kubectl("-n", SPACE, "wait", f"tablerebuild/{name}", "--for=jsonpath={.status.phase}=Completed", f"--timeout={READY_S}s")
    status = bed.get("tablerebuild", name, "-n", SPACE)["status"]
    check(f"outcome in {status}", status["outcome"], "Succeeded")
    return next(str(it["reason"]) for it in status["conditions"] if it["type"] == "Ready")


def copies(bed: Bed) -> int:
    """Counts the INSERT statements of the rebuildUser."""
    for pod in PODS:
        bed.members.flush_query_log(pod)
    query = "SELECT count() FROM system.query_log WHERE type = 'QueryStart' AND user = 'rebuilder' AND query_kind = 'Insert'"
    return sum(map(int, bed.members.everywhere(query)))


def by_manifest(bed: Bed) -> list[str]:
    """The leader is killed when only one server has the candidate. A missing grant holds it at that point."""
    with inserts_into(bed, "clicks") as seen:
        bed.members.sql("ch-1", "REVOKE CREATE TABLE ON shop.* FROM rebuilder")
        apply_rebuild(bed, "clicks")
        created, = until("the candidate on ch-0", lambda: bed.members.tables("clicks__pub")[0] or None).values()
        killed = leader(bed)
        send_signal(bed, OPERATOR, killed.partition("_")[0], "SIGKILL")
        check("candidates on ch-1", bed.members.tables("clicks__pub")[1], {})
        bed.members.sql("ch-1", "GRANT CREATE TABLE ON shop.* TO rebuilder")
        seen.append(f"{killed} was killed, {leader(bed, after=killed)} leads")
        reason_of(bed, "clicks")
    return [*seen, check("the live table by pod", [it["clicks"] for it in bed.members.tables("clicks")], [created] * 2),
            check("candidates left", bed.members.tables("clicks__pub"), [{}, {}])]


def repeats(bed: Bed) -> list[str]:
    def state() -> object:
        versions = [it["metadata"]["resourceVersion"] for it in bed.get("secrets", "-n", "platform")["items"]]
        return versions, copies(bed), bed.members.tables("events"), bed.members.tables("clicks")

    check("the query log shows the earlier copies", copies(bed) > 0, True)
    before = state()
    command(bed, *INIT)
    seen = [command(bed, *REBUILD, "--if-changed")]
    job = re.sub(r"image: \S+", f"image: {IMAGE}", (ROOT / "config/samples/rebuild-job.yaml").read_text(encoding="utf-8"))
    for _ in range(2):
        bed.kubectl("-n", SPACE, "apply", "-f", "-", text=job)
        seen.append(output_of(bed, SPACE, "rebuild-events"))
        bed.kubectl("-n", SPACE, "delete", "job/rebuild-events", "--cascade=foreground")
    apply_rebuild(bed, "clicks-again")
    return [*seen, check("the TableRebuild under another name", reason_of(bed, "clicks-again"), "Unchanged"),
            check("versions of the Secrets, copy statements and tables", state(), before)]

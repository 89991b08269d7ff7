"""`import` as the Job of its guide, from one further server that has no Keeper."""

import re
import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import snippets
from beds import SPACE, Bed
from first_rebuild import IMAGE, output_of
from kube import READY_S, ROOT, check, until
from members import host

OLD = "old.clickhouse.svc.cluster.local"
SCHEMA = (
    "CREATE DATABASE shop",
    "CREATE TABLE shop.visits (id UInt64, day Date, cents UInt32) ENGINE = MergeTree PARTITION BY day ORDER BY id",
    "CREATE TABLE shop.visits_daily (day Date, cents UInt64) ENGINE = SummingMergeTree ORDER BY day",
    "CREATE MATERIALIZED VIEW shop.visits_view TO shop.visits_daily AS SELECT day, sum(cents) AS cents FROM shop.visits GROUP BY day",
)
INSERT = "INSERT INTO shop.visits SELECT number, toDate('2026-11-01') + number % 3, number % 7 FROM numbers({}, {})"
# With this threshold, the late row is copied alone.
SLICES = "--slice-bytes=100"
ADDED = "SELECT count() > 0 FROM system.query_log WHERE user = 'author' AND position(query, 'ATTACH PARTITION') > 0"
READS = ("SELECT * FROM shop.visits ORDER BY id", "SELECT day, sum(cents) FROM shop.visits_daily GROUP BY day ORDER BY day")


@contextmanager
def old_server(bed: Bed) -> Iterator[Callable[[str], str]]:
    """Starts a pod with the replicas' image, and gives a function that runs SQL there through the API server."""
    password, name = secrets.token_hex(16), {"name": "old", "namespace": "clickhouse"}
    replica = bed.get("statefulset", "ch", "-n", "clickhouse")["spec"]["template"]["spec"]
    mounts = [
        {"name": "config", "mountPath": "/etc/clickhouse-server/config.d/listen.xml", "subPath": "listen.xml"},
        {"name": "users", "mountPath": "/etc/clickhouse-server/users.d/harness.xml", "subPath": "users.xml"},
        {"name": "data", "mountPath": "/var/lib/clickhouse"},
    ]
    container = replica["containers"][0] | {"env": [{"name": "ADMIN_PASSWORD", "value": password}], "volumeMounts": mounts}
    volumes = [it for it in replica["volumes"] if it["name"] == "users"]
    volumes += [{"name": "config", "configMap": {"name": "old"}}, {"name": "data", "emptyDir": {}}]
    pod = {"securityContext": replica["securityContext"], "containers": [container], "volumes": volumes}
    listen = "<clickhouse><listen_host>0.0.0.0</listen_host></clickhouse>"
    ports = [{"name": "http", "port": 8123}, {"name": "native", "port": 9000}]
    bed.apply(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": name, "data": {"listen.xml": listen}},
        {"apiVersion": "v1", "kind": "Service", "metadata": name, "spec": {"selector": {"app": "old"}, "ports": ports}},
        {"apiVersion": "v1", "kind": "Pod", "metadata": {**name, "labels": {"app": "old"}}, "spec": pod},
    )

    def sql(query: str) -> str:
        url = f"/api/v1/namespaces/clickhouse/services/old:8123/proxy/?user=harness&password={password}"
        return bed.kubectl("create", "--raw", url, "-f", "-", text=query).strip()

    try:
        until("the old server answers", lambda: sql("SELECT 1"), READY_S)
        yield sql
    finally:
        bed.kubectl("-n", "clickhouse", "delete", "pod/old", "service/old", "configmap/old")


def grants(block: str, password: str) -> list[str]:
    lines = block.replace("…", password).replace("CREATE USER", "CREATE USER OR REPLACE").splitlines()
    return [line for line in lines if not line.startswith("--")]


def run_job(bed: Bed, *more: str) -> str:
    job = (ROOT / "config/samples/import-job.yaml").read_text(encoding="utf-8")
    job = re.sub(r"image: \S+", f"image: {IMAGE}", job).replace("//ch-0.ch:", f"//{host('ch-0')}:").replace("//old:", f"//{OLD}:")
    job = re.sub(r"(args: \[.*)\]", lambda args: ", ".join([args[1], *more]) + "]", job)
    bed.kubectl("replace", "--force", "-f", "-", text=job)
    return output_of(bed, SPACE, "import-shop")


def imported(bed: Bed) -> list[str]:
    """The guide's Job copies a plain server's table, view and rollup; with --finish every replica has their rows, also the later ones"""
    members, password = bed.members, secrets.token_hex(16)
    for table in ("visits_view", "visits_daily", "visits"):
        members.sql("ch-0", f"DROP TABLE IF EXISTS shop.{table} ON CLUSTER main SYNC")
    for statement in grants(snippets.IMPORT_AUTHOR_GRANTS, password):
        members.everywhere(statement)
    bed.secret(SPACE, "import-shop", **{"password": password, "from-password": password})
    with old_server(bed) as old:
        for statement in (*SCHEMA, INSERT.format(0, 1000), *grants(snippets.IMPORT_SOURCE_GRANTS, password)):
            old(statement)
        seen = [run_job(bed)]
        old("SYSTEM STOP MERGES shop.visits")
        old(INSERT.format(1000, 1))
        seen += [run_job(bed, "--finish", "--yes", SLICES), check("rows of the source", old("SELECT count() FROM shop.visits"), "1001")]
        members.sql("ch-0", "SYSTEM FLUSH LOGS")
        seen.append(check("slices that were added", members.sql("ch-0", ADDED), "1"))
        for read in READS:
            source = old(read)
            same = [it == source for it in members.everywhere(read)]
            seen.append(check(f"whether each pod agrees with the source on {read}", same, [True] * 2))
        # The view works on the new cluster as it did on the old one.
        old(INSERT.format(1001, 5))
        members.sql("ch-1", INSERT.format(1001, 5))
        members.everywhere("SYSTEM SYNC REPLICA shop.visits_daily")
        return [*seen, check("the rollup by pod after a later insert", members.everywhere(READS[1]), [old(READS[1])] * 2)]

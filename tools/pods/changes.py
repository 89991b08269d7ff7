"""Altinity changes the cluster while one table is published again and again. Each case starts where the one before ended."""

import json
import os
import secrets
import subprocess
from collections.abc import Callable
from contextlib import suppress

import snippets
from altinity import NAMESPACE, RECONCILED_S, Bed
from beds import SPACE
from kube import ROOT, TOOLS, check, until
from kube import run as run_program

FIRST = "chi-db-main-0-0"
REPEAT = (2, 3)


def create_table(bed: Bed, prefix: str) -> str:
    """With a Distributed table, whose key tells `publish` where rows go once there are two shards."""
    name = f"{prefix}_{secrets.token_hex(3)}"
    bed.sql(FIRST, f"CREATE TABLE shop.{name} ON CLUSTER main (id UInt64, value String) ENGINE = ReplicatedMergeTree ORDER BY id")
    bed.sql(FIRST, f"CREATE TABLE shop.{name}_all ON CLUSTER main AS shop.{name} ENGINE = Distributed(main, shop, {name}, id)")
    return name


def publish(bed: Bed, target: str) -> list[str]:
    """Publishes new rows as a scheduler would, through any ready server. Gives the rows that plain SQL returns for the query."""
    run = secrets.token_hex(4)
    query = f"SELECT number AS id, '{run}' AS value FROM numbers(20)"
    command = ["target/image/publication-operator", "publish", "-n", SPACE, "--cluster", "platform/analytics", "--database", "shop",
               "--target", target, "--query", query, "--unique", "id", "--invocation-id", run, "--timeout", "1m"]
    login = {"CLICKHOUSE_URL": "http://127.0.0.1:30123", "CLICKHOUSE_USER": "harness", "CLICKHOUSE_PASSWORD": bed.admin}

    def attempt() -> list[str]:
        done = subprocess.run(command, cwd=ROOT, env=os.environ | bed.env | login, capture_output=True, text=True, check=False)
        if done.returncode:
            error = RuntimeError if done.returncode in REPEAT else AssertionError
            raise error(f"publish {run} exits with {done.returncode}:\n{done.stdout}{done.stderr}")
        return until("a server runs the query", lambda: sorted(bed.sql(FIRST, query).splitlines()))

    return until(f"publication {run}", attempt, RECONCILED_S)


def rows(bed: Bed, server: str, target: str) -> list[str]:
    bed.sql(server, f"SYSTEM SYNC REPLICA shop.{target} LIGHTWEIGHT")
    return sorted(bed.sql(server, f"SELECT * FROM shop.{target}").splitlines())


def shard(server: str) -> str:
    return server.rpartition("-")[0]


def check_rows(found: dict[str, list[str]], expected: list[str]) -> str:
    """The replicas of each shard agree, and the shards together have exactly these rows."""
    shards: dict[str, list[str]] = {}
    for server, own in found.items():
        check(f"rows on {server}, against its shard's first replica", own, shards.setdefault(shard(server), own))
    check(f"rows of {', '.join(found)}", sorted(row for own in shards.values() for row in own), expected)
    return f"rows by server: { {server: len(own) for server, own in found.items()} }"


def check_everywhere(bed: Bed, target: str, expected: list[str]) -> str:
    return check_rows({server: rows(bed, server, target) for server in bed.servers()}, expected)


def check_participants(bed: Bed, target: str, expected: list[str]) -> None:
    """Reads the servers that the last publication ran on. One that Altinity has stopped or removed since then cannot be read."""
    publications = [it for it in bed.get("cpub", "-n", SPACE)["items"] if it["spec"]["target"] == target]
    last = max(publications, key=lambda it: it["metadata"]["creationTimestamp"])
    servers, found = [replica["host"] for replica in last["status"]["replicas"]], {}
    for server in servers:
        with suppress(RuntimeError):
            found[server] = rows(bed, server, target)
    if {shard(server) for server in found} == {shard(server) for server in servers}:
        check_rows(found, expected)


def while_publishing(bed: Bed, change: Callable[[], None]) -> list[str]:
    """Publishes one table until Altinity has made the change. Another table is published only before it."""
    busy, idle = create_table(bed, "busy"), create_table(bed, "idle")
    untouched, expected, count = publish(bed, idle), publish(bed, busy), 0
    change()

    def published_until_reconciled() -> bool | None:
        nonlocal expected, count
        expected, count = publish(bed, busy), count + 1
        check_participants(bed, busy, expected)
        return bed.reconciled() or None

    def last_one_everywhere() -> str:
        try:
            return check_everywhere(bed, busy, expected)
        except AssertionError as error:  # Altinity may have copied an older table, which the operator still has to replace.
            raise RuntimeError(error) from error

    until("Altinity has finished", published_until_reconciled, RECONCILED_S)
    return [
        f"{count} publications meanwhile; the last one has {until('every replica has the last publication', last_one_everywhere)}",
        f"the table that was not published has {check_everywhere(bed, idle, untouched)}",
        f"the next publication has {check_everywhere(bed, busy, publish(bed, busy))}",
    ]


def lay_out(bed: Bed, shards: list[dict[str, int]]) -> None:
    cluster, = bed.get("chi", "db", "-n", NAMESPACE)["spec"]["configuration"]["clusters"]
    cluster["layout"] = {"shards": shards}
    bed.change(json.dumps({"spec": {"configuration": {"clusters": [cluster]}}}))


def resize(bed: Bed, *replicas: int) -> None:
    """To that many replicas in each shard."""
    lay_out(bed, [{"replicasCount": count} for count in replicas])


def replica_added(bed: Bed) -> list[str]:
    """Altinity adds a replica while publications keep arriving"""
    return while_publishing(bed, lambda: resize(bed, 2))


def shard_added(bed: Bed) -> list[str]:
    """Altinity adds a shard while publications keep arriving"""
    return while_publishing(bed, lambda: resize(bed, 2, 1))


def volume_lost(bed: Bed) -> list[str]:
    """A replica loses its volume, and Altinity rebuilds it while publications keep arriving"""

    def lose() -> None:
        # Without the StatefulSet, Kubernetes does not replace the claim before Altinity has seen that it is gone.
        bed.kubectl("-n", NAMESPACE, "delete", "statefulset/chi-db-main-0-1", "pvc/data-chi-db-main-0-1-0")
        bed.change()

    return while_publishing(bed, lose)


def replica_removed(bed: Bed) -> list[str]:
    """Altinity removes a replica while publications keep arriving"""
    return while_publishing(bed, lambda: resize(bed, 1, 1))


def servers_restarted(bed: Bed) -> list[str]:
    """Altinity restarts every server while publications keep arriving"""
    starts = "SELECT now() - uptime()"
    before = bed.sql(FIRST, "SELECT now()")
    seen = while_publishing(bed, lambda: bed.change('{"spec": {"restart": "RollingUpdate"}}'))
    return [*seen, check("servers that were not restarted", [it for it in bed.servers() if bed.sql(it, starts) < before], [])]


def run_command(bed: Bed, *arguments: str) -> str:
    login = {"CLICKHOUSE_URL": "http://127.0.0.1:30123", "CLICKHOUSE_USER": "harness", "CLICKHOUSE_PASSWORD": bed.admin}
    return str(run_program("target/image/publication-operator", *arguments, "--cluster", "platform/analytics", env=bed.env | login))


def table_rebuilt(bed: Bed) -> list[str]:
    """The users of the installer guide can give a table another sorting key"""
    table = create_table(bed, "sorted")
    expected = publish(bed, table)
    said = run_command(bed, "rebuild", f"shop.{table}", "-n", SPACE, "--order-by", "value,id", "--yes", "--timeout", "10m")
    for server in bed.servers():
        key = bed.sql(server, f"SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = '{table}'")
        check(f"sorting key on {server}", key, "value, id")
    return [said, check_everywhere(bed, table, expected)]


def allow_rebalances(bed: Bed) -> None:
    """The installation declares both users, so it also gets the statements that `grants` prints."""
    grants: dict[str, list[str]] = {}
    for statement in json.loads(run_command(bed, "grants", "--rebalance", "-o", "json"))["statements"]:
        grant, _, grantee = statement["sql"].rpartition(" TO ")
        grants.setdefault(f"{grantee.strip('`')}/grants/query", []).append(grant)
    bed.change(json.dumps({"spec": {"restart": None, "configuration": {"users": grants}}}))
    bed.wait_reconciled()


def wait_followed(bed: Bed) -> None:
    bed.wait_reconciled()
    known = ("pubc", "analytics", "-n", "platform")
    until("the operator has the servers", lambda: len(bed.get(*known)["status"]["members"]) == len(bed.servers()) or None)
    bed.kubectl("wait", *known, "--for=condition=Ready", f"--timeout={RECONCILED_S}s")


def shard_filled(bed: Bed) -> list[str]:
    """Altinity adds a shard, and one command fills it"""
    allow_rebalances(bed)
    table = create_table(bed, "moved")
    expected = publish(bed, table)
    shards = len({shard(server) for server in bed.servers()}) + 1
    resize(bed, *[1] * shards)
    wait_followed(bed)
    said = run_command(bed, "rebalance", "shop", "-n", SPACE, "--accept", "MixedReads", "--yes", "--timeout", "10m")
    for at, server in enumerate(bed.servers()):
        check(f"rows on {server}", rows(bed, server, table), [row for row in expected if int(row.split()[0]) % shards == at])
    return [said, check_everywhere(bed, table, expected)]


def in_the_pod(bed: Bed, command: str) -> str:
    """Only a pod reaches every server. Gives the command's output, whatever its exit code is."""
    pod = [str(TOOLS / "kubectl"), "-n", "publication-system", "exec", "deploy/publication-operator", "--", "/publication-operator"]
    return subprocess.run([*pod, *command.split()[1:]], env=os.environ | bed.env, capture_output=True, text=True, check=False).stdout


def forget_the_shard(bed: Bed) -> None:
    seen = json.loads(until("the verdict is printed", lambda: in_the_pod(bed, f"{snippets.FORGET_A_SHARD} -o json") or None))
    metadata = {"generateName": "verdict-", "namespace": seen["namespace"]}
    verdict = {"apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "PublicationVerdict", "metadata": metadata, "spec": seen["spec"]}
    bed.kubectl("create", "-f", "-", text=json.dumps(verdict))


def shard_removed(bed: Bed) -> list[str]:
    """The commands of the guide empty the last shard, and Altinity removes it without a loss"""
    table, servers = create_table(bed, "kept"), bed.servers()
    expected = publish(bed, table)
    staying = [{"replicasCount": 1}] * (len(servers) - 1)
    lay_out(bed, [*staying, {"replicasCount": 1, "weight": 0}])
    weight = "SELECT min(shard_weight) FROM system.clusters WHERE cluster = 'main'"
    until("every server has the weight", lambda: all(bed.sql(it, weight) == "0" for it in servers) or None, RECONCILED_S)
    wait_followed(bed)

    def doctor() -> str:
        return " ".join(in_the_pod(bed, snippets.CHECK_A_SHARD).split())

    check("doctor names the table", f"shop.{table}" in doctor(), True)
    said = run_command(bed, *snippets.EMPTY_A_SHARD.split()[1:], "--yes")
    until("the shard can be removed", lambda: f"shard {len(servers)} can be removed" in doctor() or None, RECONCILED_S)
    lay_out(bed, staying)
    bed.wait_reconciled()
    forget_the_shard(bed)
    wait_followed(bed)
    return [said, check_everywhere(bed, table, expected)]


CASES = (replica_added, table_rebuilt, shard_added, volume_lost, replica_removed, servers_restarted, shard_filled, shard_removed)

"""What only pods show. Each case takes the bed and gives its evidence; an error is its failure."""
import json
import secrets
import subprocess
from datetime import datetime
from zoneinfo import ZoneInfo

import snippets
from beds import NEWER_FIELD, OPERATOR, SPACE, Bed
from certified import certified
from first_rebuild import first_rebuild
from holds import Hold
from imported import imported
from installation import installed_by_make
from kube import OUTCOME_S, READY_S, TOOLS, check, run, until
from last_release import release_replaced
from members import PODS, host
from nodes import leader_drained, worker_stopped
from processes import OURS, leader, operators, send_signal
from publication import WHOLE, Publication
from readme import first_screen

KIND = "clusterpublications.clickhouse.dpone.dev"
ACCOUNT = f"system:serviceaccount:{OPERATOR}:publication-operator"
SCHEDULER = f"system:serviceaccount:{SPACE}:scheduler"


def evictable(bed):
    """One, once both pods are ready and the budget has seen it."""
    def allowed():
        return bed.get("pdb", "publication-operator", "-n", OPERATOR)["status"]["disruptionsAllowed"] or None
    bed.rolled_out(OPERATOR, "deployment/publication-operator")
    return check("pods that may be evicted at once", until("the budget lets a pod go", allowed), 1)


def rights(bed):
    """The chart's ServiceAccount may do its work and no more; the API server took NetworkPolicy and PodDisruptionBudget"""
    seen = []
    for verb, what, space, wanted in (
            ("get", "secrets/ch-publisher", "platform", "yes"), ("list", "secrets", "platform", "no"),
            ("watch", KIND, SPACE, "yes"), ("create", KIND, SPACE, "yes"),
            ("create", "publicationapprovals", SPACE, "no"), ("create", "publicationverdicts", "platform", "no")):
        # It answers "no" with exit code 1.
        asked = subprocess.run([TOOLS / "kubectl", "auth", "can-i", verb, what, "-n", space, "--as", ACCOUNT],
                               env=bed.env, capture_output=True, text=True, check=False)
        seen.append(check(f"{verb} {what} in {space}", asked.stdout.strip(), wanted))
    policy = bed.get("networkpolicy", "publication-operator", "-n", OPERATOR)
    seen.append(check("the NetworkPolicy is about", sorted(policy["spec"]["policyTypes"]), ["Egress", "Ingress"]))
    return [*seen, evictable(bed)]


def published(bed):
    """A publication by the operator that helm install --wait brought up, applied by a ServiceAccount that only has the author's role"""
    bed.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "scheduler", "namespace": SPACE}},
              {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "author", "namespace": SPACE},
               "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "publication-author"},
               "subjects": [{"kind": "ServiceAccount", "name": "scheduler", "namespace": SPACE}]})
    publication = Publication(bed, "orders")
    publication.start("--as", SCHEDULER)
    return publication.succeeded()


def commands_in_pod(bed):
    """doctor and plan run in the operator's pod, as the quickstart advises where only pods reach the servers"""
    program = ("-n", OPERATOR, "exec", "-i", "deploy/publication-operator", "--", "/publication-operator")
    bed.kubectl(*program, "doctor", "--cluster", "analytics", "-n", "platform", text="")
    publication = Publication(bed, "planned")
    plan = bed.kubectl(*program, "plan", "-f", "-", text=json.dumps(publication.manifest()))
    return ["doctor and plan exit with 0", check("the plan shows an EXCHANGE", "EXCHANGE TABLES" in plan, True),
            check("statements in the queue", bed.members.entries(publication.target), [])]


def compare_and_swap(bed):
    """The servers' compare-and-swap in Keeper: the first wins, a stale one changes nothing"""
    table = f"publication.cas_{secrets.token_hex(3)}"
    sql = bed.members.sql
    sql("ch-0", f"CREATE TABLE {table} (k String, v String, phase String) ENGINE = KeeperMap('/{table}') PRIMARY KEY k")
    sql("ch-0", f"INSERT INTO {table} SELECT 'k', 'a', 'PREPARED'", keeper_map_strict_mode=1)
    swap = f"ALTER TABLE {table} UPDATE v = 'b', phase = 'DISPATCHING' WHERE k = 'k' AND _version = 0 AND phase = 'PREPARED'"
    seen = []
    for what in ("the swap", "a stale one"):
        sql("ch-0", swap, keeper_map_strict_mode=1, insert_keeper_max_retries=0)
        seen.append(check(f"after {what}", sql("ch-0", f"SELECT v, phase, _version FROM {table}"), "b\tDISPATCHING\t1"))
    # Without SYNC its row stays in Keeper for minutes, where later cases would read it as a record.
    sql("ch-0", f"DROP TABLE {table} SYNC")
    return seen


def token_found(bed):
    """One entry of the queue is found on every member by the token in its log_comment, with the statement as it was sent"""
    token = f"e2e-{secrets.token_hex(16)}"
    statement = "DROP TABLE IF EXISTS shop.nobody ON CLUSTER main"
    bed.members.sql("ch-0", f"/* a comment */ {statement}", log_comment=token)
    rows = bed.members.sql("ch-1", "SELECT entry, query FROM system.distributed_ddl_queue WHERE cluster = 'main' AND "
                                   f"settings['log_comment'] = '{token}'").splitlines()
    entry = rows[0].split("\t")[0] if rows else ""
    return [check("rows of one entry", rows, [f"{entry}\t{statement}"] * 2)]


def member_moved(bed):
    """A ClickHouse pod deleted after enqueue comes back under another address and executes: the identity decides"""
    publication = Publication(bed, "moved")
    hold = publication.held()
    (uid, address), = bed.pods("clickhouse", "statefulset.kubernetes.io/pod-name=ch-1").values()
    # A server that shuts down cancels its queries. That would end the hold, and the old pod could still run the EXCHANGE.
    send_signal(bed, "clickhouse", "ch-1", "SIGSTOP")
    bed.kubectl("-n", "clickhouse", "delete", "pod", "ch-1", "--grace-period=1")

    def anew():
        found = bed.pods("clickhouse", "statefulset.kubernetes.io/pod-name=ch-1").get("ch-1")
        return found[1] if found and found[0] != uid else None
    now = until("ch-1 is back", anew)
    if now == address:
        raise AssertionError(f"ch-1 came back under {address}: this shows nothing")
    hold.release("ch-0")
    bed.rolled_out("clickhouse", "statefulset/ch")
    # The node's proxy learns of the new address a moment after the pod is ready.
    until("ch-1 is reached from here", lambda: bed.members.sql("ch-1", "SELECT 1"))
    seen = [f"ch-1 was {address}, is {now}", *publication.succeeded()]
    # The next one needs reads between the members, by name.
    publication = Publication(bed, "behind")
    publication.start()
    return seen + publication.succeeded()


def leader_killed(bed):
    """The leading operator of two is killed by SIGKILL at the exchange, the retire and the drop of one publication"""
    publication = Publication(bed, "killed", drops=True)
    hold = publication.held()
    seen = []
    for kind in WHOLE:
        publication.enqueued(kind)
        killed = leader(bed)
        send_signal(bed, OPERATOR, killed.partition("_")[0], "SIGKILL")
        # Queued between this statement and the next one.
        following = Hold(bed.members) if kind != WHOLE[-1] else None
        hold.release()
        hold = following
        seen.append(f"{kind}: {killed} was killed, {leader(bed, after=killed)} leads")
    return seen + publication.succeeded()


def drained(bed):
    """kubectl drain in the middle of an exchange: the leader goes and hands over, the budget holds the other pod until there is a third"""
    publication = Publication(bed, "drained")
    hold = publication.held()
    every_node = "--selector=kubernetes.io/hostname"
    # One that was killed a moment ago may still be starting.
    evictable(bed)
    before, led = operators(bed), leader(bed)
    command = [TOOLS / "kubectl", "drain", every_node, f"--pod-selector={OURS}", f"--timeout={READY_S}s"]
    with subprocess.Popen(command, env=bed.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as drain:
        try:
            said = []
            for line in drain.stdout:
                said.append(line)
                if "disruption budget" in line:
                    break
            else:
                raise AssertionError(f"nothing held the drain: {''.join(said)}")
            left = sorted(set(before) & set(operators(bed)))
            seen = [check("pods that the budget kept", len(left), 1)]
        finally:
            bed.kubectl("uncordon", every_node)
        # It tries again until the new pod is ready.
        said.append(drain.communicate()[0])
    seen.append(check(f"exit code of the drain ({''.join(said[-1:]).strip().splitlines()[-1:]})", drain.returncode, 0))
    bed.rolled_out(OPERATOR, "deployment/publication-operator")
    seen += [check("pods of before", sorted(set(before) & set(operators(bed))), []), f"{led} led, now {leader(bed)}"]
    hold.release()
    return seen + publication.succeeded()


def upgraded(bed):
    """New kinds over stored objects, then helm upgrade --wait replaces the operators, while a publication is held at its exchange"""
    bed.older_kinds()
    publication = Publication(bed, "upgraded")
    hold = publication.held()
    before, stored = operators(bed), specs(bed)
    bed.apply_crds()
    bed.install("env[0].name=E2E", f"env[0].value={publication.name}")
    seen = [check("pods of before", sorted(set(before) & set(operators(bed))), []),
            check("stored objects that changed", [name for name, spec in specs(bed).items() if spec != stored.get(name)], [])]
    hold.release()
    seen += publication.succeeded()
    newer = Publication(bed, "newer")
    # The API server takes a new schema up a moment after it was stored.
    until(f"{NEWER_FIELD} is known", lambda: newer.start(**{NEWER_FIELD: 600}) or True)
    return seen + newer.succeeded()


def specs(bed):
    found = bed.get("clusterpublications,publicationclusters", "-A")["items"]
    return {f"{o['kind']} {o['metadata']['namespace']}/{o['metadata']['name']}": (o["metadata"]["uid"], o["spec"]) for o in found}


def password_changed(bed):
    """The operator's password changes on the members and in the Secret while a publication is held: no pod is started again"""
    publication = Publication(bed, "password")
    hold = publication.held()
    before = operators(bed)
    bed.members.password = secrets.token_hex(16)
    bed.members.everywhere(f"ALTER USER publisher IDENTIFIED BY '{bed.members.password}'")
    bed.store_password()
    bed.members.remember(bed.engine)
    hold.release()
    seen = publication.succeeded()
    return [*seen, check("the operators' pods are those of before", operators(bed), before)]


def namespace_deleted(bed):
    """A namespace is deleted while its publication is held at the exchange: it goes when the publication is at its end"""
    space = f"leaving-{secrets.token_hex(3)}"
    bed.namespace(space)
    publication = Publication(bed, "left", space)
    hold = publication.held()
    bed.kubectl("delete", "namespace", space, "--wait=false")
    phase = until("the namespace is ending", lambda: bed.get("namespace", space)["status"]["phase"] == "Terminating" or None)
    hold.release()
    bed.kubectl("wait", "--for=delete", f"namespace/{space}", f"--timeout={OUTCOME_S}s")
    return [f"Terminating while it was held: {phase}", *publication.published()]


def apply_schedule(bed: Bed, name: str, target: str, zone: str) -> None:
    """A CronJob for every minute, as docs/guides/schedules.md says. Its user has only the documented grants."""
    password = secrets.token_hex(16)
    bed.members.everywhere(f"CREATE USER OR REPLACE author IDENTIFIED BY '{password}'")
    for grant in snippets.PUBLISH_GRANTS.splitlines():
        if grant.startswith("GRANT"):
            bed.members.everywhere(grant)
    bed.secret(SPACE, "ch-author", password=password)
    login = {"CLICKHOUSE_URL": f"http://{host('ch-0')}:8123", "CLICKHOUSE_CLUSTER": "main", "CLICKHOUSE_USER": "author"}
    query = "SELECT toUnixTimestamp({scheduled_time:DateTime}) AS id, toString({scheduled_date:Date}) AS value"
    objects = run("target/image/publication-operator", "publish", "-n", SPACE, "--cluster", "platform/analytics", "--database", "shop",
                  "--target", target, "--query", query, "--unique", "id", "--schedule", "* * * * *", "--time-zone", zone, "--name", name,
                  "--image", "publication-operator:e2e", "--password-secret", "ch-author", env=bed.env | login)
    bed.kubectl("apply", "-f", "-", text=objects)


def suspend(bed: Bed, namespace: str, what: str, suspended: bool = True) -> None:
    bed.kubectl("-n", namespace, "patch", what, "--type=merge", "-p", json.dumps({"spec": {"suspend": suspended}}))


def scheduled(bed: Bed) -> list[str]:
    """The CronJob of publish --schedule: the next run waits, and a pod killed at the exchange is retried and resumes its publication"""
    name = f"minutely-{secrets.token_hex(3)}"
    target = name.replace("-", "_")
    # A zone whose date is not that of UTC now.
    zone = "Etc/GMT+12" if datetime.now(ZoneInfo("UTC")).hour < 11 else "Etc/GMT-14"
    bed.members.table(target, 3, 0)

    def publications() -> list[str]:
        return [it["metadata"]["uid"] for it in bed.get(KIND, "-n", SPACE)["items"] if it["spec"]["target"] == target]

    # A hold would also stop the pod's CREATE TABLE, so the operator waits until the candidate is loaded.
    suspend(bed, "platform", "publicationcluster/analytics")
    try:
        apply_schedule(bed, name, target, zone)
        first = until("the first run's publication", lambda: publications() or None)
        candidate, = (uuid for table, uuid in bed.members.tables(target)[0].items() if table != target)
        hold = Hold(bed.members)
    finally:
        suspend(bed, "platform", "publicationcluster/analytics", False)
    until("EXCHANGE in the queue", lambda: "EXCHANGE" in bed.members.entries(target) or None)
    waits = f"involvedObject.name={name},reason=JobAlreadyActive"
    until("the next run waits", lambda: bed.get("events", "-n", SPACE, "--field-selector", waits)["items"] or None)
    suspend(bed, SPACE, f"cronjob/{name}")
    job, = (it["metadata"] for it in bed.get("jobs", "-n", SPACE)["items"] if it["metadata"]["name"].startswith(name))
    selector = f"batch.kubernetes.io/job-name={job['name']}"
    killed, = bed.pods(SPACE, selector)
    send_signal(bed, SPACE, killed, "SIGKILL")
    retry, = until("another pod", lambda: set(bed.pods(SPACE, selector)) - {killed} or None)
    until(f"{retry} reports the held publication", lambda: bed.kubectl("-n", SPACE, "logs", retry) or None)
    hold.release()
    bed.kubectl("-n", SPACE, "wait", f"job/{job['name']}", "--for=condition=Complete", f"--timeout={OUTCOME_S}s")
    due = datetime.fromisoformat(job["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"]).astimezone(ZoneInfo(zone))
    for pod in PODS:
        bed.members.flush_query_log(pod)
    loads = ("SELECT count() FROM system.query_log WHERE type = 'QueryStart' AND user = 'author' AND query_kind = 'Insert' "
             f"AND position(query, '{target}')")
    return [
        check("rows by pod", bed.members.everywhere(f"SELECT * FROM shop.{target}"), [f"{due.timestamp():.0f}\t{due.date()}"] * 2),
        check("the live table by pod", [tables[target] for tables in bed.members.tables(target)], [candidate] * 2),
        check("candidates left", bed.members.tables(f"{target}__pub"), [{}, {}]),
        check("publications", publications(), first),
        check("loads by pod", bed.members.everywhere(loads), ["1", "0"]),
    ]


def uninstalled(bed):
    """helm uninstall leaves every publication readable, and the tables as they are"""
    publication = Publication(bed, "last")
    publication.start()
    publication.succeeded()
    before = specs(bed)
    bed.helm("uninstall", "publication-operator", "--namespace", OPERATOR, "--wait", "--timeout", f"{READY_S}s")
    # Helm waits for the Deployment; its pods go after it.
    until("no operator is left", lambda: operators(bed) == {} or None)
    status = bed.get("clusterpublication", publication.name, "-n", SPACE)["status"]
    return [check("objects that changed", specs(bed) == before, True),
            check("outcome", status["outcome"], "Succeeded"), *publication.published()]


# In this order; the last one ends the operator.
CASES = (first_screen, rights, published, commands_in_pod, compare_and_swap, token_found, member_moved, leader_killed, drained,
         leader_drained, worker_stopped, upgraded, password_changed, namespace_deleted, scheduled, first_rebuild, release_replaced,
         certified, imported, installed_by_make, uninstalled)

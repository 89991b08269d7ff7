"""Cases in which a whole worker goes away, with its replica and its operator pod, after only one replica has swapped."""

from beds import OPERATOR, Bed
from cluster import WORKERS
from holds import Hold
from kube import READY_S, check, until
from members import PODS
from processes import OURS, leader, operators
from publication import Publication


def node_of(bed: Bed, namespace: str, pod: str) -> str:
    return str(bed.get("pod", pod, "-n", namespace)["spec"]["nodeName"])


def spread_operators(bed: Bed) -> str:
    """The chart only prefers different nodes, so an earlier drain or rollout may have left both pods on one."""
    bed.rolled_out(OPERATOR, "deployment/publication-operator")
    pods = {node_of(bed, OPERATOR, pod): pod for pod in operators(bed)}
    if len(pods) == 1:
        ((crowded, pod),) = pods.items()
        bed.kubectl("cordon", crowded)
        bed.kubectl("-n", OPERATOR, "delete", "pod", pod)
        bed.kubectl("-n", OPERATOR, "wait", "pods", "-l", OURS, "--for=condition=Ready", f"--timeout={READY_S}s")
        bed.kubectl("uncordon", crowded)
    return check("nodes of the operator's pods", sorted(node_of(bed, OPERATOR, pod) for pod in operators(bed)), list(WORKERS))


def replicas_beside_and_apart(bed: Bed, led: str) -> tuple[str, str]:
    """Returns the replica on that leader's node, and the other one."""
    node = node_of(bed, OPERATOR, led.partition("_")[0])
    (beside,) = (pod for pod in PODS if node_of(bed, "clickhouse", pod) == node)
    (apart,) = set(PODS) - {beside}
    return beside, apart


def swap_on(publication: Publication, hold: Hold, pod: str) -> None:
    """Lets one replica run the EXCHANGE, and waits until it has reported that to the queue."""
    hold.release(pod)
    until(f"{pod} has swapped", lambda: publication.states("EXCHANGE", pod)[pod] == "Finished" or None)


def check_half_swapped(publication: Publication, swapped: str, waiting: str) -> str:
    rows = [publication.rows(swapped), publication.rows(waiting)]
    return check(f"rows on {swapped} and {waiting}", rows, [publication.new_rows, publication.old_rows])


def check_nothing_is_retired(publication: Publication, reachable: str) -> list[str]:
    """The operator cannot verify the absent replica, so the other one must keep both tables."""
    bed = publication.bed
    candidate = bed.members.sql(reachable, f"SELECT * FROM shop.{publication.candidate} ORDER BY id")
    status = bed.get("clusterpublication", publication.name, "-n", publication.space)["status"]
    return [
        check(f"live rows on {reachable} meanwhile", publication.rows(reachable), publication.new_rows),
        check("rows that it keeps under the candidate's name", candidate, publication.old_rows),
        check("outcome meanwhile", status.get("outcome"), None),
    ]


def wait_until_back(bed: Bed, pod: str) -> None:
    until(f"{pod} answers again", lambda: bed.members.sql(pod, "SELECT 1"), READY_S)
    bed.rolled_out(OPERATOR, "deployment/publication-operator")


def leader_drained(bed: Bed) -> list[str]:
    """The leader's node is drained after its replica has swapped: the other worker takes over, and finishes when the replica is back"""
    seen = [spread_operators(bed)]
    publication = Publication(bed, "evicted")
    hold = publication.held()
    led = leader(bed)
    beside, apart = replicas_beside_and_apart(bed, led)
    node = node_of(bed, "clickhouse", beside)
    swap_on(publication, hold, beside)
    seen.append(check_half_swapped(publication, beside, apart))

    bed.kubectl("drain", node, "--ignore-daemonsets", f"--timeout={READY_S}s")
    seen.append(f"{led} led on {node}, now {leader(bed, after=led)}")
    swap_on(publication, hold, apart)
    seen += check_nothing_is_retired(publication, apart)

    bed.kubectl("uncordon", node)
    wait_until_back(bed, beside)
    return seen + publication.succeeded()


def worker_stopped(bed: Bed) -> list[str]:
    """The leader's worker is switched off between the replicas' swaps, and comes back: its replica then swaps, once"""
    seen = [spread_operators(bed)]
    publication = Publication(bed, "stopped")
    hold = publication.held()
    led = leader(bed)
    beside, apart = replicas_beside_and_apart(bed, led)
    node = node_of(bed, "clickhouse", beside)
    swap_on(publication, hold, apart)
    seen.append(check_half_swapped(publication, apart, beside))

    bed.where.docker("kill", node)
    seen.append(f"{led} led on {node}, now {leader(bed, after=led)}")
    bed.kubectl("wait", f"node/{node}", "--for=condition=Ready=Unknown", f"--timeout={READY_S}s")
    seen += check_nothing_is_retired(publication, apart)

    bed.where.docker("start", node)
    wait_until_back(bed, beside)
    return seen + publication.succeeded()

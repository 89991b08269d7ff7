"""A ClusterPublication for the cases in pods, judged by the tables, the rows and the DDL queue of both replicas."""

import re
import secrets

from beds import SPACE, Bed
from holds import Hold
from kube import OUTCOME_S, check, until
from members import PODS, numbered_rows

WHOLE = ["EXCHANGE", "RENAME", "DROP"]


class Publication:
    """Of a table with five rows in place of one with three, both on every member. It keeps the old one, unless it `drops` it."""

    def __init__(self, bed: Bed, name: str, space: str = SPACE, drops: bool = False) -> None:
        self.drops = drops
        # New ones each time: the name of a candidate is single-use.
        self.bed, self.space, self.name = bed, space, f"{name}-{secrets.token_hex(3)}"
        self.target = self.name.replace("-", "_")
        self.candidate = f"{self.target}__pub_1"
        bed.members.table(self.target, 3, 0)
        bed.members.table(self.candidate, 5, 100)
        tables = bed.members.tables(self.target)[0]
        self.old, self.desired = tables[self.target], tables[self.candidate]
        self.old_rows = bed.members.sql("ch-0", numbered_rows(3, 0))
        self.new_rows = bed.members.sql("ch-0", numbered_rows(5, 100))

    def rows(self, pod: str) -> str:
        return self.bed.members.sql(pod, f"SELECT * FROM shop.{self.target} ORDER BY id")

    def manifest(self, **spec: object) -> dict[str, object]:
        if self.drops:
            spec["retain"] = {"seconds": 0}
        return {"apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
                "metadata": {"name": self.name, "namespace": self.space},
                "spec": {"clusterRef": {"name": "analytics", "namespace": "platform"}, "database": "shop",
                         "target": self.target, "candidate": self.candidate, "rows": {"exact": 5}, **spec}}

    def start(self, *options: str, **spec: object) -> None:
        self.bed.apply(self.manifest(**spec), options=options)

    def held(self) -> Hold:
        """Starts it, and returns the hold behind which its EXCHANGE waits in the queue."""
        hold = Hold(self.bed.members)
        self.start()
        self.enqueued("EXCHANGE")
        return hold

    def enqueued(self, kind: str) -> None:
        """Waits until that statement is queued, and checks that no server has started it."""
        until(f"{kind} of {self.target} in the queue", lambda: kind in self.bed.members.entries(self.target) or None)
        check(f"the held {kind} by pod", self.states(kind, "ch-0"), dict.fromkeys(PODS, "Inactive"))

    def states(self, kind: str, asked: str) -> dict[str, str]:
        """Asks one pod what the queue says about that statement on each pod."""
        entry = f"startsWith(query, '{kind}') AND position(query, '{self.target}') > 0"
        pod = "splitByChar('.', assumeNotNull(host))[1]"
        rows = self.bed.members.sql(asked, f"SELECT {pod}, status FROM system.distributed_ddl_queue WHERE {entry}")
        return dict(row.split("\t") for row in rows.splitlines())

    def succeeded(self) -> list[str]:
        self.bed.kubectl("-n", self.space, "wait", f"clusterpublication/{self.name}", "--for=jsonpath={.status.outcome}=Succeeded",
                         f"--timeout={OUTCOME_S}s")
        return self.published()

    def published(self) -> list[str]:
        members = self.bed.members
        kept = [] if self.drops else [(f"{self.target}__retired_", self.old)]
        found = [[(re.sub("(?<=__retired_).*", "", name), uuid) for name, uuid in tables.items()] for tables in members.tables(self.target)]
        return [
            check("tables by pod", found, [[(self.target, self.desired), *kept]] * 2),
            check("rows by pod", [self.rows(pod) for pod in PODS], [self.new_rows] * 2),
            check("statements in the queue", members.entries(self.target), WHOLE if self.drops else WHOLE[:-1]),
        ]

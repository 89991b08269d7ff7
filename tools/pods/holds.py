"""Holds ON CLUSTER statements in the DDL queue of real servers, which keep answering queries.

A DDL worker runs one entry at a time, and DROP TABLE ... SYNC waits for the table's readers. So a slow SELECT on a scratch table,
followed by a queued DROP of that table, holds every later entry until the SELECT is killed.
"""

import secrets
from contextlib import ExitStack, closing
from functools import partial

from kube import until
from members import PODS, Members

PREFIX = "ddl_hold_"


class Hold:
    """Holds the statements that are queued after it, on every pod. Earlier ones still run."""

    def __init__(self, members: Members) -> None:
        self._members = members
        self._name = PREFIX + secrets.token_hex(4)
        self._readers = ExitStack()
        table = f"default.{self._name}"
        for pod in PODS:
            members.sql(pod, f"CREATE TABLE {table} ENGINE = Log AS SELECT number FROM numbers(10000)")
            slow = f"SELECT sum(sleepEachRow(0.2)) FROM {table}"
            reader = members.send(pod, slow, query_id=self._name, max_block_size=1)
            self._readers.enter_context(closing(reader))
            until(f"{pod} reads {table}", partial(self._reading, pod))
        members.sql(PODS[0], f"DROP TABLE IF EXISTS {table} ON CLUSTER main SYNC", distributed_ddl_task_timeout=0)

    def _reading(self, pod: str) -> str | None:
        query = f"SELECT 1 FROM system.processes WHERE query_id = '{self._name}' AND read_rows > 0"
        return self._members.sql(pod, query) or None

    def release(self, *pods: str) -> None:
        """On these pods, or on all. Fails if the hold ended early there, because the case then shows nothing."""
        with self._readers:
            for pod in pods or PODS:
                if not self._members.sql(pod, f"KILL QUERY WHERE query_id = '{self._name}' SYNC"):
                    raise AssertionError(f"the hold on {pod} ended before it was released")


def release_all(members: Members) -> None:
    """Ends the holds that a failed case left."""
    for pod in PODS:
        members.sql(pod, f"KILL QUERY WHERE startsWith(query_id, '{PREFIX}') SYNC")

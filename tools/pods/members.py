"""Two ClickHouse servers in pods, reached from outside through their published HTTP ports."""
import json
import secrets
import urllib.parse
from contextlib import closing
from http.client import HTTPConnection

from kube import ROOT

PODS = ("ch-0", "ch-1")
HTTP, KEEPER = (30123, 30124), "127.0.0.1:30181"
# Read by the acceptance suite (E2E_CLUSTER) and by a run that goes on with the same pods.
SERVERS = ROOT / "target/pods-servers.json"


def host(pod: str) -> str:
    return f"{pod}.ch.clickhouse.svc.cluster.local"


def numbered_rows(rows: int, start: int) -> str:
    return f"SELECT number + {start}, toString(number) FROM numbers({rows})"


class Members:
    def __init__(self, password=None, admin=None):
        self.password, self.admin = password or secrets.token_hex(16), admin or secrets.token_hex(16)

    @classmethod
    def left(cls):
        """Those of the run before."""
        known = json.loads(SERVERS.read_text(encoding="utf-8"))
        return cls(known["publisherPassword"], known["admin"]["password"])

    def remember(self, engine):
        """The file of E2E_CLUSTER (docs/internals/testing.md)."""
        members = [{"host": host(pod), "tcpPort": 9000, "http": f"127.0.0.1:{http}"} for pod, http in zip(PODS, HTTP)]
        SERVERS.touch(mode=0o600)
        SERVERS.write_text(json.dumps({
            "engine": engine, "keeper": KEEPER, "publisherPassword": self.password,
            "admin": {"user": "harness", "password": self.admin}, "members": members}), encoding="utf-8")

    def send(self, pod: str, query: str, **settings: object) -> HTTPConnection:
        """Starts a query as the administrator, without waiting for the response."""
        connection = HTTPConnection("127.0.0.1", HTTP[PODS.index(pod)], timeout=120)
        connection.request("POST", f"/?{urllib.parse.urlencode({'wait_end_of_query': 1, **settings})}", query.encode(),
                           {"X-ClickHouse-User": "harness", "X-ClickHouse-Key": self.admin})
        return connection

    def sql(self, pod: str, query: str, **settings: object) -> str:
        with closing(self.send(pod, query, **settings)) as connection:
            response = connection.getresponse()
            text = response.read().decode().strip()
        if response.status != 200:
            raise RuntimeError(f"{pod}: {query}: {response.status}: {text}")
        return text

    def everywhere(self, query: str) -> list[str]:
        """On each pod directly, so that it also works while the DDL queue is held."""
        return [self.sql(pod, query) for pod in PODS]

    def flush_query_log(self, pod: str) -> None:
        """Flushes only query_log, because the official image has many other logs. 24.8 can only flush all of them."""
        try:
            self.sql(pod, "SYSTEM FLUSH LOGS query_log")
        except RuntimeError as error:
            if "(SYNTAX_ERROR)" not in str(error):
                raise
            self.sql(pod, "SYSTEM FLUSH LOGS")

    def table(self, name: str, rows: int, start: int) -> None:
        """On both replicas, with the same rows."""
        self.sql("ch-0", f"CREATE TABLE shop.{name} ON CLUSTER main (id UInt64, value String) ENGINE = ReplicatedMergeTree ORDER BY id")
        self.sql("ch-0", f"INSERT INTO shop.{name} {numbered_rows(rows, start)}")
        self.everywhere(f"SYSTEM SYNC REPLICA shop.{name}")

    def tables(self, target: str) -> list[dict[str, str]]:
        """Per pod, name and UUID of everything that belongs to the target."""
        like = f"SELECT name, uuid FROM system.tables WHERE database = 'shop' AND startsWith(name, '{target}') ORDER BY name"
        return [dict(line.split("\t") for line in self.sql(pod, like).splitlines()) for pod in PODS]

    def entries(self, target):
        """Kinds of the operator's statements in the queue that name the target, an entry each."""
        return self.sql("ch-0", "SELECT any(splitByChar(' ', query)[1]) FROM system.distributed_ddl_queue WHERE position(query, "
                                f"'{target}') > 0 AND mapContains(settings, 'log_comment') GROUP BY entry ORDER BY entry").splitlines()

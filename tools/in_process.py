"""in_process.py DIRECTORY PORT SERVER_UUID [PEER_PORT...]: passes each HTTP request's statement and settings to chDB's in-process engine.

The 26.x wheels contain no server. This lets the tests run the operator and its commands on that engine, as on one server.
DIRECTORY holds config.xml and the data. Three things are stood in for:

- The engine's server UUID is nil, which the operator refuses.
- It has no DDL worker. A statement with ON CLUSTER is parsed whole, runs without the clause here and on each peer, and is noted
  in a copy of the queue.
- Every session belongs to the user `default`, and users.xml is read only at the start. So each other user is a role, which its
  requests switch to. GRANT and REVOKE go into users.xml, and the engine is restarted. It then enforces them. Passwords are ignored.

While the file DIRECTORY/version exists, its text is the version that the engine reports.
"""

import base64
import itertools
import re
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit
from xml.sax.saxutils import escape

import chdb

DIRECTORY, PORT, SERVER_UUID, *PEER_PORTS = sys.argv[1:]
SOURCE = f"{DIRECTORY}/data?config-file={DIRECTORY}/config.xml"
NOT_SETTINGS = {"database", "default_format", "query_id", "run_query_in_background", "wait_end_of_query"}
VERSION = Path(DIRECTORY, "version")
ADMIN = "default"
QUEUE = "default.distributed_ddl_queue"
ON_CLUSTER = re.compile(r"^((?:CREATE|DROP|RENAME|EXCHANGE|ALTER|SYSTEM) .*?) ON CLUSTER [`']?(\w+)[`']?")
GRANT = re.compile(r"((?:GRANT|REVOKE) .*) (?:TO|FROM) `?(\w+)`?( WITH REPLACE OPTION)?;?")
FORM_FIELD = re.compile(r'name="(\w+)"\r\n\r\n(.*?)\r\n--', re.DOTALL)
# Each process numbers its own entries.
ENTRIES = itertools.count(int(PORT) * 10_000)


class Engine:
    """The engine and its users' rights. It runs for as long as one session is open."""

    def __init__(self) -> None:
        self.rights: dict[str, list[str]] = {}
        self.is_outdated = True
        self.sessions = 0
        self.changed = threading.Condition()
        self.anchor: Any = None

    def grant(self, user: str, statement: str, replaces: bool) -> None:
        with self.changed:
            self.rights[user] = [*([] if replaces else self.rights.get(user, [])), statement]
            self.is_outdated = True

    @contextmanager
    def session(self) -> Iterator[Any]:
        with self.changed:
            self.changed.wait_for(lambda: not self.is_outdated or self.sessions == 0)
            if self.is_outdated:
                self.restart()
            self.sessions += 1
        try:
            with closing(chdb.connect(SOURCE)) as session:
                yield session
        finally:
            with self.changed:
                self.sessions -= 1
                self.changed.notify_all()

    def restart(self) -> None:
        def grants(statements: list[str]) -> str:
            return "<grants>" + "".join(f"<query>{escape(it)}</query>" for it in statements) + "</grants>"

        if self.anchor is not None:
            self.anchor.close()
        roles = {user: [*rights, f"GRANT SELECT ON {QUEUE}"] for user, rights in self.rights.items()}
        roles["everything"] = ["GRANT ALL ON *.* WITH GRANT OPTION"]
        admin = grants([f"GRANT {role}" for role in roles])
        Path(DIRECTORY, "users.xml").write_text(
            f"<clickhouse><profiles><default/></profiles><users><{ADMIN}><password/>{admin}</{ADMIN}></users><roles>"
            + "".join(f"<{role}>{grants(rights)}</{role}>" for role, rights in roles.items())
            + "</roles></clickhouse>",
            encoding="utf-8",
        )
        self.anchor = chdb.connect(SOURCE)
        self.anchor.query(f"CREATE TABLE IF NOT EXISTS {QUEUE} AS system.distributed_ddl_queue ENGINE = Log")
        self.is_outdated = False


ENGINE = Engine()


def literal(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


def run(statement: str, parameters: dict[str, str], user: str) -> bytes:
    if found := GRANT.fullmatch(statement):
        ENGINE.grant(found[2], found[1], replaces=bool(found[3]))
        return b""
    if statement.startswith(("CREATE USER", "ALTER USER")):
        return query(f"EXPLAIN AST {statement}", parameters, user)
    if not (found := ON_CLUSTER.match(statement)):
        return query(statement, parameters, user)
    query(f"EXPLAIN AST {statement}", parameters, user)
    entry = (
        f"INSERT INTO {QUEUE} (entry, cluster, query, settings, host, port, status, exception_code, exception_text) "
        f"SELECT 'query-{next(ENTRIES):010}', '{found[2]}', formatQuerySingleLine({literal(statement)}), "
        f"map('log_comment', getSetting('log_comment')), host_name, port, 'Finished', 0, '' "
        f"FROM system.clusters WHERE cluster = '{found[2]}'"
    )
    for step, sender in [(found[1] + statement[found.end() :], user), (entry, ADMIN)]:
        query(step, parameters, sender)
        for port in PEER_PORTS:
            ask_peer(int(port), step, parameters, sender)
    return b""


def query(statement: str, parameters: dict[str, str], user: str) -> bytes:
    statement = statement.replace("serverUUID()", f"toUUID('{SERVER_UUID}')")
    statement = statement.replace("FROM system.distributed_ddl_queue", f"FROM {QUEUE}")
    if VERSION.exists():
        statement = statement.replace("version()", literal(VERSION.read_text(encoding="utf-8")))
    settings = {"implicit_select": "0"} | {name: value for name, value in parameters.items() if name not in NOT_SETTINGS}
    with ENGINE.session() as session:
        if user != ADMIN:
            session.query(f"SET ROLE `{user}`")
        session.query("SET " + ", ".join(f"{name} = {literal(value)}" for name, value in settings.items()))
        if "database" in parameters:
            session.query(f"USE `{parameters['database']}`")
        return bytes(session.query(statement, parameters.get("default_format", "TabSeparated")).bytes())


def ask_peer(port: int, statement: str, parameters: dict[str, str], user: str) -> None:
    with closing(HTTPConnection("127.0.0.1", port)) as peer:
        peer.request("POST", "/?" + urlencode(parameters), statement.encode(), {"X-ClickHouse-User": user})
        answer = peer.getresponse()
        text = answer.read().decode()
        if answer.status != 200:
            raise RuntimeError(text)


class Handler(BaseHTTPRequestHandler):
    def user(self) -> str:
        basic = base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode()
        return self.headers.get("X-ClickHouse-User") or basic.partition(":")[0] or ADMIN

    def do_POST(self) -> None:
        statement = self.rfile.read(int(self.headers["Content-Length"])).decode()
        parameters = dict(parse_qsl(urlsplit(self.path).query, keep_blank_values=True))
        if self.headers.get_content_type() == "multipart/form-data":
            parameters |= dict(FORM_FIELD.findall(statement))
            statement = parameters.pop("query")
        try:
            body = run(statement, parameters, self.user())
            self.send_response_only(200)
        except RuntimeError as error:
            print("REFUSED", self.user(), repr(str(error)[:400]), repr(statement), file=sys.stderr, flush=True)
            # The library of 26.3 wraps an error of Keeper in a second one.
            body = re.sub(r"^Code: 999\. DB::Exception: (?=Code: 999)", "", str(error)).encode()
            self.send_response_only(500)
            if code := re.match(r"Code: (\d+)", str(error)):
                self.send_header("X-ClickHouse-Exception-Code", code[1])
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 64
    ThreadingHTTPServer(("127.0.0.1", int(PORT)), Handler).serve_forever()

"""in_process.py server --config-file=FILE: runs chDB's in-process 26.x engine in the place of a server of the test cluster.

The 26.x wheels contain no server, but the engine of 26.12 serves HTTP and the native protocol. The native port is the engine's own.
The HTTP port passes each request on to the engine's, and stands in for what only a server has:

- The engine's server UUID is nil, which the operator refuses. In a statement, `serverUUID()` becomes the UUID in `data/uuid`.
- It has no DDL worker. A statement with ON CLUSTER runs without the clause on each member, and is noted in a copy of the queue.
- It has no `system.zookeeper`. It gets an empty one, because a server shows no nodes of plain tables there.
- It reads users only from files, and only when it starts. Statements about users and grants change `users.d`, and restart it.
  So does SYSTEM RELOAD CONFIG.

Each statement that the engine refuses is logged in a line that begins with REFUSED.
"""

import itertools
import os
import re
import socket
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from hashlib import sha256
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit
from xml.etree import ElementTree

import chdb
import in_process_lts

HOME = Path(sys.argv[-1].removeprefix("--config-file=")).parent
QUEUE = "default.distributed_ddl_queue"
ON_CLUSTER = re.compile(r"((?:CREATE|DROP|RENAME|EXCHANGE|ALTER|SYSTEM) .*?) ON CLUSTER [`']?(\w+)[`']?(.*)", re.DOTALL | re.IGNORECASE)
GRANT = re.compile(r"((?:GRANT|REVOKE) .*) (?:TO|FROM) `?(\w+)`?( WITH REPLACE OPTION)?;?", re.DOTALL)
LITERAL = r"'(?:[^'\\]|\\.|'')*'"
USER = re.compile(rf"(CREATE|ALTER|DROP) USER (?:IF NOT EXISTS )?`?(\w+)`?(?: IDENTIFIED BY ({LITERAL}))?(?: SETTINGS (.*?))?;?", re.DOTALL)
SETTING = re.compile(rf"(\w+) = ({LITERAL}|[^,\s]+)( CONST)?")
EXCEPTION = re.compile(rb"\r\nX-ClickHouse-Exception-Code: .*?\r\n\r\n.*?(Code: [^\n]{0,400})", re.DOTALL)
STAND_INS = [
    f"CREATE TABLE IF NOT EXISTS {QUEUE} AS system.distributed_ddl_queue ENGINE = Log",
    "CREATE TABLE IF NOT EXISTS system.zookeeper (path String, name String, value String, ctime DateTime, mtime DateTime, "
    "czxid Int64, mzxid Int64, pzxid Int64, version Int32, cversion Int32, numChildren Int32, dataLength Int32) ENGINE = Null",
]


@dataclass(frozen=True)
class Member:
    http_port: int
    tcp_port: int
    uuid: str

    @classmethod
    def at(cls, home: Path) -> Member:
        config = ElementTree.parse(home / "config.d/cluster.xml")
        uuid = (home / "data/uuid").read_text(encoding="utf-8")
        return cls(int(config.findtext("http_port", "")), int(config.findtext("tcp_port", "")), uuid)


OWN = Member.at(HOME)
MEMBERS = [OWN, *(Member.at(home) for home in HOME.parent.glob("member-*/") if home != HOME)]
# Each server that a distributed query reaches evaluates this for itself.
SERVER_UUID = "multiIf(" + "".join(f"tcpPort() = {member.tcp_port}, toUUID('{member.uuid}'), " for member in MEMBERS) + "serverUUID())"
# Each member numbers its own entries.
ENTRIES = itertools.count(OWN.http_port * 10_000)


class RefusedError(Exception):
    """It has the engine's whole HTTP answer."""


def listen(first: list[str], port_pipe: int, stop_pipe: int) -> None:
    """Runs the first statements, writes its HTTP port to one pipe, and serves until the other is closed."""
    script = [
        *first,
        "SYSTEM START LISTEN HTTP",
        "SYSTEM START LISTEN TCP",
        f"INSERT INTO FUNCTION file('/dev/fd/{port_pipe}', TabSeparated) SELECT getServerPort('http_port')",
        f"SELECT * FROM file('/dev/fd/{stop_pipe}', LineAsString) SETTINGS storage_file_read_method = 'read'",
    ]
    # Only this entry point can listen. It reads config.xml in the working directory.
    if error := chdb._chdb.query(";".join(script), "TabSeparated", path=f"{HOME}/data").error_message():
        raise RuntimeError(error)


class Engine:
    """Starts the engine for the first request, and again for the first one after its files have changed."""

    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.is_outdated = True
        self.requests = 0
        self.port = 0
        self.running: tuple[threading.Thread, int] | None = None

    @contextmanager
    def change(self) -> Iterator[None]:
        with self.changed:
            yield
            self.is_outdated = True

    @contextmanager
    def connection(self) -> Iterator[socket.socket]:
        with self.changed:
            self.changed.wait_for(lambda: not self.is_outdated or self.requests == 0)
            if self.is_outdated:
                self.restart()
            self.requests += 1
        try:
            with socket.create_connection(("127.0.0.1", self.port)) as connection:
                yield connection
        finally:
            with self.changed:
                self.requests -= 1
                self.changed.notify_all()

    def restart(self) -> None:
        if self.running is not None:
            thread, stop = self.running
            os.close(stop)
            thread.join()
        (port_reader, port_writer), (stop_reader, stop) = os.pipe(), os.pipe()
        serve = in_process_lts.imitate if chdb.engine_version.startswith("26.3.") else listen
        thread = threading.Thread(target=serve, args=(STAND_INS, port_writer, stop_reader), daemon=True)
        thread.start()
        self.port, self.running, self.is_outdated = int(os.read(port_reader, 16)), (thread, stop), False


ENGINE = Engine()


@contextmanager
def user_file(name: str) -> Iterator[tuple[ElementTree.Element, ElementTree.Element]]:
    """Gives the user and its profile, and stores them afterwards."""
    file = HOME / f"users.d/{name}.xml"
    empty = (
        f"<clickhouse><profiles><{name}/></profiles><users><{name}><profile>{name}</profile>"
        f"<password_sha256_hex>{sha256().hexdigest()}</password_sha256_hex>"
        f"<grants><query>GRANT SELECT ON {QUEUE}</query></grants></{name}></users></clickhouse>"
    )
    with ENGINE.change():
        root = ElementTree.fromstring(file.read_text(encoding="utf-8") if file.exists() else empty)
        yield root[1][0], root[0][0]
        ElementTree.ElementTree(root).write(file, encoding="utf-8")


def change_access(statement: str) -> bool:
    """Whether the statement was about a user or its grants."""
    if found := GRANT.fullmatch(statement):
        with user_file(found[2]) as ((_, _, grants), _):
            if found[3]:
                del grants[1:]
            ElementTree.SubElement(grants, "query").text = found[1]
    elif (found := USER.fullmatch(statement)) and found[1] == "DROP":
        with ENGINE.change():
            (HOME / f"users.d/{found[2]}.xml").unlink()
    elif found:
        with user_file(found[2]) as ((_, password, _), profile):
            if found[3] is not None:
                password.text = sha256(unquoted(found[3]).encode()).hexdigest()
            if found[4] is not None:
                profile.clear()
                constraints = ElementTree.SubElement(profile, "constraints")
                for name, value, is_const in SETTING.findall(found[4]):
                    ElementTree.SubElement(profile, name).text = unquoted(value)
                    if is_const:
                        ElementTree.SubElement(ElementTree.SubElement(constraints, name), "const")
    return found is not None


def unquoted(value: str) -> str:
    return re.sub(r"[\\'](.)", r"\1", value[1:-1]) if value.startswith("'") else value


def literal(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


def ask(port: int, path: str, headers: dict[str, str], statement: str) -> None:
    with closing(HTTPConnection("127.0.0.1", port)) as member:
        member.request("POST", path, statement.encode(), headers)
        answer = member.getresponse()
        if code := answer.getheader("X-ClickHouse-Exception-Code"):
            raise RefusedError(f"HTTP/1.0 {answer.status} \r\nX-ClickHouse-Exception-Code: {code}\r\n\r\n".encode() + answer.read())
        answer.read()


class Handler(BaseHTTPRequestHandler):
    def body(self) -> bytes:
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        chunks = []
        while size := int(self.rfile.readline(), 16):
            chunks.append(self.rfile.read(size + 2)[:size])
        self.rfile.readline()
        return b"".join(chunks)

    def own_headers(self) -> dict[str, str]:
        framing = ("connection", "content-length", "transfer-encoding")
        return {name: value for name, value in self.headers.items() if name.lower() not in framing}

    def do_POST(self) -> None:
        body = self.body()
        statement = body.decode(errors="replace")
        on_cluster = ON_CLUSTER.fullmatch(statement)
        try:
            if on_cluster:
                self.run_on_cluster(on_cluster)
            elif statement == "SYSTEM RELOAD CONFIG":
                with ENGINE.change():
                    pass
            elif not change_access(statement):
                return self.pass_on(body)
        except RefusedError as refused:
            self.wfile.write(refused.args[0])
        else:
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")

    def run_on_cluster(self, statement: re.Match[str]) -> None:
        head, cluster, rest = statement.groups()
        comment = dict(parse_qsl(urlsplit(self.path).query)).get("log_comment", "")
        entry = (
            f"INSERT INTO {QUEUE} (entry, cluster, query, settings, host, port, status, exception_code, exception_text) "
            f"SELECT 'query-{next(ENTRIES):010}', '{cluster}', formatQuerySingleLine({literal(statement[0])}), "
            f"map('log_comment', {literal(comment)}), host_name, port, 'Finished', 0, '' FROM system.clusters WHERE cluster = '{cluster}'"
        )
        for member in MEMBERS:
            ask(member.http_port, self.path, self.own_headers(), head + rest)
        for member in MEMBERS:
            ask(member.http_port, "/?log_queries=0", {}, entry)

    def pass_on(self, body: bytes) -> None:
        """The client gets the engine's answer byte for byte."""
        sent = body.replace(b"serverUUID()", SERVER_UUID.encode()).replace(b"FROM system.distributed_ddl_queue", f"FROM {QUEUE}".encode())
        headers = self.own_headers() | {"Connection": "close", "Content-Length": str(len(sent))}
        head = "\r\n".join([self.requestline, *(f"{name}: {value}" for name, value in headers.items()), "", ""])
        answer = b""
        with ENGINE.connection() as engine, suppress(ConnectionError):
            engine.sendall(head.encode() + sent)
            while data := engine.recv(1 << 16):
                answer += data[: max(0, 4096 - len(answer))]
                self.wfile.write(data)
        if found := EXCEPTION.search(answer):
            print("REFUSED", found[1], body[:4000], file=sys.stderr, flush=True)


def end(failure: threading.ExceptHookArgs) -> None:
    print("The engine has failed:", failure.exc_value, file=sys.stderr, flush=True)
    os._exit(1)


if __name__ == "__main__":
    os.chdir(HOME)
    (HOME / "users.d").mkdir(exist_ok=True)
    # Engines with one `sessions_path` would end each other's Keeper session, because their own UUIDs are all nil.
    (HOME / "config.d/in_process.xml").write_text(
        '<clickhouse><http_port>0</http_port><logger remove="1"/>'
        f"<zookeeper><sessions_path>/sessions-{OWN.uuid}</sessions_path></zookeeper></clickhouse>",
        encoding="utf-8",
    )
    threading.excepthook = end
    ThreadingHTTPServer.request_queue_size = 64
    ThreadingHTTPServer(("127.0.0.1", OWN.http_port), Handler).serve_forever()

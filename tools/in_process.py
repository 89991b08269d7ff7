"""in_process.py DIRECTORY PORT SERVER_UUID: passes each HTTP request's statement and settings to chDB's in-process engine.

The 26.x wheels contain no server. This lets the tests run the operator and its commands on that engine, as on one server.
DIRECTORY holds config.xml and the data. Three things are stood in for:

- The engine's server UUID is nil, which the operator refuses.
- It has no DDL worker. A statement with ON CLUSTER is parsed whole, runs without the clause, and is noted in a copy of the queue,
  which the test creates.
- It stores no users. Statements about them are only parsed, and everything runs with all rights.

While the file DIRECTORY/version exists, its text is the version that the engine reports.
"""

import itertools
import re
import sys
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import chdb

DIRECTORY, PORT, SERVER_UUID = sys.argv[1:]
SOURCE = f"{DIRECTORY}/data?config-file={DIRECTORY}/config.xml"
NOT_SETTINGS = {"database", "default_format", "query_id", "wait_end_of_query"}
VERSION = Path(DIRECTORY, "version")
QUEUE = "default.distributed_ddl_queue"
ON_CLUSTER = re.compile(r"^((?:CREATE|DROP|RENAME|EXCHANGE|ALTER|SYSTEM) .*?) ON CLUSTER [`']?(\w+)[`']?")
FORM_FIELD = re.compile(r'name="(\w+)"\r\n\r\n(.*?)\r\n--', re.DOTALL)
ENTRIES = itertools.count(1000)


def literal(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


def run(statement: str, parameters: dict[str, str]) -> bytes:
    statement = statement.replace("serverUUID()", f"toUUID('{SERVER_UUID}')")
    statement = statement.replace("FROM system.distributed_ddl_queue", f"FROM {QUEUE}")
    if VERSION.exists():
        statement = statement.replace("version()", literal(VERSION.read_text(encoding="utf-8")))
    settings = {"implicit_select": "0"} | {name: value for name, value in parameters.items() if name not in NOT_SETTINGS}
    with closing(chdb.connect(SOURCE)) as session:
        session.query("SET " + ", ".join(f"{name} = {literal(value)}" for name, value in settings.items()))
        if "database" in parameters:
            session.query(f"USE `{parameters['database']}`")
        if statement.startswith(("CREATE USER", "ALTER USER", "GRANT")):
            statement = f"EXPLAIN AST {statement}"
        elif found := ON_CLUSTER.match(statement):
            session.query(f"EXPLAIN AST {statement}")
            session.query(found[1] + statement[found.end() :])
            statement = (
                f"INSERT INTO {QUEUE} (entry, cluster, query, settings, host, port, status, exception_code, exception_text) "
                f"SELECT 'query-{next(ENTRIES):010}', '{found[2]}', formatQuerySingleLine({literal(statement)}), "
                f"map('log_comment', getSetting('log_comment')), '127.0.0.1', {PORT}, 'Finished', 0, ''"
            )
        return bytes(session.query(statement, parameters.get("default_format", "TabSeparated")).bytes())


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        statement = self.rfile.read(int(self.headers["Content-Length"])).decode()
        parameters = dict(parse_qsl(urlsplit(self.path).query, keep_blank_values=True))
        if self.headers.get_content_type() == "multipart/form-data":
            parameters |= dict(FORM_FIELD.findall(statement))
            statement = parameters.pop("query")
        try:
            body = run(statement, parameters)
            self.send_response_only(200)
        except RuntimeError as error:
            print("REFUSED", repr(str(error)[:400]), repr(statement), file=sys.stderr, flush=True)
            body = str(error).encode()
            self.send_response_only(500)
            if code := re.match(r"Code: (\d+)", str(error)):
                self.send_header("X-ClickHouse-Exception-Code", code[1])
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 64
    # The engine stops when its last session closes.
    with closing(chdb.connect(SOURCE)):
        ThreadingHTTPServer(("127.0.0.1", int(PORT)), Handler).serve_forever()

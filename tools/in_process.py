"""in_process.py DIRECTORY PORT SERVER_UUID: passes each HTTP request's statement and settings to chDB's in-process engine.

The 26.x wheels contain no server. This lets the tests run the operator's own client code on that engine.
DIRECTORY holds config.xml and the data.
"""

import re
import sys
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

import chdb

DIRECTORY, PORT, SERVER_UUID = sys.argv[1:]
SOURCE = f"{DIRECTORY}/data?config-file={DIRECTORY}/config.xml"
NOT_SETTINGS = {"default_format", "query_id", "wait_end_of_query"}


def run(statement: str, parameters: dict[str, str]) -> bytes:
    # The engine's server UUID is nil, which the operator refuses. Its DDL queue cannot be read, so the test makes a copy of the table.
    statement = statement.replace("serverUUID()", f"toUUID('{SERVER_UUID}')")
    statement = statement.replace("FROM system.distributed_ddl_queue", "FROM default.distributed_ddl_queue")
    settings = {"implicit_select": "0"} | {name: value for name, value in parameters.items() if name not in NOT_SETTINGS}
    with closing(chdb.connect(SOURCE)) as session:
        session.query("SET " + ", ".join(f"{name} = {value!r}" for name, value in settings.items()))
        return bytes(session.query(statement, parameters.get("default_format", "TabSeparated")).bytes())


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        statement = self.rfile.read(int(self.headers["Content-Length"])).decode()
        try:
            body = run(statement, dict(parse_qsl(urlsplit(self.path).query, keep_blank_values=True)))
            self.send_response_only(200)
        except RuntimeError as error:
            print(error, file=sys.stderr)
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

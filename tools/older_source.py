"""older_source.py PORT SERVER_PORT: makes a real server look like ClickHouse 23.6, of which only the in-process engine can be installed.

The engine says which version it is and which settings it has. Every other statement runs on it first, with the settings of its URL,
and goes to the server only if the engine accepts it. The engine has empty copies of the server's tables for that, also of the system
tables that it lacks. So this shows that an old server knows each function and setting, but not that it has each column of those.
"""

import re
import subprocess
import sys
from contextlib import closing
from functools import cache
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from tempfile import TemporaryDirectory
from urllib.parse import parse_qsl, urlsplit

PORT, SERVER_PORT = map(int, sys.argv[1:])
NOT_SETTINGS = {"default_format", "query_id", "wait_end_of_query"}
ONLY_OF_SERVERS = re.compile(
    r"\bsystem\.(asynchronous_inserts|clusters|detached_parts|mutations|parts|parts_columns|processes|replicas|replication_queue|row_policies)\b"
)
USER_TABLE = re.compile(r"`(\w+)`\.`([^`]+)`")
# Each statement gets a process, because the engine writes its errors to the standard error.
ENGINE = "import chdb, sys; sys.stdout.buffer.write(chdb.query_stateful(sys.stdin.read(), 'TabSeparatedRaw', sys.argv[1]).bytes())"


def literal(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


@cache
def on_engine(script: str) -> bytes:
    with TemporaryDirectory() as data:
        ran = subprocess.run([sys.executable, "-c", ENGINE, data], input=script.encode(), capture_output=True, check=False)
    if b"Code: " in ran.stderr or ran.returncode:
        raise RuntimeError(ran.stderr.decode(errors="replace")[:2000])
    return ran.stdout


class Handler(BaseHTTPRequestHandler):
    def on_server(self, path: str, statement: str) -> tuple[int, bytes]:
        with closing(HTTPConnection("127.0.0.1", SERVER_PORT)) as server:
            server.request("POST", path, statement.encode(), {"Authorization": self.headers["Authorization"]})
            answer = server.getresponse()
            return answer.status, answer.read()

    def read(self, select: str) -> str:
        return self.on_server("/", f"{select} FORMAT TabSeparatedRaw")[1].decode().strip()

    def without_rows(self, table: re.Match[str]) -> str:
        columns = self.read(
            "SELECT arrayStringConcat(groupArray(concat('`', name, '` ', type)), ', ') "
            f"FROM system.columns WHERE database = 'system' AND table = '{table[1]}'"
        )
        return f"null({literal(columns)})"

    def script(self, statement: str) -> str:
        steps = []
        for database, table in sorted(set(USER_TABLE.findall(statement))):
            create = self.read(f"SELECT create_table_query FROM system.tables WHERE database = '{database}' AND name = '{table}'")
            steps += [f"CREATE DATABASE IF NOT EXISTS {database}", create]
        settings = parse_qsl(urlsplit(self.path).query, keep_blank_values=True)
        steps += [f"SET {name} = {literal(value)}" for name, value in settings if name not in NOT_SETTINGS]
        # The engine has another UUID than the server, on which a read insists.
        statement = statement.replace("throwIf(", "ignore(")
        steps.append(re.sub(r"getServerPort\('\w+'\)", "0", ONLY_OF_SERVERS.sub(self.without_rows, statement)))
        return ";\n".join(step for step in steps if step)

    def answer(self, statement: str) -> tuple[int, bytes]:
        try:
            rows = on_engine(self.script(statement))
        except RuntimeError as error:
            return 500, str(error).encode()
        if "AS known FROM system.settings" in statement:
            return 200, rows
        names = on_engine("SELECT groupArray(name) FROM system.settings").decode().strip()
        statement = statement.replace("FROM system.settings WHERE ", f"FROM system.settings WHERE has({names}, name) AND ")
        return self.on_server(self.path, statement.replace("version()", literal(on_engine("SELECT version()").decode().strip())))

    def do_POST(self) -> None:
        status, body = self.answer(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", PORT), Handler).serve_forever()

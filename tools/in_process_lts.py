"""The HTTP port of the in-process engine 26.3, which cannot listen. It passes each request's statement and settings to a session.

Every session belongs to the user `default`. So each user in `users.d` is also a role, to which its requests switch.
Passwords and profiles are ignored.
"""

import base64
import os
import re
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit
from xml.etree import ElementTree

import chdb

NOT_SETTINGS = {"database", "default_format", "query_id", "run_query_in_background", "wait_end_of_query"}
FORM_FIELD = re.compile(r'name="(\w+)"\r\n\r\n(.*?)\r\n--', re.DOTALL)
# A publication of partitions waits for the cleanup of the replaced parts, which this version otherwise delays by 30 to 300 s.
CLEANUP = """<clickhouse><merge_tree>
    <cleanup_delay_period>1</cleanup_delay_period>
    <max_cleanup_delay_period>1</max_cleanup_delay_period>
    <cleanup_delay_period_random_add>0</cleanup_delay_period_random_add>
</merge_tree></clickhouse>
"""


def connect() -> closing[chdb.state.sqlitelike.Connection]:
    return closing(chdb.connect(f"{Path.cwd()}/data?config-file={Path.cwd()}/config.xml"))


def users() -> list[ElementTree.Element]:
    return [user for file in Path("users.d").glob("*.xml") for user in ElementTree.parse(file).findall("users/*[grants]")]


def imitate(first: list[str], port_pipe: int, stop_pipe: int) -> None:
    """Runs the first statements, writes its HTTP port to one pipe, and serves until the other is closed."""
    Path("config.d/cleanup.xml").write_text(CLEANUP, encoding="utf-8")
    roles_file = Path("users.d/roles.xml")
    roles_file.unlink(missing_ok=True)
    roles = {user.tag: ElementTree.tostring(user[-1], encoding="unicode") for user in users()}
    roles["everything"] = "<grants><query>GRANT ALL ON *.* WITH GRANT OPTION</query></grants>"
    roles_file.write_text(
        "<clickhouse><roles>"
        + "".join(f"<{role}>{grants}</{role}>" for role, grants in roles.items())
        + f"</roles><users><default><grants><query>GRANT {', '.join(roles)}</query></grants></default></users></clickhouse>",
        encoding="utf-8",
    )
    # The engine runs for as long as one session is open.
    with connect() as session, ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        for statement in first:
            session.query(statement)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        os.write(port_pipe, str(server.server_port).encode())
        os.read(stop_pipe, 1)
        server.shutdown()


def literal(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


def query(statement: str, parameters: dict[str, str], user: str) -> bytes:
    settings = {"implicit_select": "0"} | {name: value for name, value in parameters.items() if name not in NOT_SETTINGS}
    with connect() as session:
        if Path(f"users.d/{user}.xml").exists():
            session.query(f"SET ROLE `{user}`")
        session.query("SET " + ", ".join(f"{name} = {literal(value)}" for name, value in settings.items()))
        if "database" in parameters:
            session.query(f"USE `{parameters['database']}`")
        return bytes(session.query(statement, parameters.get("default_format", "TabSeparated")).bytes())


class Handler(BaseHTTPRequestHandler):
    def user(self) -> str:
        basic = base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode()
        return self.headers.get("X-ClickHouse-User") or basic.partition(":")[0]

    def do_POST(self) -> None:
        statement = self.rfile.read(int(self.headers["Content-Length"])).decode()
        parameters = dict(parse_qsl(urlsplit(self.path).query, keep_blank_values=True))
        if self.headers.get_content_type() == "multipart/form-data":
            parameters |= dict(FORM_FIELD.findall(statement))
            statement = parameters.pop("query")
        try:
            body = query(statement, parameters, self.user())
            self.send_response_only(200)
        except RuntimeError as error:
            # The library wraps an error of Keeper in a second one.
            body = re.sub(r"^Code: 999\. DB::Exception: (?=Code: 999)", "", str(error)).encode()
            self.send_response_only(500)
            if code := re.match(r"Code: (\d+)", str(error)):
                self.send_header("X-ClickHouse-Exception-Code", code[1])
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

"""Real servers load the configuration of kind/. They run as processes on loopback, so this needs neither root nor images."""

import os
import re
import shutil
import socket
import subprocess
import tempfile
import unittest
import urllib.request
from contextlib import ExitStack
from pathlib import Path
from unittest import mock
from xml.etree import ElementTree

from kube import ROOT, TOOLS, until
from members import PODS, Members, host

CONFIG = ROOT / "kind/clickhouse/config"
IMAGE = ROOT / "kind/local"
POD_ENV = {"POD_NAME": "ch-0", "POD_HOST": "127.0.0.1", "ADMIN_PASSWORD": "admin", "CLUSTER_SECRET": "secret"}


def free_ports(count: int) -> list[int]:
    with ExitStack() as held:
        return [held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def rewrite(source: Path, to: Path, values: dict[str, object]) -> None:
    """Copies an XML file, with a new text for each path."""
    tree = ElementTree.parse(source)
    for path, value in values.items():
        (element,) = tree.findall(path)
        element.text = str(value)
    tree.write(to)


class KindConfiguration(unittest.TestCase):
    def spawn(self, log: Path, *command: str | Path) -> subprocess.Popen[bytes]:
        leashed = [ROOT / "tools/leash", "--log", log, "--grace", "0", "--", *command]
        process = subprocess.Popen(leashed, stdin=subprocess.PIPE, cwd=log.parent, env=os.environ | POD_ENV)
        return self.enterContext(process)

    def start(self, line: str) -> None:
        """Starts Keeper and ch-0. Only addresses and directories differ from those of the pods."""
        work = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="publication-kind-")))
        keeper, self.http, tcp, interserver, absent = free_ports(5)
        python = ROOT / ".tools/venv-26/bin/python"
        self.spawn(work / "keeper.log", python, ROOT / "tools/keeper.py", work / "keeper", "127.0.0.1", str(keeper))
        until("Keeper listens", lambda: socket.create_connection(("127.0.0.1", keeper))).close()

        for folder in ("config.d", "users.d"):
            (work / folder).mkdir()
        shutil.copy(IMAGE / "users.xml", work)
        shutil.copy(CONFIG / "users.xml", work / "users.d")
        main: dict[str, object] = {"http_port": self.http, "tcp_port": tcp, "interserver_http_port": interserver}
        main |= {"path": f"{work}/data/", "user_directories/local_directory/path": f"{work}/access/"}
        rewrite(IMAGE / "config.xml", work / "config.xml", main)
        addresses: dict[str, object] = {"listen_host": "127.0.0.1"}
        for path, port in (("zookeeper/node", keeper), (".//shard/replica[1]", tcp), (".//shard/replica[2]", absent)):
            addresses |= {f"{path}/host": "127.0.0.1", f"{path}/port": port}
        rewrite(CONFIG / "cluster.xml", work / "config.d/cluster.xml", addresses)
        log = work / "server.log"
        server = self.spawn(log, TOOLS / f"clickhouse-{line}", "server", f"--config-file={work}/config.xml")

        def version() -> str:
            if server.poll() is not None:
                self.fail(log.read_text())
            return self.sql("SELECT version()")

        self.assertTrue(until("the server answers", version).startswith(line))

    def sql(self, query: str) -> str:
        login = {"X-ClickHouse-User": "harness", "X-ClickHouse-Key": POD_ENV["ADMIN_PASSWORD"]}
        request = urllib.request.Request(f"http://127.0.0.1:{self.http}/", query.encode(), login)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as response:
            return str(response.read(), "utf-8").strip()

    def check_server(self, line: str) -> None:
        self.start(line)
        self.assertEqual(self.sql("SELECT * FROM system.macros ORDER BY macro"), "cluster\tmain\nreplica\tch-0\nshard\t01")
        members = "SELECT cluster, shard_num, internal_replication, is_local FROM system.clusters ORDER BY replica_num"
        self.assertEqual(self.sql(members), "main\t1\t1\t1\nmain\t1\t1\t0")
        for statement in (CONFIG / "databases.sql").read_text().splitlines():
            self.sql(statement)
        uuid = self.sql("SELECT generateUUIDv4()")
        self.sql(f"CREATE TABLE shop.t UUID '{uuid}' (id UInt64) ENGINE = ReplicatedMergeTree ORDER BY id")
        replica = self.sql("SELECT zookeeper_path, replica_name FROM system.replicas")
        self.assertEqual(replica, f"/clickhouse/tables/{uuid}/01\tch-0")
        self.sql("CREATE TABLE publication.m (k String) ENGINE = KeeperMap('/m') PRIMARY KEY k")
        self.assertEqual(self.sql("SELECT name FROM system.zookeeper WHERE path = '/keeper_map'"), "m")
        self.sql("CREATE USER publisher IDENTIFIED BY 'password'")
        self.sql("GRANT CLUSTER ON *.* TO publisher")
        self.assertEqual(self.sql("SHOW GRANTS FOR publisher"), "GRANT CLUSTER ON *.* TO publisher")
        with mock.patch("members.HTTP", (self.http,)):
            # The second flush writes the row of the first.
            for _ in range(2):
                Members(admin=POD_ENV["ADMIN_PASSWORD"]).flush_query_log("ch-0")
        flushes = "SELECT DISTINCT query FROM system.query_log WHERE type = 'QueryStart' AND startsWith(query, 'SYSTEM FLUSH')"
        self.assertEqual(self.sql(flushes), "SYSTEM FLUSH LOGS" if line == "24.8" else "SYSTEM FLUSH LOGS query_log")
        self.assertEqual(self.sql("SELECT count() > 0 FROM system.query_log WHERE query_kind = 'Grant'"), "1")

    def test_a_25_8_server_runs_with_it(self) -> None:
        self.check_server("25.8")

    def test_a_24_8_server_runs_with_it(self) -> None:
        self.check_server("24.8")

    def test_the_official_images_are_of_the_line_that_the_local_pods_run(self) -> None:
        server, keeper = re.findall(r"newTag: (\S+)", (CONFIG.parent / "kustomization.yaml").read_text())
        self.assertRegex(server, r"^25\.8\.")
        self.assertEqual(keeper, server)

    def test_addresses_agree_with_the_pods(self) -> None:
        """Only the official image of Keeper reads keeper.xml, so that file is only compared with the others."""
        keeper, servers = ElementTree.parse(CONFIG / "keeper.xml"), ElementTree.parse(CONFIG / "cluster.xml")
        replicas = [(one.findtext("host"), one.findtext("port")) for one in servers.findall(".//shard/replica")]
        self.assertEqual(replicas, [(host(pod), "9000") for pod in PODS])
        port = servers.findtext("zookeeper/node/port")
        self.assertEqual(keeper.findtext("keeper_server/tcp_port"), port)
        self.assertIn(f"port: {port}", (CONFIG.parent / "keeper.yaml").read_text())
        self.assertEqual(keeper.findtext("keeper_server/server_id"), keeper.findtext(".//raft_configuration/server/id"))

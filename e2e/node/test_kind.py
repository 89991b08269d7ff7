"""The server configurations of kind/ and tools/e2e-binary, loaded by the engine: neither can be started here."""
from __future__ import annotations

import importlib.machinery
import importlib.util
import json
import os
import shutil
import subprocess
import uuid
import xml.etree.ElementTree as xml
from pathlib import Path

from test_support import HERE, NODE_PYTHON, ClusterTest, free_port, work_dir

CONFIG = HERE.parents[1] / "kind/clickhouse/config"
BINARY = HERE.parents[1] / "tools/e2e-binary"
MAIN = """<clickhouse><users_config>{0}/users.xml</users_config><tcp_port>{1}</tcp_port></clickhouse>"""
USERS = """<clickhouse><profiles><default/></profiles><quotas><default/></quotas><users><default><password></password>
<networks><ip>::/0</ip></networks><profile>default</profile><quota>default</quota>
<access_management>1</access_management></default></users></clickhouse>"""
KEEPER = """<clickhouse><zookeeper replace="replace"><node><host>127.0.0.1</host><port>{0}</port></node></zookeeper>
</clickhouse>"""
ENV = {"POD_NAME": "ch-1", "POD_HOST": "ch-1.ch.clickhouse.svc.cluster.local", "PUBLISHER_PASSWORD": "p",
       "ADMIN_PASSWORD": "a", "CLUSTER_SECRET": "s"}
QUERIES = {
    "macros": "SELECT macro, substitution FROM system.macros ORDER BY macro",
    "members": "SELECT shard_num, replica_num, host_name, port, internal_replication FROM system.clusters "
               "WHERE cluster = 'main' ORDER BY replica_num",
    "create": "CREATE DATABASE shop ENGINE = Atomic",
    "replicated": "CREATE TABLE shop.t UUID '{table}' (id UInt64) "
                  "ENGINE = ReplicatedMergeTree ORDER BY id",
    "replica": "SELECT zookeeper_path, replica_name FROM system.replicas WHERE table = 't'",
    "map": "CREATE TABLE shop.m (k String) ENGINE = KeeperMap('/publication/x') PRIMARY KEY k",
    "users": "SELECT name FROM system.users WHERE name != 'default' ORDER BY name",
    "grants": "SELECT DISTINCT toString(access_type) FROM system.grants WHERE user_name = 'publisher'",
}
SCRIPT = """
import chdb, json, os, sys
work, queries = sys.argv[1], json.loads(sys.argv[2])
connection = chdb.connect(f"{work}/data?config-file={work}/config.xml")
rows = {name: str(connection.query(sql, "JSONCompactEachRow")).split("\\n") for name, sql in queries.items()}
print(json.dumps(rows), flush=True)
os._exit(0)  # an attached Replicated table would hang close()
"""


class KindConfig(ClusterTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.work, cls.nodes, cls.port = work_dir("kind"), [], free_port()
        cls.zookeeper_on(cls.port)

    def setUp(self) -> None:
        """No members."""

    def test_the_engine_takes_it(self) -> None:
        work = Path(self.work)
        for folder in ("config.d", "users.d"):
            (work / folder).mkdir()
        shutil.copy(CONFIG / "cluster.xml", work / "config.d/cluster.xml")
        shutil.copy(CONFIG / "users.xml", work / "users.d/publisher.xml")
        (work / "config.d/zz.xml").write_text(KEEPER.format(self.port))
        (work / "config.xml").write_text(MAIN.format(work, free_port()))
        (work / "users.xml").write_text(USERS)
        self.check(work, ENV, [f"ch-{at}.ch.clickhouse.svc.cluster.local" for at in range(2)], [9000, 9000])

    def test_the_engine_takes_that_of_processes(self) -> None:
        loader = importlib.machinery.SourceFileLoader("e2e_binary", str(BINARY))
        tool = importlib.util.module_from_spec(importlib.util.spec_from_loader("e2e_binary", loader))
        loader.exec_module(tool)
        members = [dict(zip(("tcp", "http", "interserver"), tool.free_ports(3))) for _ in range(2)]
        work = Path(self.work) / "ch-1"
        tool.write_server(work, members[1], members, self.port)
        (work / "users.d/default.xml").write_text(USERS)  # whom the engine itself connects as
        passwords = {name: ENV[name] for name in ("PUBLISHER_PASSWORD", "ADMIN_PASSWORD", "CLUSTER_SECRET")}
        self.check(work, tool.environment(1, passwords), ["127.0.0.1"] * 2, [m["tcp"] for m in members])

    def check(self, work: Path, env: dict[str, str], hosts: list[str], ports: list[int]) -> None:
        table = str(uuid.uuid4())
        queries = {name: sql.replace("{table}", table) for name, sql in QUERIES.items()}
        done = subprocess.run(
            [NODE_PYTHON, "-c", SCRIPT, str(work), json.dumps(queries)], env={**os.environ, **env}, capture_output=True,
            text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        rows = {name: [json.loads(line) for line in lines if line] for name, lines in json.loads(done.stdout).items()}
        self.assertEqual(rows["macros"], [["cluster", "main"], ["replica", "ch-1"], ["shard", "01"]])
        self.assertEqual(rows["members"], [
            [1, at + 1, hosts[at], ports[at], 1] for at in range(2)])
        self.assertEqual(rows["replica"], [[f"/clickhouse/tables/{table}/01", "ch-1"]])
        self.assertEqual(rows["users"], [["harness"], ["publisher"]])
        granted = {row[0] for row in rows["grants"]}
        self.assertLessEqual({"CLUSTER", "SELECT", "DROP TABLE", "ALTER UPDATE", "SHOW ROLES"}, granted)
        # 26.9 says of a source how it may be used.
        self.assertTrue({"REMOTE"} <= granted or {"READ", "WRITE"} <= granted, granted)

    def test_keeper(self) -> None:
        """Nothing here can load it; what it names must fit the manifests and the servers' configuration."""
        keeper, servers = xml.parse(CONFIG / "keeper.xml"), xml.parse(CONFIG / "cluster.xml")
        self.assertEqual(keeper.findtext("keeper_server/tcp_port"), servers.findtext("zookeeper/node/port"))
        self.assertIn(f"port: {keeper.findtext('keeper_server/tcp_port')}", (CONFIG.parent / "keeper.yaml").read_text())
        self.assertEqual(keeper.findtext("keeper_server/server_id"), keeper.findtext("keeper_server/raft_configuration/server/id"))

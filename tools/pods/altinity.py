"""A bed whose ClickHouse is run by the real Altinity operator, and is set up by the blocks of the installer guide."""

import base64
import json
import os
import secrets
import urllib.parse
from functools import cached_property

import snippets
from beds import SPACE, Operated
from cluster import WORKERS, LocalCluster
from kube import READY_S, TOOLS, run, until

NAMESPACE = "clickhouse"
# A ConfigMap takes up to a minute to reach a pod, and Altinity waits for that several times for each server.
RECONCILED_S = 1200


class AltinityCluster(LocalCluster):
    name = "altinity"
    local_setup = ("node", "altinity")
    local_images = {**LocalCluster.local_images, "altinity": WORKERS}


class Bed(Operated):
    def __init__(self, where: AltinityCluster, again: bool) -> None:
        super().__init__(where, again)
        if not again:
            where.up()
            self._start_clickhouse()
        where.operator_image()
        self.kubectl("apply", "--server-side", "-k", "crds")
        self.install()
        if again:
            self.restart_operator()
        else:
            self._follow_guide()
        self.engine = self.sql(self.servers()[0], "SELECT version()")

    @cached_property
    def admin(self) -> str:
        return base64.b64decode(self.get("secret", "ch-access", "-n", NAMESPACE)["data"]["adminPassword"]).decode()

    def _start_clickhouse(self) -> None:
        for namespace in (NAMESPACE, SPACE):
            self.namespace(namespace)
        self.secret(NAMESPACE, "ch-access", adminPassword=secrets.token_hex(16))
        self.kubectl("apply", "-k", "kind/altinity")
        # The hook and the metrics exporter would need images from a registry.
        values = "crdHook.enabled=false,metrics.enabled=false,operator.image.repository=altinity-operator,operator.image.tag=e2e"
        chart = TOOLS.parent / "altinity-chart"
        self.helm("install", "altinity", chart, "-n", NAMESPACE, "--set", values, "--wait", f"--timeout={READY_S}s")
        self.rolled_out(NAMESPACE, "statefulset/keeper")
        self.kubectl("apply", "-f", "kind/altinity/installation.yaml")
        self.wait_reconciled()

    def _follow_guide(self) -> None:
        path = f"{TOOLS}:{os.environ['PATH']}"
        env = self.env | {"PUBLISHER_PASSWORD": secrets.token_hex(16), "REBUILDER_PASSWORD": secrets.token_hex(16), "PATH": path}
        shell = ("env", "-C", self.kubeconfig.parent, "sh", "-e")
        run(*shell, text=snippets.ALTINITY_SECRETS, env=env)
        self.change(snippets.ALTINITY_KEEPER_MAP, snippets.ALTINITY_USER)
        self.wait_reconciled()
        for statement in snippets.ALTINITY_DATABASES.splitlines():
            self.sql(self.servers()[0], statement)
        run(*shell, text=snippets.ALTINITY_REGISTER, env=env)

    def change(self, *patches: str) -> None:
        """Merges these into the installation, as one task for Altinity."""
        installation = json.dumps(self.get("chi", "db", "-n", NAMESPACE)["spec"] | {"taskID": secrets.token_hex(4)})
        text = f'{{"apiVersion": "clickhouse.altinity.com/v1", "kind": "ClickHouseInstallation", "spec": {installation}}}'
        for patch in patches:
            text = self.kubectl("patch", "--local", "-f", "-", "--type=merge", "-p", patch, "-o", "json", text=text)
        self.kubectl("-n", NAMESPACE, "patch", "chi", "db", "--type=merge", "-p", text)

    def reconciled(self) -> bool:
        """Whether Altinity has finished the last task, and every server has read the resulting cluster."""
        installation = self.get("chi", "db", "-n", NAMESPACE)
        status, task = installation.get("status", {}), installation["spec"].get("taskID")
        if status.get("status") != "Completed" or task not in (None, *status.get("taskIDsCompleted", ())):
            return False
        servers = self.servers()
        hosts = "SELECT host_name FROM system.clusters WHERE cluster = 'main' ORDER BY host_name"
        try:
            return all(self.sql(server, hosts).split() == servers for server in servers)
        except RuntimeError:
            return False

    def wait_reconciled(self) -> None:
        until("Altinity has finished", lambda: self.reconciled() or None, RECONCILED_S)

    def servers(self) -> list[str]:
        """Those that the installation asks for, as chi-db-main-SHARD-REPLICA."""
        shards = self.get("chi", "db", "-n", NAMESPACE)["spec"]["configuration"]["clusters"][0]["layout"]["shards"]
        return [f"chi-db-main-{at}-{replica}" for at, shard in enumerate(shards) for replica in range(shard["replicasCount"])]

    def sql(self, server: str, query: str) -> str:
        """Through the API server, which also reaches a pod that no Service selects."""
        login = urllib.parse.urlencode({"user": "harness", "password": self.admin, "wait_end_of_query": 1})
        path = f"/api/v1/namespaces/{NAMESPACE}/pods/{server}-0:8123/proxy/?{login}"
        return self.kubectl("create", "--raw", path, "-f", "-", text=query).strip()

"""What `make e2e-kind` does with the official images, and what it refuses.

The official images need a registry, so Docker, kind and kubectl are stand-ins here. The local images are tested by running the target.
"""

import json
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from kube import ROOT

# Each stand-in is the body of a shell script, after this one, which notes the call.
PREAMBLE = """#!/bin/sh
echo "${0##*/} $*" >>"$CALLS"
"""
STAND_INS = {
    "tools/setup": "",
    "tools/static": "",
    "bin/docker": '[ -z "$NO_ENGINE" ] || exit 1; [ "$1" != ps ] || [ ! -e "$CLUSTER" ] || echo 1a2b3c',
    # Like kind, it deletes a cluster that fails to start unless it has --retain, and has logs only of one that exists.
    ".tools/bin/kind": """case $1 in
        create) : >"$CLUSTER"
            [ -n "$NODE_FAILS" ] || exit 0
            case $* in *--retain*) ;; *) rm "$CLUSTER" ;; esac
            echo "kubeadm init failed" >&2; exit 1 ;;
        export) [ -e "$CLUSTER" ] && mkdir -p "$3" && : >"$3/kubelet.log" ;;
        delete) rm -f "$CLUSTER" ;;
        esac""",
    # The set-up never gets past its first call, so nothing is sent to the ports of real pods.
    ".tools/bin/kubectl": 'echo "the API server is gone" >&2; exit 1',
}
REAL = ("bash", "head", "make", "mkdir", "rm", "sed")


class MakeKind(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="publication-make-kind-")))
        for folder in ("tools/pods", "tools/localnode"):
            shutil.copytree(ROOT / folder, self.root / folder)
        for name in ("Makefile", "Cargo.toml", "tools/e2e-pods", "tools/kind-cluster"):
            shutil.copy(ROOT / name, self.root / name)
        # The cases read their commands from these pages when they are imported.
        for name in ("README.md", "docs"):
            (self.root / name).symlink_to(ROOT / name)
        for name, body in STAND_INS.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(f"{PREAMBLE}{body}\n")
            (self.root / name).chmod(0o755)
        for name in REAL:
            (self.root / "bin" / name).symlink_to(shutil.which(name))
        (self.root / "bin/python3").symlink_to(sys.executable)
        self.cluster = self.root / "cluster"
        (self.root / "calls").touch()
        # The copy asks for no port and no disk, unless a test says so, because a real cluster may be up on this machine.
        self.set_constants(PORTS=(), NEEDED_GIB=0)

    def set_constants(self, **values):
        with (self.root / "tools/pods/cluster.py").open("a") as module:
            module.writelines(f"{name} = {value!r}\n" for name, value in values.items())

    def make(self, target="e2e-kind", **variables):
        env = {"PATH": str(self.root / "bin"), "HOME": self.root, "CALLS": self.root / "calls", "CLUSTER": self.cluster, **variables}
        done = subprocess.run(["make", target], cwd=self.root, env=env, capture_output=True, text=True, check=False)
        self.output = done.stdout + done.stderr
        return done.returncode

    def calls(self, start):
        return [call for call in (self.root / "calls").read_text().splitlines() if call.startswith(start)]

    def assert_reported(self, reason):
        (entry,) = json.loads((self.root / "target/acceptance-report-kind.json").read_text())
        self.assertEqual((entry["result"], entry["images"]), ("fail", "official"))
        self.assertIn(reason, entry["evidence"][0])

    def assert_only_logs_are_left(self):
        self.assertTrue((self.root / "target/kind/logs/kubelet.log").exists(), self.output)
        self.assertFalse(self.cluster.exists())

    def assert_refused(self, remedy, **variables):
        for target in ("kind-up", "e2e-kind"):
            self.assertNotEqual(self.make(target, **variables), 0)
            self.assertIn(remedy, self.output)
        self.assertEqual(self.calls(("setup", "static", "kind")), [])

    def test_where_docker_answers_kind_takes_its_own_image_and_a_failed_setup_is_reported(self):
        self.assertNotEqual(self.make(), 0)
        self.assertEqual(self.calls("setup"), ["setup kind"])
        (create,) = self.calls("kind create")
        self.assertNotIn("--image", create)
        self.assertIn(f"--kubeconfig {self.root}/target/kind/kubeconfig", create)
        self.assert_reported("the API server is gone")
        self.assert_only_logs_are_left()

    def test_a_node_that_does_not_start_leaves_only_its_logs(self):
        self.assertNotEqual(self.make("kind-up", NODE_FAILS="1"), 0)
        self.assertIn("kubeadm init failed", self.output)
        self.assert_only_logs_are_left()

    def test_a_cluster_that_existed_before_is_left_alone(self):
        self.cluster.touch()
        self.assert_refused("kind delete cluster --name publication")
        self.assertEqual(self.make("kind-down"), 0)
        self.assertTrue(self.cluster.exists())

    def test_a_busy_port_is_named(self):
        port = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        self.set_constants(PORTS=(port,))
        self.assert_refused(f"port {port} of 127.0.0.1 is busy")

    def test_too_little_disk_is_named(self):
        self.set_constants(NEEDED_GIB=10**9)
        self.assert_refused("make room for")

    def test_images_that_cannot_be_had_are_refused(self):
        self.assert_refused("set it to local or official", IMAGES="mine")
        self.assert_refused("start Docker, or set IMAGES=local", IMAGES="official", NO_ENGINE="1")

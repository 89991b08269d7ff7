"""`make e2e-kind` in a copy of its scripts. Docker, kind, the compilers and the downloads are stand-ins, which note each call."""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from kube import ROOT

COPIED = ["Makefile", "Cargo.toml", "charts/publication-operator/Chart.yaml"]
COPIED += [f"tools/{name}" for name in ("setup", "e2e-pods", "conda.sha256", "requirements-rattler.txt")]
# The only real programs on the PATH. Java, apt-get and the machine's own Docker and kind are not among them.
REAL = "bash cat chmod cp cut dirname find flock grep head ln make mkdir mv readlink rm sed sha256sum sort uname xargs"
CONTROL_PLANE = ["etcd", "kube-apiserver", "kube-controller-manager"]

# Each stand-in is the body of a shell script. `option NAME "$@"` prints the argument after NAME.
PREAMBLE = """#!/bin/sh
echo "${0##*/} $*" >>"$CALLS"
option() { name=$1; shift; while [ "$1" != "$name" ]; do shift; done; echo "$2"; }
"""
STAND_INS = {
    "cc": "",
    "docker": "",
    "cargo": 'root=$(option --root "$@"); mkdir -p "$root/bin"; : >"$root/bin/cargo-auditable"',
    # pip downloads nothing, and each program of conda-forge is the stand-in for kubectl.
    "python3": f"""case $1 in
        -m) [ "$3" != install ] || mkdir -p "$(option --target "$@")" ;;
        -B) mkdir -p "$3/bin"; for name in kubectl helm {" ".join(CONTROL_PLANE)}; do cp "$KUBECTL" "$3/bin/$name"; done ;;
        *) exec "{sys.executable}" "$@" ;;
        esac""",
    # Like kind, it deletes a cluster that fails to start unless it has --retain, and has logs only of one that exists.
    "kind": """case $1 in
        get) [ ! -e "$CLUSTER" ] || echo publication ;;
        create) [ ! -e "$CLUSTER" ] || exit 1
            : >"$CLUSTER"
            [ -n "$NODE_FAILS" ] || exit 0
            case $* in *--retain*) ;; *) rm "$CLUSTER" ;; esac
            echo "kubeadm init failed" >&2; exit 1 ;;
        export) [ -e "$CLUSTER" ] && [ -z "$EXPORT_FAILS" ] && mkdir -p "$3" && : >"$3/kubelet.log" ;;
        delete) rm -f "$CLUSTER" ;;
        esac""",
}
# The set-up never gets past its first `apply`, so nothing is sent to the ports of real pods.
KUBECTL = """[ "$1" != version ] || { echo "{\\"serverVersion\\": {\\"gitVersion\\": \\"$KUBERNETES\\"}}"; exit; }
    [ -z "$TERMINATED" ] || kill "$PPID"
    echo "the API server is gone" >&2; exit 1"""


def write_program(path: Path, body: str) -> None:
    path.write_text(f"{PREAMBLE}{body}\n")
    path.chmod(0o755)


class MakeKind(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="publication-make-kind-")))
        shutil.copytree(ROOT / "tools/pods", self.root / "tools/pods")
        for name in COPIED:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)
        self.bin, self.cluster = self.root / "bin", self.root / "cluster"
        self.bin.mkdir()
        for name in REAL.split():
            (self.bin / name).symlink_to(shutil.which(name) or self.fail(f"{name} is missing"))
        for name, body in STAND_INS.items():
            write_program(self.bin / name, body)
        write_program(self.root / "kubectl", KUBECTL)

    def make(self, **variables: str) -> str:
        """Returns the output. Every run fails, at the latest when it applies its first manifest."""
        env = {"PATH": str(self.bin), "HOME": self.root, "CALLS": self.root / "calls", "CLUSTER": self.cluster}
        env |= {"KUBECTL": self.root / "kubectl", "KUBERNETES": "v1.34.0", **variables}
        done = subprocess.run(["make", "e2e-kind"], cwd=self.root, env=env, capture_output=True, text=True, check=False)
        self.assertNotEqual(done.returncode, 0)
        self.output = done.stdout + done.stderr
        return self.output

    def calls(self, start: str) -> list[str]:
        return [call for call in (self.root / "calls").read_text().splitlines() if call.startswith(start)]

    def assert_reported(self, reason: str) -> None:
        report = self.root / "target/acceptance-report-kind.json"
        self.assertTrue(report.exists(), self.output)
        (entry,) = json.loads(report.read_text())
        self.assertEqual(entry["result"], "fail")
        self.assertIn(reason, entry["evidence"][0])

    def assert_only_logs_are_left(self) -> None:
        self.assertTrue((self.root / "target/kind/logs/kubelet.log").exists(), self.output)
        self.assertFalse(self.cluster.exists())

    def test_it_needs_no_java_or_go_and_installs_only_what_it_uses(self) -> None:
        self.make()
        self.assertTrue(self.calls("kind create"), self.output)
        installed = sorted(path.name for path in (self.root / ".tools/bin").iterdir())
        self.assertEqual(installed, sorted([*CONTROL_PLANE, "cargo-auditable", "helm", "kubectl"]))
        self.assertEqual([call.split()[-1] for call in self.calls("cargo")], ["cargo-auditable"])

    def test_it_takes_the_control_plane_that_is_given(self) -> None:
        assets = self.root / "assets"
        assets.mkdir()
        for name in CONTROL_PLANE:
            write_program(assets / name, "")
        self.make(KUBEBUILDER_ASSETS=str(assets))
        self.assertEqual((self.root / ".tools/bin/etcd").readlink(), assets / "etcd")
        self.assertTrue(self.calls("kind create"), self.output)

    def test_what_is_missing_is_named_before_anything_is_built(self) -> None:
        (self.bin / "kind").unlink()
        write_program(self.bin / "docker", "exit 1")
        said = self.make(KUBERNETES_FROM="go")
        for missing in ("go:", "kind:", "a Docker engine"):
            self.assertIn(f"missing {missing}", said)
        self.assertEqual(said.count("missing "), 3, said)
        self.assertFalse((self.root / ".tools").exists())

    def test_a_kubernetes_below_the_minimum_of_the_chart_is_refused_first(self) -> None:
        self.make(KUBERNETES="v1.29.2")
        self.assert_reported("Kubernetes v1.29.2, and the chart needs 1.30.0 or newer. Install a newer kind")
        self.assertEqual(self.calls("kubectl"), ["kubectl version -o json"])
        self.assert_only_logs_are_left()

    def test_the_minimum_and_later_versions_pass(self) -> None:
        for version in ("v1.30.0", "v1.37.0-rc.1", "v1.100.0"):
            with self.subTest(version):
                self.make(KUBERNETES=version)
                self.assert_reported("the API server is gone")

    def test_a_failed_setup_replaces_the_last_report_and_keeps_the_logs(self) -> None:
        (self.root / "target").mkdir()
        (self.root / "target/acceptance-report-kind.json").write_text('[{"result": "pass"}]')
        self.make()
        self.assert_reported("the API server is gone")
        self.assert_only_logs_are_left()

    def test_a_node_that_does_not_start_leaves_its_logs(self) -> None:
        self.make(NODE_FAILS="1")
        self.assert_reported("kubeadm init failed")
        self.assert_only_logs_are_left()

    def test_a_terminated_run_is_reported(self) -> None:
        self.make(TERMINATED="1")
        self.assert_reported("SystemExit(143)")
        self.assert_only_logs_are_left()

    def test_the_cluster_is_deleted_when_its_logs_cannot_be_exported(self) -> None:
        self.make(EXPORT_FAILS="1")
        self.assertTrue(self.calls("kind create"), self.output)
        self.assertFalse(self.cluster.exists())

    def test_a_cluster_that_existed_before_is_left_alone(self) -> None:
        self.cluster.touch()
        self.make()
        self.assert_reported("kind delete cluster --name publication")
        self.assertTrue(self.cluster.exists())

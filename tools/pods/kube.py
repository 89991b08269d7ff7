"""kubectl and helm, as a person uses them, on one cluster."""
import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

ROOT = Path(__file__).resolve().parents[2]
TOOLS = ROOT / ".tools/bin"
READY_S, OUTCOME_S = 300, 180
T = TypeVar("T")


def run(*command: str | Path, text: str | None = None, env: dict[str, str] | None = None) -> str:
    """Its output; a failure ends the case with what it said."""
    done = subprocess.run(command, input=text, capture_output=True, text=True, cwd=ROOT, check=False, env={**os.environ, **(env or {})})
    if done.returncode:
        raise RuntimeError(f"{' '.join(map(str, command[:7]))} …: {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def until(what: str, found: Callable[[], T | None], within: float = OUTCOME_S) -> T:
    """The first value that is not None."""
    end, last = time.monotonic() + within, None
    while time.monotonic() < end:
        try:
            if (value := found()) is not None:
                return value
        except (OSError, RuntimeError) as error:  # a pod that is being replaced answers nobody
            last = error
        time.sleep(0.3)
    raise AssertionError(f"{what}: not within {within} s; last error: {last}")


def check(what: str, found: object, wanted: object) -> str:
    if found != wanted:
        raise AssertionError(f"{what}: found {found!r}, expected {wanted!r}")
    return f"{what}: {found!r}"


class Kubernetes:
    def __init__(self, kubeconfig: Path) -> None:
        self.kubeconfig = kubeconfig
        # Caches and settings of kubectl and helm stay beside it.
        home = kubeconfig.parent / "home"
        self.env = {"KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(home / "kube"),
                    **{f"HELM_{kind}_HOME": str(home / kind.lower()) for kind in ("CACHE", "CONFIG", "DATA")}}

    def kubectl(self, *command: str, text: str | None = None) -> str:
        return run(TOOLS / "kubectl", *command, text=text, env=self.env)

    def helm(self, *command: str | Path) -> str:
        return run(TOOLS / "helm", *command, env=self.env)

    def apply(self, *objects: object, options: tuple[str, ...] = ()) -> None:
        self.kubectl("apply", "-f", "-", *options, text="\n---\n".join(json.dumps(o) for o in objects))

    def get(self, *what: str) -> Any:
        return json.loads(self.kubectl("get", "-o", "json", *what))

    def namespace(self, name: str) -> None:
        self.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})

    def secret(self, namespace: str, name: str, **values: str) -> None:
        self.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": namespace}, "stringData": values})

    def pods(self, namespace: str, selector: str) -> dict[str, tuple[str, str | None]]:
        """UID and address by name, of those that are not ending."""
        found = self.get("pods", "-n", namespace, "-l", selector)["items"]
        return {pod["metadata"]["name"]: (pod["metadata"]["uid"], pod["status"].get("podIP")) for pod in found
                if "deletionTimestamp" not in pod["metadata"]}

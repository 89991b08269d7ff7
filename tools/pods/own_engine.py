"""A Docker engine for kind, in namespaces of its own. Its network has no way out, so nothing in it can reach a registry.

It outlives the command that starts it. Its containers, mounts and interfaces end with its first process.
"""

import os
import shutil
import signal
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import host
from kube import ROOT, run, until

PROGRAMS = ROOT / ".tools/node/engine"
STATE = ROOT / "target/kind/engine"
LOG = ROOT / "target/kind/logs/engine.log"
CGROUP = "publication-kind"
UNSHARE = ("unshare", "--net", "--mount", "--pid", "--ipc", "--uts", "--mount-proc", "--fork", "--kill-child")


def obstacles() -> list[str]:
    """Lists what keeps the engine from running on this machine, each with its remedy."""
    otherwise = "or start Docker and use the official images"
    if os.geteuid() != 0:
        return [f"the local images need root, for their own Docker engine: run this as root, {otherwise}"]
    packages = {"unshare": "util-linux", "mount": "mount", "ip": "iproute2"}
    found = [f"{program} is missing: apt-get install {package}" for program, package in packages.items() if not shutil.which(program)]
    if found:
        return found
    tried = subprocess.run([*UNSHARE, "ip", "link", "add", "type", "bridge"], capture_output=True, text=True, check=False)
    if tried.returncode:
        found.append(f"no right to make namespaces and a bridge ({tried.stderr.strip()}): leave the restricted container, {otherwise}")
    if not any(os.access(mount, os.W_OK) for mount in host.cgroup_mounts()):
        found.append(f"no writable cgroups under /sys/fs/cgroup: mount them, {otherwise}")
    return found


def pid() -> int | None:
    """Returns the process that holds the namespaces, if it runs. Its number may have gone to another process since."""
    try:
        number = int((STATE / "pid").read_text(encoding="utf-8"))
        return number if bytes(STATE) in Path(f"/proc/{number}/cmdline").read_bytes() else None
    except (OSError, ValueError):
        return None


def client_environment() -> dict[str, str]:
    return {
        "PATH": f"{PROGRAMS}/usr/bin:{os.environ['PATH']}",
        "DOCKER_HOST": f"unix:///proc/{pid()}/root/run/docker.sock",
        # The user's contexts, proxies and certificates are meant for another engine.
        "DOCKER_CONFIG": str(STATE / "client"),
        "DOCKER_CONTEXT": "",
        "DOCKER_TLS_VERIFY": "",
    }


def start(ports: tuple[int, ...]) -> None:
    """The ports that containers publish on the engine's loopback are forwarded from the machine's."""
    stop()
    STATE.mkdir(parents=True)
    LOG.parent.mkdir(exist_ok=True)
    libraries = [PROGRAMS / folder / "x86_64-linux-gnu" for folder in ("usr/lib", "lib")]
    environment = {
        "PATH": f"{PROGRAMS}/usr/bin:{PROGRAMS}/usr/sbin:/usr/sbin:/usr/bin:/sbin:/bin",
        "LD_LIBRARY_PATH": ":".join(map(str, libraries)),
        "XTABLES_LIBDIR": str(libraries[0] / "xtables"),
    }
    with ExitStack() as opened, LOG.open("w") as log:
        sockets = [opened.enter_context(socket.create_server(("127.0.0.1", port))).fileno() for port in ports]
        forward = [sys.executable, str(ROOT / "tools/pods/forward.py"), *map(str, sockets)]
        command = [*UNSHARE, str(ROOT / "tools/pods/engine-init"), str(STATE / "data"), CGROUP, *forward]
        process = subprocess.Popen(
            command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=sockets, start_new_session=True
        )
        (STATE / "pid").write_text(str(process.pid), encoding="utf-8")

    def answer() -> str:
        if process.poll() is not None:
            raise AssertionError(f"the Docker engine has ended: see {LOG}")
        return run("docker", "version", env=client_environment())

    until("the Docker engine answers", answer)


def stop() -> None:
    """Also removes what an engine left that was killed, or that ran before the machine restarted."""
    if not STATE.exists():
        return
    if holder := pid():
        # The holder ends after its child, and that child after every other process in the namespaces.
        children = Path(f"/proc/{holder}/task/{holder}/children").read_text(encoding="utf-8").split()
        os.kill(int(children[0]) if children else holder, signal.SIGKILL)
        until("the Docker engine ends", lambda: None if pid() else True)
    for mount in host.cgroup_mounts():
        for cgroup in list(mount.rglob(CGROUP)):
            host.remove_cgroup(cgroup)
    shutil.rmtree(STATE)

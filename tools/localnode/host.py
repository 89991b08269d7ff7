"""What the machine must have, and what of it is the same before and after."""
import json
import os
import shutil
import stat
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TOOLS = ROOT / ".tools"
PACKAGES = TOOLS / "node/root"
LIBRARIES = [PACKAGES / "usr/lib/x86_64-linux-gnu", PACKAGES / "lib/x86_64-linux-gnu"]
BINARIES = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "coredns",
            "kubectl", "helm")
# Also the cgroup that everything of the node lives in.
NAME = "publication-node"
CGROUPS = Path("/sys/fs/cgroup")
NAMESPACES = ("--mount", "--net", "--pid", "--ipc", "--uts")
# Kernel-wide; the kubelet would write the first six of them.
SYSCTLS = {"vm.overcommit_memory": "1", "vm.panic_on_oom": "0", "kernel.panic": "10", "kernel.panic_on_oops": "1",
           "kernel.keys.root_maxkeys": "1000000", "kernel.keys.root_maxbytes": "25000000"}
ALSO_LOOKED_AT = ("net.ipv4.ip_forward", "net.ipv4.conf.all.route_localnet", "net.netfilter.nf_conntrack_max",
                  "net.bridge.bridge-nf-call-iptables")


class Refused(Exception):
    """The machine cannot, and what to do about it."""


def environment():
    """For the programs of the packages: they are unpacked, not installed."""
    path = [str(TOOLS / "node/bin"), str(PACKAGES / "usr/sbin"), str(PACKAGES / "usr/bin"), str(TOOLS / "bin")]
    return {
        "PATH": ":".join([*path, "/usr/sbin", "/usr/bin", "/sbin", "/bin"]),
        "LD_LIBRARY_PATH": ":".join(map(str, LIBRARIES)),
        "XTABLES_LIBDIR": str(LIBRARIES[0] / "xtables"),
        "HOME": "/root",
    }


def prerequisites():
    problems = []
    if os.geteuid() != 0:
        problems.append("not root: namespaces, mounts and cgroups need it; run it as root, or use kind (docs/internals/testing.md)")
    for name in BINARIES:
        if not (TOOLS / "bin" / name).exists():
            problems.append(f".tools/bin/{name} is missing: run 'tools/setup node'")
    if not (PACKAGES / "usr/bin/containerd").exists():
        problems.append("containerd is missing: run 'tools/setup node'")
    for tool, package in (("unshare", "util-linux"), ("nsenter", "util-linux"), ("ip", "iproute2"), ("openssl", "openssl")):
        if shutil.which(tool) is None:
            problems.append(f"{tool} is missing: apt-get install {package}")
    if not problems:
        tried = subprocess.run(["unshare", *NAMESPACES, "--fork", "true"], capture_output=True, text=True, check=False)
        if tried.returncode:
            problems.append(f"no namespaces of its own ({tried.stderr.strip()}): run it outside of a restricted container")
        if "overlay" not in Path("/proc/filesystems").read_text(encoding="utf-8"):
            problems.append("the kernel has no overlayfs: modprobe overlay")
        if not Path("/proc/sys/net/bridge").exists():
            problems.append("the kernel has no bridge filter: modprobe br_netfilter")
        if not cgroup_mounts():
            problems.append("no cgroups under /sys/fs/cgroup: mount them")
    if any(str(ROOT).startswith(hidden) for hidden in ("/run/", "/var/lib/", "/var/log/")):
        problems.append(f"{ROOT} lies where the node mounts its own directory: move the repository")
    if problems:
        raise Refused("\n".join(problems))


# ---- cgroups ----
def cgroup_mounts() -> list[Path]:
    """Each hierarchy: several of the old kind, or the one of the new."""
    if (CGROUPS / "cgroup.controllers").exists():
        return [CGROUPS]
    return [entry for entry in sorted(CGROUPS.iterdir()) if not entry.is_symlink() and os.path.ismount(entry)]


def make_cgroups():
    for mount in cgroup_mounts():
        own = mount / NAME
        own.mkdir(exist_ok=True)
        for file in ("cpuset.cpus", "cpuset.mems"):
            # A new one of the old kind has none, and takes no process.
            if (own / file).exists() and not (own / file).read_text(encoding="utf-8").strip():
                (own / file).write_text((mount / file).read_text(encoding="utf-8"), encoding="utf-8")
        (own / "system").mkdir(exist_ok=True)
        for file in ("cpuset.cpus", "cpuset.mems"):
            if (own / file).exists():
                (own / "system" / file).write_text((own / file).read_text(encoding="utf-8"), encoding="utf-8")


def remove_cgroups(within=15):
    for mount in cgroup_mounts():
        remove_cgroup(mount / NAME, within)


def remove_cgroup(own: Path, within: float = 15) -> None:
    """With those in it."""
    until = time.monotonic() + within
    for folder, _, _ in os.walk(own, topdown=False):
        while True:
            try:
                os.rmdir(folder)
                break
            except FileNotFoundError:
                break
            except OSError:  # the kernel is still ending its processes
                if time.monotonic() > until:
                    return
                time.sleep(0.1)


# ---- before and after ----
def said(*command):
    """Its output, sorted, without what counts or comments; a tool that is not there says nothing."""
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False, env={**os.environ, **environment()})
    except FileNotFoundError:
        return []
    return sorted(line.split(" [")[0].strip() for line in done.stdout.splitlines() if line and not line.startswith("#"))


def interfaces():
    listed = json.loads(subprocess.run(["ip", "-j", "addr"], capture_output=True, text=True, check=True).stdout)
    return sorted(f"{at['ifname']} {address['local']}/{address['prefixlen']}" if address else at["ifname"]
                  for at in listed for address in at["addr_info"] or [None])


def mounts():
    lines = Path("/proc/self/mountinfo").read_text(encoding="utf-8").splitlines()
    return sorted(f"{line.split()[4]} {line.split(' - ')[1]}" for line in lines)


def cgroups():
    """The node's, wherever they are; others come and go with other people's processes."""
    folders = (folder for mount in cgroup_mounts() for folder, _, _ in os.walk(mount))
    return sorted(folder for folder in folders if NAME in folder or "kubepods" in folder)


def processes(state):
    """The node's: in its cgroup, or with its directory on the command line."""
    found = []
    for entry in Path("/proc").iterdir():
        if not entry.name.isdigit() or int(entry.name) == os.getpid():
            continue
        try:
            command = (entry / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
            ours = f"/{NAME}" in (entry / "cgroup").read_text(encoding="utf-8")
        except OSError:
            continue
        if ours or f"{state}/" in command:
            found.append(f"{entry.name} {command[:150]}")
    return sorted(found)


def devices():
    """What everything writes to and reads from: device numbers and rights."""
    found = {name: os.stat(f"/dev/{name}") for name in ("null", "zero", "full", "random", "urandom", "tty")}
    return [f"/dev/{name} {stat.filemode(at.st_mode)} {os.major(at.st_rdev)}:{os.minor(at.st_rdev)}" for name, at in found.items()]


def sysctls():
    found = []
    for name in (*SYSCTLS, *ALSO_LOOKED_AT):
        path = Path("/proc/sys") / name.replace(".", "/")
        if path.exists():
            found.append(f"{name} = {path.read_text(encoding='utf-8').strip()}")
    return found


def snapshot(state):
    rules = [f"{tool}: {line}" for tool in ("iptables-nft-save", "ip6tables-nft-save", "iptables-legacy-save", "ip6tables-legacy-save")
             for line in said(tool)]
    return {
        "interfaces": interfaces(),
        "routes": said("ip", "route", "show", "table", "all"),
        "rules": rules,
        "mounts": mounts(),
        "cgroups": cgroups(),
        "processes": processes(state),
        "sysctls": sysctls(),
        "devices": devices(),
    }


def differences(before, after):
    return [f"{what}: {sign} {line}" for what in before
            for sign, here, there in (("+", after, before), ("-", before, after))
            for line in sorted(set(here[what]) - set(there[what]))]

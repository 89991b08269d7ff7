"""tools/setup in a copy of its files, with registries on loopback. The real installation lends it Java and the client for conda-forge."""

import contextlib
import hashlib
import http.server
import io
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import tempfile
import threading
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
LENT = ["rattler", "java"]
PROGRAMS = {"cargo-deny": "linux-64/cargo-deny-1-0.tar.bz2", "minio": "linux-64/minio-server-1-0.tar.bz2"}
SLF4J = "org/slf4j/slf4j-api/1/slf4j-api-1"


def package(program):
    archive, text = io.BytesIO(), f"#!/bin/sh\necho I am {program}\n".encode()
    with tarfile.open(fileobj=archive, mode="w:bz2") as tar:
        entry = tarfile.TarInfo(f"bin/{program}")
        entry.size, entry.mode = len(text), 0o755
        tar.addfile(entry, io.BytesIO(text))
    return archive.getvalue()


class Mirror(http.server.ThreadingHTTPServer):
    """Serves `files`. Of the file `stalled` it sends only a half, until the client has gone."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Answer)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.files, self.asked = {}, []
        self.stalled, self.has_stalled = None, threading.Event()


class Answer(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        name = self.path.removeprefix("/").removeprefix("conda-forge/")
        self.server.asked.append(name)
        if (content := self.server.files.get(name)) is None:
            self.send_error(404)
            return
        self.send_response(200)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        if name != self.server.stalled:
            self.wfile.write(content)
            return
        self.wfile.write(content[: len(content) // 2])
        self.server.has_stalled.set()
        with contextlib.suppress(ConnectionError):
            self.rfile.read()

    def log_message(self, *_):
        pass


class Setup(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="publication-setup-")))
        self.tools = self.root / ".tools"
        shutil.copytree(ROOT / "tools", self.root / "tools")
        for name in ("Makefile", "Cargo.toml", "rust-toolchain.toml", ".python-version"):
            shutil.copy(ROOT / name, self.root)
        self.mirror = self.enterContext(Mirror())
        threading.Thread(target=self.mirror.serve_forever, daemon=True).start()
        self.addCleanup(self.mirror.shutdown)
        # A port that is bound and does not listen refuses every connection.
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        self.nowhere = f"http://127.0.0.1:{closed.getsockname()[1]}"
        self.env = {name: os.environ[name] for name in ("PATH", "HOME", "RUSTUP_HOME", "RUSTUP_TOOLCHAIN") if name in os.environ}
        self.env |= {"CONDA_CHANNEL_ALIAS": self.mirror.url, "MAVEN_REPOSITORY": self.mirror.url}
        self.env |= {"PIP_CONFIG_FILE": os.devnull, "PIP_INDEX_URL": self.nowhere, "PIP_RETRIES": "0"}
        # These are meant for the user's own projects.
        self.env |= {"PIP_USER": "1", "PIP_REQUIRE_VIRTUALENV": "1", "MAVEN_ARGS": "--offline"}

    def lend(self):
        (self.tools / "stamps").mkdir(parents=True)
        for name in LENT:
            (self.tools / name).mkdir()
            for entry in (ROOT / ".tools" / name).iterdir():
                (self.tools / name / entry.name).symlink_to(entry)
            # Only the key and the folder count, because tools/setup does not follow the links to the files.
            (self.tools / "stamps" / name).write_text("".join((ROOT / ".tools/stamps" / name).read_text().splitlines(keepends=True)[:2]))

    def offer_programs(self):
        self.lend()
        self.mirror.files = {name: package(program) for program, name in PROGRAMS.items()}
        self.pin("conda", PROGRAMS.values())

    def offer_jar(self):
        self.lend()
        jar = next((ROOT / ".tools/zookeeper/lib").glob("slf4j-api*.jar")).read_bytes()
        self.mirror.files = {f"{SLF4J}.jar": jar}
        self.pin("kafka", self.mirror.files)

    def pin(self, registry, names):
        """These files take the place of the list, except for the packages that the lent Java is made of."""
        pins = self.root / f"tools/{registry}.sha256"
        kept = [line for line in pins.read_text().splitlines() if re.search("linux-64/(openjdk|lib|maven)", line)]
        own = [f"{hashlib.sha256(self.mirror.files[name]).hexdigest()}  {name}" for name in names]
        pins.write_text("".join(f"{line}\n" for line in kept + own))

    def start(self, *command, **variables):
        env = self.env | variables
        return subprocess.Popen(
            command, cwd=self.root, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True
        )

    def passes(self, *targets):
        with self.start("tools/setup", *targets) as process:
            said = process.stdout.read()
        self.assertEqual(process.returncode, 0, said)

    def fails(self, *command, **variables):
        with self.start(*command, **variables) as process:
            said = process.stdout.read()
        self.assertEqual(process.returncode, 2, said)
        self.assertFalse((self.root / "target/debug").exists(), said)
        return said

    def assert_installed(self, program):
        self.assertEqual(subprocess.check_output([self.tools / "bin" / program], text=True), f"I am {program}\n")

    def test_all_missing_programs_are_named_before_anything_is_written(self):
        (self.root / "bin").mkdir()
        for name in ("bash", "dirname", "flock", "make", "readlink", "sed", "sort", "uname"):
            (self.root / "bin" / name).symlink_to(shutil.which(name))
        for target in ("demo", "test", "lint"):
            said = self.fails("make", "-j4", target, PATH=str(self.root / "bin"))
            missing = [line.split()[2] for line in said.splitlines() if line.startswith("setup: missing")]
            self.assertEqual(missing, ["cargo:", "cc:", "python3:"], said)
        self.assertFalse(self.tools.exists())

    def test_an_old_rust_and_wrong_paths_are_named(self):
        manifest = self.root / "Cargo.toml"
        manifest.write_text(re.sub(r'rust-version = ".*"', 'rust-version = "1.999"', manifest.read_text()))
        said = self.fails("tools/setup", "demo", "zookeeper", ZOOKEEPER_HOME="no-zookeeper", KUBEBUILDER_ASSETS="no-assets")
        for missing in ("Rust 1.999 or newer (found rustc 1.", "no-zookeeper/lib: ", "no-assets: "):
            self.assertIn(f"setup: missing {missing}", said)
        self.assertFalse(self.tools.exists())

    def test_an_old_python_and_one_without_wheels_are_named(self):
        # The interpreter itself comes first, because the shim of a version manager would read the file too.
        path = f"{Path(sys.executable).parent}:{self.env['PATH']}"
        for pinned, target, missing in [("3.999", "check", "python3 3.999 or newer (found Python 3."), ("3.0", "lts", "python3.0: ")]:
            (self.root / ".python-version").write_text(f"{pinned}\n")
            self.assertIn(f"setup: missing {missing}", self.fails("tools/setup", target, PATH=path))
        self.assertFalse(self.tools.exists())

    def test_a_moved_clone_gets_its_python_packages_again(self):
        (self.root / "tools/requirements/26.3.txt").write_text("")
        self.passes("lts")
        (self.root / "moved").mkdir()
        for name in ("Cargo.toml", "rust-toolchain.toml", ".python-version", "tools", ".tools"):
            shutil.move(self.root / name, self.root / "moved")
        self.root /= "moved"
        self.passes("lts")
        self.assertIn("moved", subprocess.check_output([self.root / ".tools/venv-26.3/bin/pip", "--version"], text=True))

    def test_unreachable_registries_are_named_before_anything_is_built(self):
        self.lend()
        for name in ("Cargo.lock", "src", "tests", "protocol", "e2e"):
            (self.root / name).symlink_to(ROOT / name)
        (self.root / "cargo").mkdir()
        (self.root / "cargo/config.toml").write_text(
            f'net.retry = 0\nsource.crates-io.replace-with = "mirror"\nsource.mirror.registry = "sparse+{self.nowhere}/"\n'
        )
        closed = {"CONDA_CHANNEL_ALIAS": self.nowhere, "CARGO_HOME": str(self.root / "cargo")}
        for target in ("demo", "test"):
            said = self.fails("make", target, **closed)
            for registry in ("PyPI did not deliver", "conda-forge did not deliver", "if crates.io cannot"):
                self.assertIn(registry, said)
        said = self.fails("tools/setup", "zookeeper", MAVEN_REPOSITORY=self.nowhere.replace("://", "://user:secret@"))
        self.assertIn("Maven Central did not deliver", said)
        self.assertNotIn("secret", said)

    def test_a_package_with_another_hash_is_refused(self):
        self.offer_programs()
        self.mirror.files[PROGRAMS["cargo-deny"]] += b"\0"
        self.assertIn("cargo-deny-1-0.tar.bz2 has the SHA-256", self.fails("tools/setup", "deny"))
        self.assertEqual(list((self.tools / "bin").iterdir()), [])

    def test_a_jar_comes_from_the_mirror_unless_it_has_another_hash(self):
        self.offer_jar()
        pinned = self.mirror.files[f"{SLF4J}.jar"]
        self.mirror.files[f"{SLF4J}.jar"] += b"\0"
        self.assertIn("slf4j-api-1.jar has the SHA-256", self.fails("tools/setup", "kafka"))
        self.assertFalse((self.tools / "kafka").exists())
        self.mirror.files[f"{SLF4J}.jar"] = pinned
        self.passes("kafka")
        self.assertEqual((self.tools / "kafka/slf4j-api-1.jar").read_bytes(), pinned)

    def test_an_interrupted_installation_continues(self):
        self.offer_programs()
        self.passes("deny")
        self.mirror.stalled = PROGRAMS["minio"]
        with self.start("tools/setup", "deny", "s3") as process:
            has_stalled = self.mirror.has_stalled.wait(120)
            os.killpg(process.pid, signal.SIGKILL)
        self.assertTrue(has_stalled)
        self.mirror.stalled = None
        self.passes("deny", "s3")
        for program in PROGRAMS:
            self.assert_installed(program)
        self.assertEqual(self.mirror.asked, [PROGRAMS["cargo-deny"], PROGRAMS["minio"], PROGRAMS["minio"]])

    def test_a_damaged_program_is_installed_again(self):
        self.offer_programs()
        self.passes("deny")
        (self.tools / "bin/cargo-deny").write_text("")
        self.passes("deny")
        self.assert_installed("cargo-deny")

    def test_a_program_of_the_user_is_linked_and_nothing_is_downloaded(self):
        self.env["MINIO"] = shutil.which("true")
        self.passes("s3")
        self.assertEqual((self.tools / "bin/minio").readlink(), Path(self.env["MINIO"]).resolve())
        self.assertEqual(self.mirror.asked, [])


if __name__ == "__main__":
    unittest.main()

"""maven.py JAVA FOLDER: puts jars into FOLDER. Its input names them, in lines like those of tools/kafka.sha256.

JAVA is the folder with the JDK and Maven. Maven follows ~/.m2/settings.xml, and MAVEN_REPOSITORY names a mirror.
"""

import hashlib
import os
import re
import shutil
import signal
import ssl
import struct
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import unquote, urlsplit
from urllib.request import getproxies
from xml.sax.saxutils import escape

CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----", re.DOTALL)
LOGIN_OF_URL = re.compile(r"://[^/\s]*@")
# This jar has no dependencies, and every list has it.
FIRST = "org/slf4j/slf4j-api/"


def element(name: str, *children: str, **texts: object) -> str:
    fields = "".join(f"<{key}>{escape(str(text))}</{key}>" for key, text in texts.items())
    return f"<{name}>{fields}{''.join(children)}</{name}>"


def artifact(name: str, jar: str, *children: str) -> str:
    *group, artifact_id, version, _ = jar.split("/")
    return element(name, *children, groupId=".".join(group), artifactId=artifact_id, version=version)


def project(jars: list[str]) -> str:
    """Declares the jars as an extension of the build. Maven then downloads them by itself, and needs no plugin that is not pinned."""
    first = next(jar for jar in jars if jar.startswith(FIRST))
    alone = element("exclusions", element("exclusion", groupId="*", artifactId="*"))
    others = element("dependencies", *(artifact("dependency", jar, alone) for jar in jars if jar != first))
    build = element("build", element("plugins", artifact("plugin", first, element("extensions", "true"), others)))
    return element("project", build, modelVersion="4.0.0", groupId="tools", artifactId="jars", version=1, packaging="pom")


def settings() -> str:
    """Passes on the mirror, and the proxy that pip and cargo take from the environment."""
    parts = []
    if mirror := os.environ.get("MAVEN_REPOSITORY"):
        parts.append(element("mirrors", element("mirror", id="mirror", mirrorOf="*", url=mirror)))
    proxies = getproxies()
    if address := proxies.get("https"):
        url = urlsplit(address if "//" in address else f"//{address}")
        login = {"username": unquote(url.username), "password": unquote(url.password or "")} if url.username else {}
        direct = "|".join(f"*{host.strip()}" for host in proxies.get("no", "").split(",") if host)
        parts.append(element("proxies", element("proxy", host=url.hostname, port=url.port or 80, nonProxyHosts=direct, **login)))
    return element("settings", *parts)


def trust_store() -> bytes:
    """The system's certificates in Java's format JKS, because the JDK trusts only those that it comes with."""
    paths = ssl.get_default_verify_paths()
    files = [*([Path(paths.cafile)] if paths.cafile else []), *(Path(paths.capath).glob("*.[0-9]") if paths.capath else [])]
    found = {pem for file in files if file.exists() for pem in CERTIFICATE.findall(file.read_text(errors="replace"))}
    store = struct.pack(">III", 0xFEEDFEED, 2, len(found))
    for number, certificate in enumerate(map(ssl.PEM_cert_to_DER_cert, found)):
        # The fields are the kind of entry, its name, its date, the certificate's type and the certificate's length.
        store += struct.pack(">IH8sQH5sI", 2, 8, b"%08d" % number, 0, 5, b"X.509", len(certificate)) + certificate
    return store


def download(java: Path, jars: list[str], scratch: Path) -> Path:
    (scratch / "pom.xml").write_text(project(jars))
    (scratch / "settings.xml").write_text(settings())
    (scratch / "trusted.jks").write_bytes(trust_store())
    options = "-XX:-UsePerfData -XX:TieredStopAtLevel=1 -Djavax.net.ssl.trustStore=trusted.jks -Djavax.net.ssl.trustStoreType=JKS"
    environment = {**os.environ, "JAVA_HOME": str(java / "lib/jvm"), "MAVEN_OPTS": options, "MAVEN_SKIP_RC": "1"}
    environment |= {"MAVEN_ARGS": "", "LC_ALL": "C.UTF-8"}
    command = [str(java / "bin/mvn"), "--batch-mode", "--quiet", "--global-settings=settings.xml", "-Dmaven.repo.local=jars", "validate"]
    done = subprocess.run(command, cwd=scratch, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        reason = next((line for line in done.stdout.splitlines() if "Could not" in line), done.stdout)
        sys.exit(
            f"setup: Maven Central did not deliver a jar: {LOGIN_OF_URL.sub('://', reason)}\n"
            "setup: check the network, HTTPS_PROXY and the mirror in MAVEN_REPOSITORY, if you have one; then repeat the command"
        )
    return scratch / "jars"


def main(java: Path, folder: Path) -> None:
    pinned = {jar: checksum for checksum, jar in map(str.split, sys.stdin)}
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch:
        repository = download(java, list(pinned), Path(scratch))
        for jar, checksum in pinned.items():
            found = hashlib.sha256((repository / jar).read_bytes()).hexdigest()
            if found != checksum:
                sys.exit(f"setup: {jar} has the SHA-256 {found}, not {checksum}: repeat the command, or use another mirror")
            shutil.copy(repository / jar, folder)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))

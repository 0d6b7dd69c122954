"""Gets the clients by the ordinary package managers, once, into a folder that is kept.

A part is made again when one of the files it is made from changes. Nothing of the machine is changed but by apt-get, and that
only for a program that is missing, as root or with CI set.
"""

import hashlib
import os
import shutil
import subprocess
import threading
from pathlib import Path

APT_LOCK = threading.RLock()
# Clients are installed side by side, and share parts: one of a kind is made at a time.
PART_LOCKS = {kind: threading.Lock() for kind in ("jars", "classes", "python", "go", "node")}
JAVA_CLIENT_VERSION = os.environ.get("CLIENTS_JAVA", "4.4.0")
KAFKA_TOOLS_VERSION = os.environ.get("CLIENTS_TOOLS", "4.3.1")
INSTALL_PACKAGE = Path(__file__).resolve().parents[3] / ".ci" / "install-package"
# Its exit code if the user has to install the package.
LEFT_TO_USER = 3
ATTEMPTS = 3
COMMAND_TIMEOUT_S = 420


class Installer:
    def __init__(self, sources, cache, log):
        self.sources = sources
        self.cache = cache
        self.log = log

    def command(self, words, folder=None, **environment):
        """Runs a package manager; a registry that did not answer is asked again."""
        for attempt in range(1, ATTEMPTS + 1):
            with open(self.log, "ab") as log:
                log.write(f"\n$ {' '.join(map(str, words))}\n".encode())
                log.flush()
                try:
                    subprocess.run(
                        words, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                        env=dict(os.environ, **environment), check=True, timeout=COMMAND_TIMEOUT_S,
                    )
                    return
                except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
                    log.write(f"{error}\n".encode())
            if attempt == ATTEMPTS:
                raise RuntimeError(f"`{' '.join(map(str, words))}` failed: {self.log}")

    def program(self, name, package):
        """Sees to it that a program is there."""
        with APT_LOCK:
            if shutil.which(name):
                return
            self.package(package)

    def package(self, package):
        """Installs one of the system's packages, or fails with the command that the user has to run."""
        with APT_LOCK:
            for _ in range(ATTEMPTS):
                ended = subprocess.run(
                    [INSTALL_PACKAGE, package], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * COMMAND_TIMEOUT_S,
                )
                if ended.returncode in (0, LEFT_TO_USER):
                    break
            if ended.returncode != 0:
                raise RuntimeError(ended.stderr.strip())

    def part(self, name, sources, make, key=""):
        """The folder of a part; `make` fills it, unless that was done for the very same sources."""
        digest = hashlib.sha256(key.encode())
        for source in sources:
            digest.update(source.read_bytes())
        folder = self.cache / f"{name}-{digest.hexdigest()[:12]}"
        done = folder / ".done"
        with PART_LOCKS[name.split("-")[0]]:
            if not done.exists():
                for old in self.cache.glob(f"{name}-????????????"):
                    shutil.rmtree(old)
                folder.mkdir(parents=True)
                make(folder)
                done.touch()
        return folder

    def jars(self, profile, version=None):
        """A folder of jars from Maven: Kafka's own in a version, or one of the systems, whose versions their POM has."""
        self.program("javac", "default-jdk-headless")
        self.program("mvn", "maven")
        pom = self.sources / "java" / ("pom.xml" if version else "systems.xml")
        wanted = [f"-Dkafka.version={version}"] if version else ["-gs", self.sources / "java" / "central.xml"]
        copy = ["dependency:copy-dependencies", "-DincludeScope=runtime"]
        make = lambda folder: self.command(["mvn", "-q", "-B", "-f", pom, "-P", profile, *wanted, *copy, f"-DoutputDirectory={folder}"])
        return self.part(f"jars-{profile}-{version}" if version else f"jars-{profile}", [pom], make)

    def java(self, profile, version=None, folder=None):
        """The class path of compiled cases; they are in the folder of the profile's name unless another is given."""
        jars = self.jars(profile, version)
        sources = sorted((self.sources / "java").glob("*.java"))
        sources += sorted((self.sources / "java" / (folder or profile)).glob("*.java"))
        compiler = ["javac", "--release", "25", "-Xlint:all", "-cp", f"{jars}/*"]
        make = lambda target: self.command([*compiler, "-d", target, *sources])
        name = f"classes-{folder or profile}"
        classes = self.part(f"{name}-{version}" if version else name, sources, make)
        return f"{classes}:{jars}/*"

    def python(self, name="requirements"):
        """The interpreter of a virtual environment with what a list names."""
        requirements = self.sources / "python" / f"{name}.txt"

        def make(folder):
            try:
                self.command(["python3", "-m", "venv", folder])
            except RuntimeError:
                # Debian's Python comes without it.
                self.package("python3-venv")
                self.command(["python3", "-m", "venv", folder])
            pip = [folder / "bin" / "pip", "install", "-q", "--disable-pip-version-check", "--no-deps"]
            self.command([*pip, "-r", requirements])

        return self.part("python" if name == "requirements" else f"python-{name}", [requirements], make) / "bin" / "python"

    def postgres(self):
        """The folder of PostgreSQL's programs, which Debian has in no path."""
        found = lambda: sorted(Path("/usr/lib/postgresql").glob("*/bin/postgres")) or [path for path in [shutil.which("postgres")] if path]
        with APT_LOCK:
            if not found():
                self.package("postgresql")
        if not found():
            raise RuntimeError("there is no `postgres`")
        return Path(found()[-1]).parent

    def go(self, program):
        """One of the built programs."""
        self.program("go", "golang-go")
        source = self.sources / "go"
        make = lambda folder: self.command(["go", "build", "-trimpath", "-o", folder, "./..."], source)
        return self.part("go", sorted(path for path in source.rglob("*") if path.is_file()), make) / program

    def node(self, name="node"):
        """A folder with the packages that a list names: that of most clients, or one in a folder of its own."""
        self.program("node", "nodejs")
        self.program("npm", "npm")
        source = self.sources / "node" / ("" if name == "node" else name)
        manifests = [source / "package.json", source / "package-lock.json"]

        def make(folder):
            for manifest in manifests:
                shutil.copy(manifest, folder)
            self.command(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], folder)

        return self.part("node" if name == "node" else f"node-{name}", manifests, make) / "node_modules"

"""Runs the pod specs of manifests as plain processes, with their arguments, environment, mounts and user.

Needs root in private network, mount and PID namespaces. Each pod gets a read-only root directory with the files of the container
image, and a new loopback address. A shared hosts file stands in for DNS.
"""

import itertools
import os
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Spec = dict[str, Any]
ENTRYPOINT = "/usr/bin/portcullis"


def expand(text: str, environment: dict[str, str]) -> str:
    """Substitutes $(NAME). An undefined name is a mistake in the manifest, and raises."""
    return re.sub(r"\$\((\w+)\)", lambda match: environment[match[1]], text)


def bind(source: Path, target: Path, writable: bool = False) -> None:
    if source.is_dir():
        target.mkdir(parents=True, exist_ok=True)
    else:
        target.parent.mkdir(parents=True, exist_ok=True)
        target.touch()
    subprocess.run(["mount", "-o", "bind,rw" if writable else "bind,ro", source, target], check=True)


def provision(volume: Path, group: int) -> Path:
    """Creates a volume with the ownership that fsGroup gives it."""
    if not volume.exists():
        volume.mkdir(parents=True)
        os.chown(volume, 0, group)
        volume.chmod(0o2775)
    return volume


@dataclass
class Pod:
    """The sandbox of a pod's only container."""

    root: Path
    ip: str
    user: str
    environment: dict[str, str]
    arguments: list[str]

    def command(self, arguments: list[str]) -> list[str]:
        return [str(shutil.which("chroot")), f"--userspec={self.user}", str(self.root), ENTRYPOINT, *arguments]

    def exec(self, arguments: list[str]) -> bytes:
        ended = subprocess.run(self.command(arguments), env=self.environment, capture_output=True, timeout=180, check=False)
        assert ended.returncode == 0, ended
        return ended.stdout

    def start(self) -> subprocess.Popen[bytes]:
        with self.root.with_suffix(".log").open("w") as log:
            return subprocess.Popen(self.command(self.arguments), env=self.environment, stdout=log, stderr=log)

    def logs(self) -> str:
        return self.root.with_suffix(".log").read_text()


class Kubelet:
    """The Secrets, ConfigMaps, claims and host names of one namespace."""

    def __init__(self, work: Path) -> None:
        self.work = work
        self.secrets: dict[str, dict[str, str]] = {}
        self.config_maps: dict[str, dict[str, str]] = {}
        self.numbers = itertools.count(10)
        self.hosts: dict[str, str] = {}
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        self.publish("localhost", "127.0.0.1")
        bind(work / "hosts", Path("/etc/hosts"))

    def publish(self, host: str, ip: str) -> None:
        self.hosts[host] = ip
        # Lines have a fixed width and are overwritten in place, so a resolver never reads a truncated file.
        (self.work / "hosts").touch()
        with (self.work / "hosts").open("r+") as file:
            file.write("".join(f"{address:15} {name}\n" for name, address in self.hosts.items()))

    def claim(self, name: str) -> Path:
        return self.work / "claims" / name

    def volume(self, volume: Spec, directory: Path, group: int) -> tuple[Path, bool]:
        """Returns the directory of a volume, and whether it is writable."""
        if "persistentVolumeClaim" in volume:
            claim = provision(self.claim(volume["persistentVolumeClaim"]["claimName"]), group)
            (claim / "lost+found").mkdir(mode=0o700, exist_ok=True)
            return claim, True
        provision(directory, group)
        if "emptyDir" in volume:
            return directory, True
        source = volume.get("secret") or volume["configMap"]
        files = self.secrets[source["secretName"]] if "secret" in volume else self.config_maps[source["name"]]
        for name, content in files.items():
            (directory / name).write_text(content)
            (directory / name).chmod(source.get("defaultMode", 0o644))
        return directory, False

    def create(self, name: str, spec: Spec, binary: Path, index: int | None = None) -> Pod:
        number = next(self.numbers)
        root, ip = self.work / f"{number}-{name}", f"127.0.0.{number}"
        (container,) = spec["containers"]
        security = spec["securityContext"]

        fields = {"status.podIP": ip, "metadata.labels['apps.kubernetes.io/pod-index']": str(index or "")}
        environment: dict[str, str] = {}
        for source in container.get("envFrom", []):
            environment |= self.secrets[source["secretRef"]["name"]]
        for variable in container["env"]:
            if "value" in variable:
                environment[variable["name"]] = expand(variable["value"], environment)
            else:
                environment[variable["name"]] = fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]

        bind(binary, root / ENTRYPOINT[1:])
        libraries = re.findall(r"/\S+", subprocess.check_output(["ldd", binary], text=True))
        for path in [*libraries, "/etc/ssl/certs/ca-certificates.crt", "/etc/hosts", "/proc", "/dev"]:
            bind(Path(path), root / path[1:])
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")
        volumes = {volume["name"]: volume for volume in spec["volumes"]}
        for mount in container["volumeMounts"]:
            directory = root.with_suffix(".volumes") / mount["name"]
            source, writable = self.volume(volumes[mount["name"]], directory, security["fsGroup"])
            part = mount.get("subPath") or expand(mount.get("subPathExpr", ""), environment)
            bind(source / part, root / mount["mountPath"][1:], writable)
        arguments = [expand(argument, environment) for argument in container["args"]]
        return Pod(root, ip, f"{security['runAsUser']}:{security['runAsGroup']}", environment, arguments)

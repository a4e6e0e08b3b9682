"""Boots Debian machines with systemd as PID 1, in systemd-nspawn containers on a private network.

A machine writes to an overlay in memory. Of the host's files, it can change only the directory that all machines share.
"""

import json
import os
import platform
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")

# The mount point of the shared directory on every machine.
SHARED = "/var/shared"
# Possible mount points of the cgroup hierarchies that systemd needs.
CGROUP_MOUNTS = [Path("/sys/fs/cgroup"), Path("/sys/fs/cgroup/unified"), Path("/sys/fs/cgroup/systemd")]
COMMAND_TIMEOUT_S = 240
WAIT_TIMEOUT_S = 90
POLL_INTERVAL_S = 1


class Failure(Exception):
    """A command failed, or a condition does not hold."""


def ensure(condition: object, message: str) -> None:
    if not condition:
        raise Failure(message)


def eventually(probe: Callable[[], T]) -> T:
    """Calls `probe` until it raises no `Failure`."""
    deadline = time.monotonic() + WAIT_TIMEOUT_S
    while True:
        try:
            return probe()
        except Failure:
            if time.monotonic() > deadline:
                raise
        time.sleep(POLL_INTERVAL_S)


def execute(*command: str | Path) -> str:
    """Runs a command on the host, and returns its stdout."""
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    ensure(result.returncode == 0, f"{command[-1]}: exit code {result.returncode}\n{result.stdout}{result.stderr}")
    return result.stdout


def build_image(directory: Path) -> None:
    """Installs the host's Debian release, so that a binary that was built on the host finds its libraries."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    execute("mmdebstrap", "--quiet", "--variant=essential", "--include=systemd,mount", release, directory)


@dataclass
class Machine:
    address: str
    nspawn: subprocess.Popen[bytes]

    def run(self, script: str) -> str:
        """Runs a shell script as root in the shared directory, and returns its stdout."""
        enter = ["timeout", str(COMMAND_TIMEOUT_S), "nsenter", "--all", "--target", self._init_pid()]
        environment = ["env", "-i", "-C", SHARED, "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "USER=root", "HOME=/root"]
        return execute(*enter, *environment, "sh", "-ec", script)

    def json(self, script: str) -> Any:
        return json.loads(self.run(script))

    def refusal(self, script: str) -> str:
        """Runs a script that must fail, and returns its output."""
        return self.run(f"if ({script}) 2>&1; then echo 'it was not refused'; exit 1; fi")

    def _init_pid(self) -> str:
        pid = self.nspawn.pid
        if self.nspawn.poll() is not None:
            raise RuntimeError(f"systemd-nspawn exited with {self.nspawn.returncode}")
        try:
            children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
            # Until the process has become systemd, its root directory is still the host's.
            return next(child for child in children if Path(f"/proc/{child}/comm").read_text() == "systemd\n")
        except (OSError, StopIteration) as error:
            raise Failure("the machine has not booted") from error


class Network:
    """A bridge without a route to the host. `cleanup` removes it and its machines."""

    def __init__(self, cleanup: ExitStack, image: Path, shared: Path) -> None:
        self._cleanup, self._image, self._shared = cleanup, image, shared
        self._name = f"portcullis-{os.getpid()}"
        self.machines: list[Machine] = []
        self._add_namespace(self._name)
        execute("ip", "-n", self._name, "link", "add", "bridge", "up", "type", "bridge")

    def boot(self) -> Machine:
        number = len(self.machines) + 1
        name, port, address = f"{self._name}-{number}", f"port{number}", f"10.0.0.{number}"
        self._add_namespace(name)
        for namespace, command in [
            (self._name, f"link add {port} type veth peer name eth0 netns {name}"),
            (self._name, f"link set {port} master bridge up"),
            (name, f"address add {address}/24 dev eth0"),
            (name, "link set eth0 up"),
            (name, "link set lo up"),
        ]:
            execute("ip", "-n", namespace, *command.split())
        cgroups = [mount / name for mount in CGROUP_MOUNTS if (mount / "cgroup.procs").exists()]
        for cgroup in cgroups:
            cgroup.mkdir()
            self._cleanup.callback(_remove_cgroup, cgroup)
        machine = Machine(address, self._cleanup.enter_context(self._nspawn(name, cgroups)))
        eventually(lambda: machine.run("systemctl is-active multi-user.target"))
        self.machines.append(machine)
        return machine

    def _add_namespace(self, name: str) -> None:
        execute("ip", "netns", "add", name)
        self._cleanup.callback(execute, "ip", "netns", "delete", name)

    @contextmanager
    def _nspawn(self, name: str, cgroups: list[Path]) -> Iterator[subprocess.Popen[bytes]]:
        join_cgroups = "".join(f"echo $$ > {cgroup}/cgroup.procs; " for cgroup in cgroups)
        # The machine also stops if this process is killed.
        command = ["setpriv", "--pdeathsig=TERM", "sh", "-ec", join_cgroups + 'exec systemd-nspawn "$@"', "sh"]
        command += ["--quiet", "--boot", "--register=no", "--keep-unit", "--console=passive", "--link-journal=no"]
        command += ["--kill-signal=KILL", "--volatile=overlay", f"--machine={name}", f"--directory={self._image}"]
        command += [f"--bind={self._shared}:{SHARED}", f"--network-namespace-path=/run/netns/{name}"]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as nspawn:
            try:
                yield nspawn
            finally:
                # systemd-nspawn forwards this signal to the machine as SIGKILL.
                nspawn.send_signal(signal.SIGTERM)


def _remove_cgroup(cgroup: Path) -> None:
    eventually(lambda: execute("find", cgroup, "-depth", "-type", "d", "-delete"))

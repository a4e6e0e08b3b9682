"""Tests `portcullis setup` and its units under a real systemd. Needs root, ip, mmdebstrap, nsenter and systemd-nspawn."""

import argparse
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from systemd_machines import (
    SHARED,
    Failure,
    Machine,
    Network,
    build_image,
    ensure,
    eventually,
)

SAMPLES = Path(__file__).resolve().parents[3] / "docs/samples"
# Each service, with a file that it must be able to read.
SERVICES = {
    "portcullis": "/etc/portcullis/node.pem",
    "portcullis-scanner": "/etc/portcullis/gateway.pem",
    "portcullis-edi": "/etc/portcullis/documents.pem",
    "portcullis-worker": "/etc/portcullis/worker.pem",
}
CA_DIR = "/etc/portcullis/pki"
SCANS, DOCUMENTS, BACKUPS = "/mnt/nas/scans", "/mnt/nas/documents", "/mnt/nas/backups"
CGROUP_V1_MEMORY_LIMIT = "/sys/fs/cgroup/memory/memory.limit_in_bytes"
MEMORY_LIMIT_BYTES = 600 << 20
# The node estimates over 450 MiB for this list, which leaves less than its reserve of a quarter of the limit.
# Empty aliases raise the estimate, but keep the file small.
LARGE_LIST_ROWS, LARGE_LIST_EMPTY_ALIASES = 20_000, 300


class Checks:
    """Continues after a failed check, so that one run shows every fault."""

    def __init__(self) -> None:
        self.failed = False
        self._started = time.monotonic()

    @contextmanager
    def that(self, behaviour: str) -> Iterator[None]:
        try:
            yield
        except Failure as failure:
            self.failed = True
            self._report(f"FAILED: {behaviour}\n{failure}")
        else:
            self._report(f"ok: {behaviour}")

    def _report(self, text: str) -> None:
        print(f"{time.monotonic() - self._started:4.0f} s  {text}", flush=True)


def mount_share(machine: Machine, share: str, mount_point: str) -> None:
    """Mounts a directory that all machines can reach, in place of a network share."""
    machine.run(f"mkdir -p {SHARED}/{share} {mount_point}; mount --bind {SHARED}/{share} {mount_point}")


def set_up_office(machine: Machine) -> None:
    mount_share(machine, "nas", "/mnt/nas")
    folders = f"--scanner-folder {SCANS} --document-folder {DOCUMENTS} --backup-to {BACKUPS}"
    machine.run(f"./portcullis setup --address {machine.address} {folders}")


def replace_share(machine: Machine) -> None:
    """Mounts a copy of the share in its place. The services that write to it are paused, so that the copy is consistent."""
    machine.run("systemctl kill --signal STOP portcullis-edi portcullis-worker; cp -a nas new-nas; umount --lazy /mnt/nas")
    mount_share(machine, "new-nas", "/mnt/nas")
    machine.run("systemctl kill --signal CONT portcullis-edi portcullis-worker")


def add_person(machine: Machine, name: str, role: str) -> None:
    """Writes the identity `NAME.pem` into the shared directory."""
    machine.run(f"portcullis pki issue --dir {CA_DIR} person {name} --to {name}.pem")
    machine.run(f"portcullis access grant person/{name} {role} --reason test")


def main_pid(machine: Machine, service: str) -> str:
    """Waits until the service runs the binary, and therefore has its sandbox."""
    script = f"pid=$(systemctl show --value -p MainPID {service}); grep -qx portcullis /proc/$pid/comm; echo $pid"
    return eventually(lambda: machine.run(script)).strip()


def submit_document(machine: Machine, container: str) -> None:
    machine.run(f"printf 'Container,Goods\\n{container},Green coffee\\n' > {DOCUMENTS}/{container}.csv")
    eventually(lambda: machine.run(f"ls {DOCUMENTS}/answers/*-ACCEPTED-{container}.csv.txt"))
    case = machine.run(f"portcullis inspection show {container}")
    ensure("green coffee" in case.lower(), f"the case lacks the document's goods: {case}")


def submit_scan(machine: Machine, sample: str, container: str) -> None:
    def count() -> int:
        return int(machine.json("portcullis scanner ls")["scanners"][0]["scans_last_day"])

    before = count()
    machine.run(f"cp {sample} {SCANS}/{container}.png")
    eventually(lambda: ensure(count() > before, f"the scan of {container} has not arrived"))


def back_up(machine: Machine, directory: str) -> None:
    """Has the worker make a backup, and checks that `directory` received it."""
    list_files = f"find {directory} -type f"
    before = set(machine.run(list_files).splitlines())
    eventually(lambda: machine.run("portcullis backup"))
    ensure(set(machine.run(list_files).splitlines()) - before, f"the backup succeeded, but wrote nothing to {directory}")
    machine.run(f"portcullis cluster check-backup --from file://{directory}")


def ensure_services_cannot_read(machine: Machine, secret: str) -> None:
    """Tries to read the file with the user, groups and mounts of each running service."""
    machine.run(f"test -s {secret}")
    for service, readable in SERVICES.items():
        pid = main_pid(machine, service)
        lines = machine.run(f"cat /proc/{pid}/status").splitlines()
        status = {key: value.split() for key, _, value in (line.partition(":") for line in lines)}
        ensure(int(status["CapPrm"][0], 16) == 0, f"{service} has capabilities")
        user, groups = status["Uid"][0], [status["Gid"][0], *status["Groups"]]
        credentials = f"--reuid {user} --regid {groups[0]} --groups {','.join(groups)}"
        read = f"nsenter --mount --target {pid} setpriv {credentials} cat"
        machine.run(f"{read} {readable} >/dev/null")
        refusal = machine.refusal(f"{read} {secret} >/dev/null")
        ensure("Permission denied" in refusal, f"{service}: {refusal}")


def limit_node_memory(machine: Machine) -> None:
    # A container cannot use the memory controller of cgroup v1. There, a file replaces the one that reports the limit.
    machine.run(
        f"""echo {MEMORY_LIMIT_BYTES} > /run/memory-limit
        override=/etc/systemd/system/portcullis.service.d/memory.conf
        printf '[Service]\\nMemoryMax={MEMORY_LIMIT_BYTES}\\n' > $override
        if [ -e {CGROUP_V1_MEMORY_LIMIT} ]; then
            echo BindReadOnlyPaths=/run/memory-limit:{CGROUP_V1_MEMORY_LIMIT} >> $override
        fi
        systemctl daemon-reload
        systemctl restart portcullis"""
    )


def one_machine(network: Network, checks: Checks) -> None:
    office = network.boot()
    set_up_office(office)
    with checks.that("a document, a scan and a backup arrive"):
        submit_document(office, "TEMU3412100")
        submit_scan(office, "honest.png", "TEMU3412100")
        back_up(office, BACKUPS)
    with checks.that("the services cannot read the CA's key or root's identity"):
        ensure_services_cannot_read(office, f"{CA_DIR}/authority.key")
        ensure_services_cannot_read(office, "/etc/portcullis/root.pem")

    # A restart would also give a service the new share.
    pids = [main_pid(office, service) for service in SERVICES]
    replace_share(office)
    with checks.that("a document arrives from a share that was replaced"):
        submit_document(office, "MSKU1234565")
    with checks.that("a scan arrives from a share that was replaced"):
        submit_scan(office, "hidden.png", "MSKU1234565")
    with checks.that("a backup reaches a share that was replaced"):
        back_up(office, BACKUPS)
    with checks.that("no service was restarted to follow the share"):
        ensure([main_pid(office, service) for service in SERVICES] == pids, "a service has a new process")

    add_person(office, "ana", "analyst")
    limit_node_memory(office)
    with checks.that("the node refuses a watch list that exceeds its memory limit, and accepts a small one"):
        aliases = ";" * LARGE_LIST_EMPTY_ALIASES
        office.run(f"(echo Name,Aliases; seq -f 'Trader %.0f,{aliases}' {LARGE_LIST_ROWS}) > large.csv")
        import_list = "portcullis watchlist import --identity ana.pem --timeout 1m"
        refusal = office.refusal(f"{import_list} large large.csv")
        ensure("the list does not fit" in refusal, refusal)
        office.run(f"head -n 3 large.csv > small.csv; {import_list} small small.csv")


def two_machines(network: Network, checks: Checks) -> None:
    first, second = network.boot(), network.boot()
    set_up_office(first)
    mount_share(second, "nas", "/mnt/nas")
    token = first.json(f"portcullis setup --invite {second.address}")["file"]
    summary = second.json(f"./portcullis setup --join {token}")
    # From here on, only the test starts the renewal.
    second.run("systemctl is-active portcullis-renew.timer; systemctl stop portcullis-renew.timer")
    renew = "systemctl start portcullis-renew.service"

    with checks.that("the services cannot read the CA's key or the recovery key"):
        for machine, key in ((first, "recovery.key"), (second, "member.key")):
            ensure_services_cannot_read(machine, f"{CA_DIR}/authority.key")
            ensure_services_cannot_read(machine, f"/etc/portcullis/{key}")

    with checks.that("a certificate that is revoked on the first machine is refused by the second"):
        add_person(first, "ben", "operator")
        # The summary also lists the other members, which must not respond in the second machine's place.
        list_lanes = f"portcullis lane ls --endpoint {summary['endpoint'].split(',')[0]} --identity"
        eventually(lambda: second.run(f"{list_lanes} ben.pem"))
        first.run(f"portcullis pki revoke --dir {CA_DIR} person/ben")
        second.run(renew)
        eventually(lambda: ensure("CertificateRevoked" in second.refusal(f"{list_lanes} ben.pem"), "wrong refusal"))
        second.run(f"{list_lanes} {summary['identity']}")

    with checks.that("the second machine backs up to a destination that was chosen on the first"):
        for machine in (first, second):
            mount_share(machine, "vault", "/mnt/vault")
        first.run("portcullis setup --backup-to /mnt/vault/backups")
        first.run("systemctl stop portcullis-worker")
        second.run(renew)
        back_up(second, "/mnt/vault/backups")
        first.refusal("systemctl is-active portcullis-worker")


SCENARIOS = {"one-machine": one_machine, "two-machines": two_machines}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the portcullis executable")
    parser.add_argument("scenario", choices=SCENARIOS)
    parser.add_argument("--image", type=Path, help="keep the Debian system in this directory, and reuse it if it exists")
    args = parser.parse_args()
    # Raising SystemExit lets the cleanup run.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with ExitStack() as cleanup:
        directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="portcullis-systemd-")))
        shared, image = directory / "shared", (args.image or directory / "image").resolve()
        shared.mkdir()
        for file in (SAMPLES / "honest.png", SAMPLES / "hidden.png"):
            shutil.copy(file, shared)
        shutil.copy(args.binary, shared / "portcullis")
        if not image.exists():
            build_image(image)
        network, checks = Network(cleanup, image, shared), Checks()
        with checks.that(f"{args.scenario} runs to its end"):
            SCENARIOS[args.scenario](network, checks)
        if checks.failed:
            for machine in network.machines:
                journal = machine.run("journalctl --no-pager --no-hostname --lines 60 --unit 'portcullis*' || true")
                print(f"\nJournal of {machine.address}:\n{journal}", file=sys.stderr)
        return int(checks.failed)


if __name__ == "__main__":
    sys.exit(main())

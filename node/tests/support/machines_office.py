"""An office of several machines, the work that it has recorded, and the check that none of that is lost."""

import base64
import json
import os
import random
import string
import struct
import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from machines_clients import Browser, Client
from machines_hosts import (
    ELECTION_TIMEOUTS,
    PORT,
    TIMEOUT_S,
    Calendar,
    Machine,
    eventually,
)
from machines_secrets import Secrets

ADMINISTRATOR = "ada"
# The certificates of people and systems outlast the story, so that only a revocation can end them.
LONG_LIVED_DAYS = 2000
SCAN_INTERVAL_S = 4
WHO_AM_I = "LoginService/GetLogin"
LINEARIZABLE = {"consistency": "CONSISTENCY_QUORUM"}
# ISO 6346 leaves out multiples of 11.
LETTER_VALUES = dict(zip(string.ascii_uppercase, (value for value in range(10, 39) if value % 11), strict=True))


def container_number(serial: int) -> str:
    number = f"TSTU{serial:06}"
    total = sum((LETTER_VALUES.get(character) or int(character)) << place for place, character in enumerate(number))
    return f"{number}{total % 11 % 10}"


def noise_png(seed: str, width: int = 192, height: int = 64) -> bytes:
    """A small image that resembles no other, so that it is not taken for a copy. It is kept, but raises `record:`."""

    def chunk(content: bytes) -> bytes:
        return struct.pack(">I", len(content) - 4) + content + struct.pack(">I", zlib.crc32(content))

    noise = random.Random(seed)
    rows = b"".join(b"\0" + noise.randbytes(width) for _ in range(height))
    header = struct.pack(">IIBBBBB", width, height, 8, 0, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR" + header) + chunk(b"IDAT" + zlib.compress(rows)) + chunk(b"IEND")


@dataclass
class Scan:
    container: str
    image: bytes
    # Known once the cluster has recorded the scan.
    inspection: int = 0
    pass_number: int = 0


class Office:
    def __init__(self, program: Path, folder: Path) -> None:
        self.program, self.folder = program, folder
        self.scanner_folder, self.document_folder = folder / "scans", folder / "documents"
        self.backups, self.desk, self.logs = folder / "backups", folder / "desk", folder / "logs"
        for directory in (self.scanner_folder, self.document_folder, self.backups, self.desk, self.logs):
            directory.mkdir()
        self.calendar, self.secrets = Calendar(folder), Secrets()
        # What people keep away from the machines: the CA file that they were given, and the recovery key.
        self.authority, self.recovery_key = self.desk / "authority.pem", self.desk / "recovery.key"
        self.officer, self.twin = self.desk / "officer.pem", self.desk / "twin.pem"
        self.revoked: dict[str, Path] = {}
        self.browser: Browser
        self.members: list[Machine] = []
        self.is_restored = False
        self.machine_count = self.container_count = 0
        self.scans: list[Scan] = []
        self.last_scan_at = 0.0
        self.holds: dict[str, Any] = {}
        self.verdicts: dict[int, Any] = {}
        # The holds whose backup has not been timed yet.
        self.untimed_holds: list[Any] = []

    @property
    def full_members(self) -> list[Machine]:
        return [machine for machine in self.members if machine.is_full_member]

    @property
    def newest(self) -> Machine:
        """Commands run on the newest full member, which knows only what the cluster has given it."""
        return self.full_members[-1]

    def client(self, identity: Path | None = None) -> Client:
        return Client(self.authority, self.calendar, identity)

    def machine_variables(self) -> list[str]:
        return [*self.calendar.variables(), *ELECTION_TIMEOUTS]

    def new_machine(self, octet: int | None = None) -> Machine:
        self.machine_count += 1
        name = f"machine-{self.machine_count}"
        return Machine(name, octet or self.machine_count, self.program, self.folder, self.machine_variables())

    def new_container(self) -> str:
        self.container_count += 1
        return container_number(self.container_count)

    def join(self, machine: Machine, token: Path, node: int, meanwhile: Callable[[], object] = lambda: None) -> None:
        machine.node = node
        machine.switch_on("--join", token.rename(machine.disk / token.name))
        machine.wait_for_summary(meanwhile)
        assert machine.summary["node"] == node, machine.summary
        if machine.is_full_member:
            assert machine.summary["authority_sha256"] == self.newest.summary["authority_sha256"], machine.summary
        assert not machine.summary.get("recovery_key"), "only the first setup shows the recovery key"
        self.members.append(machine)

    def add_full_member(self, machine: Machine, *options: str | int, meanwhile: Callable[[], object] = lambda: None) -> Any:
        inviter = self.newest
        invitation = inviter.run("setup", "--dir", inviter.site, "--invite", machine.address, *options)
        self.join(machine, inviter.disk / invitation["file"], invitation["node"], meanwhile)
        return invitation

    def add_plain_member(self) -> Machine:
        inviter, machine = self.newest, self.new_machine()
        node = max(member.node for member in self.members) + 1
        inviter.pki("invite", node, "--address", machine.address, "--join", f"{inviter.address}:{PORT}")
        machine.is_full_member = False
        self.join(machine, inviter.disk / f"node-{node}.token", node)
        from_token = (machine.config / "node.pem").read_bytes()
        for member in (machine, inviter, machine):
            member.renew()
        assert (machine.config / "node.pem").read_bytes() != from_token, "the member still has the token's key"
        return machine

    def destroy(self, machine: Machine) -> float:
        """Returns when the machine failed, by the monotonic clock. Searches its data for secrets before erasing it."""
        failed_at = time.monotonic()
        machine.disconnect()
        machine.kill()
        self.members = [member for member in self.members if member is not machine]
        self.secrets.collect(machine.site)
        self.secrets.assert_absent([machine.site / "data", machine.log])
        machine.erase()
        return failed_at

    def issue(self, name: str, file: Path, *roles: str) -> None:
        self.newest.pki("issue", *name.split("/"), "--days", LONG_LIVED_DAYS, "--to", file)
        for role in roles:
            self.newest.run_as_root("access", "grant", name, role, "--reason=test")

    def revoke(self, name: str, file: Path) -> None:
        assert self.client(file).call(self.newest, WHO_AM_I, {})["name"] == name
        self.newest.pki("revoke", name)
        self.revoked[name] = file
        for machine in self.members:
            machine.renew()
            eventually(f"{machine.name} refuses {name}", partial(self.check_revocations, machine))

    def save_scan(self, image: bytes | None = None) -> Scan:
        container = self.new_container()
        scan = Scan(container, image or noise_png(container))
        self.save_file(self.scanner_folder / f"{container}.png", scan.image)
        self.scans.append(scan)
        self.last_scan_at = time.monotonic()
        return scan

    def keep_scanning(self) -> None:
        if time.monotonic() > self.last_scan_at + SCAN_INTERVAL_S:
            self.save_scan()

    def save_document(self) -> str:
        container = self.new_container()
        self.save_file(self.document_folder / f"{container}.csv", f"Container,Goods\n{container},coffee\n".encode())
        return container

    def save_file(self, file: Path, content: bytes) -> None:
        staged = self.desk / file.name
        staged.write_bytes(content)
        os.utime(staged, (self.calendar.now(), self.calendar.now()))
        staged.rename(file)

    def wait_for_scan(self, scan: Scan, timeout_s: float = TIMEOUT_S) -> None:
        def find() -> None:
            request = {"equipmentId": scan.container, **LINEARIZABLE}
            found = self.client(self.officer).call(self.newest, "InspectionService/GetInspection", request)
            assert found["inspection"].get("scans"), "its case has no scan"
            scan.inspection, scan.pass_number = int(found["inspection"]["number"]), found["inspection"]["scans"][0]["pass"]
            self.check_image(scan)

        eventually(f"the scan of {scan.container} is recorded", find, timeout_s)

    def wait_for_answer(self, container: str, timeout_s: float = TIMEOUT_S) -> None:
        def find() -> None:
            answers = [file.name for file in self.document_folder.glob(f"answers/*-{container}.csv.txt")]
            assert len(answers) == 1 and "ACCEPTED" in answers[0], f"its answers are {answers}"

        eventually(f"the list with {container} is accepted once", find, timeout_s)

    def check_flow(self) -> None:
        scan, container = self.save_scan(), self.save_document()
        self.wait_for_scan(scan)
        self.wait_for_answer(container)

    def gateway_machine(self) -> Machine:
        """Returns the member whose scanner gateway has recorded the latest scan."""
        line = f"{self.scans[-1].container}.png  recorded"

        def find() -> Machine:
            machines = [machine for machine in self.members if line in machine.log.read_text()]
            assert len(machines) == 1, f"{len(machines)} machines have logged it"
            return machines[0]

        return eventually(f"one gateway logs '{line}'", find)

    def list_holds(self) -> dict[str, Any]:
        holds = self.newest.run_as(self.officer, "hold", "ls")["holds"]
        fields = ("agency", "entry", "placed_at_ms", "placed_by", "reason")
        return {hold["equipment_id"]: {field: hold[field] for field in fields} for hold in holds}

    def place_hold(self) -> None:
        container = self.new_container()
        self.newest.run_as(self.officer, "hold", "place", container, "--reason", f"tip about {container}")
        self.holds[container] = self.list_holds()[container]
        self.untimed_holds.append(self.holds[container])

    def list_verdicts(self, inspection: int) -> list[Any]:
        reviews = self.newest.run_as(self.officer, "images", "show", inspection)["reviews"]
        return [reading for review in reviews for reading in review["readings"]]

    def list_backups(self) -> Any:
        return self.newest.run("cluster", "list-backups", "--from", self.backups.as_uri())["backups"]

    def check_health(self) -> None:
        self.newest.run_as_root("cluster", "wait")
        # `status` fails unless the cluster is healthy, and a frozen one counts as degraded.
        status = json.loads(self.newest.attempt(*self.newest.options_for(self.newest.root), "status").stdout or "null")
        assert status and status["frozen"] == self.is_restored, status
        nodes = {node["id"]: node["address"] for node in status["nodes"]}
        expected = {machine.node: f"{machine.address}:{PORT}" for machine in self.members}
        assert nodes == expected, f"the nodes are {nodes}, expected {expected}"
        assert status["health"] == ("degraded" if self.is_restored else "healthy"), status["nodes"]

    def check_image(self, scan: Scan) -> None:
        client, case = self.client(self.officer), {"inspection": scan.inspection}
        records = client.call(self.newest, "ScanService/GetScanRecords", case | LINEARIZABLE).get("records", [])
        assert len(records) == 1, f"{scan.container} has {len(records)} scans"
        file = client.call(self.newest, "ScanService/GetScanFile", case | {"pass": scan.pass_number, "file": 0})
        assert base64.b64decode(file["content"]) == scan.image, f"the image of {scan.container} has changed"

    def check_revocations(self, machine: Machine) -> None:
        assert self.client(self.twin).call(machine, WHO_AM_I, {})["name"] == "system/twin"
        for name, file in self.revoked.items():
            try:
                status = self.client(file).attempt(machine, WHO_AM_I, {}).status
            except TimeoutError:
                raise
            except OSError:
                continue
            assert status in (401, 403), f"{machine.name} answers the revoked {name} with {status}"

    def check_work(self) -> None:
        """Checks every image, hold and verdict so far, and the account."""
        for scan in self.scans:
            if scan.inspection:
                eventually(f"the image of {scan.container} is intact", partial(self.check_image, scan))
            else:
                self.wait_for_scan(scan)
        holds = self.list_holds()
        assert holds == self.holds, f"the holds are {holds}, expected {self.holds}"
        for inspection, expected in self.verdicts.items():
            verdicts = self.list_verdicts(inspection)
            assert verdicts == expected, f"the verdicts are {verdicts}, expected {expected}"
        self.browser.check_account(self.members[-1])
        for machine in self.members:
            eventually(f"the session works on {machine.name}", partial(self.check_session, machine))

    def check_session(self, machine: Machine) -> None:
        assert self.browser.is_logged_in(machine), "it shows no account page"

    def check(self) -> None:
        """Checks that the members are healthy, have lost nothing, and have the first CA and every revocation."""
        eventually("the cluster is healthy", self.check_health)
        self.check_work()
        for machine in self.members:
            self.check_revocations(machine)
            self.secrets.collect(machine.site)
        for machine in self.full_members:
            states = {(entry["name"], entry["state"]) for entry in machine.pki("ls")["certificates"]}
            assert {(name, "revoked") for name in self.revoked} <= states, f"{machine.name} lists {states}"

"""The stages of the story. Each leaves a healthy office, and has checked that nothing was lost."""

import base64
import hashlib
import shutil
import ssl
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from machines_clients import Browser
from machines_hosts import DAY_S, Machine, eventually
from machines_office import ADMINISTRATOR, Office
from machines_secrets import files_below

SAMPLE_SCAN = Path(__file__).resolve().parents[3] / "docs/samples/hidden.png"
FAILOVER_LIMIT_S = 180
BACKUP_AGE_LIMIT_S = 600
# Certificates last 90 days and are renewed in their last 30, so after this step they are valid and due.
RENEWAL_STEP_DAYS = 65
RENEWED_DAYS_LEFT = 80
STORY_DAYS = 3 * 365 + 1
LONG_STEPS = 2
CA_KEY, RECOVERY_KEY = "authority.key", "the recovery key"
GET_INSTALLATION = "InstallationService/GetInstallation"


def report(text: str) -> None:
    print(f"          {text}", flush=True)


def set_up(office: Office) -> None:
    machine = office.new_machine()
    machine.switch_on(
        *("--address", machine.address, "--time-zone", "UTC", "--admin", ADMINISTRATOR),
        *("--scanner-folder", office.scanner_folder, "--document-folder", office.document_folder),
        *("--backup-to", office.backups),
    )
    machine.wait_for_summary()
    office.members.append(machine)
    shutil.copyfile(machine.summary["authority"], office.authority)
    office.recovery_key.write_text(f"{machine.summary['recovery_key']}\n")
    office.secrets.add_recovery_key(machine.summary["recovery_key"])
    office.secrets.collect(machine.site)
    # The search must find the secrets where they belong, or finding none elsewhere would prove nothing.
    found = office.secrets.names_below(machine.config) | office.secrets.names_below(machine.site / "gateway")
    assert {CA_KEY, RECOVERY_KEY, "node.pem", "gateway.pem", "gateway.key"} <= found, found
    machine.run("cluster", "backup-key", "--config", machine.config / "node.toml", "--recovery-key", office.recovery_key)
    assert RECOVERY_KEY not in office.secrets.names_below(machine.site), "the machine has kept the confirmed key"

    office.browser = Browser(office.client(), ADMINISTRATOR)
    office.browser.enrol(machine, machine.summary["url"])
    office.issue("person/ben", office.officer, "officer", "image-analyst", "auditor")
    office.issue("system/twin", office.twin)
    office.issue("system/stolen", office.desk / "stolen.pem")
    office.issue("system/stolen-later", office.desk / "stolen-later.pem")
    office.revoke("system/stolen", office.desk / "stolen.pem")
    office.place_hold()
    record_verdict(office)
    office.check_flow()
    office.check()


def record_verdict(office: Office) -> None:
    # A verdict stays hidden while a second reading is open, and this office has one analyst.
    policy = (office.newest.config / "x-ray-only.toml").read_text().replace('"x-ray-only"', '"one-analyst"')
    assert "second_read = 5.0" in policy, policy
    (office.desk / "policy.toml").write_text(policy.replace("second_read = 5.0", "second_read = 0.0"))
    office.newest.run_as_root("policy", "activate", office.desk / "policy.toml", "--reason=one analyst")
    scan, images = office.save_scan(SAMPLE_SCAN.read_bytes()), partial(office.newest.run_as, office.officer, "images")
    office.wait_for_scan(scan)
    images("start")

    def allocated_review() -> int:
        tasks = images("next")["work"]["tasks"]
        assert tasks, "the analyst has no image"
        return int(tasks[0]["review"])

    images("verdict", eventually("the image is allocated", allocated_review), "suspicious", "--mark", "79,40,85,62:dense")
    images("stop")
    verdicts = office.verdicts[scan.inspection] = office.list_verdicts(scan.inspection)
    assert [verdict["verdict"] for verdict in verdicts] == ["suspicious"], verdicts


def grow(office: Office) -> None:
    for _ in range(2):
        started = time.monotonic()
        office.add_full_member(office.new_machine(), meanwhile=office.keep_scanning)
        report(f"node {office.newest.node} joined in {time.monotonic() - started:.0f} s")
    # The first machine issued this certificate, and the third revokes it.
    office.revoke("system/stolen-later", office.desk / "stolen-later.pem")
    office.check_flow()
    office.check()


def replace(office: Office) -> None:
    """Starts with the scanner gateway's machine. Only the second replacement gets a new address."""
    first = office.gateway_machine()
    for turn, lost in enumerate([first, *(machine for machine in office.members if machine is not first)]):
        role = "with" if lost is office.gateway_machine() else "without"
        office.place_hold()
        failed_at = office.destroy(lost)
        scan, container = office.save_scan(), office.save_document()
        office.wait_for_scan(scan, FAILOVER_LIMIT_S)
        scans_s = time.monotonic() - failed_at
        office.wait_for_answer(container, FAILOVER_LIMIT_S)
        documents_s = time.monotonic() - failed_at
        report(f"node {lost.node} lost, {role} the gateway: scans flow after {scans_s:.0f} s, documents by {documents_s:.0f} s")
        assert documents_s <= FAILOVER_LIMIT_S, f"the limit is {FAILOVER_LIMIT_S} s"

        eventually(f"node {lost.node} counts as down", partial(assert_down, office, lost))
        office.place_hold()
        started = time.monotonic()
        if turn == 1:
            invitation = office.add_full_member(office.new_machine(), "--replace", lost.node)
        else:
            invitation = office.add_full_member(office.new_machine(lost.octet))
        assert invitation["replaces"] == lost.node, invitation
        report(f"node {office.newest.node} replaced it at {office.newest.address} in {time.monotonic() - started:.0f} s")
        office.check()
    time_backups(office)


def assert_down(office: Office, machine: Machine) -> None:
    status = office.client(office.newest.root).call(office.newest, "ClusterService/GetStatus", {})
    nodes = [node for node in status["nodes"] if int(node["id"]) == machine.node]
    assert nodes and not nodes[0].get("up"), nodes


def time_backups(office: Office) -> None:
    """Measures the time from each hold to the first backup that has it. Nobody asks for those backups."""

    def delay_s(hold: Any) -> float:
        made_at_ms = [backup["made_at_ms"] for backup in office.list_backups() if backup["log_size"] > hold["entry"]]
        assert made_at_ms, f"no backup has entry {hold['entry']}"
        return float(min(made_at_ms) - hold["placed_at_ms"]) / 1000

    delays_s = [eventually("a hold is backed up", partial(delay_s, hold), BACKUP_AGE_LIMIT_S) for hold in office.untimed_holds]
    office.untimed_holds.clear()
    report(f"from a hold to its backup: {', '.join(f'{delay:.0f}' for delay in delays_s)} s")
    assert max(delays_s) <= BACKUP_AGE_LIMIT_S, f"the limit is {BACKUP_AGE_LIMIT_S} s"


def renew(office: Office) -> None:
    """Moves the date twice while the machines run. Before the second step, one member is removed and one is revoked."""
    plain = office.add_plain_member()
    office.check()
    advance_while_running(office)
    assert not {CA_KEY, RECOVERY_KEY} & office.secrets.names_below(plain.site), "the plain member can issue certificates"
    office.check_flow()
    office.check()

    # The removed member has the CA's key, and could sign a certificate for itself.
    gateway = office.gateway_machine()
    removed = next(machine for machine in office.full_members if machine is not gateway)
    office.members.remove(removed)
    office.newest.run_as_root("cluster", "remove", removed.node)
    eventually("the cluster is healthy without the removed member", office.check_health)
    eventually("the removed member learns of its removal", removed.refused_renewal)
    office.members.remove(plain)
    office.newest.pki("revoke", f"node/{plain.node}")
    for machine in office.members:
        machine.renew()
    eventually("the revoked member counts as down", partial(assert_down, office, plain))

    certificates = {machine: (machine.config / "node.pem").read_bytes() for machine in (removed, plain)}
    advance_while_running(office)
    for machine, certificate in certificates.items():
        # A plain member needs two calls: one to request a certificate, and one to fetch what a full member has issued.
        machine.refused_renewal()
        office.newest.renew()
        message = machine.refused_renewal()
        assert (machine.config / "node.pem").read_bytes() == certificate, f"{machine.name} has a new certificate"
        report(f"node {machine.node} cannot renew: {message.splitlines()[0]}")
        office.destroy(machine)
    office.add_full_member(office.new_machine(), "--replace", plain.node)
    office.check_flow()
    office.check()


def advance_while_running(office: Office) -> None:
    office.calendar.advance(RENEWAL_STEP_DAYS)

    def renew_if_due() -> None:
        due = [machine for machine in office.members if days_left(office, machine) < RENEWED_DAYS_LEFT]
        for machine in office.members if due else []:
            machine.renew()
        assert not due, f"{[machine.name for machine in due]} still serve their old certificates"

    # A machine that has renewed by itself serves a new certificate too, so the output of `--renew` proves nothing.
    eventually("every member renews its certificate", renew_if_due)
    report(f"day {office.calendar.day}: nodes {[machine.node for machine in office.members]} renewed while running")


def days_left(office: Office, machine: Machine) -> float:
    connection, seconds = office.client().connect(machine)
    connection.close()
    return seconds / DAY_S


def years(office: Office) -> None:
    """Every machine's certificates expire while it is switched off."""
    for steps_left in range(LONG_STEPS, 0, -1):
        office.place_hold()
        for machine in office.members:
            machine.kill()
        office.calendar.advance((STORY_DAYS - office.calendar.day) // steps_left)
        started = time.monotonic()
        for machine in office.members:
            machine.switch_on()
        for machine in office.members:
            machine.wait_for_summary()
            assert machine.summary["recovery_key"] is None, "only the first setup shows the recovery key"
        office.check_flow()
        report(f"day {office.calendar.day}: scans flow {time.monotonic() - started:.0f} s after switching on")
        office.check()


def back_up(office: Office) -> None:
    """Waits for a backup of the whole log so far. The request fails while the worker runs a job of its own."""
    log_size = max(node["log_size"] for node in office.newest.run_as_root("status")["nodes"])

    def request() -> None:
        office.newest.run_as_root("backup")
        assert any(backup["log_size"] >= log_size for backup in office.list_backups()), "the backup is incomplete"

    eventually("a backup is made", request)


def secrets(office: Office) -> None:
    machine, administrator = office.newest, office.desk / "administrator.pem"
    office.issue("person/eve", administrator, "administrator")
    office.client(administrator).call(machine, "AccessService/ListGrants", {})
    refusal = office.client(administrator).attempt(machine, GET_INSTALLATION, {})
    assert refusal.status == 403, f"an administrator's certificate gets {refusal.status} {refusal.text[:200]}"
    installation = office.client(machine.root).call(machine, GET_INSTALLATION, {})
    (office.desk / "installation").write_bytes(base64.b64decode(installation["content"]))

    machine.run_as(office.officer, "export", "--to", office.desk / "lake")
    machine.run_as(office.officer, "audit", "export", "--to", office.desk / "audit")
    machine.run_as_root("debug", "bundle", "--to", office.desk / "debug.tar.gz")
    back_up(office)
    outputs = [office.desk / name for name in ("installation", "lake", "audit", "debug.tar.gz")]
    shared = [office.backups, office.scanner_folder, office.document_folder, office.logs]
    office.secrets.assert_absent([*outputs, *shared, *(member.site / "data" for member in office.members)])


def digests(folder: Path) -> dict[Path, bytes]:
    return {file: hashlib.sha256(file.read_bytes()).digest() for file in files_below(folder)}


def empty(folder: Path) -> None:
    for entry in folder.iterdir():
        if entry.is_dir():
            shutil.rmtree(entry)
        else:
            entry.unlink()


def destroy_everything(office: Office) -> None:
    """Also empties the gateways' folders, so that no lost image can be submitted again."""
    for machine in office.members:
        office.destroy(machine)
    empty(office.scanner_folder)
    empty(office.document_folder)


def restore_options(office: Office, machine: Machine, key: Path) -> list[str | Path]:
    return ["--restore", office.backups.as_uri(), "--address", machine.address, "--recovery-key", str(key)]


def refused_restore(office: Office, machine: Machine, key: Path) -> str:
    message = machine.refusal("setup", "--dir", machine.site, *restore_options(office, machine, key))
    assert not files_below(machine.site), f"the refused restore has left {files_below(machine.site)}"
    return message


def restore(office: Office, machine: Machine, *options: str) -> None:
    started = time.monotonic()
    machine.switch_on(*restore_options(office, machine, office.recovery_key), *options)
    machine.wait_for_summary()
    report(f"restored in {time.monotonic() - started:.0f} s")
    machine.node = machine.summary["node"]
    office.members.append(machine)
    office.is_restored = True
    eventually("the restored cluster is ready and frozen", office.check_health)


def rebuild(office: Office) -> None:
    fingerprint, spare = office.newest.summary["authority_sha256"], office.new_machine()
    office.place_hold()
    back_up(office)
    message = refused_restore(office, spare, office.recovery_key)
    assert "still responds" in message, message
    destroy_everything(office)

    other_key = rebuild_under_new_ca(office, spare, fingerprint)
    machine, before = office.new_machine(), digests(office.backups)
    message = refused_restore(office, machine, other_key)
    assert "recovery" in message.lower(), message
    assert digests(office.backups) == before, "the refused restore has changed the backup"

    restore(office, machine)
    assert machine.summary["authority_sha256"] == fingerprint, machine.summary
    office.check_flow()
    office.check()
    office.secrets.assert_absent([office.backups, office.logs, machine.site / "data"])


def rebuild_under_new_ca(office: Office, machine: Machine, former_fingerprint: str) -> Path:
    """Restores under a new CA, and then undoes that. Returns the new recovery key, which does not fit the backup."""
    saved = shutil.copytree(office.backups, office.desk / "backups")
    first_ca = office.authority, office.officer, office.browser.client
    restore(office, machine, "--new-ca")
    assert "new CA" in machine.log.read_text(), "setup does not say that there is a new CA"
    assert machine.summary["authority_sha256"] != former_fingerprint
    try:
        office.client().connect(machine)
    except ssl.SSLCertVerificationError:
        pass
    else:
        raise AssertionError("the browser trusts a machine that was restored under a new CA")
    new_key = office.desk / "other-recovery.key"
    new_key.write_text(f"{machine.summary['recovery_key']}\n")
    office.secrets.add_recovery_key(machine.summary["recovery_key"])
    assert new_key.read_text() != office.recovery_key.read_text()

    office.authority, office.officer = Path(machine.summary["authority"]), office.desk / "new-officer.pem"
    office.browser.client = office.client()
    office.issue("person/ben", office.officer)
    office.check_flow()
    office.check_work()

    destroy_everything(office)
    office.scans.pop()
    office.authority, office.officer, office.browser.client = first_ca
    empty(office.backups)
    shutil.copytree(saved, office.backups, dirs_exist_ok=True)
    return new_key


STAGES: list[Callable[[Office], None]] = [set_up, grow, replace, renew, years, secrets, rebuild]
NEED_THREE_MACHINES = {replace, renew}

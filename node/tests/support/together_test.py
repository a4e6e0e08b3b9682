"""Runs the features together: three machines from `setup`, with TLS, a collector, both gateways, the worker and gate.py.

While containers flow, it freezes each node in turn, and runs the drills. Needs root, iproute2 and util-linux, and the
Python packages grpcio, grpcio-tools and rotel. A failed run keeps its directory.
"""

import argparse
import shutil
import sys
import tempfile
import time
from collections import Counter
from functools import partial
from pathlib import Path

from machines_hosts import Machine, enter_sandbox, eventually
from machines_stages import report
from machines_test import print_logs
from together_office import FullOffice

FLOW_LIMIT_S = 30
DRILL_TIMEOUT_S = 600
REFUSED = 16
FUSION_SHARDS = 64
# Each node logs the second fault while the first is active, and exports that line.
OVERLAPPING_FAULTS = """
name = "overlapping-faults"
about = "Disks and links are a little slow at the same time."
faults = [
    { does = "slow-disk", on = "every-node", by_ms = 10, after_s = 4, lasts_s = 10 },
    { does = "slow-link", on = "every-node", by_ms = 10, after_s = 6, lasts_s = 5 },
]
holds = { silent_at_most_ms = 5000, back_within_s = 20 }
"""


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the portcullis executable")
    parser.add_argument("--drills", nargs="*", metavar="NAME", help="of the shipped drills, run only these")
    parser.add_argument("--long-elections", action="store_true", help="for a busy host; too slow for most shipped drills")
    return parser.parse_args()


def placements(office: FullOffice) -> dict[str, int]:
    return {actor["text"]: actor["node"] for actor in office.newest.run_as_root("status")["placements"] if actor["live"]}


def check_shards(office: FullOffice) -> None:
    """Every node has at least three quarters of its share."""
    shards = Counter(node for actor, node in placements(office).items() if actor.startswith("fusion/"))
    assert min(shards[machine.node] for machine in office.members) >= FUSION_SHARDS // 4, shards


def freeze(office: FullOffice, machine: Machine) -> None:
    image = office.declare()
    office.wait_for_declaration(image.stem)
    role = "the leader" if office.newest.run_as_root("status")["leader"] == machine.node else "a follower"
    with office.frozen_node(machine):
        started = time.monotonic()
        scan, next_image = office.scan(image), office.declare()
        office.wait_for_scan(scan)
        scans_s = time.monotonic() - started
        office.wait_for_declaration(next_image.stem)
        documents_s = time.monotonic() - started
        office.scan(next_image)
        office.hold(scan.container)
        eventually("the gate follows", partial(office.check_gate, scan.container))
        gate_s = time.monotonic() - started
    report(f"node {machine.node} frozen, {role}: scans flow after {scans_s:.0f} s, documents by {documents_s:.0f} s, the gate by {gate_s:.0f} s")
    assert gate_s <= FLOW_LIMIT_S, f"the limit is {FLOW_LIMIT_S} s"
    eventually("the cluster is healthy", office.check_health)
    eventually(f"the fusion shards return to node {machine.node}", partial(check_shards, office))


def attempt_drill(office: FullOffice, drill: str | Path) -> tuple[int, str]:
    """Attends to the alarms, as an operator must, and runs the drill. Fails if the drill refuses to start."""
    officer = office.options_for(office.officer)
    for alarm in office.newest.run(*officer, "alarm", "ls")["alarms"]:
        office.newest.attempt(*officer, "alarm", "ack", alarm["name"], "--reason=seen before a drill")
    words = ["drill", "run", drill, "--interrupt", "--to", office.desk / "reports", "--output=table"]
    done = office.newest.attempt(*officer, *words, timeout_s=DRILL_TIMEOUT_S)
    assert done.returncode != REFUSED, done.stdout + done.stderr
    return done.returncode, done.stdout + done.stderr


def passes(office: FullOffice, drill: str | Path) -> bool:
    started = time.monotonic()
    code, output = eventually(f"the drill {drill} starts", partial(attempt_drill, office, drill))
    result = "passed" if code == 0 else f"FAILED with exit code {code}:\n{output}"
    report(f"{Path(drill).stem}, {time.monotonic() - started:.0f} s: {result}")
    eventually("the cluster is healthy", office.check_health)
    return code == 0


def allowed_drills(office: FullOffice) -> list[str]:
    """Returns the shipped drills, except those for live detectors or a second lane, which this office must refuse."""
    names = [drill["name"] for drill in office.newest.run("drill", "ls")["drills"]]
    refusals = {name: "it tests live detectors" for name in names if name.startswith("detector-")}
    refusals["x-ray-lost-at-the-peak"] = "no scheduled lane"
    for name, reason in refusals.items():
        plan = office.newest.attempt(*office.options_for(office.officer), "drill", "plan", name)
        assert plan.returncode == REFUSED and reason in plan.stdout, plan
    return [name for name in names if name not in refusals]


def check_exports(office: FullOffice) -> None:
    exported = office.telemetry.read_text(errors="replace")
    assert "drill: injecting a fault" in exported, "the collector has no log line of a drill"
    assert any(scan.container in exported for scan in office.scans), "the collector has no trace of a container"


def check_backup(office: FullOffice, entry: int) -> None:
    assert any(backup["log_size"] > entry for backup in office.list_backups()), f"no backup has entry {entry}"


def play(office: FullOffice, drills: list[str] | None) -> None:
    office.set_up()
    own_drill = office.desk / "overlapping-faults.toml"
    own_drill.write_text(OVERLAPPING_FAULTS)
    with office.traffic():
        for machine in office.members:
            freeze(office, machine)
        last_hold = max(hold["entry"] for hold in office.list_holds().values())
        chosen: list[str | Path] = [own_drill, *(allowed_drills(office) if drills is None else drills)]
        failed = [drill for drill in chosen if not passes(office, drill)]
    assert not failed, f"these drills failed: {failed}"
    instructions = office.check_traffic()
    report(f"{len(office.scans)} scans, each recorded once; {len(office.held_at)} holds; the gate shows {dict(instructions)}")
    assert instructions["ACTION_LEAVE"] and office.held_at, "the gate has not both opened and closed"
    eventually("the collector has logs and traces", partial(check_exports, office))
    eventually("the worker has backed up the holds", partial(check_backup, office, last_hold))


def main() -> None:
    arguments = parse_arguments()
    enter_sandbox()
    folder = Path(tempfile.mkdtemp(prefix="together-"))
    office = FullOffice(arguments.binary.resolve(), folder, arguments.long_elections)
    try:
        play(office, arguments.drills)
    except BaseException:
        print_logs(office)
        print(f"\nfailed; see {folder}", file=sys.stderr)
        raise
    for machine in office.members:
        machine.kill()
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()

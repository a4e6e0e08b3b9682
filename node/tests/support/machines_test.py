"""Grows an office to three machines, loses each in turn, ages it by three years, and rebuilds it from its backup.

Needs root, iproute2, util-linux and libfaketime. A failed run keeps its directory.
"""

import argparse
import shutil
import sys
import tempfile
import time
from pathlib import Path

from machines_hosts import enter_sandbox
from machines_office import Office
from machines_stages import NEED_THREE_MACHINES, STAGES, grow, set_up

LOG_TAIL_LINES = 30


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    names = [stage.__name__ for stage in STAGES]
    parser.add_argument("binary", type=Path, help="the portcullis executable")
    parser.add_argument("--stages", nargs="+", choices=names, default=names, help="run only these, and those that they need")
    return parser.parse_args()


def print_logs(office: Office) -> None:
    for log in sorted(office.logs.iterdir(), key=lambda log: log.stat().st_mtime):
        lines = log.read_text(errors="replace").splitlines()[-LOG_TAIL_LINES:]
        print(f"\nThe end of {log}:", *(line[:400] for line in lines), sep="\n", file=sys.stderr)


def main() -> None:
    arguments = parse_arguments()
    enter_sandbox()
    chosen = {set_up, *(stage for stage in STAGES if stage.__name__ in arguments.stages)}
    if chosen & NEED_THREE_MACHINES:
        chosen.add(grow)
    office = Office(arguments.binary.resolve(), Path(tempfile.mkdtemp(prefix="machines-")))
    started = time.monotonic()
    for stage in filter(chosen.__contains__, STAGES):
        print(f"{time.monotonic() - started:4.0f} s  {stage.__name__}", flush=True)
        try:
            stage(office)
        except BaseException:
            print_logs(office)
            print(f"\n{time.monotonic() - started:4.0f} s  {stage.__name__} failed; see {office.folder}", file=sys.stderr)
            raise
    print(f"{time.monotonic() - started:4.0f} s  passed, with {len(office.scans)} scans and {len(office.holds)} holds")
    for machine in office.members:
        machine.kill()
    shutil.rmtree(office.folder)


if __name__ == "__main__":
    main()

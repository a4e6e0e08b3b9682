#!/usr/bin/env python3
"""A road gate that fails closed. Reads a truck's container numbers, separated by commas, and prints OPEN or CLOSED.

    pip install grpcio grpcio-tools
    python3 -m grpc_tools.protoc -I . --python_out=. --pyi_out=. --grpc_python_out=. terminal.proto
    python3 gate.py --terminal T1 127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403
"""
import argparse
import itertools
import re
import sys
import threading
import time
from pathlib import Path

import grpc
import terminal_pb2 as pb
from terminal_pb2_grpc import TerminalServiceStub  # type: ignore[import-not-found]

Instruction = pb.ContainerInstruction
ACTION_NAMES = {number: name for name, number in Instruction.Action.items()}
# The longest time for which the gate can be unaware of a hold. Heartbeats come every second.
MAX_AGE_S = 3.0
SILENCE_TIMEOUT_S = 5.0


class Gate:
    """A copy of one terminal's instructions."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.instructions: dict[str, Instruction] = {}
        self.token = ""
        self.fresh_until = 0.0

    def decide(self, container: str) -> str:
        with self.lock:
            if time.monotonic() >= self.fresh_until:
                return "CLOSED NO_RECENT_HEARTBEAT"
            found = self.instructions.get(container, Instruction(action=Instruction.ACTION_UNKNOWN_CONTAINER))
        if found.way_out == Instruction.WAY_OUT_SEA:
            return "CLOSED WAY_OUT_SEA"
        barrier = "OPEN" if found.action == Instruction.ACTION_LEAVE else "CLOSED"
        lane = f" {found.lane}" if found.HasField("lane") else ""
        return f"{barrier} {ACTION_NAMES.get(found.action, 'ACTION_WAIT')}{lane}"

    def apply(self, update: pb.WatchInstructionsResponse) -> None:
        with self.lock:
            if update.reset:
                self.instructions, self.fresh_until = {}, 0.0
            for item in update.instructions:
                self.instructions[item.equipment_id] = item
                if item.action in (Instruction.ACTION_UNKNOWN_CONTAINER, Instruction.ACTION_VISIT_ENDED):
                    del self.instructions[item.equipment_id]
            self.token = update.resume_token
            if update.HasField("heartbeat_at_ms"):
                # A heartbeat that was delayed on its way counts for less. This needs synchronised clocks.
                age_s = abs(time.time() - update.heartbeat_at_ms / 1000)
                self.fresh_until = time.monotonic() + MAX_AGE_S - age_s

    def watch(self, channel: grpc.Channel, terminal: str) -> None:
        """Follows one node until it fails or falls silent."""
        request = pb.WatchInstructionsRequest(terminal=terminal, resume_token=self.token)
        updates, progress = TerminalServiceStub(channel).WatchInstructions(request), threading.Event()

        def cancel_when_silent() -> None:
            while progress.wait(SILENCE_TIMEOUT_S):
                progress.clear()
            updates.cancel()

        threading.Thread(target=cancel_when_silent, daemon=True).start()
        for update in updates:
            if update.reset:
                print("loading a snapshot", file=sys.stderr)
            self.apply(update)
            if update.HasField("heartbeat_at_ms") or not update.complete:
                progress.set()

    def follow(self, nodes: list[str], terminal: str, tls: grpc.ChannelCredentials | None) -> None:
        for node in itertools.cycle(nodes):
            try:
                with grpc.secure_channel(node, tls) if tls else grpc.insecure_channel(node) as channel:
                    self.watch(channel, terminal)
            except grpc.RpcError as error:
                print(f"{node}: {error.code().name}: {error.details()}", file=sys.stderr)
            self.fresh_until = 0.0
            time.sleep(0.5)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("nodes", nargs="+", metavar="HOST:PORT")
    parser.add_argument("--terminal", required=True)
    parser.add_argument("--identity", type=Path, help="PEM file with the key, its certificate and the CA")
    args = parser.parse_args()
    try:
        pem = args.identity.read_bytes() if args.identity else None
    except OSError as error:
        parser.error(f"--identity: {error}")
    gate, tls = Gate(), None if pem is None else grpc.ssl_channel_credentials(pem, pem, pem)
    threading.Thread(target=gate.follow, args=(args.nodes, args.terminal, tls), daemon=True).start()
    for line in sys.stdin:
        answers = [gate.decide(number) for number in re.sub(r"[\s/-]", "", line).upper().split(",")]
        print(next((answer for answer in answers if answer.startswith("CLOSED")), answers[0]), flush=True)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""A radiation portal at its lane: counts come in as lines, signed readings go out, until the barrier is told what to do.

For a lane whose only device it is, such as the spare one of `portcullis demo`. Needs client.py beside it, and no generated code.

    pip install grpcio grpcio-reflection grpcio-status cryptography
    python3 client.py --container MSKU1234565 &
    my-portal | python3 device.py --lane 9 --device lane-9-radiation --container MSKU1234565 \\
        --key /tmp/portcullis-demo/keys/lane-9-radiation.key

A line is seconds, gamma counts and neutron counts: "0.2 812 3". What comes before the first empty line was counted with nothing
in the portal. At the empty line a container stands before the lane, and what follows is its pass.

Prints one JSON object a line. Exits with 0 at the order to the barrier, 1 if refused, 3 if time is up or nobody answers.
"""
from __future__ import annotations

import argparse
import hashlib
import json
import queue
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Any

from client import PASSING, Service, connect, with_node

try:
    import grpc
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    from google.rpc.error_details_pb2 import ErrorInfo  # type: ignore[import-untyped]
    from grpc_status import rpc_status
except ImportError as error:
    sys.exit(f"{error.name or error} is missing; install it with: pip install grpcio-status cryptography")

# A node pings several times a second; one that is silent for longer is given up.
SILENCE = 2.5
# Readings that may wait to be sent, and lines and messages that may wait to be looked at.
WAITING = 64

# The content of a ReadingBody, and its capture time on the port's clock.
Measured = tuple[dict[str, Any], int]


class BarrierGuard:
    """Which barrier orders a device obeys. Keep one as long as the device is on: orders come over any attachment."""
    def __init__(self) -> None:
        self.newest = (0, 0)

    def refusal(self, lane_epoch: int, entry: int, stands_here: bool) -> str | None:
        """Why the barrier must not move for this order; None if it shall. An order that is refused was seen all the same."""
        if (lane_epoch, entry) < self.newest:
            return "the order is superseded by an order with lane epoch {}, log entry {}".format(*self.newest)
        self.newest = lane_epoch, entry
        return None if stands_here else "the order's container is not at the barrier"


class Device(ABC):
    """A device from its start on. Lines and messages of the lane come through one queue, so nothing here is shared."""
    def __init__(self, channel: grpc.Channel, args: argparse.Namespace) -> None:
        self.args = args
        self.events: queue.Queue[tuple[str, Any]] = queue.Queue(WAITING)
        self.barrier = BarrierGuard()
        self.lane = Service(channel, "portcullis.v1.LaneService")
        self.key = key_in(args.key)
        others, at_ms, speed_permille = nodes_and_clock(channel)
        # Any node will do to begin with, so all are known from the start.
        self.nodes, self.turn = [args.endpoint, *others], 0
        # Readings carry the port's clock. That of a demo is faster than the one on the wall.
        self.clock = at_ms, speed_permille, time.monotonic()
        # The start counts up for ever, the sequence since the start: so nothing can be played twice.
        self.boot, self.sequence = time.time_ns() // 1_000_000, 0
        # What was measured before the container came, and since.
        self.background: Measured | None = None
        self.slices: list[Measured] = []
        self.arrived = self.left = False
        # The pass that is measured, and how many slices the lane was told of it.
        self.measuring: dict[str, int] | None = None
        self.told = 0
        self.unreachable: str | None = None
        self.why: str | None = None
        self.attach(args.endpoint)
        threading.Thread(target=self.listen, args=(sys.stdin, "line", "left"), daemon=True).start()

    @abstractmethod
    def take(self, line: str, at_ms: int) -> None:
        """Turns a line of input into the background, or into one more slice of the pass."""

    def listen(self, source: Iterable[Any], kind: str, end: str) -> None:
        """Passes on what a source says, and that it ended, with the error if there was one."""
        why = None
        try:
            for item in source:
                self.events.put((kind, item))
        except grpc.RpcError as error:
            why = error
        self.events.put((end, why))

    def attach(self, address: str, home_only: bool = True) -> None:
        """Says hello. A node that does not run the lane says which one does: then no other one matters to the device."""
        self.address, self.heard = address, time.monotonic()
        self.welcome, self.measuring = False, None
        self.to_lane: queue.SimpleQueue[dict[str, Any] | None] = queue.SimpleQueue()
        message, answer = self.lane.message("DeviceMessage"), self.lane.message("LaneMessage")
        self.say(hello={"lane": self.args.lane, "device": self.args.device, "boot": self.boot, "home_only": home_only,
                        "pass_reports": True})
        self.channel = connect(address, self.args.identity)
        stream = self.channel.stream_stream(
            "/portcullis.v1.LaneService/Attach", message.SerializeToString, answer.FromString)
        self.from_lane = stream(message(**fields) for fields in iter(self.to_lane.get, None) if fields)
        threading.Thread(target=self.listen, args=(self.from_lane, "lane", "lost"), daemon=True).start()

    def lost(self, error: grpc.RpcError | None) -> None:
        """Attaches again: where the lane runs, or through another node if that one cannot be reached."""
        self.to_lane.put(None)
        self.channel.close()
        home = home_of(error)
        if home and home != self.unreachable:
            if self.unreachable:
                # The lane moves, and not every node knows where to.
                time.sleep(0.3)
            # Should it not answer, its name is remembered; a lane that has moved by then has another home.
            self.unreachable = home
            return self.attach(home)
        if home:
            return self.attach(self.address, home_only=False)
        if error is not None and error.code().name not in PASSING:
            raise error
        if error is not None and error.code() != grpc.StatusCode.CANCELLED:
            self.explain(f"{self.address}: {error.details()}")
        time.sleep(0.3)
        self.turn += 1
        return self.attach(self.nodes[self.turn % len(self.nodes)])

    def explain(self, why: str) -> None:
        """Says once why it does not go on."""
        if why != self.why:
            print(why, file=sys.stderr)
        self.why = why

    def say(self, **message: Any) -> None:
        self.to_lane.put(message)

    def read(self, measured: Measured, of: dict[str, int] | None = None, sample: int = 0) -> None:
        """Signs and sends a reading: a sample of a pass, which is named by inspection and number, or a background."""
        self.sequence += 1
        content, captured_at_ms = measured
        body = self.lane.message("ReadingBody")(
            device=self.args.device, boot=self.boot, sequence=self.sequence, captured_at_ms=captured_at_ms,
            equipment_id=self.args.container, sample=sample, **(of or {}), **content).SerializeToString()
        digest = hashlib.sha256(b"portcullis.reading.v1\0" + body).digest()
        self.say(reading={"body": body, "signature": self.key.sign(digest)})

    def present(self) -> None:
        """Says that the container is there, once both it and the lane are."""
        if self.arrived and self.welcome:
            if self.background:
                self.read(self.background)
            self.say(arrived={"equipment_id": self.args.container})

    def go_on(self) -> None:
        """Sends what was counted since, if a pass is being measured and the lane takes it."""
        while self.measuring and self.told < len(self.slices) and self.to_lane.qsize() < WAITING:
            self.told += 1
            self.read(self.slices[self.told - 1], self.measuring, self.told)
        if self.left and self.told == len(self.slices):
            self.end_pass()

    def end_pass(self) -> None:
        if self.measuring:
            self.say(pass_ended=self.measuring)
        self.measuring = None

    def count(self, line: str) -> None:
        """Takes a line of input. The first empty one says that the container has arrived."""
        if not line.strip():
            if not self.arrived:
                self.arrived = True
                self.present()
            return
        at_ms, speed_permille, since = self.clock
        self.take(line, at_ms + round((time.monotonic() - since) * speed_permille))

    def hear(self, message: Any) -> dict[str, Any] | None:
        """Takes a message of the lane. Gives the order to the barrier, when that is it."""
        self.heard = time.monotonic()
        kind = message.WhichOneof("message")
        said = getattr(message, kind)
        if kind == "ping":
            self.say(pong={"nonce": said.nonce})
        elif kind == "welcome":
            print(json.dumps({"attached": self.address}), flush=True)
            self.welcome, self.unreachable = True, None
            self.present()
        elif kind == "detached":
            self.explain(f"{self.address}: {said.reason}")
        elif kind == "start_pass" and said.equipment_id == self.args.container:
            # A pass that broke off begins anew: what was counted is told again.
            self.measuring, self.told = {"inspection": said.inspection, "pass": getattr(said, "pass")}, 0
        elif kind == "stop_pass" and said.sample:
            self.end_pass()
        elif kind == "stop_pass":
            self.measuring = None
            self.present()
        elif kind == "refused":
            if not said.sequence and (not self.measuring or said.reason == "SIGNATURE_INVALID"):
                sys.exit(f"{said.reason}: {said.detail}")
            # A single reading: it costs certainty, not the pass.
            self.explain(f"{said.reason}: {said.detail}")
        elif kind == "pass_report":
            for refused in said.refused:
                self.explain(f"{refused.count} readings refused, {refused.reason}: {refused.detail}")
            for finding in said.findings:
                self.explain(f"{finding.code}: {finding.detail}")
        elif kind == "barrier":
            stands_here = self.arrived and said.equipment_id == self.args.container
            why = self.barrier.refusal(said.lane_epoch, said.entry, stands_here)
            if why is None:
                return {"barrier": "open" if said.open else "closed", "inspection": said.inspection, "samples": self.told}
            self.explain(f"the barrier does not move: {why}")
        return None

    def run(self, end: float) -> dict[str, Any] | None:
        """Goes on until the order to the barrier, which it gives; none if time is up."""
        while time.monotonic() < end:
            try:
                kind, item = self.events.get(timeout=0.5)
            except queue.Empty:
                kind, item = None, None
            if kind == "line":
                self.count(item)
            elif kind == "left":
                self.left = True
            elif kind == "lost":
                self.lost(item)
            elif kind == "lane" and (order := self.hear(item)):
                return order
            self.go_on()
            if time.monotonic() - self.heard > SILENCE:
                self.explain(f"{self.address} is silent")
                # Ends the stream, which is heard as lost.
                self.from_lane.cancel()
        return None


class Portal(Device):
    """A radiation portal. Counts before the container arrives add up to one background."""
    empty = (0.0, 0.0, 0.0)

    def take(self, line: str, at_ms: int) -> None:
        try:
            seconds, gamma, neutron = map(float, line.split())
        except ValueError:
            sys.exit(f"a line is seconds, gamma counts and neutron counts, not {line.strip()!r}")
        if self.arrived:
            self.slices.append(({"radiation": counts(seconds, gamma, neutron)}, at_ms))
        else:
            self.empty = self.empty[0] + seconds, self.empty[1] + gamma, self.empty[2] + neutron
            self.background = {"radiation_background": counts(*self.empty)}, at_ms


def counts(seconds: float, gamma: float, neutron: float) -> dict[str, Any]:
    """A RadiationSample."""
    length_us = round(seconds * 1e6)
    return {"real_time_us": length_us, "detectors": [
        {"name": kind, "kind": f"RADIATION_KIND_{kind.upper()}", "live_time_us": length_us, "counts": round(count)}
        for kind, count in (("gamma", gamma), ("neutron", neutron))]}


def nodes_and_clock(channel: grpc.Channel) -> tuple[list[str], int, int]:
    """The addresses of the nodes, the port's time in milliseconds, and its speed in thousandths."""
    try:
        status = Service(channel, "portcullis.v1.ClusterService").call("GetStatus", 5)
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.PERMISSION_DENIED:
            raise
        # A device's own certificate has no role that may read the status. A real port runs on UTC.
        print("no role to read the cluster's status: using this machine's clock and only --endpoint", file=sys.stderr)
        return [], time.time_ns() // 1_000_000, 1000
    return [node.address for node in status.nodes], status.port_time_ms, status.port_speed_permille


def key_in(file: str) -> Ed25519PrivateKey:
    """The key of the device."""
    try:
        with open(file, encoding="ascii") as seed:
            return Ed25519PrivateKey.from_private_bytes(bytes.fromhex(seed.read().strip()))
    except (OSError, ValueError) as error:
        sys.exit(f"--key {file}: {error}")


def home_of(error: grpc.RpcError | None) -> str | None:
    """The address of the node that runs the lane, if a device was refused for that."""
    status = rpc_status.from_call(error) if isinstance(error, grpc.Call) else None
    details: Iterable[Any] = status.details if status else ()
    for detail in details:
        info = ErrorInfo()
        if detail.Unpack(info) and info.reason == "LANE_ELSEWHERE":
            return str(info.metadata["address"])
    return None


def main(device: type[Device], description: str | None) -> int:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--endpoint", default="127.0.0.1:7401", help="host:port of any node")
    parser.add_argument("--identity", help="file with certificate and key, where the cluster wants one")
    parser.add_argument("--lane", type=int, required=True)
    parser.add_argument("--device", required=True, help="its id in the definition of the lane")
    parser.add_argument("--key", required=True, help="file with its Ed25519 seed, 64 hexadecimal digits")
    parser.add_argument("--container", required=True)
    parser.add_argument("--timeout", type=float, default=60, help="seconds")
    args = parser.parse_args()

    def measure(channel: grpc.Channel, end: float) -> int:
        order = device(channel, args).run(end)
        if order is None:
            print(f"no order to the barrier within {args.timeout:.0f} s", file=sys.stderr)
            return 3
        print(json.dumps(order), flush=True)
        return 0

    return with_node(args, measure)


if __name__ == "__main__":
    sys.exit(main(Portal, __doc__))

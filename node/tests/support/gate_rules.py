"""Feeds docs/gate.py the messages that a healthy cluster does not send on demand."""
import time

import terminal_pb2 as pb
from gate import MAX_AGE_S, Gate

STALE = "CLOSED NO_RECENT_HEARTBEAT"
gate = Gate()


def after(update: pb.WatchInstructionsResponse) -> str:
    gate.apply(update)
    return gate.decide("A")


def heartbeat(age_s: float = 0) -> pb.WatchInstructionsResponse:
    return pb.WatchInstructionsResponse(complete=True, heartbeat_at_ms=int((time.time() - age_s) * 1000))


release = pb.ContainerInstruction(equipment_id="A", action="ACTION_LEAVE")
snapshot = pb.WatchInstructionsResponse(reset=True, instructions=[release])
assert gate.decide("A") == STALE
assert after(snapshot) == STALE
assert after(pb.WatchInstructionsResponse(complete=True)) == STALE
assert after(heartbeat(MAX_AGE_S + 1)) == STALE, "delayed on its way"
assert after(heartbeat()) == "OPEN ACTION_LEAVE"
assert after(snapshot) == STALE, "a snapshot in mid-stream"
assert after(heartbeat()) == "OPEN ACTION_LEAVE"
by_sea = pb.ContainerInstruction(equipment_id="A", action="ACTION_LEAVE", way_out="WAY_OUT_SEA")
assert after(pb.WatchInstructionsResponse(instructions=[by_sea])) == "CLOSED WAY_OUT_SEA"
action_99 = pb.ContainerInstruction.FromString(b"\x0a\x01A\x10\x63")
assert after(pb.WatchInstructionsResponse(instructions=[action_99])) == "CLOSED ACTION_WAIT"
gate.apply(pb.WatchInstructionsResponse(reset=True))
assert after(heartbeat()) == "CLOSED ACTION_UNKNOWN_CONTAINER"

#!/usr/bin/env python3
"""Announces a container and follows its events until it has a conclusion or is released.

Needs no generated code: the messages come from the server's own descriptors (gRPC reflection).

    pip install grpcio grpcio-reflection && python3 client.py --endpoint 127.0.0.1:7401 --container MSKU1234565

A cluster with certificates wants to see one: --identity FILE, as `portcullis pki issue` makes it.

Prints one JSON object a line. Exits with 0 then, 1 if refused, 3 if time is up or nobody answers.
"""
from __future__ import annotations

import argparse
import json
import sys
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

try:
    import grpc
    from google.protobuf import descriptor_pool, message_factory
    from grpc_reflection.v1alpha import proto_reflection_descriptor_database
except ImportError as error:
    sys.exit(f"{error.name or error} is missing; install it with: pip install grpcio grpcio-reflection")


# What passes: the same may be asked again. Whether a write took effect is not known then.
PASSING = ("UNKNOWN", "DEADLINE_EXCEEDED", "CANCELLED", "UNAVAILABLE")


class Service:
    """A service whose methods are looked up by reflection."""
    def __init__(self, channel: grpc.Channel, name: str) -> None:
        self.channel = channel
        database = proto_reflection_descriptor_database.ProtoReflectionDescriptorDatabase(channel)
        self.pool = descriptor_pool.DescriptorPool(database)
        self.descriptor = self.pool.FindServiceByName(name)

    def message(self, name: str) -> Any:
        """The class of a message of the contract."""
        return message_factory.GetMessageClass(self.pool.FindMessageTypeByName(f"portcullis.v1.{name}"))

    def call(self, method: str, timeout: float, **fields: Any) -> Any:
        """Calls a method with the fields of its request; the answer is a message, or an iterator of them."""
        described = self.descriptor.methods_by_name[method]
        request = message_factory.GetMessageClass(described.input_type)(**fields)
        answer = message_factory.GetMessageClass(described.output_type)
        kind = self.channel.unary_stream if described.server_streaming else self.channel.unary_unary
        path = f"/{self.descriptor.full_name}/{method}"
        call = kind(path, type(request).SerializeToString, answer.FromString)
        return call(request, timeout=timeout)


def write(timeout: float, ask: Callable[[float], Any]) -> Any:
    """Asks until the answer is certain. Only the same request id and body may be sent again: then it counts once."""
    end = time.monotonic() + timeout
    while True:
        try:
            return ask(max(0.1, min(5, end - time.monotonic())))
        except grpc.RpcError as error:
            if error.code().name not in PASSING or time.monotonic() > end:
                raise
            time.sleep(0.2)


def connect(address: str, identity: str | None) -> grpc.Channel:
    """A channel to a node: encrypted and under the name in the certificate, if there is one."""
    if identity is None:
        return grpc.insecure_channel(address)
    # One file holds the key, its certificate and the authority; each reader takes from it what it needs.
    pem = Path(identity).read_bytes()
    return grpc.secure_channel(address, grpc.ssl_channel_credentials(pem, pem, pem))


def with_node(args: argparse.Namespace, work: Callable[[grpc.Channel, float], int]) -> int:
    """Gives the work a channel to the node, and when time is up. Says what went wrong, and gives the exit code."""
    end = time.monotonic() + args.timeout
    try:
        with connect(args.endpoint, args.identity) as channel:
            grpc.channel_ready_future(channel).result(timeout=min(10, args.timeout))
            return work(channel, end)
    except grpc.FutureTimeoutError:
        print(f"no node answers at {args.endpoint}; start one with: portcullis demo", file=sys.stderr)
        return 3
    except grpc.RpcError as error:
        print(f"{error.code().name}: {error.details()}", file=sys.stderr)
        return 3 if error.code().name in PASSING else 1


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--endpoint", default="127.0.0.1:7401", help="host:port of any node")
    parser.add_argument("--identity", help="file with certificate and key, where the cluster wants one")
    parser.add_argument("--container", default="MSKU1234565")
    parser.add_argument("--terminal", default="T1")
    parser.add_argument("--timeout", type=float, default=60, help="seconds")
    args = parser.parse_args()

    def announce_and_follow(channel: grpc.Channel, end: float) -> int:
        inspections = Service(channel, "portcullis.v1.InspectionService")
        context = {"source": "python-client", "request_id": str(uuid.uuid4()), "principal": "example"}
        goods = {"sequence": 1, "commodity_code": "180400", "description": "Cocoa butter", "gross_mass_g": 15_000_000}
        container = {"equipment_id": args.container, "terminal": args.terminal, "manifest": {"goods": [goods]}}
        answer = write(args.timeout, lambda left: inspections.call(
            "Announce", left, context=context, announcement=container))
        print(json.dumps({"announced": args.container, "inspection": answer.inspection}), flush=True)
        watch = inspections.call("Watch", end - time.monotonic(), from_entry=0, inspections=[answer.inspection])
        for item in watch:
            if not item.HasField("event"):
                continue
            event = {"entry": item.event.entry, "kind": item.event.kind, "resume_token": item.resume_token,
                     "detail": json.loads(item.event.detail_json)}
            print(json.dumps(event), flush=True)
            # A container that is released on documents gets no conclusion.
            if item.event.kind == "concluded" or item.event.may_leave:
                return 0
        return 3

    return with_node(args, announce_and_follow)


if __name__ == "__main__":
    sys.exit(main())

"""Generates a Connect client, and calls a node with its default codec and compression, then with JSON.

Usage: connect_client.py URL IDENTITY_FILE CA_FILE
"""

import importlib
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import Any

from connectrpc.code import Code
from connectrpc.codec import proto_json_codec
from connectrpc.errors import ConnectError
from pyqwest import SyncClient, SyncHTTPTransport

PROTO = Path(__file__).resolve().parents[3] / "proto"


def generate(directory: str) -> None:
    command = [sys.executable, "-m", "grpc_tools.protoc", f"-I{PROTO}"]
    for plugin in ("py", "connectrpc"):
        command += [f"--plugin={sysconfig.get_path('scripts')}/protoc-gen-{plugin}", f"--{plugin}_out={directory}"]
    subprocess.run([*command, *PROTO.glob("portcullis/v1/*.proto")], check=True)
    sys.path.insert(0, directory)


def exercise(url: str, container: str, **options: Any) -> None:
    service, messages, common, announcement = (
        importlib.import_module(f"portcullis.v1.{name}")
        for name in ("inspection_connect", "inspection_pb", "common_pb", "announcement_pb")
    )
    client = service.InspectionServiceClientSync(url, **options)
    request = messages.AnnounceRequest(
        context=common.RequestContext(source="tos-1", request_id=container, principal="tos-1"),
        announcement=announcement.Announcement(equipment_id=container, terminal="T1", manifest=announcement.Manifest()),
    )
    announced = client.announce(request)
    assert client.announce(request) == announced

    stream = client.watch(messages.WatchRequest(equipment_ids=[container], from_entry=0))
    event = next(response.item.value for response in stream if response.item.field == "event")
    assert (event.kind, event.entry) == ("announced", announced.applied.entry), event

    request.announcement.terminal = "T2"
    for call, code, reason in (
        (lambda: client.announce(request), Code.ALREADY_EXISTS, "REQUEST_ID_REUSED"),
        (lambda: next(client.watch(messages.WatchRequest(resume_token="x"))), Code.INVALID_ARGUMENT, "TOKEN_MALFORMED"),
    ):
        try:
            call()
        except ConnectError as error:
            assert error.code == code and reason in error.message and error.details, error
        else:
            sys.exit(f"expected {reason}")


def main() -> None:
    url = sys.argv[1]
    identity, authority = (Path(name).read_bytes() for name in sys.argv[2:])
    http = SyncClient(SyncHTTPTransport(tls_cert=identity, tls_key=identity, tls_ca_cert=authority))
    with tempfile.TemporaryDirectory() as directory:
        generate(directory)
        exercise(url, "MSKU1234565", http_client=http)
        exercise(url, "TGHU1234567", http_client=http, codec=proto_json_codec())


if __name__ == "__main__":
    main()

"""Sends the example webhook receiver the events of a cluster, of two restores of it, and of the clusters that come back."""

from __future__ import annotations

import contextlib
import io
import json
import runpy
import tempfile
import threading
from datetime import UTC, datetime
from http.client import HTTPConnection
from http.server import HTTPServer
from pathlib import Path
from typing import Any

from standardwebhooks import Webhook

RECEIVER = runpy.run_path(str(Path(__file__).parents[3] / "docs/webhook_receiver.py"))
SECRET = "whsec_" + "A" * 32


def deliver(directory: Path, cluster: str, entry: int, data: dict[str, Any]) -> tuple[int, Any]:
    """Starts a receiver on the directory's database for one delivery. Returns its status and what it printed."""
    kind = data.get("kind", "concluded")
    event_id, now = f"{cluster}-{entry}", datetime.now(UTC)
    event = {
        "specversion": "1.0",
        "id": event_id,
        "source": f"urn:portcullis:{cluster}",
        "type": f"portcullis.event.{kind}",
        "subject": data.get("equipmentId", "MSKU1234565"),
        "sequence": f"{'abc'.index(cluster):013}-{entry:020}",
        "data": data,
    }
    body = json.dumps(event)
    headers = {
        "webhook-id": event_id,
        "webhook-timestamp": str(int(now.timestamp())),
        "webhook-signature": Webhook(SECRET).sign(event_id, now, body),
    }
    (directory / "secret").write_text(SECRET)
    handler = RECEIVER["handler"](RECEIVER["Gate"](directory / "gate.db"), directory / "secret")
    with HTTPServer(("127.0.0.1", 0), handler) as server, contextlib.redirect_stdout(io.StringIO()) as printed:
        threading.Thread(target=server.handle_request, daemon=True).start()
        with contextlib.closing(HTTPConnection("127.0.0.1", server.server_port, timeout=30)) as connection:
            connection.request("POST", "/", body, headers)
            return connection.getresponse().status, json.loads(printed.getvalue())


def main() -> None:
    release, hold = {"mayLeave": True}, {"mayLeave": False}
    restored = {"kind": "restored", "restored": {"formerClusterId": "a", "formerSize": "10"}}
    ordinary = {"equipmentId": "CSQU3054383"}
    steps: list[tuple[str, int, dict[str, Any], int, str]] = [
        ("a", 9, release, 204, "release"),
        ("a", 10, hold, 204, "hold"),
        ("a", 12, {**ordinary, **hold, "kind": "announced"}, 204, "hold"),
        ("b", 10, restored, 204, "restored"),
        # The new cluster replays restored entries under their old source.
        ("a", 9, release, 204, "duplicate"),
        ("a", 10, hold, 410, "refused"),
        ("a", 11, release, 410, "refused"),
        ("c", 10, restored, 204, "restored"),
        ("b", 11, release, 410, "refused"),
        ("c", 11, {**release, "kind": "release_resumed"}, 204, "withheld"),
        ("c", 12, {**ordinary, **release}, 204, "release"),
    ]
    with tempfile.TemporaryDirectory() as directory:
        for cluster, entry, data, expected, effect in steps:
            status, line = deliver(Path(directory), cluster, entry, data)
            assert (status, line["effect"]) == (expected, effect), line
            assert line.get("lost_holds") == (["MSKU1234565"] if effect == "restored" else None), line
        gate = RECEIVER["Gate"](Path(directory) / "gate.db")
        stopped = "SELECT container FROM clearance WHERE NOT may_leave"
        assert gate.db.execute(stopped).fetchall() == [("MSKU1234565",)]
        assert gate.clear("MSKU1234565") and not gate.clear("CSQU3054383")
        assert not gate.db.execute(stopped).fetchall()


if __name__ == "__main__":
    main()

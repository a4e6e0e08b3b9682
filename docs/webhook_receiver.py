#!/usr/bin/env python3
"""Receives Portcullis webhooks, and records in SQLite which containers may leave.

    pip install standardwebhooks cloudevents
    python3 webhook_receiver.py --port 8099 --secret-file tos.secret --database gate.db

Listens on 127.0.0.1, with HTTPS if --certificate is given. Prints one JSON object a line: each authentic delivery and its effect.
"""
from __future__ import annotations

import argparse
import json
import sqlite3
import ssl
import sys
import threading
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

try:
    from cloudevents.core.base import BaseCloudEvent
    from cloudevents.core.bindings.http import HTTPMessage, from_structured_event
    from standardwebhooks import Webhook, WebhookVerificationError
except ImportError as error:
    sys.exit(f"{error.name or error} is missing; install it with: pip install standardwebhooks cloudevents")

BODY_MAX = 4 << 20
# These end a clearance without stopping the container.
ROUTINE = {"announced", "departed", "withdrawn", "visit_closed", "release_suspended"}
SCHEMA = """
CREATE TABLE IF NOT EXISTS seen (id TEXT PRIMARY KEY);
CREATE TABLE IF NOT EXISTS clearance (container TEXT PRIMARY KEY, may_leave INTEGER NOT NULL, sequence TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS restores (former TEXT PRIMARY KEY, size INTEGER NOT NULL, sequence TEXT NOT NULL);
-- Containers without a clearance that nobody has stopped.
CREATE TABLE IF NOT EXISTS waiting (container TEXT PRIMARY KEY);
-- Containers whose stop a restore has lost, with the new cluster's latest decision.
CREATE TABLE IF NOT EXISTS lost (container TEXT PRIMARY KEY, may_leave INTEGER NOT NULL);
"""


def entry_of(sequence: str) -> int:
    return int(sequence.split("-")[1])


class Gate:
    """The state that the events change."""

    def __init__(self, database: Path) -> None:
        self.lock = threading.Lock()
        self.db = sqlite3.connect(database, check_same_thread=False)
        self.db.executescript(SCHEMA)

    def take(self, event: BaseCloudEvent, body: Any) -> bool:
        """Records the id and the effect in one transaction, so that a retry cannot overtake a slow first attempt.

        Returns False if the event is refused.
        """
        with self.lock, self.db:
            line: dict[str, Any]
            if refused := self.is_from_former_cluster(event):
                line = {"effect": "refused"}
            elif not self.db.execute("INSERT OR IGNORE INTO seen VALUES (?)", [event.get_id()]).rowcount:
                line = {"effect": "duplicate"}
            elif event.get_type() == "portcullis.event.restored":
                line = {"effect": "restored", "lost_holds": self.restore(body["data"]["restored"], body["sequence"])}
            else:
                line = {"effect": self.apply(event)}
            print(json.dumps({**line, "event": body}), flush=True)
        return not refused

    def is_from_former_cluster(self, event: BaseCloudEvent) -> bool:
        """Of the events before the latest restore, the new cluster sends only those that were restored."""
        sequence = event.get_extension("sequence")
        if not self.db.execute("SELECT 1 FROM restores WHERE sequence > ?", [sequence]).fetchone():
            return False
        restored = "SELECT 1 FROM restores WHERE former = ? AND size > ?"
        return not self.db.execute(restored, [event.get_source(), entry_of(sequence)]).fetchone()

    def restore(self, details: dict[str, str], sequence: str) -> list[str]:
        """Records a restore, and returns the containers whose stop the new cluster has lost."""
        former, size = f"urn:portcullis:{details['formerClusterId']}", int(details["formerSize"])
        self.db.execute("REPLACE INTO restores VALUES (?, ?, ?)", [former, size, sequence])
        stopped = self.db.execute(
            "SELECT container, sequence FROM clearance WHERE NOT may_leave AND container NOT IN waiting ORDER BY container"
        )
        lost = [container for container, stop in stopped if entry_of(stop) >= size]
        self.db.executemany("REPLACE INTO lost VALUES (?, 0)", [[container] for container in lost])
        return lost

    def clear(self, container: str) -> bool:
        """Lets the new cluster decide about a container whose stop it had lost. Returns False for any other container."""
        with self.lock, self.db:
            for (may_leave,) in self.db.execute("SELECT may_leave FROM lost WHERE container = ?", [container]):
                self.db.execute("UPDATE clearance SET may_leave = ? WHERE container = ?", [may_leave, container])
            return self.db.execute("DELETE FROM lost WHERE container = ?", [container]).rowcount > 0

    def apply(self, event: BaseCloudEvent) -> str:
        data = event.get_data()
        if not isinstance(data, dict) or "mayLeave" not in data:
            return "none"
        container, may_leave, sequence = event.get_subject(), data["mayLeave"], event.get_extension("sequence")
        before = self.db.execute("SELECT may_leave, sequence FROM clearance WHERE container = ?", [container]).fetchone()
        could_leave, last_sequence = before or (True, "")
        # The sequence also protects a receiver that has lost ids, or that gets the events of a second webhook.
        if sequence <= last_sequence:
            return "outdated"
        if event.get_type().removeprefix("portcullis.event.") not in ROUTINE:
            self.db.execute("DELETE FROM waiting WHERE container = ?", [container])
        elif could_leave:
            self.db.execute("REPLACE INTO waiting VALUES (?)", [container])
        is_lost = self.db.execute("UPDATE lost SET may_leave = ? WHERE container = ?", [may_leave, container]).rowcount
        self.db.execute("REPLACE INTO clearance VALUES (?, ?, ?)", [container, may_leave and not is_lost, sequence])
        if not may_leave:
            return "hold"
        return "withheld" if is_lost else "release"


def handler(gate: Gate, secret_file: Path) -> type[BaseHTTPRequestHandler]:
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        timeout = 30

        def do_POST(self) -> None:
            length = self.headers.get("Content-Length", "")
            if not length.isdecimal() or int(length) > BODY_MAX:
                self.send_error(HTTPStatus.BAD_REQUEST)
                return
            body = self.rfile.read(int(length))
            headers = {name.lower(): value for name, value in self.headers.items()}
            try:
                # Read each time, so that a rotation needs no restart.
                parsed = Webhook(secret_file.read_text().strip()).verify(body, headers)
            except WebhookVerificationError as error:
                self.send_error(HTTPStatus.UNAUTHORIZED, explain=str(error))
                return
            if not gate.take(from_structured_event(HTTPMessage(headers, body)), parsed):
                # The sender suspends its webhook and raises an alarm.
                self.send_error(HTTPStatus.GONE, "a restored cluster has replaced the sender")
                return
            # Acknowledge only after the commit.
            self.send_response(HTTPStatus.NO_CONTENT)
            self.end_headers()

        def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
            """Only errors go to stderr."""

    return Handler


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--port", type=int, default=8099)
    mode = parser.add_mutually_exclusive_group(required=True)
    mode.add_argument("--secret-file", type=Path, help="the webhook's secret, whsec_...")
    mode.add_argument("--clear", nargs="+", metavar="CONTAINER", help="stop withholding these releases after a restore, and exit")
    parser.add_argument("--database", type=Path, default=Path("gate.db"))
    parser.add_argument("--certificate", type=Path, help="PEM file with the server's key and certificate chain")
    args = parser.parse_args()
    try:
        if args.clear:
            gate = Gate(args.database)
            unknown = [container for container in args.clear if not gate.clear(container)]
            sys.exit(f"{args.database} has no lost hold on {', '.join(unknown)}" if unknown else 0)
        Webhook(args.secret_file.read_text().strip())
        server = ThreadingHTTPServer(("127.0.0.1", args.port), handler(Gate(args.database), args.secret_file))
        if args.certificate:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(args.certificate)
            server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    except (OSError, ValueError, RuntimeError, sqlite3.Error) as error:
        sys.exit(f"cannot start: {error}")
    print(f"listening on 127.0.0.1:{server.server_port}", file=sys.stderr, flush=True)
    try:
        server.serve_forever()
    except KeyboardInterrupt:
        server.server_close()


if __name__ == "__main__":
    main()

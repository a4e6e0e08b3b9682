"""A demo that a browser script starts and stops itself."""

import json
import os
import re
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen
from uuid import uuid4

from reading_port import DEADLINE_S, eventually

# `Timeouts::Short` of timeouts.rs, so that a busy machine causes no election.
TIMEOUTS = {"HEARTBEAT_MS": "100", "ELECTION_MIN_MS": "400", "ELECTION_MAX_MS": "600"}


@dataclass
class Demo:
    program: str
    folder: Path
    base: str

    def run(self, *words: str) -> None:
        command = [self.program, *words, "--endpoint", self.base]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=DEADLINE_S, check=False)
        assert done.returncode == 0, done

    def read(self, method: str, **request: object) -> Any:
        """Calls `SERVICE/METHOD` with JSON over HTTP."""
        headers = {"Content-Type": "application/json"}
        call = Request(f"{self.base}/portcullis.v1.{method}", json.dumps(request).encode(), headers)
        try:
            with urlopen(call, timeout=DEADLINE_S) as response:
                return json.load(response)
        except HTTPError as error:
            raise AssertionError(f"{method} {request}: {error.read().decode()}") from error

    def write(self, method: str, **request: object) -> Any:
        return self.read(method, context={"source": "test", "requestId": uuid4().hex, "principal": "test"}, **request)

    def kill_node(self, node: str) -> None:
        config = str(self.folder / f"node-{node}" / "node.toml").encode()
        for command_line in Path("/proc").glob("[0-9]*/cmdline"):
            with suppress(OSError):
                if config in command_line.read_bytes().split(b"\0"):
                    return os.kill(int(command_line.parent.name), signal.SIGKILL)
        raise AssertionError(f"node {node} does not run")

    def now_ms(self) -> int:
        return int(self.read("ClusterService/GetStatus")["portTimeMs"])

    def events(self, *kinds: str) -> Iterator[Any]:
        """Follows the log from its start, until it has had no such event for `DEADLINE_S`."""
        deadline = time.monotonic() + DEADLINE_S
        with urlopen(f"{self.base}/events?fromEntry=0&kinds={','.join(kinds)}", timeout=DEADLINE_S) as stream:
            for line in stream:
                assert time.monotonic() < deadline, f"timed out: events of the kinds {kinds}"
                if line.startswith(b"data:") and "kind" in (event := json.loads(line[5:])):
                    deadline = time.monotonic() + DEADLINE_S
                    yield event


@contextmanager
def running_demo(program: str, options: str) -> Iterator[Demo]:
    with tempfile.TemporaryDirectory() as temporary:
        folder, log = Path(temporary, "demo"), Path(temporary, "log")
        command = [program, "demo", "--seed", "7", "--port", "0", "--dir", str(folder), *options.split()]
        settings = os.environ | {f"PORTCULLIS_RAFT__{key}": value for key, value in TIMEOUTS.items()}
        with log.open("w") as output:
            process = subprocess.Popen(command, stdout=output, stderr=output, env=settings, start_new_session=True)
        try:
            eventually("the demo starts", lambda: "in a browser" in log.read_text() or process.poll() is not None)
            address = re.search(r"open (\S+) in a browser", log.read_text())
            assert address, log.read_text()
            yield Demo(program, folder, address[1])
        finally:
            process.send_signal(signal.SIGINT)
            try:
                process.wait(30)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()

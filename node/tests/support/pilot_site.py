"""What surrounds a pilot's browsers: the installation, the scanner, the office's files and the terminal's system."""

import csv
import io
import json
import os
import select
import shutil
import signal
import socket
import ssl
import subprocess
import zipfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any
from xml.sax.saxutils import escape

from playwright.sync_api import FilePayload

ADMINISTRATOR = "ada"
TIMEOUT_S = 120
# A drill terminates one node, and expects its supervisor to restart it.
JOIN_AND_RESTART_ONCE = """export PORTCULLIS_SUPERVISED=1
"$0" node join "$1.token" --dir "$1"
"$0" node run --config "$1/node.toml"
"""
SCHEMAS = "http://schemas.openxmlformats.org"
# A developer's own endpoint and identity must not reach the commands.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("PORTCULLIS_")}


def csv_file(name: str, rows: list[list[str]]) -> FilePayload:
    """As a French or German Excel saves it."""
    text = io.StringIO()
    csv.writer(text, delimiter=";").writerows(rows)
    return {"name": f"{name}.csv", "mimeType": "text/csv", "buffer": text.getvalue().encode("utf-8-sig")}


def workbook(name: str, rows: list[list[str]]) -> FilePayload:
    main, references = f"{SCHEMAS}/spreadsheetml/2006/main", f"{SCHEMAS}/officeDocument/2006/relationships"

    def relationship(kind: str, target: str) -> str:
        link = f'<Relationship Id="r1" Type="{references}/{kind}" Target="{target}"/>'
        return f'<Relationships xmlns="{SCHEMAS}/package/2006/relationships">{link}</Relationships>'

    sheet = ""
    for line, row in enumerate(rows, 1):
        cells = (
            f'<c r="{chr(column)}{line}" t="inlineStr"><is><t>{escape(text)}</t></is></c>'
            for column, text in enumerate(row, ord("A"))
        )
        sheet += f'<row r="{line}">{"".join(cells)}</row>'
    sheets = '<sheets><sheet name="List" sheetId="1" r:id="r1"/></sheets>'
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("_rels/.rels", relationship("officeDocument", "xl/workbook.xml"))
        archive.writestr("xl/_rels/workbook.xml.rels", relationship("worksheet", "worksheets/sheet1.xml"))
        archive.writestr("xl/workbook.xml", f'<workbook xmlns="{main}" xmlns:r="{references}">{sheets}</workbook>')
        archive.writestr(
            "xl/worksheets/sheet1.xml", f'<worksheet xmlns="{main}"><sheetData>{sheet}</sheetData></worksheet>'
        )
    return {"name": f"{name}.xlsx", "mimeType": "application/octet-stream", "buffer": content.getvalue()}


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return int(free.getsockname()[1])


@dataclass
class Terminal:
    """A terminal's system, which uses the JSON API with its own certificate."""

    address: str
    tls: ssl.SSLContext

    def call(self, method: str, request: dict[str, Any]) -> Any:
        with closing(HTTPSConnection(self.address, context=self.tls, timeout=TIMEOUT_S)) as connection:
            headers = {"Content-Type": "application/json"}
            connection.request("POST", f"/portcullis.v1.InspectionService/{method}", json.dumps(request), headers)
            response = connection.getresponse()
            body = response.read()
        assert response.status == 200, f"{method}: {body!r}"
        return json.loads(body)

    def inspection(self, container: str) -> Any:
        return self.call("GetInspection", {"equipmentId": container, "consistency": "CONSISTENCY_QUORUM"})["inspection"]

    def may_leave(self, container: str) -> bool:
        return bool(self.inspection(container)["mayLeave"])


@dataclass
class Site:
    """An installation, and the summary that `setup` printed."""

    program: Path
    folder: Path
    summary: dict[str, str]

    @property
    def authority(self) -> Path:
        return Path(self.summary["authority"])

    def scan(self, container: str, image: Path, day: str) -> None:
        """Saves an image as the scanner does."""
        folder = Path(self.summary["scanner_folder"], day)
        folder.mkdir(exist_ok=True)
        shutil.copyfile(image, folder / f"{container}{image.suffix}")

    def run(self, *words: str) -> None:
        """Runs a command as root. Only week 4 needs any."""
        root = {"PORTCULLIS_ENDPOINT": self.summary["endpoint"], "PORTCULLIS_IDENTITY": self.summary["identity"]}
        command, environment = [str(self.program), *words], ENVIRONMENT | root
        done = subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{words}: {done.stderr}{done.stdout[-4000:]}"

    @contextmanager
    def added_node(self, number: int) -> Iterator[None]:
        addresses = ["--address", f"127.0.0.1:{free_port()}", "--join", self.summary["endpoint"]]
        self.run("pki", "invite", "--dir", str(self.authority.parent), str(number), *addresses)
        command = ["sh", "-c", JOIN_AND_RESTART_ONCE, str(self.program), f"node-{number}"]
        with (
            (self.folder / f"node-{number}.log").open("w") as log,
            subprocess.Popen(command, cwd=self.folder, env=ENVIRONMENT, stdout=log, stderr=log, process_group=0) as node,
        ):
            try:
                self.run("cluster", "wait", "--node", str(number), "--timeout", "1m")
                yield
            finally:
                os.killpg(node.pid, signal.SIGKILL)

    def connect_terminal(self) -> Terminal:
        self.run("pki", "issue", "--dir", str(self.authority.parent), "system", "tos-1")
        self.run("access", "grant", "system/tos-1", "system", "--terminal", "T1", "--reason", "week 4")
        tls = ssl.create_default_context(cafile=self.authority)
        tls.load_cert_chain(self.folder / "system-tos-1.pem")
        return Terminal(self.summary["console"].removeprefix("https://"), tls)


@contextmanager
def installed(program: Path, folder: Path, more_options: list[str]) -> Iterator[Site]:
    """Runs `setup` in the foreground. The services log to `setup.log` in the folder."""
    port = free_port()
    options = f"--address 127.0.0.1 --port {port} --time-zone Europe/Berlin --admin {ADMINISTRATOR}"
    command = [str(program), "setup", "--dir", "site", *options.split(), *more_options]
    log_path = folder / "setup.log"
    with (
        log_path.open("w") as log,
        subprocess.Popen(
            command, cwd=folder, env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log
        ) as setup,
    ):
        try:
            assert setup.stdout
            ready, _, _ = select.select([setup.stdout], [], [], TIMEOUT_S)
            summary = setup.stdout.readline() if ready else b""
            assert summary, f"setup printed no summary:\n{log_path.read_text()}"
            yield Site(program, folder, json.loads(summary))
        finally:
            setup.terminate()

"""HTTPS clients that trust one CA: a browser with a local account, and holders of certificates."""

import base64
import hmac
import json
import re
import ssl
import time
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlencode, urlsplit

from machines_hosts import PORT, Calendar, Machine

REQUEST_TIMEOUT_S = 15
TOTP_STEP_S = 30
PASSWORD = "seven gulls over quay 12"
# OpenSSL's X509_V_FLAG_NO_CHECK_TIME. This process has the real date, so `Client.request` checks the validity itself.
NO_CHECK_TIME = 0x200000


@dataclass
class Response:
    status: int
    text: str
    cookies: list[str]


class Client:
    def __init__(self, authority: Path, calendar: Calendar, identity: Path | None = None) -> None:
        self.calendar = calendar
        self.tls = ssl.create_default_context(cafile=authority)
        self.tls.verify_flags |= NO_CHECK_TIME
        if identity:
            self.tls.load_cert_chain(identity)

    def connect(self, machine: Machine) -> tuple[HTTPSConnection, float]:
        """Returns a verified connection, and the seconds until the machine's certificate expires."""
        connection = HTTPSConnection(machine.address, PORT, context=self.tls, timeout=REQUEST_TIMEOUT_S)
        connection.connect()
        certificate: Any = connection.sock.getpeercert()
        starts, ends = (ssl.cert_time_to_seconds(certificate[field]) for field in ("notBefore", "notAfter"))
        now = self.calendar.now()
        assert starts <= now <= ends, f"{machine.name} has a certificate that is not valid today: {certificate}"
        return connection, ends - now

    def request(self, machine: Machine, path: str, body: str | None, headers: dict[str, str]) -> Response:
        with closing(self.connect(machine)[0]) as connection:
            try:
                connection.request("GET" if body is None else "POST", path, body, headers)
                response = connection.getresponse()
                cookies = [cookie.split(";")[0] for cookie in response.headers.get_all("Set-Cookie", [])]
                return Response(response.status, response.read().decode(), cookies)
            except HTTPException as error:
                raise ConnectionError(f"{machine.name}: {path}: {error!r}") from error

    def attempt(self, machine: Machine, method: str, request: dict[str, Any]) -> Response:
        return self.request(machine, f"/portcullis.v1.{method}", json.dumps(request), {"Content-Type": "application/json"})

    def call(self, machine: Machine, method: str, request: dict[str, Any]) -> Any:
        response = self.attempt(machine, method, request)
        assert response.status == 200, f"{machine.name}: {method} {request}: {response.status} {response.text}"
        return json.loads(response.text)


class Browser:
    """The browser and the authenticator app of one person."""

    def __init__(self, client: Client, name: str) -> None:
        self.client, self.name = client, name
        self.totp_key = ""
        self.spent_step = 0
        self.cookies: list[str] = []

    def open(self, machine: Machine, path: str, form: dict[str, str] | None = None) -> Response:
        headers = {"User-Agent": "Mozilla/5.0", "Sec-Fetch-Site": "same-origin", "Cookie": "; ".join(self.cookies)}
        if form:
            headers |= {"Content-Type": "application/x-www-form-urlencoded", "Origin": f"https://{machine.address}:{PORT}"}
        return self.client.request(machine, path, urlencode(form) if form else None, headers)

    def submit(self, machine: Machine, path: str, form: dict[str, str]) -> None:
        self.cookies = []
        response = self.open(machine, path, {"name": self.name, **form})
        text = re.sub("<[^>]*>", " ", response.text)
        assert response.status < 400 and response.cookies, f"{machine.name}: {path}: {response.status} {text}"
        self.cookies = response.cookies

    def seconds_until_next_code(self) -> float:
        """Each code works once, and a node accepts the next step's code early."""
        return max(0, self.spent_step * TOTP_STEP_S - self.client.calendar.now())

    def next_code(self) -> str:
        """RFC 6238 with SHA-1 and six digits."""
        time.sleep(self.seconds_until_next_code())
        self.spent_step = max(self.spent_step + 1, int(self.client.calendar.now()) // TOTP_STEP_S)
        digest = hmac.digest(base64.b32decode(self.totp_key), self.spent_step.to_bytes(8, "big"), "sha1")
        offset = digest[-1] & 0xF
        return f"{(int.from_bytes(digest[offset : offset + 4], 'big') & 0x7FFF_FFFF) % 1_000_000:06}"

    def enrol(self, machine: Machine, link: str) -> None:
        url = urlsplit(link)
        page = self.open(machine, f"{url.path}?{url.query}").text
        (self.totp_key,) = re.findall(r'name="key" value="(\w+)"', page)
        form = {"invitation": parse_qs(url.query)["invitation"][0], "key": self.totp_key, "new-code": self.next_code()}
        self.submit(machine, url.path, form | {"new-password": PASSWORD, "repeated": PASSWORD})

    def is_logged_in(self, machine: Machine) -> bool:
        response = self.open(machine, "/me")
        return response.status == 200 and f">{self.name}<" in response.text and 'action="/logout"' in response.text

    def check_account(self, machine: Machine) -> None:
        """Logs in with password and code. While the next code is not due, a session that still works will do."""
        if not self.seconds_until_next_code() or not self.is_logged_in(machine):
            self.submit(machine, "/login/password", {"password": PASSWORD, "code": self.next_code()})

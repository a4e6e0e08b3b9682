"""Collects the private keys of an office's machines, and searches for them where they must not be."""

import base64
import gzip
import re
from collections.abc import Iterable
from pathlib import Path

PEM_KEY = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY-----(.*?)-----END", re.DOTALL)
# The DER before the 32 secret bytes of a P-256 or an Ed25519 key. The remaining bytes of such a key are public.
DER_SECRET = re.compile(rb"(?:\x02\x01\x01\x04\x20|\x04\x22\x04\x20)(.{32})", re.DOTALL)
# The end of a secret is searched for, because no line break of a PEM file divides it.
TAIL_BYTES = 14


def encodings(secret: bytes) -> list[bytes]:
    """Returns the end of a secret as it is, in hexadecimal, and in base64 at each of the three alignments."""
    tail = secret[-TAIL_BYTES:]
    return [tail, tail.hex().encode(), *(base64.b64encode(tail[shift : shift + 12]) for shift in range(3))]


def files_below(path: Path) -> list[Path]:
    return [path] if path.is_file() else sorted(file for file in path.rglob("*") if file.is_file())


def read_unpacked(file: Path) -> bytes:
    """A debug bundle and a backup's state are gzipped."""
    content = file.read_bytes()
    return gzip.decompress(content) if content.startswith(b"\x1f\x8b\x08") else content


class Secrets:
    def __init__(self) -> None:
        self.names: dict[bytes, str] = {}
        # Finds a PEM key that was never collected, too.
        self.add("a PEM key", b"PRIVATE KEY-----")

    def add(self, name: str, secret: bytes) -> None:
        for encoded in encodings(secret):
            self.names.setdefault(encoded, name)

    def add_recovery_key(self, key: str) -> None:
        """The key is written as groups of hexadecimal digits, and ends with a checksum."""
        digits = key.replace("-", "")
        for form in (key.encode(), digits.encode(), bytes.fromhex(digits)[:TAIL_BYTES]):
            self.add("the recovery key", form)

    def collect(self, site: Path) -> None:
        """Adds the keys that a machine has now: those of the CA and the certificates, and the gateway's signing key."""
        for file in [*site.glob("config/**/*.pem"), *site.glob("config/**/*.key"), *site.glob("gateway/*.key")]:
            name, content = file.name, file.read_bytes()
            for body in PEM_KEY.findall(content):
                secret = DER_SECRET.search(base64.b64decode(body))
                assert secret, f"{file} has a kind of key that this test cannot search for"
                self.add(name, secret[1])
            if name == "gateway.key":
                self.add(name, content.strip())
                self.add(name, bytes.fromhex(content.decode()))

    def found_in(self, content: bytes) -> set[str]:
        # Most of a Raft segment is preallocated.
        content = content.rstrip(b"\0")
        return {name for encoded, name in self.names.items() if encoded in content}

    def found_below(self, path: Path) -> dict[Path, set[str]]:
        found = {}
        for file in files_below(path):
            try:
                found[file] = self.found_in(read_unpacked(file))
            except (FileNotFoundError, EOFError):
                # A running service has just replaced the file, or is still writing it.
                continue
        assert found, f"{path} has no files to search"
        return {file: names for file, names in found.items() if names}

    def names_below(self, path: Path) -> set[str]:
        return {name for names in self.found_below(path).values() for name in names}

    def assert_absent(self, paths: Iterable[Path]) -> None:
        for path in paths:
            found = self.found_below(path)
            assert not found, f"secrets are readable: {found}"

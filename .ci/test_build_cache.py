"""The cache of compiled third-party crates. .ci/run runs these tests."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

THIRD_PARTY = [".fingerprint/sled-1/lib-sled", "build/libc-1/output", "deps/libsled-1.rlib"]
OWN = [".fingerprint/portcullis-domain-1/lib", "build/portcullis-proto-1/output", "deps/libportcullis_domain-1.rlib"]
MODIFIED_NS = 1_700_000_000_123_456_789


class BuildCache(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in THIRD_PARTY + OWN:
            file = self.root / "built" / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.touch()
            os.utime(file, ns=(MODIFIED_NS, MODIFIED_NS))

    def cache(self, action, directory):
        command = [Path(__file__).with_name("build-cache"), action, self.root / directory]
        environment = os.environ | {"XDG_CACHE_HOME": str(self.root / "cache")}
        return subprocess.run(command, env=environment, capture_output=True, check=False).returncode

    def restored(self):
        self.assertEqual(self.cache("restore", "new"), 0)
        files = (file for file in (self.root / "new").rglob("*") if file.is_file())
        return {str(file.relative_to(self.root / "new")): file.stat().st_mtime_ns for file in files}

    def test_only_third_party_crates_are_restored_with_their_exact_times(self):
        self.cache("save", "built")
        self.assertEqual(self.restored(), dict.fromkeys(THIRD_PARTY, MODIFIED_NS))

    def test_a_new_machine_restores_nothing(self):
        self.assertEqual(self.restored(), {})

    def test_an_existing_build_is_left_alone(self):
        self.cache("save", "built")
        (self.root / "new").mkdir()
        self.assertEqual(self.restored(), {})

    def test_a_failed_save_is_never_restored(self):
        (self.root / "built/deps").rename(self.root / "elsewhere")
        self.assertNotEqual(self.cache("save", "built"), 0)
        self.assertEqual(self.restored(), {})

"""Starts Debian's Chromium or Firefox with a private CA trusted, as on an office's computers. Needs `certutil`."""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from browser import keep_priority
from playwright.sync_api import Browser, Playwright

# Keeps Firefox's own services off the network. IP addresses and `localhost` need no DNS.
FIREFOX_PREFERENCES: dict[str, str | float | bool] = {"network.dns.disabled": True, "network.proxy.type": 0}


def trust(database: Path, authority: Path) -> None:
    """Creates an NSS database that trusts a CA for websites."""
    database.mkdir(parents=True)
    for arguments in (["-N", "--empty-password"], ["-A", "-n", "portcullis", "-t", "C,,", "-i", str(authority)]):
        subprocess.run(["certutil", "-d", f"sql:{database}", *arguments], check=True)


@contextmanager
def launch(
    playwright: Playwright, program: str, authority: Path, preferences: dict[str, bool] | None = None
) -> Iterator[Browser]:
    """The name of `program` tells which browser it is. `preferences` are those of Firefox's `about:config`."""
    keep_priority()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home:
        environment: dict[str, str | float | bool] = {**os.environ, "HOME": home}
        if "firefox" not in Path(program).name:
            assert not preferences, "only Firefox has preferences"
            trust(Path(home, ".pki/nssdb"), authority)
            with closing(playwright.chromium.launch(executable_path=program, env=environment)) as browser:
                yield browser
            return
        trust(Path(home, "profile"), authority)
        # This channel speaks WebDriver BiDi, so it needs no patched Firefox.
        context = playwright.firefox.launch_persistent_context(
            Path(home, "profile"),
            channel="moz-firefox",
            executable_path=program,
            env=environment,
            firefox_user_prefs={**FIREFOX_PREFERENCES, **(preferences or {})},
        )
        with closing(context):
            assert context.browser
            yield context.browser

"""Plays docs/pilot.md in a browser, with one administrator and two officers. A failed run keeps its directory."""

import argparse
import shutil
import sys
import tempfile
import time
import traceback
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import catalogue
import pilot_orders
from browser_launch import launch
from pilot_screenshots import Screenshots
from pilot_site import ADMINISTRATOR, Site, installed
from pilot_steps import LISTS, STEPS, Office, choose_scans
from pilot_user import TIMEOUT_S, Account, User
from playwright.sync_api import Error, Playwright, expect, sync_playwright

# The options of `setup`, and the steps.
STORIES = {"month": ([], STEPS), "listed": (["--scan", "listed", "--office", "Douane de Port-Exemple"], pilot_orders.STEPS)}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    scans = Path(__file__).resolve().parents[3] / "../shared/data/scans"
    chromium = shutil.which("chromium-headless-shell") or shutil.which("chromium")
    parser.add_argument("binary", type=Path, help="the portcullis executable")
    parser.add_argument("--story", choices=STORIES, default="month", help="listed: an office that scans one in ten")
    parser.add_argument("--language", choices=LISTS, default="en", help="of the console and the lists, for the month")
    parser.add_argument("--scans", type=Path, default=scans, help="directory of real scans, with labels.csv")
    parser.add_argument("--chromium", default=chromium, required=not chromium, help="path of Chromium")
    parser.add_argument("--firefox", default=shutil.which("firefox-esr"), help="path of Firefox")
    parser.add_argument("--screenshots", type=Path, metavar="DIR", help="save every page, and check its width")
    parser.add_argument("--keep-going", action="store_true", help="run the remaining steps after a failure")
    return parser.parse_args()


@contextmanager
def reporting_failure(folder: Path) -> Iterator[None]:
    """Shows the page that was last used, while its browser is still open."""
    try:
        yield
    except BaseException:
        user, User.last_active = User.last_active, None
        if user:
            file = folder / f"failure-{time.strftime('%H%M%S')}.png"
            print(f"{user.account.name} is at {user.page.url}", file=sys.stderr)
            with suppress(Error):
                print(user.page.inner_text("body"), file=sys.stderr)
                user.page.screenshot(path=file, full_page=True)
                print(f"Screenshot: {file}", file=sys.stderr)
        raise


def assert_untrusted_without_the_ca(playwright: Playwright, chromium: str, console: str) -> None:
    with closing(playwright.chromium.launch(executable_path=chromium)) as browser:
        try:
            browser.new_page().goto(console)
        except Error as error:
            assert "ERR_CERT_AUTHORITY_INVALID" in error.message, error
        else:
            raise AssertionError("the browser does not verify certificates")


def play(playwright: Playwright, site: Site, arguments: argparse.Namespace) -> list[str]:
    """Returns the failures."""
    console, failures = site.summary["console"], []
    screenshots = Screenshots(arguments.screenshots) if arguments.screenshots else None

    @contextmanager
    def second_browser(account: Account) -> Iterator[User]:
        program = arguments.firefox or arguments.chromium
        with launch(playwright, program, site.authority) as second, reporting_failure(site.folder):
            yield User.open(second, console, account, None)

    with launch(playwright, arguments.chromium, site.authority) as browser:
        assert_untrusted_without_the_ca(playwright, arguments.chromium, console)
        names = [ADMINISTRATOR, "sara", "ben"]
        admin, senior, officer = (User.open(browser, console, Account(name), screenshots) for name in names)
        office = Office(site, admin, senior, officer, second_browser, *choose_scans(arguments.scans), arguments.scans.parent)
        started = time.monotonic()
        for step in STORIES[arguments.story][1]:
            print(f"{time.monotonic() - started:4.0f} s  {step.__name__}", flush=True)
            if screenshots:
                screenshots.step = step.__name__
            try:
                with reporting_failure(site.folder):
                    step(office)
            except (AssertionError, Error):
                traceback.print_exc()
                failures.append(f"failed: {step.__name__}")
                if not arguments.keep_going:
                    break
    return failures + [f"too wide: {file}" for file in (screenshots.too_wide if screenshots else [])]


def main() -> None:
    arguments = parse_arguments()
    catalogue.language = arguments.language
    if not (arguments.scans / "labels.csv").is_file():
        print(f"SKIPPED: the pilot needs real scans, and {arguments.scans} has no labels.csv")
        return
    if not arguments.firefox:
        print("SKIPPED: login and reading in Firefox, which is not installed; Chromium stands in")
    expect.set_options(timeout=1000 * TIMEOUT_S / 3)
    folder = Path(tempfile.mkdtemp(prefix="pilot-"))
    print(f"The installation and setup.log are in {folder}", flush=True)
    options = STORIES[arguments.story][0]
    with installed(arguments.binary.resolve(), folder, options) as site, sync_playwright() as playwright:
        failures = play(playwright, site, arguments)
    if failures:
        log = (folder / "setup.log").read_text().splitlines()
        sys.exit("\n".join(["The end of setup.log:", *log[-20:], *failures]))
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()

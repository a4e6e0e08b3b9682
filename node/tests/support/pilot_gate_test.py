"""Tries to get a reason or a stale "go" from the gate page. Usage: CHROMIUM PORTCULLIS [SCREENSHOT_DIR]"""

import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from browser import MARKUP, PHONE
from browser_launch import launch
from pilot_gate import let_out, look_up, press, print_slip, scan_slip, shown_signal
from pilot_site import ADMINISTRATOR, Site, installed
from pilot_user import TIMEOUT_S, Account, User
from playwright.sync_api import Browser, expect, sync_playwright

RETURNING, HELD, PLAIN, UNLISTED, WANTED = "MSKU1234565", "TEMU3412100", "CSQU3054383", "ZLXU8782101", "SIMU0000002"
OFFICE = "Bureau des douanes de Lomé-Port"
GO, POLL = "[data-signal=go]", "**/live/gate?*"


@dataclass
class Gate:
    site: Site
    browser: Browser
    officer: User
    guard: User
    pictures: Path

    def release(self, number: str) -> None:
        """The office scans only listed containers, so a manifest releases this one."""
        self.site.run("announce", "--equipment", number, "--goods", "steel coils", "--terminal", "T1")
        self.guard.visit(f"/gate?container={number}")
        expect(self.guard.page.locator(GO)).to_be_visible()

    def hold(self, number: str) -> None:
        self.officer.navigate("/targeting")
        self.officer.submit("Place hold", {"container": number, "reason": "informant"})

    def shows(self, picture: str, text: str) -> None:
        self.guard.sees("main", text)
        self.guard.check()
        assert not any(word in self.guard.page.content() for word in ("informant", "hold", "steel"))
        self.guard.page.screenshot(path=self.pictures / f"gate-{picture}.png")


def open_gate(site: Site, browser: Browser, pictures: Path) -> Gate:
    console = site.summary["console"]
    admin, guard = (User.open(browser, console, Account(name), None) for name in (ADMINISTRATOR, "gus"))
    admin.enrol(site.summary["url"])
    admin.navigate("/people")
    admin.page.check("#invite [name=job][value=guard]")
    admin.submit("Create invitation", {"name": "gus", "terminal": "T1"})
    guard.enrol(admin.page.input_value("#invitation"))
    guard.width = PHONE
    expect(guard.page.locator("h1")).to_have_text(f"Gate T1 {OFFICE}")
    return Gate(site, browser, admin, guard, pictures)


def an_observing_office_stops_only_holds_and_typing_errors(gate: Gate) -> None:
    page = gate.guard.page
    assert look_up(page, UNLISTED) == "observing"
    gate.shows("observing", "not listed")
    assert press(page, "Record exit") == "recorded"
    gate.site.run("announce", "--equipment", PLAIN, "--terminal", "T1")
    assert let_out(page, PLAIN) == "observing"
    assert look_up(page, PLAIN) == "stop"
    gate.hold(WANTED)
    assert look_up(page, WANTED) == "stop"
    assert look_up(page, "msku 123456 6") == "stop"
    gate.shows("mistyped", "check digit is wrong")
    assert look_up(page, MARKUP) == "stop"
    gate.officer.navigate("/pilot")
    gate.officer.follow("Switch lane 1 to enforcement")
    gate.officer.submit("Switch lane 1 to enforcement", {"reason": "week 4"})
    assert look_up(page, UNLISTED) == "stop"


def a_go_vanishes_unless_it_is_confirmed(gate: Gate) -> None:
    page, go = gate.guard.page, gate.guard.page.locator(GO)
    gate.release(HELD)
    assert look_up(page, " temu 341210-0 ") == "go"
    gate.shows("go", "Released by customs")
    page.context.set_offline(True)
    expect(go).to_be_hidden()
    gate.shows("offline", "No current answer")
    page.context.set_offline(False)
    expect(go).to_be_visible()

    page.evaluate("() => { window.fetch = () => new Promise(() => {}); }")
    expect(go).to_be_hidden()
    page.reload()
    # Hidden in the same task, so that neither a waking phone nor the back-forward cache can show it.
    for event in ("visibilitychange", "pagehide"):
        expect(go).to_be_visible()
        assert not go.evaluate("(go, name) => dispatchEvent(new Event(name)) && go.checkVisibility()", event)
    page.evaluate("dispatchEvent(new Event('pageshow'))")
    expect(go).to_be_visible()
    # A sleep without any event: only the wall clock advances.
    assert not go.evaluate("""async (go) => {
        const now = Date.now;
        [Date.now, window.fetch] = [() => now() + 60000, () => new Promise(() => {})];
        await new Promise((resolve) => setTimeout(resolve, 300));
        return go.checkVisibility();
    }""")
    assert look_up(page, HELD) == "go"
    page.get_by_label("Container number").fill("M")
    assert not go.is_visible()


def a_hold_reaches_open_pages_and_refuses_the_exit(gate: Gate) -> None:
    page, stale = gate.guard.page, gate.guard.page.context.new_page()
    assert look_up(page, HELD) == scan_slip(stale, page.url) == "go"
    stale.route(POLL, lambda route: route.abort())
    expect(stale.locator(GO)).to_be_hidden()
    gate.hold(HELD)
    gate.shows("stop", "STOP")
    assert press(stale, "Record exit") == "stop"
    expect(stale.locator("main")).to_contain_text("was not recorded")
    stale.close()
    gate.officer.navigate("/alarms")
    expect(gate.officer.page.locator("main")).not_to_contain_text(HELD)
    gate.guard.unfold("It has left anyway")
    assert press(page, "Report the exit to customs") == "stop"
    gate.officer.waits_for("/alarms", "main", HELD)


def a_slip_survives_the_login_and_serves_one_exit(gate: Gate) -> None:
    guard, officer, page = gate.guard, gate.officer, gate.guard.page
    gate.release(RETURNING)
    case = f"/case/{page.input_value('[name=visit]')}"
    for file, name in (("longest.pdf", f"{MARKUP} ".ljust(120, "W")), ("slip.pdf", OFFICE)):
        officer.navigate("/people")
        officer.submit("Save name", {"office": name})
        officer.visit(case)
        address = print_slip(officer.page, gate.pictures / file)
        text = subprocess.check_output(["pdftotext", gate.pictures / file, "-"], text=True)
        assert name[: len(MARKUP)] in text and "Released by customs" in text and "steel" not in text, text
    guard.press("Log out")
    page.goto(address)
    guard.submit("Log in", {"name": "gus", "password": guard.account.password, "code": guard.account.code()})
    assert (page.url, shown_signal(page)) == (address, "go")
    assert press(page, "Record exit") == "recorded"
    gate.shows("recorded", "Exit recorded")
    page.reload()
    assert shown_signal(page) == "stop"
    page.go_back()
    assert shown_signal(page) == scan_slip(page, address) == "stop"
    guard.sees("main", "already left")
    gate.release(RETURNING)
    assert scan_slip(page, address) == "stop"
    guard.sees("main", "another visit")


def without_javascript_only_the_exit_confirms(gate: Gate) -> None:
    session = gate.guard.page.context.storage_state()
    page = gate.browser.new_page(java_script_enabled=False, storage_state=session)
    page.set_viewport_size({"width": PHONE, "height": 700})
    page.goto(f"{gate.guard.base}/gate?container={RETURNING}")
    expect(page.locator("noscript p")).to_be_visible()
    assert not page.locator(GO).is_visible()
    page.screenshot(path=gate.pictures / "gate-no-script.png")
    assert press(page, "Record exit") == "recorded"


def main(chromium: str, program: str, pictures: str = "") -> None:
    expect.set_options(timeout=1000 * TIMEOUT_S)
    options = ["--scan", "listed", "--role", "clerk,senior-officer", "--office", OFFICE]
    with (
        tempfile.TemporaryDirectory() as folder,
        installed(Path(program).resolve(), Path(folder), options) as site,
        sync_playwright() as playwright,
        launch(playwright, chromium, site.authority) as browser,
    ):
        gate = open_gate(site, browser, Path(pictures or folder))
        an_observing_office_stops_only_holds_and_typing_errors(gate)
        a_go_vanishes_unless_it_is_confirmed(gate)
        a_hold_reaches_open_pages_and_refuses_the_exit(gate)
        a_slip_survives_the_login_and_serves_one_exit(gate)
        without_javascript_only_the_exit_confirms(gate)


if __name__ == "__main__":
    main(*sys.argv[1:])

"""A guard's steps on the gate page, and the printed slip. Needs `pdftoppm` and `zbarimg`."""

import subprocess
from pathlib import Path
from urllib.parse import urljoin

from browser import PHONE
from playwright.sync_api import Page, expect


def shown_signal(guard: Page) -> str:
    """Waits for "go", "stop", "observing" or "recorded"."""
    signal = guard.locator("[data-signal]:not([data-signal=unconfirmed]):visible").get_attribute("data-signal")
    assert signal
    assert guard.evaluate("document.documentElement.scrollWidth") <= PHONE, f"{guard.url} is too wide"
    expect(guard.locator("#injected")).to_have_count(0)
    return signal


def press(guard: Page, button: str) -> str:
    with guard.expect_navigation():
        guard.get_by_role("button", name=button).click()
    return shown_signal(guard)


def open_on_phone(guard: Page, url: str) -> None:
    guard.set_viewport_size({"width": PHONE, "height": 700})
    guard.goto(url)


def look_up(guard: Page, number: str) -> str:
    open_on_phone(guard, urljoin(guard.url, "/gate"))
    guard.get_by_label("Container number").fill(number)
    return press(guard, "Look up")


def let_out(guard: Page, number: str) -> str:
    """Records the exit, and returns the signal that was shown before."""
    signal = look_up(guard, number)
    assert signal != "stop" and press(guard, "Record exit") == "recorded", guard.inner_text("main")
    return signal


def print_slip(officer: Page, pdf: Path) -> str:
    """Prints the slip of the open case on one page, and returns the address in its QR code."""
    with officer.expect_navigation():
        officer.get_by_role("link", name="Slip", exact=True).click()
    expect(officer.locator("#injected")).to_have_count(0)
    officer.pdf(path=pdf, format="A4")
    subprocess.run(["pdftoppm", "-png", "-r", "100", pdf, pdf.with_suffix("")], check=True)
    pages = list(pdf.parent.glob(f"{pdf.stem}-*.png"))
    assert len(pages) == 1, pages
    officer.go_back()
    return subprocess.check_output(["zbarimg", "--quiet", "--raw", "--nodbus", pages[0]], text=True).strip()


def scan_slip(guard: Page, url: str) -> str:
    open_on_phone(guard, url)
    return shown_signal(guard)

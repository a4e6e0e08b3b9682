"""An officer's browser, and the checks that every page of the web console must pass."""

import ctypes
import re
import sys
from dataclasses import dataclass

from axe_playwright_python.sync_playwright import Axe  # type: ignore[import-untyped]
from catalogue import like, say
from playwright.sync_api import Browser, Locator, Page, Response, expect

PR_CAPBSET_DROP, CAP_SYS_NICE = 24, 23
PHONE, DESKTOP = 390, 1280
# Typed into every free-text field. If a page took it for markup, it would have an element with this id.
MARKUP = '<b id="injected">=1+1</b>'
# The hash of `body {}`, which Playwright inserts for a screenshot. Firefox reports the blocked style as a page error.
SCREENSHOT_STYLE = "sha256-YjaKGiklmzC6wjXA513HAMmzus8VE61XCOT+SmwNZWA="
# The views that share an entry of the top bar.
SECTIONS = [
    ["/today", "/reports", "/pilot"],
    ["/queue", "/examinations"],
    ["/uploads", "/vessels", "/gate"],
    ["/people", "/equipment", "/policies", "/cluster", "/log", "/first-steps"],
]


def keep_priority() -> None:
    """Started by root, Chromium raises its own priority, and starves the nodes of every test on a small machine."""
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(PR_CAPBSET_DROP, CAP_SYS_NICE, 0, 0, 0)


@dataclass
class Officer:
    """One person's tab on one node."""

    page: Page
    base: str
    width: int

    @classmethod
    def arrive(cls, browser: Browser, base: str, width: int, scripts: bool = True) -> "Officer":
        context = browser.new_context(viewport={"width": width, "height": 800}, java_script_enabled=scripts)
        page = context.new_page()
        page.on("pageerror", lambda error: None if SCREENSHOT_STYLE in str(error) else sys.exit(f"{page.url}: {error}"))
        return cls(page, base, width)

    def assert_available(self, answer: Response | None) -> None:
        """A form may be refused, but an outage fails the test."""
        assert not answer or answer.status != 503, f"{self.page.url}: {self.page.inner_text('body')}"

    def visit(self, path: str) -> None:
        """Fails with what is shown instead of the page."""
        answer = self.page.goto(self.base + path)
        assert answer and answer.ok and self.page.url == self.base + path, f"{path}: {self.page.inner_text('body')}"

    def press(self, name: str, within: Locator | None = None) -> None:
        """Presses a button that submits a form, and waits for the next page."""
        with self.page.expect_navigation() as navigation:
            (within or self.page).get_by_role("button", name=name, exact=True).click()
        self.assert_available(navigation.value)

    def log_in(self, path: str) -> None:
        self.visit(path)
        self.press("Log in")
        self.sees("header.bar", "Log out")

    def navigate(self, path: str) -> None:
        """Opens a view by links alone: from the top bar or its menu, a section's tabs, or the footer."""
        link = self.page.locator(f":is(header.bar nav, .section-tabs, .foot) a[href='{path}']")
        if link.count() == 0:
            section = next(paths for paths in SECTIONS if path in paths)
            self.click_link(self.page.locator(", ".join(f"header.bar nav a[href='{one}']" for one in section)))
        self.click_link(link)

    def click_link(self, links: Locator) -> None:
        visible = links.locator("visible=true")
        if visible.count() == 0:
            self.page.click("header.bar .menu summary")
        with self.page.expect_navigation() as navigation:
            visible.first.click()
        self.assert_available(navigation.value)

    def sees(self, selector: str, text: str | re.Pattern[str]) -> None:
        expect(self.page.locator(selector).first).to_contain_text(text)

    def check(self) -> None:
        """The page is accessible, fits the screen, and shows typed markup as text."""
        page = self.page
        found = Axe().run(page)
        serious = [one for one in found.response["violations"] if one["impact"] in ("serious", "critical")]
        assert not serious, f"{page.url}: {found.generate_report()}"
        assert page.evaluate("document.documentElement.scrollWidth") <= self.width, f"{page.url} is too wide"
        assert page.locator("#injected").count() == 0, page.url

    def sign(self, decision: str, reason: str) -> None:
        """Fills in the decision form and signs it, by keyboard from the submit button on."""
        panel = self.page.locator("#decide")
        if panel.locator("#further:not([open])").count() > 0:
            panel.get_by_text(say("further-actions")).click()
        panel.get_by_role("radio", name=decision).check()
        panel.locator("[name=code]").select_option(label=reason)
        panel.locator("[name=reason]").fill(MARKUP)
        panel.get_by_role("button", name=say("check-and-sign")).press("Enter")
        with self.page.expect_navigation() as navigation:
            self.page.get_by_role("button", name=say("sign"), exact=True).press("Enter")
        self.assert_available(navigation.value)
        self.sees("main", re.compile(f"{like('signed-done').pattern}|{like('signed-awaits').pattern}"))

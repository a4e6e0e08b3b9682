"""Saves the pages of the pilot's test at two sizes in its language and German, and notes those that are too wide."""

import re
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

import catalogue
from playwright.sync_api import Page, expect

# The last is the size at which the test goes on.
SIZES = [(1920, 1080), (1280, 800)]
# Forms that store nothing, and forms whose codes work only once. All others are idempotent.
PREVIEWS = ("/uploads/list", "/uploads/orders", "/uploads/gate-outs", "/pilot/results/preview")
CREDENTIALS = ("/enrol", "/login", "/me/")


def set_language(page: Page, origin: str, code: str) -> None:
    page.context.add_cookies([{"name": catalogue.LANGUAGE_COOKIE, "value": code, "url": origin}])


@contextmanager
def in_german(page: Page) -> Iterator[None]:
    origin = f"https://{urlsplit(page.url).netloc}"
    set_language(page, origin, "de")
    yield
    set_language(page, origin, catalogue.language)


@dataclass
class Screenshots:
    folder: Path
    step: str = ""
    too_wide: list[str] = field(default_factory=list)
    seen: set[tuple[str, ...]] = field(default_factory=set)
    # The names of form results that still lack their German version.
    postponed: dict[Page, str] = field(default_factory=dict)

    def arrive(self, page: Page, method: str, state: str = "") -> None:
        """Saves each path once, or once for each `state` of a page that updates itself."""
        self.postponed.pop(page, None)
        path = urlsplit(page.url).path
        if (method, path, state) in self.seen:
            return
        self.seen.add((method, path, state))
        name = f"{len(self.seen):03}-{self.step}{re.sub('[^a-z0-9]+', '-', path)}"
        if self.save(page, name) == "de":
            return
        if method == "GET":
            with in_german(page), closing(page.context.new_page()) as tab:
                tab.goto(page.url)
                self.save(tab, name)
        elif path in PREVIEWS:
            self.resend_in_german(page, name)
            page.reload()
        elif not path.startswith(CREDENTIALS):
            self.postponed[page] = name

    def leave(self, page: Page) -> None:
        """A repeated form can report a duplicate, so it is sent only after the test has read the result."""
        if name := self.postponed.pop(page, None):
            self.resend_in_german(page, name)

    def resend_in_german(self, page: Page, name: str) -> None:
        with in_german(page):
            page.reload()
            self.save(page, name)

    def save(self, page: Page, name: str) -> str:
        """Returns the page's language."""
        language = str(page.evaluate("document.documentElement.lang"))
        if page.locator(".film:visible, #work:not([data-tasks=''])").count():
            expect(page.locator(".film:visible").first).to_have_attribute("data-state", "ready")
        for width, height in SIZES:
            page.set_viewport_size({"width": width, "height": height})
            file = self.folder / f"{name}-{language}-{width}.png"
            page.screenshot(path=file, full_page=True, caret="initial")
            if page.evaluate("document.documentElement.scrollWidth") > width:
                self.too_wide.append(str(file))
        return language

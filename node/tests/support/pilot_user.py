"""A member of the pilot's team: their account, and their routine work in the console."""

import base64
import hmac
import re
import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import ClassVar

import catalogue
from browser import DESKTOP, MARKUP, Officer
from catalogue import like, say
from pilot_screenshots import Screenshots, set_language
from playwright.sync_api import Browser, FilePayload, Locator, Response, expect
from reading_port import SHEET, keys, send, shown

TIMEOUT_S = 60
JOB_TIMEOUT_S = 300
TOTP_STEP_S = 30


def totp(key: str, step: int) -> str:
    """RFC 6238 with SHA-1 and six digits."""
    digest = hmac.digest(base64.b32decode(key.replace(" ", "")), step.to_bytes(8, "big"), "sha1")
    offset = digest[-1] & 0xF
    return f"{(int.from_bytes(digest[offset : offset + 4], 'big') & 0x7FFF_FFFF) % 1_000_000:06}"


@dataclass
class Account:
    name: str
    password: str = "Möwen über Kai 7 & <8>"
    key: str = ""
    spent_step: int = 0
    recovery_codes: list[str] = field(default_factory=list)

    def code(self) -> str:
        """Each code works once, and a node accepts the next step's code early."""
        self.spent_step = max(self.spent_step + 1, int(time.time()) // TOTP_STEP_S)
        time.sleep(max(0, (self.spent_step - 1) * TOTP_STEP_S - time.time()))
        return totp(self.key, self.spent_step)


@dataclass
class User(Officer):
    account: Account
    screenshots: Screenshots | None
    # Whose page a failure report shows.
    last_active: ClassVar["User | None"] = None

    @classmethod
    def open(cls, browser: Browser, base: str, account: Account, screenshots: Screenshots | None) -> "User":
        page = Officer.arrive(browser, base, DESKTOP).page
        page.context.set_default_timeout(1000 * TIMEOUT_S)
        set_language(page, base, catalogue.language)
        return cls(page, base, DESKTOP, account, screenshots)

    def assert_available(self, answer: Response | None) -> None:
        """Runs after every navigation. Here, a refused form fails the test too."""
        User.last_active = self
        assert not answer or answer.status < 400, f"HTTP status {answer.status}"
        self.inspect(answer.request.method if answer else "GET")

    def inspect(self, method: str = "GET") -> None:
        assert self.page.locator("#injected").count() == 0, "text was taken for markup"
        if self.screenshots:
            self.screenshots.arrive(self.page, method)

    def load(self, path: str) -> None:
        User.last_active = self
        if self.screenshots:
            self.screenshots.leave(self.page)
        super().visit(path)

    def visit(self, path: str) -> None:
        self.load(path)
        self.inspect()

    def navigate(self, path: str) -> None:
        User.last_active = self
        if self.screenshots:
            self.screenshots.leave(self.page)
        super().navigate(path)

    def follow(self, name: str) -> None:
        with self.page.expect_navigation() as navigation:
            self.page.get_by_role("link", name=name, exact=True).first.click()
        self.assert_available(navigation.value)

    def waits_for(self, path: str, selector: str, text: str | re.Pattern[str]) -> None:
        """Reloads a page until it has a text."""
        deadline = time.monotonic() + TIMEOUT_S
        self.load(path)
        while not self.page.locator(selector, has_text=text).count():
            assert time.monotonic() < deadline, f"timed out: {text!r} in {selector}"
            time.sleep(1)
            self.load(path)
        self.inspect()

    def fill(self, form: str | Locator, values: dict[str, str]) -> Locator:
        found = self.page.locator(form) if isinstance(form, str) else form
        for name, value in values.items():
            found.locator(f"[name={name}]").fill(value)
        return found

    def submit(self, button: str, values: dict[str, str], file: FilePayload | None = None) -> None:
        """Fills in and sends the visible form that has this button."""
        form = self.fill(self.page.locator("form", has=self.page.get_by_role("button", name=button, exact=True)), values)
        if file and self.screenshots:
            # The German screenshot sends the form again, which works only with a file on disk.
            path = self.screenshots.folder / file["name"]
            path.write_bytes(file["buffer"])
            form.locator("[name=file]").set_input_files(path)
        elif file:
            form.locator("[name=file]").set_input_files(file)
        self.press(button, form)

    def unfold(self, summary: str) -> None:
        self.page.locator("summary", has_text=summary).click()

    def enrol(self, invitation: str) -> None:
        account = self.account
        self.visit(invitation.removeprefix(self.base))
        expect(self.page.locator("[name=name]")).to_have_value(account.name)
        account.key = self.page.inner_text("#totp-key")
        passwords = {"new-password": account.password, "repeated": account.password}
        self.submit(say("account-save"), {**passwords, "new-code": account.code()})
        self.keep_recovery_codes()

    def keep_recovery_codes(self) -> None:
        codes = self.page.locator("#recovery-codes code")
        expect(codes).to_have_count(10)
        self.account.recovery_codes = codes.all_inner_texts()
        self.follow(self.page.inner_text("a.btn[href='/']"))
        self.sees(".who", self.account.name)

    def log_in_with(self, code: str) -> None:
        self.visit("/login")
        self.submit(say("log-in"), {"name": self.account.name, "password": self.account.password, "code": code})
        self.sees(".who", self.account.name)

    def invite(self, name: str, job: str) -> str:
        """Follows the first step that asks for this job, if there is one."""
        self.navigate("/first-steps")
        step = self.page.locator(f"#step-{job} a")
        if step.count():
            self.click_link(step)
            expect(self.page.locator("#invite :checked")).to_have_value(job)
        else:
            self.navigate("/people")
            self.page.check(f"#invite [name=job][value={job}]")
        self.submit(say("people-create-link"), {"name": name})
        return self.page.input_value("#invitation")

    def upload_list(self, file: FilePayload, count: int, purpose: str = "") -> dict[str, str]:
        """Returns the path of each container's new case."""
        self.navigate("/uploads")
        self.submit(say("upload-list-preview"), {}, file)
        expect(self.page.locator("#upload-preview tbody tr", has_text=MARKUP)).to_have_count(count)
        if purpose:
            self.page.check(f"#order-choice [value={purpose}]")
        self.press(say("upload-list-confirm"))
        expect(self.page.locator("#upload-summary")).to_have_text(f"{say('upload-row-new')}: {count}")
        links = self.page.locator("#upload-results a.case-link").all()
        assert len(links) == count
        return {link.text_content() or "": link.get_attribute("href") or "" for link in links}

    def read(self, containers: Iterable[str], suspicious: str = "") -> None:
        """Reads exactly these containers' images, in the order of their allocation."""
        self.navigate("/reading")
        self.press(say("room-start-duty"))
        unread = set(containers)
        while unread:
            container = shown(self)
            assert container in unread, f"{container} is not among {unread}"
            unread.remove(container)
            self.sees(SHEET, MARKUP)
            if container == suspicious:
                keys(self, "s ArrowRight Shift+ArrowDown Enter")
                self.page.keyboard.type(f"slab {MARKUP}")
                keys(self, "Enter")
            if self.screenshots and not unread:
                self.screenshots.arrive(self.page, "GET", "image")
            send(self, "Enter" if container == suspicious else "c Enter")
        self.press(say("room-end-duty"))

    def request_job(self, button: str) -> None:
        """Presses a button of the Equipment page, and again while the worker's own job of that kind is open."""
        deadline = time.monotonic() + JOB_TIMEOUT_S
        while True:
            with self.page.expect_navigation() as navigation:
                self.page.get_by_role("button", name=button, exact=True).click()
            answer = navigation.value
            if not answer or answer.status != 409 or time.monotonic() > deadline:
                break
            time.sleep(1)
            self.load("/equipment")
        self.assert_available(answer)

    def finish_job(self, key: str) -> None:
        """Watches this user's job on the open page, which updates itself. `key` is the message of its kind."""
        row = self.page.locator(f"#jobs tr:has(td:text-is('{self.account.name}'))")
        state = row.filter(has=self.page.locator("td:first-child", has_text=like(key))).locator("b.tag")
        expect(state).to_be_visible()
        for unfinished in (say("job-queued"), say("job-running")):
            expect(state).not_to_have_text(unfinished, timeout=1000 * JOB_TIMEOUT_S)
        assert state.text_content() == say("job-succeeded"), f"{key} did not succeed"
        if self.screenshots:
            self.screenshots.arrive(self.page, "GET", key)

    def set_second_readings(self, percent: int) -> None:
        self.navigate("/policies")
        self.follow(say("second-share-title"))
        self.submit(say("second-share-save"), {"share": str(percent), "reason": MARKUP})
        self.sees("main", say("rollout-done-activated"))
        expect(self.page.locator("[name=share]")).to_have_value(str(percent))

    def change_scan_scope(self, old: str, new: str) -> None:
        self.navigate("/policies")
        self.follow(say("scan-scope-title"))
        expect(self.page.locator("[name=scope]:checked")).to_have_value(old)
        self.page.check(f"[name=scope][value={new}]")
        self.submit(say("scan-scope-save"), {"reason": MARKUP})
        expect(self.page.locator("[name=scope]:checked")).to_have_value(new)

    def checks_criteria(self, states: dict[str, str]) -> None:
        self.navigate("/pilot")
        found = {name: self.page.get_attribute(f"#criterion-{name} [data-state]", "data-state") for name in states}
        assert found == states, f"expected {states}, found {found}"

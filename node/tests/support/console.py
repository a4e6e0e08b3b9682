"""Two officers in a browser, as `node/tests/cluster/console.rs` has them.

    console.py BROWSER FIRST_LINK SECOND_LINK

They let go a container that the engine wants opened. Between the two the test kills the leader, when it has read "first" on standard output,
and answers with the address of another node. Every page is looked at for what people with disabilities cannot use.
"""

import ctypes
import re
import sys
import time

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import BrowserContext, Page, expect, sync_playwright

PAGES = ["/lanes", "/queue", "/cluster", "/policies", "/log", "/log/3", "/alarms", "/me"]
PR_CAPBSET_DROP, CAP_SYS_NICE = 24, 23


def keep_priority() -> None:
    """Started by root, Chromium raises its own priority, and starves the nodes of every test on a small machine."""
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(PR_CAPBSET_DROP, CAP_SYS_NICE, 0, 0, 0)


def visit(page: Page, address: str) -> None:
    """Fails with what is shown instead of the page."""
    answer = page.goto(address)
    assert answer and answer.ok and page.url == address, f"{address}: {page.inner_text('body')}"


def accessible(page: Page) -> None:
    """Fails with what is wrong."""
    found = Axe().run(page)
    serious = [one for one in found.response["violations"] if one["impact"] in ("serious", "critical")]
    assert not serious, f"{page.url}: {found.generate_report()}"


def log_in(context: BrowserContext, link: str) -> Page:
    page = context.new_page()
    page.on("pageerror", lambda error: sys.exit(f"{page.url}: {error}"))
    visit(page, link)
    page.get_by_role("button", name="Log in").click()
    expect(page.locator("body")).to_contain_text("Log out")
    return page


def held(page: Page, base: str) -> str:
    """The address of a case that the engine wants opened."""
    for _ in range(60):
        visit(page, f"{base}/queue")
        cases = page.locator("tr", has=page.locator(".exam"))
        if cases.count() > 0:
            address = cases.first.locator("a").first.get_attribute("href")
            assert address
            return address
        time.sleep(1)
    sys.exit("no container was held within a minute")


def release(page: Page, keys: bool) -> None:
    """Signs a release: by keyboard alone, or with scripts off, by two pages."""
    page.locator("[value='1'][name=ruling]").check()
    page.locator("[name=code]").select_option(index=2)
    page.locator("[name=reason]").fill("<script>papers</script> =1+1 seen")
    page.get_by_role("button", name="Check and sign").press("Enter")
    sign = page.get_by_role("button", name="Sign", exact=True)
    if keys:
        sign.press("Enter")
    else:
        sign.click()


def main() -> None:
    """Goes through it once."""
    browser, first_link, second_link = sys.argv[1:]
    keep_priority()
    expect.set_options(timeout=30_000)
    base = re.sub(r"/login.*", "", first_link)
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=browser, args=["--no-sandbox"])
        ana = log_in(chromium.new_context(), first_link)
        case = held(ana, base)
        for page in [*PAGES, case]:
            visit(ana, base + page)
            accessible(ana)
        # Whose browser is German reads German.
        eva = chromium.new_context(locale="de-DE", storage_state=ana.context.storage_state()).new_page()
        visit(eva, base + case)
        accessible(eva)
        assert "Ihre Entscheidung" in eva.inner_text("#decide") and "Röntgenbild" in eva.inner_text("main")
        eva.close()

        release(ana, keys=True)
        expect(ana.locator("#decide")).to_contain_text("Waits for another officer")
        ana.close()

        # The second one has no scripts, and another node once the leader is gone.
        plain = chromium.new_context(java_script_enabled=False)
        ben = log_in(plain, second_link)
        print("first", flush=True)
        other = sys.stdin.readline().strip()
        visit(ben, other + case)
        told = ben.inner_text("#decide")
        assert "as second officer" in told and "=1+1" not in told, told
        release(ben, keys=False)
        expect(ben.locator("main")).to_contain_text("free to leave")
        told = ben.inner_text("#decide")
        assert told.count("<script>papers</script> =1+1 seen") == 2, told
        visit(ben, f"{other}/me")
        figures = ben.locator("tr", has_text="Another officer decided the same")
        assert figures.locator("td").last.inner_text() == "1", ben.inner_text("main")
        print("done", flush=True)


if __name__ == "__main__":
    main()

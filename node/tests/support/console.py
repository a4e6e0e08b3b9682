"""Two officers in a browser, as `node/tests/cluster/console.rs` has them.

    console.py BROWSER FIRST_LINK SECOND_LINK OTHER_NODE

They let go a container that the engine wants opened. Between the two the test stops a node, when it has read "first" on standard output; it writes
a line when that is done. Every page is looked at for what people with disabilities cannot use.
"""

import re
import sys
import time

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import BrowserContext, Page, sync_playwright
from playwright.sync_api import TimeoutError as TooLate

PAGES = ["/lanes", "/queue", "/cluster", "/policies", "/log", "/log/3", "/alarms", "/me"]


def accessible(page: Page) -> None:
    """Fails with what is wrong."""
    found = Axe().run(page)
    serious = [one for one in found.response["violations"] if one["impact"] in ("serious", "critical")]
    assert not serious, f"{page.url}: {found.generate_report()}"


def log_in(context: BrowserContext, link: str) -> Page:
    page = context.new_page()
    page.on("pageerror", lambda error: sys.exit(f"{page.url}: {error}"))
    # On a busy machine the nodes may be electing, and the page says to try again.
    told = []
    for _ in range(5):
        page.goto(link)
        page.get_by_role("button", name="Log in").click()
        try:
            page.wait_for_url("**/lanes", timeout=15_000)
        except TooLate:
            told.append(page.inner_text("body"))
            page.goto(re.sub(r"/login.*", "/lanes", link))
        if page.url.endswith("/lanes"):
            return page
    sys.exit(f"nobody was logged in: {told}")


def held(page: Page, base: str) -> str:
    """The address of a case that the engine wants opened."""
    for _ in range(60):
        page.goto(f"{base}/queue")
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
    page.locator("#decide").wait_for()


def main() -> None:
    """Goes through it once."""
    browser, first_link, second_link, other = sys.argv[1:]
    base = re.sub(r"/login.*", "", first_link)
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=browser, args=["--no-sandbox"])
        ana = log_in(chromium.new_context(), first_link)
        case = held(ana, base)
        for page in [*PAGES, case]:
            ana.goto(base + page)
            accessible(ana)
        # Whose browser is German reads German.
        eva = chromium.new_context(locale="de-DE", storage_state=ana.context.storage_state()).new_page()
        eva.goto(base + case)
        accessible(eva)
        assert "Ihre Entscheidung" in eva.inner_text("#decide") and "Röntgenbild" in eva.inner_text("main")
        eva.close()

        release(ana, keys=True)
        assert "Waits for another officer" in ana.inner_text("#decide"), ana.inner_text("#decide")
        ana.close()

        # The second one has no scripts, and another node once the first one is gone.
        plain = chromium.new_context(java_script_enabled=False)
        ben = log_in(plain, second_link)
        print("first", flush=True)
        sys.stdin.readline()
        ben.goto(other + case)
        told = ben.inner_text("#decide")
        assert "as second officer" in told and "=1+1" not in told, told
        release(ben, keys=False)
        told = ben.inner_text("#decide")
        assert told.count("<script>papers</script> =1+1 seen") == 2, told
        assert "free to leave" in ben.inner_text("main"), ben.inner_text("main")
        ben.goto(f"{other}/me")
        figures = ben.locator("tr", has_text="Another officer decided the same")
        assert figures.locator("td").last.inner_text() == "1", ben.inner_text("main")
        print("done", flush=True)


if __name__ == "__main__":
    main()

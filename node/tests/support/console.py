"""A shift in the web console, run by `node/tests/cluster/console.rs`.

    console.py BROWSER CONTAINER URL                                    the plain demo, on a phone
    console.py BROWSER CONTAINER OFFICER_LINK SENIOR_LINK ANALYST_LINK  the demo with TLS, on a desktop

CONTAINER is the demo's tip-off. With TLS, two officers then release another container while the leader is killed: the script prints
"first", reads the leader's URL, prints "watching" once it has a page open there, and expects that node to stop. It goes on
when it reads "elected".
"""

import re
import struct
import sys
import time
import zlib

from browser import DESKTOP, MARKUP, PHONE, Officer, keep_priority
from image_tools import use_image_tools
from playwright.sync_api import Browser, FilePayload, expect, sync_playwright

VIEWS = ["/today", "/vessels", "/lanes", "/alarms", "/policies", "/cluster", "/log"]
PHOTO_MAX = 16 << 20


def photo(name: str, content: bytes) -> FilePayload:
    return {"name": name, "mimeType": "image/png", "buffer": content}


def png() -> bytes:
    """A grey square."""
    chunks = [
        b"IHDR" + struct.pack(">IIBBBBB", 16, 16, 8, 0, 0, 0, 0),
        b"IDAT" + zlib.compress((b"\0" + b"\x80" * 16) * 16),
        b"IEND",
    ]
    framed = (struct.pack(">I", len(one) - 4) + one + struct.pack(">I", zlib.crc32(one)) for one in chunks)
    return b"\x89PNG\r\n\x1a\n" + b"".join(framed)


def hold(ana: Officer, container: str) -> str:
    """Acts on the tip-off, waits for the scan, and returns the address of the case."""
    ana.navigate("/targeting")
    form = ana.page.locator("form#hold")
    form.locator("[name=container]").fill(container[:-1] + str((int(container[-1]) + 1) % 10))
    form.locator("[name=reason]").fill(f"Tip-off {MARKUP}")
    if form.locator("[name=officer]").count() > 0:
        form.locator("[name=officer]").fill("ana")
    ana.press("Place hold")
    ana.sees(".problem", "check digit")
    form.locator("[name=container]").fill(container)
    if form.locator("[name=officer]").count() > 0:
        form.locator("[name=officer]").fill("ana")
    ana.press("Place hold")
    ana.sees("#holds", f"Tip-off {MARKUP}")
    ana.check()
    ana.navigate("/queue")
    row = ana.page.locator("#cases tr", has_text=container)
    expect(row.locator(".tier")).to_be_visible(timeout=120_000)
    ana.sees("#cases tbody tr", "Radiation")
    ana.check()
    case = row.locator("a").first.get_attribute("href")
    assert case
    return case


def review(ana: Officer, container: str, case: str) -> None:
    """Takes the case, leaves a note, and refers it."""
    if ana.page.get_by_role("button", name="Log out").count() == 0:
        # A browser that does not know the officer yet asks before it reserves.
        ana.page.context.clear_cookies()
        ana.press(f"Take {container}")
        ana.page.get_by_label("Your name").fill("ana")
        ana.press("Take")
    else:
        ana.press(f"Take {container}")
    ana.press("Give back")
    ana.press(f"Take {container}")
    assert ana.page.url == ana.base + case
    ana.sees("#headline", "hold")
    ana.sees("#gate [data-kind=hold]", "2 officers")
    expect(ana.page.locator(".film img").first).to_be_visible()
    expect(ana.page.get_by_role("radio", name="Release")).to_have_count(0)
    use_image_tools(ana)
    ana.page.locator("#notes textarea[name=text]").fill(f"Note {MARKUP}")
    ana.press("Add note")
    ana.sees("#notes", f"Note {MARKUP}")
    ana.check()
    ana.page.get_by_role("radio", name="Refer for examination").check()
    expect(ana.page.locator("option", has_text="Prohibited goods found")).to_have_js_property("disabled", True)
    ana.sign("Refer for examination", "Intelligence or tip-off")
    ana.sees("#decide", "Awaiting examination")
    link = ana.page.locator("#gate [data-kind=examination] a")
    expect(link).to_have_attribute("href", case.replace("case", "examinations"))


def examine(ana: Officer, unscripted: Officer, container: str) -> None:
    """Records a find with a photo. Scripts shrink photos, so the limits are tried without them."""
    ana.navigate("/examinations")
    ana.check()
    with ana.page.expect_navigation():
        ana.page.locator("main a", has_text=container).first.click()
    ana.sees("#referrals", f"Intelligence or tip-off: {MARKUP}")
    for content, why in [(b"not a photo", "JPEG"), (png() + bytes(PHOTO_MAX), "16 MiB")]:
        unscripted.visit(ana.page.url.removeprefix(ana.base))
        unscripted.page.locator("form#photo [type=file]").set_input_files(photo(f"{MARKUP}.png", content))
        expect(unscripted.page.get_by_role("button", name="Record result")).to_be_hidden()
        unscripted.press("Upload")
        unscripted.sees(".problem", why)
        assert unscripted.page.locator("#injected").count() == 0
    ana.page.locator("form#photo [type=file]").set_input_files(photo(f"{MARKUP}.png", png()))
    expect(ana.page.locator("#photos img")).to_have_count(1)
    form = ana.page.locator("form#result")
    form.locator("[name=method][value=full]").check()
    form.locator("[name=found][value=yes]").check()
    form.locator("[name=family-1]").select_option("narcotics")
    for name, value in {"goods-1": "cocaine", "quantity-1": "12.5", "unit-1": "kg", "notes": MARKUP}.items():
        form.locator(f"[name={name}]").fill(value)
    ana.check()
    ana.press("Record result")
    ana.sees("#records", "cocaine")
    ana.sees("#records", MARKUP)


def seize(ana: Officer, container: str, case: str) -> None:
    """Seizes the container and moves on; then finds the case again and prints it."""
    ana.visit(case)
    ana.sees("#headline", "Found: cocaine, 12.5 kg")
    expect(ana.page.locator("#headline")).not_to_contain_text("possible narcotics")
    expect(ana.page.locator("option", has_text="False alarm")).to_have_count(0)
    ana.check()
    # A form that was opened before the find still has this reason.
    stale = {"ruling": "1", "code": "Detector gave a false alarm", "reason": "tyres"}
    send = "async ([to, form]) => (await fetch(to, {method: 'POST', body: new URLSearchParams(form)})).text()"
    assert "contradicts the recorded find" in ana.page.evaluate(send, [f"{case}/decision", stale])
    ana.sign("Seize", "Prohibited goods found")
    ana.sees("#headline", "Seized")
    ana.press("Take next case")
    assert re.fullmatch(r"/case/\d+", ana.page.url.removeprefix(ana.base)) and not ana.page.url.endswith(case)
    ana.sees("#radiation", "Radiation")
    ana.sees("#gate [data-kind=radiation]", "Radiation alarm")
    ana.sees("#instruction", "Instruction to the terminal")
    ana.check()
    with ana.page.expect_navigation():
        ana.page.locator("header.bar [name=q]").fill(container[:8])
        ana.page.keyboard.press("Enter")
    ana.check()
    with ana.page.expect_navigation():
        ana.page.locator(f"#results a[href='{case}']").first.click()
    ana.page.emulate_media(media="print")
    printed = ana.page.inner_text("body")
    assert "Open release conditions" in printed, printed
    for part in ["Seized", "Prohibited goods found", "cocaine", f"Note {MARKUP}", ana.page.text_content(".who")]:
        assert part and part in printed, f"{part}: {printed}"
    assert "Check and sign" not in printed and ana.page.pdf().startswith(b"%PDF")
    ana.page.emulate_media(media="screen")


def supervise(ana: Officer, ben: Officer, container: str, case: str) -> None:
    """The senior officer adds a rule, approves the reversal of the seizure, and hands the case back."""
    ben.visit("/targeting/rules")
    expression = f"goods.exists(g, g.description.contains('{MARKUP}'))"
    rule = {"name": "tip", "expression": expression, "reason": MARKUP, "instructions": MARKUP}
    for name, value in rule.items():
        ben.page.locator(f"form#rule [name={name}]").fill(value)
    ben.press("Add rule")
    assert ben.page.locator(".problem").count() == 0, ben.page.inner_text(".problem")
    ana.visit("/targeting/rules")
    ana.sees("#rules", expression)
    ana.check()

    ana.visit(case)
    ana.sign("Reverse the seizure", "Seized in error")
    ana.sees("#headline", "Seized")
    expect(ana.page.locator("[name=ruling][value=reverse_seizure]")).to_have_count(0)
    morning(ben, container)
    ben.visit(case)
    ben.sign("Reverse the seizure", "Seized in error")
    expect(ben.page.locator("#headline")).not_to_contain_text("Seized")
    ben.page.locator("#decide summary", has_text="Reassign").click()
    ben.page.locator("#reassign [name=to]").select_option(label=ana.page.inner_text(".who"))
    ben.press("Reassign case")
    ana.visit(case)
    ana.sees("#decide", "yours for")
    ana.sees("#headline", "On hold. Found: cocaine, 12.5 kg.")
    ana.visit("/queue?show=mine&reason=find")
    expect(ana.page.locator("#cases td.box a")).to_have_attribute("href", case)
    ana.sees("#cases td.box", "Notes (2)")
    ben.visit("/queue?show=mine")
    ben.sees("#cases", "No case matches")


def morning(ben: Officer, container: str) -> None:
    """The supervisor starts on Today, and follows it to the reversal that waits and to the find."""
    ben.page.goto(ben.base + "/")
    if ben.base.startswith("http:"):
        # Without a login, everybody starts as a visitor of the demo.
        expect(ben.page).to_have_url(ben.base + "/lanes")
        ben.navigate("/today")
    ben.sees("h1", "Today")
    ben.sees("#today-approvals", "Other requests: 1")
    ben.sees("#today-finds .figure", "1")
    expect(ben.page.locator("#today .trend")).to_have_count(6)
    if ben.width == DESKTOP:
        last = ben.page.locator("#today").bounding_box()
        assert last and last["y"] + last["height"] <= 800, last
    for tile, results in [("approvals", "#approvals"), ("finds", "#results")]:
        ben.visit("/today")
        with ben.page.expect_navigation():
            ben.page.locator(f"#today-{tile} h2 a").click()
        ben.sees(results, container)


def analyse(cora: Officer) -> None:
    """An analyst builds a rule without writing CEL, and puts a trader on a list."""
    cora.visit("/targeting/rules")
    form = cora.page.locator("form#rule")
    rule = {"goods-words": f"fresh, {MARKUP}", "origins": "Equador", "least-kg": "1", "name": "built", "reason": "a"}
    for name, value in rule.items():
        form.locator(f"[name={name}]").fill(value)
    cora.press("Back-test")
    cora.sees(".problem", "Equador")
    form.locator("[name=origins]").fill("Ecuador, co, Costa Rica, pa")
    cora.press("Add rule")
    cora.sees(".problem", "not added yet")
    cora.sees("#backtest", "Newest matches")
    cora.check()
    cora.press("Add rule")
    cora.sees("#rules", 'g.origin in ["EC", "CO", "CR", "PA"]')
    cora.sees("#rules", "origin is one of Ecuador, Colombia, Costa Rica, Panama")
    for name, told in [("port-alerts", "exists already"), ("own", "is created")]:
        cora.page.locator("#traders [name=traders]").fill(f"Marrowgate Trading, Inc.\n{MARKUP}")
        cora.page.locator("#traders [name=list]").fill(name)
        cora.press("Create watch list")
        cora.sees("main", told)
    cora.sees("#lists", "Entries: 2")
    cora.check()


def look_around(ana: Officer, case: str) -> None:
    """The other views, and a case in German."""
    for view in VIEWS:
        ana.navigate(view)
        ana.check()
    for path in ["/log/3", "/me", "/help", "/targeting/watchlists"]:
        ana.visit(path)
        ana.check()
    ana.visit(case)
    ana.press("Deutsch")
    ana.sees("#decide", "Ihre Entscheidung")
    ana.sees("#gate", "Offene Freigabebedingungen")
    ana.check()
    ana.press("English")


def takes_two(ana: Officer) -> str:
    """Opens a case that only two officers can release."""
    for _ in range(60):
        ana.visit("/queue")
        links = ana.page.locator("#cases tr", has=ana.page.locator(".exam")).locator("td.box a").all()
        for case in [link.get_attribute("href") or "" for link in links]:
            ana.visit(case)
            if ana.page.get_by_role("radio", name="Release 2 officers").count() > 0:
                return case
        time.sleep(1)
    sys.exit("no container was held within a minute")


def release_during_failover(ana: Officer, ben: Officer) -> None:
    """The second officer, who has no scripts, signs on the node that the first one's page has offered."""
    case = takes_two(ana)
    effect = ana.page.get_by_role("radio", name="Release 2 officers").get_attribute("data-effect")
    assert effect and effect.startswith("Nothing happens yet"), effect
    ana.sign("Release", "Explained by documents or seal")
    ana.sees("#decide", "Awaiting another officer")
    print("first", flush=True)
    ana.base = sys.stdin.readline().strip().replace("http:", "https:")
    ana.visit(case)
    print("watching", flush=True)
    notice = ana.page.locator("#offline")
    expect(notice).to_be_visible()
    with ana.page.expect_navigation():
        notice.get_by_role("link").first.click()
    assert ana.page.url.endswith(case) and not ana.page.url.startswith(ana.base)
    ben.base = ana.page.url.removesuffix(case)
    # The only outage of the shift ends when the test reports a new leader.
    assert sys.stdin.readline().strip() == "elected"
    ben.visit("/queue?show=approvals")
    expect(ben.page.locator("#cases td.box a")).to_have_attribute("href", case)
    ben.visit(case)
    told = ben.page.inner_text("#decide")
    assert "as second officer" in told and MARKUP not in told, told
    ben.sign("Release", "Explained by documents or seal")
    ben.sees("#headline", "Released")
    ben.visit("/me")
    figures = ben.page.locator("tr", has_text="Confirmed by another officer")
    # The reversal of the seizure, and this release.
    assert figures.locator("td").last.inner_text() == "2", ben.page.inner_text("main")


def officers(browser: Browser, addresses: list[str]) -> tuple[Officer, Officer]:
    """An officer, and a senior officer whose browser runs no scripts."""
    base = re.sub(r"/login.*", "", addresses[0])
    if len(addresses) == 1:
        ana, ben = Officer.arrive(browser, base, PHONE), Officer.arrive(browser, base, PHONE, scripts=False)
        ana.visit("/queue")
        ben.visit("/me")
        ben.page.get_by_label("Your name").fill("ben")
        ben.press("Continue")
        return ana, ben
    secure = base.replace("http:", "https:")
    ana, ben = Officer.arrive(browser, secure, DESKTOP), Officer.arrive(browser, secure, DESKTOP, scripts=False)
    ana.log_in(addresses[0].removeprefix(base))
    ben.log_in(addresses[1].removeprefix(base))
    return ana, ben


def main() -> None:
    program, container, *addresses = sys.argv[1:]
    keep_priority()
    expect.set_options(timeout=30_000)
    with sync_playwright() as playwright:
        # The demo's certificates come from a CA of its own, which the browser does not know.
        flags = ["--no-sandbox", "--ignore-certificate-errors"]
        browser = playwright.chromium.launch(executable_path=program, args=flags)
        ana, ben = officers(browser, addresses)
        case = hold(ana, container)
        review(ana, container, case)
        examine(ana, ben, container)
        seize(ana, container, case)
        supervise(ana, ben, container, case)
        look_around(ana, case)
        if len(addresses) > 1:
            cora = Officer.arrive(browser, ana.base, DESKTOP)
            cora.log_in(re.sub(r".*(?=/login)", "", addresses[2]))
            analyse(cora)
            release_during_failover(ana, ben)
        # Pages that update themselves must not outlive the driver.
        browser.close()
        print("done", flush=True)


if __name__ == "__main__":
    main()

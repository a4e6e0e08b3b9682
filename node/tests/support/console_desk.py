"""The desk work of the web console in a demo without TLS: rules, holds, watch lists, corrections, search and rollout.

    console_desk.py BROWSER TIP_OFF ADDRESS

`ana` has scripts and a wide screen; `ben` has a phone without scripts. It prints "done" at the end.
"""

import re
import struct
import sys
import time
import zlib
from random import Random

from browser import DESKTOP, MARKUP, PHONE, Officer, keep_priority
from playwright.sync_api import FilePayload, Locator, expect, sync_playwright


def png(width: int, height: int) -> bytes:
    """Noise, which does not compress."""

    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    noise = Random(1)
    rows = b"".join(b"\0" + noise.randbytes(3 * width) for _ in range(height))
    header = chunk(b"IHDR", struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0))
    return b"\x89PNG\r\n\x1a\n" + header + chunk(b"IDAT", zlib.compress(rows, 0)) + chunk(b"IEND", b"")


def file(name: str, content: bytes) -> FilePayload:
    return {"name": name, "mimeType": "image/png", "buffer": content}


def wait_for(officer: Officer, path: str, selector: str, text: str) -> Locator:
    """Reloads a page until it has an element with this text."""
    for _ in range(240):
        officer.assert_available(officer.page.goto(officer.base + path))
        found = officer.page.locator(selector, has_text=text)
        if found.count() > 0:
            return found.first
        time.sleep(0.5)
    sys.exit(f"{path} never showed {text}: {officer.page.inner_text('body')}")


def submit(officer: Officer, within: Locator, button: str, /, **fields: str) -> None:
    for name, value in fields.items():
        within.locator(f"[name={name.replace('_', '-')}]").fill(value)
    officer.press(button, within)


def rules(ana: Officer) -> None:
    ana.visit("/targeting/rules")
    form = ana.page.locator("#rule")
    submit(ana, form, "Back-test", expression="container.gros_kg > 1", reason=MARKUP)
    ana.sees(".problem", "did you mean")
    submit(ana, form, "Back-test", expression=f"size(goods) > 0 // {MARKUP}")
    ana.sees("#backtest", "Newest matches")
    expect(form.locator("[name=reason]")).to_have_value(MARKUP)
    ana.check()
    submit(
        ana,
        form,
        "Add rule",
        expression=f"container.terminal == '{MARKUP}'",
        name="<i>r</i>",
        officer="ana",
    )
    rule = ana.page.locator("#rules li", has_text="<i>r</i>")
    expect(rule.locator("pre")).to_contain_text(MARKUP)
    rule.get_by_text("Retire", exact=True).click()
    submit(ana, rule, "Retire rule", reason="no finds")
    expect(rule).to_have_count(0)
    ana.visit("/targeting/rules?all=1")
    expect(rule).to_contain_text("Retired")


def reefers_first(ana: Officer) -> None:
    """A rule from the builder gives a reefer its priority and deadline, and the case page changes them."""
    ana.visit("/targeting/rules")
    form = ana.page.locator("#rule")
    form.get_by_label("Only refrigerated containers").check()
    submit(ana, form, "Back-test", vessels="Polar Dawn")
    form.locator("[name=action]").select_option("none")
    submit(ana, form, "Add rule", name="reefers", priority="5", due_hours="3", reason="perishable")
    ana.sees("#rules li", "3 h after it is ready")
    notice = {
        "context": {"source": "tos-1", "requestId": "reefer"},
        "equipmentId": "TCLU7654320",
        "terminal": "T1",
        "sizeType": "45R1",
        "vesselName": "Polar Dawn",
        "readyAtMs": 3_786_912_000_000,
    }
    answer = ana.page.request.post(f"{ana.base}/portcullis.v1.TerminalService/AnnounceContainer", data=notice)
    assert answer.ok, answer.text()
    ana.visit(f"/case/{answer.json()['inspection']}")
    ana.sees(".facts", re.compile(r"Priority\s*5"))
    control = ana.page.locator("#call-up")
    control.get_by_text("Change priority or deadline").click()
    ana.check()
    submit(ana, control, "Save", priority="2", due="2001-01-01T08:00")
    ana.sees(".problem", "before")
    submit(ana, ana.page.locator("main form"), "Save", due="2090-01-02T08:00")
    ana.sees(".facts", re.compile(r"Priority\s*2"))
    expect(control.locator("[name=due]")).to_have_value("2090-01-02T08:00")


def holds(ana: Officer, ben: Officer) -> None:
    ana.visit("/targeting")
    hold = ana.page.locator("#holds li", has_text="replaced seal")
    hold.get_by_text("Lift the hold").click()
    submit(ana, hold, "Request lifting", reason=MARKUP)
    ana.check()
    submit(ana, ana.page.locator("#approvals"), "Approve", reason="my own")
    ana.sees("main", "another officer")
    ben.visit("/targeting")
    submit(ben, ben.page.locator("#approvals"), "Approve", reason="agreed", officer="ben")
    assert "replaced seal" not in ben.page.inner_text("main")


def watch_lists(ana: Officer, ben: Officer) -> None:
    hit = wait_for(ana, "/targeting/watchlists", "#hits li", "Sarwenko")
    case = hit.locator("a.case-link").get_attribute("href")
    assert case
    wait_for(ana, case, "#decide .choose label", "Emergency release").click()
    expect(ana.page.locator("#decide [name=ruling][value='1']")).to_have_count(0)
    expect(ana.page.locator("#overrides")).to_be_visible()
    ana.sees("#overrides", "watch-list hit")
    ana.check()
    ana.sees("#hits", "Zarvenko Shipping LLC")
    hit.get_by_text("Dismiss as a false positive").click()
    submit(ana, hit, "Request dismissal", reason="another registration number")
    assert case in ana.page.url
    ana.visit("/targeting/watchlists")
    submit(ana, ana.page.locator("#check"), "Check", name="Brelik Marine")
    ana.sees("#check", "Zarvenko Shipping LLC")
    ana.check()
    ben.visit("/targeting/watchlists")
    ben.sees("#hits", "another registration number")
    submit(ben, ben.page.locator("#hits"), "Approve dismissal", reason="agreed")
    ben.sees("#hits", "No container in the port has an open hit")
    ben.visit(case)
    expect(ben.page.locator("#gate [data-kind=watchlist_hit], [value=emergency_release]")).to_have_count(0)
    ben.sees("#grounds", "was dismissed")


def examination(ana: Officer, ben: Officer) -> None:
    wait_for(ben, "/examinations", "#due li", "Radiation alarm")
    ben.sees("#due li", "Radiation alarm")
    ben.sees("#radiation", "Radiation safety instruction")
    path = wait_for(ben, "/examinations", "#due li", "fresh").locator("a").get_attribute("href")
    assert path
    ben.visit(path)
    ben.sees("#where", "Check the reefer unit")

    # Without scripts the original is stored, and one bad file refuses the upload.
    photo = png(3000, 600)
    for files, answer in [
        (
            [file("a.png", photo), file(MARKUP.replace('"', "'"), b"<svg/>")],
            "=1+1</b> is not a JPEG",
        ),
        ([file("a.png", photo)], "The photos are stored"),
    ]:
        ben.visit(path)
        ben.page.locator("[name=photo]").set_input_files(files)
        ben.press("Upload")
        ben.sees("main", answer)
    stored = ben.page.locator("#photos img").get_attribute("src")
    assert ben.page.request.get(f"{ben.base}{stored}").body() == photo

    # With scripts it is scaled down, and the form keeps what was typed.
    ana.visit(path)
    ana.page.locator("[name=seal]").fill("CU1")
    ana.page.locator("[name=photo]").set_input_files([file("b.png", photo)])
    scaled = ana.page.locator("#photos img").nth(1).get_attribute("src")
    received = ana.page.request.get(f"{ana.base}{scaled}").body()
    assert received.startswith(b"\xff\xd8") and len(received) <= 1 << 20
    expect(ana.page.locator("[name=seal]")).to_have_value("CU1")

    form = ben.page.locator("#result")
    form.get_by_label("Full unloading").check()
    form.get_by_label("Something found").check()
    form.locator("[name=family-1]").select_option("narcotics")
    submit(
        ben,
        form,
        "Add another find",
        goods_1=MARKUP,
        quantity_1="12.5",
        notes="line 1\nline 2",
    )
    form.locator("[name=family-2]").select_option("undeclared")
    submit(ben, form, "Record result", goods_2="cigars")
    ben.sees(".problem:visible", "Find 1: give both a quantity and a unit")
    submit(ben, form, "Record result", unit_1="kg")
    ben.sees("#records", f"{MARKUP}, 12.5 kg")
    ben.page.get_by_text("Correct the record").click()
    submit(ben, form, "Record correction", quantity_1="11", correction="weighed again")
    ben.sees("#records article", "11 kg")
    ben.sees("#records article", "cigars")
    ben.sees("#records .replaced", "12.5 kg")
    ben.visit("/examinations")
    assert ben.page.locator(f"#due a[href='{path}']").count() == 0


def search(ana: Officer) -> None:
    wait_for(ana, "/search?q=lindqvarn", "#traders a", "Lindqvarn Fruit Import AB").click()
    ana.sees("#visits", "Something found")
    ana.check()
    ana.sees("#visits", "fresh")
    wait_for(ana, "/search?q=CIGAR", "#results", "Finds of")
    with ana.page.expect_navigation():
        ana.page.locator("#results a.case-link").first.click()
    seal = re.search(r"SL\d+", ana.page.locator("main").text_content() or "")
    assert seal
    wait_for(ana, f"/search?q={seal[0].lower()}", "#results", "Seal")
    ana.visit("/search?q=fresh+2026-01-05&outcome=held")
    ana.sees("#results", "Held or in review")
    ana.page.goto(ana.base + "/search?q=1/5/2026")
    ana.sees(".problem", "is not a date")


def rollout(ana: Officer) -> None:
    ana.visit("/rollout")
    ana.sees("main", "“earlier-review” runs in shadow")
    candidate = ana.page.locator(".candidate")
    candidate.get_by_text("Run it as a canary").click()
    canary = candidate.locator("form", has=ana.page.locator("[name=share]"))
    submit(ana, canary, "Start canary", share="12.5", low="0", high="90", reason=MARKUP)
    ana.sees("main", "decides 12.5 % of the containers")
    ana.check()
    ana.page.get_by_text("Stop the run").click()
    submit(ana, ana.page.locator("#run"), "Stop now", reason="enough")
    ana.sees("main", "has ended")


def reports(ana: Officer, ben: Officer) -> None:
    wait_for(ana, "/reports/kpi", "article", "Exercises")
    ana.check()
    with ana.page.expect_download() as download:
        ana.page.get_by_role("link", name="CSV").click()
    assert "counts," in download.value.path().read_text(encoding="utf-8")
    for name in ("kpi", "fairness", "forecast", "transparency", "compliance"):
        ben.visit(f"/reports/{name}")
        assert ben.page.locator("article > h2").count() == 1, name
        assert ben.page.locator("article section").count() > 0, name
        assert ben.page.evaluate("document.documentElement.scrollWidth") <= ben.width, f"{name} is too wide"
    ana.page.goto(ana.base + "/reports/kpi?lanes=1&compare_lanes=1")
    ana.sees(".problem", "is in both groups")


def main() -> None:
    browser, _, base = sys.argv[1:]
    keep_priority()
    expect.set_options(timeout=30_000)
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=browser, args=["--no-sandbox"])
        ana = Officer.arrive(chromium, base, DESKTOP)
        ben = Officer.arrive(chromium, base, PHONE, scripts=False)
        wait_for(ana, "/search", "#results td", "fresh")
        rules(ana)
        holds(ana, ben)
        watch_lists(ana, ben)
        examination(ana, ben)
        search(ana)
        rollout(ana)
        reports(ana, ben)
        reefers_first(ana)
    print("done", flush=True)


if __name__ == "__main__":
    main()

"""The viewer's marks, keys and rendering, and the officer's first screen, in Chromium or Firefox with a private CA.

Usage: reading_browsers.py BROWSER PORTCULLIS SCANS, where SCANS is a directory with `labels.csv`.
"""

import csv
import shutil
import sys
from pathlib import Path

from browser import Officer
from browser_launch import launch
from playwright.sync_api import expect, sync_playwright
from reading_port import (
    DEADLINE_S,
    Port,
    container_number,
    keys,
    running_port,
    send,
    shown,
)
from reading_test import part, verdicts

SAMPLES = Path(__file__).parents[3] / "docs/samples"
# Draws 100 lines of one pixel on 4,000 columns, and counts those that remain at a smaller width.
THIN_LINES = """async (width) => {
    const { Surface } = await import('/viewer/surface.js');
    const source = Object.assign(document.createElement('canvas'), { width: 4000, height: 400 });
    const pen = source.getContext('2d'), surface = new Surface('detail');
    pen.fillRect(0, 0, 4000, 400);
    pen.fillStyle = '#fff';
    for (let line = 0; line < 100; line++) pen.fillRect(50 + 39 * line, 0, 1, 400);
    Object.assign(document.body.appendChild(surface.element).style, { width: `${width}px`, height: '20px' });
    surface.show(source, 1, { x: 2000, y: 200, scale: width / 4000 });
    const row = surface.element.firstChild.getContext('2d').getImageData(0, 10, width, 1).data;
    surface.element.remove();
    return row.filter((red, at) => at % 4 === 0 && red > 4 && row[at - 4] <= 4).length;
}"""


def keys_work_on_other_layouts(ida: Officer) -> None:
    # Russian, Greek and Arabic go by position, Dvorak by letter.
    for key, code in [("\u0441", "KeyC"), ("\u03c8", "KeyC"), ("\u0624", "KeyC"), ("c", "KeyI")]:
        keys(ida, "r")
        part(ida, ".film").dispatch_event("keydown", {"key": key, "code": code})
        expect(ida.page.get_by_role("radio", name="Clear")).to_be_checked()


def a_mark_is_adopted_and_never_invented(ida: Officer) -> None:
    keys(ida, "s Enter")
    expect(part(ida, ".report-form")).to_contain_text("Mark the suspicious place")
    expect(part(ida, ".detail .drawn")).to_have_count(0)
    keys(ida, "1")
    expect(part(ida, ".drafts form")).to_have_count(1)
    centre = "rect => rect.x.baseVal.value + rect.width.baseVal.value / 2"
    own, automatic = (part(ida, f"{mark} .halo").evaluate(centre) for mark in [".detail .drawn", "#m1"])
    assert abs(own - automatic) < 1, (own, automatic)
    part(ida, "[type=reset]").click()
    for _ in range(2):
        part(ida, "[data-adopt=m1]").click()
    expect(part(ida, ".drafts form")).to_have_count(1)
    send(ida, "Enter")


def two_containers_are_read_once(ida: Officer, port: Port, image: Path) -> None:
    goods = {container_number(8): "tiles", container_number(9): "tyres"}
    for container, description in goods.items():
        port.run("announce", "--equipment", container, "--goods", description, "--terminal", "T1")
    record = port.folder / f"{'_'.join(goods)}{image.suffix}"
    shutil.copyfile(image, record)
    port.run("scanner", "submit", record.name, "--scanner", "north")
    (other,) = set(goods) - {shown(ida)}
    expect(part(ida, ".neighbour")).to_contain_text(goods[other])
    send(ida, "h c Enter")
    expect(ida.page.get_by_role("heading", name="No scan is waiting")).to_be_visible()
    assert [verdicts(port, one) for one in goods] == [["clear"], ["clear"]]


def the_first_screen_has_image_and_goods(eva: Officer, case: str) -> None:
    eva.visit(case)
    expect(eva.page.locator(".film").first).to_have_attribute("data-state", "ready")
    for selector in [".film", "#manifest", "#gate", "[data-do=ruler] span"]:
        expect(eva.page.locator(selector).first).to_be_in_viewport(ratio=0.99)
    eva.press("Deutsch")
    expect(eva.page.locator("header.bar").get_by_role("link", name="Hilfe")).to_be_in_viewport()
    eva.check()
    eva.press("English")


def a_missing_image_is_not_offered(eva: Officer, case: str) -> None:
    eva.page.route("**/image?*thumbnail=1", lambda route: route.fulfill(status=404, body="deleted"))
    eva.visit(f"{case}/compare?with={case.split('/')[-1]}")
    expect(eva.page.locator(".left-out")).to_be_visible()
    expect(eva.page.locator(".thumbnails img")).to_have_count(0)
    eva.page.unroute_all()


def a_screenshot_is_uploaded(eva: Officer, port: Port, case: str) -> None:
    eva.visit(case)
    eva.page.screenshot(path=port.folder / "photo.png")
    eva.sign("Refer for examination", "Intelligence or tip-off")
    eva.visit(case.replace("case", "examinations"))
    eva.page.locator("[type=file]").first.set_input_files(port.folder / "photo.png")
    expect(eva.page.locator("img[src*='/photos/']")).to_have_count(1)


def main() -> None:
    browser_program, program, scans = sys.argv[1:]
    with Path(scans, "labels.csv").open() as labels:
        pair = next(Path(scans, row["file"]) for row in csv.DictReader(labels) if row["set"] == "two")
    expect.set_options(timeout=1000 * DEADLINE_S)
    with running_port(program) as port, sync_playwright() as playwright:
        (container,) = port.scan([SAMPLES / "hidden.png"], "Green coffee")
        case = f"/case/{port.json('inspection', 'show', container)['inspection']['number']}"
        # The longest navigation.
        for role in ["senior-officer", "image-analyst", "analyst", "operator", "auditor"]:
            port.run("access", "grant", "person/eva", role, "--reason", "small office")
        authority = port.folder / "pki/authority.pem"
        with launch(playwright, browser_program, authority) as browser:
            ida = port.log_in(browser, "ida")
            assert [ida.page.evaluate(THIN_LINES, width) for width in (1200, 700)] == [100, 100]
            ida.press("Start duty")
            assert shown(ida) == container
            keys_work_on_other_layouts(ida)
            a_mark_is_adopted_and_never_invented(ida)
            assert verdicts(port, container) == ["suspicious"]
            two_containers_are_read_once(ida, port, pair)
            eva = port.log_in(browser, "eva")
            the_first_screen_has_image_and_goods(eva, case)
            a_missing_image_is_not_offered(eva, case)
            a_screenshot_is_uploaded(eva, port, case)
        if "firefox" in Path(browser_program).name:
            with launch(playwright, browser_program, authority, {"privacy.resistFingerprinting": True}) as browser:
                sara = port.log_in(browser, "sara")
                sara.visit(case)
                expect(sara.page.locator(".canvas-blocked").first).to_be_visible()


if __name__ == "__main__":
    main()

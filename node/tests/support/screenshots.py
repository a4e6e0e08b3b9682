"""Takes the manual's pictures, run by `docs/contributing/screenshots`.

    screenshots.py BROWSER PORTCULLIS DIRECTORY

Every scan comes from the simulator. The seed fixes the containers; times, hashes and the random sample differ between runs.
"""

import shutil
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from browser import Officer
from console_demo import Demo, running_demo
from console_desk import submit, wait_for
from console_peak import MINUTE_MS, plan_closure
from playwright.sync_api import Browser, Page, expect
from reading_port import (
    POLICY,
    SHEET,
    chromium,
    container_number,
    eventually,
    keys,
    send,
    set_duty,
    shown,
)

SAMPLES = Path(__file__).resolve().parents[3] / "docs/samples"
SAMPLE_CONTAINER, CLEAN_CONTAINER = "MSKU1234565", "MSKU1234570"
# Narrow enough to be legible in a column of 800 pixels.
WIDTH, SCALE = 1040, 1.5
# From this width on, a case has its form at the side, and the image tools fit one row.
WIDE = 1190
# The top bar lists all its sections.
DESKTOP = 1280
# The vessel of cluster-config/ports/demo.toml.
VESSEL_CONTAINERS = 400


def person(demo: Demo, browser: Browser, name: str) -> Officer:
    page = browser.new_page(viewport={"width": WIDTH, "height": 800}, device_scale_factor=SCALE, locale="en-GB")
    officer = Officer(page, demo.base, WIDTH)
    officer.visit("/me")
    page.get_by_label("Your name").fill(name)
    officer.press("Continue")
    return officer


@dataclass
class Album:
    folder: Path

    def save(self, name: str, png: bytes) -> None:
        small = subprocess.run(["pngquant", "--nofs", "--strip", "-"], input=png, stdout=subprocess.PIPE, check=True)
        (self.folder / f"{name}.png").write_bytes(small.stdout)
        print(f"{name}.png", flush=True)

    def crop(self, name: str, page: Page, *selectors: str, margin: int = 10) -> None:
        """The rectangle around the first match of each selector."""
        settle(page)
        boxes = [page.locator(one).first.evaluate("one => one.getBoundingClientRect().toJSON()") for one in selectors]
        x, y = (max(0, min(box[edge] for box in boxes) - margin) for edge in ("left", "top"))
        right, bottom = (max(box[edge] for box in boxes) + margin for edge in ("right", "bottom"))
        self.save(
            name, page.screenshot(full_page=True, clip={"x": x, "y": y, "width": right - x, "height": bottom - y})
        )


def settle(page: Page) -> None:
    """Waits for the images, and removes focus rings and hover effects."""
    if page.locator(".film:visible").count() > 0:
        expect(page.locator(".film:visible").first).to_have_attribute("data-state", "ready")
    page.mouse.move(0, 0)
    page.evaluate("document.activeElement.blur(); scrollTo(0, 0)")
    page.evaluate("new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))")


def resize(officer: Officer, width: int, height: int) -> None:
    officer.page.set_viewport_size({"width": width, "height": height})


def acknowledge_alarms(officer: Officer) -> None:
    """Their banner would head every picture."""
    officer.visit("/alarms")
    forms = officer.page.locator(".alarm form")
    while forms.count() > 0:
        submit(officer, forms.first, "Acknowledge", reason="Instruction followed")


def scan(demo: Demo, officer: Officer, container: str, image: str) -> str:
    """As in the tour, the scanner's folder gets an image, and the declaration follows. Returns the number of the case."""
    shutil.copyfile(SAMPLES / image, demo.folder / "scanner" / f"{container}.png")
    wait_for(officer, f"/log?find={container}", "#scans", "Automatic analysis")
    declaration = (SAMPLES / "declaration.xml").read_text().replace(SAMPLE_CONTAINER, container)
    (demo.folder / "declaration.xml").write_text(declaration.replace("SAMPLE-1", f"SAMPLE-{container}"))
    demo.run("announce", "--declaration", "declaration.xml")
    wait_for(officer, f"/log?find={container}", "main:not(:has(#gate [data-kind=screening]))", "Green coffee")
    return officer.page.url.rpartition("/")[2]


def casework(album: Album, demo: Demo, officer: Officer) -> None:
    page = officer.page
    officer.visit("/targeting/rules")
    samples = f"container.number in {[SAMPLE_CONTAINER, CLEAN_CONTAINER]}"
    submit(
        officer, page.locator("#rule"), "Add rule", name="coffee", expression=samples, reason="New importer of coffee"
    )
    clean, case = (
        scan(demo, officer, CLEAN_CONTAINER, "honest.png"),
        scan(demo, officer, SAMPLE_CONTAINER, "hidden.png"),
    )
    acknowledge_alarms(officer)
    resize(officer, WIDE, 1000)
    officer.visit(f"/case/{case}")
    assert "Selected for examination" not in page.inner_text("#headline"), "the random sample drew this case; run again"
    album.crop("case", page, ".lead", ".side")
    album.crop("scanners", page, "#scans")
    page.get_by_role("radio", name="Refer for examination").check()
    page.locator("#decide [name=code]").select_option(label="Suspicion not resolved")
    page.locator("#decide [name=reason]").fill("Coffee does not explain the dense object near the doors.")
    album.crop("decision", page, "#decide")
    page.get_by_role("button", name="Check and sign").click()
    officer.press("Sign")
    officer.visit(f"/examinations/{case}")
    album.crop("examination", page, "h1", "#where", "#result [type=datetime-local]")
    resize(officer, WIDE, 780)
    officer.visit(f"/case/{case}/compare?with={clean}")
    expect(page.locator(".film[data-state=ready]")).to_have_count(2)
    album.crop("compare", page, ".station-bar", ".film >> nth=1", margin=0)
    officer.visit(f"/case/{case}")
    entry = (
        page.locator(":is(li, tr)", has_text="Scan recorded").locator("a[href^='/log/']").first.get_attribute("href")
    )
    assert entry
    officer.visit(entry)
    officer.sees("#proof", "matches the root hash")
    album.crop("log", page, "h1", ".proof")


def supervision(album: Album, officer: Officer, supervisor: Officer) -> None:
    officer.visit("/targeting")
    hold = officer.page.locator("#holds li", has_text="replaced seal")
    hold.get_by_text("Lift the hold").click()
    submit(
        officer, hold, "Request lifting", reason="Customs at the port of loading replaced the seal after its own check."
    )
    acknowledge_alarms(supervisor)
    for name, path, selectors in [
        ("approvals", "/queue?show=approvals", ["#approvals"]),
        ("queue", "/queue", ["header.bar", "#cases"]),
        ("search", "/search?q=coffee", ["header.bar", "#results tbody tr >> nth=5"]),
        ("reports", "/reports/kpi", ["article > h2", "article section [role=img][aria-label^=Chart]"]),
    ]:
        resize(supervisor, DESKTOP if "header.bar" in selectors else WIDTH, 800)
        supervisor.visit(path)
        album.crop(name, supervisor.page, *selectors, margin=6)
    supervisor.visit("/reports/analysts")
    supervisor.page.get_by_role("heading", name="Blind double reading").click()
    album.crop("analysts", supervisor.page, "article > h2", "#report-analyst_agreement table", margin=6)


def reading(album: Album, demo: Demo, analyst: Officer) -> None:
    """Under this policy every scan is read."""
    page = analyst.page
    demo.run("policy", "activate", str(POLICY), "--reason", "Every scan is read")
    scan(demo, analyst, SAMPLE_CONTAINER, "hidden.png")
    acknowledge_alarms(analyst)
    resize(analyst, WIDE, 660)
    analyst.visit("/reading")
    set_duty(analyst, "Start duty")
    while shown(analyst) != SAMPLE_CONTAINER:
        send(analyst, "c Enter")
    keys(analyst, "Space")
    page.locator(SHEET).get_by_role("radio", name="Suspicious").check()
    page.locator(f"{SHEET} [name=remark]").fill("Dense block among the sacks, near the doors.")
    album.crop("reading-mode", page, ".station", margin=0)


def vessel_containers(demo: Demo) -> int:
    [terminal] = demo.read("PlanningService/GetOutlook", terminal="T1", brief=True)["terminals"]
    return max((vessel["containers"] for vessel in terminal.get("vessels", [])), default=0)


def first_pages(album: Album, demo: Demo, operator: Officer) -> None:
    """The default demo, once its vessel is announced."""
    eventually("the vessel is announced", lambda: vessel_containers(demo) >= VESSEL_CONTAINERS)
    resize(operator, DESKTOP, 800)
    wait_for(operator, "/lanes", "#lane-1", "Measured")
    acknowledge_alarms(operator)
    wait_for(operator, "/lanes", "main:has(.best) #lane-1", "Scanning")
    album.crop("lanes", operator.page, "header.bar", "#lane-4", margin=0)
    operator.visit("/today")
    album.crop("today", operator.page, "header.bar", "#today", margin=6)


def operations(album: Album, demo: Demo, operator: Officer) -> None:
    demo.run("cluster", "wait", "--timeout", "120s")
    wait_for(operator, "/cluster", "h1", "All 3 nodes are up")
    album.crop("cluster", operator.page, "h1", "main table")
    demo.run("drill", "run", "leader-lost", "--to", "reports")
    [report] = (demo.folder / "reports").glob("*leader-lost*.html")
    operator.page.goto(report.as_uri())
    album.crop("drill", operator.page, "h1", "tr:has-text('Reads saw')", margin=6)


def announce_vessel(demo: Demo, name: str, serials: range, arrives_at: int) -> None:
    """Announces a vessel whose containers are discharged at 120 an hour. Every second one is due within an hour."""
    for index, serial in enumerate(serials):
        ready_at = arrives_at + index * MINUTE_MS // 2
        call = {"vesselName": name, "voyage": "42W", "arrivesAtMs": arrives_at}
        goods = [{"sequence": 1, "commodityCode": "090111", "description": "Green coffee"}]
        announcement = {
            "equipmentId": container_number(serial),
            "terminal": "T1",
            "readyAtMs": ready_at,
            "dueAtMs": ready_at + 60 * MINUTE_MS if index % 2 == 0 else None,
            "manifest": {"goods": goods, "routing": {"direction": "DIRECTION_IMPORT", "inbound": call}},
        }
        demo.write("InspectionService/Announce", announcement=announcement)


def plan_peak(demo: Demo, operator: Officer) -> None:
    """Two vessels are due on a day with maintenance on lane 2, and without a crew for lane 3."""
    hour = 60 * MINUTE_MS
    start = demo.now_ms() // hour * hour
    demo.run("lane", "close", "3", "--reason", "No crew")
    plan_closure(operator, 2, start + 3 * hour, start + 9 * hour, "Detector service")
    announce_vessel(demo, "CORAL TERN", range(700), start + 2 * hour)
    announce_vessel(demo, "JADE GANNET", range(700, 900), start + 14 * hour)


def planning(album: Album, demo: Demo, operator: Officer) -> None:
    plan_peak(demo, operator)
    resize(operator, WIDE, 800)
    operator.visit("/lanes/2/calendar")
    album.crop("calendar", operator.page, "h1", ".desk")
    wait_for(operator, "/lanes", "#outlook:has(.best)", "JADE GANNET")
    album.crop("outlook", operator.page, ".outlook", margin=4)


def main() -> None:
    browser_program, program, folder = sys.argv[1:]
    # Ends the demo as Ctrl-C does.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    album = Album(Path(folder))
    album.folder.mkdir(parents=True, exist_ok=True)
    with running_demo(program, "--nodes 1 --lanes 4 --scan-budget 30") as demo, chromium(browser_program) as browser:
        officer = person(demo, browser, "officer-1")
        for reason in ("Radiation", "heavier than declared"):
            wait_for(officer, "/queue", "#cases", reason)
        casework(album, demo, officer)
        supervision(album, officer, person(demo, browser, "officer-2"))
    with running_demo(program, "--nodes 1 --lanes 1 --containers 1") as demo, chromium(browser_program) as browser:
        reading(album, demo, person(demo, browser, "analyst-1"))
    # At this speed, the lanes keep their rates on a busy machine.
    with running_demo(program, "--speed 2") as demo, chromium(browser_program) as browser:
        first_pages(album, demo, person(demo, browser, "operator"))
    with running_demo(program, "--lanes 3 --sensors basic") as demo, chromium(browser_program) as browser:
        operations(album, demo, person(demo, browser, "operator"))
    options = "--nodes 1 --lanes 3 --sensors basic --containers 1"
    with running_demo(program, options) as demo, chromium(browser_program) as browser:
        planning(album, demo, person(demo, browser, "operator"))


if __name__ == "__main__":
    main()

"""A port operator's peak on three nodes, with planned maintenance, a breakdown and a killed leader.

    console_peak.py BROWSER PORTCULLIS

All waiting containers get one cut-off, which the working lanes are too slow to meet. They are busy until then with or
without the remedy, so the remedy saves exactly the containers that its lane scans before the cut-off.

The port's clock runs 60 times as fast. The peak therefore waits on board until the slow steps in the browser are done.
"""

import re
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from itertools import islice
from typing import Any

from browser import DESKTOP, MARKUP, PHONE, Officer
from catalogue import like, say
from console_demo import Demo, running_demo
from console_desk import submit, wait_for
from playwright.sync_api import expect
from reading_port import chromium, eventually

MINUTE_MS = 60_000
CONTAINERS = 140
MAINTAINED, SPARE, BROKEN, LATE_SHIFT = 1, 2, 3, 4
MAINTENANCE_MS = 8 * MINUTE_MS
# In this time, two lanes scan about three quarters of the peak.
CUT_OFF_MS = 45 * MINUTE_MS


@dataclass
class Scan:
    lane: int
    ended_at: int


def local_time(at: int) -> str:
    """For a `datetime-local` field. The demo's clock shows UTC."""
    return datetime.fromtimestamp(at / 1000, UTC).strftime("%Y-%m-%dT%H:%M")


def plan_closure(operator: Officer, lane: int, start: int, end: int, reason: str) -> None:
    operator.visit(f"/lanes/{lane}/calendar")
    fields = {"from": local_time(start), "until": local_time(end), "reason": reason, "officer": "olga"}
    submit(operator, operator.page.locator("#plan"), say("calendar-add"), **fields)


def outlook(demo: Demo) -> Any:
    return demo.read("PlanningService/GetOutlook", terminal="T1", containersMax=CONTAINERS)["terminals"][0]


def lane_state(demo: Demo, number: int) -> Any:
    return next(lane for lane in demo.read("LaneService/ListLanes")["lanes"] if lane["definition"]["lane"] == number)


def measure_two_lanes(demo: Demo) -> list[str]:
    """Has two lanes work while the demo's containers arrive. Returns those that are left waiting."""
    demo.write("PlanningService/ChangeLaneCalendar", lane=LATE_SHIFT, change={"hours": "Mo-Fr 20:00-22:00"})
    demo.write("LaneService/CloseLane", lane=BROKEN, reason="Weighbridge fault")
    next(islice(demo.events("announced"), CONTAINERS - 1, None))
    waiting = [container["equipmentId"] for container in outlook(demo)["queue"]]
    assert len(waiting) >= 60, f"no peak has formed: {len(waiting)} wait"
    # The first ones are about to be called up, which would fix their times.
    return waiting[6:]


def expect_vessel(demo: Demo, containers: list[str], arrives_at: int) -> int:
    """Returns the cut-off."""

    def amend(container: str) -> None:
        times = {"readyAtMs": arrives_at, "dueAtMs": arrives_at + CUT_OFF_MS}
        demo.write("InspectionService/AmendAnnouncement", equipmentId=container, **times)

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(amend, containers))
    return arrives_at + CUT_OFF_MS


def keep_the_calendar(demo: Demo, operator: Officer) -> None:
    """One lane works only late shifts. A mistake keeps its input, and a closure can be cancelled."""
    page, tomorrow = operator.page, demo.now_ms() + 24 * 60 * MINUTE_MS
    operator.visit(f"/lanes/{LATE_SHIFT}/calendar")
    submit(operator, page.locator("#hours"), say("calendar-save-hours"), hours="Mo-Fr 18:00-25:61")
    expect(page.locator(".problem")).to_be_visible()
    expect(page.locator("[name=hours]")).to_have_value("Mo-Fr 18:00-25:61")
    submit(operator, page.locator("#hours"), say("calendar-save-hours"), hours="Mo-Fr 18:00-22:00")
    submit(operator, page.locator("#standard"), say("calendar-save-standard"), standard="12")
    plan_closure(operator, LATE_SHIFT, tomorrow, tomorrow + 60 * MINUTE_MS, MARKUP)
    operator.sees("#periods", MARKUP)
    operator.check()
    operator.press(say("calendar-cancel"))
    operator.sees("#periods", say("calendar-no-periods"))
    operator.visit("/lanes")
    operator.sees(f"#lane-{LATE_SHIFT}", say("calendar-opens", time="18:00"))
    operator.sees("#outlook", say("outlook-standard", time="12 h"))


def break_down(demo: Demo, operator: Officer) -> None:
    """The lane's weighbridge is replaced by one that never connects."""
    definition = lane_state(demo, BROKEN)["definition"]
    [weighbridge] = [device for device in definition["devices"] if device["id"].endswith("weighbridge")]
    weighbridge["id"] += "-new"
    demo.write("LaneService/DefineLane", definition=definition)
    demo.run("lane", "open", str(BROKEN))
    operator.sees(f"#lane-{BROKEN}", say("board-unable"))
    operator.sees(f"#lane-{BROKEN} .health div.soon", re.compile("weighbridge", re.IGNORECASE))


def kill_the_leader(demo: Demo, operator: Officer) -> Demo:
    """Returns the demo as seen from a surviving node, to which the operator has moved."""
    eventually("a node leads", lambda: "leader" in demo.read("ClusterService/GetStatus"))
    status = demo.read("ClusterService/GetStatus")
    leader = status["leader"]
    survivor = next(node for node in status["nodes"] if node["id"] != leader)
    demo = replace(demo, base=f"http://{survivor['address']}")
    operator.base = demo.base
    demo.kill_node(leader)
    eventually("another node leads", lambda: demo.read("ClusterService/GetStatus").get("leader", leader) != leader)
    operator.visit("/lanes")
    expect(operator.page.locator("#wall")).not_to_contain_text(say("board-unknown"))
    return demo


def apply_the_remedy(operator: Officer) -> tuple[int, int]:
    """Follows the alarm to the outlook, and opens the spare lane. Returns the range of deadlines that it promised."""
    page = operator.page
    operator.click_link(wait_for(operator, "/alarms", "[id='outlook:T1'] a", say("outlook-open-page")))
    operator.sees(".outlook.attention .headline", like("outlook-will-miss", count=r"\d+"))
    remedy = page.locator(f".remedy[data-lane='{SPARE}']")
    # The focus stops live updates, so the promise that is read is the one that is applied.
    remedy.get_by_role("button").focus()
    promised = [int(number) for number in re.findall(r"\d+", remedy.locator(".saves").inner_text())]
    operator.press(say("open-lane-number", lane=SPARE), remedy)
    operator.sees(".notice", say("outlook-applied"))
    expect(remedy).to_have_count(0)
    return min(promised), max(promised)


def look_around(operator: Officer) -> None:
    """The pages show the coming peak, and fit a desk and a phone."""
    page = operator.page
    page.click("#missed-T1 summary")
    operator.check()
    operator.visit("/lanes/queue?terminal=T1")
    operator.sees("tbody", say("calling-order-late"))
    operator.visit("/today")
    expect(page.locator("#today-lanes.attention")).to_be_visible()
    page.set_viewport_size({"width": PHONE, "height": 800})
    operator.visit("/lanes")
    replace(operator, width=PHONE).check()
    page.set_viewport_size({"width": DESKTOP, "height": 800})


def watch_the_queue(operator: Officer) -> None:
    """An unfolded list stays open and live."""
    operator.page.click("#queue-T1 summary")
    first = operator.page.locator("#queue-T1 tbody tr .id").first
    expect(first).not_to_have_text(first.text_content() or "")
    expect(first).to_be_visible()


def wait_for_scans(demo: Demo) -> dict[str, Scan]:
    lanes, scans = {}, {}
    for event in demo.events("pass_started", "concluded"):
        if event["kind"] == "pass_started":
            lanes[event["inspections"][0]] = event["lane"]
            continue
        scans[event["inspections"][0]] = Scan(lanes[event["inspections"][0]], int(event["atMs"]))
        if len(scans) == CONTAINERS:
            break
    return scans


def play(demo: Demo, operator: Officer) -> None:
    vessel = measure_two_lanes(demo)
    expect_vessel(demo, vessel, demo.now_ms() + 10 * 60 * MINUTE_MS)
    demo.run("lane", "close", str(SPARE), "--reason", "No crew")
    keep_the_calendar(demo, operator)
    break_down(demo, operator)
    look_around(operator)

    # The vessel comes early.
    start = (demo.now_ms() // MINUTE_MS + 30) * MINUTE_MS
    plan_closure(operator, MAINTAINED, start, start + MAINTENANCE_MS, "Lamp change")
    cut_off = expect_vessel(demo, vessel, demo.now_ms() + 2 * MINUTE_MS)
    demo = kill_the_leader(demo, operator)
    low, high = apply_the_remedy(operator)
    applied_at, predicted = demo.now_ms(), outlook(demo)
    watch_the_queue(operator)
    operator.page.close()

    alarm_at = next(int(event["atMs"]) for event in demo.events("alarm_raised") if "outlook:T1" in str(event))
    scans = wait_for_scans(demo)
    late = [scan for scan in scans.values() if scan.ended_at > cut_off]
    saved = [scan for scan in scans.values() if scan.lane == SPARE and applied_at < scan.ended_at <= cut_off]
    cleared_at = max(scan.ended_at for scan in scans.values())
    clears_in = {key: (int(at) - applied_at) // MINUTE_MS for key, at in predicted["clearsAtMs"].items()}
    print(f"saved {len(saved)}, promised {low} to {high}; missed {len(late)}, predicted {predicted['missedCount']}")
    print(f"the last scan ended after {(cleared_at - applied_at) // MINUTE_MS} minutes, predicted {clears_in}")
    assert late, "no deadline was missed, so the lanes were not busy until the cut-off"
    assert alarm_at < cut_off, f"the alarm came {alarm_at - cut_off} ms after the first missed deadline"
    assert low <= len(saved) <= high, f"the remedy saved {len(saved)} deadlines, not {low} to {high}"
    maintained = [scan.ended_at for scan in scans.values() if scan.lane == MAINTAINED]
    # A container that was called up before the closure is still scanned.
    during = [at for at in maintained if start + MAINTENANCE_MS // 2 < at < start + MAINTENANCE_MS]
    assert not during and max(maintained) > start + MAINTENANCE_MS, "the lane did not follow its calendar"


def main() -> None:
    browser_program, program = sys.argv[1:]
    # Ends the demo as Ctrl-C does.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options = f"--lanes 4 --sensors basic --containers {CONTAINERS} --speed 60"
    with chromium(browser_program) as browser, running_demo(program, options) as demo:
        play(demo, Officer.arrive(browser, demo.base, DESKTOP))


if __name__ == "__main__":
    main()

"""The officers' steps while a scanner is down, and after a burst of alarms."""

from collections.abc import Sequence

from browser import MARKUP
from pilot_user import User
from playwright.sync_api import expect

REASON = f"X-ray down {MARKUP}"


def propose_waiver(user: User, containers: Sequence[str] = ()) -> None:
    """Starts at the scanner's status. Without containers, the waiver covers the terminal."""
    user.navigate("/equipment")
    user.follow("Scanner down? Waive scans")
    user.page.select_option("#propose [name=scope]", "list" if containers else "terminal")
    user.submit("Request the waiver", {"containers": "\n".join(containers), "reason": REASON})
    user.sees("#waivers [data-state=proposed]", REASON)
    expect(user.page.locator("#waivers [value=confirm]")).to_have_count(0)


def confirm_waiver(user: User) -> None:
    """The second officer finds the proposal in the queue."""
    user.visit("/queue?show=approvals")
    user.follow("Review the waiver")
    user.submit("Approve", {"reason": "repair is ordered"})
    user.sees("#waivers [data-state=active]", f"Approved by {user.account.name}")


def check_waived(user: User, case_path: str) -> None:
    user.waits_for(case_path, "main", "Two officers waived its scan")
    user.sees("#checks summary [data-state=not_made]", "Image")
    user.sees("#decisions", REASON)
    expect(user.page.locator("main")).not_to_contain_text("No risk indicators")


def end_waiver(user: User, revoke: bool = False) -> None:
    user.navigate("/equipment")
    user.follow(user.page.inner_text("#scan-waivers .notice a"))
    user.submit("End and revoke releases" if revoke else "End now", {"reason": "repaired"})
    user.sees("main", "The waiver has ended.")
    expect(user.page.locator("#waivers [data-state=active]")).to_have_count(0)


def acknowledge_together(user: User, kind: str) -> int:
    """Acknowledges the two or more alarms of a kind, and returns their number."""
    user.visit("/alarms")
    group = user.page.locator(f"[data-together={kind}]")
    group.locator("summary").click()
    boxes = group.locator("[type=checkbox]")
    count = boxes.count()
    # As if the first alarm had been renewed since the page was loaded.
    boxes.first.evaluate("box => box.value -= 1")
    user.submit("Acknowledge the ticked alarms", {"reason": MARKUP})
    user.sees("h1", f"{count - 1} acknowledged, 1 refused")
    user.sees("#refused", "raised again")
    user.visit("/alarms")
    form = f".alarm[id^='{kind}:'] form"
    user.press("Acknowledge", user.fill(form, {"reason": MARKUP}))
    expect(user.page.locator(form)).to_have_count(0)
    return count

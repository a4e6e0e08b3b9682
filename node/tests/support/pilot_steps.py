"""The four weeks of `docs/pilot.md`, step by step."""

import csv
import json
import re
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path

from browser import MARKUP
from pilot_site import Site, Terminal, csv_file, workbook
from pilot_user import Account, User
from playwright.sync_api import FilePayload, expect
from reading_port import container_number, eventually

# Training needs 20 compliant scans, and the agreement 20 results.
MONDAY = [container_number(serial) for serial in range(4)]
TUESDAY = [container_number(serial) for serial in range(4, 21)]
SMUGGLER, UPLOADED, STAYING, STOPPED_ELSEWHERE = MONDAY
FALSE_ALARM, RETURNING = TUESDAY[:2]
SHADOWED, ENFORCED = container_number(21), container_number(22)
LISTED_TRADER = "Zarvenko Shipping LLC"
PAPERS = "Explained by documents or seal"
RELEASE_CHOICE = "#decide label:has([name=ruling][value='1'])"
# Positions among the laden scans: one that the shipped image model flags, and a run that it passes.
FLAGGED_SCAN, CLEAN_SCANS = 11, slice(25, 48)


def choose_scans(folder: Path) -> tuple[Path, Iterator[Path]]:
    with (folder / "labels.csv").open() as labels:
        laden = [folder / row["file"] for row in csv.DictReader(labels) if row["set"] == "laden"]
    return laden[FLAGGED_SCAN], iter(laden[CLEAN_SCANS])


@dataclass
class Office:
    site: Site
    admin: User
    senior: User
    officer: User
    second_browser: Callable[[Account], AbstractContextManager[User]]
    flagged_scan: Path
    clean_scans: Iterator[Path]
    test_data: Path
    # What lists are uploaded as, while the office scans only listed containers.
    list_purpose: str = ""
    # The path of each container's latest case.
    cases: dict[str, str] = field(default_factory=dict)
    terminal: Terminal = field(init=False)
    guard: User = field(init=False)

    def start_day(
        self, day: str, containers: list[str], file: Callable[[str, list[list[str]]], FilePayload] = workbook
    ) -> None:
        """The administrator uploads the list, and the trucks are scanned."""
        rows = [["Container", "Goods", "HS code", "Origin", "Consignee", "B/L"]]
        for at, container in enumerate(containers):
            consignee = LISTED_TRADER if container == SMUGGLER else "Rösterei Nordlicht GmbH"
            rows.append([container, f"Green coffee {MARKUP}", "090111", "BR", consignee, f"{day.upper()}{at:03}"])
        self.cases |= self.admin.upload_list(file(day, rows), len(containers), self.list_purpose)
        for container in containers:
            if container != UPLOADED:
                image = self.flagged_scan if container == FALSE_ALARM else next(self.clean_scans)
                self.site.scan(container, image, day)

    def release(self, container: str) -> None:
        """The senior officer signs too if the case needs two."""
        for user in (self.officer, self.senior):
            user.waits_for(self.cases[container], RELEASE_CHOICE, "Release")
            user.sign("Release", PAPERS)
            if "Awaiting another officer" not in user.page.inner_text("#decide"):
                break

    def alarms(self, *kinds: str) -> list[str]:
        self.senior.navigate("Alarms")
        names = [alarm.get_attribute("id") or "" for alarm in self.senior.page.locator("section.alarm").all()]
        return [name for name in names if name.split(":")[0] in kinds]


def enrol_the_team(office: Office) -> None:
    admin = office.admin
    admin.enrol(office.site.summary["url"])
    for user, role in [(office.senior, "ROLE_SENIOR_OFFICER"), (office.officer, "ROLE_OFFICER")]:
        user.enrol(admin.invite(user.account.name, [role, "ROLE_IMAGE_ANALYST"]))
        user.sees("#observe-only", "Lane 1 is observe-only.")
        admin.navigate("People")
        admin.sees(f"[data-user={user.account.name}] .tag", "Confirmed")
    office.senior.checks_criteria(dict.fromkeys(["scans", "decided", "agreement", "cargo", "trained", "gate"], "open"))
    office.officer.follow("Help")


def turn_second_readings_off(office: Office) -> None:
    office.admin.set_second_readings(0)


def import_a_watch_list(office: Office) -> None:
    senior = office.senior
    senior.visit("/targeting/watchlists")
    senior.follow("Import a watch list")
    rows = [["Name", "Type", "Reason"], [LISTED_TRADER, "company", MARKUP]]
    senior.submit("Import", {"name": "local"}, csv_file("local", rows))
    senior.sees("#upload-summary", "local is imported. Entries: 1.")


def list_and_scan(office: Office) -> None:
    office.start_day("monday", MONDAY, csv_file)
    office.admin.waits_for("/equipment", "#scanners td.r", str(len(MONDAY) - 1))
    office.admin.sees("#scanners", "No fault")


def upload_a_scan(office: Office) -> None:
    admin, image = office.admin, next(office.clean_scans).read_bytes()
    admin.navigate("Uploads")
    admin.submit("Upload scan", {"containers": UPLOADED}, {"name": "a.jpg", "mimeType": "image/jpeg", "buffer": image})
    expect(admin.page.locator("#upload-summary a")).to_have_attribute("href", office.cases[UPLOADED])


def read_in_the_second_browser(office: Office) -> None:
    with office.second_browser(office.officer.account) as officer:
        officer.log_in_with(officer.account.code())
        officer.read(MONDAY, suspicious=SMUGGLER)


def decide_the_uploaded_scan(office: Office) -> None:
    officer = office.officer
    officer.waits_for("/queue", "#cases tr", UPLOADED)
    expect(officer.page.locator("#cases tr", has_text=STAYING)).to_have_count(0)
    officer.visit(office.cases[UPLOADED])
    officer.sees("main", "uploaded by")
    office.release(UPLOADED)
    officer.sees("#headline", "Released")


def examine_and_seize(office: Office) -> None:
    officer, case = office.officer, office.cases[SMUGGLER]
    officer.waits_for(case, "#hits", LISTED_TRADER)
    officer.sees(".marked", f"slab {MARKUP}")
    officer.sign("Refer for examination", "Suspicion not resolved")
    officer.navigate("Examinations")
    officer.sees("main", SMUGGLER)
    officer.visit(case.replace("case", "examinations"))
    officer.page.check("#result [name=method][value=full]")
    officer.page.check("#result [name=found][value=yes]")
    officer.page.select_option("#result [name=family-1]", "narcotics")
    officer.submit("Record result", {"goods-1": "cocaine", "quantity-1": "12.5", "unit-1": "kg", "notes": MARKUP})
    officer.sees("#records", MARKUP)
    officer.visit(case)
    officer.sign("Seize", "Prohibited goods found")
    officer.sees("#headline", "Seized")


def back_up_and_test_a_restore(office: Office) -> None:
    admin = office.admin
    # The worker starts with one job of each kind, and a kind cannot be requested twice at once.
    admin.waits_for("/pilot", "#criterion-restore [data-state=met]", "Met")
    admin.navigate("Equipment")
    admin.sees("#last-good", "A backup with scans every night")
    for button, kind in [("Back up now", "Backup"), ("Test a restore", "Test restore")]:
        admin.request_job(button)
        admin.finish_job(kind)


def check_week_1(office: Office) -> None:
    met = dict.fromkeys(["records", "decided", "backup", "restore"], "met")
    office.senior.checks_criteria({"scans": "manual", **met})


def trucks_leave_before_their_verdicts(office: Office) -> None:
    admin = office.admin
    office.start_day("tuesday", TUESDAY)
    # One wait for each scan, so that the deadline does not depend on their number.
    for count in range(1, len(TUESDAY) + 1):
        at_least = "|".join(map(str, range(count, len(TUESDAY) + 1)))
        office.senior.waits_for("/pilot", "#criterion-backlog", re.compile(rf"Waiting images: ({at_least})\."))
    gate_log = workbook("gate", [["Container", "Haulier"], *([container, MARKUP] for container in TUESDAY)])

    def all_are_assessed() -> bool:
        admin.navigate("Uploads")
        admin.submit("Preview gate-outs", {}, gate_log)
        return admin.page.locator("#upload-preview tr", has_text="May leave.").count() == len(TUESDAY) - 1

    eventually("only the flagged container may not leave", all_are_assessed)
    admin.press("Confirm gate-outs")
    admin.sees("#upload-summary", f"Gate-out recorded: {len(TUESDAY) - 1}")
    admin.sees(f"#upload-results tr:has-text('{FALSE_ALARM}')", "Left without a release")


def recover_a_forgotten_password(office: Office) -> None:
    """In German, since the page of recovery codes cannot be loaded again for a screenshot."""
    senior, account = office.senior, office.senior.account
    senior.press("Log out")
    senior.visit("/login")
    senior.follow("Forgotten password")
    senior.press("Deutsch")
    account.password = "three cranes at low tide"
    factors = {"name": account.name, "recovery": account.recovery_codes.pop(), "code": account.code()}
    senior.submit("Speichern", {**factors, "new-password": account.password, "repeated": account.password})
    senior.keep_recovery_codes()
    senior.press("English")
    senior.press("Log out")
    senior.log_in_with(account.recovery_codes.pop())
    senior.visit("/me")
    senior.sees("#account", "Unused recovery codes: 9")


def replace_a_lost_phone_and_change_credentials(office: Office) -> None:
    admin, account = office.admin, office.admin.account

    def save(factor: str, values: dict[str, str]) -> None:
        factors = {"name": account.name, "password": account.password, factor: account.recovery_codes.pop()}
        admin.submit("Save", {**factors, **values})
        admin.keep_recovery_codes()
        admin.visit("/me")

    def new_phone() -> dict[str, str]:
        account.key, account.spent_step = admin.page.inner_text("#totp-key"), 0
        return {"new-code": account.code()}

    admin.press("Log out")
    admin.visit("/login")
    admin.follow("Lost phone")
    save("recovery", new_phone())
    admin.follow("Change phone")
    save("code", new_phone())
    admin.follow("New recovery codes")
    save("code", {})
    admin.follow("Change password")
    password = "a ferry behind the mole"
    save("code", {"new-password": password, "repeated": password})
    account.password = password
    admin.press("Log out")
    admin.log_in_with(account.code())


def clear_the_backlog(office: Office) -> None:
    office.senior.read(TUESDAY)
    office.officer.navigate("Queue")
    expect(office.officer.page.locator("#cases td.box a")).to_have_text([FALSE_ALARM])
    office.release(FALSE_ALARM)
    assert not office.alarms("exit", "late", "alone")


def compare_with_the_present_process(office: Office) -> None:
    officer, senior = office.officer, office.senior
    officer.visit(office.cases[SMUGGLER])
    officer.page.select_option("#present-process [name=outcome]", "found")
    officer.press("Save result")
    officer.sees("#present-process b", "Stopped, with a find")
    rows = [[one, "stopped" if one == STOPPED_ELSEWHERE else "released"] for one in MONDAY + TUESDAY if one != SMUGGLER]
    senior.navigate("Pilot")
    senior.submit("Preview results", {}, workbook("results", [["Container", "Result"], *rows, [SHADOWED, MARKUP]]))
    senior.sees("main", "One row will not be recorded")
    senior.sees("main tbody tr", MARKUP)
    senior.press(f"Record {len(rows)} results")
    senior.waits_for("/pilot", "#criterion-agreement", f"Compared: {len(rows) + 1}.")
    senior.follow("Agreement")
    senior.unfold("Containers with different results")
    different = senior.page.inner_text("#report-disagreements")
    assert {one for one in office.cases if one in different} == {FALSE_ALARM, STOPPED_ELSEWHERE}


def a_container_returns(office: Office) -> None:
    earlier = office.cases[RETURNING]
    office.start_day("friday", [RETURNING])
    assert office.cases[RETURNING] != earlier
    office.officer.read([RETURNING])
    office.officer.waits_for(office.cases[RETURNING], "#decide", "was observed only")
    office.officer.waits_for(earlier, "#decide", "has departed")


def check_week_2(office: Office) -> None:
    office.senior.checks_criteria({"backlog": "met", "agreement": "manual", "cargo": "manual"})


def train_and_read_the_report(office: Office) -> None:
    admin, senior = office.admin, office.senior
    admin.change_scan_scope("all", "listed")
    office.list_purpose = "order"
    senior.navigate("Alarms")
    senior.press("Acknowledge", senior.fill("[id='draw:changed']", {"reason": "we scan one in ten"}))
    admin.navigate("Policies")
    admin.follow("Hold rate and training")
    admin.page.select_option("[name=quick]", "1")
    admin.submit("Start training", {"hold_rate": "20"})
    admin.finish_job("Quick training")
    # Every visit but the smuggler's, with the returning container twice.
    admin.sees("#jobs", f"of {len(MONDAY + TUESDAY)} compliant containers")
    senior.visit("/policies/training")
    senior.follow("Read the report")
    senior.sees("h1", "Commissioning report: trained-")
    senior.sees("body", "found in laden containers")
    senior.visit("/today")


def run_in_shadow(office: Office) -> None:
    admin = office.admin
    admin.follow("Run in shadow or activate")
    admin.unfold("Run it in shadow")
    admin.submit("Start shadow run", {"reason": MARKUP})
    admin.sees(".gist", "runs in shadow")
    office.start_day("wednesday", [SHADOWED])
    office.officer.read([SHADOWED])
    office.senior.waits_for("/rollout", ".candidate", "Containers in shadow: 1")


def check_week_3(office: Office) -> None:
    # One container is too few to judge a rate.
    office.senior.checks_criteria({"trained": "met", "hold-rate": "open", "lenient": "met"})
    office.senior.sees("#criterion-hold-rate", "of 1. Expected:")


def activate_the_policy(office: Office) -> None:
    admin = office.admin
    admin.navigate("Rollout")
    admin.unfold("Activate")
    admin.submit("Activate for all containers", {"reason": "shadow run accepted"})
    expect(admin.page.locator(".gist")).to_contain_text(re.compile(r"trained-\d+\W+decides every container"))
    admin.set_second_readings(100)
    # The trained policy has kept the choice.
    admin.change_scan_scope("listed", "all")
    office.list_purpose = ""


def report_gate_outs_and_enforce(office: Office) -> None:
    admin, senior = office.admin, office.senior
    switch, gone = "Switch lane 1 to enforcement", [UPLOADED, STOPPED_ELSEWHERE, RETURNING, SHADOWED]
    admin.navigate("Uploads")
    admin.submit("Preview gate-outs", {"numbers": "\n".join(gone)})
    second_exit = admin.page.locator(f"[name=exit][value^={RETURNING}]")
    expect(second_exit).not_to_be_checked()
    second_exit.check()
    admin.press("Confirm gate-outs")
    admin.sees("#upload-summary", f"Gate-out recorded: {len(gone)}")
    senior.navigate("Pilot")
    senior.follow(switch)
    expect(senior.page.locator("#enforcement li")).to_have_text([STAYING])
    senior.submit(switch, {"reason": "week 4"})
    expect(senior.page.locator("#observe-only")).to_have_count(0)


def connect_the_terminal(office: Office) -> None:
    office.terminal = office.site.connect_terminal()
    assert not office.terminal.may_leave(SMUGGLER) and not office.terminal.may_leave(STAYING)
    office.release(STAYING)
    assert office.terminal.may_leave(STAYING)


def a_release_waits_for_both_readings(office: Office) -> None:
    office.start_day("thursday", [ENFORCED])
    for user in (office.officer, office.senior):
        assert not office.terminal.may_leave(ENFORCED)
        user.read([ENFORCED])
    # The trained policy holds one compliant container in five.
    office.officer.waits_for(office.cases[ENFORCED], f"#headline:has-text('Released'), {RELEASE_CHOICE}", "Release")
    if not office.terminal.may_leave(ENFORCED):
        office.release(ENFORCED)
    assert office.terminal.may_leave(ENFORCED)


def a_hold_stops_the_gate(office: Office) -> None:
    office.officer.navigate("Targeting")
    office.officer.submit("Place hold", {"container": STAYING, "reason": f"informant {MARKUP}"})
    office.officer.sees("#holds", MARKUP)
    seen = office.terminal.inspection(STAYING)
    assert not seen["mayLeave"] and [one["kind"] for one in seen["releaseGate"]] == ["customs"], seen
    assert "informant" not in json.dumps(seen), seen


def two_officers_lift_the_hold(office: Office) -> None:
    officer, senior = office.officer, office.senior
    officer.unfold("Lift the hold")
    officer.submit("Request lifting", {"reason": "the test is over"})
    officer.sees("#approvals", "Another officer has to approve it")
    assert not office.terminal.may_leave(STAYING)
    senior.navigate("Targeting")
    senior.submit("Approve", {"reason": "agreed"})
    senior.sees("#holds", "Nothing is on hold")
    office.release(STAYING)
    assert office.terminal.may_leave(STAYING)
    context = {"source": "tos-1", "principal": "system/tos-1", "requestId": "exit"}
    office.terminal.call("RecordExit", {"context": context, "equipmentId": STAYING})
    officer.waits_for(office.cases[STAYING], "#decide", "has departed")


def check_week_4(office: Office) -> None:
    assert not office.alarms("exit", "late", "alone", "account", "record", "backup")
    # No week has passed, and a drill needs three nodes.
    office.senior.checks_criteria({"gate": "manual", "exits": "open", "drill": "open", "outage": "manual"})
    office.senior.sees("#criterion-exits", "Unacknowledged alarms: 0")


def choose_columns_and_read_the_original(office: Office) -> None:
    admin, officer, text = office.admin, office.officer, f"pour Ana Berg {MARKUP}"
    rows = [["Container", "Ladegut", "Caisse", "Zusatz"], [container_number(23), "Green coffee", "payé", text]]
    file = workbook("own-headers", rows)
    admin.navigate("Uploads")
    admin.submit("Preview list", {}, file)
    admin.page.get_by_label("Ladegut").select_option("goods")
    admin.sees("#upload-preview", "Green coffee")
    admin.page.get_by_label("Caisse").select_option("ignore")
    admin.page.check("#unscreened-columns input")
    admin.press("Confirm list")
    case = admin.page.get_attribute("#upload-results a.case-link", "href") or ""
    admin.navigate("Uploads")
    admin.submit("Preview list", {}, file)
    admin.sees("#columns tr:has-text('Ladegut')", "Remembered")
    admin.sees("#unscreened-columns", "payé")
    officer.waits_for(case, "#originals blockquote", text)
    with officer.page.expect_download() as download:
        officer.page.click("#originals a")
    assert download.value.suggested_filename.endswith(".xlsx")
    assert download.value.path().read_bytes() == file["buffer"]


def add_nodes_and_run_a_drill(office: Office) -> None:
    with office.site.added_node(2), office.site.added_node(3):
        office.site.run("drill", "run", "leader-lost", "--to", "reports")
        office.senior.checks_criteria({"drill": "manual"})


STEPS: list[Callable[[Office], None]] = [
    enrol_the_team,
    turn_second_readings_off,
    import_a_watch_list,
    list_and_scan,
    upload_a_scan,
    read_in_the_second_browser,
    decide_the_uploaded_scan,
    examine_and_seize,
    back_up_and_test_a_restore,
    check_week_1,
    trucks_leave_before_their_verdicts,
    recover_a_forgotten_password,
    replace_a_lost_phone_and_change_credentials,
    clear_the_backlog,
    compare_with_the_present_process,
    a_container_returns,
    check_week_2,
    train_and_read_the_report,
    run_in_shadow,
    check_week_3,
    activate_the_policy,
    report_gate_outs_and_enforce,
    connect_the_terminal,
    a_release_waits_for_both_readings,
    a_hold_stops_the_gate,
    two_officers_lift_the_hold,
    check_week_4,
    choose_columns_and_read_the_original,
    add_nodes_and_run_a_drill,
]

"""The four weeks of `docs/pilot.md`, step by step."""

import csv
import json
import re
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path

import catalogue
from browser import MARKUP
from catalogue import like, say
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
RELEASE_CHOICE = "#decide label:has([name=ruling][value='1'])"
# Positions among the laden scans: one that the shipped image model flags, and a run that it passes.
FLAGGED_SCAN, CLEAN_SCANS = 11, slice(25, 48)


@dataclass
class ListWords:
    """What an office writes into its lists."""

    language_name: str
    container: str
    # The columns of a manifest, after the container's.
    headers: list[str]
    goods: str
    origin: str
    haulier: str
    result: str
    released: str
    stopped: str


LISTS = {
    "en": ListWords(
        language_name="English",
        container="Container",
        headers=["Goods", "HS code", "Origin", "Consignee", "B/L"],
        goods="Green coffee",
        origin="BR",
        haulier="Haulier",
        result="Result",
        released="released",
        stopped="stopped",
    ),
    "fr": ListWords(
        language_name="Français",
        container="N° conteneur",
        headers=["Désignation des marchandises", "Code SH", "Pays d'origine", "Destinataire", "Connaissement"],
        goods="Café vert",
        origin="Brésil",
        haulier="Transporteur",
        result="Résultat",
        released="mainlevée",
        stopped="retenu",
    ),
}


def list_words() -> ListWords:
    return LISTS[catalogue.language]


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
        words = list_words()
        rows = [[words.container, *words.headers]]
        for at, container in enumerate(containers):
            consignee = LISTED_TRADER if container == SMUGGLER else "Rösterei Nordlicht GmbH"
            bill = f"{day.upper()}{at:03}"
            rows.append([container, f"{words.goods} {MARKUP}", "090111", words.origin, consignee, bill])
        self.cases |= self.admin.upload_list(file(day, rows), len(containers), self.list_purpose)
        for container in containers:
            if container != UPLOADED:
                image = self.flagged_scan if container == FALSE_ALARM else next(self.clean_scans)
                self.site.scan(container, image, day)

    def release(self, container: str) -> None:
        """The senior officer signs too if the case needs two."""
        for user in (self.officer, self.senior):
            user.waits_for(self.cases[container], RELEASE_CHOICE, say("ruling-release"))
            user.sign(say("ruling-release"), say("reason-papers"))
            if say("waits-for-another-officer") not in user.page.inner_text("#decide"):
                break

    def alarms(self, *kinds: str) -> list[str]:
        self.senior.navigate("/alarms")
        names = [alarm.get_attribute("id") or "" for alarm in self.senior.page.locator("section.alarm").all()]
        return [name for name in names if name.split(":")[0] in kinds]


def enrol_the_team(office: Office) -> None:
    """After the default answers to `setup`, the first steps lead to a team in which someone may upload."""
    admin = office.admin
    admin.enrol(office.site.summary["url"])
    admin.sees("h1", say("first-steps-title"))
    expect(admin.page.locator("li.done")).to_have_count(0)
    for user, job, start in [(office.senior, "senior", "/today"), (office.officer, "officer", "/queue")]:
        user.enrol(admin.invite(user.account.name, job))
        assert user.page.url == user.base + start
        user.sees("#observe-only", say("pilot-banner", count=1, lanes=1))
        assert user.page.locator("header.bar nav > a").count() <= 7
        admin.navigate("/people")
        admin.sees(f"[data-user={user.account.name}] .tag", say("people-confirmed"))
    admin.navigate("/first-steps")
    admin.click_link(admin.page.locator("#step-clerk a"))
    roles = admin.page.locator(f"[data-user={admin.account.name}] [data-action=roles]")
    roles.locator("summary").click()
    roles.locator("[value=ROLE_CLERK]").check()
    admin.submit(say("people-save-roles"), {"reason": "I upload the lists"})
    admin.navigate("/first-steps")
    expect(admin.page.locator("li.done")).to_have_count(3)
    office.senior.checks_criteria(dict.fromkeys(["scans", "decided", "agreement", "cargo", "trained", "gate"], "open"))
    office.officer.follow(say("help-title"))


def turn_second_readings_off(office: Office) -> None:
    office.admin.set_second_readings(0)


def import_a_watch_list(office: Office) -> None:
    senior = office.senior
    senior.visit("/targeting/watchlists")
    senior.follow(say("upload-watchlist"))
    rows = [["Name", "Type", "Reason"], [LISTED_TRADER, "company", MARKUP]]
    senior.submit(say("upload-watchlist-send"), {"name": "local"}, csv_file("local", rows))
    senior.sees("#upload-summary", say("upload-watchlist-done", name="local", count=1))


def list_and_scan(office: Office) -> None:
    office.start_day("monday", MONDAY, csv_file)
    office.admin.waits_for("/equipment", "#scanners td.r", str(len(MONDAY) - 1))
    office.admin.sees("#scanners", say("equipment-ok"))


def upload_a_scan(office: Office) -> None:
    admin, image = office.admin, next(office.clean_scans).read_bytes()
    admin.navigate("/uploads")
    admin.submit(say("upload-scan-send"), {"containers": UPLOADED}, {"name": "a.jpg", "mimeType": "image/jpeg", "buffer": image})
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
    officer.sees("main", like("upload-scan-source", name=office.admin.account.name))
    office.release(UPLOADED)
    officer.sees("#headline", say("status-released"))


def examine_and_seize(office: Office) -> None:
    officer, case = office.officer, office.cases[SMUGGLER]
    officer.waits_for(case, "#hits", LISTED_TRADER)
    officer.sees(".marked", f"slab {MARKUP}")
    officer.sign(say("action-refer"), say("reason-not-cleared"))
    officer.navigate("/examinations")
    officer.sees("main", SMUGGLER)
    officer.visit(case.replace("case", "examinations"))
    officer.page.check("#result [name=method][value=full]")
    officer.page.check("#result [name=found][value=yes]")
    officer.page.select_option("#result [name=family-1]", "narcotics")
    officer.submit(say("exams-record"), {"goods-1": "cocaine", "quantity-1": "12.5", "unit-1": "kg", "notes": MARKUP})
    officer.sees("#records", MARKUP)
    officer.visit(case)
    officer.sign(say("ruling-seize"), say("reason-found"))
    officer.sees("#headline", say("status-seized"))


def back_up_and_test_a_restore(office: Office) -> None:
    admin = office.admin
    # The worker starts with one job of each kind, and a kind cannot be requested twice at once.
    admin.waits_for("/pilot", "#criterion-restore", like("pilot-backup-folder"))
    admin.navigate("/equipment")
    admin.sees("#last-good", say("equipment-nightly"))
    for button, kind in [("equipment-back-up", "job-backup"), ("equipment-test", "job-test-restore")]:
        admin.request_job(say(button))
        admin.finish_job(kind)


def check_week_1(office: Office) -> None:
    met = dict.fromkeys(["records", "decided", "backup", "restore"], "met")
    office.senior.checks_criteria({"scans": "manual", **met})
    office.admin.navigate("/first-steps")
    expect(office.admin.page.locator("li.done")).to_have_count(6)
    office.admin.click_link(office.admin.page.locator("a.brand"))
    office.admin.sees("h1", say("upload-title"))


def trucks_leave_before_their_verdicts(office: Office) -> None:
    admin = office.admin
    office.start_day("tuesday", TUESDAY)
    # One wait for each scan, so that the deadline does not depend on their number.
    for count in range(1, len(TUESDAY) + 1):
        at_least = "|".join(map(str, range(count, len(TUESDAY) + 1)))
        office.senior.waits_for("/pilot", "#criterion-backlog", like("pilot-backlog-now", count=at_least))
    headers = [list_words().container, list_words().haulier]
    gate_log = workbook("gate", [headers, *([container, MARKUP] for container in TUESDAY)])

    def all_are_assessed() -> bool:
        admin.navigate("/uploads")
        admin.submit(say("upload-exits-preview"), {}, gate_log)
        return admin.page.locator("#upload-preview tr", has_text=say("upload-exit-cleared")).count() == len(TUESDAY) - 1

    eventually("only the flagged container may not leave", all_are_assessed)
    admin.press(say("upload-exits-confirm"))
    admin.sees("#upload-summary", f"{say('upload-row-left')}: {len(TUESDAY) - 1}")
    admin.sees(f"#upload-results tr:has-text('{FALSE_ALARM}')", say("upload-row-unreleased"))


def recover_a_forgotten_password(office: Office) -> None:
    """In German, since the page of recovery codes cannot be loaded again for a screenshot."""
    senior, account = office.senior, office.senior.account
    senior.press(say("log-out"))
    senior.visit("/login")
    senior.follow(say("account-forgotten-password"))
    senior.press("Deutsch")
    account.password = "three cranes at low tide"
    factors = {"name": account.name, "recovery": account.recovery_codes.pop(), "code": account.code()}
    save = catalogue.messages("de")["account-save"]
    senior.submit(save, {**factors, "new-password": account.password, "repeated": account.password})
    senior.keep_recovery_codes()
    senior.press(list_words().language_name)
    senior.press(say("log-out"))
    senior.log_in_with(account.recovery_codes.pop())
    senior.visit("/me")
    senior.sees("#account", say("account-codes-left", count=9))


def replace_a_lost_phone_and_change_credentials(office: Office) -> None:
    admin, account = office.admin, office.admin.account

    def save(factor: str, values: dict[str, str]) -> None:
        factors = {"name": account.name, "password": account.password, factor: account.recovery_codes.pop()}
        admin.submit(say("account-save"), {**factors, **values})
        admin.keep_recovery_codes()
        admin.visit("/me")

    def new_phone() -> dict[str, str]:
        account.key, account.spent_step = admin.page.inner_text("#totp-key"), 0
        return {"new-code": account.code()}

    admin.press(say("log-out"))
    admin.visit("/login")
    admin.follow(say("account-lost-phone"))
    save("recovery", new_phone())
    admin.follow(say("account-change-phone"))
    save("code", new_phone())
    admin.follow(say("account-change-codes"))
    save("code", {})
    admin.follow(say("account-change-password"))
    password = "a ferry behind the mole"
    save("code", {"new-password": password, "repeated": password})
    account.password = password
    admin.press(say("log-out"))
    admin.log_in_with(account.code())


def clear_the_backlog(office: Office) -> None:
    office.senior.read(TUESDAY)
    office.officer.navigate("/queue")
    expect(office.officer.page.locator("#cases td.box a")).to_have_text([FALSE_ALARM])
    office.release(FALSE_ALARM)
    assert not office.alarms("exit", "late", "alone")


def compare_with_the_present_process(office: Office) -> None:
    officer, senior = office.officer, office.senior
    officer.visit(office.cases[SMUGGLER])
    officer.page.select_option("#present-process [name=outcome]", "found")
    officer.press(say("pilot-record-one"))
    officer.sees("#present-process b", say("pilot-found"))
    words, others = list_words(), [one for one in MONDAY + TUESDAY if one != SMUGGLER]
    rows = [[one, words.stopped if one == STOPPED_ELSEWHERE else words.released] for one in others]
    results = workbook("results", [[words.container, words.result], *rows, [SHADOWED, MARKUP]])
    senior.navigate("/pilot")
    senior.submit(say("pilot-preview"), {}, results)
    senior.sees("main", say("pilot-rows-skipped", count=1))
    senior.sees("main tbody tr", MARKUP)
    senior.press(say("pilot-record-list", count=len(rows)))
    senior.waits_for("/pilot", "#criterion-agreement", like("pilot-compared-now", count=len(rows) + 1))
    senior.follow(say("pilot-agreement"))
    senior.page.click("details:has(#report-disagreements) > summary")
    different = senior.page.inner_text("#report-disagreements")
    assert {one for one in office.cases if one in different} == {FALSE_ALARM, STOPPED_ELSEWHERE}


def a_container_returns(office: Office) -> None:
    earlier = office.cases[RETURNING]
    office.start_day("friday", [RETURNING])
    assert office.cases[RETURNING] != earlier
    office.officer.read([RETURNING])
    office.officer.waits_for(office.cases[RETURNING], "#decide", say("stage-observed"))
    office.officer.waits_for(earlier, "#decide", say("stage-departed"))


def check_week_2(office: Office) -> None:
    office.senior.checks_criteria({"backlog": "met", "agreement": "manual", "cargo": "manual"})


def train_and_read_the_report(office: Office) -> None:
    admin, senior = office.admin, office.senior
    admin.change_scan_scope("all", "listed")
    office.list_purpose = "order"
    senior.navigate("/alarms")
    senior.press(say("acknowledge"), senior.fill("[id='draw:changed']", {"reason": "we scan one in ten"}))
    admin.navigate("/policies")
    admin.page.select_option("[name=quick]", "1")
    admin.submit(say("training-start"), {"hold_rate": "20"})
    admin.finish_job("job-quick-training")
    # Every visit but the smuggler's, with the returning container twice.
    admin.sees("#jobs", like("training-result", total=len(MONDAY + TUESDAY)))
    for user in (senior, admin):
        user.navigate("/policies")
        user.follow(say("training-report"))
        user.sees("h1", "trained-")
        shows_cases = user.page.locator("img").count() > 0 or "insp-" in user.page.content()
        assert shows_cases == (user is senior), "an administrator gets only the statistics"
        user.visit("/policies")


def run_in_shadow(office: Office) -> None:
    admin = office.admin
    admin.follow(say("training-roll-out"))
    admin.unfold(say("rollout-run-shadow"))
    admin.submit(say("rollout-start-shadow"), {"reason": MARKUP})
    admin.sees(".gist", like("rollout-shadow-runs"))
    office.start_day("wednesday", [SHADOWED])
    office.officer.read([SHADOWED])
    office.senior.waits_for("/policies", ".candidate", say("rollout-shadow-count", count=1))


def check_week_3(office: Office) -> None:
    # One container is too few to judge a rate.
    office.senior.checks_criteria({"trained": "met", "hold-rate": "open", "lenient": "met"})
    office.senior.sees("#criterion-hold-rate", like("pilot-rate-now", count=1))


def activate_the_policy(office: Office) -> None:
    admin = office.admin
    admin.navigate("/policies")
    admin.page.click(".candidate details:has([value=activate]) summary")
    admin.submit(say("rollout-activate-now"), {"reason": "shadow run accepted"})
    admin.sees(".gist", like("rollout-activated", active=r"trained-\d+"))
    admin.set_second_readings(100)
    # The trained policy has kept the choice.
    admin.change_scan_scope("listed", "all")
    office.list_purpose = ""


def report_gate_outs_and_enforce(office: Office) -> None:
    admin, senior = office.admin, office.senior
    switch, gone = say("pilot-enforce", lane=1), [UPLOADED, STOPPED_ELSEWHERE, RETURNING, SHADOWED]
    admin.navigate("/uploads")
    admin.submit(say("upload-exits-preview"), {"numbers": "\n".join(gone)})
    second_exit = admin.page.locator(f"[name=exit][value^={RETURNING}]")
    expect(second_exit).not_to_be_checked()
    second_exit.check()
    admin.press(say("upload-exits-confirm"))
    admin.sees("#upload-summary", f"{say('upload-row-left')}: {len(gone)}")
    senior.navigate("/pilot")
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
    outcome = re.compile(f"{like('status-released').pattern}|{like('ruling-release').pattern}", re.IGNORECASE)
    released_or_decidable = f'#headline:has-text("{say("status-released")}"), {RELEASE_CHOICE}'
    office.officer.waits_for(office.cases[ENFORCED], released_or_decidable, outcome)
    if not office.terminal.may_leave(ENFORCED):
        office.release(ENFORCED)
    assert office.terminal.may_leave(ENFORCED)


def a_hold_stops_the_gate(office: Office) -> None:
    office.officer.navigate("/targeting")
    office.officer.submit(say("holds-place"), {"container": STAYING, "reason": f"informant {MARKUP}"})
    office.officer.sees("#holds", MARKUP)
    seen = office.terminal.inspection(STAYING)
    assert not seen["mayLeave"] and [one["kind"] for one in seen["releaseGate"]] == ["customs"], seen
    assert "informant" not in json.dumps(seen), seen


def two_officers_lift_the_hold(office: Office) -> None:
    officer, senior = office.officer, office.senior
    officer.unfold(say("holds-lift"))
    officer.submit(say("holds-request-lifting"), {"reason": "the test is over"})
    officer.sees("#approvals", say("approvals-own"))
    assert not office.terminal.may_leave(STAYING)
    senior.navigate("/targeting")
    senior.submit(say("approvals-approve"), {"reason": "agreed"})
    senior.sees("#holds", say("holds-none"))
    office.release(STAYING)
    assert office.terminal.may_leave(STAYING)
    context = {"source": "tos-1", "principal": "system/tos-1", "requestId": "exit"}
    office.terminal.call("RecordExit", {"context": context, "equipmentId": STAYING})
    officer.waits_for(office.cases[STAYING], "#decide", say("stage-departed"))


def check_week_4(office: Office) -> None:
    # The pilot's only machine keeps the default destination, and nobody has typed its recovery key back.
    alarms = set(office.alarms("exit", "late", "alone", "account", "record", "backup"))
    assert alarms <= {"backup:device:1", "backup:key:1"}, alarms
    # No week has passed, and a drill needs three nodes.
    office.senior.checks_criteria({"gate": "manual", "exits": "open", "drill": "open", "outage": "manual"})
    office.senior.sees("#criterion-exits", like("pilot-exits-now", count=0))


def choose_columns_and_read_the_original(office: Office) -> None:
    admin, officer, text = office.admin, office.officer, f"pour Ana Berg {MARKUP}"
    words = list_words()
    rows = [[words.container, "Ladegut", "Caisse", "Zusatz"], [container_number(23), words.goods, "payé", text]]
    file = workbook("own-headers", rows)
    admin.navigate("/uploads")
    admin.submit(say("upload-list-preview"), {}, file)
    admin.page.get_by_label("Ladegut").select_option("goods")
    admin.sees("#upload-preview", words.goods)
    admin.page.get_by_label("Caisse").select_option("ignore")
    admin.page.check("#unscreened-columns input")
    admin.press(say("upload-list-confirm"))
    case = admin.page.get_attribute("#upload-results a.case-link", "href") or ""
    admin.navigate("/uploads")
    admin.submit(say("upload-list-preview"), {}, file)
    admin.sees("#columns tr:has-text('Ladegut')", say("columns-remembered"))
    admin.sees("#unscreened-columns", "payé")
    officer.waits_for(case, "#originals blockquote", text)
    with officer.page.expect_download() as download:
        officer.page.click("#originals a")
    assert download.value.suggested_filename.endswith(".xlsx")
    assert download.value.path().read_bytes() == file["buffer"]


def add_nodes_and_run_a_drill(office: Office) -> None:
    # A drill refuses to start while an alarm is open. The key's ends with its confirmation, the other with a second node.
    for alarm in ("backup:key:1", "backup:device:1"):
        office.site.run("alarm", "ack", alarm, "--reason", "being resolved")
    (office.site.folder / "recovery.txt").write_text(f"{office.site.summary['recovery_key']}\n")
    office.site.run("cluster", "backup-key", "--config", "site/config/node.toml", "--recovery-key", "recovery.txt")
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

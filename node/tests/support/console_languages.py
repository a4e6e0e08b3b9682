"""Finds console texts that bypass the catalogues.

    console_languages.py write DIR    writes a pseudo-language into the overlay folder DIR
    console_languages.py check URL    opens every page of a demo in it

The pseudo-language has only fullwidth letters, so ASCII words on a page are either the demo's data or a bypass.
"""

import re
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from collections import Counter, deque
from html.parser import HTMLParser
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
TEXTS = ROOT / "node/server/console/texts"
TAG = "qps"
FULLWIDTH = {code: code + 0xFEE0 for code in range(128) if chr(code).isalpha()}
# A key, a variant's key, a string literal, or another placeable up to its end or its variants.
FLUENT_SYNTAX = re.compile(r'(^[\w-]+ *=|^ +\*?\[[^]]*\]|\{ *"(?:[^"\\]|\\.)*" *\}|\{[^{}\n]*(?:\}|->))', re.MULTILINE)
DATA_SOURCES = ["actors/simulation/simulator", "actors/analysis/reports/src/simulation", "node/src/demo", "node/src/exercise", "node/tools/local", "cluster-config/policies"]
# Names and symbols that are the same in every language.
UNIVERSAL = {"portcullis", "cli", "min", "kev", "mev", "khz", "mhz", "ppm", "ppb", "kib", "mib", "gib", "cps", "enter", "esc", "gmbh", "nordic", "star"}
# These pages show sentences that the API has only in English. docs/reference/languages.md lists them.
PAGES_WITH_ENGLISH = re.compile(r"/reports/compliance")
# Pages of one kind differ in their findings and states.
PAGES_PER_KIND = 3
CASES = 25
# The caller provokes the first two.
ALARMS, ALARM_DEADLINE_S = ["exit", "record", "radiation"], 240
# The node refuses the first, and the console the second.
REFUSED_FORMS = [
    ("/policies/training", {"hold_rate": "99", "request": "r1", "name": "Ana"}),
    ("/policies/training", {"hold_rate": "many", "request": "r2", "name": "Ana"}),
]
# A wrong password, and an incomplete link.
REFUSED_LOGINS = [("/login/password", {"name": "Ana", "password": "wrong", "code": "123456"}), ("/login", {"link": "cut"})]
# A path, its fields, and the content of a file that the node cannot use.
REFUSED_UPLOADS = [
    ("/uploads/list", {"terminal": "t1"}, "<Declaration><"),
    ("/uploads/gate-outs", {}, "12345"),
    ("/uploads/watchlist", {"name": "w1"}, "<sdnList><"),
]


def read_all(folder: Path) -> str:
    return "\n".join(file.read_text(encoding="utf-8") for file in sorted(folder.glob("*.ftl")))


def keys(source: str) -> set[str]:
    return set(re.findall(r"^([a-z][\w-]*) *=", source, re.MULTILINE))


def write(directory: Path) -> None:
    details = read_all(ROOT / "actors/core/domain/texts/en") + "\n" + read_all(ROOT / "actors/analysis/reports/texts/en")
    source = read_all(TEXTS / "en") + "\n" + re.sub(r"^(?=[a-z])", "detail-", details, flags=re.MULTILINE)
    # The API describes its codes in English, so only other languages have messages for them.
    source += "".join(f"\n{key} = code" for key in sorted(keys(read_all(TEXTS / "de")) - keys(source)))
    pieces = FLUENT_SYNTAX.split(re.sub(r"^#.*", "", source, flags=re.MULTILINE))
    pieces[::2] = [text.translate(FULLWIDTH) for text in pieces[::2]]
    (directory / TAG).mkdir(parents=True)
    (directory / TAG / "all.ftl").write_text("".join(pieces) + "\n", encoding="utf-8")


class Page(HTMLParser):
    """The texts that a user can see or hear, and the local links."""

    VERBATIM = ("script", "style", "code", "pre", "kbd", "textarea")
    SPOKEN = ("title", "alt", "aria-label", "placeholder", "data-label")

    def __init__(self, html: str) -> None:
        super().__init__()
        self.texts: list[str] = []
        self.links: list[str] = []
        self.skipped_tag = ""
        self.feed(html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = {name: value or "" for name, value in attrs}
        # The language buttons and the mail settings name each language in that language.
        if not self.skipped_tag and (tag in self.VERBATIM or attributes.get("name") == "language"):
            self.skipped_tag = tag
        self.texts += [value for name, value in attributes.items() if name in self.SPOKEN]
        if tag == "a" and attributes.get("href", "").startswith("/"):
            self.links.append(attributes["href"].split("#")[0])

    def handle_endtag(self, tag: str) -> None:
        if tag == self.skipped_tag:
            self.skipped_tag = ""

    def handle_data(self, data: str) -> None:
        if not self.skipped_tag:
            self.texts.append(data)


def fetch(base: str, path: str, form: dict[str, str] | None = None, file: str = "") -> tuple[int, str]:
    """Returns the status, and the body if it is HTML."""
    data = urllib.parse.urlencode(form).encode() if form else None
    headers = {"Accept-Language": TAG, "Sec-Fetch-Site": "same-origin"}
    if file:
        parts = [(f'name="{name}"', value) for name, value in (form or {}).items()] + [('name="file"; filename="f1"', file)]
        body = "".join(f"--boundary\r\nContent-Disposition: form-data; {names}\r\n\r\n{value}\r\n" for names, value in parts)
        data = f"{body}--boundary--\r\n".encode()
        headers["Content-Type"] = "multipart/form-data; boundary=boundary"
    request = urllib.request.Request(base + path, data, headers)
    try:
        response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        is_html = response.headers.get_content_type() == "text/html"
        return response.status, response.read().decode() if is_html else ""


def fixed_paths() -> list[str]:
    """Every path without parameters in the console's source, so that a new page is opened even without a link to it."""
    files = (ROOT / "node/server/console/src").rglob("*.rs")
    source = "".join(file.read_text(encoding="utf-8").split("\nmod tests")[0] for file in files)
    return sorted(set(re.findall(r'"(/(?:[a-z][a-z/-]*)?)"', source)))


def open_every_page(base: str) -> dict[str, str]:
    pages, kinds = {}, Counter[str]()
    pending = deque([*fixed_paths(), "/case/999999"])
    while pending:
        path = pending.popleft()
        kind = re.sub(r"/[^/?]*\d[^/?]*|=[^&]*", "*", path)
        if path in pages or kinds[kind] >= (CASES if kind == "/case*" else PAGES_PER_KIND):
            continue
        kinds[kind] += 1
        pages[path] = fetch(base, path)[1]
        pending += Page(pages[path]).links
    for number, (path, form) in enumerate(REFUSED_FORMS):
        status, html = fetch(base, path, form)
        assert status >= 400 and 'class="problem"' in html, (path, status, html)
        pages[f"{path}, refusal {number}"] = html
    for path, form in REFUSED_LOGINS:
        status, html = fetch(base, path, form)
        assert status >= 400 and 'role="alert"' in html, (path, status, html)
        pages[f"{path}, refusal"] = html
    for path, form, file in REFUSED_UPLOADS:
        status, html = fetch(base, path, {"request": "r3", "officer": "Ana", **form}, file)
        assert status == 422 and 'class="problem"' in html, (path, status, html)
        pages[f"{path}, refusal"] = html
    return pages


def words(text: str) -> str:
    return " " + " ".join(re.findall(r"[a-z]+", text.lower())) + " "


def demo_data() -> str:
    """The strings from which the demo makes its goods, names and reasons."""
    # A refusal may name an element of the uploaded file.
    strings = [file for _, _, file in REFUSED_UPLOADS]
    # The demo composes these names of rules.
    strings += [f"test-numbers-{name}" for name in ("first", "scanned", "held")]
    for file in (file for source in DATA_SOURCES for file in (ROOT / source).rglob("*") if file.is_file()):
        text = file.read_text(encoding="utf-8", errors="ignore")
        code = re.sub(r"^\s*(//|# ).*", "", text, flags=re.MULTILINE)
        strings += re.findall(r'"((?:[^"\\]|\\.)*)"', code, re.DOTALL) if file.suffix == ".rs" else [code]
    return "|".join(map(words, strings))


def bypasses(text: str, data: str) -> list[str]:
    # Identifiers, such as `lane-1` or a digest, have digits or no lowercase letters.
    text = re.sub(r"[\w./:@-]*[0-9/@][\w./:@-]*|\b[A-Z_]+\b", "|", text, flags=re.ASCII)
    phrases = re.findall(r"[A-Za-z]+(?:[ _'-][A-Za-z]+)*", text)

    def is_data(phrase: str) -> bool:
        # The demo joins the names of companies and vessels from single words.
        parts = phrase.split() if all(word[0].isupper() for word in phrase.split()) else [phrase]
        return all(len(part) < 3 or part.lower() in UNIVERSAL or words(part) in data for part in parts)

    return [phrase for phrase in phrases if not is_data(phrase)]


def wait_for_alarms(base: str) -> None:
    deadline = time.monotonic() + ALARM_DEADLINE_S
    while missing := [kind for kind in ALARMS if f'id="{kind}:' not in fetch(base, "/alarms")[1]]:
        assert time.monotonic() < deadline, f"the demo raised no alarm of the kinds {missing}"
        time.sleep(1)


def check(base: str) -> None:
    wait_for_alarms(base)
    pages, data = open_every_page(base), demo_data()
    assert f'<html lang="{TAG}"' in pages["/queue"], "the node has not loaded the pseudo-language"
    assert any("<details><summary>" in html for path, html in pages.items() if "/case/" in path), "no case has findings"
    found = {}
    for path, html in pages.items():
        if PAGES_WITH_ENGLISH.match(path):
            continue
        for text in set(Page(html).texts):
            for phrase in bypasses(text, data):
                found.setdefault(phrase, f"{path}: {phrase!r} in {text.strip()[:120]!r}")
    if found:
        sys.exit("These texts bypass the catalogues:\n" + "\n".join(sorted(found.values())))


if __name__ == "__main__":
    if sys.argv[1] == "write":
        write(Path(sys.argv[2]))
    else:
        check(sys.argv[2])

"""The console's messages, so that a browser test can expect the words of any language."""

import re
from functools import cache
from pathlib import Path

TEXTS = Path(__file__).resolve().parents[2] / "server/console/texts"
LANGUAGE_COOKIE = "portcullis-language"
MESSAGE = re.compile(r"^([a-z][\w-]*) =(.*(?:\n[ }].*)*)", re.MULTILINE)
SELECTION = re.compile(r"\{ \$(\w+) ->(.*?)\n *\}", re.DOTALL)
VARIANT = re.compile(r"^ *(\*?)\[([\w-]+)\] *(.*)", re.MULTILINE)
VARIABLE = re.compile(r"\{ \$(\w+) \}")

# The language of this process's browsers.
language = "en"


@cache
def messages(code: str) -> dict[str, str]:
    files = sorted((TEXTS / code).glob("*.ftl"))
    return {key: text.strip() for file in files for key, text in MESSAGE.findall(file.read_text(encoding="utf-8"))}


def template(key: str, arguments: dict[str, int | str]) -> str:
    """Returns a message with its variants chosen. Unlike the console, it does not fall back to English."""

    def choose(selection: re.Match[str]) -> str:
        value = str(arguments.get(selection[1]))
        variants: list[tuple[str, str, str]] = VARIANT.findall(selection[2])
        names = (value, "one") if value == "1" else (value,)
        matching = [text for _, name, text in variants if name in names]
        return (matching or [text for is_default, _, text in variants if is_default])[0]

    return SELECTION.sub(choose, messages(language)[key])


def say(key: str, **arguments: int | str) -> str:
    """Returns a message as the console shows it. Numbers must be below 1,000."""
    return VARIABLE.sub(lambda variable: str(arguments[variable[1]]), template(key, arguments))


def like(key: str, **patterns: int | str) -> re.Pattern[str]:
    """Matches a message whose arguments match these regular expressions. An omitted argument matches anything."""
    pieces = VARIABLE.split(template(key, patterns))
    literals = [r"\s+".join(map(re.escape, re.split(r"\s+", piece))) for piece in pieces[::2]]
    arguments = [f"(?:{patterns.get(name, '.*')})" for name in pieces[1::2]]
    return re.compile("".join(literal + argument for literal, argument in zip(literals, [*arguments, ""], strict=True)))

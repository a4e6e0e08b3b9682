"""The first screen of a case and its image tools, for the browser test in `console.py`."""

import re

from browser import DESKTOP, MARKUP, Officer
from playwright.sync_api import expect

GREYS = """canvas => {
    const data = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data;
    return data.reduce((sum, value) => sum + value, 0);
}"""


def use_image_tools(officer: Officer) -> None:
    """On an open case with a scan: measures, enhances, and saves a mark."""
    page = officer.page
    figure = page.locator("figure.xray").first
    film = figure.locator(".film")

    def tool(name: str) -> None:
        figure.get_by_role("button", name=name, exact=True).click()

    def drag(left: float, right: float) -> None:
        """Between two shares of the image's width, around its middle."""
        box = film.bounding_box()
        assert box
        middle = box["y"] + box["height"] / 2
        page.mouse.move(box["x"] + left * box["width"], middle - 10)
        page.mouse.down()
        page.mouse.move(box["x"] + right * box["width"], middle + 10, steps=2)
        page.mouse.up()

    expect(figure.locator(".tools")).to_be_visible(timeout=60_000)
    if officer.width == DESKTOP:
        for part in ["#headline", "#dangerous", ".film", "#manifest", "#decide"]:
            expect(page.locator(part).first).to_be_in_viewport(ratio=1)

    plain = film.locator("canvas").evaluate(GREYS)
    tool("Local contrast")
    assert film.locator("canvas").evaluate(GREYS) != plain
    tool("Full screen")
    tool("Ruler")
    drag(0.25, 0.75)
    expect(figure.locator("output")).to_have_text(re.compile(r"^([2-9]|1[0-2])\.\d\d m$"))
    tool("Full screen")

    tool("Add mark")
    film.focus()
    page.keyboard.press("Enter")
    page.keyboard.type(MARKUP)
    officer.press("Save mark", figure)
    expect(film.locator("g.own text")).to_have_text("A")
    officer.sees("#notes", MARKUP)

"""Lay out a picture with title, legend and axes, in pixels from its top left corner."""

import math
import re
import unicodedata
from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

from gxsim.report.charts.shapes import AXIS_WIDTH, GRID_WIDTH, Align, Area, Line, Picture, Point, Text, Tick, rectangle
from gxsim.report.charts.short_labels import MIN_NAME_LENGTH, shorten_labels
from gxsim.report.text.printable import printable_line

MARGIN, TITLE, TEXT, SMALL, LINE = 14, 15, 12, 10.5, 17  # in pixels: margin, three font sizes, line height
MAX_TITLE_LINES, AXIS_HEIGHT = 3, 38
# Character widths in font sizes, rounded up from DejaVu Sans, which is wider than most fonts.
WIDTHS = {"ijl'.,:;|/ IJ": 0.32, "frt-()[]!": 0.41, "cszxyvk": 0.57, "mwMW%…@": 0.98}


class Paper(NamedTuple):
    """The maximum size of a picture in pixels, and the size of a pixel in points."""

    width: int
    height: int
    points: float
    is_fixed: bool  # a smaller picture is padded to this height


PAPERS = {"notebook": Paper(860, 960, 0.75, False), "slide": Paper(800, 450, 1.2, True)}  # a slide: 13.33 by 7.5 inches


class Box(NamedTuple):
    """A rectangle on a sheet."""

    left: float
    top: float
    width: float
    height: float

    @property
    def right(self) -> float:
        return self.left + self.width

    @property
    def bottom(self) -> float:
        return self.top + self.height

    def columns(self, count: int, gap: float) -> list["Box"]:
        """Split the box into *count* equal columns."""
        width = (self.width - gap * (count - 1)) / count
        return [self._replace(left=self.left + i * (width + gap), width=width) for i in range(count)]

    def below(self, height: float) -> "Box":
        """Return the box without its top *height* pixels."""
        return self._replace(top=self.top + height, height=self.height - height)


class Key(NamedTuple):
    """A legend entry. ``dotted`` and ``sign`` set it apart without relying on colour."""

    label: str
    colour: str
    dotted: bool = False
    sign: str = ""


class Sheet:
    """Collects the shapes of a Picture. Title, legend and notes fill it from the top, and ``free`` is the rest."""

    def __init__(self, paper: Paper, title: str = ""):
        self.paper, self.top = paper, float(MARGIN - 4)
        self._polygons: dict[tuple[int, str, bool], list[Sequence[Point]]] = {}
        self._lines: list[Line] = []
        self._texts: list[Text] = []
        self._bottom = 0.0
        if title:
            self.write(title, size=TITLE, colour="ink", max_lines=MAX_TITLE_LINES)
            self.top += 4

    @property
    def free(self) -> Box:
        return Box(MARGIN, self.top, self.paper.width - 2 * MARGIN, self.paper.height - MARGIN / 2 - self.top)

    def write(self, text: str, *, size: float = SMALL, colour: str = "faint", max_lines: int = 2) -> None:
        """Add *text* across the full width, below the previous text."""
        for line in wrap_text(text, self.free.width, size, max_lines):
            self.text(MARGIN, self.top + 0.7 * size, line, size=size, colour=colour)
            self.top += 1.4 * size

    def legend(self, keys: Sequence[Key]) -> None:
        """Add *keys* side by side, on as many lines as they need."""
        x: float = MARGIN
        for key in keys:
            width = 18 + text_width(key.label, SMALL)
            if x + width > self.free.right:
                x, self.top = MARGIN, self.top + LINE
            patch = Box(x, self.top + 2, 13, 13)
            self.fill(patch, key.colour, dotted=key.dotted)
            self.frame(patch)
            self.sign(patch, key.sign, key.colour)
            self.text(x + 18, self.top + 8.5, key.label, size=SMALL)
            x += width + 12
        self.top += LINE + 2 if keys else 0

    def fill(self, box: Box, colour: str, *, dotted: bool = False, layer: int = 0) -> None:
        """Fill *box*. A higher *layer* covers a lower one."""
        self.polygon(rectangle(box.left, box.right, box.top, box.bottom), colour, dotted=dotted, layer=layer)
        self._bottom = max(self._bottom, box.bottom)

    def polygon(self, corners: Sequence[Point], colour: str, *, dotted: bool = False, layer: int = 0) -> None:
        self._polygons.setdefault((layer, colour, dotted), []).append(corners)

    def frame(self, box: Box, colour: str = "faint", width: float = 0.7) -> None:
        """Outline *box* with four thin rectangles, which matplotlib draws faster than lines."""
        for top in (box.top, box.bottom):
            self.fill(Box(box.left - width / 2, top - width / 2, box.width + width, width), colour, layer=9)
        for left in (box.left, box.right):
            self.fill(Box(left - width / 2, box.top, width, box.height), colour, layer=9)

    def line(self, line: Line) -> None:
        self._lines.append(line)

    def text(
        self, x: float, y: float, text: str, *, size: float = TEXT, colour: str = "ink", align: Align = "left"
    ) -> None:
        """Add *text*, vertically centred on *y*."""
        if text:
            self._texts.append(Text((x, y), printable_line(text), colour, size, align, centred=True))
            self._bottom = max(self._bottom, y + size / 2)

    def sign(self, box: Box, text: str, ground: str) -> None:
        """Centre *text* in *box*, whose colour is *ground*, if it fits."""
        size = min(SMALL, box.height)
        if text_width(text, size) <= box.width:
            colour = "paper" if ground in ("answering", "good", "bad", "ink", "faint") else "ink"
            self.text(
                box.left + box.width / 2, box.top + box.height / 2, text, size=size, colour=colour, align="center"
            )

    def axis(self, box: Box, ticks: Sequence[Tick], title: str) -> None:
        """Add an axis below *box* and a grid across it. *ticks* are in pixels."""
        for tick in ticks:
            self.fill(Box(tick.x - GRID_WIDTH / 2, box.top, GRID_WIDTH, box.height + 4), "line", layer=-1)
            self.text(tick.x, box.bottom + 12, tick.label, size=SMALL, colour="faint", align="center")
        self.line(Line((box.left, box.bottom), (box.right, box.bottom), "faint", AXIS_WIDTH))
        self.text(box.left + box.width / 2, box.bottom + 28, title, size=SMALL, colour="faint", align="center")

    def picture(self) -> Picture:
        """Return everything that was drawn. The limits of the picture are its size."""
        height = self.paper.height if self.paper.is_fixed else math.ceil(self._bottom + MARGIN)
        layers = sorted(self._polygons.items(), key=lambda item: item[0][0])
        areas = [Area(polygons, colour, dotted=dotted) for (_, colour, dotted), polygons in layers]
        return Picture((0, self.paper.width), (height, 0), (), areas, self._lines, self._texts)


def text_width(text: str, size: float) -> float:
    """Return an upper bound for the width of *text* in pixels."""
    return size * sum(map(_letter_width, text))


@cache
def _letter_width(letter: str) -> float:
    if unicodedata.east_asian_width(letter) in "WF":
        return 1.0
    default = 0.76 if letter.isupper() else 0.64
    return next((width for letters, width in WIDTHS.items() if letter in letters), default)


def cut(text: str, width: float, size: float) -> str:
    """Truncate *text* with an ellipsis so that it is at most *width* pixels wide at font *size*."""
    if text_width(text, size) <= width:
        return text
    text = text[: int(width / size / min(WIDTHS.values()))]
    while text and text_width(f"{text}…", size) > width:
        text = text[:-1]
    return f"{text.rstrip()}…"


def wrap_text(text: str, width: float, size: float, max_lines: int) -> list[str]:
    """Wrap *text* to *width* pixels at font *size*. Text beyond *max_lines* lines is replaced by an ellipsis."""
    lines: list[str] = []
    for word in re.findall(r"\S+(?: (?:%|[kMGTP]B\b)\S*)?", text):
        if lines and (len(lines) == max_lines or text_width(f"{lines[-1]} {word}", size) <= width):
            lines[-1] += f" {word}"
        else:
            lines.append(word)
    return [cut(line, width, size) for line in lines]


def fit_labels(labels: Sequence[str], width: float, size: float) -> list[str]:
    """Shorten *labels* to *width*, keeping the parts that tell their names apart."""
    short, letters = [*labels], max(map(len, labels), default=0)
    while letters > MIN_NAME_LENGTH and (widest := max(text_width(label, size) for label in short)) > width:
        letters = max(MIN_NAME_LENGTH, min(letters - 1, int(max(map(len, short)) * width / widest)))
        short = shorten_labels(labels, letters)
    return [cut(label, width, size) for label in short]


def fit_title(sentences: Sequence[str], paper: Paper) -> str:
    """Return the leading *sentences* that fit two lines, skipping questions.

    A single sentence that is too long loses its lists in parentheses.
    """

    def lines(title: str) -> int:
        return len(wrap_text(title, paper.width - 2 * MARGIN, TITLE, MAX_TITLE_LINES + 1))

    parts = [part for sentence in sentences for part in re.split(r"(?<=[.?]) (?=[A-Z0-9])", sentence)]
    parts = [part for part in parts if not part.endswith("?")]
    titles = (" ".join(parts[:count]) for count in range(len(parts), 1, -1))
    title = next((title for title in titles if lines(title) <= 2), "".join(parts[:1]))
    return title if lines(title) <= MAX_TITLE_LINES else re.sub(r" \([^()]*/[^()]*\)", "", title)

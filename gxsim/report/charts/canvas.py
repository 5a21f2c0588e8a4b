"""Create the matplotlib Axes of a chart, and add its title, legend and notes. Fonts and frames follow ``rcParams``."""

import io
import textwrap
from collections.abc import Callable, Sequence
from os import PathLike
from pathlib import Path
from typing import Any, cast

from matplotlib import rcParams
from matplotlib.axes import Axes
from matplotlib.dates import AutoDateLocator, ConciseDateFormatter
from matplotlib.figure import Figure
from matplotlib.font_manager import FontProperties
from matplotlib.ticker import FixedLocator
from matplotlib.transforms import offset_copy

from gxsim.report.charts.palette import LIGHT
from gxsim.report.charts.picture_file import WITHOUT_DATE, matplotlib_style
from gxsim.report.charts.short_labels import LETTER_WIDTH_EM, shorten_labels
from gxsim.report.text.printable import printable_line

SIZES_INCHES = {"notebook": (9.0, 11.0), "slide": (40 / 3, 7.5)}  # in a notebook, the height shrinks to the content
SLIDE_FONT_SCALE = 1.4
SHARPNESS = 2  # device pixels per CSS pixel
LINE_HEIGHT_EM = 1.4
AXIS_LINES, FRAME_LINES = 3, 11  # lines of text for an x axis; for that, a title, a legend and notes
MAX_TITLE_LINES, MAX_ROWS = 4, 40


class ShownFigure(Figure):
    """A Figure that renders itself. IPython only draws plain Figures once pyplot has been set up."""

    def savefig(self, fname: Any, **options: Any) -> None:
        """Save the figure reproducibly, without a date or random ids."""
        suffix = Path(fname).suffix if isinstance(fname, str | PathLike) else ""
        kind = f".{options['format']}" if options.get("format") else suffix
        dates: dict[str, Any] = {"metadata": WITHOUT_DATE[kind.lower()]} if kind.lower() in WITHOUT_DATE else {}
        # Drawing creates the remaining ticks, which need math on a log scale.
        with matplotlib_style({"svg.hashsalt": "gxsim", "text.parse_math": rcParams["text.parse_math"]}):
            super().savefig(fname, **(dates | options))

    def _repr_png_(self) -> tuple[bytes, dict[str, Any]]:
        png = io.BytesIO()
        self.savefig(png, format="png", dpi=SHARPNESS * self.dpi)
        width, height = (int(inches * self.dpi) for inches in self.get_size_inches())
        return png.getvalue(), {"width": width, "height": height}


class Canvas:
    """The place for one chart: a new figure of *size*, or the user's *ax*, which takes only the main panel."""

    def __init__(self, title: str, size: str, ax: Axes | None):
        self.title, self.is_single_panel = title, ax is not None
        self.notes: list[str] = []
        self._panels: list[Axes] = []
        self._ax, self._content_lines = ax, 0.0
        self.grows = size == "notebook" and ax is None  # the height follows the content
        if ax is None:
            self.figure: Figure = ShownFigure(figsize=SIZES_INCHES[size], layout="constrained")
        else:
            self.figure = cast(Figure, ax.figure)
        self._width_pt, height_pt = (pixels * 72 / self.figure.dpi for pixels in (ax or self.figure).bbox.size)
        lines = height_pt / (LINE_HEIGHT_EM * rcParams["font.size"]) - (0 if ax else FRAME_LINES)
        self.max_rows = max(3, min(MAX_ROWS, int(lines)))

    def add_panels(self, heights: Sequence[float], columns: int = 1, **options: Any) -> list[Axes]:
        """Create a grid of Axes. *heights* are those of its rows, in lines of text. *options* go to ``subplots``."""
        if self._ax is not None:
            self._panels = [self._ax]
            return self._panels
        grid = self.figure.subplots(len(heights), columns, squeeze=False, height_ratios=heights, **options)
        self._panels = list(grid.flat)
        self._content_lines = sum(heights) + AXIS_LINES * (1 if options.get("sharex") else len(heights))
        for ax in self._panels:
            ax.spines[["top", "right"]].set_visible(False)
            ax.set_axisbelow(True)
            # Ticks are created on drawing, when the font size of a slide no longer applies.
            ax.tick_params("x", labelsize=_to_points(rcParams["xtick.labelsize"]))
            ax.tick_params("y", labelsize=_to_points(rcParams["ytick.labelsize"]))
        return self._panels

    def set_panel_title(self, ax: Axes, message: str) -> None:
        """State the *message* of one of several panels above it. The user's Axes keep the title of the chart."""
        if not self.is_single_panel:
            lines = wrap_title(message, self.count_letters(0.75))
            ax.set_title("\n".join(lines), loc="left", fontsize="medium")
            self._content_lines += len(lines)

    def count_letters(self, share: float = 1.0, font_size: str | float = "medium") -> int:
        """Return about how many characters fit in a *share* of the width."""
        return max(12, int(share * self._width_pt / (LETTER_WIDTH_EM * _to_points(font_size))))

    def can_fit_lines(self, ax: Axes, lines: int) -> bool:
        """Return True if *ax* is high enough for so many *lines* of small text, or grows with its content."""
        if self.grows:
            return True
        return ax.bbox.height * 72 / self.figure.dpi >= lines * rcParams["font.size"]

    def shorten(self, labels: Sequence[str], share: float) -> list[str]:
        """Shorten the names in *labels* to a *share* of the width, keeping the parts that tell them apart."""
        return shorten_labels([*map(printable_line, labels)], self.count_letters(share))

    def finish(self) -> Figure:
        """Add the title, and below the panels the notes and one legend for those that have none."""
        if not self._panels:
            self.add_panels([1])[0].set_axis_off()
        for ax in self._panels:
            _allow_math_ticks(ax)
        title = wrap_title(self.title, self.count_letters(0.97, rcParams["figure.titlesize"]))
        letters = self.count_letters(0.97, "small")
        notes = textwrap.wrap(printable_line(" ".join(self.notes)), letters, break_on_hyphens=False)
        entries = {
            label: handle
            for ax in self._panels
            if ax.get_legend() is None
            for handle, label in zip(*ax.get_legend_handles_labels(), strict=True)
        }
        widths = [len(label) + 7 for label in entries]
        columns = max(1, len(entries) if sum(widths) <= letters else letters // max(widths))
        legend: dict[str, Any] = {"ncols": columns, "fontsize": "small", "frameon": False, "alignment": "left"}
        legend |= {"title": "\n".join(notes), "title_fontsize": "small", "columnspacing": 1.2}
        if self._ax is not None:
            self._ax.set_title("\n".join(title), loc="left")
            below = offset_copy(self._ax.transAxes, self.figure, y=-3.2 * rcParams["font.size"], units="points")
            legend |= {"loc": "upper left", "bbox_to_anchor": (0, 0), "bbox_transform": below}
        else:
            self.figure.suptitle("\n".join(title), x=0.01, ha="left")
            legend["loc"] = "outside lower left"
            if self.grows:
                lines = self._content_lines + 1.2 * len(title) + len(notes) + len(entries) / columns + 1.5
                self.figure.set_figheight(lines * LINE_HEIGHT_EM * rcParams["font.size"] / 72)
        if entries or notes:
            (self._ax or self.figure).legend([*entries.values()], [*entries], **legend)
        return self.figure


Chart = Callable[[Canvas], None]


def draw_chart(chart: Chart, title: str = "", size: str = "notebook", ax: Axes | None = None) -> Figure:
    """Draw *chart* under *title*, on a new figure of *size* or on *ax*, and return the figure."""
    scale = SLIDE_FONT_SCALE if size == "slide" and ax is None else 1
    with matplotlib_style({"font.size": scale * rcParams["font.size"]}):
        canvas = Canvas(title, size, ax)
        chart(canvas)
        return canvas.finish()


def get_colour(name: str) -> Any:
    """Return a colour of the palette. Ink and paper are those of the user's style."""
    return {"ink": rcParams["text.color"], "paper": rcParams["axes.facecolor"]}.get(name, LIGHT[name])


def use_dates(ax: Axes, max_ticks: int = 8) -> None:
    """Make the x axis of *ax* one of dates in UTC, with short labels."""
    locator = AutoDateLocator("UTC", minticks=2, maxticks=max_ticks)
    ax.xaxis.axis_date("UTC")
    ax.xaxis.set_major_locator(locator)
    ax.xaxis.set_major_formatter(ConciseDateFormatter(locator, "UTC"))


def wrap_title(title: str, letters: int) -> list[str]:
    """Wrap *title* into at most ``MAX_TITLE_LINES`` lines of *letters* characters."""
    line = printable_line(title)
    return textwrap.wrap(line, letters, break_on_hyphens=False, max_lines=MAX_TITLE_LINES, placeholder="…")


def _allow_math_ticks(ax: Axes) -> None:
    """Let numeric ticks show powers of ten. Ticks at fixed positions hold names, which stay literal."""
    for axis in (ax.xaxis, ax.yaxis):
        if not isinstance(axis.get_major_locator(), FixedLocator):
            for tick in (*axis.majorTicks, *axis.minorTicks):
                tick.label1.set_parse_math(True)


def _to_points(font_size: str | float) -> float:
    return FontProperties(size=font_size).get_size_in_points()

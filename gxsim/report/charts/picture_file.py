"""Shared matplotlib settings, and the file that ``--plot`` writes."""

import io
import warnings
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

lazy from matplotlib import rc_context
lazy from matplotlib.figure import Figure

from gxsim.errors import ScenarioError
from gxsim.report.text.name_lists import use_name_lists
from gxsim.report.text.printable import printable
from gxsim.util.atomic_write import write_file

KINDS = (".svg", ".png", ".pdf")
WITHOUT_DATE = {".svg": {"Date": None}, ".pdf": {"CreationDate": None}}


@contextmanager
def matplotlib_style(style: Mapping[Any, Any] | None = None) -> Iterator[None]:
    """Apply *style*, draw dollar signs literally, and silence warnings about missing glyphs."""
    with rc_context({"text.parse_math": False, **(style or {})}), warnings.catch_warnings():
        warnings.filterwarnings("ignore", r"Glyph .* missing from (current )?font")
        yield


def check_picture(file: Path) -> None:
    """Raise ScenarioError unless *file* has the extension of an image format."""
    if file.suffix.lower() not in KINDS:
        raise ScenarioError(str(file), f"expected a name that ends with one of {', '.join(KINDS)}")


def write_picture(draw: Callable[[], Figure], file: Path) -> None:
    """Write the figure that *draw* returns to *file*. Raises ScenarioError if that fails."""
    check_picture(file)
    write_file(file, [picture_bytes(draw, file.suffix.lower())])


@use_name_lists(None)
def picture_bytes(draw: Callable[[], Figure], kind: str) -> bytes:
    """Return the figure that *draw* returns in one of the formats ``KINDS``."""
    picture = io.BytesIO()
    with matplotlib_style({"svg.hashsalt": "gxsim"}):  # or the ids in an SVG are random
        draw().savefig(picture, format=kind[1:], dpi=110, metadata=WITHOUT_DATE.get(kind))
    content = picture.getvalue()
    return printable(content.decode()).encode() if kind == ".svg" else content

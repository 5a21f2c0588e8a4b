"""List names in a table cell or a sentence. A name is never cut; those that do not fit are counted."""

from collections.abc import Sequence

from gxsim.report.text.formatting import listed

MAX_ROW_NAMES = 3  # a row of impacts leaves the others to -v


def list_whole_names(names: Sequence[str], width: int, max_names: int | None = None) -> str:
    """List the *names* that fit *width*, and count the rest: ``a, b and 4 more``. The first is always shown."""
    text = ""
    for count in range(min(len(names), max_names or max(width, 1)), 0, -1):
        text = list_first_names(names, count) if count < len(names) else ", ".join(names)
        if len(text) <= width:
            break
    return text


def list_first_names(names: Sequence[str], count: int = MAX_ROW_NAMES, conjunction: str = "and") -> str:
    """Join the first *count* of *names* for a sentence, and count the rest: ``a, b, c and 4 more``."""
    rest = [f"{len(names) - count} more"] if len(names) > count else []
    return listed([*names[:count], *rest], count + 1, conjunction)

"""List names in a table cell or a sentence. A name is never cut; those that do not fit are counted."""

from collections.abc import Sequence

from gxsim.report.text.name_lists import current_name_lists, join_first_names

MAX_ROW_NAMES = 3  # a row of impacts leaves the others to -o wide


def list_whole_names(names: Sequence[str], width: int, max_names: int | None = None, *, are_nodes: bool = False) -> str:
    """List the *names* that fit *width*, and count the rest: ``a, b and 4 more``. The first is always shown."""
    lists = current_name_lists()
    if len(names) <= (lists.min_nodes if are_nodes else lists.min_names):
        return ", ".join(names)
    text = ""
    for count in range(min(len(names), max_names or max(width, 1)), 0, -1):
        text = join_first_names(names, count, are_nodes=are_nodes) if count < len(names) else ", ".join(names)
        if len(text) <= width:
            break
    return text

"""Describe the releases that ``check`` and ``diff`` could not render."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from gxsim.loader.render.unrendered import Unrendered
from gxsim.report.text.formatting import listed
from gxsim.util.units import counted


def name_releases(entries: Sequence[Unrendered], adjective: str = "") -> str:
    """Return the name of the only release among *entries*, or else their count, as in ``3 unchanged releases``."""
    subjects = list(dict.fromkeys(entry.subject for entry in entries))
    return counted(len(subjects), f"{adjective} release".strip()) if subjects[1:] or adjective else subjects[0]


def unrendered_caveat(entries: Sequence[Unrendered], adjective: str = "") -> Iterator[str]:
    """Yield a sentence that counts the releases among *entries* and gives the most common fix, if there are any."""
    if entries:
        [(cause, _)] = Counter(entry.cause for entry in entries).most_common(1)
        files = sorted({file for entry in entries for file in entry.changed_files if file != entry.file})
        readers = f", which may read {listed(files, 2)}" if files else ""
        yield f"gxsim could not render {name_releases(entries, adjective)}{readers}; " + cause.fix + "."


def unrendered_document(entries: Sequence[Unrendered]) -> list[dict[str, Any]]:
    """List *entries* for the JSON document."""
    return [
        {
            "object": entry.subject,
            "file": entry.file,
            "line": entry.line,
            "cause": entry.cause.name.lower().replace("_", "-"),
            **(entry.remote._asdict() if entry.remote else {}),
            "detail": entry.detail,
            "fix": entry.cause.fix,
            "changedFiles": [*entry.changed_files],
        }
        for entry in entries
    ]

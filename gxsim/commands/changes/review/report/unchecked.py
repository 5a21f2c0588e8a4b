"""Say what was not judged: parts of a change, and releases that could not be rendered."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from gxsim.loader.render.unrendered import Unrendered
from gxsim.report.text.formatting import listed
from gxsim.util.units import counted

MAX_NAMED = 3


def describe_unchecked(unjudged: Sequence[str], lacking: Sequence[str], unmeasured: Sequence[str]) -> Iterator[str]:
    """Yield a sentence each on the *unjudged* edits, the *lacking* objects and the *unmeasured* workloads."""
    if unjudged:
        yield f"gxsim does not simulate {listed(unjudged, MAX_NAMED)}, so the change may do more."
    if lacking:
        yield f"The input lacks {listed(lacking, MAX_NAMED)}, on which the change depends."
    if unmeasured:
        yield f"The new memory limit of {listed(unmeasured, 1)} may be too low, because the input has no usage."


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

"""Make charts render identically in every run, by replacing passwords, times and checksums with fixed text."""

import re
import time
from collections.abc import Sequence
from typing import Any

from gxsim.loader.render.rendering import Rendering

_CLOCK = re.compile(rb"\{\{[^}]*\bnow\b")
UNTOUCHED_FIELDS = ("schedule",)  # fields in which a placeholder would be invalid


def make_deterministic(renderings: Sequence[Rendering]) -> None:
    """Render each chart again, and replace in place every string that differs. Equal strings stay equal."""
    charts = [rendering for rendering in renderings if rendering.objects and rendering.runs_helm]
    if any(file.is_file() and _CLOCK.search(file.read_bytes()) for rendering in charts for file in rendering.files):
        time.sleep(1)  # so that timestamps in whole seconds differ too
    replacements = dict[str, str]()
    for rendering in charts:
        pairs = [*zip(rendering.objects, rendering.render(), strict=False)]
        for name, other in ((first.identity[2], second.identity[2]) for first, second in pairs):
            if name != other:
                parts = zip(name.split("-"), other.split("-"), strict=False)
                replacements.setdefault(
                    name, "-".join(a if a == b else _placeholder(len(replacements)) for a, b in parts)
                )
        for first, second in pairs:
            first.value = _replace_differences(first.value, second.value, replacements)


def _placeholder(number: int) -> str:
    """Return a placeholder that is valid as a name, as a label value and as Base64."""
    return f"same{number:04d}"


def _replace_differences(first: Any, second: Any, replacements: dict[str, str]) -> Any:
    """Return *first* with each string that differs in *second* replaced.

    New placeholders are added to *replacements*.
    """
    if first == second or type(first) is not type(second):
        return first
    if isinstance(first, dict):
        return {
            key: value if key in UNTOUCHED_FIELDS else _replace_differences(value, second.get(key), replacements)
            for key, value in first.items()
        }
    if isinstance(first, list):
        return [
            *(_replace_differences(*pair, replacements) for pair in zip(first, second, strict=False)),
            *first[len(second) :],
        ]
    return replacements.setdefault(first, _placeholder(len(replacements))) if isinstance(first, str) else first

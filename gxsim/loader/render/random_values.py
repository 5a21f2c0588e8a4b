"""Remove the random parts of Helm's output, such as passwords, times and checksums, from answers and diffs."""

import os
import re
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from gxsim.loader.render.kustomization import RenderedObject
from gxsim.loader.render.rendering import Rendering
from gxsim.model.k8s.job import RENAMED_PER_RELEASE

_DATED_NAME = re.compile(r"^ {1,4}name:(.*\{\{.*(?:\.Release\.Revision|\bnow\b).*)", re.MULTILINE)
_CLOCK = re.compile(rb"\{\{[^}]*\bnow\b")
UNTOUCHED_FIELDS = ("schedule",)  # fields in which a placeholder would be invalid


def make_deterministic(renderings: Sequence[Rendering]) -> None:
    """Render each chart again, and replace in place every string that differs. Equal strings stay equal."""
    charts = [rendering for rendering in renderings if rendering.objects and rendering.runs_helm]
    if any(file.is_file() and _CLOCK.search(file.read_bytes()) for rendering in charts for file in rendering.files):
        time.sleep(1)  # so that timestamps in whole seconds differ too
    replacements = dict[str, str]()
    for rendering in charts:
        pairs = _pair_objects(rendering.objects, rendering.render_again())
        for name, other in ((first.identity[2], second.identity[2]) for first, second in pairs):
            if name != other:
                parts = zip(name.split("-"), other.split("-"), strict=False)
                replacements.setdefault(
                    name, "-".join(a if a == b else _placeholder(len(replacements)) for a, b in parts)
                )
        for first, second in pairs:
            first.value = _replace_differences(first.value, second.value, replacements)


def _pair_objects(
    first: Sequence[RenderedObject], second: Sequence[RenderedObject]
) -> list[tuple[RenderedObject, RenderedObject]]:
    """Pair the objects of two renderings by name, and those with random names by position.

    A template that ranges over ``keys`` prints its objects in a random order.
    """
    unpaired, partners = list(second), dict[int, RenderedObject]()
    for position, rendered in enumerate(first):
        index = next((index for index, other in enumerate(unpaired) if other.identity == rendered.identity), None)
        if index is not None:
            partners[position] = unpaired.pop(index)
    renamed = [position for position in range(len(first)) if position not in partners]
    partners.update(zip(renamed, unpaired, strict=False))
    return [(first[position], partners[position]) for position in sorted(partners)]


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


def mask_random_values(old: Sequence[Rendering], new: Sequence[Rendering]) -> None:
    """Hide the random parts of Helm output, such as passwords, times and checksums, from a diff of *old* and *new*.

    *old* is rendered a second time. Wherever its two outputs differ, *new* gets the value from *old*, in place. Jobs
    whose names change with every release are annotated on both sides.

    Render *old* before *new*. A time that differs between them then also differs in the second rendering of *old*.
    """
    for before, after in (
        (rendering, other) for rendering in old for other in new if rendering.objects and rendering.runs_helm
    ):
        if (before.chart, before.release) != (after.chart, after.release) or not (
            before.chart or before.match_key == after.match_key
        ):
            continue
        if [rendered.value for rendered in before.objects] == [rendered.value for rendered in after.objects]:
            continue
        rerendered = {id(first): second for first, second in _pair_objects(before.objects, before.render_again())}
        by_position = _by_position(after.objects, after)
        by_identity = {rendered.identity: rendered for rendered in after.objects}
        for position, first in _by_position(before.objects, before).items():
            if second := rerendered.get(id(first)):
                counterpart = (
                    by_identity.get(first.identity) if first.identity == second.identity else by_position.get(position)
                )
                if counterpart:
                    counterpart.value = mask_differences(first.value, second.value, counterpart.value)
                if (
                    counterpart
                    and first.identity[0] == "Job"
                    and (first.identity != second.identity or _has_per_release_name(counterpart))
                ):
                    first.value, counterpart.value = _mark_renamed(first.value), _mark_renamed(counterpart.value)


def _has_per_release_name(rendered: RenderedObject) -> bool:
    """Return True if the object's name matches a name in its template that uses the release revision or the time."""
    names = _DATED_NAME.findall(rendered.source.read_text("utf-8", "replace")) if rendered.source.is_file() else []
    patterns = (".*".join(map(re.escape, re.split(r"\{\{.*?\}\}", name.strip().strip("\"'")))) for name in names)
    return any(re.fullmatch(pattern, rendered.identity[2]) for pattern in patterns)


def _mark_renamed(value: dict[str, Any]) -> dict[str, Any]:
    """Return the object *value* with an annotation that says that its name changes with every release."""
    metadata = value.get("metadata")
    if not isinstance(metadata, dict) or not isinstance(annotations := metadata.get("annotations") or {}, dict):
        return value
    return {**value, "metadata": {**metadata, "annotations": {**annotations, RENAMED_PER_RELEASE: "true"}}}


def _by_position(objects: Sequence[RenderedObject], chart: Rendering) -> dict[tuple[Path, str, int], RenderedObject]:
    """Index *objects* by template, kind and ordinal, because their names may be random."""
    counts, by_position = Counter[tuple[Path, str]](), {}
    for rendered in objects:
        key = (Path(os.path.relpath(rendered.source, chart.folder)), rendered.identity[0])
        counts[key] += 1
        by_position[(*key, counts[key])] = rendered
    return by_position


def mask_differences(first: Any, second: Any, new: Any) -> Any:
    """Return *new* with the value from *first* wherever *first* and *second* differ."""
    if first == second or not type(first) is type(second) is type(new):
        return new
    if isinstance(new, dict):
        return {key: mask_differences(first.get(key), second.get(key), value) for key, value in new.items()}
    if isinstance(new, list):
        return [*map(mask_differences, first, second, new, strict=False), *new[min(len(first), len(second)) :]]
    return first

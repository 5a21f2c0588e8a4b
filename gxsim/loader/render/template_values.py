"""Find the chart values that each action of a template uses, including through ``with`` and variables.

Scoping follows Go's text/template (pkg.go.dev/text/template, "Actions" and "Variables").
"""

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

_ACTION = re.compile(r"\{\{-?\s*(.*?)\s*-?\}\}", re.DOTALL)
_TEXT = r"\"(?:\\.|[^\"\\])*\"|`[^`]*`"
# `index` with its keys; a string literal, which is skipped; or a variable, the dot or a field of either.
_OPERAND = re.compile(
    rf"index +(?P<base>[$.][\w.]*)(?P<keys>(?: +\"[\w-]+\")+)|{_TEXT}|(?<![\w)])(?P<chain>[$.][\w.]*)"
)
_GROUPED = re.compile(r"\(([$.][\w.]*)\)(?=\.)")  # (.Values.a).b, which tolerates a missing a
_DECLARATION = re.compile(r"(\$\w+) *:?= *(.*)", re.DOTALL)
_KEYWORD = re.compile(r"(else\b)? *(if|with|range|define|block|end)?\b *(.*)", re.DOTALL)
_VALUES = ".Values."


class TemplateAction(NamedTuple):
    """One ``{{ }}`` action: the ``values`` it uses, and those of its enclosing ``conditions``, innermost first."""

    line: int
    text: str
    values: list[str]
    conditions: list[str]


class _Block(NamedTuple):
    dot: str | None  # the dot in this block, as a field chain from the root; None if unknown
    conditions: list[str]


def parse_actions(template: str) -> Iterator[TemplateAction]:
    """Yield the actions of *template* in order. Values are dotted paths such as ``auth.key``."""
    blocks, variables = [_Block("", [])], dict[str, str | None]({"$": ""})
    line, counted = 1, 0
    for match in _ACTION.finditer(template):
        line, counted = line + template.count("\n", counted, match.start()), match.start()
        parts = _KEYWORD.match(match[1])
        is_else, keyword, pipeline = parts.groups() if parts else (None, None, match[1])
        if pipeline.startswith("/*"):
            continue
        ended = blocks.pop() if (is_else or keyword == "end") and blocks[1:] else None
        declaration = _DECLARATION.match(pipeline)
        chains = [*_chains(declaration[2] if declaration else pipeline, variables | {".": blocks[-1].dot})]
        first = next(iter(chains), None)
        if declaration:
            variables[declaration[1]] = None if keyword == "range" else first
        values = [chain.removeprefix(_VALUES) for chain in chains if chain and chain.startswith(_VALUES)]
        yield TemplateAction(
            line, match[1], values, [value for block in reversed(blocks) for value in block.conditions]
        )
        if is_else or keyword not in (None, "end"):
            dot = {"with": first, "range": None, "define": "", "block": ""}.get(keyword or "", blocks[-1].dot)
            blocks.append(_Block(dot, [*(ended.conditions if ended else ()), *values]))


def _chains(pipeline: str, bindings: Mapping[str, str | None]) -> Iterator[str | None]:
    """Yield the path of each field that a Go template *pipeline* reads, or None if it is unknown.

    A path looks like ``.Values.auth.key``. *bindings* maps ``.`` and each variable to the path that it stands for.
    """
    while _GROUPED.search(pipeline):
        pipeline = _GROUPED.sub(r"\1", pipeline)
    for operand in _OPERAND.finditer(pipeline):
        if written := operand["base"] or operand["chain"]:
            head, *fields = written.split(".")
            start = bindings.get(head or ".")
            steps = [*filter(None, fields), *re.findall(r"[\w-]+", operand["keys"] or "")]
            yield None if start is None else start + "".join(f".{step}" for step in steps)

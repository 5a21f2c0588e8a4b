"""Flux's post-build variable substitution.

Sources: fluxcd/pkg kustomize/kustomize_varsub.go and envsubst/README.md.
"""

import functools
import re
from collections.abc import Callable, Mapping
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

lazy import yaml

from gxsim.loader.files.documents import value_at
from gxsim.loader.files.reader import VARIABLE
from gxsim.loader.render.tools import parse_objects

Lookup = Callable[[str, bool], str]  # the value of a name, given whether the expression has a default

# An escaped dollar sign, or an expression that may have further expressions in its operand.
_EXPRESSION = re.compile(r"\$\$|\$\{(?P<length>#?)(?P<name>[A-Za-z_]\w*)(?P<rest>(?:[^{}]|\{[^{}]*\})*)\}")
_OPERATOR = re.compile(r"(:?[-=+?]|\^\^?|,,?|##?|%%?|/[/#%]?|:|)(.*)", re.DOTALL)
_DEFAULTS = ("-", "=", ":-", ":=", ":+", ":?")  # Flux treats all of them as a default
_SLICE = re.compile(r" *(-?\d+)(?::(\d+))?")
_NO_FOLDING = 1 << 30  # line width


def substitute_object(value: dict[str, Any], lookup: Lookup) -> Any:
    """Substitute in the YAML text of the object *value*, as Flux does, so that a variable can become a number."""
    return _edit_text(value, lambda text: substitute(text, lookup))


def substitute_known(value: dict[str, Any], variables: Mapping[str, str]) -> Any:
    """Substitute the user's *variables* in the object *value*, as in any manifest. Other variables stay."""

    def expand(match: re.Match[bytes]) -> bytes:
        names = (match[part].decode() for part in ("name", "inner"))
        return next((variables[name].encode() for name in names if name in variables), match[0])

    return _edit_text(value, lambda text: VARIABLE.sub(expand, text.encode()).decode()) if variables else value


def _edit_text(value: dict[str, Any], edit: Callable[[str], str]) -> Any:
    """Apply *edit* to the YAML of *value* if it has variables. Raises ScenarioError if the result is invalid."""
    if not re.search(r"\$[{$]", repr(value)):
        return value
    text = yaml.dump(value, Dumper=_dumper(), sort_keys=False, width=_NO_FOLDING, allow_unicode=True)
    label = f"{value.get('kind')} {value_at(value, ('metadata', 'name'))} after substituting variables"
    return next(iter(parse_objects(edit(text), Path(label))), value)


@functools.cache
def _dumper() -> Any:
    """Return a dumper that writes strings as Go does: those with several lines as literal blocks."""

    class Dumper(yaml.SafeDumper):
        def ignore_aliases(self, data: Any) -> bool:
            return True

    def represent(dumper: Dumper, text: str) -> Any:
        looks_like_number = re.fullmatch(r"[-+]?[\d.][\d_a-fA-FoxX.+-]*|[yYnN]", text)  # to Go, though not to PyYAML
        style = '"' if looks_like_number else None
        return dumper.represent_scalar("tag:yaml.org,2002:str", text, "|" if "\n" in text else style)

    Dumper.add_representer(str, represent)
    return Dumper


def substitute(text: str, lookup: Lookup) -> str:
    """Expand each ``${...}`` in *text*. ``$NAME`` stays, and ``$$`` becomes ``$``."""

    def expand(match: re.Match[str]) -> str:
        if not match["name"]:
            return "$"
        parts = _OPERATOR.fullmatch(match["rest"])
        assert parts
        operator, operand = parts.groups()
        if operand and not operator:
            return match[0]
        value = lookup(match["name"], operator in _DEFAULTS)
        return str(len(value)) if match["length"] else _apply(operator, value, substitute(operand, lookup))

    return _EXPRESSION.sub(expand, text)


def list_expansions(text: str, variables: Mapping[str, str]) -> list[str]:
    """List what each expression in *text* that names one of *variables* expands to."""
    expressions = (match[0] for match in _EXPRESSION.finditer(text) if match["name"] in variables)
    return [substitute(expression, lambda name, _: variables.get(name, "")) for expression in expressions]


def _apply(operator: str, value: str, operand: str) -> str:
    """Apply one of bash's string operators to *value*."""
    if operator in _DEFAULTS:
        return value or operand
    match operator:
        case "^" | "^^" | "," | ",,":
            length = len(value) if len(operator) == 2 else 1
            return (value[:length].upper() if "^" in operator else value[:length].lower()) + value[length:]
        case "#" | "##":
            ends = [end for end in range(len(value) + 1) if fnmatchcase(value[:end], operand)]
            return value[(max if operator == "##" else min)(ends, default=0) :]
        case "%" | "%%":
            starts = [start for start in range(len(value) + 1) if fnmatchcase(value[start:], operand)]
            return value[: (min if operator == "%%" else max)(starts, default=len(value))]
        case ":" if bounds := _SLICE.fullmatch(operand):
            return value[int(bounds[1]) :][: int(bounds[2] or len(value))]
        case "/" | "//" | "/#" | "/%":
            old, _, new = operand.partition("/")
            pattern = {"/#": "^{}", "/%": "{}$"}.get(operator, "{}").format(re.escape(old))
            return re.sub(pattern, lambda _: new, value, count=0 if operator == "//" else 1)
    return value

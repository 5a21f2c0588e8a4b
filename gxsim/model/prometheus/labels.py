"""Labels of series and alerts, and the label matchers of Prometheus and Alertmanager."""

import re
from collections.abc import Mapping
from typing import NamedTuple

from gxsim.util.re2 import compiled

NAME = "__name__"
Labels = tuple[tuple[str, str], ...]  # sorted by name, without empty values
ESCAPES = str.maketrans({"\\": "\\\\", '"': '\\"', "\n": "\\n"})  # for quoted label values


def to_labels(mapping: Mapping[str, str]) -> Labels:
    """Convert *mapping* to sorted Labels. Labels with empty values are dropped."""
    return tuple(sorted(pair for pair in mapping.items() if pair[1]))


def format_series(labels: Labels) -> str:
    """Format *labels* as Prometheus does, such as ``up{job="cart"}``."""
    pairs = ", ".join(f'{name}="{value.translate(ESCAPES)}"' for name, value in labels if name != NAME)
    name = dict(labels).get(NAME, "")
    return f"{name}{{{pairs}}}" if pairs or not name else name


def pattern_of(expression: str, *, dot_matches_newline: bool = True) -> re.Pattern[str]:
    """Compile the RE2 *expression*, usually for ``fullmatch``. Raises re.error.

    ``.`` matches a newline in Prometheus 3 but not in Prometheus 2.
    """
    return compiled(expression, dot_matches_newline)


class Matcher(NamedTuple):
    """A label matcher such as ``job=~"cart|web"``. ``operator`` is ``=``, ``!=``, ``=~`` or ``!~``."""

    name: str
    operator: str
    value: str

    def matches(self, value: str, *, dot_matches_newline: bool = True) -> bool:
        """Return True if the label *value* matches. Pass "" for an absent label."""
        pattern = compiled(self.value, dot_matches_newline) if "~" in self.operator else None
        is_equal = bool(pattern.fullmatch(value)) if pattern else value == self.value
        return is_equal != self.operator.startswith("!")

    def __str__(self) -> str:
        return f'{self.name}{self.operator}"{self.value}"'

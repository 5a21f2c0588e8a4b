"""PromQL functions that create or compare labels. Source: prometheus/promql/functions.go."""

import re

from gxsim.model.prometheus.labels import NAME, Labels, labels_of, pattern_of
from gxsim.monitoring.promql.grouping import NAME_GOES, Groups
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import Expression, Range, Selector
from gxsim.util.re2 import expanded


def check_label_name(name: str, version: int) -> None:
    """Raise QueryError if *name* is not a valid label name. Prometheus 3 allows any UTF-8."""
    if not re.fullmatch(r"[a-zA-Z_][a-zA-Z0-9_]*" if version == 2 else "[^\ufffd]+", name):
        raise QueryError(f'invalid label name "{name}"')


def with_label(labels: Labels, name: str, value: str) -> Labels:
    """Set the label *name* to *value*. Setting the metric name cancels its delayed removal."""
    return labels_of({**dict(labels), name: value, **({NAME_GOES[0]: ""} if name == NAME else {})})


def replaced(all_labels: list[Labels], version: int, *arguments: str) -> Groups:
    """Apply ``label_replace`` with its four string *arguments* to each label set, and group equal results."""
    target, replacement, source, expression = arguments
    check_label_name(target, version)
    try:
        pattern = pattern_of(expression, dot_matches_newline=version > 2)
    except re.error as error:
        raise QueryError(f"invalid regular expression in label_replace(): {expression}: {error.msg}") from None
    matches = ((labels, pattern.fullmatch(dict(labels).get(source, ""))) for labels in all_labels)
    return Groups.of(
        with_label(labels, target, expanded(replacement, match)) if match else labels for labels, match in matches
    )


def joined(all_labels: list[Labels], version: int, *arguments: str) -> Groups:
    """Apply ``label_join`` with its string *arguments* to each label set, and group equal results."""
    target, separator, *sources = arguments
    for name in (target, *sources):
        check_label_name(name, version)
    return Groups.of(
        with_label(labels, target, separator.join(dict(labels).get(source, "") for source in sources))
        for labels in all_labels
    )


def absent_labels(argument: Expression) -> Labels:
    """Return the labels of ``absent(argument)``: those that its selector matches only once, with ``=``."""
    selector = argument.selector if isinstance(argument, Range) else argument
    labels: dict[str, str] = {}
    for name, operator, value in selector.matchers if isinstance(selector, Selector) else ():
        if operator == "=":
            labels[name] = "" if name in labels else value
        elif name in labels:
            labels[name] = ""
    return labels_of({**labels, NAME: ""})


def order_by_labels(all_labels: list[Labels], names: list[str]) -> list[int]:
    """Return the row indices in the natural order of ``sort_by_label``, in which ``a2`` precedes ``a10``."""

    def natural(value: str) -> list[str | int]:
        return [int(part) if index % 2 else part for index, part in enumerate(re.split("([0-9]+)", value))]

    keys = [([natural(dict(labels).get(name, "")) for name in names], labels) for labels in all_labels]
    return sorted(range(len(keys)), key=keys.__getitem__)

"""PromQL functions that create or compare labels. Source: prometheus/promql/functions.go."""

import re

from gxsim.model.prometheus.labels import NAME, Labels, pattern_of, to_labels
from gxsim.monitoring.promql.grouping import DROP_NAME_MARKER, LabelGroups
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import Expression, RangeSelector, VectorSelector
from gxsim.util.re2 import expanded


def check_label_name(name: str, version: int) -> None:
    """Raise QueryError if *name* is not a valid label name. Prometheus 3 allows any UTF-8."""
    if not re.fullmatch(r"[a-zA-Z_][a-zA-Z0-9_]*" if version == 2 else "[^\ufffd]+", name):
        raise QueryError(f'invalid label name "{name}"')


def with_label(labels: Labels, name: str, value: str) -> Labels:
    """Set the label *name* to *value*. Setting the metric name cancels its delayed removal."""
    return to_labels({**dict(labels), name: value, **({DROP_NAME_MARKER[0]: ""} if name == NAME else {})})


def label_replace(all_labels: list[Labels], version: int, *arguments: str) -> LabelGroups:
    """Apply ``label_replace`` with its four string *arguments* to each label set, and group equal results."""
    target, replacement, source, expression = arguments
    check_label_name(target, version)
    try:
        pattern = pattern_of(expression, dot_matches_newline=version > 2)
    except re.error as error:
        raise QueryError(f"invalid regular expression in label_replace(): {expression}: {error.msg}") from None
    matches = ((labels, pattern.fullmatch(dict(labels).get(source, ""))) for labels in all_labels)
    return LabelGroups.from_labels(
        with_label(labels, target, expanded(replacement, match)) if match else labels for labels, match in matches
    )


def label_join(all_labels: list[Labels], version: int, *arguments: str) -> LabelGroups:
    """Apply ``label_join`` with its string *arguments* to each label set, and group equal results."""
    target, separator, *sources = arguments
    for name in (target, *sources):
        check_label_name(name, version)
    return LabelGroups.from_labels(
        with_label(labels, target, separator.join(dict(labels).get(source, "") for source in sources))
        for labels in all_labels
    )


def absent_labels(argument: Expression) -> Labels:
    """Return the labels of ``absent(argument)``: those that its selector matches only once, with ``=``."""
    selector = argument.selector if isinstance(argument, RangeSelector) else argument
    labels: dict[str, str] = {}
    for name, operator, value in selector.matchers if isinstance(selector, VectorSelector) else ():
        if operator == "=":
            labels[name] = "" if name in labels else value
        elif name in labels:
            labels[name] = ""
    return to_labels({**labels, NAME: ""})


def order_by_labels(all_labels: list[Labels], names: list[str]) -> list[int]:
    """Return the row indices in the natural order of ``sort_by_label``, in which ``a2`` precedes ``a10``."""

    def natural(value: str) -> list[str | int]:
        return [int(part) if index % 2 else part for index, part in enumerate(re.split("([0-9]+)", value))]

    keys = [([natural(dict(labels).get(name, "")) for name in names], labels) for labels in all_labels]
    return sorted(range(len(keys)), key=keys.__getitem__)

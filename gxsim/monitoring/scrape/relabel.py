"""Relabel targets, samples and alerts.

Sources: https://prometheus.io/docs/prometheus/latest/configuration/configuration/#relabel_config,
model/relabel/relabel.go and mutateSampleLabels in scrape/scrape.go of Prometheus.
"""

import hashlib
import re
from collections.abc import Iterable, Mapping
from decimal import Decimal, InvalidOperation
from functools import lru_cache

from gxsim.model.prometheus.labels import NAME, Labels, pattern_of, to_labels
from gxsim.model.prometheus.prometheus import Relabeling, ScrapeConfig
from gxsim.util.re2 import expanded

LABEL_NAME = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")
FILTER_ACTIONS = ("keep", "drop", "keepequal", "dropequal")


def apply_relabelings(labels: Mapping[str, str], relabelings: Iterable[Relabeling]) -> dict[str, str] | None:
    """Apply *relabelings* to *labels* and remove empty labels. Return None if a rule drops the label set."""
    result = {name: value for name, value in labels.items() if value}
    for rule in relabelings:
        if rule.action not in FILTER_ACTIONS:
            for name, value in _label_updates(rule, result):
                if value:
                    result[name] = value
                else:
                    result.pop(name, None)
        elif not _keeps(rule, result):
            return None
    return result


def drops_all(labels: Mapping[str, str], complete_prefixes: tuple[str, ...], relabelings: Iterable[Relabeling]) -> bool:
    """Return True if *relabelings* drop every target with *labels*, whatever other labels it has.

    *labels* must include every label whose name starts with one of *complete_prefixes*.
    """
    for rule in relabelings:
        if rule.action in ("keep", "drop"):
            if all(name.startswith(complete_prefixes) for name in rule.source_labels) and not _keeps(rule, labels):
                return True
        elif _may_write(rule, complete_prefixes):
            break
    return False


def relabel_metric_name(name: str, relabelings: Iterable[Relabeling]) -> str | None:
    """Return the name of the metric *name* after *relabelings*, or None if that depends on its labels."""
    for rule in relabelings:
        if _may_write(rule, (NAME,)) and rule.action not in ("labeldrop", "labelkeep"):
            if rule.action == "labelmap" or rule.source_labels not in ((), (NAME,)):
                return None
            name = dict(_label_updates(rule, {NAME: name})).get(NAME, name)
    return name


def _may_write(rule: Relabeling, prefixes: tuple[str, ...]) -> bool:
    """Return True if *rule* may change a label that starts with one of *prefixes*.

    A target name that is built from a label value is assumed not to match.
    """
    if rule.action in ("labeldrop", "labelkeep"):
        return True
    target = rule.replacement if rule.action == "labelmap" else rule.target_label
    return rule.action not in FILTER_ACTIONS and target.startswith(prefixes)


def _source_value(rule: Relabeling, labels: Mapping[str, str]) -> str:
    return rule.separator.join([labels.get(name, "") for name in rule.source_labels])


def _keeps(rule: Relabeling, labels: Mapping[str, str]) -> bool:
    """Return True if the filter *rule* keeps *labels*."""
    source = _source_value(rule, labels)
    if rule.action.endswith("equal"):
        return (source == labels.get(rule.target_label, "")) == (rule.action == "keepequal")
    return bool(pattern_of(rule.regex).fullmatch(source)) == (rule.action == "keep")


def _label_updates(rule: Relabeling, labels: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return the labels that *rule* sets. An empty value removes the label."""
    matches, source = pattern_of(rule.regex).fullmatch, _source_value(rule, labels)
    match rule.action:
        case "replace":
            match = matches(source)
            if match is None or not LABEL_NAME.fullmatch(target := expanded(rule.target_label, match)):
                return []
            return [(target, expanded(rule.replacement, match))]
        case "lowercase" | "uppercase":
            return [(rule.target_label, source.lower() if rule.action == "lowercase" else source.upper())]
        case "hashmod":
            digest = hashlib.md5(source.encode(), usedforsecurity=False).digest()
            return [(rule.target_label, str(int.from_bytes(digest[8:], "big") % rule.modulus))]
        case "labelmap":
            name_matches = filter(None, map(matches, sorted(labels)))
            return [(expanded(rule.replacement, match), labels[match.string]) for match in name_matches]
    return [(name, "") for name in labels if bool(matches(name)) == (rule.action == "labeldrop")]


@lru_cache(maxsize=2**18)
def stored_labels(job: ScrapeConfig, target: Labels, name: str, exposed: Labels, version: int) -> Labels | None:
    """Return the labels with which a scraped sample is stored, or None if *job* drops it.

    *target* holds the target's labels, and *exposed* those that the program exposes for the metric *name*.
    """
    labels = {label: value for label, value in exposed if value}
    bound = "le" if name.endswith("_bucket") else "quantile"
    if version >= 3 and bound in labels:
        labels[bound] = _normalize_float(labels[bound])
    labels = dict(target) | labels if job.honor_labels else _with_exported(labels, dict(target))
    labels[NAME] = name
    result = apply_relabelings(labels, job.metric_relabelings) if job.metric_relabelings else labels
    return to_labels(result) if result and NAME in result else None


def _with_exported(exposed: dict[str, str], target: dict[str, str]) -> dict[str, str]:
    """Merge *exposed* and *target* labels. Prefix a conflicting exposed name with ``exported_`` until it is free."""
    labels = exposed | target
    for name in sorted(exposed.keys() & target.keys(), key=len):
        free = name
        while free in labels:
            free = f"exported_{free}"
        labels[free] = exposed[name]
    return labels


def _normalize_float(text: str) -> str:
    """Normalize a bucket bound or quantile as Prometheus 3 does, so that ``1`` becomes ``1.0``.

    The format is Go's shortest ``%g``, with ``.0`` after a whole number. Source: FormatOpenMetricsFloat in prometheus
    model/labels/float.go.
    """
    try:
        number = Decimal(text).normalize()
    except InvalidOperation:
        return text
    if not number.is_finite():
        return text
    if -4 <= number.adjusted() < 6:
        return repr(float(number))
    return f"{number.scaleb(-number.adjusted())}e{number.adjusted():+03d}"

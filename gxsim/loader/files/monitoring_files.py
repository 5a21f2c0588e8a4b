"""Recognise Prometheus and Alertmanager files among the input documents by their fields."""

import glob
import posixpath
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.files.documents import Document, value_at
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.util.nested_fields import list_at

RULES, PROMETHEUS, ALERTMANAGER = "rule file", "configuration of Prometheus", "configuration of Alertmanager"
ONLY_FOR_ALERTS = "used only by gxsim alerts and run dashboards"
OPERATOR_GROUP = "monitoring.coreos.com"
GENERATED = "gxsim/generated"  # annotation on the objects that gxsim adds for a Prometheus or an Alertmanager
OPERATOR_KINDS = (
    *("Prometheus", "PrometheusRule", "ServiceMonitor", "PodMonitor", "Probe", "ScrapeConfig"),
    *("Alertmanager", "AlertmanagerConfig"),
)
# The fields of Config in prometheus config/config.go.
PROMETHEUS_CONFIG_FIELDS = (
    *("global", "runtime", "alerting", "rule_files", "scrape_config_files", "scrape_configs"),
    *("storage", "tracing", "remote_write", "remote_read", "otlp"),
)


def detect_monitoring_format(value: Any, *, is_meant: bool = False) -> str:
    """Return RULES, PROMETHEUS or ALERTMANAGER if *value* is such a file, otherwise "".

    Other programs, such as Promtail and Helm, use the same field names. If the user named the file (*is_meant*), it
    matches despite unknown fields, so that those are reported with their line.
    """
    if not isinstance(value, dict) or not value.keys().isdisjoint(("apiVersion", "kind", "tests")):
        return ""
    if "groups" in value:
        groups = value["groups"] if isinstance(value["groups"], list) else ()
        has_rules = any(isinstance(group, dict) and "rules" in group for group in groups)
        return RULES if is_meant or has_rules else ""
    if not value.keys().isdisjoint(("scrape_configs", "rule_files", "alerting")):
        return PROMETHEUS if is_meant or value.keys() <= set(PROMETHEUS_CONFIG_FIELDS) else ""
    return ALERTMANAGER if "route" in value and (is_meant or "receivers" in value) else ""


def is_rule_test(value: Any) -> bool:
    """Return True if *value* is a test file for ``promtool test rules``."""
    tests = value.get("tests") if isinstance(value, dict) and "kind" not in value else None
    checks = ("alert_rule_test", "promql_expr_test")
    return isinstance(tests, list) and any(isinstance(test, dict) and test.keys() & checks for test in tests)


def has_rules_outside_groups(value: Any) -> bool:
    """Return True if *value* is a bare rule, a group or a list of either, without the top-level ``groups`` key."""

    def is_rule(entry: Any) -> bool:
        return isinstance(entry, dict) and "expr" in entry and not entry.keys().isdisjoint(("alert", "record"))

    def is_group(entry: Any) -> bool:
        return isinstance(entry, dict) and isinstance(entry.get("rules"), list) and any(map(is_rule, entry["rules"]))

    return any(is_rule(entry) or is_group(entry) for entry in (value if isinstance(value, list) else [value]))


def resolve_rule_files(document: Document, pattern: str) -> list[Path]:
    """Return the files that match a ``rule_files`` *pattern*, relative to the prometheus.yml in *document*.

    An absolute path refers to the container and matches nothing.
    """
    folder = Path(document.file).parent
    return read_bundled("pattern", folder / pattern, lambda: _files_in(folder, pattern))


def _files_in(folder: Path, pattern: str) -> list[Path]:
    names = [] if posixpath.isabs(pattern) or "\0" in pattern else sorted(glob.glob(pattern, root_dir=folder))
    return [folder / name for name in names if (folder / name).is_file()]


def named_rule_files(documents: Iterable[Document]) -> Iterator[Path]:
    """Yield the files that match any ``rule_files`` pattern in *documents*, which need not be valid."""
    for document in documents:
        for pattern in list_at(document.value, "rule_files"):
            yield from resolve_rule_files(document, str(pattern))


def is_operator_object(document: Document) -> bool:
    """Return True if *document* is a Prometheus Operator object with a spec. Snapshots omit these specs."""
    if document.kind not in OPERATOR_KINDS or "spec" not in document.value:
        return False
    is_in_group = str(document.value.get("apiVersion")).startswith(f"{OPERATOR_GROUP}/")
    return is_in_group and isinstance(document.value.get("metadata"), dict)


def note_on_monitoring_file(document: Document) -> Note:
    """Build the note that a monitoring file has no effect in commands that evaluate no alerts."""
    return Note(category=NO_EFFECT, subject=document.file, reason=ONLY_FOR_ALERTS, files=(document.file,))


def is_generated(document: Document) -> bool:
    """Return True if gxsim added *document* in place of the Prometheus Operator."""
    is_candidate = document.kind in ("StatefulSet", "Service")
    return is_candidate and bool(value_at(document.value, ("metadata", "annotations", GENERATED)))


def find_simulated_servers(documents: Sequence[Document]) -> set[tuple[str, str, str, str]]:
    """Return the identities of the resources for which *documents* have generated objects."""
    values = (document.value for document in documents if is_generated(document))
    return {
        (OPERATOR_GROUP, owner["kind"], object_namespace(value), owner["name"])
        for value in values
        for owner in list_at(value, "metadata", "ownerReferences")
    }

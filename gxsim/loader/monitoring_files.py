"""Files of Prometheus and Alertmanager among the documents of an input, known by their fields."""

from typing import Any

from gxsim.loader.documents import Document
from gxsim.model.notes import NO_EFFECT, Note

RULES, PROMETHEUS, ALERTMANAGER = "rule file", "configuration of Prometheus", "configuration of Alertmanager"
ONLY_FOR_ALERTS = "only gxsim alerts reads it"
# The fields of Config in prometheus config/config.go.
OF_PROMETHEUS = (
    *("global", "runtime", "alerting", "rule_files", "scrape_config_files", "scrape_configs"),
    *("storage", "tracing", "remote_write", "remote_read", "otlp"),
)


def format_of(value: Any, *, is_meant: bool = False) -> str:
    """RULES, PROMETHEUS or ALERTMANAGER for the *value* of such a file, else "".

    Other programs, as Promtail and Helm, have fields of the same names. A file that *is meant* to be input counts in
    spite of unknown fields, so that they are refused with their line.
    """
    if not isinstance(value, dict) or not value.keys().isdisjoint(("apiVersion", "kind", "tests")):
        return ""
    if "groups" in value:
        groups = value["groups"] if isinstance(value["groups"], list) else ()
        has_rules = any(isinstance(group, dict) and "rules" in group for group in groups)
        return RULES if is_meant or has_rules else ""
    if not value.keys().isdisjoint(("scrape_configs", "rule_files", "alerting")):
        return PROMETHEUS if is_meant or value.keys() <= set(OF_PROMETHEUS) else ""
    return ALERTMANAGER if "route" in value and (is_meant or "receivers" in value) else ""


def note_on(document: Document) -> Note:
    """What commands that evaluate no alerts say of such a file."""
    return Note(category=NO_EFFECT, subject=document.file, reason=ONLY_FOR_ALERTS, files=(document.file,))

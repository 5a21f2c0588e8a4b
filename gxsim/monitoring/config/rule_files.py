"""Parse rule files and PrometheusRule objects into rule groups.

Validation follows ``promtool check rules`` of Prometheus 3 (prometheus model/rulefmt/rulefmt.go).
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.files.documents import Document
from gxsim.loader.files.reader import read_documents
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Note
from gxsim.model.prometheus.labels import NAME
from gxsim.model.prometheus.prometheus import PrometheusRule, RuleGroup
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.promql.series import NotSupported, QueryError
from gxsim.monitoring.promql.syntax import parse
from gxsim.monitoring.promql.templates import find_template_error

PROMETHEUS_RULE = "PrometheusRule"
_GROUP_FIELDS = ("name", "interval", "query_offset", "limit", "labels", "rules")
_THANOS_FIELD = "partial_response_strategy"  # A group field that the operator removes for Prometheus.
_ALERT_FIELDS = ("for", "keep_firing_for", "annotations")
_RULE_FIELDS = ("alert", "record", "expr", "labels", *_ALERT_FIELDS)
# Matches a Helm built-in object, the include function, or braces that a chart escapes.
_HELM_SYNTAX = re.compile(r"\{\{[^{}]*\.(Values|Release|Chart)\.|\{\{-? *(include |`\{\{)")
_RENDER_HINT = "it looks like a Helm template; render it first with helm template"


def read_rule_file(path: str | Path, query_offset_s: float = 0.0) -> tuple[RuleGroup, ...]:
    """Read the groups of a rule file or of the PrometheusRules in a file. Raise ScenarioError if invalid."""
    documents = read_bundled("rules", Path(path), lambda: [] if _is_empty(Path(path)) else read_with_unique_keys(path))
    with_rules = [document for document in documents if document.kind in ("", PROMETHEUS_RULE)]
    if documents and not with_rules:
        raise documents[0].error((), f"expected groups of rules or a {PROMETHEUS_RULE}, got a {documents[0].kind}")
    return tuple(group for document in with_rules for group in parse_rule_groups(document, query_offset_s))


def _is_empty(file: Path) -> bool:
    return file.is_file() and not file.stat().st_size


def read_with_unique_keys(path: str | Path) -> list[Document]:
    """Read the documents of a file. Like promtool, raise ScenarioError for a duplicate key."""
    notes = list[Note]()
    documents = read_documents([path], notes=notes)
    for note in notes:
        if note.category == NO_EFFECT and note.source:
            raise ScenarioError(note.source, f"the key {note.subject!r} is given twice")
    return documents


def parse_rule_groups(document: Document, query_offset_s: float = 0.0) -> tuple[RuleGroup, ...]:
    """Parse the groups of a rule file or PrometheusRule. Raise ScenarioError if it is invalid.

    *query_offset_s* applies to the groups that do not set their own.
    """
    is_object = document.kind == PROMETHEUS_RULE
    content = ConfigNode.root(document)["spec"] if is_object else ConfigNode.root(document)
    content.check_names(("groups",))
    groups: dict[str, RuleGroup] = {}
    for part in content["groups"].entries():
        part.check_names((*_GROUP_FIELDS, _THANOS_FIELD) if is_object else _GROUP_FIELDS)
        name = part["name"].required_text("the name of the group")
        if name in groups:
            raise part["name"].error(f"a group {name!r} already exists at {groups[name].source}; rename one")
        labels = _parse_labels(part["labels"])
        groups[name] = RuleGroup(
            name=name,
            rules=tuple(_parse_rule(entry, labels) for entry in part["rules"].entries()),
            interval_s=part["interval"].duration_s() or None,
            query_offset_s=part["query_offset"].duration_s(query_offset_s),
            limit=max(part["limit"].integer(), 0),
            namespace=document.identity[2] if is_object and document.identity else "",
            source=part.source,
        )
    return tuple(groups.values())


def unrendered_template_notes(groups: Iterable[RuleGroup]) -> Iterator[Note]:
    """Yield a note for each group with a rule that is valid but looks like an unrendered Helm template."""
    for group in groups:
        texts = ((rule, (rule.expr, *rule.labels.values(), *rule.annotations.values())) for rule in group.rules)
        if rule := next((rule for rule, rule_texts in texts if any(map(_HELM_SYNTAX.search, rule_texts))), None):
            reason = f"used as written, but {_RENDER_HINT}"
            yield Note(category=ASSUMED, subject=f"rule {rule.name}", reason=reason, source=rule.source, first=True)


def read_expression(part: ConfigNode) -> str:
    """Return the PromQL in *part*. Raise ScenarioError if Prometheus rejects it, but not if only gxsim does."""
    text = part.required_text("a PromQL expression")
    try:
        parse(text)
    except NotSupported:
        pass  # Reported when the rule is evaluated.
    except QueryError as error:
        raise part.error(f"not PromQL: {error}{_helm_hint(text)}") from None
    return text


def _helm_hint(text: str) -> str:
    return f"; {_RENDER_HINT}" if _HELM_SYNTAX.search(text) else ""


def _parse_rule(part: ConfigNode, group_labels: Mapping[str, str]) -> PrometheusRule:
    """Parse the rule in *part*. Its own labels override *group_labels*."""
    part.check_names(_RULE_FIELDS)
    alert, record = part["alert"].text(), part["record"].text()
    if bool(alert) == bool(record):
        raise part.error("expected one of alert (its name) and record (the name of a series)")
    if "{" in record or "}" in record:
        raise part["record"].error(f"expected the name of a series, got {record!r}; labels belong under labels")
    rule = PrometheusRule(
        name=alert or record,
        expr=read_expression(part["expr"]),
        is_alert=bool(alert),
        for_s=part["for"].duration_s(),
        keep_firing_for_s=part["keep_firing_for"].duration_s(),
        labels={**group_labels, **_parse_labels(part["labels"])},
        annotations=part["annotations"].labels(),
        source=part.source,
    )
    for name, value in zip(_ALERT_FIELDS, (rule.for_s, rule.keep_firing_for_s, rule.annotations), strict=True):
        if record and value:
            raise part[name].error("only alerting rules allow this field; remove it, or use alert instead of record")
    for name, texts in (("labels", rule.labels), ("annotations", rule.annotations)) if alert else ():
        for key, text in texts.items():
            if "{{" in text and (problem := find_template_error(text)):
                raise part[name][key].error(f"invalid Prometheus template: {problem}{_helm_hint(text)}")
    return rule


def _parse_labels(part: ConfigNode) -> dict[str, str]:
    labels = part.labels()
    for name in labels.keys() & {"", NAME}:
        raise part[name].error(f"no label may have the name {name!r}")
    return labels

"""Convert label, field and node selectors to gxsim's model classes, from API fields or from kubectl's syntax."""

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

from gxsim.kube.decode import structs as kubernetes
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm, Requirement

# https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#label-selectors
_LABEL_TERM = re.compile(
    r"\s*(?:!\s*(?P<absent>[\w./-]+)|(?P<key>[\w./-]+)"
    r"(?:\s*(?P<sign>==?|!=)\s*(?P<value>[\w.-]*)|\s+(?P<word>in|notin)\s*\((?P<values>[^()]*)\))?)\s*(?:,|$)"
)
# https://kubernetes.io/docs/concepts/overview/working-with-objects/field-selectors/#supported-operators
_FIELD_TERM = re.compile(r"\s*(?P<key>[\w./-]+)\s*(?P<sign>==?|!=)\s*(?P<value>[\w.:/-]*)\s*(?:,|$)")
_OPERATORS = {"=": "In", "==": "In", "in": "In", "!=": "NotIn", "notin": "NotIn"}


def label_selector(selector: kubernetes.LabelSelector | None) -> LabelSelector | None:
    """Convert ``matchLabels`` and ``matchExpressions`` to requirements. An absent selector stays None."""
    if selector is None:
        return None
    labels = equal_labels(selector.match_labels)
    return LabelSelector(labels.requirements + requirements(selector.match_expressions))


def selector_from_dict(selector: Mapping[str, Any] | None) -> LabelSelector:
    """Convert a label selector given as a plain dict. An absent selector matches everything."""
    return label_selector(kubernetes.decode_struct(kubernetes.LabelSelector, selector or {})) or LabelSelector()


def equal_labels(labels: Mapping[str, Any] | None) -> LabelSelector:
    """Convert a plain label map, as used by a Service or ReplicationController, to a selector."""
    return LabelSelector(tuple(_require_label(key, str(value)) for key, value in (labels or {}).items()))


@lru_cache(maxsize=1 << 10)  # the selectors of a workload, its ReplicaSets, Services and PDBs repeat their labels
def _require_label(key: str, value: str) -> Requirement:
    return Requirement(key, "In", (value,))


def requirements(expressions: Sequence[kubernetes.SelectorRequirement] | None) -> tuple[Requirement, ...]:
    return tuple(Requirement(e.key, e.operator, tuple(str(v) for v in e.values or ())) for e in expressions or ())


def node_selector_term(term: kubernetes.NodeSelectorTerm) -> NodeSelectorTerm:
    return NodeSelectorTerm(requirements(term.match_expressions), requirements(term.match_fields))


def node_selector(selector: kubernetes.NodeSelector | None) -> NodeSelector | None:
    """Convert ``nodeSelectorTerms`` to a node selector. An absent selector stays None."""
    if selector is None:
        return None
    return NodeSelector(tuple(node_selector_term(term) for term in selector.node_selector_terms or ()))


def parse_label_query(text: str) -> LabelSelector:
    """Parse a label selector as ``kubectl -l`` takes it. Empty text matches everything. Raises ValueError."""
    terms = _split_terms(text, _LABEL_TERM, "a label selector such as app=web or zone in (a,b)")
    return LabelSelector(tuple(map(_label_requirement, terms)))


def parse_field_query(text: str) -> tuple[Requirement, ...]:
    """Parse a field selector as ``kubectl --field-selector`` takes it. Raises ValueError."""
    terms = _split_terms(text, _FIELD_TERM, "a field selector such as metadata.name=web")
    return tuple(Requirement(term["key"], _OPERATORS[term["sign"]], (term["value"],)) for term in terms)


def _split_terms(text: str, pattern: re.Pattern[str], expected: str) -> list[re.Match[str]]:
    """Split *text* into matches of *pattern*. If anything is left over, raise ValueError with what was *expected*."""
    terms = list(pattern.finditer(text))
    if "".join(term[0] for term in terms) != text:
        raise ValueError(f"expected {expected}, got {text!r}")
    return terms


def _label_requirement(term: re.Match[str]) -> Requirement:
    if term["absent"]:
        return Requirement(term["absent"], "DoesNotExist")
    if term["sign"]:
        return Requirement(term["key"], _OPERATORS[term["sign"]], (term["value"],))
    if term["word"]:
        return Requirement(term["key"], _OPERATORS[term["word"]], tuple(map(str.strip, term["values"].split(","))))
    return Requirement(term["key"], "Exists")

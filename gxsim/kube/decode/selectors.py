"""Convert label and node selectors to gxsim's model classes."""

from collections.abc import Mapping, Sequence
from typing import Any

from gxsim.kube.decode import structs as kubernetes
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm, Requirement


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
    return LabelSelector(tuple(Requirement(key, "In", (str(value),)) for key, value in (labels or {}).items()))


def requirements(expressions: Sequence[kubernetes.SelectorRequirement] | None) -> tuple[Requirement, ...]:
    return tuple(Requirement(e.key, e.operator, tuple(str(v) for v in e.values or ())) for e in expressions or ())


def node_selector_term(term: kubernetes.NodeSelectorTerm) -> NodeSelectorTerm:
    return NodeSelectorTerm(requirements(term.match_expressions), requirements(term.match_fields))


def node_selector(selector: kubernetes.NodeSelector | None) -> NodeSelector | None:
    """Convert ``nodeSelectorTerms`` to a node selector. An absent selector stays None."""
    if selector is None:
        return None
    return NodeSelector(tuple(node_selector_term(term) for term in selector.node_selector_terms or ()))

"""Parse relabeling rules, and build those that gxsim adds to jobs.

The ``selectors`` of a Kubernetes discovery are also expressed as relabelings.
"""

import re
from collections.abc import Callable, Mapping

from gxsim.kube.decode.selectors import parse_field_query, parse_label_query
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.prometheus.labels import pattern_of
from gxsim.model.prometheus.prometheus import Relabeling
from gxsim.monitoring.config.config_node import ConfigNode

META = "__meta_kubernetes_"
# Config and its Validate in prometheus model/relabel/relabel.go.
_WITH_TARGET = ("replace", "hashmod", "lowercase", "uppercase", "keepequal", "dropequal")
_ACTIONS = (*_WITH_TARGET, "keep", "drop", "labelmap", "labeldrop", "labelkeep")


def parse_relabelings(part: ConfigNode, *, is_operator: bool = False) -> tuple[Relabeling, ...]:
    """Parse a list of relabelings, with camelCase fields if *is_operator*. Raise ScenarioError if invalid."""
    sources, target = ("sourceLabels", "targetLabel") if is_operator else ("source_labels", "target_label")
    return tuple(_parse_relabeling(entry, sources, target) for entry in part.entries())


def _parse_relabeling(part: ConfigNode, sources: str, target: str) -> Relabeling:
    """Parse one relabeling. *sources* and *target* are the field names of its source and target labels."""
    part.check_names((sources, target, "separator", "regex", "modulus", "replacement", "action"))
    defaults = Relabeling()
    relabeling = Relabeling(
        action=part["action"].choice(_ACTIONS, defaults.action),
        source_labels=part[sources].texts(),
        separator=part["separator"].text(defaults.separator),
        regex=parse_regex(part["regex"]),
        target_label=part[target].text(),
        replacement=part["replacement"].text(defaults.replacement),
        modulus=part["modulus"].integer(),
    )
    if relabeling.action in _WITH_TARGET and not relabeling.target_label:
        raise part.error(f"the action {relabeling.action} needs the field {target!r}")
    if relabeling.action == "hashmod" and relabeling.modulus <= 0:
        raise part["modulus"].error("expected a positive integer")
    return relabeling


def parse_regex(part: ConfigNode, required: str = "") -> str:
    """Return the regular expression in *part*. Raise ScenarioError if it is invalid.

    If *required* is set, the field must be present, and *required* describes it in the error.
    """
    regex = part.required_text(required) if required else part.text(Relabeling().regex)
    try:
        pattern_of(regex)
    except re.error as error:
        raise part.error(f"not a regular expression: {error}") from None
    return regex


def sanitize_label_name(key: str) -> str:
    """Convert a Kubernetes label *key* to a Prometheus label name (SanitizeLabelName in util/strutil)."""
    return re.sub(r"[^a-zA-Z0-9_]", "_", key)


def meta_labels(role: str, labels: Mapping[str, str]) -> dict[str, str]:
    """Convert the *labels* of a pod or service (*role*) to the meta labels that discovery exposes."""
    names = {sanitize_label_name(key): value for key, value in labels.items()}
    present = {f"{META}{role}_labelpresent_{name}": "true" for name in names}
    return {f"{META}{role}_label_{name}": value for name, value in names.items()} | present


def keep(source: str, regex: str) -> Relabeling:
    """Return a relabeling that keeps the targets whose label *source* matches *regex*."""
    return Relabeling(action="keep", source_labels=(source,), regex=regex)


def copy_label(source: str, target: str) -> Relabeling:
    """Return a relabeling that copies the label *source* to *target* unless it is empty."""
    return Relabeling(source_labels=(source,), regex="(.+)", target_label=target)


def set_label(target: str, value: str) -> Relabeling:
    """Return a relabeling that sets the label *target* to *value*."""
    return Relabeling(target_label=target, replacement=value)


def keep_selected(role: str, selector: LabelSelector) -> list[Relabeling]:
    """Return relabelings that keep the targets whose pod or service (*role*) matches *selector*."""
    relabelings = []
    for requirement in selector.requirements:
        name = sanitize_label_name(requirement.key)
        values = "|".join(map(re.escape, requirement.values)) if requirement.operator in ("In", "NotIn") else ".*"
        action = "keep" if requirement.operator in ("In", "Exists") else "drop"
        sources = f"{META}{role}_label_{name}", f"{META}{role}_labelpresent_{name}"
        relabelings.append(Relabeling(action=action, source_labels=sources, regex=f"({values});true"))
    return relabelings


_POD_FIELD_LABELS = {"spec.nodeName": "pod_node_name", "status.phase": "pod_phase", "status.podIP": "pod_ip"}


def selector_relabelings(discovery: ConfigNode) -> tuple[Relabeling, ...]:
    """Translate the supported ``selectors`` of *discovery* into relabelings that keep the selected targets."""
    role = discovery["role"].text().lower()
    relabelings = list[Relabeling]()
    for entry in (entry for entry in discovery["selectors"].entries() if is_supported_selector(entry, role)):
        relabelings += keep_selected(role, _parse_selector(entry["label"], parse_label_query))
        for field in _parse_selector(entry["field"], parse_field_query):
            action, source = "keep" if field.operator == "In" else "drop", f"{META}{_field_labels(role)[field.key]}"
            regex = "|".join(map(re.escape, field.values))
            relabelings.append(Relabeling(action=action, source_labels=(source,), regex=regex))
    return tuple(relabelings)


def is_supported_selector(selector: ConfigNode, role: str) -> bool:
    """Return True if *selector* applies to the objects of *role* itself and uses only fields that targets expose."""
    is_same_role = selector["role"].text().lower() == role.lower()
    return is_same_role and all(
        field.key in _field_labels(role.lower()) for field in _parse_selector(selector["field"], parse_field_query)
    )


def _field_labels(role: str) -> dict[str, str]:
    """Map the field selector keys that are supported for *role* to their meta label suffixes."""
    fields = {"metadata.name": f"{role}_name", "metadata.namespace": "namespace"}
    return fields | _POD_FIELD_LABELS if role == "pod" else fields


def _parse_selector[Parsed](part: ConfigNode, parse: Callable[[str], Parsed]) -> Parsed:
    """Apply *parse* to the selector in *part*. Raise ScenarioError with its location if it is invalid."""
    try:
        return parse(part.text().strip())
    except ValueError as error:
        raise part.error(str(error)) from None

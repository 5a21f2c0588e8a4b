"""Determine which objects an operator-managed Prometheus or Alertmanager selects, and explain the others.

A missing selector selects nothing, and an empty one selects everything. A missing namespace selector means the owner's
namespace (https://prometheus-operator.dev/docs/api-reference/api/).
"""

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.decode.selectors import equal_labels
from gxsim.loader.files.documents import Document, describe_document
from gxsim.model.base.notes import NO_EFFECT
from gxsim.model.k8s.selectors import LABEL_OPERATORS, LabelSelector, Requirement
from gxsim.model.k8s.webhook import NAMESPACE_LABEL
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects

REJECTED = "the operator rejects it"
_OPERATORS = {name.lower(): name for name in LABEL_OPERATORS}
_SELECTOR_PREFIXES = {  # The prefix of the two selector fields for each kind.
    "PrometheusRule": "rule",
    "ServiceMonitor": "serviceMonitor",
    "PodMonitor": "podMonitor",
    "Probe": "probe",
    "ScrapeConfig": "scrapeConfig",
    "AlertmanagerConfig": "alertmanagerConfig",
}


def parse_label_selector(part: ConfigNode) -> LabelSelector:
    """Parse the label selector in *part*. Raise ScenarioError if it is invalid."""
    part.check_names(("matchLabels", "matchExpressions"))
    expressions = tuple(
        Requirement(entry["key"].text(), _OPERATORS[entry["operator"].choice(_OPERATORS)], entry["values"].texts())
        for entry in part["matchExpressions"].entries()
    )
    return LabelSelector(equal_labels(part["matchLabels"].labels()).requirements + expressions)


def object_labels(document: Document) -> dict[str, str]:
    """Return the ``metadata.labels`` of an object."""
    labels = document.value["metadata"].get("labels")
    return {name: str(value) for name, value in labels.items()} if isinstance(labels, dict) else {}


def select_objects(objects: MonitoringObjects, owner: Document, kind: str) -> list[Document]:
    """Return the objects of *kind* that *owner* selects, and mark them as used.

    Raise ScenarioError for an invalid selector.
    """
    documents = [document for document in objects.of_kind(kind) if not _explain_unselected(objects, owner, document)]
    objects.used.update(documents)
    return documents


def note_unselected(objects: MonitoringObjects, owners: list[Document], kind: str) -> None:
    """Add a note for each unused object of *kind* that explains why none of *owners* selects it."""
    for document in objects.of_kind(kind):
        if document not in objects.used:
            reasons = (
                f"{describe_document(owner)} does not select it: {_explain_unselected(objects, owner, document)}"
                for owner in owners
            )
            if any(_is_excluded_on_purpose(owner, document) for owner in owners):
                objects.note(NO_EFFECT, describe_document(document), "; ".join(reasons), document.source)
            else:
                objects.note_idle(document, "is not loaded", "; ".join(reasons), document.source)


def _is_excluded_on_purpose(owner: Document, document: Document) -> bool:
    """Return True if *document* has a label that *owner* rules out, as OpenShift does with its collection profiles."""
    selector = ConfigNode.root(owner)["spec"][f"{_SELECTOR_PREFIXES[document.kind]}Selector"]
    requirements = parse_label_selector(selector).requirements if selector else ()
    exclusions = (requirement for requirement in requirements if requirement.operator in ("NotIn", "DoesNotExist"))
    return not all(exclusion.matches(object_labels(document)) for exclusion in exclusions)


def _explain_unselected(objects: MonitoringObjects, owner: Document, document: Document) -> str:
    """Explain why *owner* does not select *document*, or return "" if it does."""
    spec, namespace = ConfigNode.root(owner)["spec"], object_namespace(document.value)
    label_field, namespace_field = (
        f"{_SELECTOR_PREFIXES[document.kind]}{end}" for end in ("Selector", "NamespaceSelector")
    )
    if not spec[label_field]:
        return f"it has no {label_field}; {label_field}: {{}} selects all"
    if unmet := _describe_unmet(parse_label_selector(spec[label_field]), object_labels(document)):
        return f"its {label_field} requires {unmet}"
    if not spec[namespace_field]:
        if namespace == object_namespace(owner.value):
            return ""
        return f"without a {namespace_field} it selects only from its own namespace; {{}} selects all"
    labels = {**objects.cluster.namespaces.get(namespace, {}), NAMESPACE_LABEL: namespace}
    unmet = _describe_unmet(parse_label_selector(spec[namespace_field]), labels)
    return unmet and f"its {namespace_field} requires {unmet} on the Namespace {namespace}"


def _describe_unmet(selector: LabelSelector, labels: dict[str, str]) -> str:
    """Describe the requirements of *selector* that *labels* do not meet, or return ""."""
    return " and ".join(
        _describe_requirement(requirement) for requirement in selector.requirements if not requirement.matches(labels)
    )


def _describe_requirement(requirement: Requirement) -> str:
    article = "the" if requirement.operator in ("In", "Exists") else "no"
    values = f": {' or '.join(requirement.values)}" if requirement.values else ""
    return f"{article} label {requirement.key}{values}"

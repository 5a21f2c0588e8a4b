"""Which objects a Prometheus or Alertmanager of the operator selects, and why not the others.

An absent selector selects nothing and an empty one everything; an absent namespace selector means the own namespace
(https://prometheus-operator.dev/docs/api-reference/api/).
"""

from gxsim.kube.apiserver.admission_context import namespace_of
from gxsim.kube.decode.selectors import equal_labels
from gxsim.loader.files.documents import Document, subject_of
from gxsim.model.k8s.selectors import LABEL_OPERATORS, LabelSelector, Requirement
from gxsim.model.k8s.webhook import NAMESPACE_LABEL
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects
from gxsim.monitoring.config.parts import Part

REJECTED = "the operator rejects it"
_OPERATORS = {name.lower(): name for name in LABEL_OPERATORS}
_FIELDS = {  # how the names of the two selectors for a kind begin
    "PrometheusRule": "rule",
    "ServiceMonitor": "serviceMonitor",
    "PodMonitor": "podMonitor",
    "Probe": "probe",
    "ScrapeConfig": "scrapeConfig",
    "AlertmanagerConfig": "alertmanagerConfig",
}


def selector_of(part: Part) -> LabelSelector:
    """The label selector in *part*; raises ScenarioError."""
    part.check_names(("matchLabels", "matchExpressions"))
    expressions = tuple(
        Requirement(entry["key"].text(), _OPERATORS[entry["operator"].choice(_OPERATORS)], entry["values"].texts())
        for entry in part["matchExpressions"].entries()
    )
    return LabelSelector(equal_labels(part["matchLabels"].labels()).requirements + expressions)


def labels_in(document: Document) -> dict[str, str]:
    """The labels of an object."""
    labels = document.value["metadata"].get("labels")
    return {name: str(value) for name, value in labels.items()} if isinstance(labels, dict) else {}


def selected(objects: MonitoringObjects, owner: Document, kind: str) -> list[Document]:
    """The objects of *kind* that *owner* selects, which count as used; raises ScenarioError."""
    documents = [document for document in objects.of_kind(kind) if not _why_not(objects, owner, document)]
    objects.used.update(documents)
    return documents


def note_unselected(objects: MonitoringObjects, owners: list[Document], kind: str) -> None:
    """Say of each unused object of *kind* why none of *owners* selects it."""
    for document in objects.of_kind(kind):
        if document not in objects.used:
            reasons = (f"{subject_of(one)} does not select it: {_why_not(objects, one, document)}" for one in owners)
            objects.note_idle(document, "is not loaded", "; ".join(reasons), document.source)


def _why_not(objects: MonitoringObjects, owner: Document, document: Document) -> str:
    """Why *owner* does not select *document*; empty where it does."""
    spec, namespace = Part.of(owner)["spec"], namespace_of(document.value)
    of_labels, of_namespaces = (f"{_FIELDS[document.kind]}{end}" for end in ("Selector", "NamespaceSelector"))
    if not spec[of_labels]:
        return f"it has no {of_labels}; {of_labels}: {{}} selects all"
    if unmet := _unmet(selector_of(spec[of_labels]), labels_in(document)):
        return f"its {of_labels} requires {unmet}"
    if not spec[of_namespaces]:
        is_beside = namespace == namespace_of(owner.value)
        return "" if is_beside else f"without a {of_namespaces} it looks in its own namespace only; {{}} selects all"
    labels = {**objects.cluster.namespaces.get(namespace, {}), NAMESPACE_LABEL: namespace}
    unmet = _unmet(selector_of(spec[of_namespaces]), labels)
    return unmet and f"its {of_namespaces} requires {unmet} on the Namespace {namespace}"


def _unmet(selector: LabelSelector, labels: dict[str, str]) -> str:
    """The requirements of *selector* that *labels* do not meet, in words."""
    return " and ".join(_in_words(one) for one in selector.requirements if not one.matches(labels))


def _in_words(requirement: Requirement) -> str:
    article = "the" if requirement.operator in ("In", "Exists") else "no"
    values = f": {' or '.join(requirement.values)}" if requirement.values else ""
    return f"{article} label {requirement.key}{values}"

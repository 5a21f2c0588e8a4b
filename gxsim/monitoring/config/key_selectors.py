"""The keys of Secrets and ConfigMaps that an object of the Prometheus operator names.

The operator reads each of them, also one that is ``optional``: GetSecretKey and GetConfigMapKey in pkg/assets/store.go
of prometheus-operator 0.93.
"""

from collections.abc import Iterator

from gxsim.kube.apiserver.admission_context import namespace_of
from gxsim.loader.files.documents import subject_of
from gxsim.model.base.notes import ASSUMED
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects
from gxsim.monitoring.config.parts import Part
from gxsim.util.units import listed

_FREE_NAMES = ("labels", "matchLabels", "params")  # mappings whose names the user chooses


def check_keys(objects: MonitoringObjects, part: Part) -> None:
    """Raise ScenarioError for a key within *part* that its object lacks; one that the input cannot tell is noted."""
    namespace, assumed = namespace_of(part.document.value), []
    for selector in _selectors(part):
        kind = "ConfigMap" if selector.path[-1] == "configMap" else "Secret"
        name, key = selector["name"].text(), selector["key"].text()
        holder, keys = f"{kind} {namespace}/{name}", objects.files((kind, namespace, name))
        if not keys:
            assumed.append((f"key {key} of {holder}", selector.source))
        elif key not in keys:
            raise selector["key"].error(f"{holder} has no key {key!r}, only {listed(sorted(map(str, keys)))}")
    reason = f"not in the input; assumed to exist, as the operator rejects {subject_of(part.document)} without it"
    for subject, source in assumed:
        objects.note(ASSUMED, subject, reason, source)


def _selectors(part: Part) -> Iterator[Part]:
    """The mappings of a ``name`` and a ``key`` within *part*, in the order of the document."""
    waiting, seen = [part], set[int]()
    while waiting:
        value = (part := waiting.pop()).value
        if not isinstance(value, list | dict) or id(value) in seen:
            continue
        seen.add(id(value))
        if isinstance(value, list):
            waiting += reversed(part.entries())
        elif value.keys() - {"optional"} != {"name", "key"}:
            waiting += (part[name] for name in reversed(value) if name not in _FREE_NAMES)
        elif value["name"]:
            yield part

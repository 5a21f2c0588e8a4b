"""Pod Security admission settings of a namespace that are inferred from its pods and not from its labels."""

from collections.abc import Mapping
from dataclasses import dataclass, field

Key = tuple[str, str, str]  # kind, namespace, name
WebhookMutation = tuple[str, str, str]  # check, field and violating value that a mutating webhook replaces


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkloadSecurity:
    """Pod Security details of one workload.

    ``labels`` are its pod labels. ``prefix`` is the path to its pod template, such as ``spec.template.``. ``repairs``
    are the mutations that its running pods show, or None without pods. ``lines`` maps the path of each violating pod
    field to its ``file:line``, and ``source`` is the location of the object.
    """

    labels: Mapping[str, str]
    prefix: str
    repairs: frozenset[WebhookMutation] | None = None
    lines: Mapping[str, str] = field(default_factory=dict, compare=False)
    source: str = field(default="", compare=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class NamespaceSecurity:
    """Pod Security details of one namespace.

    ``server_minor`` is the API server's minor version, or None if unknown. No pod is rejected unless ``is_enforced`` is
    True. Pods with a RuntimeClass in ``exempt_classes`` are always admitted. ``repairs`` has the mutations of all
    workloads.
    """

    server_minor: int | None = None
    is_enforced: bool = True
    exempt_classes: frozenset[str] = frozenset()
    repairs: frozenset[WebhookMutation] = frozenset()
    workloads: Mapping[Key, WorkloadSecurity] = field(default_factory=dict)

    def workload(self, key: Key | None, labels: Mapping[str, str]) -> WorkloadSecurity | None:
        """Return the workload with *key*, or None if there is none.

        If *key* is None, choose the workload with the most labels among those whose labels are all in *labels*.
        """
        if key is not None:
            return self.workloads.get(key)
        labelled = (workload for workload in self.workloads.values() if workload.labels)
        candidates = (workload for workload in labelled if workload.labels.items() <= labels.items())
        return max(candidates, key=lambda workload: len(workload.labels), default=None)

"""Resolve the resourceNames of RBAC rules to workloads and pods, including objects that controllers generate.

Generated names are not in manifests. A name of the right form is assumed to mean the generated object.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gxsim.analysis.inputs.rbac.pod_groups import WorkloadPods
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.rbac import Key
from gxsim.util.grouping import group_by

REPLICA_SET, REVISION = "ReplicaSet", "ControllerRevision"
_LETTER = "[bcdfghjklmnpqrstvwxz2456789]"  # alphanums of k8s.io/apimachinery pkg/util/rand
_HASH, _RANDOM = f"-{_LETTER}{{6,10}}", f"-{_LETTER}{{5}}"
# Suffixes that controllers append to a workload's name for its pods. StatefulSets append the ordinal instead.
_POD_ENDINGS = {
    "Deployment": f"{_HASH}{_RANDOM}",
    "CronJob": rf"-\d+(-\d+)?{_RANDOM}",
    "Job": rf"(-\d+)?{_RANDOM}",
    **dict.fromkeys(("DaemonSet", REPLICA_SET, "ReplicationController"), _RANDOM),
}
GENERATED_NAME_CAVEAT = " (if its controller chose that name)"


class WorkloadObject(NamedTuple):
    """An object that is the *workload* or is generated from it. *words* name it in a sentence."""

    workload: Key
    words: str


class WorkloadObjectIndex:
    """A name index of the objects that determine pod specs, and of the pod *groups*.

    ``workloads`` has those in the input, plus those known only from their pods' owner references.
    """

    def __init__(self, cluster: Cluster, groups: Sequence[WorkloadPods]):
        self._workloads = {workload.full_key: workload for workload in cluster.workloads}
        self._first = defaultdict[str, dict[str, WorkloadObject]](dict)
        self._named = defaultdict[tuple[str, str], list[WorkloadObject]](list)
        self._hashed = defaultdict[tuple[str, str], list[Key]](list)
        self._groups_by_workload = group_by(groups, lambda group: group.workload[2])
        self._groups_by_pod = defaultdict[str, list[WorkloadPods]](list)
        for group in groups:
            for name in group.pods:
                self._groups_by_pod[name].append(group)
        owners = {(pod.owner.kind, pod.template.namespace, pod.owner.name) for pod in cluster.pods if pod.owner}
        self.workloads = sorted({*self._workloads, *owners})
        for key in self.workloads:
            self._add(key, self._workloads[key].owner_key if key in self._workloads else None)
        with_sets = {workload.owner_key for workload in cluster.workloads if workload.kind == REPLICA_SET}
        for key, workload in sorted(self._workloads.items()):
            if workload.kind == "Deployment" and (key not in with_sets or _is_changed(workload)):
                self._add_hashed(REPLICA_SET, key)
            elif workload.kind == "StatefulSet" and workload.current_revision and not _is_changed(workload):
                self._add((REVISION, workload.namespace, workload.current_revision), key)
            elif workload.kind == "StatefulSet":
                self._add_hashed(REVISION, key)

    def _add(self, key: Key, owner: Key | None) -> None:
        """Index the object *key* under its *owner* if that is a known workload, and otherwise as its own workload."""
        kind, namespace, name = key
        made = WorkloadObject(owner if owner and owner in self._workloads else key, f"{kind} {namespace}/{name}")
        self._first[kind].setdefault(namespace, made)
        self._named[kind, name].append(made)

    def _add_hashed(self, kind: str, owner: Key) -> None:
        """Register an object of *kind* that *owner* generates, and whose name ends in an unknown hash."""
        self._first[kind].setdefault(owner[1], WorkloadObject(owner, f"the {kind} of {owner[0]} {owner[1]}/{owner[2]}"))
        self._hashed[kind, owner[2]].append(owner)

    def objects(self, kind: str, namespace: str, names: Sequence[str]) -> list[WorkloadObject]:
        """List the objects of *kind* in *namespace* (empty for all) with one of *names*.

        Without names, one object per namespace is returned.
        """
        if not names:
            first = self._first[kind]
            return [first[candidate] for candidate in ([namespace] if namespace else first) if candidate in first]
        named = (made for name in names for made in self._with_name(kind, name))
        return [made for made in named if namespace in ("", made.workload[1])]

    def _with_name(self, kind: str, name: str) -> Iterator[WorkloadObject]:
        """Yield the objects of *kind* called *name*, including generated ones whose hash suffix could match."""
        yield from self._named.get((kind, name), ())
        start = name.rpartition("-")[0]
        for owner in self._hashed.get((kind, start), ()) if re.fullmatch(_HASH, name[len(start) :]) else ():
            yield WorkloadObject(owner, f"{kind} {owner[1]}/{name}{GENERATED_NAME_CAVEAT}")

    def pods(self, namespace: str, name: str) -> Iterator[tuple[WorkloadPods, str]]:
        """Yield the pod groups in *namespace* (empty for all) that may have a pod called *name*.

        Each comes with a phrase for messages, such as ``pod shop/db-0``.
        """
        groups = dict.fromkeys(self._groups_by_pod.get(name, ()), "")
        for start in (name[: dash.start()] for dash in re.finditer("-", name)):
            for group in self._groups_by_workload.get(start, ()):
                workload = self._workloads.get(group.workload)
                if workload and may_have_pod(workload, name):
                    groups.setdefault(group, "" if workload.kind == "StatefulSet" else GENERATED_NAME_CAVEAT)
        in_scope = ((group, caveat) for group, caveat in groups.items() if namespace in ("", group.namespace))
        return ((group, f"pod {group.namespace}/{name}{caveat}") for group, caveat in in_scope)


def may_have_pod(workload: Workload, name: str) -> bool:
    """Return True if *workload* may have a pod called *name* that the input does not show."""
    if not name.startswith(workload.name):
        return False
    ending = name.removeprefix(workload.name)
    if workload.kind == "StatefulSet":
        ordinal = re.fullmatch("-(0|[1-9][0-9]{0,9})", ending)
        return bool(ordinal and 0 <= int(ordinal[1]) - workload.first_ordinal < workload.replicas)
    return not workload.uid and bool(re.fullmatch(_POD_ENDINGS[workload.kind], ending))


def _is_changed(workload: Workload) -> bool:
    """Return True if a manifest changes the template of this live workload."""
    return bool(workload.live and workload.live.template is not workload.template)

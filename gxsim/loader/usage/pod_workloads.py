"""Find the workload of a pod, including a deleted pod of which only the name is known."""

import re
from collections import defaultdict
from collections.abc import Mapping

from gxsim.kube.state.inferred_owners import list_operator_workloads
from gxsim.loader.objects.pod_owners import Key, workload_key
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import HASH_LABEL, Pod

# Generated name parts have no vowels (k8s.io/apimachinery pkg/util/rand), unlike words.
_LETTER = "[0-9bcdfghjklmnpqrstvwxz]"
# The part of a pod's name after the workload's name and a dash.
_POD_NAME_SUFFIXES = {
    "StatefulSet": r"\d+",
    "DaemonSet": f"{_LETTER}{{5}}",
    "ReplicaSet": f"{_LETTER}{{5}}",
    "ReplicationController": f"{_LETTER}{{5}}",
    "Job": rf"(\d{{1,5}}-)?{_LETTER}{{5}}",
    "CronJob": r"\d{8,10}-(\d+-)?[a-z0-9]{5}",
    "Deployment": f"{_LETTER}{{5,10}}-[a-z0-9]{{5}}",
}
# A name is truncated before its five random characters (k8s.io/apiserver pkg/storage/names/generate.go).
MAX_NAME_LENGTH, MAX_BASE_LENGTH = 63, 58


def workload_owners(cluster: Cluster) -> dict[Key, Key | None]:
    """Map the key of each workload to that of its owner, or to None.

    A custom resource that owns pods maps to their inferred workload, which may have another name.
    """
    parents = {workload.full_key: workload.owner_key for workload in cluster.workloads}
    for workload in list_operator_workloads(cluster):
        if workload.owner_key and workload.owner_key[2] != workload.name:
            parents |= {workload.full_key: None, workload.owner_key: workload.full_key}
    return parents


def owning_workloads(pod: Pod, parents: Mapping[Key, Key | None]) -> list[str]:
    """Return ``namespace/name`` of the pod's top-level workload and its direct owner, or of a bare pod itself."""
    return list(dict.fromkeys(f"{namespace}/{name}" for _, namespace, name in _owners(pod, parents))) or [pod.key]


def _owners(pod: Pod, parents: Mapping[Key, Key | None]) -> tuple[Key, ...]:
    owner = pod.owner_key
    if owner is None or pod.static:
        return ()
    return parents.get(owner) or workload_key(owner, pod.template.labels.get(HASH_LABEL, ""), {}), owner


class WorkloadLookup:
    """Looks up workloads, as ``namespace/name``, by pod name or workload name.

    ``containers`` has the container names of each existing pod.
    """

    def __init__(self, cluster: Cluster):
        parents = workload_owners(cluster)
        tops = {key: parent or key for key, parent in parents.items()}
        self._pods = defaultdict[str, dict[str, list[str]]](dict)
        self.containers = {pod.key: {container.name for container in pod.template.containers} for pod in cluster.pods}
        for pod in cluster.pods:
            self._pods[pod.name][pod.template.namespace] = owning_workloads(pod, parents)
            owners = _owners(pod, parents)
            tops |= {owner: owners[0] for owner in owners if owner not in parents}
        # By namespace and name. The namespace "" has them all: a name such as "web" can recur in hundreds.
        self._owners = defaultdict[str, defaultdict[str, list[tuple[Key, str]]]](lambda: defaultdict(list))
        for key, (_, namespace, name) in tops.items():
            for scope in {"", key[1]}:
                self._owners[scope][key[2]].append((key, f"{namespace}/{name}"))

    def by_existing_pod(self, name: str) -> Mapping[str, list[str]]:
        """Return the owning workloads of each existing pod called *name*, by namespace."""
        return self._pods.get(name, {})

    def by_pod(self, name: str, scope: str = "") -> Mapping[str, list[str]]:
        """Return the workloads of a pod called *name*, by namespace. *scope* limits the search to one namespace.

        Where no such pod exists, use the workload with the longest name that generates such pod names.
        """
        existing = self.by_existing_pod(name)
        if scope in existing:
            return {scope: existing[scope]}
        by_namespace, owners = {}, self._owners[scope]
        for dash in re.finditer("-", name):
            for (kind, namespace, _), workload in owners.get(name[: dash.start()], ()):
                if kind in _POD_NAME_SUFFIXES and re.fullmatch(_POD_NAME_SUFFIXES[kind], name[dash.end() :]):
                    by_namespace[namespace] = [workload]
        if len(name) == MAX_NAME_LENGTH:
            by_namespace = self._by_truncated_name(name[:MAX_BASE_LENGTH], scope) | by_namespace
        return by_namespace if scope else by_namespace | dict(existing)

    def by_workload(self, name: str, scope: str = "") -> Mapping[str, list[str]]:
        """Return the top-level workload of each workload called *name*, by namespace, or only that of *scope*."""
        return {namespace: [workload] for (_, namespace, _), workload in self._owners[scope].get(name, ())}

    def _by_truncated_name(self, base: str, scope: str) -> dict[str, list[str]]:
        """Return the workload whose pod names are truncated to *base*, for each namespace in which it is unique."""
        by_namespace = defaultdict[str, set[str]](set)
        for name, owners in self._owners[scope].items():
            has_hash = base.startswith(f"{name}-") and re.fullmatch(f"{_LETTER}{{1,10}}", base[len(name) + 1 :])
            for (kind, namespace, _), workload in owners:
                if f"{name}-".startswith(base) or (has_hash and kind in ("Deployment", "CronJob")):
                    by_namespace[namespace].add(workload)
        return {namespace: [*names] for namespace, names in by_namespace.items() if len(names) == 1}

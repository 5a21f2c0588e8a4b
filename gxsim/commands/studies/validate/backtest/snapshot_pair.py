"""Match the nodes, pods and workloads of two snapshots of one cluster."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from msgspec import Struct

from gxsim.errors import ScenarioError
from gxsim.kube.decode.pods import epoch_s
from gxsim.kube.state import NO_OWNER, ClusterState, Owner, top_owner
from gxsim.loader.apply.settling import unsettle
from gxsim.loader.case import Case, partial_snapshot_namespaces
from gxsim.loader.snapshot.same_cluster import check_same_cluster
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.export_command import SNAPSHOT
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL, Pod
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.simulation.bootstrap.owners import OwnerResolver
from gxsim.util.units import listed

TERMINAL_PHASES = ("Succeeded", "Failed")  # pods in these phases hold no resources
BATCH_KINDS = ("Job", "CronJob")
BATCH_REASON = "its pods run to completion"
WorkloadKey = tuple[str, str]  # kind, and namespace/name


class PodSlot(NamedTuple):
    """What a pod shares with its replacement: the workload, plus the StatefulSet ordinal or DaemonSet node."""

    kind: str
    workload: str
    part: str = ""

    @property
    def key(self) -> WorkloadKey:
        """Kind and name of the workload."""
        return self.kind, self.workload


def pod_slot(state: ClusterState, owner: int, pod_key: str, node_name: str) -> PodSlot:
    """Return the identity that a pod shares with its replacement: its workload, plus its ordinal or DaemonSet node.

    *pod_key* is ``namespace/name``, and *owner* is the row of its controller. A bare pod is identified by its own key.
    """
    root = top_owner(state, owner)
    if root == NO_OWNER:
        return PodSlot("Pod", pod_key)
    controller = state.owners[root]
    ordinal = controller.ordinal_of(name_in(pod_key))
    part = {"StatefulSet": str(ordinal), "DaemonSet": node_name}.get(controller.kind, "")
    return PodSlot(controller.kind, controller.key, part)


class LoadedSnapshot(Struct, frozen=True):
    """The loaded *case* of one *file*. ``owners`` has the row in *state* of each pod's controller."""

    file: str
    case: Case
    state: ClusterState
    owners: tuple[int, ...]

    @classmethod
    def from_case(cls, file: str, case: Case) -> LoadedSnapshot:
        """Wrap the loaded *case* of *file*. Raises ScenarioError if it is not a snapshot with nodes and pods."""
        cluster = unsettle(case.cluster)  # Terminating pods show what has happened, and when.
        case = replace(case, cluster=cluster)
        if not (cluster.nodes and cluster.pods):
            missing = "Pods" if cluster.nodes else "Nodes"
            raise ScenarioError(file, f"the snapshot has no {missing}; save the cluster with {SNAPSHOT}")
        if cluster.taken_unix_s is None:
            raise ScenarioError(file, f"not a snapshot of a running cluster; save the cluster with {SNAPSHOT}")
        state = ClusterState(cluster)
        return cls(file, case, state, tuple(OwnerResolver(state, 0.0).pod_owners))

    @property
    def cluster(self) -> Cluster:
        return self.case.cluster

    @property
    def taken_unix_s(self) -> float:
        """The Unix time at which the snapshot was taken."""
        return taken_unix_s(self.case)

    def slot(self, row: int) -> PodSlot:
        """Return the identity that the pod with the index *row* shares with its replacement (see ``pod_slot``)."""
        pod = self.cluster.pods[row]
        return pod_slot(self.state, self.owners[row], pod.key, pod.node_name)

    def roots(self) -> Iterator[Owner]:
        """Yield the top-level workloads, which excludes the ReplicaSets of Deployments and the Jobs of CronJobs."""
        return (owner for owner in self.state.owners if owner.parent == NO_OWNER)

    @property
    def has_workloads(self) -> bool:
        """Whether the file contains workload objects. Otherwise they are inferred from the pods."""
        return any(workload.uid for workload in self.cluster.workloads)

    @property
    def pod_namespaces(self) -> frozenset[str]:
        return frozenset(pod.template.namespace for pod in self.cluster.pods)

    def revisions(self) -> Mapping[WorkloadKey, set[str]]:
        """Return the known revisions of the active pods of each workload."""
        revisions = defaultdict[WorkloadKey, set[str]](set)
        for row, pod in enumerate(self.cluster.pods):
            revision = _revision(pod)
            if revision and pod.phase not in TERMINAL_PHASES:
                revisions[self.slot(row).key].add(revision)
        return revisions


class SnapshotPair:
    """Two snapshots of one cluster, with their objects matched by UID. Names are those of the first."""

    def __init__(self, before: LoadedSnapshot, after: LoadedSnapshot):
        """Raise ScenarioError if the files are of different clusters, or cover different kinds or namespaces."""
        self.before, self.after = before, after
        check_same_cluster([*before.case.objects, *after.case.objects], [])
        for file, other in ((before, after), (after, before)):
            if other.has_workloads and not file.has_workloads:
                problem = f"no workloads found, unlike in {other.file}; export the same kinds in both"
                raise ScenarioError(file.file, problem)

        if not before.pod_namespaces & after.pod_namespaces:
            names = [listed(sorted(file.pod_namespaces), 3) for file in (after, before)]
            raise ScenarioError(
                after.file, f"covers {names[0]}, but {before.file} covers {names[1]}; export the same namespaces"
            )

    @cached_property
    def nodes(self) -> dict[str, Node | None]:
        """The second snapshot's version of each node of the first, by name. None if the node is gone."""
        by_uid = {node.uid or node.name: node for node in self.after.cluster.nodes}
        return {node.name: by_uid.get(node.uid or node.name) for node in self.before.cluster.nodes}

    @cached_property
    def kept_nodes(self) -> set[str]:
        """The names of the nodes that both snapshots have. A recreated node does not count."""
        return {name for name, node in self.nodes.items() if node is not None}

    @cached_property
    def left_out(self) -> Mapping[str, frozenset[str]]:
        """The namespaces that each file does not cover although the other has pods there, by file name."""
        pairs = ((self.before, self.after), (self.after, self.before))
        return {file.file: names for file, other in pairs if (names := _uncovered_namespaces(file, other))}

    def is_compared(self, namespace: str) -> bool:
        """Return True if both files cover the pods of *namespace*."""
        return not any(namespace in names for names in self.left_out.values())

    @cached_property
    def pods(self) -> list[Pod | None]:
        """The second snapshot's version of each pod of the first, in the order of the first.

        An entry is None if the pod is gone, or if the second file does not cover its namespace.
        """
        by_uid = {pod.uid or pod.key: pod for pod in self.after.cluster.pods}
        return [by_uid.get(pod.uid or pod.key) for pod in self.before.cluster.pods]

    @cached_property
    def pods_by_node(self) -> Mapping[str, list[int]]:
        """The rows of the first snapshot's active pods on each node, in namespaces that both files cover."""
        rows = defaultdict[str, list[int]](list)
        for row, pod in enumerate(self.before.cluster.pods):
            if pod.phase not in TERMINAL_PHASES and self.is_compared(pod.template.namespace):
                rows[pod.node_name].append(row)
        return rows

    @cached_property
    def new_pods(self) -> list[int]:
        """The rows in the second snapshot of the pods that the first lacks, oldest first.

        Namespaces that the first snapshot does not cover are excluded.
        """
        known = {pod.uid or pod.key for pod in self.before.cluster.pods}
        pods = self.after.cluster.pods
        new = [row for row, pod in enumerate(pods) if (pod.uid or pod.key) not in known]
        new = [row for row in new if self.is_compared(pods[row].template.namespace)]
        return sorted(new, key=lambda row: (self.created_unix_s(row), row))

    def created_unix_s(self, row: int) -> float:
        """Return when the second snapshot's pod *row* was created, or 0 if that is unknown."""
        return self.after.cluster.pods[row].created_unix_s or 0.0

    def _counterpart(self, snapshot: LoadedSnapshot, owner: Owner) -> Owner | None:
        """Find the other file's workload *owner* in *snapshot*. Return None if it is absent or was recreated."""
        known = self._workloads_by_file[snapshot.file].get(owner.full_key)
        uids = {candidate.workload.uid for candidate in (known, owner) if candidate and candidate.workload.uid}
        return known if len(uids) < 2 else None

    @cached_property
    def _workloads_by_file(self) -> dict[str, dict[tuple[str, str, str], Owner]]:
        """The workloads of each file, by kind, namespace and name."""
        return {
            snapshot.file: {owner.full_key: owner for owner in snapshot.roots()}
            for snapshot in (self.before, self.after)
        }

    @cached_property
    def workload_changes(self) -> dict[WorkloadKey, str]:
        """A description of each workload that was scaled, rolled out, created or deleted between the snapshots."""
        earlier, later = self.before.revisions(), self.after.revisions()
        changes = {}
        for owner in self.before.roots():
            key, counterpart = (owner.kind, owner.key), self._counterpart(self.after, owner)
            is_in_both = bool(counterpart and owner.workload.uid and counterpart.workload.uid)
            if owner.kind in BATCH_KINDS:
                changes[key] = BATCH_REASON
            elif counterpart is None and owner.workload.uid:
                changes[key] = f"the {owner.kind} was deleted"
            elif counterpart and is_in_both and owner.kind != "DaemonSet" and counterpart.replicas != owner.replicas:
                changes[key] = f"scaled from {owner.replicas} to {counterpart.replicas}"
            elif earlier[key] and later[key] - earlier[key]:
                changes[key] = "rolled out to a new revision"
        for owner in self.after.roots():
            if self._counterpart(self.before, owner) is None:
                why = BATCH_REASON if owner.kind in BATCH_KINDS else f"the {owner.kind} is new"
                changes[owner.kind, owner.key] = why
        return changes


def _uncovered_namespaces(file: LoadedSnapshot, other: LoadedSnapshot) -> frozenset[str]:
    """Return the namespaces that *other* has pods in and that *file* omits because its export was limited.

    A file counts as limited if it lacks kube-system, where every cluster has pods, or if it has only one namespace.
    """
    lacking = other.pod_namespaces - file.pod_namespaces - {owner.namespace for owner in file.roots()}
    is_limited = partial_snapshot_namespaces(file.cluster) or "kube-system" in lacking or len(file.pod_namespaces) == 1
    return lacking if is_limited and not file.cluster.has_all_pods else frozenset()


def _revision(pod: Pod) -> str:
    """Identify the template of *pod* by its ReplicaSet's UID, or else by its controller's revision label."""
    replica_set_uid = pod.owner.uid if pod.owner and pod.owner.kind == "ReplicaSet" else ""
    return replica_set_uid or pod.template.labels.get(HASH_LABEL) or pod.template.labels.get(REVISION_LABEL, "")


def taken_unix_s(case: Case) -> float:
    """Return when a snapshot was taken: from kubelet Leases, else from its header, else from its newest timestamp.

    The header has the time of the user's computer, whose clock may differ from the cluster's.
    """
    is_renewed = any(node.condition == "True" for node in case.cluster.nodes)
    if is_renewed and any(document.value.get("kind") == "Lease" for document in case.objects):
        return case.cluster.taken_unix_s or 0.0
    origin = next((document.origin for document in case.objects if document.origin), SnapshotHeader())
    with suppress(ValueError):  # a hand-written time may be malformed
        return max(case.cluster.taken_unix_s or 0.0, epoch_s(origin.time) or 0.0)
    return case.cluster.taken_unix_s or 0.0

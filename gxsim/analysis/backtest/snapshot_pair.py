"""Two snapshots of one cluster: which nodes, pods and workloads of the second are those of the first."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.controllers.common.names import HASH_LABEL, REVISION_LABEL
from gxsim.kube.decode.pods import epoch_s
from gxsim.kube.state import NO_OWNER, ClusterState, Owner, top_owner
from gxsim.loader.case import Case, only_namespaces
from gxsim.loader.snapshot.same_cluster import files_of_one_cluster
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.export_command import SNAPSHOT
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import Pod
from gxsim.model.k8s.snapshot_header import Origin
from gxsim.simulation.bootstrap.owners import Owners
from gxsim.util.units import listed

OVER = ("Succeeded", "Failed")  # phases of pods that take no room
RUNNING_TO_AN_END = ("Job", "CronJob")
OF_JOBS = "its pods run to completion"
WorkloadKey = tuple[str, str]  # kind, and namespace/name


class Place(NamedTuple):
    """What pods take each other's place in: a workload, and of it the ordinal (StatefulSet) or node (DaemonSet)."""

    kind: str
    workload: str
    part: str = ""

    @property
    def key(self) -> WorkloadKey:
        """Kind and name of the workload."""
        return self.kind, self.workload


def place_of(state: ClusterState, owner: int, pod_key: str, node_name: str) -> Place:
    """The place of the pod *pod_key* (``namespace/name``) that *owner* controls; a bare one has its own."""
    root = top_owner(state, owner)
    if root == NO_OWNER:
        return Place("Pod", pod_key)
    controller = state.owners[root]
    ordinal = controller.ordinal_of(name_in(pod_key))
    part = {"StatefulSet": str(ordinal), "DaemonSet": node_name}.get(controller.kind, "")
    return Place(controller.kind, controller.key, part)


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The *case* of one *file*; ``owners`` are those of its pods, in their order, as rows of *state*."""

    file: str
    case: Case
    state: ClusterState
    owners: tuple[int, ...]

    @classmethod
    def of(cls, file: str, case: Case) -> "Snapshot":
        """Raises ScenarioError where the file does not show what runs."""
        cluster = case.cluster
        missing = "" if cluster.nodes and cluster.pods else "Pods" if cluster.nodes else "Nodes"
        if missing or cluster.taken_unix_s is None:
            problem = f"the snapshot has no {missing}" if missing else "not a snapshot of a running cluster"
            raise ScenarioError(file, f"{problem}; save the cluster with {SNAPSHOT}")
        state = ClusterState(cluster)
        return cls(file, case, state, tuple(Owners(state, 0.0).of_pods))

    @property
    def cluster(self) -> Cluster:
        return self.case.cluster

    @property
    def taken_unix_s(self) -> float:
        """When it was taken."""
        return taken_unix_s(self.case)

    def place(self, row: int) -> Place:
        """The place of one of its pods."""
        pod = self.cluster.pods[row]
        return place_of(self.state, self.owners[row], pod.key, pod.node_name)

    def roots(self) -> Iterator[Owner]:
        """Its workloads, without the ReplicaSets of Deployments and the Jobs of CronJobs."""
        return (owner for owner in self.state.owners if owner.parent == NO_OWNER)

    @property
    def has_workloads(self) -> bool:
        """Whether the file has controllers of pods, which are assumed otherwise."""
        return any(workload.uid for workload in self.cluster.workloads)

    @property
    def pod_namespaces(self) -> frozenset[str]:
        """The namespaces of its pods."""
        return frozenset(pod.template.namespace for pod in self.cluster.pods)

    def revisions(self) -> Mapping[WorkloadKey, set[str]]:
        """The revisions that the pods of each workload have, as far as they are known."""
        revisions = defaultdict[WorkloadKey, set[str]](set)
        for row, pod in enumerate(self.cluster.pods):
            revision = _revision(pod)
            if revision and pod.phase not in OVER:
                revisions[self.place(row).key].add(revision)
        return revisions


class SnapshotPair:
    """What *after* shows of the objects of *before*. Names are those of the first; uids tell objects apart."""

    def __init__(self, before: Snapshot, after: Snapshot):
        """Raises ScenarioError where the two are not of one cluster, or one has nothing of what the other has."""
        self.before, self.after = before, after
        files_of_one_cluster([*before.case.objects, *after.case.objects], [])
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
        """Each node of the first snapshot by its name, as the second shows it; None where that lacks it."""
        found = {node.uid or node.name: node for node in self.after.cluster.nodes}
        return {node.name: found.get(node.uid or node.name) for node in self.before.cluster.nodes}

    @cached_property
    def kept_nodes(self) -> set[str]:
        """The nodes that both snapshots have, by name: one that was made anew is none of them."""
        return {name for name, found in self.nodes.items() if found is not None}

    @cached_property
    def left_out(self) -> Mapping[str, frozenset[str]]:
        """The namespaces that only the other file has pods of, by file: it does not cover them."""
        pairs = ((self.before, self.after), (self.after, self.before))
        return {file.file: names for file, other in pairs if (names := _not_covered(file, other))}

    def is_compared(self, namespace: str) -> bool:
        """Whether both files cover the pods of *namespace*."""
        return not any(namespace in names for names in self.left_out.values())

    @cached_property
    def pods(self) -> list[Pod | None]:
        """Each pod of the first snapshot as the second shows it, in the order of the first; None where it is gone.

        None, too, where the second file does not cover its namespace.
        """
        found = {pod.uid or pod.key: pod for pod in self.after.cluster.pods}
        return [found.get(pod.uid or pod.key) for pod in self.before.cluster.pods]

    @cached_property
    def pods_by_node(self) -> Mapping[str, list[int]]:
        """The pods of each node of the first snapshot that had not ended, as far as both files cover them."""
        rows = defaultdict[str, list[int]](list)
        for row, pod in enumerate(self.before.cluster.pods):
            if pod.phase not in OVER and self.is_compared(pod.template.namespace):
                rows[pod.node_name].append(row)
        return rows

    @cached_property
    def new_pods(self) -> list[int]:
        """The pods of the second snapshot that the first lacks, by their place in its list, the oldest first.

        Those of namespaces that the first does not cover are left out.
        """
        known = {pod.uid or pod.key for pod in self.before.cluster.pods}
        pods = self.after.cluster.pods
        new = [row for row, pod in enumerate(pods) if (pod.uid or pod.key) not in known]
        new = [row for row in new if self.is_compared(pods[row].template.namespace)]
        return sorted(new, key=lambda row: (pods[row].created_unix_s or 0.0, row))

    def place_after(self, row: int) -> Place:
        """The place of a pod of the second snapshot."""
        return self.after.place(row)

    def _counterpart(self, snapshot: Snapshot, owner: Owner) -> Owner | None:
        """The workload *owner* of the other file in *snapshot*; None, too, where one of its name was made anew."""
        known = self._known[snapshot.file].get(owner.full_key)
        uids = {each.workload.uid for each in (known, owner) if each and each.workload.uid}
        return known if len(uids) < 2 else None

    @cached_property
    def _known(self) -> dict[str, dict[tuple[str, str, str], Owner]]:
        """The workloads of each file by kind and name."""
        return {
            snapshot.file: {owner.full_key: owner for owner in snapshot.roots()}
            for snapshot in (self.before, self.after)
        }

    @cached_property
    def changes(self) -> dict[WorkloadKey, str]:
        """What else was done to workloads between the two: scaled, rolled out, made, deleted."""
        earlier, later = self.before.revisions(), self.after.revisions()
        changes = {}
        for owner in self.before.roots():
            key, found = (owner.kind, owner.key), self._counterpart(self.after, owner)
            listed = bool(found and owner.workload.uid and found.workload.uid)
            if owner.kind in RUNNING_TO_AN_END:
                changes[key] = OF_JOBS
            elif found is None and owner.workload.uid:
                changes[key] = f"the {owner.kind} was deleted"
            elif found and listed and owner.kind != "DaemonSet" and found.replicas != owner.replicas:
                changes[key] = f"scaled from {owner.replicas} to {found.replicas}"
            elif earlier[key] and later[key] - earlier[key]:
                changes[key] = "rolled out to a new revision"
        for owner in self.after.roots():
            if self._counterpart(self.before, owner) is None:
                why = OF_JOBS if owner.kind in RUNNING_TO_AN_END else f"the {owner.kind} is new"
                changes[owner.kind, owner.key] = why
        return changes


def _not_covered(file: Snapshot, other: Snapshot) -> frozenset[str]:
    """The namespaces that *other* has pods of and *file* does not cover, as it was limited to some.

    A file without pods in kube-system was, as each cluster has some there; so was one with those of a single namespace.
    """
    lacking = other.pod_namespaces - file.pod_namespaces - {owner.namespace for owner in file.roots()}
    is_limited = only_namespaces(file.cluster) or "kube-system" in lacking or len(file.pod_namespaces) == 1
    return lacking if is_limited and not file.cluster.has_all_pods else frozenset()


def _revision(pod: Pod) -> str:
    """The template that *pod* was made from: its ReplicaSet's uid, or what its controller labels it with."""
    return _replica_set(pod) or pod.template.labels.get(HASH_LABEL) or pod.template.labels.get(REVISION_LABEL, "")


def _replica_set(pod: Pod) -> str:
    """The uid of the ReplicaSet that made *pod*; empty: another controller did, or the file does not say."""
    return pod.owner.uid if pod.owner and pod.owner.kind == "ReplicaSet" else ""


def taken_unix_s(case: Case) -> float:
    """When a snapshot was taken: by the Leases that kubelets renew, else as it says itself, else by its newest time.

    What it says itself is the time of the user's computer, whose clock may not be that of the cluster.
    """
    is_renewed = any(node.condition == "True" for node in case.cluster.nodes)
    if is_renewed and any(document.value.get("kind") == "Lease" for document in case.objects):
        return case.cluster.taken_unix_s or 0.0
    origin = next((document.origin for document in case.objects if document.origin), Origin())
    with suppress(ValueError):  # written by hand
        return max(case.cluster.taken_unix_s or 0.0, epoch_s(origin.time) or 0.0)
    return case.cluster.taken_unix_s or 0.0

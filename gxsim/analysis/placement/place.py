"""Where the pods of some manifests, or of a scenario, run when nothing has gone wrong yet."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from gxsim.analysis.core.arguments import takes_case
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning, beginning, overfull_nodes, refused_pods
from gxsim.analysis.core.reschedule import pending_reason
from gxsim.analysis.core.result import Answer, by_name
from gxsim.analysis.core.start import started, tie_breaker
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import CPU, MEMORY, PENDING, PHASE_RUNNING, ClusterState, kind_of, workload_of
from gxsim.loader.case import Case
from gxsim.loader.files.fields import items_of
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.results.nodes import capacity
from gxsim.util.rng import Streams

TO_AN_END = ("CronJob", "Job")
PODS_PLACED = TableSchema(
    "placement",
    "Each pod and its node",
    (
        Column("pod", str, "Namespace and name of the pod", "Pod"),
        Column("workload", str, "Namespace and name of its workload"),
        Column("kind", str, "Kind of the workload"),
        Column("node", str, "Its node; empty: it is Pending", "Node"),
        Column("why", str, "Why the scheduler finds no node for it; empty: it has one"),
        Column("terminating", bool, "Whether it is being deleted; its node keeps its requests until it is gone"),
    ),
    given_by=("gxsim place",),
)
NODE_REQUESTS = TableSchema(
    "nodes",
    "Requested and allocatable resources of each node",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("pods", int, "Pods on it", "Pods"),
        Column("requests_cpu_milli", int, "CPU that they request", "CPU requests"),
        Column("allocatable_cpu_milli", int, "Allocatable CPU"),
        Column("requests_memory_bytes", int, "Memory that they request", "Memory requests"),
        Column("allocatable_memory_bytes", int, "Allocatable memory"),
    ),
    given_by=("gxsim place",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Placed(Answer):
    """A cluster with all its pods where the scheduler, or a given placement, puts them."""

    case: Case
    state: ClusterState
    framework: Framework

    @property
    def tables(self) -> Mapping[str, Table]:
        return by_name(self.pods(), self.nodes(), self.refused())

    @property
    def waiting(self) -> int:
        """Pods that are Pending, and pods that admission refused."""
        return self.waiting_in("")

    @property
    def overfull(self) -> dict[str, str]:
        """The nodes on which a written placement puts more than they have, each with what it lacks."""
        return overfull_nodes(self.case, self.state)

    def waiting_in(self, namespace: str) -> int:
        """As ``waiting``, of one *namespace* if it is given."""
        pending = np.flatnonzero(self.state.pod_active & (self.state.pod_node == PENDING)).tolist()
        refused = (row["missing"] for row in self.refused().rows() if is_in_namespace(row["workload"], namespace))
        return sum(is_in_namespace(self.state.pod_key(pod), namespace) for pod in pending) + sum(refused)

    @property
    def unattached(self) -> int:
        """Pods that have a node and do not start, as another node has their volume."""
        return self.unattached_in("")

    def unattached_in(self, namespace: str) -> int:
        """As ``unattached``, of one *namespace* if it is given."""
        state = self.state
        bound = state.pod_active & (state.pod_node != PENDING)
        waiting = np.flatnonzero(bound & ~state.pod_running).tolist()
        holders = VolumeHolders(state, np.flatnonzero(bound & state.pod_running).tolist() if waiting else ())
        return sum(holders.take(pod) is not None and is_in_namespace(state.pod_key(pod), namespace) for pod in waiting)

    def pods(self) -> Table:
        """One row per pod: its node, or nothing and the scheduler's own sentence; Pending pods first."""
        state = self.state
        rows = []
        leaving = state.pod_exists & state.pod_terminating & (state.pod_phase <= PHASE_RUNNING)
        for pod in np.flatnonzero(state.pod_active | (leaving & (state.pod_node != PENDING))).tolist():
            node = int(state.pod_node[pod])
            rows.append(
                {
                    "pod": state.pod_key(pod),
                    "workload": workload_of(state, pod),
                    "kind": kind_of(state, pod),
                    "node": state.nodes[node].name if node != PENDING else "",
                    "why": (pending_reason(self.framework.decide(pod)) or "") if node == PENDING else "",
                    "terminating": bool(leaving[pod]),
                }
            )
        return PODS_PLACED.table(sorted(rows, key=lambda row: (row["node"] != "", row["pod"])))

    def nodes(self) -> Table:
        """One row per node: its pods and what they request of what it offers."""
        state = self.state
        offered = capacity(state)
        bound = state.pod_exists & (state.pod_phase <= PHASE_RUNNING) & (state.pod_node != PENDING)
        pods = np.bincount(state.pod_node[bound], minlength=len(state.nodes))
        return NODE_REQUESTS.table(
            {
                "node": node.name,
                "pods": int(pods[row]),
                "requests_cpu_milli": int(state.requested[row, CPU]),
                "allocatable_cpu_milli": int(offered[row, CPU]),
                "requests_memory_bytes": int(state.requested[row, MEMORY]),
                "allocatable_memory_bytes": int(offered[row, MEMORY]),
            }
            for row, node in enumerate(state.nodes)
        )

    def refused(self) -> Table:
        """One row per workload that lacks pods because admission refused them, in the API server's words."""
        return refused_pods(self.state)

    @property
    def beginning(self) -> Beginning:
        """Where the pods come from, and what there is to say about the input."""
        return beginning(self.case, self.state)

    def unplaced(self, namespace: str = "") -> dict[str, int]:
        """Workloads by kind that get no pods here, as they run to an end; those of one *namespace* if it is given."""
        workloads = [workload for workload in self.state.cluster.workloads if namespace in ("", workload.namespace)]
        kinds = [workload.kind for workload in workloads if workload.kind in TO_AN_END and not workload.finished]
        return {kind: kinds.count(kind) for kind in sorted(set(kinds))}


@takes_case
def place(
    paths: Input,
    shapes: str | Sequence[str] = (),
    *,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    seed: int | None = None,
    strict: bool = False,
) -> Placed:
    """Place every pod of *paths* on the nodes found there and on those that *node_shapes* add.

    *paths* are manifests (files, folders, ``-``), or one scenario (a file or a bundled name), which starts as it says,
    or a Case. ``case`` is another name of *paths*, *shapes* of *node_shapes*.
    *scheduler* is a KubeSchedulerConfiguration file; *variables* replace ``${NAME}`` in manifests. Ties go to the first
    node by name, or with *seed* to a random one as in the real scheduler, unless a scenario says how. *strict* refuses
    an input of which something would be left out. Raises ScenarioError.
    """
    case = case_of(paths, [*items_of(shapes), *items_of(node_shapes)], variables, scheduler, strict=strict)
    if not (case.cluster.nodes or case.removed.nodes):
        where = case.document.file if case.document else " ".join(case.scenario.manifests)
        raise ScenarioError(where, "the input has no node; add some, for example ", EXAMPLE)
    return place_case(case.with_seed(seed))


def place_case(case: Case) -> Placed:
    """*case* when its clock starts: pods where the snapshot or the placement has them, else where the scheduler does.

    Every command starts here, or from ``started`` with the same ties.
    """
    ties = tie_breaker(case, Streams(case.scenario.seed))
    state, framework = started(case, case.placement, ties)
    return Placed(case=case, state=state, framework=framework)

"""Read which failures a plan must survive, and check what it needs besides a node for every pod."""

import re
from collections.abc import Collection, Sequence

import numpy as np

from gxsim.analysis.base.runs.failures import Failure, FailureKind, fail_nodes
from gxsim.analysis.capacity.load.load_result import LoadOverload
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.checker import find_shortage_after
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ORIGIN_SNAPSHOT, PENDING, ClusterState
from gxsim.loader.case import Case
from gxsim.model.spec import suite
lazy from gxsim.analysis.capacity.load.load_limits import find_lasting_overload


def find_unattached_pods(state: ClusterState) -> list[int]:
    """Return the indices of the scheduled pods that cannot start because their volume is attached to another node.

    Pods that a snapshot shows as running are known to have their volumes.
    """
    has_pvcs = np.array([bool(template.claims) for template in state.templates], bool)
    bound = state.pod_active & (state.pod_node != PENDING) & has_pvcs[state.pod_template]
    is_observed = state.pod_running & (state.pod_origin == ORIGIN_SNAPSHOT)
    others = sorted(np.flatnonzero(bound & ~is_observed).tolist(), key=lambda pod: not state.pod_running[pod])
    holders = VolumeHolders(state, np.flatnonzero(bound & is_observed).tolist() if others else ())
    return [pod for pod in others if holders.take(pod) is not None]


def has_spare_node(state: ClusterState, profile: SchedulerProfile, names: Collection[str]) -> bool:
    """Return True if there are several nodes *names*, and one of them can fail without leaving a pod Pending."""
    rows = sorted(state.node_index[name] for name in names if name in state.node_index)
    return len(rows) > 1 and not all(find_shortage_after(state, profile, (row,), "") for row in rows)


def find_overload(
    state: ClusterState, case: Case, survive: FailureTolerance, *, is_new_cluster: bool = False
) -> LoadOverload | None:
    """Return a lasting overload in *state*, or after a failure that it must *survive*.

    Only a changed load in *case* or a new cluster is checked. Today's nodes are verified against today's overloads.
    """
    if not (case.cluster.load or is_new_cluster):
        return None
    failures = (
        Failure(FailureKind.ZONE, zone, nodes) if zone else fail_nodes(state, nodes)
        for nodes, zone in enumerate_failures(state, survive)
    )
    return find_lasting_overload(state, case, failures)


def add_targeted_failures(tolerance: FailureTolerance, targets: Suite) -> FailureTolerance:
    """Extend *tolerance* to the failures that *targets* name, since no pod recovers without capacity."""
    return tolerance._replace(
        nodes=max(tolerance.nodes, int(targets.asks_about(suite.Disruption.NODE))),
        zone=tolerance.zone or targets.asks_about(suite.Disruption.ZONE),
    )


def parse_survive(texts: Sequence[str]) -> FailureTolerance:
    """Combine the values of ``--survive``, such as ``node=2`` and ``zone``. Raises ScenarioError."""
    survive = FailureTolerance()
    for text in texts:
        if not (match := re.fullmatch(r"(zone)|nodes?(?:=([0-3]))?", str(text).strip().lower())):
            raise ScenarioError(Argument("survive", text), "expected node, node=2, node=3 or zone")
        survive = survive._replace(zone=True) if match[1] else survive._replace(nodes=int(match[2] or 1))
    return survive

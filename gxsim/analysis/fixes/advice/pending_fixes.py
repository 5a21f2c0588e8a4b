"""Give the Pending pods of a simulated failure their fix, for the table ``fixes`` and for other tables."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

import numpy as np
from msgspec import structs

from gxsim.analysis.failures.outage.effects import MissingPods
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.root_causes import RootCauseRow, root_causes_table
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fixes.remediation.causes import Unavailability, Unschedulable, find_fit_error, lacks_node
from gxsim.analysis.fixes.remediation.chooser import RemedyChooser
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_fix
from gxsim.analysis.fixes.remediation.unblock import Unblocker, WorkloadUnblocker, can_use_new_node
from gxsim.kube.state import READY, ClusterState, pod_workload_key
from gxsim.kube.state.volume_nodes import pinning_volumes
from gxsim.loader.case import Case
from gxsim.model.base.table import Table
from gxsim.model.spec.model import Model
from gxsim.simulation.results.unrecovered import UNRECOVERED, UnrecoveredRow


def propose_for_failures(
    state: ClusterState,
    case: Case,
    impacts: Mapping[Unavailability, Sequence[Impact]],
    sizer: Callable[[], Iterable[str]] | None = None,
) -> Proposal | None:
    """Return the fix for the pods that failures leave Pending.

    *impacts* holds what each failure does, the worst failure first. Nothing is rescheduled unless one of them records
    a pod without a node. *sizer* is that of ``Unblocker``.
    """
    stranding = [failure for failure in impacts if any(lacks_node(impact.reason) for impact in impacts[failure])]
    if not stranding:
        return None
    missing = (
        impact for failure in stranding for impact in impacts[failure] if isinstance(impact.payload, MissingPods)
    )
    recorded = {impact.name for impact in missing if find_fit_error(impact.reason)}

    def is_wanted(after: ClusterState, pod: int) -> bool:
        return pod_workload_key(after, pod) in recorded or can_use_new_node(after, pod)

    unblocker = Unblocker(state, case.model, case.profile, NodeDisruption.FAILURE, is_wanted, sizer)
    return unblocker.propose(stranding)


def propose_for_bound_pod(shortage: PendingPods, model: Model) -> Proposal | None:
    """Return the fix for the first pod of *shortage* if it is tied to its node, so that no new node would take it."""
    state, pod, reason = shortage.state, shortage.pods[0], shortage.reason
    if can_use_new_node(state, pod) or not (reason and reason.fit_error):
        return None
    cause = Unschedulable.of_pod(state, pod, reason.fit_error, shortage.nodes)
    return propose_fix(cause._replace(volumes=pinning_volumes(state, pod, with_new=True)), state, model)


def root_causes_with_fixes(assessment: Assessment | None, event: Unavailability | None = None) -> Table[RootCauseRow]:
    """Build the table ``root_causes``, with a remedy for the causes whose pods fit on no node.

    *event* is the one failure that *assessment* judges, if it is not a sweep.
    """
    if assessment is None:
        return root_causes_table(())
    chooser = RemedyChooser(assessment.judge, event)
    return root_causes_table(assessment.root_causes, lambda cause: str(chooser.propose_node(cause) or ""))


def unrecovered_with_fixes(
    unrecovered: Table[UnrecoveredRow], state: ClusterState, case: Case
) -> Table[UnrecoveredRow]:
    """Return the table *unrecovered* with a remedy for the pods that fit on no node in the final *state*."""
    rows = unrecovered.records()
    stranded = {row.pod_key: row for row in rows if find_fit_error(row.why)}
    if not stranded:
        return unrecovered
    pods = [pod for pod in state.pending_pods() if state.pod_key(pod) in stranded]
    failed = np.flatnonzero(state.node_exists & (state.node_ready != READY)).tolist()
    unblocker = Unblocker(state, case.model, case.profile, is_wanted=lambda after, pod: after.pod_key(pod) in stranded)
    shared = unblocker.propose_for_pending(pods, failed)
    if shared is None:
        return unrecovered
    proposals, alone = dict.fromkeys(shared.workloads, shared), WorkloadUnblocker(unblocker)
    for pod in pods:
        row = stranded[state.pod_key(pod)]
        workload, error = row.workload, find_fit_error(row.why)
        assert error is not None
        if workload not in proposals:  # no copy of a node takes it, as with a selector that matches none
            proposals[workload] = alone.propose(Unschedulable.of_pod(state, pod, error, failed), pods)
        remedy = replace(proposals[workload], alternative=str(row.remedy))  # such as undoing a rollout
        stranded[row.pod_key] = structs.replace(row, remedy=remedy)
    return UNRECOVERED.build(stranded.get(row.pod_key, row) for row in rows)

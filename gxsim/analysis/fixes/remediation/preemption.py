"""Word the decision on a preemption from its preemptor. Which of two workloads must run is not gxsim's choice."""

from collections import Counter
from collections.abc import Iterable, Sequence

from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.fit.placement.blocker_labels import constraint_label
from gxsim.analysis.fixes.remediation.causes import Preempted
from gxsim.analysis.fixes.remediation.proposal import Proposal, count_nodes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.k8s.fit_error import Violation
from gxsim.util.units import listed

WITHOUT_PREEMPTION = "With preemptionPolicy: Never, it would stay Pending instead"


def propose_for_preemption(cause: Preempted) -> Proposal:
    """Return the decision on the preemptor in *cause*. It reads the same for all victims, so that they share it."""
    preemptor = cause.by
    if preemptor is None:
        return Proposal(Remedy.COMPETING_PODS, cause.name)
    priority = f"PriorityClass {preemptor.priority_class}" if preemptor.priority_class else "its higher priority"
    options = _describe_options(preemptor, cause.new_nodes)
    details = {"priority": priority, "why": _describe_motive(preemptor), "options": options}
    remains = "" if preemptor.is_essential or preemptor.workload.kind == "DaemonSet" else WITHOUT_PREEMPTION
    return Proposal(Remedy.PRIORITY, preemptor.workload.with_kind, details, remains=remains, subject=preemptor.workload)


def name_constraints(violations: Iterable[Violation]) -> str:
    """Name *violations* in a few words, such as ``CPU and memory``."""
    return listed(list(dict.fromkeys(map(constraint_label, violations))))


def _describe_motive(preemptor: Preemptor) -> str:
    """Say why *preemptor* needs victims, as in ``for lack of CPU``."""
    motives = []
    if preemptor.conflicts:
        motives.append(f"because of {name_constraints(preemptor.conflicts)}")
    if preemptor.shortages:
        motives.append(f"for lack of {name_constraints(preemptor.shortages)}")
    return " and ".join(motives) or "to get a node"


def _describe_options(preemptor: Preemptor, new_nodes: Sequence[str]) -> str:
    name = preemptor.workload.with_kind
    nodes = "a node"
    if new_nodes:
        nodes = listed([f"{count_nodes(count)} like {like}" for like, count in Counter(new_nodes).items()])
    if preemptor.workload.kind == "DaemonSet":  # it needs a pod on every node, so only the others can move
        action = f"Add {nodes} for the pods that {name} preempts"
        return f"{action}, or lower its requests" if preemptor.shortages else action
    if len(new_nodes) > 1:
        if preemptor.conflicts:
            return f"Relax the rules of {name} ({name_constraints(preemptor.conflicts)}), or add {nodes}"
        return f"Add {nodes} for {name} and the pods that it preempts, or lower its requests"
    if preemptor.conflicts:
        return f"Relax the rules of {name} ({name_constraints(preemptor.conflicts)}), or add a node that it may use"
    if preemptor.shortages:
        return f"Add a node that {name} may use, or lower its requests"
    return f"Add a node that {name} may use"

"""Running pods whose replacements admission would refuse, as after a stricter LimitRange."""

from collections import Counter
from collections.abc import Iterator
from typing import Any

import numpy as np

from gxsim.controllers.admission import Admission
from gxsim.controllers.admitted_pods import admitted
from gxsim.controllers.new_defaults import with_defaults
from gxsim.model.denial import Denial
from gxsim.observe.table import Column, TableSchema
from gxsim.plan.refusals import who_refuses
from gxsim.state import NO_OWNER, PENDING, ClusterState, kind_of, workload_of

REFUSED_REPLACEMENTS = TableSchema(
    "refused_replacements",
    "Workloads whose pods go on running, and whose new pods admission refuses after the change",
    (
        Column("workload", str, "Kind, namespace and name", "Workload"),
        Column("pods", int, "Pods that run and would not be replaced", "Pods"),
        Column("why", str, "What refuses new ones", "Why"),
    ),
    ("gxsim diff", "gxsim whatif"),
)


def refused_replacements(state: ClusterState) -> dict[int, Denial]:
    """Why the replacement of a pod on a node is refused whatever is used of quotas, by the row of each such pod."""
    if not (state.cluster.limit_ranges or state.cluster.quotas):
        return {}
    admission, denials = Admission(state), dict[int, Denial | None]()
    running = state.pod_active & ~state.pod_static & (state.pod_node != PENDING) & (state.pod_owner != NO_OWNER)
    for owner in np.unique(state.pod_owner[running]).tolist():
        template = state.owners[owner].template
        denials[owner] = admission.refusal(with_defaults(template, admitted(state, owner, template), admission.context))
    return {pod: denial for pod in np.flatnonzero(running).tolist() if (denial := denials[int(state.pod_owner[pod])])}


def newly_refused_replacements(old: ClusterState, new: ClusterState) -> Iterator[dict[str, Any]]:
    """Rows of ``REFUSED_REPLACEMENTS`` for the workloads of *new* whose pods could be replaced in *old*."""
    pods = Counter((_workload(new, pod), who_refuses(denial)) for pod, denial in refused_replacements(new).items())
    known = {_workload(old, pod) for pod in (refused_replacements(old) if pods else ())}
    return ({"workload": name, "pods": count, "why": why} for (name, why), count in pods.items() if name not in known)


def _workload(state: ClusterState, pod: int) -> str:
    return f"{kind_of(state, pod)} {workload_of(state, pod)}"

"""Why a pod goes where it goes: every node's first refusal, and every score."""

from dataclasses import dataclass, replace

import numpy as np

from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.missing_kinds import with_missing_kinds
from gxsim.analysis.core.reschedule import pending_reason
from gxsim.analysis.core.result import Answer
from gxsim.analysis.explain.explain_failure import ExplainedFailure, asks_for_causes, explain_failure
from gxsim.analysis.placement.image_places import notes_on_images
from gxsim.analysis.placement.place import Placed, place
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PENDING, ClusterState
from gxsim.loader.scenario.targets import find_node, find_pods
from gxsim.model.base.table import Column, Table, TableSchema

EXPLAIN = TableSchema(
    "explain",
    "The scheduler's filter result and weighted scores for each node",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("fits", bool, "Whether the pod fits"),
        Column("plugin", str, "First plugin that rejects the node; empty: none"),
        Column("reasons", str, "Its reasons"),
        Column("total", int, "Sum of the scores; empty: the pod does not fit", "Total"),
        Column("PLUGIN", int, "Score by each plugin, times its weight; empty: the pod does not fit"),
    ),
    given_by=("gxsim explain",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Explained(Answer):
    """The scheduler's answer for one pod with all others in place. ``nodes`` has one row per node, best first.

    ``runs_on`` is the node of the pod ("": it is Pending), ``chosen`` where the scheduler would put it now, ``message``
    its sentence where no node fits. ``beginning`` is that of the cluster that was asked.
    """

    pod: str
    runs_on: str
    chosen: str
    message: str
    nodes: Table
    beginning: Beginning


def explain(case: Input | Placed, name: str, node: str = "", *, at: str | float = "") -> Explained | ExplainedFailure:
    """Why the pod *name* is where it is: what the scheduler says of each node for it, or of *node* only.

    The pod is taken out and scheduled anew with all others in place, as ``place`` puts them; several questions may
    share one answer of ``place``.
    *name* is a pod or a workload as in ``web-0``, ``deploy/web`` or ``shop/web``; of a workload the first waiting pod
    is meant, else its first. Raises ScenarioError with the nearest name.

    With *at*, or of a Service, path or channel (``svc/cart``), it says why that fails: see ``explain_failure``.
    """
    if at != "" or asks_for_causes(name):
        return explain_failure(case.case if isinstance(case, Placed) else case_of(case), name, at)
    placed = case if isinstance(case, Placed) else place(case)
    state = placed.state.copy()
    only = find_node(state, node) if node else None
    pod = min(find_pods(state, name), key=lambda pod: (state.pod_node[pod] != PENDING, pod))
    key, node_before = state.pod_key(pod), int(state.pod_node[pod])
    template, owner, ordinal = (
        state.templates[state.pod_template[pod]],
        int(state.pod_owner[pod]),
        state.pod_ordinal[pod],
    )
    state.delete(pod, keep_claims=True)
    row = state.create(state.pod_names[pod], template, owner=owner, ordinal=int(ordinal))
    framework = Framework(state, placed.framework.profile)
    decision = framework.decide(row)
    of_images = notes_on_images(state, [template])
    return Explained(
        pod=key,
        runs_on=state.nodes[node_before].name if node_before != PENDING else "",
        chosen=state.nodes[decision.node].name if decision.node != PENDING else "",
        message=str(pending_reason(decision) or ""),
        nodes=_table(state, framework, row, only),
        beginning=with_missing_kinds(placed.beginning, state, placed=[row]).with_notes(of_images),
    )


def _table(state: ClusterState, framework: Framework, pod: int, only: int | None) -> Table:
    """One row per node: whether it fits, the first plugin that refuses and its reasons, or the weighted scores."""
    answer = framework.explain(pod)
    plugins = sorted(answer.scores)
    rows = []
    for index in np.argsort(-answer.total, kind="stable").tolist():
        name = state.nodes[index].name
        refusal = answer.diagnosis.refusal(index)
        if only not in (None, index):
            continue
        fits = bool(answer.feasible[index])
        rows.append(
            {
                "node": name,
                "fits": fits,
                "plugin": refusal.plugin if refusal else "",
                "reasons": "; ".join(refusal.reasons) if refusal else "",
                "total": int(answer.total[index]) if fits else None,
                **{plugin: int(answer.scores[plugin][index]) if fits else None for plugin in plugins},
            }
        )
    about = f"The scheduler's filter result and weighted scores of each node for {state.pod_key(pod)}"
    return replace(EXPLAIN.for_each("PLUGIN", plugins), about=about).table(rows)

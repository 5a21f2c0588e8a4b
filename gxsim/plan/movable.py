"""Which pods of a placed cluster an operator can move by an eviction, and why each of the others stays."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.controllers.disruption import covering, key, live_budgets
from gxsim.loader.servers import ROLES
from gxsim.model.volume_drivers import is_exclusive
from gxsim.packing.groups import waiting_in
from gxsim.packing.layout import Layout
from gxsim.plan.scale_down import DO_NOT_DISRUPT, SAFE, belongs_to_node
from gxsim.scheduler import trial_state
from gxsim.scheduler.plugins.node_unschedulable import CORDON
from gxsim.scheduler.plugins.taint_toleration import tolerates
from gxsim.state import NO_OWNER, PENDING, PHASE_RUNNING, READY, ClusterState, kind_of, workload_of
from gxsim.state.volume_nodes import disk_nodes
from gxsim.study.node_loss_headroom import recreate, volume_within
from gxsim.study.play import Start


class Movable(NamedTuple):
    """The *layout* of the pods that may move or are Pending, and their *rows* in the placed cluster.

    *staying* has the reason of each other pod by its row there, but for those that belong to their node.
    """

    layout: Layout
    rows: list[int]
    staying: dict[int, str]


def movable(start: Start, held: Mapping[str, str] | None = None) -> Movable:
    """The pods at *start*; those of the workloads in *held* stay, for the reason that it gives.

    Pods that are being deleted are taken to be gone.
    """
    state, profile = start.state, start.case.profile
    reasons, staying = _Reasons(state, held or {}), dict[int, str]()
    trial, nodes, rows = trial_state(state), dict[int, int](), dict[int, int]()
    for pod in np.flatnonzero(state.pod_exists & state.pod_terminating & (state.pod_phase <= PHASE_RUNNING)).tolist():
        trial.delete(pod)
    for pod in np.flatnonzero(state.pod_active).tolist():
        node = int(state.pod_node[pod])
        if node == PENDING and state.templates[state.pod_template[pod]].scheduling_gates:
            staying[pod] = "it has a scheduling gate"
            trial.delete(pod)
        elif node != PENDING and belongs_to_node(state, pod):
            continue
        elif node != PENDING and (why := reasons.of(pod)):
            staying[pod] = why
        else:
            row = pod if node == PENDING else recreate(trial, pod)
            nodes[row], rows[row] = node, pod
    layout = Layout(waiting_in(trial, profile), nodes, nodes_that_may_go(state, staying, {*start.servers, *start.etcd}))
    return Movable(layout, [rows[row] for row in layout.rows], staying)


def nodes_that_may_go(state: ClusterState, staying: Iterable[int], servers: Collection[str]) -> NDArray[np.bool_]:
    """(nodes,) True for those that are Ready, and have neither a claimed volume nor a *staying* pod.

    The *servers* of the Model stay, as do nodes with the label of one.
    """
    may_go: NDArray[np.bool_] = state.node_exists & (state.node_ready == READY)
    may_go &= [node.name not in servers and node.labels.keys().isdisjoint(ROLES) for node in state.nodes]
    may_go[[node for pod in staying if (node := int(state.pod_node[pod])) != PENDING]] = False
    may_go[[node for one in state.storage.volumes.values() if one.claim for node in disk_nodes(state, one)]] = False
    return may_go


class _Reasons:
    """Why pods of *state* cannot be moved; workloads may be *held* for reasons that only a run shows."""

    def __init__(self, state: ClusterState, held: Mapping[str, str]):
        self.state, self.held = state, held
        self._allowed = {key(budget): budget.disruptions_allowed for budget in live_budgets(state)}
        running = state.pod_template[state.pod_active & (state.pod_node != PENDING)].tolist()
        templates = (state.templates[row] for row in running)
        self._users = Counter(f"{one.namespace}/{name}" for one in templates for name in one.lasting_claims)

    def of(self, pod: int) -> str:
        """Empty where *pod*, which has a node, can be moved."""
        state = self.state
        template, node = state.templates[state.pod_template[pod]], int(state.pod_node[pod])
        if state.pod_owner[pod] == NO_OWNER:
            return "no controller makes it anew"
        if state.node_ready[node] != READY:
            return "its node is not Ready"
        if kind_of(state, pod) in ("Job", "CronJob"):
            return "it runs to an end, and an eviction loses its work"
        if template.node_name:
            return "its template names its node"
        if template.lasting_claims and volume_within(state, pod, [node]):
            return "no other node reaches its volume"
        if template.annotations.get(SAFE) == "false" or template.annotations.get(DO_NOT_DISRUPT) == "true":
            return "an annotation forbids its eviction"
        if tolerates(template.tolerations, CORDON):
            return "it tolerates a cordon, so that nothing keeps it off a node"
        return self._of_budgets(pod) or self._of_claims(pod) or self.held.get(workload_of(state, pod), "")

    def _of_budgets(self, pod: int) -> str:
        budgets = covering(self.state, pod)
        if len(budgets) > 1:
            return "it has several disruption budgets, which the eviction API refuses"
        is_blocked = budgets and self._allowed[key(budgets[0])] < 1
        return f"the disruption budget {budgets[0].name} allows no eviction" if is_blocked else ""

    def _of_claims(self, pod: int) -> str:
        template, claims = self.state.templates[self.state.pod_template[pod]], self.state.storage.claims
        for name in template.lasting_claims:
            claim = claims.get(f"{template.namespace}/{name}")
            if claim and self._users[claim.key] > 1 and is_exclusive(claim):
                return f"it shares the claim {name}, which one node at a time can have"
        return ""

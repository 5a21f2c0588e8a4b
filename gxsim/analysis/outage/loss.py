"""One loss on the clock, and what became of the pods that it took: what all explanations of ``lose`` rest on."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.core.failures import BEGIN_S
from gxsim.analysis.core.reschedule import Disruption, is_reschedulable
from gxsim.analysis.core.runner import Future, Loss, Start, node_stop, play
from gxsim.analysis.outage.contention import contending
from gxsim.analysis.placement.restarts import Restarts, judge_restarts
from gxsim.analysis.placement.unschedulable import gets_own_node
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.state import NO_OWNER, ClusterState, roots, workload_of
from gxsim.kube.state.selection import pods_on_unknown_nodes
from gxsim.loader.scenario.targets import DOMAIN, KINDS, LABELS, Target
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.reasons import Cause, Reason
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import key_of_pod

LOOK_S = 3600.0  # how long a loss without an end is followed
RECOVERY_S = 1800.0  # how long the cluster is followed after the end of a loss
LONGEST_NAME = 24  # of a node in the reason for an outage


class Missing(NamedTuple):
    """Why a workload's pods are not made anew while the loss lasts."""

    cause: Cause
    why: Reason | str


class PlayedLoss:
    """The loss of *targets* from *lost_s* on, and the same time without it."""

    def __init__(
        self, start: Start, targets: tuple[Target, ...], lost_s: float, duration_s: float | None, namespace: str
    ):
        self.start, self.targets, self.namespace = start, targets, namespace
        self.lost_s, self.duration_s = lost_s, duration_s
        self.ends_s = np.inf if duration_s is None else lost_s + duration_s
        self.nodes = sorted({row for target in targets for row in target.nodes})
        self.failed = {pod for target in targets for pod in target.pods}
        self.future = self._play(duration_s, ("node_losses", "pods"))
        self.state, self.timeline = self.future.state, self.future.timeline
        self.ready, self.unready = self._ready_before()
        self._after: dict[float, list[dict[str, Any]]] = {}

    def _play(self, duration_s: float | None, table_names: Sequence[str], *, until_s: float = 0.0) -> Future:
        faults = faults_of(self.start.state, self.targets, self.lost_s, duration_s)
        loss = Loss(faults=faults, horizon_s=until_s or horizon_s(self.lost_s, duration_s))
        return next(play(self.start, (), [loss], table_names))

    def _ready_before(self) -> tuple[NDArray[np.bool_], NDArray[np.bool_]]:
        """(pods,) those that answered just before the loss, and those that ran and did not.

        A pod that is being deleted is no replica any more.
        """
        before_s = float(np.nextafter(self.lost_s, 0.0))
        names = ("pod_running", "pod_ready", "pod_serving", "pod_terminating")
        running, ready, serving, ending = (self.timeline.at(name, before_s) > 0 for name in names)
        answering = ready & serving & ~ending
        return answering, running & ~ending & ~answering

    def of_namespace(self, members: Mapping[str, list[int]]) -> dict[str, list[int]]:
        """Those of the namespace that was asked for."""
        return {name: pods for name, pods in members.items() if is_in_namespace(name, self.namespace)}

    def is_asked_for(self, pod: int) -> bool:
        """Whether *pod* is in the namespace that the answer is about, and known to be where it is."""
        asked_for = self.namespace in ("", self.state.templates[self.state.pod_template[pod]].namespace)
        return asked_for and not self.hidden[pod]

    @cached_property
    def hidden(self) -> NDArray[np.bool_]:
        """(pods,) True where a loss of nodes may or may not concern a pod, as nothing tells its node."""
        return pods_on_unknown_nodes(self.state) & bool(self.nodes)

    @cached_property
    def restarts(self) -> Restarts:
        """What the successors of the pods that the loss takes would have met without it; bare pods have none."""
        state = self.start.state
        pods = {*np.flatnonzero(np.isin(state.pod_node, self.nodes)).tolist(), *self.failed}
        owned = (pod for pod in pods if self.is_asked_for(pod) and self.state.pod_owner[pod] != NO_OWNER)
        return judge_restarts(self.start.case, state, owned)

    @cached_property
    def quiet(self) -> Future:
        """The same time without the loss."""
        return next(play(self.start, (), [Loss(faults=(), horizon_s=self.timeline.horizon_s)]))

    def still_answering(self) -> NDArray[np.bool_]:
        """(pods,) those that answered just before the loss and go on doing so."""
        answering = self.ready & ~np.isin(self.timeline.at("pod_node", self.lost_s), self.nodes)
        answering[list(self.failed)] = False
        return answering

    @cached_property
    def moved(self) -> dict[int, dict[str, Any]]:
        """What became of the pods of the lost nodes that others take the place of, on other nodes."""
        names = {self.state.nodes[node].name for node in self.nodes}
        return {
            pod: fate
            for pod, fate in self.fates.items()
            if fate["node"] in names and fate["successor_node"] not in ("", fate["node"])
        }

    def tolerated_s(self, pod: int) -> float:
        """How long *pod* stays on a node that is unreachable."""
        return toleration_s(self.state.templates[self.state.pod_template[pod]].tolerations, [UNREACHABLE])

    @cached_property
    def causes(self) -> PodReasons:
        """What Events and levels of the whole future say."""
        return PodReasons(self.timeline, self.health)

    @cached_property
    def health(self) -> Health:
        """What works when, with the loss."""
        return Health(self.timeline, self.start.case.model)

    @cached_property
    def fates(self) -> dict[int, dict[str, Any]]:
        """What became of each pod that the loss stopped, by its row."""
        lost = {pod: self.state.pod_key(pod) for pod in np.flatnonzero(self.ready).tolist()}
        by_name: dict[str, dict[str, Any]] = {}
        for row in self.future.tables["pods"].rows():
            if row["lost_s"] >= self.lost_s:
                by_name.setdefault(key_of_pod(row), row)
        return {pod: by_name[name] for pod, name in lost.items() if name in by_name}

    @property
    def place(self) -> str:
        """``on worker-2``, ``in zone a``, ``on the failed nodes``; a name that fills the line is left out."""
        if len(self.targets) == 1 and self.targets[0].kind in (*LABELS, DOMAIN):
            return f"in {KINDS[self.targets[0].kind][0]} {self.targets[0].name}"
        names = [self.state.nodes[row].name for row in self.nodes]
        if len(names) > 1:
            return "on the failed nodes"
        return f"on {names[0]}" if len(names[0]) <= LONGEST_NAME else "on this node"

    @cached_property
    def until_end(self) -> Future:
        """The loss up to the moment before it ends."""
        if self.duration_s is None:
            return self.future
        return self._play(None, (), until_s=self.lost_s + max(self.duration_s, BEGIN_S))

    def unrecovered_after(self, after_s: float) -> list[dict[str, Any]]:
        """Rows of the table ``unrecovered`` so long after the end of the loss, ``RECOVERY_S`` at most."""
        if after_s not in self._after:
            is_end = after_s >= RECOVERY_S
            then = self.future if is_end else self._play(self.duration_s, (), until_s=self.ends_s + after_s)
            self._after[after_s] = self._unrecovered_in(then)
        return self._after[after_s]

    def is_partly_evicted(self) -> bool:
        """Whether the disruption of a zone ended evictions after the first nodes (``ComputeZoneState``).

        Which of them are first depends on when each renewed its Lease for the last time.
        """
        if len(self.nodes) < 3 or not any(fate["evicted_s"] for fate in self.fates.values()):
            return False
        return any(missing.cause == "not evicted" for missing in self.missing.values())

    def contending(self) -> tuple[str, ...]:
        """Workloads of which chance decides whose pods find room on the nodes that are left."""
        replaced = {
            pod: fate["evicted_s"]
            for pod, fate in self.fates.items()
            if fate["evicted_s"] and fate["created_s"] and fate["created_s"] < self.ends_s
        }
        if not self.nodes or not replaced:
            return ()
        # By then pods that were under way at the start have taken their room, and Jobs that ended have left theirs.
        then = self._play(self.duration_s, (), until_s=min(replaced.values())).state
        moving = sorted({*replaced, *self._looking_for_nodes(then)})
        names = contending(then, self.start.case.profile, self.nodes, moving)
        return tuple(name for name in names if is_in_namespace(name, self.namespace))

    def _looking_for_nodes(self, then: ClusterState) -> list[int]:
        """Pods without a node at that time, and those that are evicted from the lost ones before they were ready."""
        count = len(then.pod_names)
        evicted = (self.state.pod_terminating | ~self.state.pod_exists)[:count] & ~self.ready[:count]
        unready = np.flatnonzero(then.pod_active & evicted & np.isin(then.pod_node, self.nodes)).tolist()
        waiting = then.pending_pods()
        return waiting + [pod for pod in unready if is_reschedulable(then, pod, self.nodes, Disruption.FAILURE)]

    def denial(self, pods: Sequence[int]) -> Denial | None:
        """Why the API server refuses what takes the place of *pods* while the loss lasts; None where it does not."""
        causes, owners = PodReasons(self.until_end.timeline), dict.fromkeys(roots(self.state)[list(pods)].tolist())
        return next((denial for owner in owners if (denial := causes.denial(owner))), None)

    def get_own_nodes(self, pods: Sequence[int]) -> bool:
        """Whether all that keeps the successors of *pods* waiting is the start of their own nodes."""
        causes = {missing.cause for pod in pods if (missing := self.missing.get(workload_of(self.state, pod)))}
        return causes == {"nothing fits"} and all(gets_own_node(self.state, pod) for pod in pods)

    def why_missing(self, pod: int) -> Missing | None:
        """What keeps *pod*, or what takes its place, from running elsewhere just before the loss ends."""
        workload = workload_of(self.state, pod)
        return self.missing_places.get((workload, self.state.pod_names[pod])) or self.missing.get(workload)

    @cached_property
    def missing(self) -> dict[str, Missing]:
        """What keeps most pods of each workload from running elsewhere, just before the loss ends.

        Pods that were ready come first: others may have been missing before the loss, for another reason.
        """
        lost = {workload for workload, _ in self.missing_places}
        words: dict[str, Counter[Missing]] = {}
        for row in self._unrecovered:
            if row["workload"] not in lost or (row["workload"], row["pod"]) in self.missing_places:
                words.setdefault(row["workload"], Counter())[Missing(row["cause"], row["why"])] += row["pods"]
        return {name: counted.most_common(1)[0][0] for name, counted in words.items()}

    @cached_property
    def missing_places(self) -> dict[tuple[str, str], Missing]:
        """The same for each pod that was ready and has a name of its own, by workload and name."""
        pods = np.flatnonzero(self.ready).tolist()
        ready = {(workload_of(self.state, pod), self.state.pod_names[pod]) for pod in pods}
        places = {(row["workload"], row["pod"]): Missing(row["cause"], row["why"]) for row in self._unrecovered}
        return {place: missing for place, missing in places.items() if place in ready}

    @cached_property
    def _unrecovered(self) -> list[dict[str, Any]]:
        return self._unrecovered_in(self.until_end)

    @cached_property
    def unrecovered_anyway(self) -> list[dict[str, Any]]:
        """Rows of the table ``unrecovered`` at the end of the same time without the loss."""
        return self._unrecovered_in(self.quiet)

    def _unrecovered_in(self, future: Future) -> list[dict[str, Any]]:
        from gxsim.analysis.core.tables import RunTables  # and all observers

        return list(RunTables(self.start.case, future.timeline)["unrecovered"].typed_rows())

    @cached_property
    def there(self) -> list[int]:
        """Pods on the lost nodes that answered just before the loss."""
        return np.flatnonzero(self.ready & np.isin(self.timeline.at("pod_node", self.lost_s), self.nodes)).tolist()


def faults_of(
    state: ClusterState, targets: Sequence[Target], lost_s: float, duration_s: float | None
) -> tuple[Fault, ...]:
    """Nodes that stop, and pods that run and do not answer."""
    nodes = sorted({row for target in targets if target.kind != DOMAIN for row in target.nodes})
    pods: dict[str, tuple[str, ...]] = {}
    for pod in sorted({row for target in targets for row in target.pods}):
        space = state.templates[state.pod_template[pod]].namespace
        pods[space] = (*pods.get(space, ()), state.pod_names[pod])
    faults = [node_stop([state.nodes[row].name for row in nodes], lost_s, duration_s)] if nodes else []
    if domains := tuple(target.name for target in targets if target.kind == DOMAIN):
        selector = FaultSelector(failure_domains=domains)
        faults.append(replace(node_stop((), lost_s, duration_s), name="loss/domains", selector=selector))
    if pods:
        selector = FaultSelector(pods=pods)
        faults.append(
            Fault(
                name="loss/pods",
                kind="PodChaos",
                action="pod-failure",
                selector=selector,
                parameters={"successors": True},
                at_s=lost_s,
                duration_s=duration_s,
            )
        )
    return tuple(faults)


def horizon_s(lost_s: float, duration_s: float | None) -> float:
    """How long a loss is followed."""
    return lost_s + (LOOK_S if duration_s is None else duration_s + RECOVERY_S)

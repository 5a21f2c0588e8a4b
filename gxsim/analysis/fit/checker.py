"""Answer whether pods fit after a failure, with the cheapest engine that can tell.

1. A bound proves that the pods fit in any order, without placing one.
2. A trial moves them in one shared copy of the state, and undoes that afterwards.
3. A rescheduling copies the state, resumes where the trial has stopped, and handles preemption and retries.

The first two can only show that all pods fit. Whatever stays Pending comes from a rescheduling.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.parallel import Nodes, map_failures
from gxsim.analysis.fit.displaced_pods import (
    NodeDisruption,
    find_stranded_pods,
    list_displaced_pods,
    list_reschedulable_pods,
)
from gxsim.analysis.fit.engines.precheck import ReschedulePrecheck
from gxsim.analysis.fit.engines.reschedule import drop_terminating, simulate_rescheduling
from gxsim.analysis.fit.engines.trial import TrialScheduler, mask_surviving
from gxsim.analysis.fit.outcomes import PendingPods, Rescheduling, describe_shortage, pending_despite_pools
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.analysis.fit.sampling import FailureTolerance, count_further_failures, enumerate_failures
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.state import ClusterState
from gxsim.util.rng import Streams

_ENGINES = ("_precheck", "_trials")  # the attributes that are built on first use


class FailureSlack(NamedTuple):
    """The pods that a failure has ``moved``, and those of them that are ``tight``: they might not fit in another order.

    If any pod stays Pending, ``pending`` is the cluster after the failure.
    """

    moved: Sequence[int]
    tight: list[int]
    pending: Rescheduling | None = None


class FurtherFailures(NamedTuple):
    """The failures beyond a sample that are ``simulated``, and those that are ``skipped`` without a proof."""

    simulated: list[Nodes]
    skipped: list[Nodes]


class FitChecker:
    """Checks whether pods fit after nodes of *state* have become unavailable by *disruption*.

    The state must not change meanwhile. A checker costs nothing until it is asked, and its questions share their work.
    *known* has the number of Pending pods after failures that the caller has already rescheduled.

    Sizing treats a failure as a ``DRAIN`` on purpose. No number of nodes helps against the anti-affinity of a pod that
    stays Terminating, so it assumes that the pod is gone.
    """

    def __init__(
        self,
        state: ClusterState,
        profile: SchedulerProfile,
        disruption: NodeDisruption = NodeDisruption.FAILOVER,
        *,
        known: Mapping[Nodes, int] | None = None,
    ):
        self.state, self.profile, self._disruption = state, profile, disruption
        self._simulate = partial(simulate_rescheduling, state, profile=profile, disruption=disruption)
        self._new_nodes: dict[Nodes, dict[int, int]] = {}  # of the first reschedulable pods, by failure
        self._pending_counts: dict[Nodes, int] = {}
        self._hosts: dict[Nodes, tuple[int, int]] = {}
        self._is_certain: dict[Nodes, bool] = {}
        self._has_slack: dict[Nodes, bool] = {}
        self._record_pending(known or {})

    @classmethod
    def for_drains(cls, placer: PodPlacer) -> FitChecker:
        """Return a checker whose trials use the state and the caches of *placer*, instead of a copy.

        Only the trial of a drain leaves no trace in that state.
        """
        checker = cls(placer.state, placer.profile, NodeDisruption.DRAIN)
        checker._trials = TrialScheduler(placer)
        return checker

    def __getstate__(self) -> dict[str, Any]:
        # The caches of a scheduler share arrays, so a worker builds its own.
        return {name: value for name, value in vars(self).items() if name not in _ENGINES}

    @cached_property
    def _precheck(self) -> ReschedulePrecheck:
        return ReschedulePrecheck(self.state, self.profile)

    @cached_property
    def _trials(self) -> TrialScheduler:
        placer = PodPlacer(trial_state(self.state, with_history=False), self.profile)
        # The precheck's own scheduler is cheaper, but would now prepare and keep every pod template a second time.
        self._precheck = ReschedulePrecheck(placer.state, self.profile, placer.framework)
        return TrialScheduler(placer)

    # ---- proofs that all pods fit, where False is inconclusive ------------------------------------------------------

    def is_certain_to_fit(self, nodes: Nodes) -> bool:
        """Return True if the bound shows that the pods of the failed *nodes* fit, whatever their order."""
        if self._disruption is NodeDisruption.DRAIN:  # It also evicts the pods that tolerate a failure for ever.
            return False
        if nodes not in self._is_certain:
            self._is_certain[nodes] = self._precheck.all_pods_fit(nodes)
        return self._is_certain[nodes]

    def is_certain_to_place(
        self, pods: Sequence[int], is_usable: NDArray[np.bool_], requested: NDArray[np.int64]
    ) -> bool:
        """Return True if the bound shows that *pods* fit on the usable nodes, of which others have *requested* this."""
        return self._precheck.fit_in_any_order(pods, is_usable, requested)

    def fits_in_any_order(self, nodes: Nodes) -> bool:
        """Return True if the pods of the failed *nodes* fit without preemption, whatever their order."""
        return self.is_certain_to_fit(nodes) or self.has_slack(nodes)

    def passes_screen(self, nodes: Nodes) -> bool:
        """Answer like ``fits_in_any_order``, for a caller that asks about all pairs of nodes.

        There are too many pairs to move their pods, so a pair gets only a bound that adds up from its nodes.
        """
        for node in nodes:
            if (node,) not in self._hosts:
                self._hosts[node,] = self._precheck.count_hosts((node,))
        pods, hosts = zip(*(self._hosts[node,] for node in nodes), strict=True)
        if min(hosts) - (len(nodes) - 1) >= sum(pods):
            return True
        return len(nodes) == 1 and self.has_slack(nodes)

    def has_slack(self, nodes: Nodes) -> bool:
        """Return True if the pods of the failed *nodes* fit without preemption, and each would then fit once more.

        Each pod therefore finds a node even if it reaches the scheduler last, so their order does not matter.
        """
        if nodes not in self._has_slack:
            self._has_slack[nodes] = not self.profile.has_custom_filter and self._check_slack(nodes)
        return self._has_slack[nodes]

    def _check_slack(self, nodes: Nodes) -> bool:
        trials, moving = self._trials, list_reschedulable_pods(self.state, nodes, self._disruption)
        with trials.failing(nodes, moving, self._disruption) as trial:
            self._new_nodes[nodes] = trial.new_nodes
            if trial.all_fit:
                replaced = [copy for pod, copy in trial.terminating.items() if pod in trial.new_nodes]
                drop_terminating(trials.state, replaced)
                return not _list_pods_without_slack(trials.framework, trial.new_nodes, nodes)
        profile = replace(self.profile, preemption=False)
        after = simulate_rescheduling(self.state, nodes, profile, disruption=self._disruption, decided=trial.new_nodes)
        if after.pending:
            return False
        replacements = (replacement for _, replacement in after.moved)
        return not _list_pods_without_slack(Framework(after.state, profile.without_scoring()), replacements, nodes)

    def choose_further_failures(self, failures: Sequence[Nodes]) -> FurtherFailures:
        """Choose which of *failures*, which lie beyond the sample, are rescheduled too.

        If they are too many, those go first that may leave pods Pending.
        """
        limit = count_further_failures(self.state)
        if len(failures) <= limit:
            return FurtherFailures(list(failures), [])
        ranked = sorted(failures, key=self.is_certain_to_fit)
        return FurtherFailures(ranked[:limit], [nodes for nodes in ranked[limit:] if not self.is_certain_to_fit(nodes)])

    # ---- the pods that stay Pending ---------------------------------------------------------------------------------

    def reschedule(
        self,
        nodes: Iterable[int],
        moving: Sequence[int] | None = None,
        *,
        ties: Streams | None = None,
        by_priority: bool = True,
    ) -> Rescheduling:
        """Return a copy of the cluster in which the pods of the unavailable *nodes* are evicted and replaced.

        *moving* overrides which pods are replaced, and orders those of equal priority. Without *by_priority*, the
        scheduler takes them just as they are listed. *ties* chooses among equal nodes at random, instead of by name.
        """
        nodes = tuple(nodes)
        if moving is not None or ties or not by_priority:
            return self._simulate(nodes, moving=moving, ties=ties, by_priority=by_priority)
        after = self._simulate(nodes, decided=self._new_nodes.get(nodes))
        self._record_pending({nodes: len(after.pending)})
        return after

    def find_pending(self, nodes: Nodes) -> Rescheduling | None:
        """Return the result of ``reschedule`` if a pod stays Pending in it, and otherwise None."""
        if self.is_certain_to_fit(nodes):
            return None
        moving = list_reschedulable_pods(self.state, nodes, self._disruption)
        trial = self._trials.try_failure(nodes, moving, self._disruption)
        self._new_nodes[nodes] = trial.new_nodes
        after = None if trial.all_fit else self.reschedule(nodes)
        return after if after and after.pending else None

    def find_pending_in_order(self, nodes: Nodes, arrivals: Sequence[int], ties: Streams) -> Rescheduling | None:
        """Answer like ``find_pending`` if the scheduler takes the *arrivals* as listed, and breaks *ties* at random."""
        with self._trials.framework.random_ties(ties):
            trial = self._trials.try_failure(nodes, arrivals, self._disruption, by_priority=False)
        if trial.all_fit:
            return None
        after = self._simulate(nodes, moving=arrivals, decided=trial.new_nodes, ties=ties, by_priority=False)
        return after if after.pending else None

    def count_pending(self, failures: Sequence[Nodes]) -> dict[Nodes, int]:
        """Count, for each of the *failures*, the pods that stay Pending although node pools grow."""
        unknown = [nodes for nodes in failures if nodes not in self._pending_counts]
        self._pending_counts |= zip(unknown, map_failures(self._count_pending, unknown), strict=True)
        for name in _ENGINES:  # Their caches take far more memory than the answers.
            vars(self).pop(name, None)
        return {nodes: self._pending_counts[nodes] for nodes in failures}

    def _count_pending(self, nodes: Nodes) -> int:
        after = self.find_pending(nodes)
        return len(pending_despite_pools(after, self.profile)) if after else 0

    def _record_pending(self, counts: Mapping[Nodes, int]) -> None:
        """Keep those *counts* of Pending pods that no growing pool can lower."""
        has_pools = bool(self.state.cluster.node_pools)
        self._pending_counts.update((nodes, count) for nodes, count in counts.items() if not (count and has_pools))

    def find_shortages(
        self, failures: Iterable[tuple[Nodes, str]], ignored: Collection[str] = ()
    ) -> Iterator[PendingPods]:
        """Yield the pods that each of *failures* leaves Pending, and that more nodes could help.

        The failures are as from ``enumerate_failures``. Pods in *ignored* (``namespace/name``) may be Pending.
        """
        for nodes, zone in failures:
            moving = list_displaced_pods(self.state, nodes, zone)
            trial = self._trials.try_failure(nodes, moving, self._disruption)
            if trial.all_fit:
                continue
            after = self._simulate(nodes, moving=moving, decided=trial.new_nodes)
            shortage = describe_shortage(self.state, self.profile, after, zone)
            if shortage and (remaining := shortage.without(ignored)):
                yield remaining

    def measure_slack(self, nodes: Nodes, moving: Sequence[int]) -> FailureSlack:
        """Move the pods *moving* off the failed *nodes*, and find those that fill their node or have to preempt."""
        trials = self._trials
        with trials.failing(nodes, moving, self._disruption) as trial:
            if trial.all_fit:
                crowded = _select_on_full_nodes(trials.state, moving)
                return FailureSlack(moving, _list_pods_without_slack(trials.framework, crowded, nodes))
        after = self._simulate(nodes, moving=moving, decided=trial.new_nodes)
        originals = {replacement: pod for pod, replacement in after.moved}
        if tight := _select_on_full_nodes(after.state, list(originals)):
            tight = _list_pods_without_slack(Framework(after.state, self.profile.without_scoring()), tight, nodes)
        tight = [originals[pod] for pod in dict.fromkeys([*tight, *after.preemptors]) if pod in originals]
        return FailureSlack(list(originals.values()), tight, after if after.pending else None)


def find_shortage(
    state: ClusterState, profile: SchedulerProfile, survive: FailureTolerance, ignored: Collection[str]
) -> PendingPods | None:
    """Return the first situation in which a plan leaves pods of *state* Pending: now, or after a failure to *survive*.

    Return None if all pods always fit. Pods in *ignored* (``namespace/name``) may be Pending. No node is added after
    a failure. A ``DoNotSchedule`` spread constraint still counts a failed node or zone, unless it has
    ``nodeTaintsPolicy: Honor``. Surviving a failure can then take many more nodes.
    """
    if pods := [pod for pod in state.pending_pods() if state.pod_key(pod) not in ignored]:
        return PendingPods(state, profile, pods)
    checker = FitChecker(state, profile, NodeDisruption.DRAIN)
    return next(checker.find_shortages(enumerate_failures(state, survive), ignored), None)


def find_shortage_after(
    state: ClusterState, profile: SchedulerProfile, nodes: Nodes, zone: str, *, first: Sequence[int] = ()
) -> PendingPods | None:
    """Return the pods that a plan leaves Pending if *nodes* fail, which make up *zone* unless that is empty.

    The displaced pods *first* precede others of their priority. For a single failure, a trial would save nothing.
    """
    moving = list(dict.fromkeys([*first, *list_displaced_pods(state, nodes, zone)]))
    after = FitChecker(state, profile, NodeDisruption.DRAIN).reschedule(nodes, moving)
    return describe_shortage(state, profile, after, zone)


def reschedule_stranded_pods(state: ClusterState, profile: SchedulerProfile) -> ClusterState:
    """Return *state* with the pods of NotReady nodes rescheduled onto the other nodes."""
    stranded = find_stranded_pods(state)
    if not stranded:
        return state
    return FitChecker(state, profile).reschedule(np.unique(state.pod_node[stranded]).tolist(), stranded).state


def _list_pods_without_slack(framework: Framework, pods: Iterable[int], failed_nodes: Nodes) -> list[int]:
    """Return those of the bound *pods* of which no surviving node would take another copy, one for each template."""
    state = framework.state
    is_surviving = mask_surviving(state, failed_nodes)
    pod_by_template = {state.pod_template.item(pod): pod for pod in pods}
    return [pod for pod in pod_by_template.values() if not (framework.feasible(pod) & is_surviving).any()]


def _select_on_full_nodes(state: ClusterState, pods: Sequence[int]) -> list[int]:
    """Return the bound *pods* whose node lacks the resources for another copy.

    The others have slack even if a rule allows them only that node.
    """
    nodes, requests = state.pod_node[list(pods)], state.requests_of(list(pods))
    is_full = ((requests > state.allocatable[nodes] - state.requested[nodes]) & (requests > 0)).any(axis=1)
    return [pods[index] for index in np.flatnonzero(is_full).tolist()]

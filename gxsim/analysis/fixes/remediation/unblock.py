"""Find all the steps after which no pod stays Pending. This is the one answer to "no node fits".

``Unblocker.propose`` reschedules the pods in a copy of the cluster, and tries a setting for those that stay Pending.
The ``NodeBuyer`` chooses the nodes for the rest, and a pod that no node helps gets a decision. Only the scheduler runs,
and not the simulation's clock. ``Unblocker.propose_for_replicas`` begins one step earlier, with the quota for pods that
do not exist yet.

``WorkloadUnblocker`` and ``SharedUnblocker`` run that loop for callers that hold the cause of one workload. The first
fixes that workload alone, and the second gives all workloads with Pending pods one fix.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import compress
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.buying.buyer import NodeBuyer, OfferMask
from gxsim.analysis.fit.buying.copy_market import CopyMarket
from gxsim.analysis.fit.buying.market import Counts
from gxsim.analysis.fit.buying.trial_nodes import find_accepting_offers
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.admission_denials import describe_quota_limits
from gxsim.analysis.fit.placement.blocker_labels import describe_blockers
from gxsim.analysis.fit.placement.new_node import GetsNode, NewNodePredictor, is_fargate_pod
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, find_rejected_workloads, join_quotas
from gxsim.analysis.fixes.remediation.causes import BlockingPdb, Cause, Preempted, Unavailability, Unschedulable
from gxsim.analysis.fixes.remediation.fixes import Shorthand
from gxsim.analysis.fixes.remediation.mix_trials import MixTrial
from gxsim.analysis.fixes.remediation.pod_limits import propose_max_pods
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_fix
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import find_single_node_volume
from gxsim.analysis.fixes.remediation.scheduling import STAYS_ATTACHED, propose_new_nodes, propose_uncordon
from gxsim.analysis.fixes.remediation.spread_settings import propose_honoring, try_settings
from gxsim.analysis.fixes.remediation.usable_nodes import find_usable_nodes
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.scheduler import Decision, SchedulerProfile
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.volume_nodes import disk_nodes, pinning_volumes
from gxsim.loader.nodes.cloned_nodes import CORDON
from gxsim.loader.scenario.targets import map_replica_sets
from gxsim.model.catalogue.reservations import is_placeholder
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.names import namespace_in
from gxsim.model.k8s.node_pool import PoolRefusal
from gxsim.model.spec.model import Model
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.util.units import counted, listed
lazy from gxsim.analysis.fit.placement.scattered_capacity import find_pod_moves  # start-up time
lazy from gxsim.analysis.fixes.remediation.replica_trials import (
    ReplicaPrecheck,
    ReplicaTrial,
    WantedReplicas,
    find_wanted_replicas,
)
lazy from gxsim.analysis.fixes.remediation.rollout_settings import offer_strategy

MAX_POD_COPIES = 150_000  # each trial copies the state
MIN_TRIALS, MAX_TRIALS = 4, 60
MAX_SHARED_MOVES = 800  # pods rescheduled in all searches for single workloads, each of which repeats a failure
MAX_REPLICA_SEARCHES = 12  # for single workloads; each copies the state, even if it finds nothing
MAX_UNCORDON_TRIALS = 2
MAX_DECISIONS = 3  # that a fix spells out
MAX_NAMES = 2  # of the workloads that need a node
UNCHECKED = "More may be needed; gxsim size counts the nodes"
FIRST_STEP = "This may be only a first step"
MAY_OVERBUY = "Smaller or fewer nodes may do; gxsim size finds the cheapest"
WITH_SURGE = "That includes the surge pod that a rollout needs"
MAY_MISS_VOLUME = (
    "The surge pod of {} can then still get a Multi-Attach error. "
    "Strategy Recreate needs no surge pod, but each rollout is an outage"
)
NODE_REPAIRS = (Remedy.RELIEVE_NODE, Remedy.STARTUP_TAINT)  # their sentences name no workload
FOR_ONE_WORKLOAD = (Remedy.SPARE_NODE, Remedy.VOLUME_NODE)  # their sentences take one name

Likes = tuple[str, ...]  # for each new node, the name of the node that it copies


def can_use_new_node(state: ClusterState, pod: int) -> bool:
    """Return True unless *pod* selects its nodes by name or has a volume on a node's own disk."""
    has_local_volume = any(disk_nodes(state, volume) for volume in pinning_volumes(state, pod, with_new=True))
    return not (has_local_volume or state.template_of(pod).names_its_nodes)


@dataclass(frozen=True)
class Unblocker:
    """Proposes the fix for Pending pods in *state*, which it does not change.

    The fix covers the pods that pass *is_wanted*. The others are scheduled too, but may stay Pending. So may
    placeholder pods, and pods for which an autoscaler adds a node. If it *awaits_repair*, so may those that fit once a
    pool of fixed size has replaced its failed node. N-1 capacity does not count on that.

    If ``size`` answers the same question, pass its search as the *sizer*, which returns the node that each new node
    copies. It is called only if nodes are needed, and its nodes are named if they pass the same trials.
    """

    state: ClusterState
    model: Model
    profile: SchedulerProfile
    disruption: NodeDisruption = NodeDisruption.FAILOVER
    is_wanted: Callable[[ClusterState, int], bool] = can_use_new_node
    sizer: Callable[[], Iterable[str]] | None = None
    awaits_repair: bool = True
    name_workload: Callable[[ClusterState, int], str] = pod_workload_key

    def propose(self, failures: Iterable[Unavailability], added: Iterable[str] = ()) -> Proposal | None:
        """Return the steps after which none of *failures* leaves a pod Pending, or None if none does.

        Pass the worst failure first, because the budget may end before the last; the proposal then says so. *added*
        names the nodes of which another fix already adds a copy.
        """
        return _StepSearch(self, _count_affordable_trials(self.state), added).run(failures)

    def without_preemption(self) -> Unblocker:
        """Return the same loop, in which a pod that would have to preempt others needs a fix too."""
        return replace(self, profile=replace(self.profile, preemption=False))

    def offer_moves(self, proposal: Proposal) -> Proposal:
        """Put moves of running pods before the new nodes of *proposal*, if its Pending pods then all have a node."""
        if not all(step.like for step in proposal.steps):
            return proposal

        state = self.state
        pending = [pod for pod in state.pending_pods() if self.name_workload(state, pod) in proposal.workloads]
        if {self.name_workload(state, pod) for pod in pending} != proposal.workloads:  # some lack a node only later
            return proposal
        return replace(proposal, moves=find_pod_moves(state, self.model, self.profile, pending))

    def propose_for_nodes(self, failures: Iterable[Nodes]) -> Proposal | None:
        """Like ``propose``, for failures of nodes whose zones stay up."""
        return self.propose(Unavailability(tuple(nodes)) for nodes in failures)

    def propose_for_pending(self, pods: Iterable[int], failed: Iterable[int] = ()) -> Proposal | None:
        """Like ``propose``, for *pods* that are Pending already while the nodes in the rows *failed* are down."""
        pending = tuple(pods)
        return self.propose([Unavailability(tuple(failed), pending=pending)]) if pending else None

    def propose_for_replicas(
        self, wanted: Sequence[WantedReplicas], others: Sequence[int] = (), failed: Nodes = ()
    ) -> Proposal | None:
        """Return the steps after which the *wanted* pods run and their next rollout can begin, or None if they do.

        The quota comes first. The Pending pods *others* need a node too, and the nodes *failed* take no pod. Assumed
        nodes have no copy.
        """
        trial = ReplicaTrial(self.state, self.model, wanted)
        for_nodes = None if has_assumed_nodes(self.state.cluster) else self._schedule_replicas(trial, others, failed)
        if not trial.quota_limits:
            return for_nodes
        proposal = propose_quota_limits(trial.quota_limits).followed_by(for_nodes)
        surging = (self.state.owners[row].workload for row in trial.surge_pods)
        if stalling := [workload.key for workload in surging if find_single_node_volume(self.state, workload)]:
            remains = filter(None, [proposal.remains, MAY_MISS_VOLUME.format(_list_names(stalling))])
            return replace(proposal, remains=". ".join(remains))
        return proposal

    def _schedule_replicas(self, trial: ReplicaTrial, others: Sequence[int], failed: Nodes) -> Proposal | None:
        """Return the steps after which the pods of *trial* find a node, and then each of its surge pods in turn."""
        unblocker, pending = replace(self, state=trial.state), (*others, *trial.pending)
        for_replicas = unblocker.propose_for_pending(pending, failed)
        failures = [Unavailability(failed, pending=(*pending, pod)) for pod in trial.surge_pods.values()]
        for_surge = unblocker.propose(failures) if failures else None
        if for_surge is None:
            return for_replicas
        if for_replicas is None:
            surging = map(trial.get_scaled, trial.surge_pods)
            stuck = [workload for workload in surging if workload.key in for_surge.workloads or for_surge.is_decision]
            return offer_strategy(for_surge, self.state, self.profile, stuck)
        if for_replicas.fallbacks or for_surge.remains or len(for_surge.new_nodes) <= len(for_replicas.new_nodes):
            return for_replicas
        return replace(for_surge, remains=WITH_SURGE) if for_surge.workloads >= for_replicas.workloads else for_replicas


def propose_quota_limits(limits: RequiredQuotas) -> Proposal:
    """Propose to raise quotas to *limits*."""
    return _with_quota_limits(Proposal(Remedy.RAISE_QUOTA), limits)


def _with_quota_limits(proposal: Proposal, limits: RequiredQuotas) -> Proposal:
    details = {"limits": describe_quota_limits(limits)}
    fixes = tuple(Shorthand.for_quota(key, *limit) for key in sorted(limits) for limit in sorted(limits[key].items()))
    return replace(proposal, name=_list_names(sorted(limits)), details=details, fixes=fixes, quota_limits=limits)


def raise_quota_for_all(proposal: Proposal, others: Iterable[Proposal]) -> Proposal:
    """Return *proposal* with the highest limits that it or any of *others* needs in its namespaces.

    Otherwise, a reader who follows several fixes in turn could lower a quota again.
    """
    namespaces = {namespace_in(quota) for quota in proposal.quota_limits}
    if not namespaces:
        return proposal
    highest = proposal.quota_limits
    for other in others:
        nearby = {quota: limits for quota, limits in other.quota_limits.items() if namespace_in(quota) in namespaces}
        highest = join_quotas(nearby, highest)
    return _with_quota_limits(proposal, highest)


def mark_first_step(proposal: Proposal) -> Proposal:
    """Add to *proposal* that nothing has looked for the blockers behind it."""
    return replace(proposal, remains=proposal.remains or FIRST_STEP)


class WorkloadUnblocker:
    """Proposes the fix for the Pending pods of one workload at a time.

    All its searches share one budget, so ask for the worst cause first.
    """

    def __init__(self, unblocker: Unblocker):
        self._unblocker = unblocker
        self._trials_left = _count_affordable_trials(unblocker.state)
        self._moves_left = MAX_SHARED_MOVES
        self._for_replicas: dict[WantedReplicas, Proposal | None] = {}
        self._skipped: set[WantedReplicas] = set()

    def propose_for_replicas(self, wanted: WantedReplicas) -> Proposal | None:
        """Like the method of ``Unblocker``. Once the budget is spent, return None and note it for ``has_skipped``."""
        is_new = wanted not in self._for_replicas and wanted not in self._skipped
        if is_new and not self._precheck.all_pods_fit(wanted):
            if len(self._for_replicas) < MAX_REPLICA_SEARCHES:
                self._for_replicas[wanted] = self._unblocker.propose_for_replicas([wanted])
            else:
                self._skipped.add(wanted)
        return self._for_replicas.get(wanted)

    def has_skipped(self, wanted: WantedReplicas) -> bool:
        """Return True if the *wanted* pods may need quota or nodes, and the budget ended before their search."""
        return wanted in self._skipped

    @cached_property
    def _precheck(self) -> ReplicaPrecheck:
        return ReplicaPrecheck(self._unblocker.state, self._unblocker.model, self._unblocker.profile)

    def propose_fix(self, cause: Cause) -> Proposal:
        """Like the function ``propose_fix``. A fix that adds pods comes with the quota and the nodes that they need."""
        state, model = self._unblocker.state, self._unblocker.model
        proposal = propose_fix(cause, state, model)
        completed = self.complete(proposal)
        if completed is not proposal and isinstance(cause, BlockingPdb) and cause.workload.replicas > 1:
            return propose_fix(cause._replace(has_room=False), state, model)
        return completed

    def complete(self, proposal: Proposal) -> Proposal:
        """Return *proposal* with the steps that its pods need once it has added them, or given them a toleration."""
        wanted = find_wanted_replicas(self._unblocker.state, proposal)
        if wanted is None:
            return proposal
        further = self.propose_for_replicas(wanted)
        if self.has_skipped(wanted):
            return mark_first_step(proposal)
        if further and proposal.taints:
            further = replace(further, purpose="With a toleration", workloads=frozenset())
        return proposal.followed_by(further)

    def propose(self, cause: Unschedulable, pending: Iterable[int] = ()) -> Proposal:
        """Return the steps after which all pods of the workload of *cause* run.

        They compete with the pods that are *pending* already, or else with those of the failed nodes.
        """
        first_step = propose_fix(cause, self._unblocker.state, self._unblocker.model)
        if not _may_need_more_steps(first_step, cause):
            return first_step
        failure = cause.failure._replace(pending=tuple(pending))
        moving = max(1, len(failure.pending or pods_on_nodes(self._unblocker.state, failure.nodes)))
        trials = min(self._trials_left, self._moves_left // moving)
        if trials < MIN_TRIALS:
            return replace(first_step, remains=UNCHECKED) if first_step.like else first_step

        def is_own(state: ClusterState, pod: int) -> bool:
            return pod_workload_key(state, pod) == cause.name

        search = _StepSearch(replace(self._unblocker, is_wanted=is_own, sizer=None), trials)
        proposal = search.run([failure])
        used = trials - search.trials_left
        self._trials_left -= used
        self._moves_left -= used * moving
        if proposal is None:
            return _mark_unsearched(first_step, cause)
        return proposal if failure.nodes else self._unblocker.offer_moves(proposal)


class SharedUnblocker:
    """Proposes one fix for the workloads in the rows *lacking*, so that they do not each ask for the same node.

    The Pending pods *others* have no controller.
    """

    def __init__(self, unblocker: Unblocker, lacking: Iterable[int], others: Iterable[int] = ()):
        self._unblocker, self._lacking, self._others = unblocker, sorted(set(lacking)), tuple(others)
        self._alone = WorkloadUnblocker(unblocker)

    def propose(self, cause: Unschedulable) -> Proposal:
        """Return the shared steps if they help the workload of *cause*, or else its own decision and its quota."""
        first_step = propose_fix(cause, self._unblocker.state, self._unblocker.model)
        shared = self._shared
        if shared and cause.name in shared.workloads and _may_need_more_steps(first_step, cause):
            return shared
        own = self._alone.complete(_mark_unsearched(first_step, cause))
        if shared and shared.remedy is Remedy.RAISE_QUOTA and cause.name in self._rejected:
            return replace(shared, then=(), remains="", workloads=frozenset()).followed_by(own)
        return own

    def propose_for_preemption(self, cause: Preempted) -> Proposal:
        """Return the decision on the preemptor in *cause*, with the nodes that the Pending pods need in all."""
        needed = self._without_surge if cause.by else None
        if needed is None or not needed.new_nodes:
            return self._alone.propose_fix(cause)
        decision = self._alone.propose_fix(cause._replace(new_nodes=tuple(needed.new_nodes)))
        return replace(decision, remains=". ".join(filter(None, [needed.remains, decision.remains])))

    def propose_for_rejected(self) -> Proposal | None:
        """Return the shared steps if they begin with a quota."""
        shared = self._shared
        return shared if shared and shared.remedy is Remedy.RAISE_QUOTA else None

    @cached_property
    def _without_surge(self) -> Proposal | None:
        """The steps after which the lacking pods have a node. Victims need none for a rollout of their own."""
        unblocker = self._unblocker
        if not (self._lacking or self._others) or has_assumed_nodes(unblocker.state.cluster):
            return None
        trial = ReplicaTrial(unblocker.state, unblocker.model, [WantedReplicas(row) for row in self._lacking])
        return replace(unblocker, state=trial.state).propose_for_pending((*self._others, *trial.pending))

    @cached_property
    def _rejected(self) -> set[str]:
        state = self._unblocker.state
        return {state.owners[row].key for row in find_rejected_workloads(state)}

    @cached_property
    def _shared(self) -> Proposal | None:
        """All steps except the decisions on pods that are Pending already, which ``propose`` gives to each."""
        state = self._unblocker.state
        proposal = self._unblocker.propose_for_replicas([WantedReplicas(row) for row in self._lacking], self._others)
        if proposal is None or proposal.is_decision:
            return None
        pending = {pod_workload_key(state, pod) for pod in state.pending_pods()}
        shared = replace(proposal, then=())
        for step in proposal.then:
            if not (step.is_decision and step.name in pending):
                shared = shared.followed_by(self._alone.complete(step))
        return self._unblocker.offer_moves(shared)


def _mark_unsearched(first_step: Proposal, cause: Unschedulable) -> Proposal:
    """Return the *first_step* for pods that the search has left out. An autoscaler adds what others still need."""
    return mark_first_step(first_step) if first_step.like and cause.template.priority < 0 else first_step


def _may_need_more_steps(first_step: Proposal, cause: Unschedulable) -> bool:
    """Return True if the loop may add to or replace the *first_step* that ``propose_fix`` gives for *cause*."""
    return bool(first_step.like) or Constraint.TOPOLOGY_SPREAD in cause.fit_error.constraints


def _count_affordable_trials(state: ClusterState) -> int:
    return min(MAX_TRIALS, max(MIN_TRIALS, MAX_POD_COPIES // max(1, len(state.pod_names))))


class _Outcome(NamedTuple):
    """The *state* after one trial, the pods that are still *pending*, and the workloads that need a setting."""

    state: ClusterState | None = None
    pending: Sequence[Decision] = ()
    honoring: Mapping[str, Workload] = {}


class _Need(NamedTuple):
    """The *cause* that calls for a node, the *first_step* for it, and the *shortage* of its pod and its peers."""

    cause: Unschedulable
    first_step: Proposal
    shortage: PendingPods


class _StepSearch:
    """One search for settings, nodes and decisions. It is the ``Expansion`` in which the ``NodeBuyer`` tries nodes.

    The buyer sees only the failures that have proved to need nodes. Each other failure costs at most one trial.
    """

    def __init__(self, unblocker: Unblocker, max_trials: int, added: Iterable[str] = ()):
        self._unblocker, self._state, self._profile = unblocker, unblocker.state, unblocker.profile
        self._added, self._name_workload = tuple(added), unblocker.name_workload
        self.trials_left = max_trials
        self._likes: Likes = ()  # the new nodes so far
        self._latest: tuple[Likes, MixTrial] | None = None
        self._outcomes: dict[tuple[Likes, Unavailability], _Outcome] = {}
        self._binding: list[Unavailability] = []  # the failures that need nodes, the latest first
        self._needs: list[_Need] = []
        self._served = defaultdict[str, list[_Need]](list)  # the needs that a copy of each node would help
        self._decisions: dict[tuple[object, ...], tuple[Proposal, list[str]]] = {}  # each with its workloads
        self._stranded: set[str] = set()  # workloads that had a Pending pod
        self._decided: set[str] = set()  # workloads that no node helps
        self._unlisted: list[str] = []  # those of them whose decision exceeds ``MAX_DECISIONS``
        self._unmet: _Need | None = None  # when the trials ran out
        self._may_overbuy = False  # whether they ran out before a smaller mix was tried

    def run(self, failures: Iterable[Unavailability]) -> Proposal | None:
        """Clear *failures* in their order, until the trials are used up."""
        left, cleared = list(dict.fromkeys(failures)), dict[Unavailability, Likes]()
        while left and (self.trials_left > 0 or self._prepare(self._likes).is_harmless(left[0])):
            if self._find_need(self._likes, left[0]):
                self._binding.insert(0, left[0])
                if not self._buy():
                    break
                cleared |= dict.fromkeys(self._binding, self._likes)
                # The new mix may lack a node that an earlier failure relied on.
                left += [f for f, likes in cleared.items() if Counter(likes) - Counter(self._likes) and f not in left]
            cleared[left.pop(0)] = self._likes
        honoring: dict[str, Workload] = {}
        for failure, likes in cleared.items():
            honoring |= self._outcomes[likes, failure].honoring
        if not honoring and self._take_planned_nodes():
            left = []
        return self._summarise(honoring, left)

    # ---- trials

    def _prepare(self, likes: Likes) -> MixTrial:
        """Return the cluster with the new nodes *likes*. Only the latest is kept, as each holds a copy of the state."""
        if self._latest is None or self._latest[0] != likes:
            disruption = self._unblocker.disruption
            self._latest = likes, MixTrial(self._state, self._profile, disruption, (*self._added, *likes))
        return self._latest[1]

    def _try(self, likes: Likes, failure: Unavailability) -> _Outcome:
        if (likes, failure) in self._outcomes:
            return self._outcomes[likes, failure]
        trial, outcome = self._prepare(likes), _Outcome()
        if not trial.is_harmless(failure):
            self.trials_left -= 1
            after = trial.reschedule(failure, awaits_repair=self._unblocker.awaits_repair)
            wanted = (item for item in after.pending if self._needs_fix(after.state, item, failure))
            after = replace(after, pending=tuple(wanted))
            self._stranded.update(self._name_workload(after.state, item.pod) for item in after.pending)
            pending, honoring = try_settings(after, self._profile)
            outcome = _Outcome(after.state if pending else None, pending, honoring)
        self._outcomes[likes, failure] = outcome
        return outcome

    def _needs_fix(self, state: ClusterState, decision: Decision, failure: Unavailability) -> bool:
        pod, error = decision.pod, decision.fit_error
        if error is None or error.is_gated or is_fargate_pod(state, pod):
            return False
        # A negative priority says that a pod may wait after a failure. It still has to run while all nodes are up.
        template = state.template_of(pod)
        if template.priority < 0 and (failure.nodes or is_placeholder(template)):
            return False
        return self._name_workload(state, pod) not in self._decided and self._unblocker.is_wanted(state, pod)

    def _find_need(self, likes: Likes, failure: Unavailability) -> _Need | None:
        """Return the first pod that lacks a node despite the new nodes *likes*. Hopeless pods get a decision."""
        state, pending, _ = self._try(likes, failure)
        if state is None:
            return None
        predictor = NewNodePredictor(state, self._profile)
        for position, decision in enumerate(pending):
            assert decision.fit_error is not None
            name = self._name_workload(state, decision.pod)
            if name in self._decided:
                continue
            cause = Unschedulable.of_pod(state, decision.pod, decision.fit_error).during(failure)
            cause = cause._replace(name=name, volumes=pinning_volumes(state, decision.pod, with_new=True))
            cause = cause._replace(refusal=_find_refusal(state, predictor, decision.pod))
            first_step = propose_fix(cause, self._state, self._unblocker.model)
            if not first_step.like:
                self._decide(first_step)
                continue
            others = [item for item in pending[position:] if self._name_workload(state, item.pod) not in self._decided]
            peers = _find_peers(state, others, state.node_index[first_step.like])
            lost = " and ".join(state.nodes[row].name for row in failure.nodes)
            self._needs.append(_Need(cause, first_step, PendingPods(state, self._profile, peers, lost)))
            return self._needs[-1]
        return None

    def _decide(self, decision: Proposal) -> None:
        """Leave the workload of *decision* out of the search."""
        self._decided.add(decision.name)
        key = decision.remedy, decision.blocker, *decision.details.values()
        if key in self._decisions or len(self._decisions) < MAX_DECISIONS:
            self._decisions.setdefault(key, (decision, []))[1].append(decision.name)
        else:
            self._unlisted.append(decision.name)

    # ---- buying

    @cached_property
    def _copies(self) -> CopyMarket:
        return CopyMarket(self._state, compress(self._state.nodes, self._state.node_exists), self._profile)

    def _need_of(self, shortage: PendingPods) -> _Need:
        return next(need for need in self._needs if need.shortage is shortage)

    def _buy(self) -> bool:
        """Choose nodes again for every failure that needs them. Return False if the trials run out first."""
        market = self._copies.market
        while True:
            buyer = NodeBuyer(self, market, self._copies.costs)
            buyer.buy(market.nothing)
            buyer.economise()
            if buyer.best is not None:
                self._likes = self._copies.list_originals(buyer.best)
                return True
            assert buyer.largest is not None
            shortage = buyer.shortages[buyer.largest]
            assert shortage is not None
            cause, first_step, _ = self._need_of(shortage)
            if self.trials_left <= 0:
                self._likes = max(self._likes, self._copies.list_originals(buyer.largest), key=len)
                self._unmet = self._need_of(shortage)
                return False
            blocker = describe_blockers(cause.fit_error)
            self._decide(Proposal(Remedy.NO_NODE_HELPS, cause.name, {"node": first_step.like}, blocker=blocker))

    def find_shortage(self, counts: Counts) -> PendingPods | None:
        likes = self._copies.list_originals(counts)
        needs = (self._find_need(likes, failure) for failure in self._binding)
        return next((need.shortage for need in needs if need), None)

    def is_ruled_out(self, counts: Counts) -> bool:
        self._may_overbuy = self.trials_left <= 0  # The buyer then keeps the best mix so far.
        return self._may_overbuy

    def select_offers(self, candidates: OfferMask, shortage: PendingPods | None) -> OfferMask:
        """Return the *candidates* whose new node would take the first pod of *shortage*, preferring common shapes."""
        assert shortage is not None
        need, market = self._need_of(shortage), self._copies.market
        useful = candidates & find_accepting_offers(shortage, market.offers)
        useful &= [not need.cause.failure.takes_down(self._state, offer.node) for offer in market.offers]
        if need.first_step.remedy is Remedy.POOL_SIZE:  # Only the limit of this pool keeps its autoscaler from helping.
            pool = market.pool_names[self._state.node_index[need.first_step.like]]
            useful &= np.array(market.pool_names[market.present :]) == pool
        for offer in compress(market.offers, useful):
            self._served[offer.like].append(need)
        return self._copies.prefer_common(useful) & (self.trials_left > 0)

    def _take_planned_nodes(self) -> bool:
        """Replace the new nodes with those that ``size`` plans, if they end the same failures. Return True if so."""
        sizer = self._unblocker.sizer
        if sizer is None or self._added or not (self._likes or self._unmet):
            return False
        if any(need.first_step.remedy is Remedy.POOL_SIZE for need in self._needs):
            return False
        likes = tuple(sorted(sizer()))
        if not likes or not self._state.node_index.keys() >= set(likes):
            return False
        outcomes = (self._try(likes, failure) for failure in self._binding)
        if any(outcome.honoring for outcome in outcomes) or any(map(partial(self._find_need, likes), self._binding)):
            return False
        self._likes, self._unmet, self._may_overbuy = likes, None, False
        return True

    # ---- the proposal

    def _summarise(self, honoring: Mapping[str, Workload], left: Sequence[Unavailability]) -> Proposal | None:
        """Join the steps into one proposal: settings, nodes, then decisions. The failures *left* are not cleared."""
        proposals = [propose_honoring(honoring)] if honoring else []
        proposals += self._propose_nodes()
        for decision, names in self._decisions.values():
            is_shared = names[1:] and decision.remedy not in NODE_REPAIRS
            others = f"the same holds for {self._list_workloads(names[1:])}" if is_shared else ""
            proposals.append(replace(decision, blocker="; ".join(filter(None, [decision.blocker, others]))))
        if not proposals:
            return None
        remains, workloads = ". ".join(self._list_remainders(left)), frozenset(self._stranded - self._decided)
        proposal = replace(proposals[0], then=tuple(proposals[1:]), remains=remains, workloads=workloads)
        if all(step.remedy is Remedy.POD_LIMIT for step in proposals) and not (left or self._unmet):
            shortages = [(need.cause, len(need.shortage.pods)) for need in self._needs]
            if setting := propose_max_pods(self._state, shortages):
                proposal = replace(setting, name=proposal.name, workloads=workloads).or_else(proposal)
        if all(step.like for step in proposals) and not left and (node := self._find_node_to_uncordon()):
            uncordon = propose_uncordon(Remedy.USE_CORDONED, proposal.name, node)
            proposal = replace(uncordon, workloads=workloads).or_else(proposal)
        return proposal

    def _find_node_to_uncordon(self) -> str:
        """Return a cordoned node that would take all pods that are Pending now, or "" if there is none.

        No reserve for a failure may count on such a node.
        """
        if not self._needs or any(failure.nodes for failure in self._binding):
            return ""
        state, disruption = self._state, self._unblocker.disruption
        usable = (row for row in find_usable_nodes(state, self._needs[0].cause.template) if state.node_exists[row])
        cordoned = [row for row in sorted(usable) if state.nodes[row].unschedulable and state.nodes[row].ready]
        for row in cordoned[:MAX_UNCORDON_TRIALS]:
            if row in control_plane_roles(state, self._unblocker.model).nodes:
                continue
            opened = state.copy()
            opened.uncordon(row)
            opened.untaint(row, CORDON, "NoSchedule")
            trial = MixTrial(opened, self._profile, disruption, self._added)
            outcomes = ((trial.reschedule(failure, awaits_repair=False), failure) for failure in self._binding)
            if not any(
                self._needs_fix(after.state, item, failure) for after, failure in outcomes for item in after.pending
            ):
                return state.nodes[row].name
        return ""

    def _list_workloads(self, keys: Iterable[str]) -> str:
        deployments = map_replica_sets(self._state)
        return _list_names(dict.fromkeys(deployments.get(key, key) for key in keys))

    def _list_served(self, like: str) -> list[_Need]:
        return [need for need in self._served[like] if need.cause.name not in self._decided]

    def _propose_nodes(self) -> list[Proposal]:
        """Return a step for each kind of new node, or for each pool whose limit must allow them."""
        if self._unmet and not self._likes:
            return [self._unmet.first_step]
        steps: dict[str, Proposal] = {}
        in_pools = Counter[str]()
        for like, count in Counter(self._likes).items():
            step = self._describe_nodes(like, count)
            if pool := step.details.get("pool"):
                in_pools[pool] += count
                step = self._describe_nodes(like, in_pools[pool])
            steps[pool or like] = step
        return sorted(steps.values(), key=lambda step: step.remedy is Remedy.PLANNED_NODE)

    def _describe_nodes(self, like: str, count: int) -> Proposal:
        state, needs = self._state, self._list_served(like)
        step = None
        if needs:
            cause = needs[0].cause._replace(new_nodes=count)
            step = propose_new_nodes(cause, state, state.nodes[state.node_index[like]])
        if step is None or not step.like:  # It is for the reserves or the peak, or for pods beyond this question.
            fixes = (Shorthand.for_node(Remedy.ADD_NODE, like),)
            return Proposal(Remedy.PLANNED_NODE, "", {"node": like}, fixes, like=like, times=count)
        if step.remedy in FOR_ONE_WORKLOAD:
            return step
        names = (self._name_workload(need.shortage.state, pod) for need in needs for pod in need.shortage.pods)
        return replace(step, name=self._list_workloads(names))

    def _list_remainders(self, left: Sequence[Unavailability]) -> Iterator[str]:
        unresolved = list(self._unlisted)
        if self._unmet and self._likes:
            shortage = self._unmet.shortage
            unresolved += dict.fromkeys(self._name_workload(shortage.state, pod) for pod in shortage.pods)
        if unresolved:
            yield f"Pods of {self._list_workloads(unresolved)} still stay Pending; gxsim size counts the nodes"
        elif self._unmet:
            yield UNCHECKED
        elif left:
            yield f"{counted(len(left), 'other node failure')} may need more"
        elif self._may_overbuy and len(self._likes) > 1:
            yield MAY_OVERBUY
        causes = [need.cause for like in dict.fromkeys(self._likes) for need in self._list_served(like)]
        if any(cause.volumes for cause in causes) and self._unblocker.disruption is NodeDisruption.FAILURE:
            yield STAYS_ATTACHED
        for cause in {cause.name: cause for cause in causes}.values():
            new_node = NewNodePredictor(self._state, self._profile).predict_for_template(cause.template)
            if new_node.gets_node is GetsNode.UNKNOWN:
                yield f"It is unknown whether {new_node.autoscaler} adds such nodes by itself"
                return


def _list_names(names: Iterable[str]) -> str:
    return listed(list(names), MAX_NAMES)


def _find_refusal(state: ClusterState, predictor: NewNodePredictor, pod: int) -> PoolRefusal | None:
    """Return why the pools leave *pod* Pending. It may have lost the last node below a limit to another pod."""
    if not state.cluster.node_pools:
        return None
    own = predictor.predict(pod)
    if not own.pool:
        return own.refusal
    refusals = filter(None, (predictor.predict(other).refusal for other in state.pending_pods()))
    return next((item for item in refusals if item.pool_limits and item.pool.partition("/")[0] == own.pool), None)


def _find_peers(state: ClusterState, pending: Sequence[Decision], like: int) -> list[int]:
    """Return the first of the *pending* pods, and those that are blocked alike and may use a copy of node *like*."""
    first, *others = pending
    peers = [first.pod]
    for decision in others:
        template = state.template_of(decision.pod)
        is_alike = decision.fit_error and first.fit_error and decision.fit_error.blocking == first.fit_error.blocking
        is_free = selects_node(template, state.nodes[like]) and not pinning_volumes(state, decision.pod, with_new=True)
        if is_alike and is_free and (state.requests_of(decision.pod) <= state.allocatable[like]).all():
            peers.append(decision.pod)
    return peers

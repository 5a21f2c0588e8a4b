"""Trace an outage to the workload that a fix would change, and list the safe fixes for it."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.outage.outages import API, QUORUM, OutageSubject, RunSubjects
from gxsim.analysis.remediation.candidates import FixCandidates
from gxsim.analysis.remediation.causes import Preempted
from gxsim.analysis.remediation.fixes import TOLERATION_S, Objection, ObjectionCode, Shorthand, Shorthands
from gxsim.analysis.remediation.plan import Advice
from gxsim.analysis.remediation.propose import list_maximums
from gxsim.analysis.remediation.redundancy import adds_replica, find_redundancy_obstacle
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.safety import check_fixes, check_replaceable, list_single_pod_objections
from gxsim.analysis.remediation.second_replica import needs_confirmation
from gxsim.analysis.targets.luck import Luck
from gxsim.kube.apiserver.pod_security_enforcement import pod_security_denial
from gxsim.kube.state import NO_OWNER, pod_top_owner
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.simulation.reasons import ReasonCode
from gxsim.simulation.results.overloads import Overload

OVERLOAD = "overload"  # the kind of an OutageSubject that stays up but is overloaded


@dataclass(slots=True, eq=False)
class Problem:
    """The outage of *advice*, with the *candidates* for its failure. *pod* is one of the target's, in their run.

    With *luck*, the outage does not happen in the present placement. If it *needs_confirmation*, its workload gets no
    second replica. A fix may replace or remove the workloads *also_changed* together with its target.
    """

    advice: Advice
    candidates: FixCandidates
    pod: int = -1
    overload: Overload | None = None
    luck: Luck | None = None
    needs_confirmation: bool = False
    also_changed: tuple[ObjectTarget, ...] = ()

    @property
    def is_zonal(self) -> bool:
        return self.candidates.spread == Remedy.ZONE_SPREAD

    def routine_fixes(self) -> Iterator[Shorthands]:
        """Yield the safe fixes that avoid the outage without a judgement, best first."""
        target = self.advice.target
        if target and self.overload:
            yield from self.select_safe(_raise_maximum(self.overload, target))
        elif target and self.luck:
            yield from self.select_safe([self._guarantee(self.luck, target)])
        elif target:
            yield from self.select_safe(self.candidates.routine(self.advice.subject, target))

    def awaits_confirmation(self) -> bool:
        """Return True if only the lack of evidence stands against a second replica."""
        return self.needs_confirmation and any(
            map(adds_replica, replace(self, needs_confirmation=False).routine_fixes())
        )

    def _guarantee(self, luck: Luck, target: ObjectTarget) -> Shorthands:
        """Return the minimum and the spread rule that take the place of *luck*."""
        minimum = [Shorthand(Remedy.REPLICA, target)] if luck.hpa else []
        spread = [Shorthand(self.candidates.spread, target)] if luck.is_unspread else []
        return (*minimum, *spread)

    def faster_eviction(self) -> list[Shorthands]:
        """List the shorter toleration if it is safe, and if the outage has a target that it could meet."""
        advice = self.advice
        if self.overload or not (advice.target and advice.goal and advice.goal.limit_s > TOLERATION_S):
            return []
        if self.luck and self.luck.hpa:  # its pods are known to work side by side, so the minimum is the fix
            return []
        return list(self.select_safe(self.candidates.faster_eviction(advice.subject, advice.target)))

    def check_eviction(self) -> Objection | None:
        """Return why faster eviction does not meet the target of the outage, if it has one."""
        advice, run = self.advice, self.candidates.run
        if self.overload or self.luck or not (advice.target and advice.goal):
            return None
        for fixes in self.candidates.faster_eviction(advice.subject, advice.target):
            if fixes in advice.rejected:
                return Objection(ObjectionCode.EVICTION_FAILS, str(advice.rejected[fixes]))
            return check_fixes(run.state, run.health.model, fixes, self.pod)
        return None

    def all_fixes(self) -> Iterator[Shorthands]:
        """Yield all safe fixes, best first, including those that need judgement or only shorten the outage."""
        target = self.advice.target
        if target is None:
            yield from self.candidates.for_control_plane()
        elif self.luck:
            yield from self.routine_fixes()
        elif not self.overload:
            obstacle = self.find_obstacle()
            has_other_members = obstacle is not None and obstacle.code is ObjectionCode.ONE_MEMBER
            for fixes in self.select_safe(self.candidates.for_workload(self.advice.subject, target)):
                adds_member = any(fix.kind in (Remedy.REPLICA, Remedy.STANDBY) for fix in fixes)
                if not (adds_member and has_other_members):
                    yield fixes

    def find_obstacle(self) -> Objection | None:
        """Return the first of ``list_obstacles``."""
        return next(iter(self.list_obstacles()), None)

    def list_obstacles(self) -> list[Objection]:
        """Return the reasons why the workload cannot simply be made redundant."""
        subject, target, candidates = self.advice.subject, self.advice.target, self.candidates
        if target is None:
            return [Objection(ObjectionCode.FEW_SERVERS)]
        if self.overload and not self.overload.cause.resource.is_cpu:
            return [Objection(ObjectionCode.OVERLOADED, self.overload.cause.resource.noun)]
        if self.overload:
            return [Objection(ObjectionCode.SHORT_OF_CPU, self.overload.cause.bottleneck.value)]
        state, model, workload = candidates.run.state, candidates.run.health.model, candidates.workloads[target]
        if self.luck:
            return list(filter(None, [check_fixes(state, model, self._guarantee(self.luck, target), self.pod)]))
        if candidates.has_standby(subject):
            return [Objection(ObjectionCode.FAILS_OVER)]
        if cause := candidates.find_displacement(subject, target):
            return [Objection(ObjectionCode.PREEMPTED if isinstance(cause, Preempted) else ObjectionCode.OUT_OF_MEMORY)]
        if candidates.selects_primary(subject, workload):
            return [Objection(ObjectionCode.ONE_PRIMARY)]
        obstacles = []
        if workload.replicas < 2:
            obstacles += list_single_pod_objections(state, model, self.pod, is_quorum=subject.kind == QUORUM)
        elif hazard := check_fixes(state, model, [Shorthand(candidates.spread, target)], self.pod):
            is_spread = hazard.code is ObjectionCode.ALREADY_SET
            obstacles.append(self._explain_failed_spread(hazard, workload.replicas) if is_spread else hazard)
        obstacle = find_redundancy_obstacle(candidates.describe_loss(subject), workload, state, model)
        if obstacle and obstacle not in obstacles:
            obstacles.append(obstacle)
        if candidates.is_pinned(workload.template):
            obstacles.append(Objection(ObjectionCode.PINNED))
        if not obstacles and self.awaits_confirmation():
            obstacles.append(Objection(ObjectionCode.UNCONFIRMED))
        return obstacles

    def _explain_failed_spread(self, existing: Objection, replicas: int) -> Objection:
        """Say what is left to change if failed nodes take down a workload despite its *existing* spread rule."""
        subject = self.advice.subject
        nodes = self.candidates.run.nodes_before(subject).values()
        remaining = sum(node not in self.candidates.failed for node in nodes)
        if subject.kind == QUORUM and max(replicas, len(nodes)) / 2 < remaining < len(nodes):
            return Objection(ObjectionCode.NEEDS_OVER_MAJORITY)
        if len(nodes) - remaining > 1:
            return Objection(ObjectionCode.FAIL_TOGETHER, existing.object)
        return existing

    def select_safe(self, proposals: Iterable[Shorthands]) -> Iterator[Shorthands]:
        """Yield those of *proposals* that are safe for the workload, and add no unconfirmed replica."""
        run = self.candidates.run
        for fixes in proposals:
            is_unconfirmed = self.needs_confirmation and adds_replica(fixes)
            if fixes and not is_unconfirmed and not check_fixes(run.state, run.health.model, fixes, self.pod):
                yield fixes


def apply_evidence(problems: Sequence[Problem]) -> None:
    """Withhold a second replica from each workload that has a recovery target, but no evidence that it can run twice.

    A StatefulSet's second pod is a standby, which is a decision anyway. A workload that the user has confirmed gets
    its replica even if it meets its target.
    """
    targeted = {problem.advice.target for problem in problems if problem.advice.goal}
    for problem in problems:
        advice, cluster = problem.advice, problem.candidates.run.state.cluster
        if advice.target is None or advice.target.kind == "StatefulSet":
            continue
        workload = problem.candidates.workloads[advice.target]
        problem.needs_confirmation = advice.target in targeted and needs_confirmation(cluster, workload)
        is_wanted = workload.key in cluster.confirmed_replicas and workload.replicas < 2
        if is_wanted and advice.is_left_alone and not problem.is_zonal:
            advice.obstacle = None


def diagnose(advice: Advice, candidates: FixCandidates, dependency: str = "") -> Problem:
    """Store in *advice* the workload to fix, or why there is none, such as that only a *dependency* is down."""
    run, subject, problem = candidates.run, advice.subject, Problem(advice, candidates)
    if subject == API:
        if any(run.timeline.at("node_down", event.time_s).all() for event in run.timeline.fault_events):
            advice.obstacle = Objection(ObjectionCode.ALL_NODES_DOWN)
    elif dependency:
        advice.obstacle = Objection(ObjectionCode.DEPENDENT, dependency)
    elif pods := _pods_by_workload(candidates, subject):
        advice.target, problem.pod = next(iter(pods.items()))
        workload = candidates.workloads[advice.target]
        if denial := pod_security_denial(run.state.cluster, workload.template, workload.full_key):
            advice.obstacle = Objection(ObjectionCode.POD_SECURITY, denial.rule_name)
    else:
        advice.obstacle = _explain_missing_workload(run, subject)
    return problem


def _raise_maximum(overload: Overload, target: ObjectTarget) -> Iterator[Shorthands]:
    """Yield higher values of ``maxReplicas`` if the present one prolongs *overload*."""
    for blocker in overload.blockers:
        if blocker.code is ReasonCode.HPA_AT_MAXIMUM:
            sizes = list_maximums(blocker.details["replicas"], overload.peak_saturation)
            yield from ((Shorthand(Remedy.MAX_REPLICAS, target, size=size),) for size in sizes)


def _pods_by_workload(candidates: FixCandidates, subject: OutageSubject) -> dict[ObjectTarget, int]:
    """Map each replicated workload behind *subject* to the row of one of its pods."""
    state, pods = candidates.run.state, dict[ObjectTarget, int]()
    for pod in candidates.run.nodes_before(subject):
        if (row := pod_top_owner(state, pod)) != NO_OWNER:
            owner = state.owners[row]
            pods.setdefault(ObjectTarget(kind=owner.kind_in_cluster, name=owner.name, namespace=owner.namespace), pod)
    return {target: pod for target, pod in pods.items() if target in candidates.workloads}


def _explain_missing_workload(run: RunSubjects, subject: OutageSubject) -> Objection:
    """Explain why *subject* has no replicated workload that a fix could change."""
    state, pods = run.state, [*run.nodes_before(subject), *run.pods[subject]]
    if not pods:
        is_etcd = any(group.control_plane and group.name == subject.name for group in run.health.model.consensus_groups)
        return Objection(ObjectionCode.FEW_SERVERS if is_etcd else ObjectionCode.NO_PODS)
    row = pod_top_owner(state, pods[0])
    workload = None if row == NO_OWNER else state.owners[row].workload
    return check_replaceable(state, pods[0], workload) or Objection(ObjectionCode.NO_WORKLOAD)

"""Turn what the planner found into a Plan: labels, caveats, patches and decisions."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.advice.plan_nodes import find_nodes_for_failures
from gxsim.analysis.advice.problems import Problem
from gxsim.analysis.advice.scopes import OneRun, Scope
from gxsim.analysis.advice.trial import Trial
from gxsim.analysis.outage.outages import QUORUM, RunSubjects
from gxsim.analysis.remediation.changes import ValueChange, list_changes
from gxsim.analysis.remediation.control_plane import ControlPlaneLayout, plan_control_plane
from gxsim.analysis.remediation.decisions import Grounds, find_grounds
from gxsim.analysis.remediation.fixes import (
    CONTROL_PLANE_FIXES,
    KINDS_WITHOUT_ROLLOUT,
    TEMPLATE_FIXES,
    TOLERATION_S,
    TOPOLOGY_KEYS,
    Objection,
    ObjectionCode,
    Shorthand,
    Shorthands,
    ambiguous_workloads,
    format_options,
    group_by_workload,
    replicated_workloads,
)
from gxsim.analysis.remediation.patches import build_patches, has_unsafe_surge
from gxsim.analysis.remediation.plan import (
    Advice,
    Decision,
    FixCell,
    PatchPlan,
    RemainingErrors,
    Verification,
    WorkloadFixes,
)
from gxsim.analysis.remediation.propose import THIRD_SITE, lacks_third_zone
from gxsim.analysis.remediation.redundancy import adds_replica
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.replica_trials import WantedReplicas, find_scaled_owner
from gxsim.analysis.remediation.safety import list_conditions
from gxsim.analysis.remediation.second_replica import (
    CONFIRM_HINT,
    STANDBY_CONDITION,
    STATELESS_CONDITION,
    is_assumed_stateless,
    list_software_objections,
)
from gxsim.analysis.remediation.unblock import FIRST_STEP, Unblocker, WorkloadUnblocker, drop_quota
from gxsim.analysis.runs.failures import FailureKind
from gxsim.analysis.targets.importance import Importance
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.kubelet.start_evidence import is_unprobed
from gxsim.kube.state import pod_workload_key
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget, node_location
from gxsim.loader.write_back.origins import Origins
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.origin import OwningRelease
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.util.units import counted, listed

WITHOUT_PATCH = (Remedy.MOVE_VOLUME, *CONTROL_PLANE_FIXES)
LABELS = {  # the values of the column ``change``, by which programs select rows
    Remedy.REPLICA: "a second replica",
    Remedy.SPREAD: "spread over nodes",
    Remedy.ZONE_SPREAD: "spread over zones",
    Remedy.MAX_REPLICAS: "maxReplicas of {size}",
    Remedy.STANDBY: "a standby with a volume of its own",
    Remedy.ANY_NODE: "a selector that allows other nodes",
    Remedy.TOLERATE_TAINT: "a toleration of the taint {argument}",
    Remedy.UNCORDON: "no cordon on {name}",
    Remedy.ADD_NODE: "one more node like {name}",
    Remedy.PDB: "a PodDisruptionBudget",
    Remedy.FASTER_EVICTION: f"a toleration of {TOLERATION_S}s",
    Remedy.MOVE_VOLUME: "the volume of {name} on {argument}",
    Remedy.NODE_UP: "{name} repaired",
}
TOLERATION_CAVEAT = "a shorter toleration does not help in a drain, and evicts pods sooner in a network partition"
CAVEATS = {
    Remedy.ANY_NODE: "check that its pods do not depend on the nodes selected now",
    Remedy.TOLERATE_TAINT: "check that its pods may use the tainted nodes",
    Remedy.UNCORDON: "check that the reason for the cordon is gone",
    Remedy.MOVE_VOLUME: "copy its data there first",
    Remedy.FASTER_EVICTION: TOLERATION_CAVEAT,
}


class FixDescriber:
    """Describe fixes on top of the *base* trial."""

    def __init__(self, base: Trial):
        self.base, self.cluster = base, base.case.cluster
        self.workloads = replicated_workloads(self.cluster)

    @cached_property
    def shared_names(self) -> frozenset[str]:
        """The names of workloads and Services that occur in several namespaces."""
        objects = {(obj.namespace, obj.name) for obj in (*self.cluster.services, *self.cluster.workloads)}
        return frozenset(name for name, count in Counter(name for _, name in objects).items() if count > 1)

    @cached_property
    def _ambiguous(self) -> frozenset[str]:
        return ambiguous_workloads(self.cluster, (workload.key for workload in self.cluster.workloads))

    @cached_property
    def _origins(self) -> Origins:
        return Origins(self.base.case)

    def _find_release(self, target: ObjectTarget) -> OwningRelease | None:
        return self._origins.find_release(ObjectRef(target.kind, target.namespace, target.name))

    def is_standby(self, fix: Shorthand) -> bool:
        """Return True if *fix* adds a pod that is useless until the application replicates data to it."""
        if fix.kind == Remedy.REPLICA and (workload := self.workloads[fix.target]).kind == "StatefulSet":
            return bool(workload.claim_templates or any(list_software_objections(self.cluster, workload)))
        return fix.kind == Remedy.STANDBY

    def has_patches(self, fixes: Shorthands) -> bool:
        """Return True if patches and node operations are all that *fixes* take.

        A standby has no patch: until replication is configured, its Service would send clients to an empty database.
        """
        return not any(fix.kind in WITHOUT_PATCH or self.is_standby(fix) for fix in fixes)

    def describe(self, problem: Problem, trial: Trial, scope: Scope) -> None:
        """Fill in the words of the advice for *problem*, whose fixes *scope* has simulated in *trial* if at all."""
        advice = problem.advice
        advice.awaits_confirmation = problem.awaits_confirmation()
        shown = tuple(fix._replace(kind=Remedy.STANDBY) if self.is_standby(fix) else fix for fix in advice.fixes)
        labels, changes = tuple(map(self._label, advice.fixes)), self._list_changes(advice.target, shown)
        grounds = self._find_grounds(problem) if any(fix.kind == Remedy.STANDBY for fix in shown) else None
        errors = find_remaining_errors(problem)
        advice.change = FixCell(shown, labels, self.shared_names, changes, grounds, remaining_errors=errors)
        nodes = (fix for fix in trial.fixes[len(self.base.fixes) :] if fix.kind == Remedy.ADD_NODE)
        advice.options = format_options(dict.fromkeys((*nodes, *advice.fixes)), self._ambiguous) if advice.fixes else ""
        advice.tried = "; ".join(f"{self.phrase(fixes)} ({objection})" for fixes, objection in advice.rejected.items())
        after = scope.simulate(trial) if advice.is_tried and advice.fixes and isinstance(scope, OneRun) else None
        if advice.is_tried and advice.target:
            advice.caveats = tuple(self._workload_caveats(problem, advice.target, after))
            advice.caveats += tuple(self._list_further_steps(problem, trial, after)) if after and not grounds else ()
        elif advice.is_tried:
            advice.caveats = tuple(self._control_plane_caveats(problem, trial))

    def _list_changes(self, target: ObjectTarget | None, fixes: Shorthands) -> tuple[ValueChange, ...]:
        return list_changes(self.cluster, self.workloads[target], fixes) if target in self.workloads else ()

    def phrase(self, fixes: Shorthands) -> str:
        """Join the labels of *fixes*."""
        return " and ".join(map(self._label, fixes))

    def build_plan(
        self,
        problems: Sequence[Problem],
        trial: Trial,
        verify: Callable[[Case], Verification],
        get_importance: Callable[[], Importance],
    ) -> PatchPlan:
        """Return the plan that *trial* consists of, without its decisions."""
        for problem in problems:
            advice = problem.advice
            advice.change = replace(advice.change, shared_names=self.shared_names)
        fixes = trial.fixes[len(self.base.fixes) :]
        helped: dict[ObjectTarget | None, list[Advice]] = {}
        for advice in (problem.advice for problem in problems if problem.advice.fixes):
            helped.setdefault(advice.target, []).append(advice)
        applied, steps = group_by_workload(self.base.fixes), []
        for target, own_fixes in group_by_workload(fixes).items():
            outages = tuple(helped.get(target, ()))
            steps.append(self._build_step(target, applied.get(target, []), tuple(own_fixes), outages))
        known = self.base.start.state.node_index
        return PatchPlan(
            case=self.base.start.case,
            advice=tuple(problem.advice for problem in problems),
            steps=tuple(steps),
            new_nodes=tuple(node for node in trial.start.state.nodes if node.name not in known),
            fixes=fixes,
            get_importance=get_importance,
            verify=verify,
        )

    def _build_step(
        self, target: ObjectTarget, applied: Sequence[Shorthand], fixes: Shorthands, outages: tuple[Advice, ...]
    ) -> WorkloadFixes:
        """Build the step for *fixes*. Its patches include the *applied* fixes, on top of which it was simulated."""
        together = tuple(dict.fromkeys((*applied, *fixes)))
        caveats = dict.fromkeys(text for advice in outages for text in advice.caveats)
        nodes = dict.fromkeys(fix for advice in outages for fix in advice.fixes if fix.target.kind == "Node")
        notes = (f"Fix: {self.phrase((*nodes, *together))}", *(f"Note: {text}" for text in caveats))
        if release := self._find_release(target):
            notes += (f"Preview only: {release.label} manages this object, and would undo or reject this patch.",)
        patches = build_patches(self.cluster, self.workloads[target], together) if self.has_patches(together) else []
        annotated = tuple(replace(patch, notes=notes) for patch in patches)
        return WorkloadFixes(target, fixes, annotated, outages, self._list_changes(target, fixes))

    def list_decisions(self, problems: Sequence[Problem], plan: PatchPlan) -> tuple[Decision, ...]:
        """Group by workload the root causes that *plan* leaves and that users notice, each with its grounds."""
        helped = {advice for step in plan.steps for advice in step.outages}
        with_setting = {
            key
            for setting in plan.settings
            for key in (*setting.fix.subjects, *(item.key for item in setting.known.workloads))
        }
        groups: dict[tuple[str, str], list[Problem]] = {}
        for problem in problems:
            advice = problem.advice
            is_dependent = advice.obstacle is not None and advice.obstacle.code is ObjectionCode.DEPENDENT
            is_ended = advice in helped or (advice.is_met_by(advice.after_s) and set(advice.fixes) <= set(plan.fixes))
            is_ended |= _identify_workload(problem)[1] in with_setting or advice.subject.name in with_setting
            is_over_budget = not (advice.is_tried or advice.obstacle)
            if not (is_dependent or is_ended or is_over_budget or advice.is_left_alone):
                groups.setdefault(_identify_workload(problem), []).append(problem)
        decisions = []
        for (_, name), group in groups.items():
            grounds = self._find_grounds(min(group, key=lambda problem: problem.is_zonal))
            decisions.append(Decision(name, grounds, tuple(problem.advice for problem in group)))
            for advice in (problem.advice for problem in group if not problem.advice.fixes):
                advice.change = replace(advice.change, grounds=grounds if grounds.objections else None)
        return tuple(decisions)

    def _find_grounds(self, problem: Problem) -> Grounds:
        """Return why no patch ends *problem*."""
        advice = problem.advice
        objections = [advice.obstacle] if advice.obstacle else []
        if advice.target or not objections:
            objections += problem.list_obstacles()
        if objections == [Objection(ObjectionCode.FEW_SERVERS)]:
            is_small = len(ControlPlaneLayout.from_start(self.base.start).names) < 3
            if problem.is_zonal and lacks_third_zone(self.base.start.state):
                return Grounds(tuple(objections), f"add {THIRD_SITE}, and run one control-plane node in each")
            return Grounds(tuple(objections), "run 3 control-plane nodes" if is_small else "")
        has_peers = advice.subject.kind == QUORUM and len(problem.candidates.run.nodes_before(advice.subject)) > 1
        if has_peers and any(objection.code is ObjectionCode.LOCAL_DATA for objection in objections):
            objections = [Objection(ObjectionCode.VOLUMES_TOGETHER)]  # its members replicate already
        if not objections and (grounds := self._find_quota_grounds(advice)):
            return grounds
        if not objections and advice.rejected:
            fixes, objection = next(iter(advice.rejected.items()))
            return Grounds((objection,), tried=self.phrase(fixes))
        objections += filter(None, [problem.check_eviction()])
        workload = self.workloads.get(advice.target) if advice.target else None
        if workload is None and (owners := problem.candidates.run.workloads(advice.subject)):
            workload = next((other for other in self.cluster.workloads if other.full_key == owners[0]), None)
        return find_grounds(self.base.start.state, workload, objections)

    def _find_quota_grounds(self, advice: Advice) -> Grounds | None:
        """Return the grounds of a second replica that a quota rejected, with the nodes that it needs as well."""
        quotas = [objection for objection in advice.rejected.values() if objection.code is ObjectionCode.QUOTA_FULL]
        if not (quotas and advice.target):
            return None
        grounds = find_grounds(self.base.start.state, self.workloads[advice.target], quotas[:1])
        row = find_scaled_owner(self.base.start.state, advice.target.key)
        if row is None or not grounds.remedy or any(fix.kind is Remedy.ADD_NODE for fix in advice.fixes):
            return grounds
        wanted = WantedReplicas(row, 2, TOPOLOGY_KEYS[Remedy.SPREAD])
        further = drop_quota(self._unblocker.propose_for_replicas(wanted))
        if self._unblocker.has_skipped(wanted):
            return grounds._replace(remedy=f"{grounds.remedy}. {FIRST_STEP}")
        return grounds._replace(remedy=f"{grounds.remedy}. {further}") if further else grounds

    @cached_property
    def _unblocker(self) -> WorkloadUnblocker:
        case = self.base.case
        return WorkloadUnblocker(Unblocker(self.base.start.state, case.model, case.profile))

    def _list_further_steps(self, problem: Problem, trial: Trial, after: RunSubjects) -> Iterator[str]:
        """Yield what the harm that is left in the run *after* still needs: a quota for a replica, or a node for one."""
        advice, state = problem.advice, after.state
        assert advice.target is not None
        if not adds_replica(advice.fixes):
            grounds = self._find_quota_grounds(advice) if advice.after_s else None
            if grounds and grounds.remedy:
                yield f"to end the outage: {grounds.remedy}"
            return
        pending = {pod_workload_key(state, pod) for pod in state.pending_pods()}
        if advice.target.key in pending:
            failure = problem.candidates.find_failure(trial.start.state)
            counts = Counter(find_nodes_for_failures(trial, [failure], left_out=pending - {advice.target.key}))
            nodes = [f"{counted(count, 'more node')} like {like}" for like, count in counts.items()]
            yield "one of its pods then stays Pending" + (f", unless you add {listed(nodes)}" if nodes else "")

    def _label(self, fix: Shorthand) -> str:
        """Return the short phrase for *fix* that appears in reports, such as "a second replica"."""
        if fix.kind in CONTROL_PLANE_FIXES:
            old = ControlPlaneLayout.from_start(self.base.start)
            new = plan_control_plane(self.base.start, fix.size, may_move=fix.kind == Remedy.ZONAL_CONTROL_PLANE) or old
            added, removed = sorted({*new.names} - {*old.names}), sorted({*old.names} - {*new.names})
            label = f"{fix.size} control-plane nodes{' with etcd' if new.etcd else ''}"
            if removed:
                return f"{label}, on {listed(added, 4)} in place of {listed(removed, 4)}"
            return f"{label}, also on {listed(added, 4)}" if added else label
        if fix.kind == Remedy.REPLICA and self.is_standby(fix):
            return "a standby"
        return LABELS[fix.kind].format(name=fix.target.name, argument=fix.argument, size=fix.size)

    def _workload_caveats(self, problem: Problem, target: ObjectTarget, after: RunSubjects | None) -> Iterator[str]:
        """Yield the preconditions and side effects of the fix for *target*. *after* is its run, if it has just one."""
        advice, candidates, workload = problem.advice, problem.candidates, self.workloads[target]
        state, subject, kinds = candidates.run.state, advice.subject, {fix.kind for fix in advice.fixes}
        if problem.overload:
            return
        yield from list_conditions(self.cluster, workload, advice.fixes)
        yield from (text for kind, text in CAVEATS.items() if kind in kinds)
        if any(map(self.is_standby, advice.fixes)):
            yield STANDBY_CONDITION
        elif (
            Remedy.REPLICA in kinds
            and not (problem.luck or advice.goal)
            and is_assumed_stateless(self.cluster, workload)
        ):
            yield STATELESS_CONDITION
        if advice.awaits_confirmation and Remedy.FASTER_EVICTION in kinds:
            yield CONFIRM_HINT
        is_patch = any(fix.target == target for fix in advice.fixes) and self.has_patches(advice.fixes)
        if after and is_patch and (release := self._find_release(target)):
            yield f"set it in {release.label}, not with kubectl"
        if kinds & {Remedy.FASTER_EVICTION, *TEMPLATE_FIXES}:
            if workload.kind in KINDS_WITHOUT_ROLLOUT:
                yield f"delete its pods one by one, because a {workload.kind} does not roll out a new template"
            if has_unsafe_surge(workload):
                yield "roll it out with strategy Recreate, so that its volume keeps a single writer"
        if Remedy.MOVE_VOLUME in kinds and len(candidates.run.nodes_before(subject)) == 1:
            yield f"this only moves the risk: it then goes down with {advice.fixes[-1].argument}"
        if after and subject in after.by_subject and not after.by_subject[subject].is_direct:
            cause = after.find_root_causes(list(after.by_subject)).get(subject)
            yield f"it also needs a fix for {cause.name if cause else 'a dependency'}"
        if broken := candidates.broken_pods(subject, target):
            names = [f"{state.pod_names[pod]} on {state.nodes[node].name}" for pod, node in broken.items()]
            yield f"first repair {listed(names, 2)} (not Ready before the failure)"

    def _control_plane_caveats(self, problem: Problem, trial: Trial) -> Iterator[str]:
        """Yield the preconditions and side effects of a larger control plane, or why none helps."""
        advice, before, old = problem.advice, problem.candidates.run, ControlPlaneLayout.from_start(self.base.start)
        if not advice.fixes:
            if down := [node.name for node in before.state.nodes if node.name in old.names and not node.ready]:
                yield f"first repair {listed(down, 2)} (not Ready before the failure)"
            if not any(problem.all_fixes()):
                yield "add nodes that are eligible for a larger control plane"
            return
        start = trial.start
        if problem.is_zonal:
            zones = Counter(node_location(node, "Zone") for node in start.state.nodes if node.name in start.etcd_nodes)
            for zone, count in zones.items():
                if zone and 2 * count >= len(start.etcd_nodes) + start.external_etcd_members:
                    yield f"this only moves the risk: it then goes down with zone {zone}"
        if len(old.api) == 1:
            yield "kubelets and clients must reach all API servers, for example through a load balancer"
        yield "the CPU and memory of the new control-plane components are not counted"


def find_remaining_errors(problem: Problem) -> RemainingErrors:
    """Return the errors that no replica or spread rule prevents in the failure of *problem*."""
    advice, run = problem.advice, problem.candidates.run
    if advice.subject.kind != SERVICE:
        return RemainingErrors.NONE
    is_node_failure = advice.failure.kind in (FailureKind.NODE, FailureKind.ZONE)
    is_upgrade = problem.candidates.is_upgrade  # it stops only nodes that are drained
    if is_node_failure or (run.faulted_nodes(FaultEffect.STOPS_NODES, FaultEffect.CUTS_OFF) and not is_upgrade):
        return RemainingErrors.DEAD_ENDPOINTS
    workload, model = problem.candidates.workloads.get(advice.target) if advice.target else None, run.health.model
    if workload and is_unprobed(PodLifecycles(model.kubelet, model.pod_timings), workload.template):
        return RemainingErrors.UNPROBED_START
    return RemainingErrors.NONE


def _identify_workload(problem: Problem) -> tuple[str, str]:
    """Return the kind and the name under which *problem* is decided. Workloads of two kinds may share a name."""
    advice = problem.advice
    if advice.target:
        return advice.target.kind, advice.target.key
    workloads = problem.candidates.run.workloads(advice.subject)
    return workloads[0][0] if workloads else "", advice.subject.name

"""Report what is broken now: outages, NotReady nodes and pods that do not run."""

from collections import defaultdict
from collections.abc import Container, Hashable, Iterator, Sequence
from dataclasses import astuple, dataclass, field, replace
from functools import cached_property

import numpy as np

from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.analysis.base.state.unready_pods import explain_unready
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.outcomes import pending_reason
from gxsim.analysis.fit.placement.admission_denials import describe_quota_fix, describe_required_resources
from gxsim.analysis.fit.placement.job_fit import describe_job_fit, describe_job_fix
from gxsim.analysis.fit.placement.new_node import NewNodePrediction, NewNodePredictor
from gxsim.analysis.fit.placement.restarts import workload_key
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.effect_remedies import propose_scale_up
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.rollout_settings import offer_strategy, propose_for_multi_attach
from gxsim.analysis.fixes.remediation.unready_pods import (
    propose_for_broken_components,
    propose_for_unready,
    propose_reading_events,
)
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.inputs.input_summary import find_split_groups
from gxsim.commands.changes.check.rules.single_point_rules import describe_impact, name_hosts
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.base.next_pod import UNLESS_NODE_LOCAL, is_multi_attach_assumed, needs_surge
from gxsim.commands.changes.review.findings import (
    ERROR,
    NO_ENDPOINT,
    NOT_READY,
    WARNING,
    Finding,
    Key,
    qualified_name,
)
from gxsim.kube.apiserver.pod_references import find_absent_references, missing_configuration
from gxsim.kube.controllers.admission.node_name import NO_SELECTED_NODE, has_delayed_claim
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, PENDING, READY, ClusterState, pod_top_owner, pod_top_owners, top_owner
from gxsim.kube.state.columns import NOT_CREATED
from gxsim.kube.state.records import SCHEDULER
from gxsim.loader.apply.settling import is_lingering
from gxsim.loader.source_locations import ObjectField
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.denial import POD_SECURITY, QUOTA_UNSPECIFIED
from gxsim.model.k8s.never_ready import lacks_probe_port
from gxsim.model.k8s.node_names import with_node_noun
from gxsim.model.k8s.node_pool import RefusalCause
from gxsim.model.k8s.pod import BACK_OFF, CONFIG_ERROR, PULL_ERRORS, STARTING, Pod, PodTemplate
from gxsim.simulation.bootstrap.snapshot import is_crash_looping
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.outages import Outage, OutageKind
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, is_scaled_to_zero
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.simulation.reasons.pools import NO_POOL_FITS, refusal_reason, refusal_remedy
from gxsim.util.sentences import Sentence, kubectl_command
from gxsim.util.units import counted, human_duration

NODE_NOT_READY, NO_QUORUM = "node-not-ready", "no-quorum"
OOM_CODES = (ReasonCode.KILLED_AT_LIMIT, ReasonCode.KILLED_WITHOUT_LIMIT)
WAITS_FOR_SURGE = "Its rollout is stalled, because a new pod must start before an old one stops."
RELEASE_STUCK_POD = "Check the finalizers of the Terminating pod, and whether its kubelet can unmount its volumes"


@dataclass(frozen=True, slots=True, kw_only=True)
class _Problem:
    """The cause of unready pods in a workload. Without a *severity*, only a resulting outage is reported.

    *new_node* says what the node pools do about Pending pods. *fix* replaces the default fix. The *explanation*
    gives the cause in a sentence, where *why* is only its symptom. It may name one of the pods.
    """

    status: str
    why: str
    severity: str | None = ERROR
    is_transient: bool = False
    root_cause: Hashable = None
    new_node: str = ""
    fix: Proposal | str = field(default="", compare=False)
    doubt: str = ""  # a clause that qualifies the headline
    explanation: str = field(default="", compare=False)

    @property
    def full_why(self) -> str:
        return "; ".join(filter(None, (self.why, self.new_node)))


def health_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report current outages, and the nodes and workloads that cause them or are degraded."""
    problems = _find_problems(inspection)
    yield from _outage_findings(inspection, problems)
    yield from _node_findings(inspection)
    yield from _job_findings(inspection, problems)
    for workload, counts in problems.items():
        for problem, pods in counts.items():
            if problem.severity:
                subject = counted(pods, "pod") if pods else "new pods"
                finding = Finding.on_workload(
                    workload,
                    NOT_READY,
                    problem.severity,
                    f"{subject} {problem.status}{problem.doubt}",
                    problem=f"{subject} {problem.status} ({problem.new_node or problem.why})",
                    why=problem.full_why,
                    explanation=problem.explanation,
                    fix=problem.fix,
                    weight=pods,
                    effect=Verdict.DEGRADED,
                    root_cause=problem.root_cause or workload,
                )
                yield inspection.with_location(finding, [ObjectField(workload)])


def _job_findings(inspection: Inspection, reported: Container[Key]) -> Iterator[Finding]:
    """Warn of Jobs that are about to start and whose pods do not all fit, unless they are *reported* already."""
    if not inspection.cluster.nodes:
        return
    for fit in inspection.side.placed.find_oversized_jobs(with_suspended=False):
        key = fit.job.full_key
        has_own_rule = fit.is_rejected and key in inspection.future_jobs  # the rules on admission and quotas
        if key not in reported and not has_own_rule:
            text, fix = describe_job_fit(fit), describe_job_fix(fit)
            finding = Finding.on_workload(key, NOT_READY, WARNING, text, why=fit.why, fix=fix, root_cause=key)
            yield inspection.with_location(finding, [ObjectField(key)])


def _failed_nodes(state: ClusterState) -> list[int]:
    return np.flatnonzero(state.node_exists & (state.node_ready != READY)).tolist()


def _node_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report nodes that are not Ready. One without workload pods may be joining or leaving, and is a warning."""
    state = inspection.state
    for node in _failed_nodes(state):
        key = "Node", "", state.nodes[node].name
        pods = np.flatnonzero(state.pod_exists & (state.pod_node == node) & (state.pod_active | state.pod_terminating))
        severity = WARNING if all(belongs_to_node(state, pod) for pod in pods.tolist()) else ERROR
        text = f"NotReady, with {counted(len(pods), 'pod')}"
        finding = Finding.on(key, NODE_NOT_READY, severity, text, effect=Verdict.DEGRADED, root_cause=key)
        yield inspection.with_location(finding, [ObjectField(key)])


def _outage_findings(inspection: Inspection, problems: dict[Key, dict[_Problem, int]]) -> Iterator[Finding]:
    """Report each Service or quorum that is the root cause of an outage, with the objects that depend on it."""
    if not inspection.cluster.nodes:
        return
    health = inspection.sweep.baseline
    outages = inspection.current_outages
    down = {outage.vertex for outage in outages}
    split_by_policy = {group.source for group in find_split_groups(health) if group.fails}
    for outage in outages:
        is_reported = outage.kind in (OutageKind.SERVICE, OutageKind.QUORUM) and outage.vertex not in split_by_policy
        if outage.is_direct and is_reported:
            dependents = [above for above in health.graph.with_dependents([outage.vertex]) if above in down]
            dependents = [vertex for vertex in dependents if vertex != outage.vertex]
            yield from _explain_outage(inspection, outage, dependents, problems)


def _explain_outage(
    inspection: Inspection, outage: Outage, dependents: Sequence[Vertex], problems: dict[Key, dict[_Problem, int]]
) -> Iterator[Finding]:
    """Yield the finding on *outage*, unless the selector rules explain it or the input does not show the pods.

    *dependents* are the objects that are down because of it. *problems* holds the pod problems of each workload, from
    which the root cause is chosen.
    """
    health, state, vertex = inspection.sweep.baseline, inspection.state, outage.vertex
    members = (workload_key(health.timeline.state, pod) for pod in health.intrinsic.pods(vertex))
    workloads: list[Key] = list(dict.fromkeys((*members, *health.graph.backends.get(vertex, ()))))
    causes = [(workload, problem) for workload in workloads for problem in problems.get(workload, ())]
    why: Reason | str
    fix: Proposal | str = ""
    explanation = doubt = ""
    if causes:
        workload, problem = min(causes, key=lambda cause: cause[1].is_transient)
        why, root_cause, is_error = problem.full_why, problem.root_cause or workload, not problem.is_transient
        explanation, fix, doubt = problem.explanation, problem.fix, problem.doubt
    elif workloads and all(is_scaled_to_zero(state, health.graph, Vertex(*workload)) for workload in workloads):
        why, root_cause = f"{qualified_name(workloads[0])} is scaled to zero", workloads[0]
        is_error, fix = bool(dependents), propose_scale_up(ObjectRef(*workloads[0]))
        if outage.kind is OutageKind.SERVICE:
            is_error = inspection.service_statuses.get(vertex.key) is ServiceStatus.DOWN
            if not is_error:
                yield _switched_off_finding(inspection, vertex, workloads)
                return
    elif outage.kind is OutageKind.QUORUM and not workloads and _failed_nodes(state):
        why, root_cause, is_error = "member nodes are NotReady", None, True
    elif vertex in health.external_states and (external := RootCauseFinder(health).external_cause(vertex)):
        why, root_cause, is_error = external.reason, None, True
        fix = f"Run the pods of {vertex.key} on nodes that may announce its address"
    else:
        return
    rule, text = NO_ENDPOINT, "Service is down"
    summary = f"Service {vertex.key} is down"
    if outage.kind is OutageKind.QUORUM:
        votes = health.intrinsic.votes(vertex)
        rule, text = NO_QUORUM, f"quorum lost, {votes.up[0]} of {votes.members} members up"
        summary = f"{vertex.key} has lost quorum"
    brief, lack = text, "Too few members are up" if outage.kind is OutageKind.QUORUM else "It has no ready endpoint"
    if workloads and not fix:
        fix = f"Check the replica count and events of {qualified_name(workloads[0])}"
    hosts = name_hosts(inspection, [vertex]) if vertex in inspection.side.classifier.proxies else ""
    if affected := ", and ".join(filter(None, (describe_impact(inspection.single_points, dependents), hosts))):
        text += f", which takes down {affected}"
    finding = Finding.on(
        vertex,
        rule,
        ERROR if is_error else WARNING,
        text,
        summary=summary + doubt,
        problem=brief + doubt,
        explanation=explanation or f"{lack}: {str(why).rstrip('.')}.",
        victims=affected,
        fix=fix,
        why=why,
        workloads=tuple(workloads),
        weight=len(dependents),
        effect=Verdict.PERMANENT_OUTAGE if outage.is_permanent else Verdict.OUTAGE,
        root_cause=root_cause,
    )
    yield inspection.with_location(finding, map(ObjectField, (*workloads, vertex)))


def _switched_off_finding(inspection: Inspection, service: Vertex, workloads: Sequence[Key]) -> Finding:
    """Warn of a Service whose *workloads* are scaled to zero, and which nothing that runs needs."""
    name = qualified_name(workloads[0])
    is_unused = inspection.possible_users.are_all_shown(ObjectRef(*service))
    finding = Finding.on(
        service,
        NO_ENDPOINT,
        WARNING,
        "Service is switched off",
        summary=f"Service {service.key} is switched off",
        problem="scaled to zero, and unused" if is_unused else "scaled to zero",
        fix=propose_scale_up(ObjectRef(*workloads[0])),
        why=f"{name} is scaled to zero",
        workloads=tuple(workloads),
        root_cause=workloads[0],
    )
    return inspection.with_location(finding, map(ObjectField, (*workloads, service)))


def _find_problems(inspection: Inspection) -> dict[Key, dict[_Problem, int]]:
    """Return why each workload's pods are not Ready, with the number of pods that have each problem.

    A count of 0 means that only pods created later would have it.
    """
    state, diagnoser = inspection.state, _PodDiagnoser(inspection)
    problems = defaultdict[Key, dict[_Problem, int]](lambda: defaultdict(int))
    is_stranded = np.isin(state.pod_node, _failed_nodes(state))
    is_unready = (state.pod_active & (~state.pod_ready | is_stranded)) | (state.pod_exists & state.pod_terminating)
    for pod in np.flatnonzero(is_unready).tolist():
        if problem := diagnoser.diagnose(pod):
            workload = workload_key(state, pod)
            if problem.severity and workload[0] in BATCH_KINDS:  # Jobs queue and retry by design
                problem = replace(problem, severity=WARNING)
            problems[workload][problem] += 1
    for workload, problem in (*_rejections(inspection), *_template_problems(inspection)):
        if all(known.why != problem.why for known in problems[workload]):
            problems[workload][problem] = 0
    return dict(problems)


def _rejections(inspection: Inspection) -> Iterator[tuple[Key, _Problem]]:
    """Yield the workloads whose pods admission rejects. Quotas and Pod Security have their own rules."""
    state = inspection.state
    events = {(event.kind, event.name): event for event in state.events if event.reason in NOT_CREATED}
    for row, owner in enumerate(state.owners):
        if event := events.get((owner.kind, qualified_name(owner.full_key))):
            denial, workload = event.denial, state.owners[top_owner(state, row)].full_key
            problem = _Problem(status="are rejected", why=str(explain_denial(denial)) if denial else event.message)
            if denial and (denial.exceeded_quota or denial.rule == QUOTA_UNSPECIFIED):
                root_cause = "ResourceQuota", owner.namespace, denial.rule_name
                problem = replace(problem, severity=None, root_cause=root_cause)
                if denial.exceeded_quota and denial.resources:
                    quota = f"{owner.namespace}/{denial.rule_name}"
                    fix = inspection.unblocker.propose_for_rejected() or describe_quota_fix(quota, denial.resources)
                    problem = replace(problem, fix=fix)
                elif denial.rule == QUOTA_UNSPECIFIED:
                    problem = replace(problem, fix=describe_required_resources(qualified_name(workload), denial))
            elif denial and denial.rule == POD_SECURITY:
                problem = replace(problem, severity=None)
            yield workload, problem


def _template_problems(inspection: Inspection) -> Iterator[tuple[Key, _Problem]]:
    """Yield the workloads whose template cannot become Ready. The rule ``restart`` examines running pods."""
    examined = {workload_key(inspection.state, pod) for pod in inspection.restarts.running}
    for key, owner in inspection.active_workloads.items():
        if key not in examined and (why := _why_template_fails(inspection, owner.workload.template)):
            yield key, _Problem(status="cannot start", why=why, fix=_propose_for_template(key, owner.workload.template))


def _propose_for_template(key: Key, template: PodTemplate) -> Proposal | str:
    """Return the fix for a mistake in the *template* of the workload *key*, or "" for the default one."""
    is_probe = lacks_probe_port(template.manifest.get("spec") or {})
    return Proposal(Remedy.PROBE_PORT, qualified_name(key)) if is_probe else ""


def _why_template_fails(inspection: Inspection, template: PodTemplate) -> str:
    """Explain why the pods of *template* can never become Ready, or return "" if no reason is known."""
    if missing := missing_configuration(inspection.cluster, template):
        return missing.message
    for required in find_absent_references(inspection.cluster, template):
        document = inspection.documents.get(required[:3])
        if required.kind == "ConfigMap" and required.key and document and not document.is_live:
            return required.message
    return template.why_never_ready


def _with_new_node(problem: _Problem, predictions: Sequence[NewNodePrediction]) -> _Problem:
    """Add to *problem* that its Pending pods wait for a new node, or why some get none. Each has a prediction."""
    worst = min(predictions, key=lambda prediction: prediction.gets_node)
    if worst.pool:
        fix = f"Wait for the new node. If none joins, check the logs of {worst.autoscaler}"
        return replace(problem, new_node=f"waiting for a new node in pool {worst.pool}", fix=fix)
    if worst.refusal is None:
        return problem
    if worst.refusal.cause is RefusalCause.MISMATCH:  # the scheduler's reasons say more than those of one pool
        return replace(problem, why=f"{problem.why}; {NO_POOL_FITS}")
    if (refused := sum(not prediction.pool for prediction in predictions)) < len(predictions):
        problem = replace(problem, why=f"{problem.why}; new nodes hold all but {refused}")
    proposals = problem.fix.candidates if isinstance(problem.fix, Proposal) else ()
    if not any(proposal.has_step(Remedy.POOL_SIZE) for proposal in proposals):
        problem = replace(problem, fix=refusal_remedy(worst.refusal) or problem.fix)
    return replace(problem, new_node=str(refusal_reason(worst.refusal)))


class _PodDiagnoser:
    """Explains pods that are not Ready, from their reported status where the input has one."""

    def __init__(self, inspection: Inspection):
        self._inspection, self._state = inspection, inspection.state
        self._reported = {pod.key: pod for pod in (*inspection.cluster.pods, *inspection.cluster.pods_of_absent_nodes)}
        self._pending: dict[int, _Problem] = {}  # by template
        self._new_nodes = NewNodePredictor(inspection.state, inspection.case.profile)

    def diagnose(self, pod: int) -> _Problem | None:
        """Return the pod's problem, or None if the input cannot tell."""
        state, node = self._state, int(self._state.pod_node[pod])
        if node != PENDING and state.node_ready[node] != READY:
            name, severity = state.nodes[node].name, None if belongs_to_node(state, pod) else ERROR
            why = f"{with_node_noun(name)} is NotReady"
            return _Problem(status="down", why=why, severity=severity, root_cause=("Node", "", name))
        if state.pod_terminating[pod] and state.details.pod_stuck[pod]:
            return _Problem(
                status="stuck Terminating",
                why="its grace period ended over five minutes before the snapshot",
                severity=WARNING,
                root_cause=("stuck", workload_key(state, pod)),
                fix=RELEASE_STUCK_POD,
            )
        reported = self._reported.get(state.pod_key(pod))
        if state.pod_terminating[pod] and reported and is_lingering(reported, state.cluster.taken_unix_s):
            return self._diagnose_lingering(pod, reported)
        if state.pod_terminating[pod]:
            return _Problem(status="terminating", why="pods are terminating", severity=None, is_transient=True)
        if node != PENDING:
            return self._diagnose_bound(pod, node)
        if not self._inspection.has_all_nodes:
            return self._diagnose_by_status(pod, reported) if reported else None
        if (row := int(state.pod_template[pod])) not in self._pending:
            self._pending[row] = self._diagnose_pending(pod, state.templates[row])
        return self._pending[row]

    def _diagnose_lingering(self, pod: int, reported: Pod) -> _Problem:
        """Describe a pod that is slow to terminate. That is harmless once its workload has replaced it."""
        state, top = self._state, pod_top_owner(self._state, pod)
        deleted_s = float(state.pod_deleted_s[pod])
        left_s = deleted_s + float(state.pod_grace_s[pod])
        why = f"pod {reported.name} has been Terminating for {human_duration(-deleted_s)}"
        if left_s >= 1:
            why += f", and its grace period has {human_duration(left_s)} left"
        logs = kubectl_command("logs", reported.name, "--all-containers", namespace=reported.template.namespace)
        is_missing = False
        if top != NO_OWNER and (owner := state.owners[top]).kind not in BATCH_KINDS:
            active = np.count_nonzero(state.pod_active & (pod_top_owners(state) == top))
            is_missing = owner.kind == "DaemonSet" or bool(active < owner.replicas)
        return _Problem(
            status="stuck Terminating",
            why=why,
            severity=WARNING if is_missing else None,
            root_cause=("stuck", workload_key(state, pod)),
            fix=Sentence("Run ", logs, " to read why it does not stop"),
        )

    def _diagnose_symptom(self, row: int, pod: Pod) -> _Problem | None:
        """Return the cause behind the status of *pod*, such as the OOM kill behind a crash loop, if there is one."""
        state = self._state
        reason = explain_unready(state, pod)
        if reason is None:
            return None
        text = str(reason)
        why = BACK_OFF if is_crash_looping(state, pod) else pod.waiting
        if reason.code in OOM_CODES:
            why += ", OOMKilled"
        problem = _Problem(status="not Ready", why=why, explanation=f"{text[0].upper()}{text[1:]}.")
        if (plugin := reason.details.get("plugin")) is not None:
            problem = replace(problem, root_cause=workload_key(state, plugin))
        return replace(problem, fix=propose_for_unready(state, self._inspection.case, row, pod) or "")

    def _diagnose_by_status(self, row: int, pod: Pod) -> _Problem | None:
        """Diagnose a pod from its status alone, for lack of nodes."""
        if problem := self._diagnose_symptom(row, pod):
            return problem
        if pod.waiting and pod.waiting not in STARTING:
            return _Problem(status="not Ready", why=pod.waiting)
        return _Problem(status="Pending", why=pod.unschedulable, severity=WARNING) if pod.unschedulable else None

    def _diagnose_pending(self, pod: int, template: PodTemplate) -> _Problem:
        """Explain why *pod* is Pending by running the scheduler on it, including preemption."""
        state, inspection = self._state, self._inspection
        decision = self._framework.decide(pod)
        reason = pending_reason(decision)
        if reason is None and (stopped := explain_stopped_component(state, [SCHEDULER])):
            fix = propose_for_broken_components(state, inspection.case) or ""
            return _Problem(status="Pending", why=brief_text(stopped), fix=fix)
        if reason is None or self._framework.preempt(pod, decision):
            return _Problem(status="Pending", why="pods are being scheduled", severity=None, is_transient=True)
        document = inspection.documents.get(workload_key(state, pod))
        is_guessed = bool(document and document.is_live and inspection.cluster.lacks("Pod", template.namespace))
        is_guessed = is_guessed or has_assumed_nodes(inspection.cluster)
        replicas = (other for other in state.pending_pods() if state.pod_template[other] == state.pod_template[pod])
        is_undecided = is_guessed or bool(template.scheduling_gates)
        predictions = [] if is_undecided else [self._new_nodes.predict(other) for other in sorted({pod, *replicas})]
        may_resolve = all(prediction.is_possible for prediction in predictions)
        severity = WARNING if may_resolve or template.priority < 0 else ERROR  # placeholder pods are meant to wait
        problem = _Problem(status="Pending", why=brief_text(reason), severity=severity, is_transient=may_resolve)
        if workload_key(state, pod) in self._stuck_workloads:  # The old pod's place may be all that it needs.
            problem = replace(problem, fix=RELEASE_STUCK_POD)
        elif decision.fit_error and not is_undecided:
            cause = Unschedulable.of_pod(state, pod, decision.fit_error)
            fix = inspection.unblocker.propose(cause)
            problem = replace(problem, fix=fix, explanation=fix.cause)
            if fix.cause:  # a new node would leave that cause in place
                return replace(problem, root_cause=astuple(fix.subject) if fix.subject else None)
            if workload := self._find_surging_workload(pod):
                fix = offer_strategy(fix, state, inspection.case.profile, [workload])
                problem = replace(problem, fix=fix, explanation=f"{WAITS_FOR_SURGE} {problem.why.rstrip('.')}.")
        return _with_new_node(problem, predictions) if predictions else problem

    def _find_surging_workload(self, pod: int) -> Workload | None:
        """Return the Deployment of the Pending *pod* if all its replicas run, and its rollout waits for this one."""
        side, key = self._inspection.side, workload_key(self._state, pod)
        if not needs_surge(side, key):
            return None
        owner = side.workloads[key]
        return owner.workload if self._state.pod_ready[side.pods[key]].sum() >= owner.replicas else None

    def _diagnose_bound(self, pod: int, node: int) -> _Problem:
        """Explain why *pod*, which is bound to *node*, is not Ready. Both are row indices."""
        state = self._state
        template, reported = state.templates[state.pod_template[pod]], self._reported.get(state.pod_key(pod))
        image = state.records.get_or_create(Images).unpullable(state, template, node)
        is_explained = reported and image and reported.waiting in PULL_ERRORS
        if reported and reported.waiting == CONFIG_ERROR:  # the input may show what it lacks, or may supply that
            is_explained = not state.details.pod_stuck[pod] or bool(_why_template_fails(self._inspection, template))
        if reported and not is_explained and (problem := self._diagnose_symptom(pod, reported)):
            return problem
        if image:
            return _Problem(status="not Ready", why=image.why, severity=None)  # reported by image_rules
        if not state.pod_running[pod] and template.claims and self._volumes.take(pod) is not None:
            return self._diagnose_multi_attach(pod, template)
        if template.node_name and has_delayed_claim(state, template):
            name, details = qualified_name(workload_key(state, pod)), {"node": template.node_name}
            return _Problem(status="not Ready", why=NO_SELECTED_NODE, fix=Proposal(Remedy.NODE_SELECTOR, name, details))
        if state.details.pod_stuck[pod]:
            symptom = "readiness check fails" if state.pod_running[pod] else "containers do not start"
            if reported and reported.is_status_stripped:
                symptom = "the status of the workload counts its pods as not Ready"
            why = _why_template_fails(self._inspection, template) or (reported and reported.waiting) or symptom
            is_unexplained = why in (symptom, reported and reported.waiting)
            proposal = propose_for_unready(state, self._inspection.case, pod) if is_unexplained else None
            fix = proposal or _propose_for_template(workload_key(state, pod), template)
            return _Problem(status="not Ready", why=why, fix=fix)
        reading = propose_reading_events(reported, qualified_name(workload_key(state, pod))) if reported else ""
        return _Problem(status="starting", why="pods are starting", severity=None, is_transient=True, fix=reading)

    def _diagnose_multi_attach(self, pod: int, template: PodTemplate) -> _Problem:
        cluster = self._inspection.cluster
        may_work = is_multi_attach_assumed(cluster, template)
        workload = workload_key(self._state, pod)
        owner = self._inspection.side.workloads.get(workload)
        fix = Proposal(Remedy.OWN_PVC, qualified_name(workload))
        if owner:
            fix = propose_for_multi_attach(owner.workload, len(self._inspection.side.pods[workload]))
        return _Problem(
            status="not Ready",
            why="volume is attached to another node",
            doubt=UNLESS_NODE_LOCAL if may_work else "",
            severity=WARNING if has_assumed_nodes(cluster) else ERROR,
            is_transient=may_work,
            fix=fix,
        )

    @cached_property
    def _stuck_workloads(self) -> set[Key]:
        """The workloads with a pod that is stuck Terminating on a Ready node."""
        state = self._state
        terminating = np.flatnonzero(state.pod_exists & state.pod_terminating).tolist()
        return {workload_key(state, pod) for pod in terminating if state.details.pod_stuck[pod]}

    @cached_property
    def _framework(self) -> Framework:
        return Framework(self._state, self._inspection.case.profile)

    @cached_property
    def _volumes(self) -> VolumeHolders:
        return VolumeHolders(self._state, np.flatnonzero(self._state.pod_active & self._state.pod_running).tolist())

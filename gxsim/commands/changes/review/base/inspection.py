"""The input of the ``check`` rules: one placed cluster, with the analyses that several rules share."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any, cast

from gxsim.analysis.base.runs.failures import Failure, node_failures
from gxsim.analysis.base.runs.work_budget import SWEEP_WORK, WorkBudget
from gxsim.analysis.base.state.possible_users import PossibleUsers
from gxsim.analysis.base.state.reported_trouble import find_current_reports
from gxsim.analysis.base.state.service_status import ServiceStatus, find_service_statuses
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.job_fit import count_parallel_pods
from gxsim.analysis.fit.placement.later_pods import find_autoscaled_workloads
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fit.placement.required_quotas import find_rejected_workloads
from gxsim.analysis.fit.placement.restarts import RestartChecks, check_restarts
from gxsim.analysis.fixes.remediation.unblock import SharedUnblocker
from gxsim.analysis.inputs.rbac.authorizer import Grant, load_permissions
from gxsim.analysis.inputs.rbac.escalation import EscalationGraph
from gxsim.analysis.inputs.rbac.pod_groups import SYSTEM_LABELS, SYSTEM_NAMESPACE, WorkloadPods, group_pods
from gxsim.analysis.inputs.rbac.pod_security import FailedCheck, failures_by_workload
from gxsim.analysis.inputs.rbac.privileges import is_openshift_grant, is_shipped, makes_account_admin
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.file_line import NOWHERE, FileLine
from gxsim.commands.changes.review.findings import Finding, Key
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import NO_OWNER, READY, Owner, pod_top_owners
from gxsim.kube.state.columns import ORIGIN_SCHEDULER
from gxsim.loader.control_plane.nodes import with_control_plane_nodes
from gxsim.loader.control_plane.releases import detect_release
from gxsim.loader.files.documents import Document
from gxsim.loader.snapshot.missing_nodes import rebind_to_placeholders
from gxsim.loader.source_locations import ObjectField
from gxsim.model.base.notes import Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.rbac import ACCOUNT, RbacSubject
from gxsim.model.k8s.status_reports import StatusReport
from gxsim.simulation.dependencies.outages import Outage, find_outages
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.util.nested_fields import field_at
lazy from gxsim.commands.failures.survive.damage_search import DamageSearch

# kubernetes.io/docs/concepts/configuration/secret, "ServiceAccount token Secrets"
TOKEN_TYPE, TOKEN_ACCOUNT_ANNOTATION = "kubernetes.io/service-account-token", "kubernetes.io/service-account.name"
NO_TOKEN_SECRETS_SINCE = 24  # minor release that enables LegacyServiceAccountTokenNoAutoGeneration
MAX_MINOR_FAILURES = 8  # beyond this, only the outages in production are timed


class Inspection:
    """A placed cluster with lazily computed analyses, shared by all rules.

    *objects* are the input documents. Of several with one key, the last manifest wins over earlier ones and over the
    snapshot. A downtime is estimated only where that cannot change what *suite* decides.
    """

    def __init__(self, placed: Placed, objects: Iterable[Document], suite: Suite | None = None):
        self._suite = suite or Suite()
        self.placed, self.state, self.case, self.cluster = placed, placed.state, placed.case, placed.case.cluster
        ordered = sorted(objects, key=lambda document: not document.is_live)
        self.documents = {identity[1:]: document for document in ordered if (identity := document.identity)}
        self.permissions = load_permissions(self.cluster)
        self.own_grants = self.permissions.direct_grants
        self.minor = detect_release(self.case.model, self.cluster.nodes).release.minor
        self._lines: dict[ObjectField, FileLine] = {}
        self._computed: dict[object, object] = {}
        self.notes: list[Note] = []  # on what a rule has left out
        self.skipped_nodes: set[int] = set()  # whose failure a rule has neither simulated nor proven harmless

    @cached_property
    def accounts(self) -> dict[Key, Mapping[str, object]]:
        """The ServiceAccounts in the input, with manifests merged into live objects."""
        objects = (obj for obj, _ in self.cluster.access_objects if obj["kind"] == ACCOUNT)
        return {
            (ACCOUNT, obj["metadata"].get("namespace") or "default", obj["metadata"]["name"]): obj for obj in objects
        }

    @cached_property
    def side(self) -> ClusterView:
        """The cluster in the form that the rules shared with ``diff`` take."""
        return ClusterView(self.placed)

    @cached_property
    def unblocker(self) -> SharedUnblocker:
        """Proposes the fix for all pods that are Pending, or that a quota rejects. Those of Jobs may take turns."""
        state, pending = self.state, self.state.pending_pods()
        owners = pod_top_owners(state)
        rows = {*owners[pending].tolist(), *find_rejected_workloads(state)} - {NO_OWNER}
        lacking = (row for row in rows if state.owners[row].kind not in BATCH_KINDS)
        return SharedUnblocker(self.side.unblocker, lacking, (pod for pod in pending if owners[pod] == NO_OWNER))

    @cached_property
    def autoscalers(self) -> dict[Key, HorizontalPodAutoscaler]:
        """The HPA of each workload that has one."""
        return {
            self.state.owners[row].full_key: autoscaler for row, autoscaler in find_autoscaled_workloads(self.state)
        }

    @cached_property
    def single_points(self) -> SinglePoints:
        """The cluster's single points of failure."""
        return SinglePoints(self.state, self.case.model)

    @property
    def has_all_nodes(self) -> bool:
        return bool(self.cluster.nodes) and not self.cluster.pods_of_absent_nodes

    @cached_property
    def on_placeholder_nodes(self) -> Inspection | None:
        """For a snapshot without Nodes, the same input with each pod on a node of which only the name is known."""
        cluster = rebind_to_placeholders(self.cluster)
        if cluster is None:
            return None
        model, _ = with_control_plane_nodes(self.case.model, cluster)
        return Inspection(place_case(replace(self.case, cluster=cluster, model=model)), self.case.objects)

    @cached_property
    def future_jobs(self) -> set[Key]:
        """The active CronJobs, and the Jobs that want a pod but have none. Admission has not seen their next pod."""
        jobs = set[Key]()
        with_pods = self.side.owning_workloads(self.state.pod_active.nonzero()[0].tolist())
        for key, owner in self.active_workloads.items():
            is_waiting = key[0] == "Job" and key not in with_pods and not owner.workload.present_pods
            if key[0] == "CronJob" or (is_waiting and count_parallel_pods(owner.workload)):
                jobs.add(key)
        return jobs

    @cached_property
    def active_workloads(self) -> dict[Key, Owner]:
        """The workloads that are not scaled to zero, suspended or finished."""
        return {
            key: owner
            for key, owner in self.side.workloads.items()
            if (owner.replicas or owner.kind not in SCALABLE_KINDS)
            and not (owner.workload.finished or (owner.workload.cron or owner.workload).suspend)
        }

    @property
    def sweep(self) -> FailureSweep:
        """The evaluator of this cluster's failures. It requires nodes."""
        return self.side.sweep

    @cached_property
    def service_statuses(self) -> dict[str, ServiceStatus]:
        """The status of each Service, by ``namespace/name``."""
        return find_service_statuses(self.case, self.state)

    @cached_property
    def reports(self) -> list[StatusReport]:
        """The trouble that the cluster itself records."""
        return find_current_reports(self.state)

    @cached_property
    def current_outages(self) -> list[Outage]:
        """The outages that are under way in the input."""
        return [outage for outage in find_outages(self.sweep.baseline, include_preexisting=True) if outage.start_s == 0]

    @cached_property
    def node_damages(self) -> dict[str, Damage]:
        """The outcome of each Ready node's failure, by node name. Empty if the input lacks some nodes.

        Once the graph shows an outage, the search for hidden ones gets what its runs leave of the ordinary budget.
        """
        if not self.has_all_nodes:
            return {}
        ready = [failure for failure in node_failures(self.state) if self.state.node_ready[failure.nodes[0]] == READY]
        if self.cluster.has_placeholder_nodes:
            return {failure.name: self.sweep.prove(failure) for failure in ready}
        outages = [failure for failure in ready if self.sweep.predict(failure).felt]
        # Only a run tells an outage of minutes from one that lasts until repair, which decides the order of risks.
        search = self._time_outages(ready) if len(outages) > MAX_MINOR_FAILURES else None
        budget = WorkBudget()
        budget.charge(search.budget.spent if search else 0)
        self.sweep.cover(ready, budget, _may_stay_down, decides_verdict=not outages)
        untimed = [failure for failure in outages if failure not in self.sweep.simulated]
        if len(untimed) <= MAX_MINOR_FAILURES:
            self.sweep.evaluate_all(untimed)
        damages = search.damages(ready) if search else list(map(self.sweep.prove, ready))
        self.skipped_nodes.update(damage.failure.nodes[0] for damage in damages if damage.is_unknown)
        return {damage.failure.name: damage for damage in damages}

    def _time_outages(self, nodes: Sequence[Failure]) -> DamageSearch:
        """Simulate or estimate the outages in production that the failures of *nodes* cause."""
        judge = Judge(self._suite, self.sweep.classifier)
        search = DamageSearch(self.sweep, WorkBudget(SWEEP_WORK), judge.importance)
        search.estimate_downtimes(nodes, judge)
        search.time_outages(nodes, is_brief=True)
        return search

    @cached_property
    def occupied_nodes(self) -> set[int]:
        """The rows of the nodes on which the input, and not gxsim's scheduler, places a pod."""
        state = self.state
        return set(state.pod_node[state.pod_active & (state.pod_origin != ORIGIN_SCHEDULER)].tolist())

    @cached_property
    def groups(self) -> list[WorkloadPods]:
        """The pods of each workload, grouped by their security settings."""
        return group_pods(self.state, self.accounts)

    @cached_property
    def escalation(self) -> EscalationGraph:
        """The graph of privilege escalation steps from pods to cluster-admin."""
        return EscalationGraph(
            cluster=self.cluster,
            permissions=self.permissions,
            groups=self.groups,
            control_plane_nodes={
                self.state.nodes[row].name for row in control_plane_roles(self.state, self.case.model).nodes
            },
            token_secrets=dict(self._token_secrets()),
            has_old_tokens=self.minor < NO_TOKEN_SECRETS_SINCE,
            secrets={key[1:] for key in self.documents if key[0] == "Secret"},
            has_unknown_users=self.has_unknown_users,
            possible_nodes=self.possible_nodes,
            scheduled_among=self._eligible_nodes_of_simulated_pods(),
        )

    @cached_property
    def possible_nodes(self) -> dict[WorkloadPods, frozenset[str]]:
        """The eligible nodes of CronJobs and of pod groups that have no scheduled pod."""
        return self._allowed_nodes(
            [group for group in self.groups if not group.nodes or group.workload[0] == "CronJob"]
        )

    def _eligible_nodes_of_simulated_pods(self) -> dict[WorkloadPods, frozenset[str]]:
        """Return the eligible nodes of the groups whose pods gxsim placed.

        Bare pods with a nodeName are skipped: gxsim set that name, so it is not a constraint.
        """
        placed = (group for group in self.groups if not all(group.nodes.values()))
        return self._allowed_nodes(
            [group for group in placed if not (group.source[0] == "Pod" and group.template.node_name)]
        )

    def _allowed_nodes(self, groups: Sequence[WorkloadPods]) -> dict[WorkloadPods, frozenset[str]]:
        """Return the names of the nodes that each group's selectors, node affinity and tolerations allow."""
        nodes, by_rules = self.cluster.nodes, dict[object, frozenset[str]]()
        for template, rules in ((group.template, group.node_rules) for group in groups):
            if rules not in by_rules:
                by_rules[rules] = frozenset(
                    nodes[row].name
                    for row in allowed_nodes(template, nodes)
                    if template.node_name or not first_untolerated(nodes[row].taints, template.tolerations)
                )
        return {group: by_rules[group.node_rules] for group in groups}

    @cached_property
    def account_users(self) -> Mapping[RbacSubject, list[WorkloadPods]]:
        """The pod groups that use each ServiceAccount, one per workload. Groups that mount the token come first."""
        users = defaultdict[RbacSubject, dict[Key, WorkloadPods]](dict)
        for group in sorted(self.groups, key=lambda group: not group.has_token):
            if group.account:
                users[group.account].setdefault(group.workload, group)
        return {account: [*groups.values()] for account, groups in users.items()}

    @cached_property
    def possible_users(self) -> PossibleUsers:
        """The check that the input shows every possible user of an object."""
        return PossibleUsers(self.case, self.state)

    def has_unknown_users(self, subject: RbacSubject) -> bool:
        """Return True for a ServiceAccount whose token no workload of the input mounts, but something else may use."""
        if subject.kind != ACCOUNT or any(group.has_token for group in self.account_users.get(subject, ())):
            return False
        if subject in self.escalation.token_secrets.values():  # such a token is made for a client outside the cluster
            return True
        return not self.possible_users.are_all_shown(ObjectRef(ACCOUNT, subject.namespace, subject.name))

    @cached_property
    def pod_security_failures(self) -> list[list[FailedCheck]]:
        """The Pod Security violations, with one list per workload."""
        return failures_by_workload(self.cluster, self.groups, self.minor)

    @cached_property
    def restarts(self) -> RestartChecks:
        """Whether each running pod could be recreated, and what would block it."""
        return check_restarts(self.case, self.state, include_placement=True)

    def is_system_grant(self, grant: Grant) -> bool:
        """Return True if *grant* ships with Kubernetes or its distribution.

        The signs are its names, the labels of its binding, or a binding named after the system workloads that alone use
        it. The last sign does not count for cluster-admin, which only OpenShift gives to its components. Their pods
        need not be in the input.
        """
        subject, binding = grant.subject, grant.binding
        document = self.documents.get(binding.full_key)
        labels = self.read_field(binding.full_key, "metadata", "labels") or {}
        has_system_label = subject.namespace == SYSTEM_NAMESPACE and any(label in labels for label in SYSTEM_LABELS)
        if is_shipped(grant) or has_system_label:
            return True
        users = self.account_users.get(subject, ())
        if not all(group.is_shipped for group in users):
            return False
        if document and is_openshift_grant(grant, document):
            return True
        if not users or subject.name == "default":
            return False
        is_named_after_user = any(
            name in binding.name for name in (subject.name, *(group.workload[2] for group in users))
        )
        return subject.namespace != SYSTEM_NAMESPACE or (is_named_after_user and not makes_account_admin(grant))

    def read_field(self, key: Key, *path: str | int) -> Any:
        """Return the field at *path* of the object *key*, or None if the input lacks either."""
        return field_at(self.documents[key].value, *path) if key in self.documents else None

    def with_location(self, finding: Finding, places: Iterable[ObjectField]) -> Finding:
        """Return *finding* with the file and line of the first of *places* that is in the input."""
        return replace(finding, location=self.locate(places))

    def with_cause_location(self, finding: Finding) -> Finding:
        """Return *finding* with the file and line of the field that causes it."""
        return self.with_location(finding, [ObjectField(finding.cause, finding.path)] if finding.cause else [])

    def locate(self, places: Iterable[ObjectField]) -> FileLine:
        """Return the file and line of the first of *places* whose object is in the input, if any."""
        place = next((place for place in places if place.key in self.documents), None)
        if place is None:
            return NOWHERE
        if place not in self._lines:
            self._lines[place] = self.locate_source(self.documents[place.key].at(place.path))
        return self._lines[place]

    def locate_source(self, source: str) -> FileLine:
        """Split ``file:line`` into the file name to display and the line number, which is None if absent."""
        file, _, line = source.rpartition(":")
        if not line.isdigit():
            return FileLine(source)
        return FileLine(self.displayed_name(file), int(line))

    def displayed_name(self, file: str) -> str:
        """Return the name under which findings show *file*."""
        return self.case.file_names.get(file, file) if Path(file).is_absolute() else file

    def cached[T](self, function: Callable[[Inspection], T]) -> T:
        """Return ``function(self)``, computed on the first call only."""
        if function not in self._computed:
            self._computed[function] = function(self)
        return cast(T, self._computed[function])

    def forget_rule_data(self) -> None:
        """Free the large analyses that only rules read. They are computed again if one is needed."""
        vars(self).pop("escalation", None)
        self._computed.clear()

    def _token_secrets(self) -> Iterator[tuple[tuple[str, str], RbacSubject]]:
        """Yield ((namespace, name), ServiceAccount) for token Secrets in the input or listed by a ServiceAccount."""
        for (kind, namespace, name), document in self.documents.items():
            if kind == "Secret" and document.value.get("type") == TOKEN_TYPE:
                if account := field_at(document.value, "metadata", "annotations", TOKEN_ACCOUNT_ANNOTATION):
                    yield (namespace, name), RbacSubject(ACCOUNT, str(account), namespace)
            elif kind == ACCOUNT and isinstance(secrets := document.value.get("secrets"), list):
                names = (str(field_at(secret, "name")) for secret in secrets)
                token_names = (secret for secret in names if secret.startswith(f"{name}-token"))
                yield from (((namespace, secret), RbacSubject(ACCOUNT, name, namespace)) for secret in token_names)


def _may_stay_down(predicted: Damage) -> bool:
    """Return True if background software goes down, which goes unnoticed only if it recovers."""
    return any(impact.is_background for impact in predicted.down)

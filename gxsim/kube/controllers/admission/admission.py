"""Admission control for new pods and PVCs: PriorityClasses, LimitRanges, Pod Security, webhooks and ResourceQuotas."""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial, reduce
from typing import Any

from gxsim.kube.apiserver import limit_range
from gxsim.kube.apiserver.admission_context import missing_priority_class, name_of, namespace_of
from gxsim.kube.apiserver.pod_references import without_account
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.apiserver.pod_security import Standard, standard_of
from gxsim.kube.apiserver.pod_security_enforcement import enforced_in, pod_security_denial
from gxsim.kube.apiserver.quota import (
    Quota,
    add_usage,
    demands,
    exceeded,
    quota_of,
    room,
    subtract_usage,
    unstated,
)
from gxsim.kube.apiserver.validation.resources import all_resource_violations
from gxsim.kube.controllers.admission.new_defaults import defaults_of, with_defaults
from gxsim.kube.controllers.admission.node_name import await_consumer, bind_to_named
from gxsim.kube.controllers.admission.observed_mutations import RefusedTemplates, admitted, refused_template
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Log
from gxsim.kube.controllers.common.inherited_failures import fail_alike
from gxsim.kube.controllers.common.names import REVISION_LABEL
from gxsim.kube.controllers.volume.ephemeral_claims import AwaitedClaims, lacking_claims
from gxsim.kube.state import ENDPOINT_READY, NO_OWNER, PENDING, PHASE_RUNNING, ClusterState, Event, top_owner
from gxsim.kube.state.applied_objects import AppliedObjects
from gxsim.kube.state.control_plane import FailingServices, QuotaBounds
from gxsim.kube.state.selection import selected
from gxsim.model.k8s.cluster import Claim, Cluster
from gxsim.model.k8s.denial import (
    INVALID,
    LIMIT_RANGE,
    POD_SECURITY,
    PRIORITY_CLASS_NAME,
    QUOTA_UNSTATED,
    RUNTIME_CLASS_NAME,
    SERVICE_ACCOUNT_NAME,
    TERMINATING,
    WEBHOOK,
    Denial,
)
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.webhook import Webhook


def failed_call(state: ClusterState, template: PodTemplate) -> Denial | None:
    """Return the denial from the first unavailable webhook that matches pods of *template*, or None."""
    cluster = state.cluster
    for webhook in cluster.webhooks:
        is_failing = webhook.service in state.records.take(FailingServices).names
        if is_failing and webhook.matches(template.namespace, template.labels, cluster.namespaces):
            return unanswered(webhook, has_endpoint=_has_endpoint(state, webhook))
    return None


def unanswered(webhook: Webhook, *, has_endpoint: bool) -> Denial:
    """Build the denial for an unavailable *webhook*. It is a timeout if its Service has an endpoint.

    The wording follows k8s.io/apiserver: callHook in pkg/admission/plugin/webhook/validating/dispatcher.go, and
    pkg/util/proxy/proxy.go.
    """
    name = name_in(webhook.service)
    error = "context deadline exceeded" if has_endpoint else f'no endpoints available for service "{name}"'
    call = f'failed to call webhook: Post "{webhook.url}": {error}'
    problem = f'Internal error occurred: failed calling webhook "{webhook.name}": {call}'
    return Denial(problem=problem, rule=WEBHOOK, rule_name=webhook.name)


def _has_endpoint(state: ClusterState, webhook: Webhook) -> bool:
    service = next(service for service in state.cluster.services if service.key == webhook.service)
    return bool((state.pod_endpoint[selected(state, service)] == ENDPOINT_READY).any())


Demands = Mapping[str, Quantities]  # Quota usage by ResourceQuota name.
Combine = Callable[[Demands, Demands], dict[str, Quantities]]  # add_usage or subtract_usage

POD_OBJECTS = "count/pods"
MOST_IN_LABEL = 63  # LabelValueMaxLength in apimachinery pkg/util/validation


class Refused(Exception):
    """Raised when the API server rejects a request. ``denial`` holds the reason."""

    def __init__(self, denial: Denial):
        super().__init__(str(denial))
        self.denial = denial


@dataclass(frozen=True, slots=True)
class Judgement:
    """The part of an admission decision that is independent of quota usage: any denial, and the quota requested."""

    refusal: Denial | None
    demands: Demands


@dataclass(slots=True)
class Judgements:
    """State record that caches admission verdicts by template. Copies share the cache until their policies change."""

    of_template: dict[PodTemplate, Judgement] = field(default_factory=dict)

    def copy(self) -> "Judgements":
        return Judgements(self.of_template)


class Admission:
    """Admits pods and PVCs, and tracks ResourceQuota usage.

    With *binds_named*, a pod that sets ``nodeName`` is bound immediately, as in a real cluster. Otherwise it stays
    unbound so that the caller can ask the scheduler about it.
    """

    def __init__(
        self,
        state: ClusterState,
        *,
        sync_phase_s: float = 0.0,
        sync_period_s: float = 300.0,
        binds_named: bool = False,
        judgements: Judgements | None = None,
    ):
        self.binds_named, self._judgements = binds_named, judgements or Judgements()
        self.sync_phase_s, self.sync_period_s = sync_phase_s, sync_period_s
        self.used: dict[str, dict[str, Quantities]] = defaultdict(dict)
        self._bounds = state.records.take(QuotaBounds)
        self._refused = state.records.take(RefusedTemplates)
        self._applied = state.records.take(AppliedObjects)
        self._read_policies(state.cluster)
        self._counted: dict[int, int] = {}  # Pod charged to quotas -> its template row
        self._stored: dict[int, int] = {}  # Pod charged only to count/pods -> its template row
        self._stuck_s: dict[int, float] = {}  # Terminating pod -> when it stops being charged
        self._claims: dict[str, Claim] = {}  # Charged PVCs by key.
        self._pods, self._claim_keys = Log(), Log()
        self._new_pods: dict[str, dict[int, None]] = defaultdict(dict)  # Unprocessed pod changes by namespace.
        # Unprocessed PVC creations and deletions by namespace.
        self._new_claims: dict[str, list[tuple[Claim, Combine]]] = defaultdict(list)

    def _read_policies(self, cluster: Cluster) -> None:
        self.quotas: dict[str, dict[str, Quota]] = defaultdict(dict)
        for manifest in cluster.quotas:
            self.quotas[namespace_of(manifest)][name_of(manifest)] = quota_of(dict(manifest))
        for (namespace, name), hard in self._bounds.hard.items():
            self._write_bounds(namespace, name, hard)
        self.limit_ranges: dict[str, list[dict[str, Any]]] = defaultdict(list)
        for manifest in sorted(cluster.limit_ranges, key=name_of):
            self.limit_ranges[namespace_of(manifest)].append(dict(manifest))
        self.priority_classes = {priority_class.name for priority_class in cluster.priority_classes}
        self.runtime_classes, self._has_new_defaults = cluster.runtime_classes, cluster.has_new_defaults
        self.context = defaults_of(cluster)
        self._defaulted: dict[PodTemplate, PodTemplate] = {}
        self._namespaces, self._without_account = cluster.namespaces, partial(without_account, cluster)
        self._terminating = cluster.terminating_namespaces
        # Pod Security denials by (template, owner, level).
        self._insecure: dict[tuple[PodTemplate, int, Standard], Denial | None] = {}

    def follow_policies(self, state: ClusterState, applied: Cluster) -> None:
        """Reload the policies after the objects in *applied* were added to ``state.cluster``.

        Denials observed in the snapshot are dropped if an applied object could have caused them.
        """
        before = {name: standard_of(self._namespaces.get(name, {})) for name in applied.namespaces}
        relabelled = {name for name, standard in before.items() if standard != enforced_in(state.cluster, name)}
        self._read_policies(state.cluster)
        self._judgements.of_template = {}
        for quota in applied.quotas:
            self.set_quota(namespace_of(quota), name_of(quota), (quota.get("spec") or {}).get("hard") or {})
        limited = set(map(namespace_of, applied.limit_ranges))
        classes = {priority_class.name for priority_class in applied.priority_classes}
        self._refused.owners = {
            owner: observed
            for owner, observed in self._refused.owners.items()
            if not (observed.namespace in limited and observed.denial.rule in (LIMIT_RANGE, INVALID, QUOTA_UNSTATED))
            and not (observed.namespace in relabelled and observed.denial.rule == POD_SECURITY)
            and observed.denial.missing_priority_class not in classes
        }

    def set_quota(self, namespace: str, name: str, hard: Mapping[str, object]) -> None:
        """Replace a ResourceQuota's ``spec.hard``, keeping its scopes. Existing usage may exceed the new limits."""
        self._bounds.hard[namespace, name] = dict(hard)
        self._refused.owners = {
            owner: observed
            for owner, observed in self._refused.owners.items()
            if (observed.namespace, observed.denial.exceeded_quota) != (namespace, name)
        }
        self._write_bounds(namespace, name, hard)
        self._judgements.of_template = {}
        self.used.clear()
        self._counted.clear()
        self._stored.clear()
        self._stuck_s.clear()
        self._claims.clear()
        self._new_claims.clear()
        self._pods, self._claim_keys = Log(), Log()  # Recount everything from the start of the logs.

    def _write_bounds(self, namespace: str, name: str, hard: Mapping[str, object]) -> None:
        bounds = quota_of({"metadata": {"name": name}, "spec": {"hard": dict(hard)}}).hard
        quota = self.quotas[namespace].get(name)
        self.quotas[namespace][name] = Quota(name=name, hard=bounds, scopes=quota.scopes if quota else ())

    def create_pod(
        self,
        state: ClusterState,
        name: str,
        template: PodTemplate,
        *,
        now: float,
        owner: int = NO_OWNER,
        ordinal: int = -1,
    ) -> int:
        """Admit and create a pod, and return its row.

        Raise AdmissionError if a policy or an unavailable webhook rejects it.
        """
        template = self.stored(state, template, owner)
        verdict = self._judge_new(state, template, owner)
        observed = refused_template(state, owner)
        if verdict.refusal is None and (webhook_denial := failed_call(state, template)):
            if observed is not None and observed.denial.rule == WEBHOOK:
                # The simulated webhook failure explains the observed denial and determines when it ends.
                del self._refused.owners[owner]
            raise Refused(webhook_denial)
        self._admit(state, template.namespace, verdict, now, plural="pods", name=name)
        if observed is not None and (observed.share is None or self.charged_pods(state, owner, now) >= observed.share):
            raise Refused(observed.denial)
        pod = state.create(name, template, now=now, owner=owner, ordinal=ordinal)
        node = state.node_index.get(template.node_name, PENDING)
        if self.binds_named and node != PENDING and state.node_exists[node]:
            bind_to_named(state, pod, node)
        fail_alike(state, pod)
        if template.ephemeral_volumes:
            self.create_ephemeral_claims(state, pod, now)
        if template.claims and state.pod_node[pod] != PENDING:
            await_consumer(state, pod, now)
        return pod

    def check_pod(self, state: ClusterState, name: str, template: PodTemplate, *, now: float, owner: int) -> None:
        """Raise AdmissionError if the input's policies would reject the pod now. Nothing is created."""
        verdict = self._judge_new(state, self.stored(state, template, owner), owner)
        self._admit(state, template.namespace, verdict, now, plural="pods", name=name)

    def room(
        self, state: ClusterState, owner: int, *, now: float, claims: Iterable[Claim] = ()
    ) -> tuple[int, Denial | None]:
        """Return how many more pods of *owner* would be admitted, each with *claims*, and the denial for the next one.

        The denial is None if there is no limit.
        """
        template = state.owners[owner].template
        verdict = self._judge_new(state, self.stored(state, template, owner), owner)
        if verdict.refusal:
            return 0, verdict.refusal
        self._follow(state, template.namespace, now)
        request = reduce(add_usage, map(self._claim_demands, claims), dict(verdict.demands))
        return room([*self.quotas[template.namespace].values()], self.used[template.namespace], request)

    def stored(self, state: ClusterState, template: PodTemplate, owner: int) -> PodTemplate:
        """Return *template* as mutating admission would store it for a new pod of *owner*."""
        return self._with_defaults(template, admitted(state, owner, template))

    def refusal_in_place_of(self, state: ClusterState, pod: int, stored: PodTemplate) -> Denial | None:
        """Return the denial for a replacement of *pod* at t = 0, or None if it is admitted.

        *pod* is assumed to have released its quota. *stored* is the replacement's template after mutation.
        """
        verdict, namespace = self._judge_new(state, stored, int(state.pod_owner[pod])), stored.namespace
        if verdict.refusal or not any(verdict.demands.values()):
            return verdict.refusal
        self._follow(state, namespace, 0.0)
        used = subtract_usage(self.used[namespace], self._judge(state.templates[state.pod_template[pod]]).demands)
        return exceeded(self.quotas[namespace].values(), used, verdict.demands)

    def create_ephemeral_claims(self, state: ClusterState, pod: int, now: float) -> None:
        """Create the PVCs of the pod's ephemeral volumes.

        If one is rejected, emit an Event and queue the pod for a retry.
        """
        if rejected := self.try_claims(state, pod, now):
            state.records.take(AwaitedClaims).pods.append(pod)
            claim, denial = rejected
            message = f"ephemeral volume {claim.name.removeprefix(f'{claim.pod}-')}: create PVC {claim.name}: {denial}"
            state.emit(Event(max(now, 0.0), "Pod", state.pod_key(pod), "FailedBinding", message))

    def try_claims(self, state: ClusterState, pod: int, now: float) -> tuple[Claim, Denial] | None:
        """Create the missing PVCs of the pod's ephemeral volumes.

        Return the first rejected PVC and its denial, or None.
        """
        for claim in lacking_claims(state, pod):
            try:
                self.create_claim(state, claim, now=now)
            except Refused as error:
                return claim, error.denial
        return None

    def check_claim(self, state: ClusterState, claim: Claim, *, now: float = 0.0) -> None:
        """Raise AdmissionError if a LimitRange or ResourceQuota would reject the PVC now."""
        denial = limit_range.refusal(dict(claim.manifest), self.limit_ranges.get(claim.namespace, ()))
        verdict = Judgement(denial, self._claim_demands(claim))
        self._admit(state, claim.namespace, verdict, now, plural="persistentvolumeclaims", name=claim.name)

    def create_claim(self, state: ClusterState, claim: Claim, *, now: float = 0.0) -> None:
        """Admit and create a PVC. Raise AdmissionError if it is rejected."""
        self.check_claim(state, claim, now=now)
        state.storage.put_claim(claim)

    def charged_pods(self, state: ClusterState, owner: int, now: float) -> int:
        """Return how many pods of *owner* count against quotas."""
        self._follow(state, state.owners[owner].namespace, now)
        return sum(int(state.pod_owner[pod]) == owner for pod in self._counted)

    @property
    def steady_s(self) -> float:
        """The time after which no more quota is freed merely by time passing."""
        return max(self._stuck_s.values(), default=-math.inf)

    def refusal(self, state: ClusterState, template: PodTemplate, owner: int = NO_OWNER) -> Denial | None:
        """Return the denial that applies to every pod of *template* regardless of quota usage, or None."""
        return self._judge_new(state, template, owner).refusal

    def _with_defaults(self, original: PodTemplate, stored: PodTemplate) -> PodTemplate:
        if not (self._applied.has_defaults or self._has_new_defaults):
            return stored
        if stored not in self._defaulted:
            self._defaulted[stored] = with_defaults(original, stored, self.context)
        return self._defaulted[stored]

    def _admit(
        self, state: ClusterState, namespace: str, verdict: Judgement, now: float, *, plural: str, name: str
    ) -> None:
        """Raise AdmissionError for the object *plural*/*name* if *verdict* has a denial or would exceed a quota."""
        denial = verdict.refusal
        if denial is None and any(verdict.demands.values()):
            self._follow(state, namespace, now)
            denial = exceeded(self.quotas[namespace].values(), self.used[namespace], verdict.demands)
        if denial is not None:
            raise Refused(replace(denial, plural=plural, name=name))

    def _judge_new(self, state: ClusterState, template: PodTemplate, owner: int) -> Judgement:
        """Return the verdict for a new pod of *owner*, adding Pod Security, which runs just before quota."""
        verdict = self._judge(template)
        is_rejected = verdict.refusal is not None and verdict.refusal.rule != QUOTA_UNSTATED
        if is_rejected or template.namespace not in state.cluster.pod_security:
            return verdict
        cache_key = template, owner, enforced_in(state.cluster, template.namespace)
        if cache_key not in self._insecure:
            key = None if owner == NO_OWNER else state.owners[top_owner(state, owner)].full_key
            self._insecure[cache_key] = pod_security_denial(state.cluster, template, key)
        denial = self._insecure[cache_key]
        return replace(verdict, refusal=denial) if denial else verdict

    def _judge(self, template: PodTemplate) -> Judgement:
        """Return the cached verdict for *template*, excluding Pod Security and webhooks."""
        verdicts = self._judgements.of_template
        if template not in verdicts:
            manifest, namespace = dict(template.manifest) or _manifest(template), template.namespace
            quotas = list(self.quotas.get(namespace, {}).values())
            no_account = self._without_account(template)
            denial = (
                self._in_terminating(namespace)
                or self._without_priority_class(template.priority_class_name)
                or template.refusal
                or (Denial(problem=no_account, pod_field=SERVICE_ACCOUNT_NAME) if no_account else None)
                or self._without_runtime_class(manifest)
                or _invalid_as_pod(template)
                or self._against_limits(manifest, namespace)
                or unstated(quotas, manifest)
            )
            verdicts[template] = Judgement(denial, demands(quotas, manifest))
        return verdicts[template]

    def _in_terminating(self, namespace: str) -> Denial | None:
        """Return a denial if *namespace* is being deleted (k8s.io/apiserver, plugin namespace/lifecycle)."""
        if namespace not in self._terminating:
            return None
        problem = f"unable to create new content in namespace {namespace} because it is being terminated"
        return Denial(problem=problem, rule=TERMINATING, rule_name=namespace)

    def _without_priority_class(self, name: str) -> Denial | None:
        problem = missing_priority_class(name, self.priority_classes)
        return Denial(problem=problem, pod_field=PRIORITY_CLASS_NAME, missing_priority_class=name) if problem else None

    def _without_runtime_class(self, pod: dict[str, Any]) -> Denial | None:
        """Return a denial if the pod's RuntimeClass is known not to exist (plugin/pkg/admission/runtimeclass)."""
        name = pod["spec"].get("runtimeClassName")
        is_missing = name and self.runtime_classes is not None and name not in self.runtime_classes
        problem = f'pod rejected: RuntimeClass "{name}" not found'
        return Denial(problem=problem, pod_field=RUNTIME_CLASS_NAME) if is_missing else None

    def _against_limits(self, pod: dict[str, Any], namespace: str) -> Denial | None:
        """Return a denial if *pod* violates a LimitRange, or if a default limit is below its request.

        Workload templates are stored without LimitRange defaults, so only their pods can fail this check.
        """
        limit_ranges = self.limit_ranges.get(namespace, ())
        if not limit_ranges:
            return None
        problem = next((str(violation) for violation in all_resource_violations(pod["spec"])), "")
        if problem:
            return Denial(problem=problem, rule=INVALID, rule_name=limit_range.with_low_default(pod, limit_ranges))
        return limit_range.refusal(pod, limit_ranges)

    def _claim_demands(self, claim: Claim) -> Demands:
        return demands(self.quotas.get(claim.namespace, {}).values(), dict(claim.manifest))

    # ---- quota usage --------------------------------------------------------------------------------------------

    def _follow(self, state: ClusterState, namespace: str, now: float) -> None:
        """Update the quota usage of *namespace*.

        New objects are charged. Finished, deleted and stuck terminating pods are released.
        """
        pods, templates = self._pods.news(state.touched), state.templates
        for pod, template in zip(pods, state.pod_template[pods].tolist(), strict=True):
            self._new_pods[templates[template].namespace][pod] = None
        for pod in self._new_pods.pop(namespace, ()):
            if pod in self._stored:
                self._change_objects(state.templates[self._stored.pop(pod)], subtract_usage)
            if not state.pod_exists[pod] or state.pod_phase[pod] > PHASE_RUNNING:
                self._discount(state, pod)
                continue
            if state.pod_terminating[pod]:
                self._stuck_s[pod] = self._release_s(state, pod)
            self._count(state, pod)  # Includes pods that are already terminating when first seen.
        for pod in [p for p, release_s in self._stuck_s.items() if release_s <= now + TOLERANCE_S]:
            self._discount(state, pod)
        self._follow_claims(state)
        for claim, combine in self._new_claims.pop(namespace, ()):
            self._change(namespace, self._claim_demands(claim), combine)

    def _follow_claims(self, state: ClusterState) -> None:
        keys, claims = self._claim_keys.news(state.storage.touched_claims), state.storage.claims
        for key in keys:
            if key in self._claims and key not in claims:
                claim = self._claims.pop(key)
                self._new_claims[claim.namespace].append((claim, subtract_usage))
        for key in keys:
            if key in claims and key not in self._claims:
                claim = self._claims[key] = claims[key]
                self._new_claims[claim.namespace].append((claim, add_usage))

    def _release_s(self, state: ClusterState, pod: int) -> float:
        """Return when a stuck terminating pod stops counting: at the first quota sync after twice its grace period.

        The API's deletion timestamp is already one grace period in the future, and QuotaV1Pod adds another.
        """
        over_s = float(state.pod_deleted_s[pod] + 2 * state.pod_grace_s[pod])
        syncs = math.ceil((over_s - self.sync_phase_s - TOLERANCE_S) / self.sync_period_s)
        return self.sync_phase_s + syncs * self.sync_period_s

    def _count(self, state: ClusterState, pod: int) -> None:
        if pod in self._counted:
            return
        index = self._counted[pod] = int(state.pod_template[pod])
        template = state.templates[index]
        self._change(template.namespace, self._judge(template).demands, add_usage)

    def _discount(self, state: ClusterState, pod: int) -> None:
        """Release the pod's quota, except for ``count/pods`` while the object still exists."""
        self._stuck_s.pop(pod, None)
        index = self._counted.pop(pod, None)
        if index is not None:
            template = state.templates[index]
            self._change(template.namespace, self._judge(template).demands, subtract_usage)
        if state.pod_exists[pod] and pod not in self._stored:
            self._stored[pod] = int(state.pod_template[pod])
            self._change_objects(state.templates[self._stored[pod]], add_usage)

    def _change_objects(self, template: PodTemplate, combine: Combine) -> None:
        """Add or subtract one pod in ``count/pods``, which counts a pod until it is deleted.

        See PodUsageFunc in pkg/quota/v1/evaluator/core/pods.go.
        """
        demands = self._judge(template).demands.items()
        counts = {quota: {POD_OBJECTS: usage[POD_OBJECTS]} for quota, usage in demands if POD_OBJECTS in usage}
        self._change(template.namespace, counts, combine)

    def _change(self, namespace: str, amounts: Demands, combine: Combine) -> None:
        if any(amounts.values()):
            self.used[namespace] = combine(self.used[namespace], amounts)


def _invalid_as_pod(template: PodTemplate) -> Denial | None:
    """Return a denial if the template is valid in a workload but not as a pod (pkg/apis/core/validation/validation.go).

    A StatefulSet's revision label starts with its name and can therefore be too long (kubernetes issue 64023).
    """
    revision = template.labels.get(REVISION_LABEL, "")
    if len(revision) > MOST_IN_LABEL:
        problem = f'metadata.labels: Invalid value: "{revision}": must be no more than {MOST_IN_LABEL} characters'
        return Denial(problem=problem, rule=INVALID)
    for group, containers in (("containers", template.containers), ("initContainers", template.init_containers)):
        for index, container in enumerate(containers):
            if container.image != container.image.strip():
                value = f'spec.{group}[{index}].image: Invalid value: "{container.image}"'
                return Denial(problem=f"{value}: must not have leading or trailing whitespace", rule=INVALID)
    return None


def _manifest(template: PodTemplate) -> dict[str, Any]:
    """Build a single-container Pod manifest for a template that was not loaded from one."""
    resources = {
        part: {name: f"{amount}m" if name == "cpu" else amount for name, amount in amounts.items()}
        for part, amounts in (("requests", template.requests), ("limits", template.limits))
    }
    return {"kind": "Pod", "spec": {"containers": [{"name": "main", "resources": resources}]}}

"""Admission control for new pods and PVCs: PriorityClasses, LimitRanges, Pod Security, webhooks and ResourceQuotas."""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial, reduce
from typing import Any

import numpy as np
from msgspec import Struct

from gxsim.kube.apiserver import limit_range
from gxsim.kube.apiserver.admission_context import missing_priority_class, object_name, object_namespace
from gxsim.kube.apiserver.pod_references import missing_service_account_error
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.apiserver.pod_security import PodSecurityStandard, standard_from_labels
from gxsim.kube.apiserver.pod_security_enforcement import enforced_standard, pod_security_denial
from gxsim.kube.apiserver.quota import (
    ScopedQuota,
    add_usage,
    check_exceeded,
    check_required_resources,
    parse_quota,
    quota_headroom,
    subtract_usage,
    usage_by_quota,
)
from gxsim.kube.apiserver.validation.resources import all_resource_violations
from gxsim.kube.controllers.admission.new_defaults import defaulting_context, with_defaults
from gxsim.kube.controllers.admission.node_name import bind_by_node_name, block_on_delayed_claims
from gxsim.kube.controllers.admission.observed_admission import (
    ObservedDenials,
    apply_webhook_mutations,
    find_observed_denial,
)
from gxsim.kube.controllers.common.bad_revisions import inherit_failures
from gxsim.kube.controllers.common.informer import TOLERANCE_S, LogCursor
from gxsim.kube.controllers.volume.ephemeral_claims import AwaitedClaims, missing_ephemeral_claims
from gxsim.kube.state import ENDPOINT_READY, NO_OWNER, PENDING, PHASE_RUNNING, ClusterState, Event, top_owner
from gxsim.kube.state.applied_objects import AppliedObjects
from gxsim.kube.state.control_plane import FailingServices, QuotaOverrides
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.k8s.cluster import Claim, Cluster
from gxsim.model.k8s.denial import (
    INVALID,
    LIMIT_RANGE,
    POD_SECURITY,
    PRIORITY_CLASS_NAME,
    QUOTA_UNSPECIFIED,
    RUNTIME_CLASS_NAME,
    SERVICE_ACCOUNT_NAME,
    TERMINATING,
    WEBHOOK,
    Denial,
)
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.pod import REVISION_LABEL, PodTemplate
from gxsim.model.k8s.webhook import Webhook, WebhookBackend, WebhookCall


def find_webhook_denial(state: ClusterState, template: PodTemplate) -> Denial | None:
    """Return the denial from the first unavailable webhook that matches pods of *template*, or None."""
    cluster = state.cluster
    if denial := find_orphaned_webhook_denial(cluster, template):
        return denial
    for webhook in cluster.webhooks:
        is_failing = webhook.service in state.records.get_or_create(FailingServices).names
        if is_failing and webhook.matches(template.namespace, template.labels, cluster.namespaces):
            return unavailable_webhook_denial(webhook, has_endpoint=_has_endpoint(state, webhook))
    return None


def find_orphaned_webhook_denial(cluster: Cluster, template: PodTemplate) -> Denial | None:
    """Return the denial from the first webhook that surely matches pods of *template* and that nothing answers."""
    for webhook in filter(cluster.is_orphaned, cluster.fail_closed_webhooks):
        is_certain = WebhookCall.NEW_POD in webhook.calls and webhook.is_match_known(template.namespace)
        if is_certain and webhook.matches(template.namespace, template.labels, cluster.namespaces):
            advice = (
                f"restore Service {webhook.service} and its pods, or delete {webhook.kind} {webhook.configuration} "
                "if its software is uninstalled"
            )
            return replace(unavailable_webhook_denial(webhook, has_endpoint=False), advice=advice)
    return None


def unavailable_webhook_denial(webhook: Webhook, *, has_endpoint: bool) -> Denial:
    """Build the denial for an unavailable *webhook*. It is a timeout if its Service has an endpoint.

    The wording follows k8s.io/apiserver: callHook in pkg/admission/plugin/webhook/validating/dispatcher.go, and
    pkg/util/proxy/proxy.go.
    """
    name = name_in(webhook.service)
    if has_endpoint:
        error = "context deadline exceeded"
    elif webhook.backend is WebhookBackend.NO_SERVICE:
        error = f'service "{name}" not found'
    else:
        error = f'no endpoints available for service "{name}"'
    call = f'failed to call webhook: Post "{webhook.url}": {error}'
    problem = f'Internal error occurred: failed calling webhook "{webhook.name}": {call}'
    return Denial(problem=problem, rule=WEBHOOK, rule_name=webhook.name)


def _has_endpoint(state: ClusterState, webhook: Webhook) -> bool:
    service = next(service for service in state.cluster.services if service.key == webhook.service)
    return bool((state.pod_endpoint[service_pod_mask(state, service)] == ENDPOINT_READY).any())


QuotaUsage = Mapping[str, Quantities]  # Quota usage by ResourceQuota name.
Combine = Callable[[QuotaUsage, QuotaUsage], dict[str, Quantities]]  # add_usage or subtract_usage

POD_OBJECTS = "count/pods"
MAX_LABEL_VALUE_LENGTH = 63  # LabelValueMaxLength in apimachinery pkg/util/validation


class AdmissionError(Exception):
    """Raised when the API server rejects a request. ``denial`` holds the reason."""

    def __init__(self, denial: Denial):
        super().__init__(str(denial))
        self.denial = denial


@dataclass(frozen=True, slots=True)
class AdmissionVerdict:
    """The part of an admission decision that is independent of quota usage: any denial, and the quota requested."""

    denial: Denial | None
    demands: QuotaUsage


class AdmissionCache(Struct):
    """State record that caches admission verdicts and quota usage. Copies share it until their policies change."""

    by_template: dict[PodTemplate, AdmissionVerdict] = {}
    # By namespace: the templates of the pods that were last counted from scratch, and their total usage.
    totals: dict[str, tuple[list[PodTemplate], dict[str, Quantities]]] = {}

    def copy(self) -> AdmissionCache:
        return AdmissionCache(self.by_template, self.totals)

    def detach(self) -> None:
        """Start an empty cache, and leave the old one to the other copies."""
        self.by_template, self.totals = {}, {}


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
        judgements: AdmissionCache | None = None,
    ):
        self.binds_named, self._verdicts = binds_named, judgements or AdmissionCache()
        self.sync_phase_s, self.sync_period_s = sync_phase_s, sync_period_s
        self.used: dict[str, dict[str, Quantities]] = defaultdict(dict)
        self._bounds = state.records.get_or_create(QuotaOverrides)
        self._observed_denials = state.records.get_or_create(ObservedDenials)
        self._applied = state.records.get_or_create(AppliedObjects)
        self._read_policies(state.cluster)
        self._counted: dict[int, int] = {}  # Pod charged to quotas -> its template row
        self._stored: dict[int, int] = {}  # Pod charged only to count/pods -> its template row
        self._stuck_s: dict[int, float] = {}  # Terminating pod -> when it stops being charged
        self._claims: dict[str, Claim] = {}  # Charged PVCs by key.
        self._pods, self._claim_keys = LogCursor(), LogCursor()
        self._new_pods: dict[str, dict[int, None]] = {}  # Unprocessed pod changes of each namespace counted so far.
        # Unprocessed PVC creations and deletions by namespace.
        self._new_claims: dict[str, list[tuple[Claim, Combine]]] = defaultdict(list)

    def _read_policies(self, cluster: Cluster) -> None:
        """Load the quotas, LimitRanges, classes and namespaces of *cluster*, keeping changed quota limits."""
        self.quotas: dict[str, dict[str, ScopedQuota]] = defaultdict(dict)
        for manifest in cluster.quotas:
            self.quotas[object_namespace(manifest)][object_name(manifest)] = parse_quota(dict(manifest))
        for (namespace, name), hard in self._bounds.hard.items():
            self._set_hard_limits(namespace, name, hard)
        self.limit_ranges: dict[str, list[dict[str, Any]]] = defaultdict(list)
        for manifest in sorted(cluster.limit_ranges, key=object_name):
            self.limit_ranges[object_namespace(manifest)].append(dict(manifest))
        self.priority_classes = {priority_class.name for priority_class in cluster.priority_classes}
        self.runtime_classes, self._has_new_defaults = cluster.runtime_classes, cluster.has_new_defaults
        self.context = defaulting_context(cluster)
        self._defaulted: dict[PodTemplate, PodTemplate] = {}
        self._namespaces, self._without_account = cluster.namespaces, partial(missing_service_account_error, cluster)
        self._terminating = cluster.terminating_namespaces
        # Pod Security denials by (template, owner, level).
        self._insecure: dict[tuple[PodTemplate, int, PodSecurityStandard], Denial | None] = {}

    def reload_policies(self, state: ClusterState, applied: Cluster) -> None:
        """Reload the policies after the objects in *applied* were added to ``state.cluster``.

        Denials observed in the snapshot are dropped if an applied object could have caused them.
        """
        before = {name: standard_from_labels(self._namespaces.get(name, {})) for name in applied.namespaces}
        relabelled = {name for name, standard in before.items() if standard != enforced_standard(state.cluster, name)}
        self._read_policies(state.cluster)
        self._verdicts.detach()
        for quota in applied.quotas:
            self.set_quota(object_namespace(quota), object_name(quota), (quota.get("spec") or {}).get("hard") or {})
        limited = set(map(object_namespace, applied.limit_ranges))
        classes = {priority_class.name for priority_class in applied.priority_classes}
        self._observed_denials.owners = {
            owner: observed
            for owner, observed in self._observed_denials.owners.items()
            if not (observed.namespace in limited and observed.denial.rule in (LIMIT_RANGE, INVALID, QUOTA_UNSPECIFIED))
            and not (observed.namespace in relabelled and observed.denial.rule == POD_SECURITY)
            and observed.denial.missing_priority_class not in classes
        }

    def set_quota(self, namespace: str, name: str, hard: Mapping[str, object]) -> None:
        """Replace a ResourceQuota's ``spec.hard``, keeping its scopes. Existing usage may exceed the new limits."""
        self._bounds.hard[namespace, name] = dict(hard)
        self._observed_denials.owners = {
            owner: observed
            for owner, observed in self._observed_denials.owners.items()
            if (observed.namespace, observed.denial.exceeded_quota) != (namespace, name)
        }
        self._set_hard_limits(namespace, name, hard)
        self._verdicts.detach()
        self.used.clear()
        self._new_pods.clear()
        self._counted.clear()
        self._stored.clear()
        self._stuck_s.clear()
        self._claims.clear()
        self._new_claims.clear()
        self._pods, self._claim_keys = LogCursor(), LogCursor()  # Recount everything from the start of the logs.

    def _set_hard_limits(self, namespace: str, name: str, hard: Mapping[str, object]) -> None:
        bounds = parse_quota({"metadata": {"name": name}, "spec": {"hard": dict(hard)}}).hard
        quota = self.quotas[namespace].get(name)
        self.quotas[namespace][name] = ScopedQuota(name=name, hard=bounds, scopes=quota.scopes if quota else ())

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
        template = self.mutate(state, template, owner)
        verdict = self._validate_new_pod(state, template, owner)
        observed = find_observed_denial(state, owner)
        if verdict.denial is None and (webhook_denial := find_webhook_denial(state, template)):
            if observed is not None and observed.denial.rule == WEBHOOK:
                # The simulated webhook failure explains the observed denial and determines when it ends.
                del self._observed_denials.owners[owner]
            raise AdmissionError(webhook_denial)
        self._admit(state, template.namespace, verdict, now, plural="pods", name=name)
        if observed is not None and (observed.share is None or self.charged_pods(state, owner, now) >= observed.share):
            raise AdmissionError(observed.denial)
        pod = state.create(name, template, now=now, owner=owner, ordinal=ordinal)
        node = state.node_index.get(template.node_name, PENDING)
        if self.binds_named and node != PENDING and state.node_exists[node]:
            bind_by_node_name(state, pod, node)
        inherit_failures(state, pod)
        if template.ephemeral_volumes:
            self.create_ephemeral_claims(state, pod, now)
        if template.claims and state.pod_node[pod] != PENDING:
            block_on_delayed_claims(state, pod, now)
        return pod

    def check_pod(self, state: ClusterState, name: str, template: PodTemplate, *, now: float, owner: int) -> None:
        """Raise AdmissionError if the input's policies would reject the pod now. Nothing is created."""
        verdict = self._validate_new_pod(state, self.mutate(state, template, owner), owner)
        self._admit(state, template.namespace, verdict, now, plural="pods", name=name)

    def quota_headroom(
        self, state: ClusterState, owner: int, *, now: float, claims: Iterable[Claim] = ()
    ) -> tuple[int, Denial | None]:
        """Return how many more pods of *owner* would be admitted, each with *claims*, and the denial for the next one.

        The denial is None if there is no limit.
        """
        template = state.owners[owner].template
        verdict = self._validate_new_pod(state, self.mutate(state, template, owner), owner)
        if verdict.denial:
            return 0, verdict.denial
        self._update_usage(state, template.namespace, now)
        request = reduce(add_usage, map(self.claim_demands, claims), dict(verdict.demands))
        return quota_headroom([*self.quotas[template.namespace].values()], self.used[template.namespace], request)

    def mutate(self, state: ClusterState, template: PodTemplate, owner: int) -> PodTemplate:
        """Return *template* as mutating admission would store it for a new pod of *owner*."""
        return self._with_defaults(template, apply_webhook_mutations(state, owner, template))

    def replacement_denial(self, state: ClusterState, pod: int, stored: PodTemplate) -> Denial | None:
        """Return the denial for a replacement of *pod* at t = 0, or None if it is admitted.

        *pod* is assumed to have released its quota. *stored* is the replacement's template after mutation.
        """
        verdict, namespace = self._validate_new_pod(state, stored, int(state.pod_owner[pod])), stored.namespace
        if verdict.denial or not any(verdict.demands.values()):
            return verdict.denial
        self._update_usage(state, namespace, 0.0)
        used = subtract_usage(self.used[namespace], self._validate_template(state.template_of(pod)).demands)
        return check_exceeded(self.quotas[namespace].values(), used, verdict.demands)

    def create_ephemeral_claims(self, state: ClusterState, pod: int, now: float) -> None:
        """Create the PVCs of the pod's ephemeral volumes.

        If one is rejected, emit an Event and queue the pod for a retry.
        """
        if rejected := self.create_missing_claims(state, pod, now):
            state.records.get_or_create(AwaitedClaims).pods.append(pod)
            claim, denial = rejected
            message = f"ephemeral volume {claim.name.removeprefix(f'{claim.pod}-')}: create PVC {claim.name}: {denial}"
            state.emit(Event(max(now, 0.0), "Pod", state.pod_key(pod), "FailedBinding", message))

    def create_missing_claims(self, state: ClusterState, pod: int, now: float) -> tuple[Claim, Denial] | None:
        """Create the missing PVCs of the pod's ephemeral volumes.

        Return the first rejected PVC and its denial, or None.
        """
        for claim in missing_ephemeral_claims(state, pod):
            try:
                self.create_claim(state, claim, now=now)
            except AdmissionError as error:
                return claim, error.denial
        return None

    def check_claim(self, state: ClusterState, claim: Claim, *, now: float = 0.0) -> None:
        """Raise AdmissionError if a LimitRange or ResourceQuota would reject the PVC now."""
        denial = limit_range.check_limit_ranges(dict(claim.manifest), self.limit_ranges.get(claim.namespace, ()))
        verdict = AdmissionVerdict(denial, self.claim_demands(claim))
        self._admit(state, claim.namespace, verdict, now, plural="persistentvolumeclaims", name=claim.name)

    def create_claim(self, state: ClusterState, claim: Claim, *, now: float = 0.0) -> None:
        """Admit and create a PVC. Raise AdmissionError if it is rejected."""
        self.check_claim(state, claim, now=now)
        state.storage.put_claim(claim)

    def quota_usage(self, state: ClusterState, namespace: str, now: float) -> QuotaUsage:
        """Return what the pods and PVCs of *namespace* use of each of its quotas."""
        self._update_usage(state, namespace, now)
        return self.used[namespace]

    def charged_pods(self, state: ClusterState, owner: int, now: float) -> int:
        """Return how many pods of *owner* count against quotas."""
        self._update_usage(state, state.owners[owner].namespace, now)
        return sum(int(state.pod_owner[pod]) == owner for pod in self._counted)

    @property
    def steady_s(self) -> float:
        """The time after which no more quota is freed merely by time passing."""
        return max(self._stuck_s.values(), default=-math.inf)

    def template_denial(self, state: ClusterState, template: PodTemplate, owner: int = NO_OWNER) -> Denial | None:
        """Return the denial that applies to every pod of *template* regardless of quota usage, or None."""
        denial = self._validate_new_pod(state, template, owner).denial
        return denial or find_orphaned_webhook_denial(state.cluster, template)

    def _with_defaults(self, original: PodTemplate, stored: PodTemplate) -> PodTemplate:
        """Return *stored*, the mutated form of *original*, with the current LimitRange and priority defaults."""
        if not (self._applied.has_defaults or self._has_new_defaults):
            return stored
        if stored not in self._defaulted:
            self._defaulted[stored] = with_defaults(original, stored, self.context)
        return self._defaulted[stored]

    def _admit(
        self, state: ClusterState, namespace: str, verdict: AdmissionVerdict, now: float, *, plural: str, name: str
    ) -> None:
        """Raise AdmissionError for the object *plural*/*name* if *verdict* has a denial or would exceed a quota."""
        denial = verdict.denial
        if denial is None and any(verdict.demands.values()):
            self._update_usage(state, namespace, now)
            denial = check_exceeded(self.quotas[namespace].values(), self.used[namespace], verdict.demands)
        if denial is not None:
            raise AdmissionError(replace(denial, plural=plural, name=name))

    def _validate_new_pod(self, state: ClusterState, template: PodTemplate, owner: int) -> AdmissionVerdict:
        """Return the verdict for a new pod of *owner*, adding Pod Security, which runs just before quota."""
        verdict = self._validate_template(template)
        is_rejected = verdict.denial is not None and verdict.denial.rule != QUOTA_UNSPECIFIED
        if is_rejected or template.namespace not in state.cluster.pod_security:
            return verdict
        cache_key = template, owner, enforced_standard(state.cluster, template.namespace)
        if cache_key not in self._insecure:
            key = None if owner == NO_OWNER else state.owners[top_owner(state, owner)].full_key
            self._insecure[cache_key] = pod_security_denial(state.cluster, template, key)
        denial = self._insecure[cache_key]
        return replace(verdict, denial=denial) if denial else verdict

    def _validate_template(self, template: PodTemplate) -> AdmissionVerdict:
        """Return the cached verdict for *template*, excluding Pod Security and webhooks."""
        verdicts = self._verdicts.by_template
        if template not in verdicts:
            manifest, namespace = dict(template.manifest) or _synthetic_manifest(template), template.namespace
            quotas = list(self.quotas.get(namespace, {}).values())
            no_account = self._without_account(template)
            denial = (
                self._check_namespace_lifecycle(namespace)
                or self._check_priority_class(template.priority_class_name)
                or template.refusal
                or (Denial(problem=no_account, pod_field=SERVICE_ACCOUNT_NAME) if no_account else None)
                or self._check_runtime_class(manifest)
                or _check_pod_validation(template)
                or self._check_limit_ranges(manifest, namespace)
                or check_required_resources(quotas, manifest)
            )
            verdicts[template] = AdmissionVerdict(denial, usage_by_quota(quotas, manifest))
        return verdicts[template]

    def _check_namespace_lifecycle(self, namespace: str) -> Denial | None:
        """Return a denial if *namespace* is being deleted (k8s.io/apiserver, plugin namespace/lifecycle)."""
        if namespace not in self._terminating:
            return None
        problem = f"unable to create new content in namespace {namespace} because it is being terminated"
        return Denial(problem=problem, rule=TERMINATING, rule_name=namespace)

    def _check_priority_class(self, name: str) -> Denial | None:
        problem = missing_priority_class(name, self.priority_classes)
        return Denial(problem=problem, pod_field=PRIORITY_CLASS_NAME, missing_priority_class=name) if problem else None

    def _check_runtime_class(self, pod: dict[str, Any]) -> Denial | None:
        """Return a denial if the pod's RuntimeClass is known not to exist (plugin/pkg/admission/runtimeclass)."""
        name = pod["spec"].get("runtimeClassName")
        is_missing = name and self.runtime_classes is not None and name not in self.runtime_classes
        problem = f'pod rejected: RuntimeClass "{name}" not found'
        return Denial(problem=problem, pod_field=RUNTIME_CLASS_NAME) if is_missing else None

    def _check_limit_ranges(self, pod: dict[str, Any], namespace: str) -> Denial | None:
        """Return a denial if *pod* violates a LimitRange, or if a default limit is below its request.

        Workload templates are stored without LimitRange defaults, so only their pods can fail this check.
        """
        limit_ranges = self.limit_ranges.get(namespace, ())
        if not limit_ranges:
            return None
        problem = next((str(violation) for violation in all_resource_violations(pod["spec"])), "")
        if problem:
            return Denial(
                problem=problem, rule=INVALID, rule_name=limit_range.find_low_default_limit(pod, limit_ranges)
            )
        return limit_range.check_limit_ranges(pod, limit_ranges)

    def pod_demands(self, stored: PodTemplate) -> QuotaUsage:
        """Return what a pod with the mutated template *stored* counts against each ResourceQuota, by quota name."""
        return self._validate_template(stored).demands

    def claim_demands(self, claim: Claim) -> QuotaUsage:
        """Return the resources that the PVC *claim* counts against each ResourceQuota, by quota name."""
        return usage_by_quota(self.quotas.get(claim.namespace, {}).values(), dict(claim.manifest))

    # ---- quota usage --------------------------------------------------------------------------------------------

    def _update_usage(self, state: ClusterState, namespace: str, now: float) -> None:
        """Update the quota usage of *namespace*.

        New objects are charged. Finished, deleted and stuck terminating pods are released.
        """
        self._queue_pod_changes(state)
        changed = self._new_pods[namespace] if namespace in self._new_pods else self._count_namespace(state, namespace)
        self._new_pods[namespace] = {}
        for pod in changed:
            if pod in self._stored:
                self._adjust_pod_count(state.templates[self._stored.pop(pod)], subtract_usage)
            if not state.pod_exists[pod] or state.pod_phase[pod] > PHASE_RUNNING:
                self._release_pod(state, pod)
                continue
            if state.pod_terminating[pod]:
                self._stuck_s[pod] = self._release_s(state, pod)
            self._charge_pod(state, pod)  # Includes pods that are already terminating when first seen.
        for pod in [p for p, release_s in self._stuck_s.items() if release_s <= now + TOLERANCE_S]:
            self._release_pod(state, pod)
        self._queue_claim_changes(state)
        for claim, combine in self._new_claims.pop(namespace, ()):
            self._adjust_usage(namespace, self.claim_demands(claim), combine)

    def _queue_pod_changes(self, state: ClusterState) -> None:
        """Queue the pods that changed since the last call for their namespace's next quota update."""
        if not self._new_pods:
            self._pods.seen = len(state.touched)
        for pod in self._pods.read_new(state.touched):
            queued = self._new_pods.get(state.template_of(pod).namespace)
            if queued is not None:
                queued[pod] = None

    def _count_namespace(self, state: ClusterState, namespace: str) -> list[int]:
        """Charge all unfinished pods of *namespace*, and return those of its pods that are finished or terminating.

        Runs from the same initial state usually find the same pods, so they share the total.
        """
        is_inside = np.zeros(len(state.templates), bool)
        is_inside[list(state.templates_in(namespace))] = True
        pods = np.flatnonzero(is_inside[state.pod_template] & state.pod_exists)
        is_unfinished = state.pod_phase[pods] <= PHASE_RUNNING
        rows = state.pod_template[pods[is_unfinished]].tolist()
        self._counted.update(zip(pods[is_unfinished].tolist(), rows, strict=True))
        templates, totals = [state.templates[row] for row in rows], self._verdicts.totals
        if namespace not in totals or totals[namespace][0] != templates:
            for template in templates:
                self._adjust_usage(namespace, self._validate_template(template).demands, add_usage)
            totals[namespace] = templates, self.used[namespace]
        self.used[namespace] = totals[namespace][1]
        return pods[~is_unfinished | state.pod_terminating[pods]].tolist()

    def _queue_claim_changes(self, state: ClusterState) -> None:
        """Queue the PVCs created or deleted since the last call for their namespace's next quota update."""
        keys, claims = self._claim_keys.read_new(state.storage.touched_claims), state.storage.claims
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

    def _charge_pod(self, state: ClusterState, pod: int) -> None:
        """Add *pod* to the quota usage of its namespace, unless it is already counted."""
        if pod in self._counted:
            return
        index = self._counted[pod] = int(state.pod_template[pod])
        template = state.templates[index]
        self._adjust_usage(template.namespace, self._validate_template(template).demands, add_usage)

    def _release_pod(self, state: ClusterState, pod: int) -> None:
        """Release the pod's quota, except for ``count/pods`` while the object still exists."""
        self._stuck_s.pop(pod, None)
        index = self._counted.pop(pod, None)
        if index is not None:
            template = state.templates[index]
            self._adjust_usage(template.namespace, self._validate_template(template).demands, subtract_usage)
        if state.pod_exists[pod] and pod not in self._stored:
            self._stored[pod] = int(state.pod_template[pod])
            self._adjust_pod_count(state.templates[self._stored[pod]], add_usage)

    def _adjust_pod_count(self, template: PodTemplate, combine: Combine) -> None:
        """Add or subtract one pod in ``count/pods``, which counts a pod until it is deleted.

        See PodUsageFunc in pkg/quota/v1/evaluator/core/pods.go.
        """
        demands = self._validate_template(template).demands.items()
        counts = {quota: {POD_OBJECTS: usage[POD_OBJECTS]} for quota, usage in demands if POD_OBJECTS in usage}
        self._adjust_usage(template.namespace, counts, combine)

    def _adjust_usage(self, namespace: str, amounts: QuotaUsage, combine: Combine) -> None:
        """Add *amounts* to the quota usage of *namespace*, or subtract them, according to *combine*."""
        if any(amounts.values()):
            self.used[namespace] = combine(self.used[namespace], amounts)


def _check_pod_validation(template: PodTemplate) -> Denial | None:
    """Return a denial if the template is valid in a workload but not as a pod (pkg/apis/core/validation/validation.go).

    A StatefulSet's revision label starts with its name and can therefore be too long (kubernetes issue 64023).
    """
    revision = template.labels.get(REVISION_LABEL, "")
    if len(revision) > MAX_LABEL_VALUE_LENGTH:
        problem = (
            f'metadata.labels: Invalid value: "{revision}": must be no more than {MAX_LABEL_VALUE_LENGTH} characters'
        )
        return Denial(problem=problem, rule=INVALID)
    for group, containers in (("containers", template.containers), ("initContainers", template.init_containers)):
        for index, container in enumerate(containers):
            if container.image != container.image.strip():
                value = f'spec.{group}[{index}].image: Invalid value: "{container.image}"'
                return Denial(problem=f"{value}: must not have leading or trailing whitespace", rule=INVALID)
    return None


def _synthetic_manifest(template: PodTemplate) -> dict[str, Any]:
    """Build a single-container Pod manifest for a template that was not loaded from one."""
    resources = {
        part: {name: f"{amount}m" if name == "cpu" else amount for name, amount in amounts.items()}
        for part, amounts in (("requests", template.requests), ("limits", template.limits))
    }
    return {"kind": "Pod", "spec": {"containers": [{"name": "main", "resources": resources}]}}

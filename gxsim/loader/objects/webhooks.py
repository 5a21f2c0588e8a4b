"""Validating- and MutatingWebhookConfigurations into Webhooks, and what is assumed or not modelled of them."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import astuple, dataclass, replace
from itertools import chain
from typing import Any

from gxsim.kube.decode import structs as kubernetes
from gxsim.kube.decode.selectors import label_selector
from gxsim.kube.decode.structs import fields_of
from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, Unmodelled
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.k8s.webhook import NAMESPACE_LABEL, WEBHOOK_KINDS, Webhook
from gxsim.util.units import listed

GROUP = "admissionregistration.k8s.io"
# Defaults of failurePolicy and timeoutSeconds: kubernetes pkg/apis/admissionregistration/{v1,v1beta1}/defaults.go.
DEFAULTS, BETA_DEFAULTS = ("Fail", 10), ("Ignore", 30)
DECISIONS = "the decisions and mutations of its webhooks"


@dataclass(frozen=True, slots=True)
class Request:
    """What a client asks of the API server, in version v1 of *group*."""

    operation: str
    resource: str
    subresource: str = ""
    group: str = ""


NEW_POD = Request("CREATE", "pods")
UNFOLLOWED = {  # other requests of a run, which gxsim lets pass whether or not their webhook answers
    "evictions": Request("CREATE", "pods", "eviction"),
    "pod deletions": Request("DELETE", "pods"),
    "pod bindings": Request("CREATE", "pods", "binding"),
    "new PVCs": Request("CREATE", "persistentvolumeclaims"),
    "new ReplicaSets": Request("CREATE", "replicasets", group="apps"),
    "new Jobs": Request("CREATE", "jobs", group="batch"),
}
RULE_WORDS = frozenset(  # all that decides whether a rule matches one of them
    ("*", "v1", "Namespaced", "Cluster", *chain.from_iterable(map(astuple, (NEW_POD, *UNFOLLOWED.values()))))
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Configuration:
    """One object of the input; ``closed`` are its webhooks with ``failurePolicy: Fail``."""

    kind: str
    name: str
    closed: tuple[kubernetes.Webhook, ...]
    default_timeout_s: int
    source: str

    def unmodelled(self, reason: str, about: str = "") -> Unmodelled:
        return Unmodelled(kind=self.kind, name=self.name, source=self.source, reason=reason, about=about)


def is_configuration(obj: Mapping[str, Any]) -> bool:
    """Whether *obj* configures admission webhooks."""
    return obj["kind"] in WEBHOOK_KINDS and str(obj.get("apiVersion") or GROUP).partition("/")[0] == GROUP


def configuration(obj: Mapping[str, Any], source: str) -> Configuration:
    """The Configuration that *obj* is; raises ValueError where a field has another shape."""
    read = fields_of(kubernetes.WebhookConfiguration, obj)
    policy, timeout_s = BETA_DEFAULTS if obj.get("apiVersion") == f"{GROUP}/v1beta1" else DEFAULTS
    closed = tuple(hook for hook in read.webhooks or () if (hook.failure_policy or policy) == "Fail")
    name = read.metadata.name
    return Configuration(kind=obj["kind"], name=name, closed=closed, default_timeout_s=timeout_s, source=source)


def with_webhooks(cluster: Cluster, configurations: Iterable[Configuration], declared: Collection[str]) -> Cluster:
    """*cluster* with the webhooks whose loss refuses pods, in the order in which they are called, and notes on all.

    *declared* are the namespaces whose Namespace objects the input has.
    """
    webhooks, unmodelled, assumed = list[Webhook](), list[Unmodelled](), list[Note]()
    for given in sorted(configurations, key=lambda given: (WEBHOOK_KINDS.index(given.kind), given.name)):
        unmodelled += _unmodelled(given)
        for hook in (hook for hook in given.closed if _is_called(hook, NEW_POD)):
            webhook = _webhook(given, hook)
            if webhook is None:
                assumptions = ["assumed available because it is called by URL"]
            elif unknown := _unknown_pods(cluster, webhook.service):
                assumptions = [f"assumed available because its Service {webhook.service} {unknown}"]
            else:
                webhooks.append(webhook)
                assumptions = list(_assumed_matches(hook, webhook, cluster.namespaces.keys() - declared))
            subject = f"webhook {hook.name}"
            assumed += (
                Note(category=ASSUMED, subject=subject, reason=reason, source=given.source, about=ABOUT_SERVICES)
                for reason in assumptions
            )
    return replace(
        cluster,
        webhooks=tuple(webhooks),
        unmodelled=(*cluster.unmodelled, *unmodelled),
        notes=(*cluster.notes, *(entry.note for entry in unmodelled), *assumed),
    )


def _webhook(given: Configuration, hook: kubernetes.Webhook) -> Webhook | None:
    """The Webhook that *hook* is; None where it names no Service."""
    service = hook.client_config.service
    if service is None:
        return None
    return Webhook(
        kind=given.kind,
        configuration=given.name,
        name=hook.name,
        service=f"{service.namespace}/{service.name}",
        port=service.port,
        path=service.path,
        timeout_s=hook.timeout_seconds or given.default_timeout_s,
        namespace_selector=label_selector(hook.namespace_selector) or LabelSelector(),
        object_selector=label_selector(hook.object_selector) or LabelSelector(),
        source=given.source,
    )


def _unmodelled(given: Configuration) -> Iterator[Unmodelled]:
    yield given.unmodelled(DECISIONS)
    requests = [name for name, asked in UNFOLLOWED.items() if any(_is_called(hook, asked) for hook in given.closed)]
    if requests:
        yield given.unmodelled(f"rejection of {listed(requests)} while its webhook is down", ABOUT_SERVICES)


def _is_called(hook: kubernetes.Webhook, request: Request) -> bool:
    """Whether a rule of *hook* matches *request*, which is about an object in a namespace.

    Source: Matcher in k8s.io/apiserver pkg/admission/plugin/webhook/predicates/rules/rules.go.
    """
    return any(
        rule.scope in ("*", "Namespaced")
        and _has(rule.operations, request.operation)
        and _has(rule.api_groups, request.group)
        and _has(rule.api_versions, "v1")
        and any(
            _has([resource], request.resource) and _has([subresource], request.subresource)
            for resource, _, subresource in (written.partition("/") for written in rule.resources or ())
        )
        for rule in hook.rules or ()
    )


def _has(values: Collection[str] | None, value: str) -> bool:
    return values is not None and ("*" in values or value in values)


def _unknown_pods(cluster: Cluster, key: str) -> str:
    """Why the input does not tell whether the Service *key* answers; empty where it does."""
    service = next((service for service in cluster.services if service.key == key), None)
    if service is None:
        return "is not in the input"
    templates = chain((workload.template for workload in cluster.workloads), (pod.template for pod in cluster.pods))
    has_pods = bool(service.endpoints) or any(map(service.reaches, templates))
    return "" if has_pods and not service.outside_endpoints else "has no pods in the input"


def _assumed_matches(hook: kubernetes.Webhook, webhook: Webhook, undeclared: Collection[str]) -> Iterator[str]:
    """What is assumed of which pods *webhook* matches; of *undeclared* namespaces the input has only the names."""
    if hook.match_conditions:
        yield "its matchConditions are assumed to match every pod"
    keys = sorted({requirement.key for requirement in webhook.namespace_selector.requirements} - {NAMESPACE_LABEL})
    if keys and undeclared:
        yield f"no Namespace object for {listed(sorted(undeclared), 3)}; assumed not to have the label {listed(keys)}"

"""Say what admission adds to the pods of manifests: sidecars that are assumed, and mutations that are unknown.

The running pods of a snapshot show what they got, and their replacements get the same.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.kube.controllers.admission.sidecar_injection import (
    find_injectors,
    find_namespace,
    find_requested_injectors,
    find_sidecar,
    inject_sidecars,
    is_quantity,
    read_overrides,
)
from gxsim.kube.decode.selectors import selector_from_dict
from gxsim.loader.files.documents import Document, describe_document
from gxsim.model.base.notes import ASSUMED, NOT_MODELLED, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.injectors import (
    COLLECTOR_OPT_IN,
    INJECTORS,
    ISTIO,
    ISTIO_NAMESPACE_LABEL,
    ISTIO_ROOT_NAMESPACE,
    InjectionRequest,
    find_namespace_node_selectors,
    find_other_opt_ins,
    suggests_injection,
)
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, Cluster, Workload
from gxsim.model.k8s.injection import NamespaceMetadata
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.k8s.webhook import MUTATING, NAMESPACE_LABEL
from gxsim.util.nested_fields import field_at, list_at, mapping_at, text_at
from gxsim.util.units import listed

POLICY, BINDING = "MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"
GENERATING_POLICY = "GeneratingPolicy"
MUTATOR_KINDS = (
    *(POLICY, "MutatingPolicy", GENERATING_POLICY, "ClusterPolicy", "Policy"),
    *("Assign", "SidecarSet", MUTATING),
)
# Words in a mutation that can change where a pod fits. The last ones call an injector.
_DECISIVE = re.compile(
    r"\b(requests|limits|replicas|nodeSelector|nodeName|affinity|topologySpreadConstraints"
    r"|istio-injection|agent-inject)\b|(/|~1)inject\b"
)
_NAMESPACE_LIMIT = re.compile(r"\b(limitrange|resourcequota)s?\b", re.IGNORECASE)
_REMOVAL = re.compile(r"""\bop\\?"?: *\\?["']?remove""")
_ADDITION = re.compile(r"""\bop\\?"?: *\\?["']?(add|replace)""")
_NULLED = re.compile(r'"\w+": (null|\{("[\w-]+": null(, )?)+\})')  # a merge patch that deletes the field
_ONLY_IF_ABSENT = re.compile(r'"(requests|limits)": \{("\+\([\w-]+\)": "[^"]*"(, )?)+\}')  # Kyverno's add anchor


class _PodSource(NamedTuple):
    """A workload or bare pod. ``running`` is the template of its pods in the snapshot, or None if it has none."""

    ref: ObjectRef
    template: PodTemplate
    labels: Mapping[str, str]
    running: PodTemplate | None
    source: str


class PendingInjection(NamedTuple):
    """A *sidecar* that the pods of *workload* ask for since a change, and that the simulated ones lack."""

    workload: Workload
    sidecar: str
    lacks_injector: bool = False

    @property
    def note(self) -> Note:
        ref = ObjectRef(*self.workload.full_key)
        when = "whose injector is not in the input" if self.lacks_injector else "that they get at their next restart"
        gap = Gap((ref,), GapReason.UNKNOWN_INJECTION, f"a sidecar ({self.sidecar}) {when}")
        return Note(category=NOT_MODELLED, subject=ref.with_kind, reason=f"the sidecar {self.sidecar}", gap=gap)


def find_pending_injections(before: Cluster, after: Cluster) -> Iterator[PendingInjection]:
    """Yield the sidecars that a change adds or enlarges without a rollout, or without an injector in the input."""
    if before.injection == after.injection and not after.injection.absent:
        return
    previous = {workload.full_key: workload.template for workload in before.workloads}
    for workload in filter(_runs_pods_always, after.workloads):
        old, new = previous.get(workload.full_key), workload.template
        if old is None:
            continue
        requested = list(find_requested_injectors(after, new))
        for injector in requested:
            if injector.container in after.injection.absent and injector not in find_requested_injectors(before, old):
                yield PendingInjection(workload, injector.name, lacks_injector=True)
        if old.manifest != new.manifest:  # the rollout injects its pods
            continue
        old_requests, new_requests = (inject_sidecars(cluster, new).requests for cluster in (before, after))
        if any(amount > old_requests.get(resource, 0) for resource, amount in new_requests.items()):
            yield PendingInjection(workload, listed([injector.name for injector in requested]))
        known = find_other_opt_ins(new, find_namespace(before, new.namespace))
        for key in find_other_opt_ins(new, find_namespace(after, new.namespace)):
            if key not in known:
                yield PendingInjection(workload, key)


def _runs_pods_always(workload: Workload) -> bool:
    """Return True for a top owner whose pods run all the time."""
    has_pods = workload.kind == "DaemonSet" or (workload.replicas > 0 and workload.kind in POD_REPLACING_KINDS)
    return has_pods and (workload.owner is None or bool(workload.operator_owner))


def find_injection_notes(
    cluster: Cluster, documents: Sequence[Document], live_namespaces: Mapping[str, NamespaceMetadata]
) -> Iterator[Note]:
    """Yield a gap for each workload whose new pods may differ from the simulated ones, and assumed sidecar sizes."""
    sources, mutators = list(_find_pod_sources(cluster)), list(find_pod_mutators(documents))
    has_collector = any(
        document.kind == "OpenTelemetryCollector" and text_at(document.value, "spec", "mode") == "sidecar"
        for document in documents
    )
    meshed = _find_namespaces_with_istio_objects(documents)
    for source in sources:
        namespace = find_namespace(cluster, source.ref.namespace)
        live_namespace = live_namespaces.get(source.ref.namespace, namespace)
        if source.running is source.template and live_namespace == namespace:
            continue  # its new pods get what the running ones got
        causes = _find_causes(cluster, mutators, source, source.template, namespace)
        if namespace is None and source.ref.namespace in meshed and _depends_on_namespace_label(cluster, source):
            causes.append(f"Istio (the input has its objects in {source.ref.namespace}, but not that Namespace)")
        if causes and source.running:
            shown = _find_causes(cluster, mutators, source, source.running, live_namespace)
            causes = [cause for cause in causes if cause not in shown]
        for cause in causes:
            if not (cause == COLLECTOR_OPT_IN and has_collector):  # which is a gap itself if it has requests
                gap = Gap((source.ref,), GapReason.UNKNOWN_INJECTION, cause)
                reason = f"what {cause} adds to its pods"
                subject = source.ref.with_kind
                yield Note(category=NOT_MODELLED, subject=subject, reason=reason, source=source.source, gap=gap)
    yield from _notes_on_relabelled_namespaces(cluster, live_namespaces)
    yield from _default_notes(cluster, [source.template for source in sources if source.running is None])


def _notes_on_relabelled_namespaces(cluster: Cluster, live: Mapping[str, NamespaceMetadata]) -> Iterator[Note]:
    """Yield a gap for each running workload to which the manifest of its Namespace adds a known sidecar."""
    if all(cluster.injection.namespaces.get(name) == metadata for name, metadata in live.items()):
        return
    running = replace(
        cluster,
        workloads=tuple(workload.live or workload for workload in cluster.workloads if workload.uid),
        namespaces={**cluster.namespaces, **{name: metadata.labels for name, metadata in live.items()}},
        injection=replace(cluster.injection, namespaces={**cluster.injection.namespaces, **live}),
    )
    names = {injector.name for injector in INJECTORS}  # ``_find_causes`` reports the others
    yield from (pending.note for pending in find_pending_injections(running, cluster) if pending.sidecar in names)


def _find_namespaces_with_istio_objects(documents: Sequence[Document]) -> set[str]:
    identities = (document.identity for document in documents if document.identity)
    namespaces = {namespace or DEFAULT_NAMESPACE for group, _, namespace, _ in identities if group in ISTIO.api_groups}
    return namespaces - {ISTIO_ROOT_NAMESPACE}


def _depends_on_namespace_label(cluster: Cluster, source: _PodSource) -> bool:
    """Return True if the pods of *source* are simulated without Istio's proxy, but their namespace may ask for it."""
    if source.running or ISTIO.container in cluster.injection.absent:
        return False
    if find_sidecar(ISTIO, source.template) or ISTIO in find_injectors(cluster, source.template):
        return False
    opted_in = NamespaceMetadata(labels={ISTIO_NAMESPACE_LABEL: "enabled"})
    return ISTIO.selects(InjectionRequest(source.template, opted_in))


def _find_pod_sources(cluster: Cluster) -> Iterator[_PodSource]:
    """Yield the workloads that run pods all the time, and the Pods among the manifests."""
    has_live_pods = any(pod.uid for pod in cluster.pods)
    for workload in filter(_runs_pods_always, cluster.workloads):
        running = (workload.live or workload).template if workload.uid and has_live_pods else None
        yield _PodSource(ObjectRef(*workload.full_key), workload.template, workload.labels, running, workload.source)
    for pod in cluster.pods:
        if not (pod.uid or pod.owner or pod.created_unix_s):
            ref = ObjectRef("Pod", pod.template.namespace, pod.name)
            yield _PodSource(ref, pod.template, pod.template.labels, None, pod.source)


def _find_causes(
    cluster: Cluster,
    mutators: Sequence[PodMutator],
    source: _PodSource,
    pod: PodTemplate,
    namespace: NamespaceMetadata | None,
) -> list[str]:
    """Name the labels, annotations and policies through which admission may change *pod* in an unknown way."""
    causes = [*find_other_opt_ins(pod, namespace), *find_namespace_node_selectors(pod, namespace)]
    for injector in find_injectors(cluster, pod):
        for field, value in read_overrides(injector, pod, namespace).items():
            if value and not is_quantity(value):
                causes.append(f"the invalid {injector.annotations[field]}")
    if pod.annotations and any(map(_exceeds_limit, _injected_containers(cluster, pod))):
        causes.append("a sidecar's request above its limit")
    labels = {**(namespace.labels if namespace else {}), NAMESPACE_LABEL: pod.namespace}
    for mutator in mutators:
        if mutator.selects(source.ref.kind, pod, source.labels, labels):
            causes.append(describe_document(mutator.document))
    return list(dict.fromkeys(causes))


def _injected_containers(cluster: Cluster, template: PodTemplate) -> list[Container]:
    pod = inject_sidecars(cluster, template)
    return [
        container for container in (*pod.containers, *pod.init_containers) if container.name in pod.assumed_containers
    ]


def _exceeds_limit(container: Container) -> bool:
    """Return True if the API server would reject *container*, unless the injector has a higher default limit."""
    return any(container.requests.get(resource, 0) > limit for resource, limit in container.limits.items())


def _default_notes(cluster: Cluster, templates: Sequence[PodTemplate]) -> Iterator[Note]:
    """Yield a note for each injector that gives pods of *templates* a sidecar of the documented size."""
    assumed = set()
    for template in templates:
        for injector in find_injectors(cluster, template):
            is_set = read_overrides(injector, template, find_namespace(cluster, template.namespace))
            if not (is_set or injector.container in cluster.injection.resources or find_sidecar(injector, template)):
                assumed.add(injector.container)
    for injector in INJECTORS:
        if injector.container in assumed:
            requests = [f"{name} {value}" for (part, name), value in injector.resources.items() if part == "requests"]
            reason = "the default; add its installation or a snapshot to the input"
            value = ", ".join(requests) or "none"
            yield Note(
                category=ASSUMED, subject=f"requests of the injected {injector.name}", value=value, reason=reason
            )


# ---- mutating policies and webhooks ---------------------------------------------------------------------------------
# The mutations themselves are not evaluated. Conditions and exclusions that are not read count as met, so that a
# mutator selects too many pods rather than too few.


@dataclass(frozen=True, slots=True, kw_only=True)
class PodMutator:
    """One rule of the object *document*. ``kinds`` and ``namespaces`` have lower-case patterns, and empty means all.

    One that ``fills_defaults`` changes only containers that lack a request. Pods must have annotations with keys
    that match all ``annotation_keys``.
    """

    document: Document
    kinds: tuple[str, ...] = ()
    namespaces: tuple[str, ...] = ()
    namespace_selectors: tuple[LabelSelector, ...] = ()
    pod_selectors: tuple[LabelSelector, ...] = ()
    annotation_keys: tuple[str, ...] = ()
    fills_defaults: bool = False

    def selects(self, kind: str, pod: PodTemplate, labels: Mapping[str, str], namespace: Mapping[str, str]) -> bool:
        """Return True if it may change the *pod* of a workload of this *kind* and *labels*. *namespace* has labels."""
        if self.fills_defaults and all({"cpu", "memory"} <= container.requests.keys() for container in pod.containers):
            return False
        if not all(any(fnmatchcase(key, pattern) for key in pod.annotations) for pattern in self.annotation_keys):
            return False
        if self.namespaces and not any(fnmatchcase(pod.namespace, pattern) for pattern in self.namespaces):
            return False
        if not all(selector.matches(namespace) for selector in self.namespace_selectors):
            return False
        for name, own_labels in (("pod", pod.labels), (kind.lower(), labels), ("namespace", namespace)):
            is_kind = not self.kinds or not {"*", name, f"{name}s"}.isdisjoint(self.kinds)
            if is_kind and all(selector.matches(own_labels) for selector in self.pod_selectors):
                return True
        return False


def find_pod_mutators(documents: Sequence[Document]) -> Iterator[PodMutator]:
    """Yield the rules among *documents* that may change what pods request or where they can run."""
    for document in documents:
        if document.kind not in MUTATOR_KINDS or document.identity is None:
            continue
        group, spec = document.identity[0], mapping_at(document.value, "spec")
        if document.kind == MUTATING:
            yield from _injecting_webhooks(document)
        elif document.kind in (POLICY, "MutatingPolicy") and _is_decisive(
            [spec.get("mutations"), spec.get("variables")]
        ):
            yield from _admission_policy(document, documents)
        elif group == "kyverno.io":
            yield from _kyverno_rules(document)
            yield from _kyverno_generate_rules(document)
        elif document.kind == GENERATING_POLICY:
            generated = [spec.get("generate"), spec.get("variables")]
            yield from _generated_limits(document, generated, mapping_at(spec, "matchConstraints"), "objectSelector")
        elif group == "mutations.gatekeeper.sh" and _is_decisive([spec.get("location"), spec.get("parameters")]):
            match = mapping_at(spec, "match")
            kinds = [kind for entry in list_at(spec, "applyTo") for kind in list_at(entry, "kinds")]
            yield _mutator(document, kinds, list_at(match, "namespaces"), [match], "labelSelector")
        elif group == "apps.kruise.io" and _is_decisive([spec.get("containers"), spec.get("initContainers")]):
            yield _mutator(document, ["Pod"], filter(None, [spec.get("namespace")]), [spec], "selector")


def _is_decisive(mutation: Any) -> bool:
    text = _NULLED.sub("", json.dumps(mutation, default=str))
    only_removes = _REMOVAL.search(text) and not _ADDITION.search(text)
    return bool(_DECISIVE.search(text)) and not only_removes


def _injecting_webhooks(document: Document) -> Iterator[PodMutator]:
    """Yield the webhooks that are named like injectors, and are called only for the pods that opt in."""
    for hook in list_at(document.value, "webhooks"):
        if suggests_injection(text_at(hook, "name")):
            resources = [resource for rule in list_at(hook, "rules") for resource in list_at(rule, "resources")]
            mutator = _mutator(document, resources, (), [hook], "objectSelector")
            if not all(selector.matches({}) for selector in (*mutator.namespace_selectors, *mutator.pod_selectors)):
                yield mutator


def _admission_policy(document: Document, documents: Sequence[Document]) -> Iterator[PodMutator]:
    """Yield a mutator for each binding of a policy. If the input has none, the policy is assumed to be bound."""
    name = text_at(document.value, "metadata", "name")
    constraints = mapping_at(document.value, "spec", "matchConstraints")
    resources = [resource for rule in list_at(constraints, "resourceRules") for resource in list_at(rule, "resources")]
    bindings = [
        mapping_at(other.value, "spec", "matchResources")
        for other in documents
        if other.kind == BINDING and text_at(other.value, "spec", "policyName") == name
    ]
    for binding in bindings or [{}]:
        yield _mutator(document, resources, (), [constraints, binding], "objectSelector")


def _kyverno_rules(document: Document) -> Iterator[PodMutator]:
    own = [object_namespace(document.value)] if document.kind == "Policy" else []
    for rule in list_at(document.value, "spec", "rules"):
        mutation = mapping_at(rule, "mutate")
        if not _is_decisive(mutation):
            continue
        fills_defaults = not _DECISIVE.search(_ONLY_IF_ABSENT.sub("", json.dumps(mutation, default=str)))
        match = mapping_at(rule, "match")
        for entry in (match, *list_at(match, "any"), *list_at(match, "all")):
            if resources := mapping_at(entry, "resources"):
                namespaces = own or list_at(resources, "namespaces")
                kinds = list_at(resources, "kinds")
                mutator = _mutator(document, kinds, namespaces, [resources], "selector")
                keys = _required_annotations(mutation, resources, is_for_pods=mutator.kinds == ("pod",))
                yield replace(mutator, annotation_keys=keys, fills_defaults=fills_defaults)


def _kyverno_generate_rules(document: Document) -> Iterator[PodMutator]:
    for rule in list_at(document.value, "spec", "rules"):
        generate, match = mapping_at(rule, "generate"), mapping_at(rule, "match")
        kinds = [entry.get("kind") for entry in (generate, *map(mapping_at, list_at(generate, "foreach")))]
        kinds += list_at(generate, "cloneList", "kinds")
        for entry in (match, *list_at(match, "any"), *list_at(match, "all")):
            if resources := mapping_at(entry, "resources"):
                yield from _generated_limits(document, kinds, resources, "selector")


def _generated_limits(document: Document, generated: Any, match: Any, selector: str) -> Iterator[PodMutator]:
    """Yield a mutator if *generated* names a LimitRange or ResourceQuota, for the namespaces that *match* selects."""
    kinds = {kind.lower() for kind in _NAMESPACE_LIMIT.findall(json.dumps(generated, default=str))}
    if not kinds:
        return
    is_for_namespaces = list_at(match, "kinds") in ([], ["Namespace"])
    names = list_at(match, "names") if is_for_namespaces else list_at(match, "namespaces")
    mutator = _mutator(document, ["Namespace"], names, [match] if is_for_namespaces else [], selector)
    yield replace(mutator, fills_defaults=kinds == {"limitrange"})


def _required_annotations(mutation: Any, resources: Any, *, is_for_pods: bool) -> tuple[str, ...]:
    """Return the keys of the pod annotations that a Kyverno rule matches, or has in a conditional anchor."""
    template = () if is_for_pods else ("spec", "template")
    patched = map(str, mapping_at(mutation, "patchStrategicMerge", *template, "metadata", "annotations"))
    anchored = [key[1:-1] for key in patched if key.startswith("(") and key.endswith(")")]
    matched = mapping_at(resources, "annotations") if is_for_pods else {}
    return (*anchored, *map(str, matched))


def _mutator(
    document: Document, kinds: Iterable[Any], namespaces: Iterable[Any], matches: Sequence[Any], pod_selector: str
) -> PodMutator:
    """Build a mutator from *matches*, each of which may have a ``namespaceSelector`` and the field *pod_selector*."""
    return PodMutator(
        document=document,
        kinds=tuple(str(kind).rpartition("/")[2].lower() for kind in kinds),
        namespaces=tuple(map(str, namespaces)),
        namespace_selectors=tuple(_parse_selector(field_at(match, "namespaceSelector")) for match in matches),
        pod_selectors=tuple(_parse_selector(field_at(match, pod_selector)) for match in matches),
    )


def _parse_selector(written: Any) -> LabelSelector:
    """Parse a label selector. One that is absent, is invalid or has Kyverno's wildcards selects everything."""
    if re.search(r"[*?]", str(written)):
        return LabelSelector()
    try:
        return selector_from_dict(written)
    except AttributeError, KeyError, TypeError, ValueError:
        return LabelSelector()

"""Read which pods a mutating policy or webhook may make larger, or keep off some nodes.

The mutations themselves are not evaluated. Conditions and exclusions that are not read count as met, so that a mutator
selects too many pods rather than too few.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from typing import Any

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.decode.selectors import selector_from_dict
from gxsim.loader.files.documents import Document
from gxsim.model.catalogue.injectors import suggests_injection
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.k8s.webhook import MUTATING
from gxsim.util.nested_fields import field_at, list_at, mapping_at, text_at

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

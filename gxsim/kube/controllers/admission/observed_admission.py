"""Admission behavior that a snapshot shows but the input does not explain: mutations and denials.

Webhooks and admission plugins that are not in the input can add a service mesh sidecar, VPA-recommended requests or a
namespace's node selector. Comparing a running pod with its controller's template reveals these mutations, which are
then applied to new pods.

A controller's status can also report a denial that no quota in the input explains. Its cause is not simulated, so new
pods keep being rejected, with two exceptions. A lost pod frees its quota for a replacement, and an operator can raise
the quota. An unavailable webhook from the input can recover.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import lru_cache
from typing import Any

from msgspec import Struct

from gxsim.kube.controllers.admission.sidecar_injection import inject_sidecars
from gxsim.kube.decode.pods import with_containers
from gxsim.kube.state import NO_OWNER, ClusterState, top_owner
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL, Container, PodTemplate


class ObservedDenial(Struct, frozen=True, kw_only=True):
    """The denial observed for the pods of one ``revision`` of an owner.

    ``share`` is the number of pods the owner may have at once, or None if every new pod is rejected.
    """

    namespace: str
    revision: int
    denial: Denial
    share: int | None = None


class ObservedDenials(Struct):
    """State record of the observed denials, by owner row."""

    owners: dict[int, ObservedDenial] = {}


def find_observed_denial(state: ClusterState, owner: int) -> ObservedDenial | None:
    """Return the observed denial for the current revision of *owner*, or None."""
    observed = state.records.get_or_create(ObservedDenials).owners.get(owner)
    return observed if observed is not None and observed.revision == state.owners[owner].revision else None


# Mutable pod fields, besides containers, that affect scheduling and eviction.
FIELDS = ("node_selector", "tolerations", "priority", "preemption_policy")


class AdmittedPod(Struct, frozen=True, eq=False):
    """A pod as its controller submitted it and as the API server stored it."""

    submitted: PodTemplate
    stored: PodTemplate


class AdmittedPods(Struct):
    """State record with one sample pod for each workload whose pods are mutated."""

    workloads: dict[int, AdmittedPod] = {}  # By top-level owner row.


def learn_mutations(state: ClusterState, owner: int, submitted: PodTemplate, stored: PodTemplate) -> None:
    """Remember how admission mutated a pod of *owner*, provided both templates have the same revision."""
    same_revision = all(
        submitted.labels.get(label, "") == stored.labels.get(label, "") for label in (HASH_LABEL, REVISION_LABEL)
    )
    if submitted.priority_class_name and not stored.priority_class_name:  # The default class was created after the pod.
        stored = replace(stored, priority=submitted.priority, preemption_policy=submitted.preemption_policy)
    pod = AdmittedPod(submitted, stored)
    if same_revision and _mutate_like(submitted, pod) is not submitted:
        state.records.get_or_create(AdmittedPods).workloads[top_owner(state, owner)] = pod


def apply_webhook_mutations(state: ClusterState, owner: int, template: PodTemplate) -> PodTemplate:
    """Return *template* with the mutations observed on the initial pods of *owner*, and its injected sidecars."""
    pod = (
        state.records.get_or_create(AdmittedPods).workloads.get(top_owner(state, owner)) if owner != NO_OWNER else None
    )
    return inject_sidecars(state.cluster, template, _mutate_like(template, pod) if pod else None)


@lru_cache(maxsize=1 << 12)  # Templates are compared by identity and shared by identical pods.
def _mutate_like(template: PodTemplate, pod: AdmittedPod) -> PodTemplate:
    """Mutate *template* like the sample *pod*: add its injected containers and repeat its field changes."""
    fields = {
        name: getattr(pod.stored, name)
        for name in FIELDS
        if getattr(template, name) == getattr(pod.submitted, name) != getattr(pod.stored, name)
    }
    added = _containers(pod.stored).keys() - _containers(pod.submitted).keys() - _containers(template).keys()
    added -= set(pod.stored.assumed_containers)  # gxsim's own guess is no observation
    resized, overhead = _find_resized_containers(template, pod), _overhead(template, pod)
    if not (template.manifest and (added or resized or overhead)):
        return replace(template, **fields) if fields else template
    spec = {**template.manifest["spec"], **overhead}
    for group in ("initContainers", "containers"):
        stored = {container["name"]: container for container in pod.stored.manifest["spec"].get(group) or ()}
        existing = [_with_resources(container, stored, resized) for container in spec.get(group) or ()]
        spec[group] = existing + [container for name, container in stored.items() if name in added]
    return replace(with_containers(template, template.manifest["metadata"], spec), **fields)


def _containers(template: PodTemplate) -> dict[str, Container]:
    """Return the containers and init containers by name, or nothing if the template has no manifest."""
    return {c.name: c for c in (*template.init_containers, *template.containers)} if template.manifest else {}


def _find_resized_containers(template: PodTemplate, pod: AdmittedPod) -> set[str]:
    """Return the names of the containers whose requests or limits admission changed.

    Admission never removes a request or limit. If a running pod lacks one, a newer LimitRange added it to the template.
    """
    current, submitted, stored = _containers(template), _containers(pod.submitted), _containers(pod.stored)
    return {
        name
        for name in current.keys() & submitted.keys() & stored.keys()
        if _resources(current[name]) == _resources(submitted[name]) != _resources(stored[name])
        and submitted[name].requests.keys() <= stored[name].requests.keys()
        and submitted[name].limits.keys() <= stored[name].limits.keys()
    }


def _overhead(template: PodTemplate, pod: AdmittedPod) -> dict[str, Any]:
    """Return the sample pod's ``overhead`` if *template* uses the same RuntimeClass and the input lacks that class."""
    current, submitted, stored = (t.manifest.get("spec") or {} for t in (template, pod.submitted, pod.stored))
    same_class = current.get("runtimeClassName") == submitted.get("runtimeClassName") and not current.get("overhead")
    if same_class and stored.get("overhead") and not submitted.get("overhead"):
        return {"overhead": stored["overhead"]}
    return {}


def _resources(container: Container) -> tuple[Mapping[str, int], Mapping[str, int]]:
    return container.requests, container.limits


def _with_resources(container: dict[str, Any], stored: Mapping[str, Any], resized: set[str]) -> dict[str, Any]:
    if container["name"] not in resized:
        return container
    return {**container, "resources": stored[container["name"]].get("resources") or {}}

"""Read the manifest of an Argo Rollout as the Deployment that runs the same pods.

Both keep their replicas through ReplicaSets, so placement and failures are the same. An update is approximated by a
rolling update, without canary steps, analysis or promotion. Source: RolloutSpec in github.com/argoproj/argo-rollouts,
pkg/apis/rollouts/v1alpha1/types.go.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.scenario.strategic_patch import PatchedDocument
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.hpa import KEDA_BOUNDS
from gxsim.model.k8s.pod import HASH_LABEL
from gxsim.util.nested_fields import mapping_at

GROUP, ROLLOUT, DEPLOYMENT = "argoproj.io", "Rollout", "Deployment"
# Marks a Deployment that stands for a Rollout. The value is the Rollout's strategy.
ROLLOUT_STRATEGY = "gxsim/rollout-strategy"
ROLLOUT_HASH_LABEL = "rollouts-pod-template-hash"
SHARED_FIELDS = (
    *("replicas", "selector", "template", "minReadySeconds", "revisionHistoryLimit", "paused"),
    "progressDeadlineSeconds",
)
SCALERS = (AUTOSCALER, *KEDA_BOUNDS)  # kinds with a scaleTargetRef
FULL_SURGE = {"maxSurge": "100%", "maxUnavailable": 0}
REASON = "simulated as a Deployment with a rolling update, without canary steps or analysis"

Name = tuple[str, str]  # namespace and name


def with_rollouts_as_deployments(documents: Sequence[Document], notes: list[Note]) -> list[Document]:
    """Return *documents* with Deployments in place of Rollout manifests, and add a note on each to *notes*.

    A Deployment that a Rollout names in ``workloadRef`` only supplies the pod template. HPAs, and the ReplicaSets and
    pods of a snapshot, are changed to refer to the new Deployments. A Rollout stays as it is if its template is missing
    or another Deployment has its name. *documents* may include the results of an earlier call, as after ``--apply``.
    """
    rollouts = [document for document in documents if document.kind == ROLLOUT and _is_rollout_manifest(document)]
    earlier = {_name(document) for document in documents if document.kind == DEPLOYMENT and rollout_strategy(document)}
    if not rollouts and not earlier:
        return list(documents)
    deployments = {_name(document): document for document in documents if document.kind == DEPLOYMENT}
    converted, templates = dict[Document, Document](), set[Name]()
    for rollout in rollouts:
        name = _name(rollout)
        reference = value_at(rollout.value, ("spec", "workloadRef", "name"))
        source = deployments.get((name[0], reference)) if reference else rollout
        if source is None and name in earlier:  # which has taken the place of the referenced Deployment
            source = deployments[name]
        if source is None or not mapping_at(source.value, "spec", "template"):
            continue
        if name in earlier or deployments.get(name, source) is source:
            converted[rollout] = _as_deployment(rollout, source)
            templates |= {_name(source)} if reference else set()
            notes.append(Note(category=ASSUMED, subject=f"{ROLLOUT} {'/'.join(name)}", reason=REASON))
    names = earlier | set(map(_name, converted))
    kept = (document for document in documents if document.kind != DEPLOYMENT or _name(document) not in templates)
    return [converted.get(document) or _with_new_references(document, names) for document in kept]


def rollout_strategy(document: Document | None) -> str:
    """Return the strategy of the Rollout that *document* stands for, as JSON, or "" for any other object."""
    return value_at(document.value, ("metadata", "annotations", ROLLOUT_STRATEGY)) if document else ""


def _is_rollout_manifest(document: Document) -> bool:
    identity = document.identity
    return identity is not None and identity[0] == GROUP and bool(identity[3]) and not document.is_live


def _name(document: Document) -> Name:
    identity = document.identity
    return (identity[2] or DEFAULT_NAMESPACE, identity[3]) if identity else ("", "")


def _as_deployment(rollout: Document, source: Document) -> Document:
    """Build the Deployment for *rollout*, with the pod template of *source*. Fields keep their files and lines."""
    spec, strategy = mapping_at(rollout.value, "spec"), mapping_at(rollout.value, "spec", "strategy")
    template = {name: mapping_at(source.value, "spec", name) for name in ("selector", "template")}
    annotations = {
        **mapping_at(rollout.value, "metadata", "annotations"),
        ROLLOUT_STRATEGY: json.dumps(strategy, default=str),
    }
    value = {
        "apiVersion": "apps/v1",
        "kind": DEPLOYMENT,
        "metadata": {**rollout.value["metadata"], "annotations": annotations},
        "spec": template
        | {name: spec[name] for name in SHARED_FIELDS if spec.get(name) is not None}
        | {"strategy": {"type": "RollingUpdate", "rollingUpdate": _rolling_update(strategy)}},
    }
    if source is rollout:
        return rollout.with_value(value)
    return PatchedDocument(value, rollout, {(): (rollout, ()), ("spec", "template"): (source, ("spec", "template"))})


def _rolling_update(strategy: Mapping[str, Any]) -> dict[str, Any]:
    """Return the bounds of the rolling update that is closest to a Rollout's *strategy*.

    Blue-green updates, and canaries with traffic routing, keep the old pods until all new ones are ready.
    """
    canary = mapping_at(strategy, "canary")
    if "blueGreen" in strategy or (canary.get("trafficRouting") and not canary.get("dynamicStableScale")):
        return dict(FULL_SURGE)
    return {name: canary[name] for name in FULL_SURGE if name in canary}


def _with_new_references(document: Document, rollouts: set[Name]) -> Document:
    """Return *document* as it would be if the named *rollouts* had always been Deployments."""
    if document.kind not in (*SCALERS, "ReplicaSet", "Pod") or not mapping_at(document.value, "metadata"):
        return document
    value, namespace = document.value, object_namespace(document.value)

    def convert(reference: Any) -> Any:
        kind, name = (value_at(reference, (field,)) for field in ("kind", "name"))
        is_rollout = kind == ROLLOUT and (namespace, name) in rollouts
        return {**reference, "apiVersion": "apps/v1", "kind": DEPLOYMENT} if is_rollout else reference

    if document.kind in SCALERS:
        target = mapping_at(value, "spec", "scaleTargetRef")
        if (new_target := convert(target)) is target:
            return document
        return document.with_value(value | {"spec": {**value["spec"], "scaleTargetRef": new_target}})
    metadata, labels = dict(value["metadata"]), mapping_at(value, "metadata", "labels")
    revision = labels.get(ROLLOUT_HASH_LABEL)
    if not revision or (namespace, object_name(value).rpartition(f"-{revision}")[0]) not in rollouts:
        return document
    if isinstance(owners := metadata.get("ownerReferences"), list):
        metadata["ownerReferences"] = [*map(convert, owners)]
    metadata["labels"] = {**labels, HASH_LABEL: revision}
    return document if metadata == value["metadata"] else document.with_value(value | {"metadata": metadata})

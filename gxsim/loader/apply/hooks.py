"""Annotations that tell Helm, Argo CD or Flux to recreate an object, or to keep it."""

from collections.abc import Mapping, Sequence
from typing import Any

from gxsim.model.k8s.job import RENAMED_PER_RELEASE

# helm.sh/docs/topics/charts_hooks ("before-hook-creation" is the default deletion policy),
# argo-cd.readthedocs.io/en/stable/user-guide/resource_hooks.
HOOKS = {"helm.sh/hook": "Helm", "argocd.argoproj.io/hook": "Argo CD"}
_SYNC_OPTIONS = "argocd.argoproj.io/sync-options"  # argo-cd.readthedocs.io/en/stable/user-guide/sync-options
_FORCE = "kustomize.toolkit.fluxcd.io/force"  # label or annotation; fluxcd.io/flux/components/kustomize/kustomizations
_PRUNE = "kustomize.toolkit.fluxcd.io/prune"  # likewise
_RESOURCE_POLICY = "helm.sh/resource-policy"  # Update in helm pkg/kube/client.go, which reads the live object
_TRACKING_ID = "argocd.argoproj.io/tracking-id"


def recreating_tool(manifest: Mapping[str, Any]) -> str:
    """Return the tool that updates this object by deleting and recreating it, or "".

    Immutability then does not apply.
    """
    annotations, labels = (_get_mapping(_get_mapping(manifest, "metadata"), name) for name in ("annotations", "labels"))
    if {"Replace=true", "Force=true"} <= _sync_options(annotations):
        return "Argo CD"
    if any(str(marks.get(_FORCE)).lower() == "enabled" for marks in (annotations, labels)):
        return "Flux"
    if RENAMED_PER_RELEASE in annotations:
        return "Helm"
    return next((tool for name, tool in HOOKS.items() if name in annotations), "")


def retaining_tool(versions: Sequence[Mapping[str, Any]]) -> str:
    """Return the tool that is told to keep an object when its manifest is removed, or "".

    *versions* are the live object, if known, and the manifests applied to it, in that order.
    """
    annotations, labels = dict[str, Any](), dict[str, Any]()
    for version in versions:
        annotations.update(_get_mapping(_get_mapping(version, "metadata"), "annotations"))
        labels.update(_get_mapping(_get_mapping(version, "metadata"), "labels"))
    if "Prune=false" in _sync_options(annotations):
        return "Argo CD"
    if any(str(marks.get(_PRUNE)).lower() == "disabled" for marks in (annotations, labels)):
        return "Flux"
    # Argo CD reads Helm's policy as Delete=false, not as Prune=false (argo-cd docs/user-guide/helm.md).
    return "Helm" if annotations.get(_RESOURCE_POLICY) == "keep" and _TRACKING_ID not in annotations else ""


def _sync_options(annotations: Mapping[str, Any]) -> set[str]:
    return {option.strip() for option in str(annotations.get(_SYNC_OPTIONS)).split(",")}


def _get_mapping(value: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    return inner if isinstance(inner := value.get(name), dict) else {}

"""Annotations that tell Helm, Argo CD or Flux to recreate an object."""

from collections.abc import Mapping, Sequence
from typing import Any

from gxsim.loader.files.documents import Document
from gxsim.model.base.origin import DeployTool
from gxsim.model.k8s.job import RENAMED_PER_RELEASE
from gxsim.util.nested_fields import mapping_at

# helm.sh/docs/topics/charts_hooks ("before-hook-creation" is the default deletion policy),
# argo-cd.readthedocs.io/en/stable/user-guide/resource_hooks.
HELM_HOOK, ARGO_HOOK = "helm.sh/hook", "argocd.argoproj.io/hook"
HOOKS = {HELM_HOOK: "Helm", ARGO_HOOK: "Argo CD"}
_UPDATE_EVENTS = frozenset({"pre-upgrade", "post-upgrade", "PreSync", "Sync", "PostSync"})
_SYNC_OPTIONS = "argocd.argoproj.io/sync-options"  # argo-cd.readthedocs.io/en/stable/user-guide/sync-options
_FORCE = "kustomize.toolkit.fluxcd.io/force"  # label or annotation; fluxcd.io/flux/components/kustomize/kustomizations


def recreating_tool(document: Document) -> str:
    """Return the tool that updates this object by deleting and recreating it, or "".

    Immutability then does not apply.
    """
    if document.release and document.release.forces:
        return document.release.tool.value
    marks = metadata_marks([document.value])
    if {"Replace=true", "Force=true"} <= sync_options(marks):
        return "Argo CD"
    if str(marks.get(_FORCE)).lower() == "enabled":
        return "Flux"
    if RENAMED_PER_RELEASE in marks:
        return "Helm"
    return next((tool for name, tool in HOOKS.items() if name in marks), "")


def always_recreating_tool(document: Document) -> str:
    """Return the tool that deletes and recreates this object on every update, or "".

    Flux's ``force`` is not among these, because it acts only if the API server rejects the update.
    """
    release, marks = document.release, metadata_marks([document.value])
    is_forced_by_application = release is not None and release.tool is DeployTool.ARGO_CD and release.forces
    if is_forced_by_application or {"Replace=true", "Force=true"} <= sync_options(marks):
        return DeployTool.ARGO_CD.value
    return _find_hook_tool(marks, _UPDATE_EVENTS)


def is_deploy_hook(document: Document) -> bool:
    """Return True for a hook that runs during an install or upgrade."""
    return bool(_find_hook_tool(metadata_marks([document.value]), _UPDATE_EVENTS | {"pre-install", "post-install"}))


def _find_hook_tool(marks: Mapping[str, Any], events: frozenset[str]) -> str:
    """Return the tool that runs the object with these *marks* at one of *events*, or ""."""
    for name, tool in HOOKS.items():
        if events & list_events(marks, name):
            return tool
    return ""


def list_events(marks: Mapping[str, Any], name: str) -> set[str]:
    """Return the events that the hook annotation *name* lists among the *marks* of an object."""
    return {event.strip() for event in str(marks.get(name, "")).split(",")}


def find_hook_key(document: Document) -> tuple[str, str, str] | None:
    """Return the kind, namespace and name of a Job or Pod manifest that is a deploy hook, or else None.

    Its ``generateName`` stands in for a missing name, so that both sides of a change agree on it.
    """
    if document.kind not in ("Job", "Pod") or document.is_live or not document.identity:
        return None
    if not is_deploy_hook(document):
        return None
    _, kind, namespace, name = document.identity
    return kind, namespace, name or str(mapping_at(document.value, "metadata").get("generateName") or "")


def metadata_marks(versions: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Return the labels and annotations of an object. *versions* are the live object, if known, and its manifests."""
    marks = dict[str, Any]()
    for version in versions:
        for name in ("labels", "annotations"):
            marks.update(mapping_at(version, "metadata", name))
    return marks


def sync_options(marks: Mapping[str, Any]) -> set[str]:
    """Return Argo CD's sync options among the *marks* of an object."""
    return {option.strip() for option in str(marks.get(_SYNC_OPTIONS)).split(",")}

"""Hooks of Helm and Argo CD, their order, and the annotations that make them or Flux recreate an object."""

import re
from collections.abc import Mapping, Sequence
from enum import IntEnum
from typing import Any, NamedTuple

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
HOOK_WEIGHT, SYNC_WAVE = "helm.sh/hook-weight", "argocd.argoproj.io/sync-wave"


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


# ---- the order within one release -----------------------------------------------------------------------------------
# Helm and Argo CD wait for a hook to finish before they go on, so a hook cannot use an object that comes after it.
# Sources: ``execHookWithDelayedShutdown`` and ``hookByWeight`` in helm pkg/action/hooks.go; ``syncTasks.Less``,
# ``syncPhases``, ``syncwaves.Wave`` and ``hook.Types`` in argoproj/gitops-engine pkg/sync.


class ApplyPhase(IntEnum):
    """A part of an install, upgrade or sync. All objects that are not hooks belong to ``MAIN``."""

    PRE = 0
    MAIN = 1
    POST = 2


ARGO_PHASES = {"PreSync": ApplyPhase.PRE, "Sync": ApplyPhase.MAIN, "PostSync": ApplyPhase.POST}
INSTALL_PHASES = {"pre-install": ApplyPhase.PRE, "post-install": ApplyPhase.POST}
UPGRADE_PHASES = {"pre-upgrade": ApplyPhase.PRE, "post-upgrade": ApplyPhase.POST}


class ApplyStep(NamedTuple):
    """When an object is created. Earlier steps compare as less, and the objects of one step are created together.

    *wave* is Argo CD's wave or Helm's weight. Only Helm's hooks have a *name*, because it runs them one at a time.
    *event* names the phase as the tool does, and is empty for an object that is not a hook.
    """

    phase: ApplyPhase
    wave: int = 0
    name: str = ""
    event: str = ""

    def is_before(self, other: ApplyStep) -> bool:
        return (self.phase, self.wave, self.name) < (other.phase, other.wave, other.name)


def find_deploy_tool(*documents: Document) -> DeployTool:
    """Return the tool that applies *documents*, which belong together. Without a release, their annotations tell."""
    for document in documents:
        if document.release:
            return document.release.tool
    names = {name for document in documents for name in _read_annotations(document)}
    return DeployTool.ARGO_CD if names & {ARGO_HOOK, SYNC_WAVE} else DeployTool.HELM


def find_apply_step(document: Document, tool: DeployTool, *, is_install: bool) -> ApplyStep | None:
    """Return the first step in which *tool* creates *document*, or None if this install or upgrade skips it."""
    annotations = _read_annotations(document)
    weight = _parse_integer(annotations.get(HOOK_WEIGHT)) or 0
    if tool is DeployTool.ARGO_CD:
        wave = _parse_integer(annotations.get(SYNC_WAVE))
        return _find_argo_step(annotations, weight if wave is None else wave)
    if tool is DeployTool.FLUX or HELM_HOOK not in annotations:  # a Kustomization has no hooks
        return ApplyStep(ApplyPhase.MAIN)
    phases, name = INSTALL_PHASES if is_install else UPGRADE_PHASES, document.identity[3] if document.identity else ""
    events = list_events(annotations, HELM_HOOK) & phases.keys()
    return min((ApplyStep(phases[event], weight, name, event) for event in events), default=None)


def _find_argo_step(annotations: Mapping[str, Any], wave: int) -> ApplyStep | None:
    """Argo CD runs Helm's hooks in every sync, whether they are for an install or an upgrade, unless it has its own."""
    if ARGO_HOOK in annotations:
        phases = {ARGO_PHASES[event] for event in list_events(annotations, ARGO_HOOK) & ARGO_PHASES.keys()}
    elif HELM_HOOK in annotations:
        helm_phases = INSTALL_PHASES | UPGRADE_PHASES
        phases = {helm_phases[event] for event in list_events(annotations, HELM_HOOK) & helm_phases.keys()}
    else:
        return ApplyStep(ApplyPhase.MAIN, wave)
    return next((ApplyStep(phase, wave, event=event) for event, phase in ARGO_PHASES.items() if phase in phases), None)


def _read_annotations(document: Document) -> Mapping[str, Any]:
    return mapping_at(document.value, "metadata", "annotations")


def _parse_integer(value: object) -> int | None:
    return int(str(value)) if re.fullmatch(r"[-+]?[0-9]{1,18}", str(value)) else None

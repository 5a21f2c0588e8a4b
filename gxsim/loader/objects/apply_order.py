"""The order in which Helm and Argo CD create the hooks and other objects of one release.

Both wait for a hook to finish before they go on, so a hook cannot use an object that comes after it.

Sources: ``execHookWithDelayedShutdown`` and ``hookByWeight`` in helm pkg/action/hooks.go; ``syncTasks.Less``,
``syncPhases``, ``syncwaves.Wave`` and ``hook.Types`` in argoproj/gitops-engine pkg/sync.
"""

import re
from collections.abc import Mapping
from enum import IntEnum
from typing import Any, NamedTuple

from gxsim.loader.files.documents import Document
from gxsim.loader.objects.hooks import ARGO_HOOK, HELM_HOOK, list_events
from gxsim.model.base.origin import DeployTool
from gxsim.util.nested_fields import mapping_at

HOOK_WEIGHT, SYNC_WAVE = "helm.sh/hook-weight", "argocd.argoproj.io/sync-wave"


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

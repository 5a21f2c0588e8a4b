"""Pick from the tried fixes the settings of operators and charts that ``--out`` writes as patches and Helm values.

Start with ``select_settings``. A migration is never among them, because applying its keys would lose data.
"""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from gxsim.analysis.advice.whole_plan import build_whole_plan, list_steps
from gxsim.analysis.base.change import WITH
from gxsim.analysis.base.fix_locations import find_fix_location
from gxsim.analysis.base.fix_table import Effort, Fix, Label
from gxsim.analysis.overlay.resource_edits import build_resource
from gxsim.analysis.remediation.fixes import parse_fixes
from gxsim.analysis.remediation.known_remedies import KnownRemedy
from gxsim.analysis.remediation.outcomes import Outcomes
from gxsim.analysis.remediation.plan import PlannedSetting
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.remedy_edits import build_remedy_patch
from gxsim.analysis.remediation.remedy_finder import RemedyFinder
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.errors import Argument
from gxsim.loader.case import Case


def select_settings(fixes: Iterable[Fix], before: Outcomes) -> tuple[PlannedSetting, ...]:
    """Return the settings among *fixes* that a file can make, and that make none of the failures in *before* worse.

    One that needs a higher quota is left out, as a second replica is.
    """
    settings = [setting for fix in fixes for setting in _read_settings(fix, before.start)]
    checked = build_whole_plan(list_steps(dict.fromkeys(setting.fix for setting in settings)), before)
    left_out = {step.changes for step, _ in checked.left_out}
    return tuple(setting for setting in settings if setting.fix.changes not in left_out)


def _read_settings(fix: Fix, start: SimulationStart) -> list[PlannedSetting]:
    """Return the settings that *fix* consists of, apart from its new nodes. Return none if it does anything else."""
    if fix.label is not Label.FIX or fix.effort is Effort.MIGRATION:
        return []
    if any(change.option != WITH for change in fix.changes):
        return []
    case = start.case
    shorthands = parse_fixes([change.value for change in fix.changes], case.cluster)
    nodes = tuple(item for item in shorthands if item.kind is Remedy.ADD_NODE)
    named = [item for item in shorthands if item.kind is Remedy.KNOWN]
    if len(nodes) + len(named) < len(shorthands):
        return []
    finder, settings = RemedyFinder(start.state, case.objects), []
    for shorthand in named:
        known = finder.parse(shorthand.target.name, Argument(WITH, shorthand.target.name))
        if not known.is_patch:
            return []
        manifest = None
        if not known.chart or known.chart in known.entry.chart_keys:  # otherwise only the chart has the key
            manifest = _build_header(case, known) | (build_remedy_patch(replace(known, chart="")) or {})
        values = build_remedy_patch(known) if known.chart else None
        location = find_fix_location(case, known.defined_with)
        settings.append(PlannedSetting(known, fix, (*nodes, shorthand), manifest, values, location))
    return settings


def _build_header(case: Case, known: KnownRemedy) -> dict[str, Any]:
    """Return the fields that identify the target of *known*, with the API version of the input if that has it."""
    target, resource = known.target, known.entry.resource
    api_version = "apps/v1"
    if resource:
        api_version = build_resource((resource, target.namespace, target.name), "").value["apiVersion"]
        same_kind = (item.value for item in case.objects if item.kind in (target.kind, resource))
        group = api_version.partition("/")[0]
        versions = (str(value.get("apiVersion")) for value in same_kind)
        api_version = next((version for version in versions if version.startswith(f"{group}/")), api_version)
    metadata = {"name": target.name, "namespace": target.namespace}
    return {"apiVersion": api_version, "kind": target.kind, "metadata": metadata}

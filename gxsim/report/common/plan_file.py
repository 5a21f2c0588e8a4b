"""Write a whole plan as ``plan.yaml``, and say what it lacks."""

import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from gxsim.analysis.base.fix_table import list_measured_objects
from gxsim.analysis.fixes.advice.plan_harm import TradeOff, describe_change
from gxsim.analysis.fixes.advice.plan_steps import NamedStep
from gxsim.analysis.fixes.advice.whole_plan import Standings, WholePlan
from gxsim.analysis.fixes.edits.node_totals import NodeCriteria, list_node_totals
from gxsim.loader.case import Case
from gxsim.loader.nodes.prices import format_money
from gxsim.loader.write_back.yaml_text import dump_yaml
from gxsim.model.k8s.names import split_key
from gxsim.model.spec.plan import KIND
from gxsim.report.common.document import API_VERSION
from gxsim.report.common.patch_files import format_suggestion, stage_files
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.output_record import PLAN
from gxsim.util.sentences import Option
from gxsim.util.units import counted, listed

QUOTA_FILE = "quota.yaml"
USAGE = (
    "To simulate these steps, pass this file or its folder to any gxsim command with --apply.",
    "Delete the steps that you will not take, and those that need them. This file is not for the cluster.",
)


def plan_file(plan: WholePlan, case: Case) -> dict[str, str]:
    """Return the text of ``plan.yaml`` and of the files of its steps by their names. *plan* is for *case*."""
    if not plan.steps:
        return {}
    totals = list_node_totals(case, [step.changes for step in plan.steps])
    spec = {"steps": [_step_fields(step, *total) for step, total in zip(plan.steps, totals, strict=True)]}
    document = {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": "plan"}, "spec": spec}
    notes = [*USAGE, *describe_left_out(plan), *describe_trade_offs(plan, in_full=True)]
    files = {name: text for step in plan.steps for name, text in step_files(step).items()}
    return {PLAN: format_suggestion(notes, dump_yaml(document, is_prose=True)), **files}


def step_files(step: NamedStep) -> dict[str, str]:
    """Return the text of the files in the folder of *step* by their paths in the output folder."""
    files = stage_files(step.stage) if step.stage else {}
    for key, limits in step.quotas.items():
        namespace, name = split_key(key)
        spec = {"hard": {resource: str(amount) for resource, amount in limits.items()}}
        manifest = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": name, "namespace": namespace}}
        command = shlex.join(["kubectl", "-n", namespace, "patch", "resourcequota", name, "--patch-file", QUOTA_FILE])
        notes = [command, "Leave out any limit that is higher already."]
        files[QUOTA_FILE] = format_suggestion(notes, dump_yaml(manifest | {"spec": spec}))
    return {f"{step.folder}/{name}": text for name, text in files.items()}


def describe_written_plan(plan: WholePlan, folder: Path) -> list[str]:
    """Return lines that name the file of *plan* in the output *folder*, say how to use it, and what it lacks."""
    lines = [*describe_left_out(plan), *describe_trade_offs(plan), *describe_patch_trade_offs(plan)]
    if plan.steps:
        option = Option("--apply", str(folder))
        lines.insert(0, f"Written: {folder / PLAN} ({counted(len(plan.steps), 'step')}). To simulate it, add {option}")
    return lines


def tabulate_standings(standings: Standings) -> Grid:
    """Compare the permanent outages and the cost now, with the patches alone, and with the whole plan."""
    rows = []
    for title, standing in zip(("now", "with the patches alone", "with the whole plan"), standings, strict=True):
        assert standing.totals is not None
        totals, applications = standing.totals, standing.without_users()
        counts = len(standing.down_until_repair), len(applications.failing_applications), totals.nodes
        rows.append(row(title, *map(str, counts), format_money(totals.cost_per_month, totals.currency)))
    disrupted = "Applications that miss a target" if standings.now.has_targets else "Applications disrupted"
    titles = ("Applications down until repair", disrupted, "Nodes", "Cost a month")
    columns = (Heading("If a node fails"), *(Heading(title, numeric=True, keep_if_constant=True) for title in titles))
    is_priced = any(standing.totals and standing.totals.cost_per_month is not None for standing in standings)
    width = len(columns) if is_priced else len(columns) - 1
    rows_shown = tuple(cells[:width] for cells in rows)
    return Grid(name="plan", title="Before and after", columns=columns[:width], rows=rows_shown)


def describe_plan_step(step: NamedStep) -> str:
    """Say what to do in *step*, and what it gains."""
    return f"{step.text} Gain: {step.gain}" if step.gain else step.text


def describe_check(plan: WholePlan) -> str:
    """Say which failures were compared with and without *plan*, or return "" if none were."""
    if plan.outcomes is None:
        return ""
    simulated, nodes, zones = len(plan.outcomes.simulated_nodes), len(plan.outcomes.nodes), len(plan.outcomes.zones)
    failures = f"{simulated} of {nodes} nodes" if simulated < nodes else counted(nodes, "node")
    if zones:
        failures += f" and {counted(zones, 'zone')}"
    subject = "No other application" if plan.trade_offs else "No application"
    return f"{subject} is then worse off in the failures of {failures}."


def describe_trade_offs(plan: WholePlan, *, in_full: bool = False) -> Iterator[str]:
    """Yield a sentence on the outages that *plan* prolongs, if there are any. A file names them *in_full*."""
    if plan.trade_offs:
        changes = _list_trade_offs(plan.trade_offs, len(plan.trade_offs) if in_full else 2)
        yield f"No capacity is kept for a whole zone, so the plan makes its failure worse for {changes}."


def describe_patch_trade_offs(plan: WholePlan, *, most: int = 2) -> Iterator[str]:
    """Yield a sentence on the outages that the patches alone prolong, if any. It names the longest, up to *most*."""
    if plan.patch_trade_offs:
        changes = _list_trade_offs(plan.patch_trade_offs, most)
        yield f"The patches alone make the failure of a zone worse for {changes}."


def _list_trade_offs(trade_offs: Sequence[TradeOff], most: int) -> str:
    changes = [f"{change.after.name} (zone {zone}, {describe_change(change)})" for zone, change in trade_offs]
    return listed(changes, most)


def describe_left_out(plan: WholePlan) -> Iterator[str]:
    """Yield sentences on each tried fix that *plan* lacks, and on the reason."""
    for step, objection in plan.left_out:
        why = f"which failed together with the earlier ones ({objection})"
        if helped := list_measured_objects(step):
            yield f"The plan leaves out the fix for {listed(helped, 2)}, {why}."
        else:
            yield f"The plan leaves out this fix, {why}: {step.text_with_note}"


def _step_fields(step: NamedStep, total_nodes: int, kind: NodeCriteria) -> dict[str, Any]:
    fields = {
        "name": step.name,
        "needs": list(step.needs),
        "text": describe_plan_step(step),
        "effort": str(step.effort),
        "assumes": list(step.assumes),
        "totalNodes": total_nodes,
        "nodeLabels": dict(kind.labels),
        "nodeTaints": kind.taints,
        "nodeResources": dict(kind.resources),
        "changes": [{change.flag.removeprefix("--"): change.value} for change in step.changes],
    }
    is_untainted = kind.taints == []
    return {name: value for name, value in fields.items() if value or (name == "nodeTaints" and is_untainted)}

"""Report whether a change of replicas, fields or nodes is safe."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.races import Outcome, RaceRow, race_objects, races_in_namespace
from gxsim.analysis.failures.outage.user_harms import has_modelled_outage
from gxsim.analysis.failures.targets.stakes import Urgency
from gxsim.analysis.fixes.edits.rollout_tables import UNREADY_ROLLOUTS
from gxsim.analysis.questions.comparison.moves import PENDING_LABEL
from gxsim.analysis.questions.comparison.placement_diff import Difference, count_worst_pending
from gxsim.commands.changes.diff.report.cause_blocks import CauseBlock, list_cause_blocks
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.review.findings import ERROR, FINDINGS, NOT_READY, WARNING, Finding
from gxsim.commands.changes.review.report.findings import (
    LEVELS,
    count_severities,
    describe_objectives,
    findings_grid,
    format_headline,
    idle_exceptions,
    name_suites,
    suite_document,
    with_accepted_risks,
)
from gxsim.commands.changes.review.report.unchecked import describe_unchecked
from gxsim.commands.changes.whatif.causes import ORDER_SUBJECT, find_change_harms
from gxsim.commands.changes.whatif.emptying import EmptyingRow
from gxsim.commands.changes.whatif.report.risks import ChangeRisk, ChangeRisks, is_harm, loses_data
from gxsim.commands.changes.whatif.result import FIGURES_BY_CHANGE, STEPS, WhatIf
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.base.table import Table
from gxsim.model.spec.placement_metrics import FIGURE_KEYS, HIGHER, LOWER, METRICS
from gxsim.report.capacity.names import MAX_TWO_LINES, first_that_fits, join_names
from gxsim.report.capacity.placement import change_tone, moves_grids, totals_by_node_grid
from gxsim.report.capacity.scale_down import (
    describe_drift,
    describe_keeping_pods,
    describe_settled_cost,
    drift_grids,
    scale_down_grid,
    scale_down_headline,
)
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.cost import SPOT_ON_DEMAND, cost_lines
from gxsim.report.common.document import tables_document
from gxsim.report.common.risk import Risk
from gxsim.report.common.short_node_names import with_short_node_names
from gxsim.report.failures.headlines import describe_outage
from gxsim.report.failures.races import race_clause, race_facts, race_grids
from gxsim.report.failures.unknown_starts import describe_unprobed
from gxsim.report.failures.user_harms import describe_user_harms
from gxsim.report.sections.node_pools import describe_pool_response, pool_grids
from gxsim.report.text.formatting import approximate_duration, approximate_range, counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, heading, row
from gxsim.report.text.name_lists import current_name_lists
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.reasons import Cause
from gxsim.simulation.results.node_pools import uncertain_workloads
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence, gxsim_command

MAX_SIMILAR_FINDINGS = 2
NO_CHANGE_HINT = Sentence(
    *("Describe a change with ", Option("--scale"), ", ", Option("--set"), ", ", Option("--apply"), ", "),
    *(Option("--add-node"), " or ", Option("--remove-node"), "."),
)
MAX_STEPS = 4  # that get a column each


def whatif_answer(result: WhatIf, namespace: str = "", *, with_fixes: bool = True) -> Answer:
    """Report the findings of ``diff`` on the change, and its races. With a *namespace*, only its objects count.

    Trying fixes takes time, which *with_fixes* can turn off.
    """
    review, difference = result.review.in_namespace(namespace), result.difference.in_namespace(namespace)
    if not with_fixes:
        review = review.with_fixes(tuple)
    beginning, races = result.beginning, races_in_namespace(result.races, namespace)
    verdict = result.verdict_in(namespace)
    doubts = [note for note in review.notes if note.category == UNKNOWN and note not in beginning.notes]
    answer = Answer(
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "WhatIfResult", result.tables.values(), verdict=str(verdict), **suite_document(result.suite)
        ),
        new_namespaces=result.review.namespaces,
        cluster_wide_parts="headroom, totals and nodes",
        beginning=beginning.with_notes(doubts),
    )
    if not len(result.steps) and result.scale_down:
        return replace(
            answer,
            headline=scale_down_headline(result.scale_down),
            table=scale_down_grid(result.scale_down),
            foot=_sort_cost_facts(describe_settled_cost(result.scale_down, result.cost)) + Foot(more=[NO_CHANGE_HINT]),
            details=lambda: [emptying_grid(result)],
        )
    if not len(result.steps):
        emptiable = sum(node.together for node in result.emptying.records())
        return replace(
            answer,
            headline=f"No change was given. {counted(emptiable, 'node').capitalize()} can be emptied.",
            table=emptying_grid(result),
            foot=Foot(more=[NO_CHANGE_HINT]),
        )
    has_errors = any(finding.severity == ERROR for finding in review.all_findings)
    risks, arranged, table = list[ChangeRisk](), list[Risk](), None
    if has_errors:
        change_risks = ChangeRisks(result, review)
        risks = change_risks.list_risks()
        arranged = change_risks.merge(risks)
    causes = [] if risks else _list_harmful_causes(review)
    if not risks and review.all_findings:
        explained = {finding.key for cause in causes for finding in cause.findings}
        table = _summary_grid(finding for finding in review.all_findings if finding.key not in explained)
    elif not risks:
        table = next(iter(moves_grids(difference.moves)), None)
    names_outages = risks or (not review.allowed_downtime and find_change_harms(difference, result.after))
    findings = [
        *(in_other_namespaces(result.difference, namespace) if namespace else ()),
        *race_facts(races),
        *describe_pool_response(None, difference.pool_refusals),
        *(() if names_outages else _describe_brief_outages(difference)),
        *_describe_held(difference),
    ]
    checked = [
        *describe_drift(difference.drifted_nodes),
        *describe_pool_response(difference.new_nodes, None, with_price=False),
        *describe_objectives(review.objectives),
        *idle_exceptions(review.exceptions, is_change=True),
        *name_suites(result.suite),
    ]
    unprobed = [describe_unprobed(difference.unprobed_services)] if difference.unprobed_services else []
    race_blocks = _list_race_blocks(result, races) if with_fixes else []
    answer = replace(
        answer,
        verdict=verdict,
        status="UNSAFE" if verdict.is_error and verdict is not Verdict.DATA_LOSS else "",
        headline=with_accepted_risks(_headline(result, review, difference, namespace, risks), review.all_findings),
        risks=arranged,
        blocks=[*(cause.block for cause in causes), *race_blocks],
        table=table,
        foot=Foot(
            findings=findings,
            checked=checked,
            assumed=[*_removal_caveats(result, verdict), *_pool_caveats(result, review)],
            not_checked=[*describe_unchecked(review.unjudged, review.lacking, review.unmeasured_limits), *unprobed],
            more=list(_count_warnings(review)) if risks else [],
            next_step=_choose_next_step(review, difference),
        )
        + _sort_cost_facts(_cost_facts(result))
        + (Foot() if risks else _describe_capacity(result, [finding.rule for finding in review.all_findings])),
        details=lambda: [
            *race_grids(races),
            *drift_grids(difference.drifted_nodes),
            *pool_grids(difference.new_nodes, difference.pool_refusals),
            *_details(result, review),
        ],
    )
    return with_short_node_names(answer, result.before.state)


def _list_harmful_causes(review: DiffResult) -> list[CauseBlock]:
    """Return the blocks for those warnings of *review* that are more than a cost or a reminder."""
    if not any(map(is_harm, review.all_findings)):
        return []
    return [cause for cause in list_cause_blocks(review) if any(map(is_harm, cause.findings))]


def _list_race_blocks(result: WhatIf, races: Table[RaceRow]) -> list[Block]:
    """Return a block on the Services that go down only in other orders of pods than the one shown."""
    services = race_objects(races.keep(lambda race: not race.value), Outcome.GOES_DOWN)
    fixes = select_fixes(list_fixes(result.fixes), [ORDER_SUBJECT]) if services else ()
    if not fixes:
        return []
    why = "New pods compete for capacity, and the order in which they reach the scheduler decides who gets it."
    return [Block(title=f"{listed(services, 2)}: may go down during the change", why=why, fixes=fixes)]


def _count_warnings(review: DiffResult) -> Iterator[str]:
    """Yield a sentence on the warnings that have no risk."""
    warnings = [finding for finding in review.all_findings if finding.severity == WARNING and not is_harm(finding)]
    if warnings:
        yield Sentence("Add ", Option("-v"), f" for details and {counted(len(warnings), 'more warning')}.")


def _headline(
    result: WhatIf, review: DiffResult, difference: Difference, namespace: str, risks: Sequence[ChangeRisk]
) -> str:
    """Say what the change breaks, beginning with the harm that fails the gate, or else which pods move.

    *review* holds the findings and *difference* the effects of the change, both already limited to *namespace*.
    """
    subject = f"In {namespace}, the change" if namespace else "The change"
    risks = sorted(risks, key=lambda item: -(item.risk.stake.severe_harm or 0))  # even outside production
    erased = list(dict.fromkeys(item.risk.name for item in risks if loses_data(item.risk)))
    is_allowed = bool(review.allowed_downtime) and not (len(review.unexcused_interruptions) or len(review.drain_gaps))
    outages = [] if is_allowed and not risks else list(_outages(result, difference, risks, erased))
    others = list(_harms(result, difference, namespace, risks))
    is_outage_worse = not risks or risks[0].risk.stake.is_down or any(item.risk.stake.severe_harm for item in risks)
    harms = [*outages, *others] if is_outage_worse else [*others, *outages]
    if erased:
        harms.insert(0, f"loses the data of {listed(erased, 2)}")
    clause = race_clause(races_in_namespace(result.races, namespace))
    if clause and not (len(difference.down_services) or len(difference.drain_gaps)):
        harms.append(clause)
    if review.verdict is Verdict.DATA_LOSS and not erased:
        return format_headline(review.all_findings[0])
    if review.verdict.is_error and not harms:
        return format_headline(risks[0].finding if risks else review.all_findings[0])
    if harms:
        sentences = (f"{subject} {listed(harms[:count])}." for count in (3, 2, 1))
        return first_that_fits(*sentences, max_length=MAX_TWO_LINES)
    if review.verdict is Verdict.UNKNOWN and (review.harm is Verdict.UNKNOWN or not result.gaps):
        return f"{subject} cannot be fully checked; {moves_phrase(difference)}."
    if result.interim_pending and not namespace:
        change, pods = next(iter(result.interim_pending.items()))
        return f'The changes can be applied, but "{change}" leaves {counted(pods, "pod")} Pending until a later one.'
    warnings = f" with {counts}" if (counts := count_severities(review.all_findings)) else ""
    if is_allowed:
        return f"{subject} can be applied{warnings}; the downtime of its rollout is within the targets."
    return f"{subject} can be applied{warnings}; {moves_phrase(difference)}."


def _outages(result: WhatIf, difference: Difference, risks: Sequence[ChangeRisk], erased: list[str]) -> Iterator[str]:
    """Yield verb phrases on what the change takes down. What a Model's users notice stands for the rest.

    *erased* names what the headline has mentioned already, because it loses its data.
    """
    if difference.loses_control_plane:
        yield "takes down the control plane"
    permanent = [outage.service for outage in difference.down_services.records() if outage.for_good]
    harms = find_change_harms(difference, result.after)
    down = [item.risk for item in risks if item.risk.stake.is_down and not item.risk.stake.needs_later_failure]
    if harms and (not permanent or harms[0].downtime_s == math.inf) and (has_modelled_outage(harms) or not down):
        yield describe_user_harms(harms, "permanently", beginning=result.beginning)
    elif down:
        stake = down[0].stake
        named = down[:1]
        if stake.is_permanent:
            named = [risk for risk in down if risk.stake.is_permanent and risk.order_share == down[0].order_share]
        length = "permanently" if stake.is_permanent else f"for {approximate_duration(stake.downtime_s)}"
        names = [risk.name for risk in named]
        subject = plural(len(names), "it", "them") if names == erased else listed(names, 2)
        yield describe_outage(subject, length, named)
        unrecovered = next((risk for risk in down if risk.stake.is_permanent), None)
        if unrecovered and not stake.is_permanent:  # that sets the verdict
            yield describe_outage(unrecovered.name, "permanently", [unrecovered])
    elif permanent:
        yield f"takes down {listed(permanent, 2)} permanently"
    elif interrupted := len({outage.service for outage in difference.outages}):
        yield f"interrupts {counted(interrupted, 'Service')}"


def _harms(result: WhatIf, difference: Difference, namespace: str, risks: Sequence[ChangeRisk]) -> Iterator[str]:
    """Yield verb phrases on what else the change breaks, worst first, such as "leaves 2 pods Pending"."""
    more_waiting = result.more_waiting(namespace)
    more_rejected = result.after.count_rejected(namespace) - result.before.count_rejected(namespace)
    if rejected := len(difference.refused_updates):
        yield f"is rejected for {counted(rejected, 'object')}"
    if causes := {obstacle.cause for obstacle in difference.drain_obstacles.records() if obstacle.blocks}:
        blockers = _name_first(item for item in risks if item.risk.stake.urgency is Urgency.BLOCKS_DRAIN)
        yield f"needs a drain that {'a PDB blocks' if Cause.PDB in causes else 'is blocked'}{blockers}"
    if difference.newly_pending:
        verb = "leaves"
        if _is_pending_uncertain(difference):
            verb = "may leave"
        elif race_objects(result.races, Outcome.PENDING):
            verb = "can leave"
        if pods := _describe_pending(difference, risks):
            yield f"{verb} {pods}"
    elif more_rejected <= 0 and (unready := len(difference.unready_rollouts)):
        yield f"leaves {counted(unready, 'workload')} unready"
    elif more_waiting > max(more_rejected, 0):
        yield f"keeps {counted(more_waiting, 'pod')} from starting"
    if more_rejected > 0:
        yield f"makes the API server reject {counted(more_rejected, 'pod')}"


def _describe_pending(difference: Difference, risks: Sequence[ChangeRisk]) -> str:
    """Count the Pending pods that *risks* show, and name their workloads. Return "" if outages stand for them all."""
    pending = [move for move in difference.moves.records() if move.new == PENDING_LABEL]
    unready = (item for item in risks if item.finding.rule == NOT_READY and not item.risk.stake.is_down)
    waiting = [item for item in unready if any(move.workload in item.risk.keys for move in pending)]
    if waiting:
        keys = {key for item in waiting for key in item.risk.keys}
        pods = sum(move.pods for move in pending if move.workload in keys)
        return f"{counted(pods, 'pod')} Pending{_name_first(waiting)}"
    if any(item.risk.stake.is_permanent for item in risks):
        return ""
    return f"{counted(difference.newly_pending, 'pod')} Pending"


def _name_first(risks: Iterable[ChangeRisk]) -> str:
    """Name the first subjects of *risks*, in brackets after a space. Return "" for none."""
    names = list(dict.fromkeys(item.risk.name for item in risks))
    return f" ({listed(names, 2)})" if names else ""


def _is_pending_uncertain(difference: Difference) -> bool:
    """Return True if every Pending pod may get a node from a pool that is not fully known."""
    refusals = difference.pool_refusals
    return bool(refusals and uncertain_workloads(refusals).issuperset(row.workload for row in refusals.records()))


def _summary_grid(all_findings: Iterable[Finding]) -> Grid:
    """Tabulate the findings, worst first. Many of the same rule and effect share the row of the worst."""
    groups = group_by(all_findings, lambda finding: (finding.severity, finding.rule, finding.verdict))
    rows = []
    for (severity, *_), findings in groups.items():
        is_merged = len(findings) > max(MAX_SIMILAR_FINDINGS, current_name_lists().min_names)
        others = f" {len(findings) - 1} more findings are similar." if is_merged else ""
        for finding in findings[:1] if others else findings:
            rows.append(row(LEVELS[severity], format_headline(finding) + others))
    columns = (Heading("Level", keep_if_constant=True), Heading("Finding", keep_if_constant=True))
    return Grid(name=FINDINGS.name, title="Findings", columns=columns, rows=tuple(rows))


def _sort_cost_facts(facts: Sequence[str]) -> Foot:
    return Foot(
        checked=[fact for fact in facts if fact != SPOT_ON_DEMAND],
        assumed=[SPOT_ON_DEMAND] if SPOT_ON_DEMAND in facts else [],
    )


def _cost_facts(result: WhatIf) -> list[str]:
    """Give the cost right after the change, and once the autoscalers have scaled down if it affects that."""
    facts = cost_lines(result.difference.cost)
    if result.scale_down and result.changes_scale_down:
        facts += describe_settled_cost(result.scale_down, result.cost, result.baseline_cost)
        facts += describe_keeping_pods(result.scale_down)
    return list(dict.fromkeys(facts))


def _describe_brief_outages(difference: Difference) -> Iterator[str]:
    """Yield a sentence on the Services that are temporarily down while the change is applied, and for how long."""
    temporary = [(row.service, row.none_s) for row in difference.outages if row.none_s and row.none_s < math.inf]
    if temporary:
        temporary.sort(key=lambda outage: -outage[1])
        names = join_names([service for service, _ in temporary], 58)
        times = approximate_range([downtime_s for _, downtime_s in temporary])
        yield f"The change takes down {names} for {times}."


def _describe_held(difference: Difference) -> Iterator[str]:
    if held := [str(rollout.workload) for rollout in difference.held_rollouts.records()]:
        yield f"{join_names(held, 50)} {plural(len(held), 'does', 'do')} not roll out to all pods."


def _describe_capacity(result: WhatIf, rules: Sequence[str]) -> Foot:
    """Give the changes of capacity that no finding of the shown *rules* reports, such as improvements."""
    if any(node.has_unknown_size for node in result.before.case.cluster.nodes):
        return Foot()
    (old, new), foot = count_worst_pending(result.difference.survival), Foot()
    if old > new or (old < new and "capacity" not in rules):
        pending = f"Afterwards, the worst node failure leaves {counted(new, 'pod')} Pending (before the change: {old})."
        foot = Foot(findings=[pending]) if new else Foot(checked=[pending])
    metrics = {metric.figure: metric.values for metric in result.figures.records()}
    now, n_minus_1 = (metrics[FIGURE_KEYS[name]] for name in ("headroom", "headroom_n1"))
    before, after = ([now[step], n_minus_1[step]] for step in (result.names[0], result.names[-1]))
    if before != after and None not in (*before, *after) and "headroom" not in rules:
        counts = f"{before[0]:.0f} to {after[0]:.0f} more pods of median size"
        foot += Foot(
            checked=[f"Headroom goes from {counts}, and with one node down from {before[1]:.0f} to {after[1]:.0f}."]
        )
    return foot


def _choose_next_step(review: DiffResult, difference: Difference) -> NextStep | None:
    """Suggest ``place`` if pods end up Pending or unready, or else ``survive`` if the change puts something at risk.

    Both commands accept the same change flags as ``whatif``.
    """
    if difference.newly_pending or len(difference.unready_rollouts):
        return NextStep("See where the pods run after the change", gxsim_command("place"))
    if review.verdict is Verdict.AT_RISK:
        return NextStep("See what failures do after the change", gxsim_command("survive"))
    return None


def _removal_caveats(result: WhatIf, verdict: Verdict) -> Iterator[str]:
    """Say that manifests are deployed before a node is removed, if data is lost because of that."""
    removed = result.before.state.node_index.keys() - result.after.state.node_index.keys()
    if removed and verdict is Verdict.DATA_LOSS and not result.before.case.cluster.pods:
        yield "The local volumes on the removed node already hold data."


def _pool_caveats(result: WhatIf, review: DiffResult) -> Iterator[str]:
    """Say that an added node is not replaced, if a finding is about its failure."""
    failed_nodes = {finding.failed_node for finding in review.all_findings}
    if not failed_nodes.isdisjoint(result.new_nodes_without_pool):
        option = Option("--add-node", "pool/NAME")
        yield Essential("No node pool replaces a new node that fails. To grow a pool, use ", option, ".")


def _details(result: WhatIf, review: DiffResult) -> Iterator[Grid]:
    if review.all_findings:
        yield findings_grid(review.all_findings, review.fixes)
        yield from moves_grids(result.difference.moves)
    if len(result.steps) > 1:
        columns = (heading(column)._replace(keep_if_constant=True) for column in STEPS.columns)
        yield draw_table(result.steps, "Steps", *columns)
    workload, _, pods, why = (heading(column)._replace(keep_if_constant=True) for column in UNREADY_ROLLOUTS.columns)
    unready = draw_table(
        result.difference.unready_rollouts,
        "Pods that do not become Ready",
        workload,
        pods,
        (why, lambda rollout: str(rollout.why) or "–"),
    )
    yield from (effects_grid(result.difference), unready, metrics_grid(result))
    yield from (totals_by_node_grid(result.difference), emptying_grid(result))
    if result.scale_down:
        yield scale_down_grid(result.scale_down)


def in_other_namespaces(difference: Difference, namespace: str) -> Iterator[str]:
    """Yield a sentence if the change harms other namespaces than *namespace*."""
    sides = {name: difference.of_namespaces([name]) for name in sorted(difference.namespaces - {namespace})}
    if harmed := [
        name for name, side in sides.items() if side.fails or len(side.preempted) or len(side.drain_obstacles)
    ]:
        yield Sentence(f"The change also harms {listed(harmed)}. Omit ", Option("-n"), " to see how.")


def moves_phrase(difference: Difference) -> str:
    """Count the pods that are affected, as in ``1 pod moves and 2 pods are created``."""
    counts = Counter[tuple[str, str]]()
    for move in difference.moves.records():
        verbs = ("moves", "move") if move.old else ("is created", "are created")
        counts[verbs if move.new else ("is deleted", "are deleted")] += move.pods
    parts = [f"{counted(count, 'pod')} {plural(count, *verbs)}" for verbs, count in counts.items()]
    return listed(parts) if parts else "no pod moves"


def effects_grid(difference: Difference) -> Grid:
    """Tabulate what happens while the change is applied."""
    columns = (Heading("Object"), Heading("Effect", keep_if_constant=True), Heading("Detail", keep_if_constant=True))
    rows = tuple(row(*cells) for cells in _effects(difference))
    return Grid(name="effects", title="During the change", columns=columns, rows=rows)


def _effects(difference: Difference) -> Iterator[tuple[str, str, str]]:
    """Yield (object, effect, detail) for each rejection, outage or other disruption that the change meets."""
    for update in difference.refused_updates.records():
        yield update.object, "update rejected" if update.exists else "creation rejected", str(update.why)
    for outage in difference.down_services.records():
        downtime = approximate_duration(outage.none_s) if outage.none_s else "until a later change"
        yield outage.service, "down", "permanently" if outage.for_good else downtime
    for service in difference.unprobed_services:
        yield service, "may go down", "until new pods without a readiness probe listen"
    for gap in difference.drain_gaps.records():
        yield gap.service, "down in the drain", approximate_duration(gap.none_s or 0.0)
    for obstacle in difference.drain_obstacles.records():
        yield obstacle.pod or obstacle.node, "blocks the drain" if obstacle.blocks else "side effect", str(obstacle.why)
    for rollout in difference.held_rollouts.records():
        yield str(rollout.workload), "not rolled out", rollout.why
    for preempted in difference.preempted.records():
        yield str(preempted.workload), "preempted", counted(preempted.pods, "pod")
    for rejected in difference.refused_replacements.records():
        yield rejected.workload, "cannot be recreated", rejected.why
    for waiting in difference.still_waiting.records():
        yield str(waiting.workload), "still not running", str(waiting.why)


def metrics_grid(result: WhatIf) -> Grid:
    """Tabulate the metrics that change, and the node failures that each quorum tolerates."""
    names = list(result.names)
    steps = list(range(len(names))) if len(names) <= MAX_STEPS + 1 else [0, len(names) - 1]
    metrics = {FIGURE_KEYS[name]: (label, better) for name, (better, label) in METRICS.items()}
    rows = []
    for metric in result.figures.records():
        title, values = metric.figure, [metric.values[name] for name in names]
        if len(set(values)) > 1 or title not in metrics:
            label, better = metrics.get(title, (title, HIGHER))
            rows.append(row(label, *(_value_cell(values[step], values[0], better) for step in steps)))
    titles = ["Before", *(f"Step {step}" for step in steps[1:-1]), "After"][: len(steps)]
    columns = (Heading("Metric"), *(Heading(title, numeric=True, keep_if_constant=True) for title in titles))
    legend = f"Headroom is for {result.typical}."
    return Grid(name=FIGURES_BY_CHANGE.name, title="Before and after", legend=legend, columns=columns, rows=tuple(rows))


def _value_cell(value: float | None, before: float | None, better: str) -> Cell:
    """Format *value*, coloured by its change from *before*. *better* says whether higher or lower is better."""
    if value is None:
        return Cell("–")
    text = f"{value:.1f}".removesuffix(".0")
    if before is None or better not in (LOWER, HIGHER):
        return Cell(text)
    return Cell(text, change_tone(value - before if better == HIGHER else before - value))


def emptying_grid(result: WhatIf) -> Grid:
    """Tabulate whether the pods of each node fit on the others, nodes that can be emptied first."""
    return draw_table(
        result.emptying,
        "Nodes that can be emptied",
        "node",
        (Heading("Pods", numeric=True), lambda node: str(node.to_move)),
        (Heading("Can be emptied", keep_if_constant=True), _can_empty_cell),
        (Heading("Pods in the way"), lambda node: ", ".join(_obstacles(node)) or "–"),
        rows=sorted(result.emptying.records(), key=lambda node: (not node.together, not node.can)),
    )


def _can_empty_cell(node: EmptyingRow) -> Cell:
    if not node.can:
        return Cell("no", "warn")
    return Cell("yes" if node.together else "only alone", "good")


def _obstacles(node: EmptyingRow) -> Iterator[str]:
    """Yield a phrase for each obstacle to emptying or scaling down *node*."""
    if node.control_plane:
        yield "may run the control plane"
    counts = {
        "with a local volume": node.on_volumes,
        "without a controller": node.bare,
        "fitting no other node": node.pending,
        "that admission would reject": node.refused,
        "blocked by a PDB": node.held_by_budgets,
    }
    yield from (f"{pods} {label}" for label, pods in counts.items() if pods)
    if node.out_of_memory:
        yield f"{node.out_of_memory} would run out of memory"
    if node.can and node.keep_autoscaler:
        yield f"no scale-down: {node.keep_autoscaler}"

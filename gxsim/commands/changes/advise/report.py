"""The report of ``gxsim advise``."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from math import isfinite

from gxsim.analysis.base.fix_table import Fix, Label, list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.load.load_result import NOW, format_multiple
from gxsim.commands.capacity.forecast.wording.steps import name_storage
from gxsim.commands.capacity.forecast.wording.times import describe_day, format_day
from gxsim.commands.changes.advise.advise import Improvements
from gxsim.commands.changes.advise.drawbacks import TIME_TO_FULL, ZONE_DOWNTIME, DrawbackRow
from gxsim.commands.changes.advise.fixes import (
    NOT_READY,
    TOO_FEW_NODES,
    as_sentence,
    describe_benefit,
    list_conditions,
)
from gxsim.commands.changes.advise.further_risks import FurtherRisk
from gxsim.commands.changes.advise.outage_fixes import OutageAdvice
from gxsim.commands.changes.advise.trials import (
    DISK,
    DRAIN,
    GAINS,
    HEADROOM,
    NO_ADVICE,
    NOT_TRIED,
    OUTAGE,
    OVERLOAD,
    PRICE,
    UNKNOWN,
    GainRow,
)
from gxsim.commands.failures.lose.report.table import ABOUT_LOSSES
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import name_in
from gxsim.report.capacity.reserves import describe_reserve_problems
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.failures.cause_risks import CauseRisks
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, RowNote, headings, row
from gxsim.simulation.reasons import brief_text
from gxsim.simulation.storage.growth_drivers import DAY_S
from gxsim.util.sentences import Option, Sentence, gxsim_command

EFFECTS = {
    OUTAGE: ("reduces downtime", "reduce downtime"),
    OVERLOAD: ("prevents an overload", "prevent overloads"),
    DRAIN: ("unblocks drains", "unblock drains"),
    DISK: ("keeps a disk from filling", "keep disks from filling"),
    HEADROOM: ("adds headroom", "add headroom"),
    PRICE: ("cuts cost", "cut cost"),
}


def advise_answer(result: Improvements, *, out_options: Sequence[Option] | None = ()) -> Answer:
    """Report the recommended changes, ordered by benefit.

    The next step writes them, and repeats the *out_options*. With None, they are written already.
    """
    gains, fixes = result.gains.records(), list_fixes(result.fixes)
    blocks = list(_list_blocks(result, gains, fixes))
    in_blocks = {subject for block in blocks for fix in block.fixes for subject in fix.subjects}
    headline = _headline(result, gains, fixes)
    if result.reserves.missed and not result.outages:
        headline = f"The nodes miss {counted(len(result.reserves.missed), 'reserve')} of the suite."
    next_step = None
    if out_options is not None and any(fix.label is Label.FIX for fix in fixes):
        next_step = NextStep(
            "Write the plan and its patches", gxsim_command("advise", Option("--out", "plan"), *out_options)
        )
    return Answer(
        verdict=result.verdict,
        headline=headline,
        blocks=blocks,
        table=_change_grid([gain for gain in gains if not _is_in_block(gain, in_blocks)]),
        foot=Foot(
            findings=list(_list_findings(result)),
            assumed=list(_list_assumptions(result)),
            not_checked=list(_list_gaps(result)),
            more=list(_list_options(result)),
            next_step=next_step,
        ),
        details=lambda: [_outage_grid(gains), _rejected_grid(result)],
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "AdviseResult",
            result.tables.values(),
            nodes=result.nodes,
            playedNodes=result.played_nodes,
            zones=result.zones,
            playedZones=result.played_zones,
        ),
        main_table=GAINS.name,
        beginning=result.beginning,
        about=ABOUT_LOSSES,
        cluster_wide_parts="headroom, nodes and side effects",
        has_own_rows=True,
    )


def outages_answer(advice: OutageAdvice, **_: object) -> Answer:
    """Report the risks that ``advise`` has found, before it tries changes."""
    headline = f"Single failures affect {listed(advice.victims, 2)}."
    return Answer(verdict=Verdict.AT_RISK, headline=headline, document=dict)


def _headline(result: Improvements, gains: Sequence[GainRow], fixes: Sequence[Fix]) -> str:
    counts, parts = Counter(gain.goal for gain in gains), list[str]()
    counts[OUTAGE] = sum(fix.label is Label.FIX and fix in result.outage_advice.fixes for fix in fixes)
    for goal, verbs in EFFECTS.items():
        if count := counts[goal]:
            parts.append(f"{count if parts else counted(count, 'change')} {plural(count, *verbs)}")
    if parts and result.outages:
        return f"Single failures cause {counted(len(result.outages), 'outage')}; {listed(parts)}."
    if result.settled and not result.outages:
        return "; ".join(["The suite allows the outages of single failures", *([listed(parts)] if parts else [])]) + "."
    if result.background and not result.outages:
        return "; ".join(["Single failures only pause background workloads", *([listed(parts)] if parts else [])]) + "."
    if parts:
        return f"No single failure causes an outage; {listed(parts)}."
    if unfixed := _outages_without_fix(result, fixes):
        return f"No known change prevents the outage of {listed(unfixed, 2)}."
    if result.other_risk_count:
        risks = plural(result.other_risk_count, "is another risk", "are other risks")
        return f"No single failure causes an outage, but there {risks}."
    return "No simulated failure causes an outage, and no change helps."


def _outages_without_fix(result: Improvements, fixes: Sequence[Fix]) -> list[str]:
    helped = {subject for fix in fixes if fix.label is Label.FIX for subject in fix.subjects}
    helped.update(key for risk in result.further_risks for key in risk.relieved_workloads)
    return [name for name in result.outages if name not in helped]


def _list_blocks(result: Improvements, gains: Sequence[GainRow], fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield the first outage, the best change for each other goal, and then the other outages.

    Of the outages with a tried fix, only the first gets a block, and the table has the others.
    """
    words, outages, has_tried = CauseRisks(result.assessment, result.beginning), list[Block](), False
    for risk in result.risks:
        own = select_fixes(fixes, [risk.key])
        is_tried = any(fix.label is Label.FIX for fix in own)
        if risk.origin and own and not (is_tried and has_tried):
            outages.append(replace(words.describe(risk.origin), fixes=own).block)
            has_tried |= is_tried
    yield from outages[:1]
    further = [_describe_further_risk(risk, fixes) for risk in result.further_risks]
    leading = {risk.goal: position for position, risk in reversed(list(enumerate(result.further_risks)))}.values()
    yield from (block for position, block in enumerate(further) if position in leading)
    if for_nodes := select_fixes(fixes, [TOO_FEW_NODES]):
        why = " ".join(describe_reserve_problems(result.reserves)) if result.reserves.missed else ""
        why = why or "The other nodes lack the capacity for the pods of a failed node."
        yield Block(title="Nodes: too few", why=why, fixes=for_nodes)
    best = {gain.goal: gain for gain in gains if gain.rank == 1}
    if gain := best.get(HEADROOM):
        why = "Its measured usage is well below its requests, so it blocks capacity that other pods could use."
        yield Block(title=f"{gain.workload}: requests too much", why=why, fixes=select_fixes(fixes, [HEADROOM])[:1])
    if gain := best.get(PRICE):
        why = f"The pods fit on fewer or cheaper nodes, with no new outage or overload in {gain.checked}."
        yield Block(title="Nodes: cost more than necessary", why=why, fixes=select_fixes(fixes, [PRICE]))
    yield from outages[1:]
    yield from (block for position, block in enumerate(further) if position not in leading)
    if result.unready:
        names = listed(result.unready, 2)
        why = "Its capacity is missing, and the cluster has less to spare for the next failure."
        yield Block(
            title=f"{plural(len(result.unready), 'Node', 'Nodes')} {names}: NotReady",
            why=why,
            fixes=select_fixes(fixes, [NOT_READY]),
        )


def _describe_further_risk(risk: FurtherRisk, fixes: Sequence[Fix]) -> Block:
    if risk.disk:
        name = name_storage(risk.disk)
        title = f"{name[0].upper()}{name[1:]}: full {describe_day(risk.full_days, None)}"
        why = f"It fills up with {listed(risk.disk.holds, 3)}."
    elif risk.goal == OVERLOAD:
        failure = "" if risk.situation == NOW else " in a failure"
        title = f"{risk.object}: {'overloaded' if risk.load_factor < 1 else 'nearly overloaded'}{failure}"
        why = f"It can serve only {format_multiple(risk.load_factor)} its load{failure}."
    else:
        title, why = f"{risk.object}: blocks the drain of its node", as_sentence(brief_text(risk.reason))
    if risk.follows_fixes and risk.goal != DRAIN:
        why += " That is with the earlier steps of the plan."
    return Block(title=title, why=why, fixes=select_fixes(fixes, [risk.key]))


def _is_in_block(gain: GainRow, subjects: Collection[str]) -> bool:
    """Return True if a block has the change *gain*. *subjects* are those of the fixes in all blocks."""
    if gain.goal == OUTAGE:
        return (gain.workload or gain.object) in subjects
    return gain.rank == 1 or gain.goal not in (HEADROOM, PRICE)


def _change_grid(gains: Sequence[GainRow]) -> Grid:
    """Tabulate *gains* with their conditions. The workloads with the same change and benefit share a row."""
    targets: dict[tuple[str, str, str], list[str]] = {}
    for gain in gains:
        change = f"instead, {gain.change}" if gain.goal == PRICE else gain.change  # the best saving has a block
        target = name_in(gain.workload or gain.object) or "nodes"
        targets.setdefault((change, describe_benefit(gain), " ".join(list_conditions(gain))), []).append(target)
    rows, notes = [], {}
    for (change, benefit, conditions), names in targets.items():
        rows.append(row(listed(names, 3), change, Cell(benefit, "good")))
        if conditions:
            notes[rows[-1]] = (RowNote(conditions, column=1),)
    columns = (Heading("For"), Heading("Change"), Heading("Simulated benefit"))
    return Grid(name=GAINS.name, title="Changes by benefit", columns=columns, rows=tuple(rows), notes=notes)


def _list_findings(result: Improvements) -> Iterator[str]:
    yield from _describe_drawbacks(result.drawbacks)
    for shape, why in result.rejected_shapes.items():
        yield f"Nodes of the shape {shape} are not advised: {why}."
    if result.is_by_usage and result.too_low:
        yield f"Usage exceeds the requests of {listed(result.too_low, 2)}."


def _describe_drawbacks(drawbacks: Table[DrawbackRow]) -> Iterator[str]:
    disks = [drawback for drawback in drawbacks.records() if drawback.metric == TIME_TO_FULL]
    if disks:
        before, after = (format_day((time_s or 0.0) / DAY_S, None) for time_s in (disks[0].before_s, disks[0].after_s))
        today = f"in {before}" if isfinite(disks[0].before_s or 0.0) else "in over 3 years"
        sentence = f"With the plan, the storage of {disks[0].object} is full in {after} instead of {today}."
        others = [disk.object for disk in disks[1:]]
        yield f"{sentence} That of {listed(others, 2)} also fills up sooner." if others else sentence
    if names := [drawback.object for drawback in drawbacks.records() if drawback.metric == ZONE_DOWNTIME]:
        yield f"No capacity is kept for a whole zone, so the plan makes its failure worse for {listed(names, 2)}."


def _list_assumptions(result: Improvements) -> Iterator[str]:
    if result.price_dates:
        yield f"Prices are on-demand list prices of {listed(result.price_dates)}, without disks and traffic."


def _list_gaps(result: Improvements) -> Iterator[str]:
    if not result.reserves.missed:
        yield from map(Essential, describe_reserve_problems(result.reserves))
    if untried := sum(trial.verdict == NOT_TRIED for trial in result.no_advice.records()):
        subject = f"{counted(untried, 'more change')} might help. To try more than {result.tries}, raise "
        yield Sentence(subject, Option("--tries"), ".")
    if result.played_nodes < result.nodes:
        zones = f" and {result.played_zones} of {result.zones} zones" if result.zones else ""
        subject = f"Only the failures of {result.played_nodes} of {result.nodes} nodes{zones} were simulated"
        yield Sentence(f"{subject}, so more may go down. To simulate more, raise ", Option("--most"), ".")
    if result.is_by_usage and result.usage.is_partial:
        known = f"{result.usage.known} of {counted(result.usage.pods, 'pod')}"
        yield f"Usage is known for only {known}, so the others keep their requests."
    if any(trial.verdict == UNKNOWN for trial in result.no_advice.records()):
        yield "Other node types would fit, but their saving is unknown."


def _list_options(result: Improvements) -> Iterator[str]:
    if result.usage.known and not result.is_by_usage:
        yield Sentence("Add ", Option("--usage"), " to right-size requests.")
    if not result.shapes:
        yield Detail("Add ", Option("--shape"), " to compare other node types.")


def _outage_grid(gains: Sequence[GainRow]) -> Grid:
    """Tabulate the outages that the recommended changes *gains* shorten, with the worst failure behind each."""
    rows = tuple(
        row(gain.object, gain.lost, ", ".join(gain.also_helps), str(gain.callers or ""))
        for gain in gains
        if gain.goal == OUTAGE
    )
    titles = ("Down", "Worst failure", "The fix also helps", "Dependants")
    columns = tuple(Heading(title, keep_if_constant=True) for title in titles)
    return Grid(name=GAINS.name, title="Outages with a fix", columns=columns, rows=rows)


def _rejected_grid(result: Improvements) -> Grid:
    groups: dict[tuple[str, ...], dict[str, None]] = {}
    for item in result.no_advice.records():
        subject = ": ".join(filter(None, [item.object, item.change]))
        groups.setdefault((item.goal, item.verdict, item.why), {})[subject] = None
    rows = tuple(row(goal, ", ".join(subjects), verdict, why) for (goal, verdict, why), subjects in groups.items())
    columns = (Heading("Goal"), Heading("Subject"), *headings(NO_ADVICE, "verdict", "why"))
    return Grid(name=NO_ADVICE.name, title="Rejected or not tried", columns=columns, rows=rows)

"""Report of ``gxsim availability``."""

import shlex
from bisect import bisect
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, islice
from typing import Any

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.short_node_names import apply_short_names
from gxsim.commands.failures.availability.availability import EXACT, MIN_SAVING_MINUTES, Availability
from gxsim.commands.failures.availability.caveats import describe_unknown_restores
from gxsim.commands.failures.availability.components import NODE_NOUN
from gxsim.commands.failures.availability.fixes import CONTROL_PLANE, DOWN_NOW, is_faster_repair_useful
from gxsim.commands.failures.availability.formatting import format_downtime
from gxsim.commands.failures.availability.subjects import PRODUCT, SUBJECT_KINDS, AvailabilitySubject
from gxsim.commands.failures.availability.tables import (
    AFTER_REPAIR,
    AVAILABILITY,
    BEFORE_REPAIR,
    NOT_BY_ITSELF,
    RECOVERIES,
    AvailabilityRow,
    CutSetRow,
    FailureRateRow,
    FixFirstRow,
    SubjectRow,
)
from gxsim.model.base.model_options import ADD_NODE_FAILURES
from gxsim.model.base.notes import ABOUT_NODE_FAILURE, ABOUT_OUTAGES
from gxsim.model.k8s.node_names import needs_node_noun, shorten_node_names
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import (
    approximate_duration,
    approximate_range,
    format_availability,
    is_above_display_limit,
    listed,
    percent,
    plural,
)
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, headings, row
from gxsim.report.text.short_names import list_whole_names
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.dependencies.graph import ENTRY, GROUP, PATH, SERVICE
from gxsim.util.sentences import (
    NamedNode,
    Part,
    Sentence,
    as_sentence,
    capitalise,
    join_sentences,
    list_parts,
    parse_command,
)
from gxsim.util.units import counted, human_duration

SERVICE_KIND, GROUP_KIND = SUBJECT_KINDS[SERVICE], SUBJECT_KINDS[GROUP]
MAX_CAUSES = 3  # per subject in the details
MAX_CUT_SETS = 10  # of the overall downtime
NAMES_WIDTH, CAUSE_WIDTH, LINE_WIDTH = 40, 29, 100
BANDS = (99.0, 99.7, 99.9, 99.99, 99.999)  # subjects between two of these percentages can share a row
TONES: Mapping[int, Tone] = {0: "bad", 1: "bad", 2: "bad", 3: "warn"}  # by band
BACKGROUND_GROUP = ("left out (background work)", len(BANDS))  # as its cause and band
REDUNDANT = "simultaneous failures"  # the cause for all subjects in the best band that survive any single failure
NOUNS = {SUBJECT_KINDS[ENTRY]: "entry point", SUBJECT_KINDS[PATH]: "request path"}
RECOVERY = {NOT_BY_ITSELF: "manually", AFTER_REPAIR: "after repair", BEFORE_REPAIR: "before repair"}
RATE_ORIGINS = {"default": "default", "chosen": "assumed", "stated": "configured"}


def availability_answer(result: Availability) -> Answer:
    """Report the expected yearly downtime, its causes and the most valuable fix."""
    return Answer(
        verdict=result.verdict,
        headline=_headline(result),
        blocks=list(_blocks(result)),
        table=_subjects_table(result),
        foot=Foot(
            assumed=list(_list_assumptions(result)),
            not_checked=list(_list_gaps(result)),
            next_step=_next_step(result),
        ),
        details=lambda: [
            _cut_sets_grid(result),
            _savings_grid(result),
            _subjects_grid(result),
            _causes_grid(result),
            _importance_grid(result),
            _recovery_grid(result),
            _rates_grid(result),
            _commands_grid(result),
        ],
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "AvailabilityResult",
            result.tables.values(),
            seed=result.seed,
            failing=list(result.failing),
            **_compare_with_plan(result),
        ),
        main_table=AVAILABILITY.name,
        beginning=result.beginning,
        about=(*ABOUT_OUTAGES, ABOUT_NODE_FAILURE),
        reports_baseline=True,
        is_namespace_filtered=True,
    )


def _compare_with_plan(result: Availability) -> dict[str, Any]:
    if result.saved_minutes is None:
        return {}
    return {"downMinutesWithoutPlan": result.down_minutes_without_plan, "savedMinutes": result.saved_minutes}


def rates_caveats(result: Availability) -> list[str]:
    """Return a one-item list with a caveat if *result* uses default or assumed failure rates, or else an empty list."""
    rates = result.unmeasured_rates
    return [Sentence(f"The downtimes rest on {rates}. To give your own: ", ADD_NODE_FAILURES)] if rates else []


def _overall_rows[R: SubjectRow](rows: Iterable[R]) -> list[R]:
    """Keep the *rows* about overall availability, dropping those about one Service or other object."""
    return [cells for cells in rows if cells.kind == PRODUCT]


def _overall(result: Availability) -> AvailabilityRow | None:
    """Return the table row with the overall availability, or None if there is none."""
    return next(iter(_overall_rows(result.availability.records())), None)


def _already_down(result: Availability) -> list[str]:
    """Return the display names of the Services and other objects that are down without any failure."""
    return [_display_name(key) for key in result.failing if key != PRODUCT]


def _display_name(key: str) -> str:
    """Turn a ``KIND NAME`` *key* into a label: the bare name of a Service, ``NAME quorum``, ``NAME requests``.

    Keys of other kinds are returned unchanged.
    """
    if key.startswith(f"{GROUP_KIND} "):
        return key.removeprefix(f"{GROUP_KIND} ") + " quorum"
    if key.startswith(f"{SUBJECT_KINDS[PATH]} "):
        return key.removeprefix(f"{SUBJECT_KINDS[PATH]} ") + " requests"
    return "overall" if key == PRODUCT else key.removeprefix(f"{SERVICE_KIND} ")


def _name(subject: SubjectRow) -> str:
    """Return the display name of the Service or other object that the table row *subject* is about."""
    return _display_name(AvailabilitySubject(subject.kind, subject.subject).key)


def _headline(result: Availability) -> str:
    """Give the overall downtime, what inferred dependencies make of it, and what an applied Plan changes."""
    inferred = _format_inferred_downtime(result)
    with_inferred = f"With the dependencies that gxsim only infers, expect {inferred}." if inferred else ""
    return join_sentences([_describe_downtime(result), with_inferred, _describe_saving(result)])


def _format_inferred_downtime(result: Availability) -> str:
    """Format the overall downtime if inferred dependencies count. Return "" if they make no visible difference."""
    overall = _overall(result)
    if overall is None or overall.may_be_down_minutes is None:
        return ""
    downtime = format_downtime(overall.may_be_down_minutes)
    return "" if downtime == format_downtime(overall.down_minutes) else downtime


def _describe_saving(result: Availability) -> str:
    """Give the downtime without the applied Plan, or the difference if rounding would hide it. "" without a Plan."""
    saved_minutes, before_minutes = result.saved_minutes, result.down_minutes_without_plan
    if saved_minutes is None or before_minutes is None:
        return ""
    if abs(saved_minutes) < MIN_SAVING_MINUTES:
        return "The plan does not change the downtime."
    if format_downtime(before_minutes) == format_downtime(before_minutes - saved_minutes):
        return f"The plan {'saves' if saved_minutes > 0 else 'adds'} {format_downtime(abs(saved_minutes))} a year."
    return f"Without the plan, expect {format_downtime(before_minutes)}."


def _describe_downtime(result: Availability) -> str:
    overall, down = _overall(result), _already_down(result)
    if overall is None:
        return f"Already down without any failure: {list_whole_names(down, 50)}."
    downtime, availability = format_downtime(overall.down_minutes), format_availability(overall.available_percent)
    share = f" ({availability} available)"
    if not all(result.restores.values()):  # the time to restore erased data comes on top
        downtime = f"at least {downtime.removeprefix('~')}"
        share = "" if is_above_display_limit(overall.available_percent) else f" (at most {availability} available)"
    if down:
        subject = down[0] if len(down) == 1 else _count_subjects(result.failing)
        rest = "Everything else stays up"
        if overall.down_minutes:
            rest = f"Elsewhere, expect {downtime} of downtime a year{share}"
        return f"{subject} {plural(len(down), 'is', 'are')} down now. {rest}."
    kind = SUBJECT_KINDS[PATH] if any(member.kind == SUBJECT_KINDS[PATH] for member in result.product) else SERVICE_KIND
    members = [member.key for member in result.product if member.kind == kind]
    members = members or [member.key for member in result.product]
    if not overall.down_minutes:
        return f"No simulated failure causes downtime for {_count_subjects(members)}."
    if len(members) == 1:
        return f"{_display_name(members[0])} is down {downtime} a year{share}."
    return f"Expect {downtime} a year in which any of {_count_subjects(members)} is down{share}."


def _count_subjects(keys: Collection[str]) -> str:
    """Count the Services, request paths and other objects in *keys* by kind: ``4 request paths and 2 Services``."""
    counts = {kind: sum(key.startswith(f"{kind} ") for key in keys) for kind in SUBJECT_KINDS.values()}
    return listed([counted(count, NOUNS.get(kind, kind)) for kind, count in counts.items() if count], len(counts))


def _subjects_table(result: Availability) -> Grid:
    """Tabulate the availability of Services and paths, worst first. Similar ones with one main cause share a row."""
    subjects = [subject for subject in result.availability.records() if subject.kind != PRODUCT]
    main_causes = {
        _name(cut_set): _short_cause(result, cut_set) for cut_set in _top_of_each(result.cut_sets.records(), 1)
    }
    single_causes = {_name(cut_set) for cut_set in result.cut_sets.records() if cut_set.order == 1}
    groups = defaultdict[tuple[str, int], list[AvailabilityRow]](list)
    for subject in subjects:
        band = bisect(BANDS, subject.available_percent)
        is_beyond_cut_sets = subject.method == EXACT and subject.down_minutes > 0
        cause = main_causes.get(_name(subject), "many simultaneous failures" if is_beyond_cut_sets else "–")
        is_background = AvailabilitySubject(subject.kind, subject.subject).key in result.background
        if band == len(BANDS) and _name(subject) not in single_causes and subject.down_minutes > 0:
            cause = REDUNDANT
        groups[BACKGROUND_GROUP if is_background else (cause, band)].append(subject)
    if BACKGROUND_GROUP in groups:
        groups[BACKGROUND_GROUP] = groups.pop(BACKGROUND_GROUP)  # last
    down = _already_down(result)
    namespace = _main_namespace([*down, *map(_name, subjects)])

    def names_cell(names: Iterable[str]) -> str:
        return list_whole_names([name.removeprefix(f"{namespace}/") for name in names], NAMES_WIDTH)

    rows = [row(names_cell(down), Cell("0%", "bad"), "always", "already down")] if down else []
    for (cause, band), group in groups.items():
        downtimes = dict.fromkeys(format_downtime(subject.down_minutes) for subject in (group[-1], group[0]))
        downtime = " to ".join(text.lstrip("~") for text in downtimes) if len(downtimes) > 1 else next(iter(downtimes))
        availability = Cell(format_availability(group[0].available_percent), TONES.get(band, ""))
        rows.append(row(names_cell(map(_name, group)), availability, downtime, cause))
    columns = (
        Heading(f"Service ({namespace})" if namespace else "Service"),
        Heading("Available", numeric=True),
        Heading("Downtime a year", numeric=True),
        Heading("Main cause"),
    )
    return Grid(name=AVAILABILITY.name, title="Availability", columns=columns, rows=tuple(rows))


def _main_namespace(names: Sequence[str]) -> str:
    """Return the namespace that more than half of the ``namespace/name`` *names* share, or "" if there is none."""
    counts = Counter(name.partition("/")[0] for name in names if "/" in name and " " not in name)
    return next((namespace for namespace, count in counts.items() if 2 * count > len(names)), "")


def _short_component(result: Availability, title: str) -> str:
    """Drop the DNS domain from a node's name, and the noun before a name such as ``node-3``."""
    parts: list[Part] = []
    for part in list_parts(title):
        if isinstance(part, NamedNode) and not needs_node_noun(part.name) and parts[-1:] == [NODE_NOUN]:
            parts.pop()
        parts.append(part)
    return apply_short_names(Sentence(*parts), shorten_node_names(node.name for node in result.case.cluster.nodes))


def _short_cause(result: Availability, cut_set: CutSetRow) -> str:
    """Name the components of *cut_set*, whose joint failure causes an outage.

    Several components that exceed ``CAUSE_WIDTH`` are counted instead, as in "3 simultaneous failures".
    """
    cause = _short_component(result, cut_set.parts)
    if cut_set.order > 1 and len(cause) > CAUSE_WIDTH:
        return f"{cut_set.order} simultaneous failures"
    return cause


def _share(cut_set: CutSetRow) -> str:
    """Format the percentage of the downtime that the failures in *cut_set* cause."""
    return percent(cut_set.share_percent) if cut_set.share_percent >= 1 else "<1%"


def _blocks(result: Availability) -> Iterator[Block]:
    fixes = list_fixes(result.fixes)
    if down := _already_down(result):
        why = " ".join(map(as_sentence, result.shut_out[:1]))
        yield Block(
            title=f"{list_whole_names(down, 60)}: down now",
            why=why
            or f"{plural(len(down), 'It is', 'They are')} down without any failure, so the yearly figures omit that.",
            fixes=select_fixes(fixes, [DOWN_NOW]),
            tone="bad",
        )
    worst = next(iter(result.fix_first.records()), None)
    if worst and (for_worst := select_fixes(fixes, [worst.part])):
        part = _short_component(result, worst.part)
        yield Block(
            title=f"{capitalise(part)}: causes {format_downtime(worst.gain_minutes)} of downtime a year",
            why=_explain_part(result, worst),
            fixes=for_worst,
        )
    if cut_set := result.control_plane_cut_set:
        yield Block(
            title=f"Control plane: down {format_downtime(cut_set.down_minutes)} a year",
            why=f"etcd loses its quorum if {_short_cause(result, cut_set)} fails.",
            fixes=select_fixes(fixes, [CONTROL_PLANE]),
        )


def _explain_part(result: Availability, fix: FixFirstRow) -> str:
    """Say what the part of the row *fix* of ``fix_first`` takes down, and how much its repair time matters."""
    alone = (cut_set for cut_set in result.cut_sets.records() if cut_set.parts == fix.part)
    names = [_name(cut_set) for cut_set in alone if cut_set.kind != PRODUCT]
    why = "It causes outages only together with other failures."
    if names:
        why = f"Its failure alone takes down {list_whole_names(names, 60)}."
    if is_faster_repair_useful(fix):
        why += f" Repairs that take half as long would save {format_downtime(fix.faster_gain_minutes)} a year."
    return why


def _manual_recoveries(result: Availability) -> list[str]:
    """List the workloads that do not recover by themselves from a node failure."""
    nodes = result.node_parts
    rows = (recovery for recovery in result.recovery_times.records() if recovery.slowest_part in nodes)
    return list(dict.fromkeys(recovery.workload for recovery in rows if recovery.back == NOT_BY_ITSELF))


def _next_step(result: Availability) -> NextStep | None:
    if result.failing or not result.lose_arguments:
        return None
    return NextStep("Simulate the main cause, and try its fixes", parse_command(["lose", *result.lose_arguments]))


def _list_assumptions(result: Availability) -> Iterator[str]:
    yield from map(Essential, rates_caveats(result))
    if names := _manual_recoveries(result):
        yield f"After a node failure, somebody restores {list_whole_names(names, 46)} by hand."
    if result.lost_nodes:
        yield f"{list_whole_names(result.lost_nodes, 60)} {plural(len(result.lost_nodes), 'is', 'are')} never repaired."
    if _format_inferred_downtime(result):
        yield "All other figures leave out the inferred dependencies."


def _list_gaps(result: Availability) -> Iterator[str]:
    lost_data = describe_unknown_restores(result.restores)
    for doubt in result.doubts:
        yield Essential(as_sentence(doubt)) if doubt == lost_data else as_sentence(doubt)
    if result.not_in_product:
        names = list_whole_names([*map(_display_name, result.not_in_product)], 70)
        yield f"As you asked, the overall downtime leaves out {names}."
    if result.unneeded and _overall(result):
        names = list_whole_names(result.unneeded, 45)
        yield f"The overall downtime leaves out {names}, which nothing is known to need."
    if large := [_name(subject) for subject in result.availability.records() if subject.method != EXACT]:
        yield f"The causes of {list_whole_names(large, 55)} are approximate, so a larger one may be missing."


def _top_of_each(rows: Iterable[CutSetRow], count: int) -> Iterator[CutSetRow]:
    """Yield the first *count* rows about each Service or other object. Its rows must be adjacent."""
    for _, of_subject in groupby(rows, key=lambda cut_set: (cut_set.kind, cut_set.subject)):
        yield from islice(of_subject, count)


def _format_cut_set_downtime(cut_set: CutSetRow) -> str:
    return format_downtime(cut_set.down_minutes)


def _cut_sets_grid(result: Availability) -> Grid:
    cut_sets = _overall_rows(result.cut_sets.records())
    return draw_table(
        result.cut_sets,
        "Causes of overall downtime",
        "parts",
        ("down_minutes", _format_cut_set_downtime),
        ("share_percent", _share),
        rows=cut_sets[:MAX_CUT_SETS],
        legend=f"Top {MAX_CUT_SETS} of {counted(len(cut_sets), 'minimal cut set')}." if cut_sets[MAX_CUT_SETS:] else "",
    )


def _savings_grid(result: Availability) -> Grid:
    return draw_table(
        result.fix_first,
        "Yearly downtime saved per fix",
        "part",
        ("gain_minutes", lambda fix: format_downtime(fix.gain_minutes)),
        ("faster_gain_minutes", lambda fix: format_downtime(fix.faster_gain_minutes)),
        ("stops", lambda fix: fix.stops or "–"),
    )


def _subjects_grid(result: Availability) -> Grid:
    return draw_table(
        result.availability,
        "Downtime and outages",
        ("subject", _name),
        ("down_minutes", lambda subject: format_downtime(subject.down_minutes)),
        (Heading("95% interval of the downtime", numeric=True), _format_interval),
        ("year_p90_minutes", lambda subject: _format_known(subject.year_p90_minutes, format_downtime)),
        ("outages_per_year", lambda subject: _format_known(subject.outages_per_year, _frequency)),
        ("outage_p50_s", lambda subject: _format_known(subject.outage_p50_s, approximate_duration)),
        ("outage_p99_s", lambda subject: _format_known(subject.outage_p99_s, approximate_duration)),
    )


def _format_known(value: float | None, format_number: Callable[[float], str]) -> str:
    return "–" if value is None else format_number(value)


def _format_interval(subject: AvailabilityRow) -> str:
    ends = dict.fromkeys(map(format_downtime, (subject.sampled_low_minutes, subject.sampled_high_minutes)))
    return "–" if subject.method == EXACT else " to ".join(ends)


def _frequency(per_year: float) -> str:
    """Format a number of outages per year to two significant digits, or as ``<0.01`` if it is positive but lower."""
    return "<0.01" if 0 < per_year < 0.01 else f"{float(f'{per_year:.2g}'):g}"


def _causes_grid(result: Availability) -> Grid:
    return draw_table(
        result.cut_sets,
        "Top causes by subject",
        ("subject", _name),
        "parts",
        ("down_minutes", _format_cut_set_downtime),
        ("share_percent", _share),
        rows=(cut_set for cut_set in _top_of_each(result.cut_sets.records(), MAX_CAUSES) if cut_set.kind != PRODUCT),
    )


def _importance_grid(result: Availability) -> Grid:
    """Tabulate the Birnbaum and Fussell-Vesely importance of components for the overall availability."""
    return draw_table(
        result.importance,
        "Overall importance of components",
        "part",
        ("birnbaum", lambda part: f"{part.birnbaum:.2g}"),
        ("fussell_vesely", lambda part: f"{part.fussell_vesely:.2g}"),
        rows=_overall_rows(result.importance.records())[:MAX_CUT_SETS],
        legend="The JSON table importance has every subject.",
    )


def _recovery_grid(result: Availability) -> Grid:
    rows = []
    for (kind, recovery), group in groupby(
        result.recovery_times.records(), key=lambda workload: (workload.kind, workload.back)
    ):
        workloads = list(group)
        durations_s = [time_s for workload in workloads for time_s in (workload.shortest_s, workload.longest_s)]
        names = list_whole_names([workload.workload for workload in workloads], 55)
        rows.append(row(kind, RECOVERY[recovery], approximate_range(durations_s), names))
    return Grid(
        name=RECOVERIES.name,
        title="Recovery times",
        legend="Downtime is the time from one failure until a replica serves again.",
        columns=(*headings(RECOVERIES, "kind", "back"), Heading("Downtime", numeric=True), Heading("Workloads")),
        rows=tuple(rows),
    )


def _rates_grid(result: Availability) -> Grid:
    def format_repair(rate: FailureRateRow) -> str:
        return "-".join(dict.fromkeys(map(human_duration, (rate.shortest_repair_s, rate.longest_repair_s))))

    return draw_table(
        result.failure_rates.keep(lambda rate: rate.parts > 0),
        "Failure rates",
        "kind",
        "parts",
        ("mtbf_s", lambda rate: human_duration(rate.mtbf_s)),
        (Heading("Time to repair", numeric=True), format_repair),
        ("origin", lambda rate: RATE_ORIGINS[rate.origin]),
        "source",
    )


def _commands_grid(result: Availability) -> Grid:
    def format_command(cut_set: CutSetRow) -> str:
        return cut_set.command or shlex.join(["gxsim", "availability", "--scenario-of", cut_set.parts, *result.options])

    return draw_table(
        result.cut_sets.keep(lambda cut_set: cut_set.kind == PRODUCT and bool(cut_set.scenario)),
        "Commands that simulate the top causes",
        "parts",
        ("command", format_command),
        legend="--scenario-of prints a Scenario for gxsim run.",
        records_below=2 * LINE_WIDTH,
    )

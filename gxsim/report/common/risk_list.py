"""Choose the risks that get a numbered block, and name the others. Start with ``RiskList.of``.

Every output format shows the same blocks and rows, and only lays them out.
"""

from bisect import bisect
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Label
from gxsim.analysis.failures.targets.tiers import MAX_BLOCKS, Tier, choose_leading
from gxsim.report.common.block import Block
from gxsim.report.common.risk import ERROR_LEVEL, MAX_TITLE_NAMES, Risk, choose_remark, split_risks
from gxsim.report.text.formatting import time_range
from gxsim.report.text.grid import Cell, Grid, Heading, Wrapping, drop_constant_columns, row
from gxsim.report.text.name_lists import listed
from gxsim.util.sentences import Option, Sentence, join_sentences
from gxsim.util.units import counted
lazy from gxsim.analysis.failures.targets.importance import ImportanceClass

MAX_NAMES, MAX_GRAVE_NAMES = 7, 10  # in one list below the blocks
OUTSIDE_PRODUCTION = "outside production"
MAX_NAMESPACES = 4
MAX_GRAVE_ROWS = 7  # that a full screen still shows
DURATION_CLASSES_S = (120, 1800)  # outages in one class share a row
RISKS_GRID = "risks"
NAMED_TIERS = (Tier.NOW, Tier.MISSED, Tier.ERROR, Tier.FAILURE, Tier.WARNING)


class RiskList(NamedTuple):
    """The risks that are shown in *blocks*, and the *rest*. Those with one subject and one fix share a block."""

    blocks: list[Risk]
    rest: list[Risk]

    @classmethod
    def of(cls, risks: Sequence[Risk], max_blocks: int | None = MAX_BLOCKS) -> RiskList:
        """Choose at most *max_blocks* for *risks*, which are ranked. None gives a block to all of them."""
        blocks = list(risks) if max_blocks is None else _fill_blocks(risks, max_blocks)
        return cls(blocks, split_risks(risk for risk in risks if risk not in blocks))

    @property
    def groups(self) -> list[list[Risk]]:
        """The risks of each numbered block."""
        return _group_by_action(self.blocks)

    def summarise_rest(self) -> Grid:
        """Tabulate what else can happen in production, and to whom. Risks with the same outcome share a row."""
        named = [risk for risk in self.rest if self._is_named(risk)]
        groups: dict[Hashable, list[Risk]] = {}
        for risk in sorted(named, key=lambda risk: (not risk.tier.is_urgent, not _is_grave(risk))):
            magnitude = bisect(DURATION_CLASSES_S, max(risk.downtimes_s, default=0))
            outcome = risk.harm, magnitude, _get_trigger(risk), risk.common_remark
            groups.setdefault((risk.tier is Tier.MISSED, outcome), []).append(risk)
        triggers = {_get_trigger(risk) for risk in named}
        common_trigger = triggers.pop() if len(triggers) == 1 and not self._select(Tier.SECURITY) else ""
        rows = [_summarise_group(group, with_trigger=not common_trigger) for group in groups.values()]
        min_rows = min(sum(_is_grave(group[0]) for group in groups.values()), MAX_GRAVE_ROWS)
        if security := self._select(Tier.SECURITY):
            has_error = any(risk.stake.is_error for risk in security)  # it fails the gate, so its row is never cut
            rows.insert(min_rows if has_error else len(rows), _summarise_security(security))
            min_rows += has_error
        columns = (Heading(f"Other risks {common_trigger}".strip()), Heading("Affected", wrapping=Wrapping.WORDS))
        return Grid(name="", title="Other risks", columns=columns, rows=tuple(rows), min_rows=min_rows)

    def point_to_rest(self) -> list[Sentence]:
        """Say which option shows all risks, and count those that are not even named."""
        if not self.rest:
            return []
        minor = _count_minor(self._select(Tier.TOOL), self._select(Tier.NOT_PRODUCTION))
        return [Sentence("Add ", Option("-o", "wide"), " for all risks", f", including {minor}." if minor else ".")]

    def _is_named(self, risk: Risk) -> bool:
        if risk.tier is Tier.TOOL:
            return risk.stake.loses_data or (_is_unavoidable(risk) and any(map(_is_unavoidable, self.blocks)))
        if risk.tier is Tier.WARNING:  # it adds little to a block on the same subject
            return risk.stake.loses_data or not any(risk.name in block.subjects for block in self.blocks)
        return risk.tier in NAMED_TIERS

    def tabulate_rest(self) -> Grid:
        """List the subject and outcome of each risk that has no block, or that shares one with too many to name."""
        crowded = split_risks(risk for risk in self.blocks if len(risk.subjects) > MAX_TITLE_NAMES)
        rows = tuple(row(risk.name, Cell(risk.outcome, risk.tone)) for risk in (*crowded, *self.rest))
        columns = (Heading("Subject", wrapping=Wrapping.WORDS), Heading("Risk", keep_if_constant=True))
        return Grid(name=RISKS_GRID, title="Other risks", columns=columns, rows=rows)

    def _select(self, *tiers: Tier) -> list[Risk]:
        return [risk for risk in self.rest if risk.tier in tiers]


def risks_grid(risks: Sequence[Risk]) -> Grid:
    """Tabulate all *risks* with the texts of their blocks."""
    titles = ["Subject", "Level", "Risk", "Owners", "Why", "Breaks", "Fix", "Where"]
    rows = []
    for risk in split_risks(risks):
        harm, owners = Cell(risk.outcome, risk.tone), ", ".join(risk.owners)
        advice = join_sentences(
            fix.text if fix.label is Label.FIX else f"{fix.label}: " + fix.text for fix in risk.block.fixes
        )
        rows.append(row(risk.name, risk.level, harm, owners, risk.why, risk.breaks, advice, risk.place))
    columns = tuple(Heading(title, keep_if_constant=True) for title in titles)
    return drop_constant_columns(Grid(name=RISKS_GRID, title="Risks", columns=columns, rows=tuple(rows)))


def _fill_blocks(risks: Sequence[Risk], max_blocks: int) -> list[Risk]:
    """Choose the first of *risks*, and one more for each that shares the block of another."""
    extra = 0
    while True:
        chosen = _choose_blocks(risks, max_blocks + extra)
        if len(chosen) - len(_group_by_action(chosen)) <= extra:
            return chosen
        extra += 1


def _group_by_action(risks: Iterable[Risk]) -> list[list[Risk]]:
    """Group the *risks* that have the same subjects and the same fixes. Each group has the position of its first."""
    groups: list[list[Risk]] = []
    by_subjects: dict[Hashable, list[list[Risk]]] = {}
    for risk in risks:
        candidates = by_subjects.setdefault(tuple(risk.subjects), [])
        if group := next((group for group in candidates if risk.fixes and risk.fixes == group[0].fixes), None):
            group.append(risk)
        else:
            groups.append([risk])
            candidates.append(groups[-1])
    return groups


def build_block(group: Sequence[Risk]) -> Block:
    """Return the block of one of ``RiskList.groups``."""
    lead, *others = group
    if not others:
        return lead.block
    outcomes = dict.fromkeys(risk.outcome for risk in others if risk.outcome != lead.outcome)
    return replace(
        lead.block,
        title=join_sentences([lead.title, *outcomes], "; "),
        why=join_sentences(dict.fromkeys(risk.why for risk in group)),
        breaks=join_sentences(dict.fromkeys(risk.breaks for risk in group)),
        tone="bad" if any(risk.tone == "bad" for risk in group) else lead.tone,
    )


def _choose_blocks(risks: Sequence[Risk], max_blocks: int) -> list[Risk]:
    """Choose the first of *risks*. Lesser tiers get a block only if there is nothing else to say."""
    candidates = [risks[position] for position in choose_leading([risk.tier for risk in risks], max_blocks)]
    repeats = [risk for risk in candidates if _is_unavoidable(risk)][1:]  # the table names them
    candidates = [risk for risk in candidates if risk not in repeats]
    # An error fails the gate wherever it is, so its fix is worth a block that nothing else needs.
    errors = [risk for risk in risks if risk.level == ERROR_LEVEL and risk.tier >= Tier.TOOL]
    candidates += [risk for risk in errors if risk not in candidates]
    return candidates[:max_blocks]


def _is_unavoidable(risk: Risk) -> bool:
    """Return True if *risk* concerns a platform tool, and the only advice is to accept it."""
    return risk.tier is Tier.TOOL and bool(risk.fixes) and all(fix.accepts_harm for fix in risk.fixes)


def _list_names(risks: Iterable[Risk]) -> list[str]:
    """Name the subjects of *risks*, with the namespace only where two have the same name. More are named once."""
    names_by_short_name: dict[str, dict[str, None]] = {}
    for risk in risks:
        names_by_short_name.setdefault(risk.short_name, {})[risk.name] = None
    names: list[str] = []
    for short_name, full_names in names_by_short_name.items():
        if len(full_names) > 2:
            names.append(f"{short_name} ({len(full_names)} namespaces)")
        else:
            names += full_names if len(full_names) > 1 else [short_name]
    return names


def _is_grave(risk: Risk) -> bool:
    """Return True if *risk* is urgent, or if a mere node failure makes it miss a target or do lasting harm."""
    stake = risk.stake
    is_lasting = (stake.is_permanent or stake.loses_data) and not stake.needs_zone_failure
    return risk.tier.is_urgent or risk.tier is Tier.MISSED or is_lasting or _is_zonal_foundation(risk)


def _is_zonal_foundation(risk: Risk) -> bool:
    """Return True if one zone takes down what every workload needs, such as the control plane."""
    return risk.stake.needs_zone_failure and risk.stake.rating.importance_class is ImportanceClass.FOUNDATION


def _get_trigger(risk: Risk) -> str:
    return risk.failure or risk.shared_trigger or risk.trigger


def _summarise_group(risks: Sequence[Risk], *, with_trigger: bool) -> tuple[Cell, ...]:
    lead = risks[0]
    downtimes_s = [downtime_s for risk in risks for downtime_s in risk.downtimes_s]
    words = [
        lead.harm,
        f"for {time_range(downtimes_s)}" if downtimes_s else "",
        _get_trigger(lead) if with_trigger else "",
    ]
    remark = choose_remark(risks) or (" (target not met)" if lead.tier is Tier.MISSED else "")
    names = listed(_list_names(risks), MAX_GRAVE_NAMES if _is_grave(lead) else MAX_NAMES)
    return row(Cell(join_sentences(words) + remark, lead.tone), names)


def _summarise_security(risks: Sequence[Risk]) -> tuple[Cell, ...]:
    errors = sum(risk.stake.is_error for risk in risks)
    counts = [counted(count, noun) for count, noun in ((errors, "error"), (len(risks) - errors, "warning")) if count]
    link = ", such as" if risks[1:] else ","
    return row(f'security: {listed(counts)}{link} "{risks[0].harm}"', listed(_list_names(risks), MAX_NAMESPACES))


def _count_minor(tools: Sequence[Risk], not_production: Sequence[Risk]) -> str:
    parts = []
    for risks, kind in ((tools, "in platform tools"), (not_production, OUTSIDE_PRODUCTION)):
        if risks:
            errors = _list_names(risk for risk in risks if risk.stake.is_error)
            remark = f", where gxsim found errors for {listed(errors, MAX_NAMESPACES)}" if errors else ""
            namespaces = list(_list_namespaces(risks))
            # Only the reader can tell whether the guess about production is right.
            names_kind = len(namespaces) > 1 or kind == OUTSIDE_PRODUCTION
            place = f"{kind} ({listed(namespaces, MAX_NAMESPACES)})" if names_kind else f"in {namespaces[0]}"
            parts.append(f"{len(risks)} {place}{remark}")
    return " and ".join(parts)


def _list_namespaces(risks: Sequence[Risk]) -> Iterator[str]:
    """Yield the namespaces of *risks*, beginning with those that have errors or permanent outages."""
    ordered = sorted(risks, key=lambda risk: (not risk.stake.is_error, not risk.stake.is_permanent))
    yield from dict.fromkeys(risk.subject.namespace or risk.name for risk in ordered)

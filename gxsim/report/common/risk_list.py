"""Choose the risks that get a numbered block, and name the others. Start with ``RiskList.of``.

Every output format shows the same blocks and sentences, and only lays them out.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from gxsim.analysis.targets.importance import ImportanceClass
from gxsim.analysis.targets.tiers import Tier
from gxsim.report.common.risk import ERROR_LEVEL, MAX_TITLE_NAMES, Risk, split_risks
from gxsim.report.text.grid import Cell, Grid, Heading, Wrapping, drop_constant_columns, row
from gxsim.report.text.name_lists import listed
from gxsim.util.units import counted

MAX_BLOCKS = 5
MAX_URGENT_BLOCKS = 3  # so that what is broken now never displaces all other risks
MAX_NAMES = 7  # in one list below the blocks
MAX_NAMESPACES = 4
RISKS_GRID = "risks"
MISSED_LABEL, PERMANENT_LABEL = "Also missing a target", "Also down, with no automatic recovery"
AFFECTED_LABEL, ZONE_LABEL, WARNING_LABEL = "Also affected", "Only if a zone fails", "Warnings"
LATER_PERMANENT_LABEL = "Down until repair after a later failure"
LATER_LABEL = "Affected by a later failure"
# The lists of other affected subjects in their order, each with the most names that it has.
LABELS = {
    MISSED_LABEL: MAX_NAMES,
    PERMANENT_LABEL: MAX_NAMES,
    LATER_PERMANENT_LABEL: MAX_NAMES,
    AFFECTED_LABEL: MAX_NAMES,
    LATER_LABEL: MAX_NAMES,
    ZONE_LABEL: 4,
    WARNING_LABEL: 3,
}


class RiskList(NamedTuple):
    """The risks that get *blocks*, and the *rest*."""

    blocks: list[Risk]
    rest: list[Risk]

    @classmethod
    def of(cls, risks: Sequence[Risk], max_blocks: int | None = MAX_BLOCKS) -> "RiskList":
        """Choose at most *max_blocks* for *risks*, which are ranked. None gives a block to all of them."""
        blocks = list(risks) if max_blocks is None else _choose_blocks(risks, max_blocks)
        return cls(blocks, split_risks(risk for risk in risks if risk not in blocks))

    @property
    def unnamed_keys(self) -> set[str]:
        """The keys of the platform tools and the workloads outside production that the screen only counts."""
        return {key for risk in self._select(Tier.TOOL, Tier.NOT_PRODUCTION) for key in risk.keys}

    def describe_rest(self) -> list[str]:
        """Name the risks in production that have no block, and count the others. Each sentence starts a line."""
        affected = self._select(Tier.MISSED, Tier.FAILURE, Tier.WARNING)
        foundation = [risk for risk in affected if _is_zonal_foundation(risk)]
        sentences = (
            _describe_urgent(self._select(Tier.NOW, Tier.ERROR)),
            _describe_foundation(foundation),
            _describe_affected([risk for risk in affected if risk not in foundation], self.blocks),
            _describe_lost_data(self._select(Tier.MISSED, Tier.FAILURE, Tier.WARNING, Tier.TOOL)),
            _describe_security(self._select(Tier.SECURITY)),
            _count_minor(self._select(Tier.TOOL), self._select(Tier.NOT_PRODUCTION)),
        )
        return [sentence for sentence in sentences if sentence]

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
        rows.append(row(risk.name, risk.level, harm, owners, risk.why, risk.breaks, risk.fix, risk.place))
    columns = tuple(Heading(title, keep_if_constant=True) for title in titles)
    return drop_constant_columns(Grid(name=RISKS_GRID, title="Risks", columns=columns, rows=tuple(rows)))


def _choose_blocks(risks: Sequence[Risk], max_blocks: int) -> list[Risk]:
    """Choose the first of *risks*. Lesser tiers get a block only if there is nothing else to say."""
    candidates: list[Risk] = []
    for last_tier in (Tier.WARNING, Tier.NOT_PRODUCTION, Tier.SECURITY):
        candidates = candidates or [risk for risk in risks if risk.tier <= last_tier]
    if any(risk.tier in (Tier.MISSED, Tier.FAILURE) for risk in candidates):
        urgent = [risk for risk in candidates if risk.tier.is_urgent]
        surplus = set(urgent[min(MAX_URGENT_BLOCKS, max(max_blocks - 1, 1)) :])
        candidates = [risk for risk in candidates if risk not in surplus]
    # An error fails the gate wherever it is, so its fix is worth a block that nothing else needs.
    errors = [risk for risk in risks if risk.level == ERROR_LEVEL and risk.tier >= Tier.TOOL]
    candidates += [risk for risk in errors if risk not in candidates]
    return candidates[:max_blocks]


def _list_names(risks: Iterable[Risk]) -> list[str]:
    """Name the subjects of *risks*, with the namespace only where two have the same name."""
    names_by_short_name: dict[str, dict[str, None]] = {}
    for risk in risks:
        names_by_short_name.setdefault(risk.short_name, {})[risk.name] = None
    names: list[str] = []
    for short_name, full_names in names_by_short_name.items():
        names += full_names if len(full_names) > 1 else [short_name]
    return names


def _describe_urgent(risks: Sequence[Risk]) -> str:
    by_harm: dict[str, list[Risk]] = {}
    for risk in risks:
        by_harm.setdefault(risk.harm, []).append(risk)
    parts = [f"{listed(_list_names(group), MAX_NAMES)} ({harm})" for harm, group in by_harm.items()]
    if len(parts) > MAX_NAMES:
        parts[MAX_NAMES - 1 :] = [f"and {counted(len(parts) - MAX_NAMES + 1, 'other problem')}"]
    return f"Also urgent: {'; '.join(parts)}." if parts else ""


def _is_zonal_foundation(risk: Risk) -> bool:
    """Return True if one zone takes down what every workload needs, such as the control plane."""
    return risk.stake.needs_zone_failure and risk.stake.rating.importance_class is ImportanceClass.FOUNDATION


def _describe_foundation(risks: Sequence[Risk]) -> str:
    outcomes = dict.fromkeys(f"{risk.short_name}, {risk.outcome}" for risk in risks)
    return f"Also at risk: {'; '.join(outcomes)}." if outcomes else ""


def _describe_affected(risks: Sequence[Risk], blocks: Sequence[Risk]) -> str:
    """Name each subject once, under the worst that happens to it. Lost data has its own sentence."""
    sentences, named = [], set[str]()
    for label, max_names in LABELS.items():
        if label == AFFECTED_LABEL:  # the bare name adds nothing to a block on an outage
            named.update(name for block in blocks if block.stake.is_down for name in block.subjects)
        if label == ZONE_LABEL:  # from here on, the bare name would play down what its block says
            named.update(name for block in blocks for name in block.subjects)
        group = [risk for risk in risks if _choose_label(risk) == label and risk.name not in named]
        if group:
            sentences.append(f"{label}: {listed(_list_names(group), max_names)}.")
        named.update(risk.name for risk in group)
    return " ".join(sentences)


def _choose_label(risk: Risk) -> str | None:
    if risk.tier is Tier.MISSED:
        return MISSED_LABEL
    if risk.stake.needs_zone_failure:
        return ZONE_LABEL
    if risk.stake.is_permanent:
        return LATER_PERMANENT_LABEL if risk.stake.needs_later_failure else PERMANENT_LABEL
    if risk.stake.loses_data:
        return None
    if risk.tier is Tier.WARNING:
        return WARNING_LABEL
    return LATER_LABEL if risk.stake.needs_later_failure else AFFECTED_LABEL


def _describe_lost_data(risks: Sequence[Risk]) -> str:
    names = _list_names(risk for risk in risks if risk.stake.loses_data)
    return f"At risk of data loss: {listed(names, MAX_NAMES)}." if names else ""


def _describe_security(risks: Sequence[Risk]) -> str:
    if not risks:
        return ""
    errors = sum(risk.stake.is_error for risk in risks)
    counts = [counted(count, noun) for count, noun in ((errors, "error"), (len(risks) - errors, "warning")) if count]
    link = ", such as" if risks[1:] else ", for"
    return f"Security: {listed(counts)}{link} {risks[0].short_name} ({risks[0].harm})."


def _count_minor(tools: Sequence[Risk], not_production: Sequence[Risk]) -> str:
    parts = []
    for risks, place in ((tools, "in platform tools"), (not_production, "outside production")):
        if risks:
            errors = _list_names(risk for risk in risks if risk.stake.is_error)
            remark = f", with errors in {listed(errors, MAX_NAMESPACES)}" if errors else ""
            namespaces = listed(list(_list_namespaces(risks)), MAX_NAMESPACES)
            parts.append(f"{counted(len(risks), 'risk')} {place} ({namespaces}){remark}")
    return f"Not shown: {'; '.join(parts)}." if parts else ""


def _list_namespaces(risks: Sequence[Risk]) -> Iterator[str]:
    """Yield the namespaces of *risks*, beginning with those that have errors or permanent outages."""
    ordered = sorted(risks, key=lambda risk: (not risk.stake.is_error, not risk.stake.is_permanent))
    yield from dict.fromkeys(risk.subject.namespace or risk.name for risk in ordered)

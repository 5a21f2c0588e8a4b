"""Report what a plan takes from measurements: the rate of the load, and usage that exceeds requests."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.forecast.fixes.subjects import Subject
from gxsim.commands.capacity.forecast.growth import PodGrowthForecast
from gxsim.commands.capacity.forecast.load_growth import LoadForecast
from gxsim.commands.capacity.forecast.measured_load import MeasuredRate, UnplannedGrowth
from gxsim.commands.capacity.forecast.plan.usage_floor import UsageExcess
from gxsim.commands.capacity.forecast.report.section import DatedBlock, Section
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Block, Foot
from gxsim.util.units import counted, human_bytes, listed


def add_measured_rate(section: Section, growth: LoadForecast, fixes: Sequence[Fix]) -> Section:
    """Say in the *section* on ``--load measured`` what the history shows. Without clear growth, that leads."""
    rate = growth.measured_rate
    if not growth.is_measured or growth.plan is None:
        return section
    if rate and rate.percent:
        fitted = (
            f"{_name_load(rate)} grew by {rate.percent:g}% a month over {_format_history(rate)}; "
            f"{rate.min_percent:g}% to {rate.max_percent:g}% would also fit."
        )
        return replace(section, foot=Foot(assumed=[Essential(fitted)]) + section.foot)
    doubt, why = "The history of the load is too short for a rate.", "The plan therefore has no growth."
    if rate:
        doubt = f"{_name_load(rate)} shows no clear growth over {_format_history(rate)}."
    if rate and rate.max_percent > 0:
        doubt += f" It may still grow by {rate.max_percent:g}% a month."
    if growth.verdict is Verdict.UNKNOWN:
        section = replace(section, headline=doubt, foot=Foot(checked=[Essential(section.headline)]) + section.foot)
    else:
        why = f"{doubt} {why}"
    block = Block(title="The load: its growth is unknown", why=why, fixes=select_fixes(fixes, [Subject.LOAD_RATE]))
    return replace(section, blocks=[DatedBlock(0, block), *section.blocks])


def describe_unplanned(growth: UnplannedGrowth) -> str:
    rate = growth.measured
    return f"{_name_load(rate)} grows by {rate.percent:g}% a month, but this plan assumes {growth.planned_percent:g}%."


def add_usage_excess(section: Section, growth: PodGrowthForecast, fixes: Sequence[Fix]) -> Section:
    """Say in the *section* on ``--growth`` where the plan counts usage. Where that adds nodes, requests must follow."""
    binding = growth.binding_excesses
    others = [Detail(_describe_excess(excess)) for excess in growth.usage_excesses if excess not in binding]
    section = replace(section, foot=section.foot + Foot(assumed=others))
    if not binding:
        return section
    block = Block(
        title=f"Pool {listed(list(dict.fromkeys(excess.pool for excess in binding)))}: pods use more than they request",
        why=" ".join([*map(_describe_excess, binding), "The scheduler and autoscalers go by requests alone."]),
        fixes=select_fixes(fixes, [Subject.LOW_REQUESTS]),
    )
    last_days = max((dated.days for dated in section.blocks), default=0)  # Low requests only hide that nodes are due.
    return replace(section, blocks=[*section.blocks, DatedBlock(last_days, block)])


def _describe_excess(excess: UsageExcess) -> str:
    noun, used, requested = "memory", human_bytes(excess.used), human_bytes(excess.requested)
    if excess.resource == "cpu":
        noun, used, requested = "CPU", f"{excess.used / 1000:.1f} CPUs", f"{excess.requested / 1000:.1f}"
    return f"The plan counts {noun} by usage, because pods in {excess.pool} use {used} but request {requested}."


def _name_load(rate: MeasuredRate) -> str:
    return f"The measured load on {rate.name}" if rate.name else "The measured load"


def _format_history(rate: MeasuredRate) -> str:
    return counted(round(rate.history_days), "day")

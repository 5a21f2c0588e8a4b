"""Join the sections on the plan, on storage and on measured trends into the report of a forecast."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, list_fixes
from gxsim.commands.capacity.forecast.growth import MONTHS
from gxsim.commands.capacity.forecast.load_growth import LOAD_MONTHS
from gxsim.commands.capacity.forecast.report.budget import describe_origin
from gxsim.commands.capacity.forecast.report.plan import all_steps_grid
from gxsim.commands.capacity.forecast.report.plan_screen import plan_section
from gxsim.commands.capacity.forecast.report.section import Section, order_blocks
from gxsim.commands.capacity.forecast.report.storage_screen import storage_section
from gxsim.commands.capacity.forecast.report.trends import trend_section
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.capacity.forecast.trends import TRENDS
from gxsim.commands.capacity.forecast.wording.months import Calendar
from gxsim.model.base.notes import ABOUT_ETCD
from gxsim.report.capacity.pinned_outages import with_pinned_outages
from gxsim.report.common.answer import Answer, Detail
from gxsim.report.common.block import Foot
from gxsim.report.common.document import tables_document
from gxsim.report.text.grid import Grid
from gxsim.util.sentences import join_sentences

CLUSTER_WIDE_STORAGE = "node disks, etcd and documented values"


def forecast_answer(result: StorageForecast, *, with_fixes: bool = True) -> Answer:
    """Report the plan and the earliest limit, with a block for each action in the order of their dates.

    Trying fixes takes time, which *with_fixes* can turn off.
    """
    fixes, capacity = list_fixes(result.fixes) if with_fixes else [], result.capacity
    sections = _list_sections(result, fixes)
    leading = sections[:1]
    if capacity:
        leading += [section for section in sections[1:] if section.has_finding][:1]
    table = next((section.table for section in leading if section.table and section.table.rows), None)
    foot = Foot()
    for section in sections:
        foot += section.foot if section in leading or section.has_finding else section.foot.map(Detail)
    if capacity:
        foot += Foot(checked=[section.headline for section in sections if section.holds])
    is_about_storage = bool(result.levels.rows or not capacity) and not (result.has_only_trends and result.trends)
    answer = Answer(
        verdict=result.verdict,
        headline=join_sentences(section.headline for section in sorted(leading, key=lambda section: section.days)),
        blocks=order_blocks(block for section in sections for block in section.blocks),
        table=table,
        second_table=sections[0].second_table,
        foot=foot + Foot(assumed=list(describe_origin(result.start, result.first_day))),
        details=lambda: _list_details(result, sections, table),
        list_tables=lambda: result.tables,
        document=lambda: tables_document("ForecastResult", result.tables.values()),
        main_table=_name_main_table(result),
        beginning=result.beginning,
        about=(ABOUT_ETCD,) if is_about_storage else (),
        cluster_wide_parts=f"pod capacity, {CLUSTER_WIDE_STORAGE}" if capacity else CLUSTER_WIDE_STORAGE,
        has_own_rows=True,
        explains_gaps=bool(capacity and not result.plan),
    )
    if capacity is None:
        return answer
    return with_pinned_outages(answer, capacity.pinned_outages, is_asked=capacity.is_survival_asked, fixes=fixes)


def _list_sections(result: StorageForecast, fixes: Sequence[Fix]) -> list[Section]:
    """Return the plan, if one is asked for, and then the storage and the trends. The earlier limit comes first."""
    sections = [storage_section(result, fixes)] if result.levels.rows else []
    if result.trends:
        is_first = result.is_trend_first or result.trends.unplanned
        sections.insert(0 if is_first else len(sections), trend_section(result.trends, result.origin, fixes))
    if result.capacity:
        sections.insert(0, plan_section(result.capacity, fixes))
    return sections or [Section(headline="No usage over time is left to forecast from.")]


def _name_main_table(result: StorageForecast) -> str:
    if result.capacity:
        return LOAD_MONTHS.name if result.load_growth else MONTHS.name
    return TRENDS.name if result.has_only_trends and result.is_trend_first else "disks"


def _list_details(result: StorageForecast, sections: Sequence[Section], shown: Grid | None) -> Iterator[Grid]:
    if result.trend_steps:
        yield all_steps_grid(result.trend_steps, Calendar(result.first_day, end=result.trend_steps[-1].month + 1))
    for section in sections:
        if section.table and section.table is not shown:
            yield section.table
        yield from section.details()

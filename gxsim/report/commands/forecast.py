"""What ``forecast`` shows."""

from datetime import date

from gxsim.model.notes import ABOUT_ETCD
from gxsim.plan.forecast import StorageForecast
from gxsim.report.answer import Answer
from gxsim.report.document import tables_document
from gxsim.report.forecast import forecast_document, main_grids, storage_grids
from gxsim.report.forecast_opening import forecast_lines, forecast_sentences


def forecast_answer(answer: StorageForecast, first_day: date | None = None) -> Answer:
    """What is full when: as dates from *first_day* on, else as times ahead."""
    main = main_grids(answer.levels)
    return Answer(
        sentences=forecast_sentences(answer, first_day),
        lines=forecast_lines(answer, first_day),
        grids=lambda: [grid for grid in storage_grids(answer, first_day) if grid.name in main],
        details=lambda: [grid for grid in storage_grids(answer, first_day) if grid.name not in main],
        main_table="disks",
        document=lambda: forecast_document(answer) | tables_document("ForecastResult", answer.tables.values()),
        beginning=answer.beginning,
        about=(ABOUT_ETCD,),
        of_all_namespaces="the disks of nodes, etcd and documented figures",
        has_own_rows=True,
    )

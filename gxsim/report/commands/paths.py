"""What ``paths`` shows."""

from gxsim.model.notes import ABOUT_PATHS, ABOUT_SERVICES
from gxsim.report.answer import Answer
from gxsim.report.assumed_times import closing_lines, shown_grids
from gxsim.report.document import tables_document
from gxsim.report.failed_requests import paths_opening
from gxsim.report.paths import answer_grids, is_detail
from gxsim.study.paths import PathsAnswer


def paths_answer(answer: PathsAnswer, *, verbose: bool = False) -> Answer:
    """Without the advice, whose commands repeat the user's own."""
    sentences, lines = paths_opening(answer)
    grids = shown_grids(answer_grids(answer), answer, verbose=verbose)
    return Answer(
        sentences=sentences,
        lines=lines,
        grids=lambda: [grid for grid in grids if not is_detail(grid)],
        details=lambda: [grid for grid in grids if is_detail(grid)],
        main_table="paths",
        closing=closing_lines(answer, verbose=verbose),
        document=lambda: tables_document("PathsResult", answer.tables.values(), scenario=answer.case.scenario.name),
        beginning=answer.beginning,
        about=(ABOUT_SERVICES, ABOUT_PATHS),
        of_all_namespaces="the rates of users and of the bottleneck, and the load of steps and nodes",
        has_own_rows=True,
    )

"""Choose the chart of a result. Notebooks and pages show the same one."""

from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.totals import CapacityTotals
from gxsim.analysis.questions.drain.drain_plan import DrainPlan
from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan
from gxsim.analysis.questions.scenario.replay import Replay
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.capacity.forecast.report.forecast_plot import draw_forecast
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.capacity.headroom.report.bars import draw_headroom
from gxsim.commands.capacity.headroom.result import Headroom
from gxsim.commands.capacity.replay.report.plot import draw_replay
from gxsim.commands.capacity.size.report.size_plot import draw_sizing
from gxsim.commands.changes.whatif.result import WhatIf
from gxsim.commands.failures.drain.report.bars import draw_drains
from gxsim.commands.failures.lose.report.endpoints_over_time import course_of_loss, course_of_run, draw_course
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.commands.failures.survive.report.downtime_plot import draw_downtimes
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.traffic.paths.report.paths_plot import draw_paths
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.errors import ScenarioError
from gxsim.report.capacity.node_blocks import draw_nodes
from gxsim.report.capacity.node_contents import collect_contents, contents_before_and_after
from gxsim.report.capacity.totals_plot import draw_totals
from gxsim.report.charts.canvas import Canvas
lazy from gxsim.commands.studies.sweep.report.pictures import list_sweep_charts
lazy from gxsim.commands.studies.sweep.results import Sweep


def draw_result(result: CommandResult, canvas: Canvas) -> None:
    """Draw *result*. Raise ScenarioError if the result has no chart."""
    match result:
        case Placed():
            draw_nodes([collect_contents(result.state)], canvas)
        case CapacityTotals():
            draw_totals(result, canvas)
        case Headroom():
            draw_headroom(result, canvas)
        case StorageForecast():
            draw_forecast(result, canvas)
        case LossAnswer():
            draw_course(course_of_loss(result), canvas)
        case Result():
            draw_course(course_of_run(result), canvas)
        case Replay():
            draw_replay(result, canvas)
        case Survival():
            draw_downtimes(result.assessment, canvas)
        case PathsAnswer():
            draw_paths(result, canvas)
        case DrainPlan() | UpgradePlan():
            draw_drains(result, canvas)
        case Sizing():
            draw_sizing(result, canvas)
        case WhatIf():
            draw_change(result.before, result.after, canvas)
        case _:
            _draw_sweep(result, canvas)


def draw_change(before: Placed, after: Placed, canvas: Canvas) -> None:
    """Draw the nodes before and after a change."""
    draw_nodes(contents_before_and_after(before.state, after.state), canvas, arrived="new on the node")


def _draw_sweep(result: CommandResult, canvas: Canvas) -> None:
    """Draw the first chart of a sweep. This is tried last, because its libraries take a second to import."""
    if not isinstance(result, Sweep) or not (charts := list_sweep_charts(result)):
        raise ScenarioError("plot", "this answer has no figure; use its tables")
    subject, chart = next(iter(charts.items()))
    canvas.notes.append(f"{subject}.")
    chart(canvas)

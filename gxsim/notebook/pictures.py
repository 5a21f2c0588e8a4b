"""Choose the figure for a result. Drawing code is imported on use, to keep start-up fast."""

from base64 import b64encode
from functools import partial
from html import escape
from typing import TYPE_CHECKING

from gxsim.analysis.base.result import CommandResult as Result
from gxsim.analysis.base.result import Size
from gxsim.analysis.fit.placement.place import Placed
from gxsim.commands.failures.lose.report.loss_contents import contents_after
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import suggest_name
from gxsim.notebook.totals import totals_line
from gxsim.report.capacity.node_blocks import draw_nodes
from gxsim.report.capacity.node_contents import collect_contents
from gxsim.report.charts.canvas import SIZES_INCHES, Chart, draw_chart
from gxsim.report.charts.figure_svg import render_svg
from gxsim.report.text.printable import printable_line
from gxsim.util.units import counted, listed
lazy from gxsim.commands.failures.lose.result import LossAnswer
lazy from gxsim.commands.report.result_charts import draw_change, draw_result
lazy from gxsim.commands.traffic.graph.graph import GraphAnswer
lazy from gxsim.commands.traffic.graph.report import plot as graph_plot

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


def draw_figure(
    result: Result,
    title: str,
    *,
    size: Size = "notebook",
    sides: tuple[Placed, Placed] | None = None,
    ax: Axes | None = None,
) -> Figure:
    """Draw *result* under *title*. Raises ScenarioError if it has no figure.

    *sides* are the two clusters of a diff. With *ax*, a single panel
    is drawn there, and its figure is returned.
    """
    if not isinstance(size, str) or size not in SIZES_INCHES:
        raise ScenarioError(Argument("size", str(size)), f"unknown size; {suggest_name(size, SIZES_INCHES)}")
    if isinstance(result, GraphAnswer):
        if ax is not None:
            raise ScenarioError(Argument("ax"), "this answer needs a figure of its own; call plot() without ax")
        return graph_plot.figure(graph_plot.build_drawing(result))
    chart = partial(draw_change, *sides) if sides else partial(draw_result, result)
    return draw_chart(chart, totals_line(result) if isinstance(result, Placed) else title, size, ax)


def nodes_image(result: Placed | LossAnswer) -> str:
    """Return an HTML image of the nodes and their pods: as they are placed, or at the end of a failure."""
    contents = collect_contents(result.state) if isinstance(result, Placed) else contents_after(result)
    blocks = [block for node in contents.nodes for block in node.blocks]
    facts = [f"{counted(len(contents.nodes), 'node')} with {counted(len(blocks), 'pod')}"]
    if moved := sum(block.has_arrived for block in blocks):
        facts.append(f"{moved} moved")
    if contents.pending:
        facts.append(f"{len(contents.pending)} Pending")
    if conditions := [f"{node.name} is {node.condition}" for node in contents.nodes if node.condition]:
        facts.append(listed(conditions))
    return chart_image(partial(draw_nodes, [contents]), "; ".join(facts))


def chart_image(chart: Chart, description: str) -> str:
    """Draw *chart* as an HTML image.

    The SVG is embedded as a data URL, so that it needs no script or style sheet and names stay text.
    """
    svg, alt = render_svg(chart), escape(printable_line(description))
    source = f"data:image/svg+xml;base64,{b64encode(svg.encode()).decode()}"
    return f'<img src="{source}" alt="{alt}" style="max-width:100%;height:auto">'

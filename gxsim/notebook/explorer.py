"""``cluster.explore()``: an interactive view built from stock ipywidgets, without custom scripts."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar

import ipywidgets

from gxsim.analysis.lose.result import LossAnswer
from gxsim.analysis.placement.inventory import workload_table
from gxsim.analysis.placement.place import Placed
from gxsim.errors import ScenarioError
from gxsim.model.k8s.names import split_key
from gxsim.notebook.pictures import cluster_image, failure_image
from gxsim.report.common.caveats import ranked_caveats
from gxsim.report.html import MAX_ROWS, cell_html, code, paragraph, table_html, verdict_html
from gxsim.report.render import render
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.simulation.reasons import brief_text

if TYPE_CHECKING:
    from gxsim.notebook.reply import Reply
    from gxsim.notebook.source import Source

MAX_GROWTH_PERCENT = 300
MAX_CACHED = 16  # changed clusters, and answers
CONTROL_WIDTH_PX, LETTER_WIDTH_PX = 300, 8  # with the defaults of ipywidgets
LABEL_WIDTH_PX = 120  # of a control's label and arrow
HINT = "Ctrl-click or ⌘-click to fail several nodes, or to restore one."
BUSY = "Simulating… The answer below is out of date."
SCALABLE_KINDS = ("Deployment", "StatefulSet")
NO_COMMAND = "not available for this input or order of changes"
T = TypeVar("T")


class Explorable(Protocol):
    """The questions that the widgets ask of a cluster."""

    def lose(self, *nodes: str, advise: bool) -> Reply: ...

    def place(self) -> Reply: ...


ClusterT = TypeVar("ClusterT", bound=Explorable)


class Explorer(Generic[ClusterT]):
    """Widgets that fail nodes, scale workloads and grow a cluster.

    Attributes
    ----------
    lost, workload, replicas, growth, reset
        The controls. Failed nodes stay down until repair.
    cluster
        The cluster with the chosen replicas and growth, and all of its nodes.
    answer, error
        The current answer, or None and the error message.
    python, command
        Code that reproduces the answer.
    """

    def __init__(self, cluster: ClusterT, placed: Placed, source_of: Callable[[ClusterT], Source]):
        self.cluster, self._first, self._source_of = cluster, cluster, source_of
        self.answer: Reply | None = None
        self.python = self.command = self.error = ""
        self._replicas = _scalable_replicas(placed)
        self._scaled: dict[str, int] = {}  # in the order of the changes
        self._clusters: dict[tuple[Any, ...], ClusterT] = {}
        self._answers: dict[tuple[Any, ...], Reply] = {}
        nodes = [node.name for node in placed.state.nodes]
        self.lost = ipywidgets.SelectMultiple(
            options=nodes, description="Fail", rows=min(len(nodes), 6), layout=_layout_for(nodes)
        )
        layout = _layout_for(self._replicas)
        self.workload = ipywidgets.Dropdown(options=[*self._replicas], description="Workload", layout=layout)
        self.replicas = ipywidgets.IntSlider(description="Replicas", continuous_update=False, layout=layout)
        self.growth = ipywidgets.IntSlider(
            max=MAX_GROWTH_PERCENT, step=5, description="Growth %", continuous_update=False, layout=layout
        )
        self.reset = ipywidgets.Button(description="Reset", layout={"width": "80px", "flex": "none"})
        self._status, self._output = ipywidgets.HTML(), ipywidgets.HTML()
        self.workload.disabled = self.replicas.disabled = not self._replicas
        self._is_setting = False
        self._show_replicas()
        self.lost.observe(lambda _: self._update(), "value")
        self.growth.observe(lambda _: self._update(), "value")
        self.workload.observe(lambda _: self._show_replicas(), "value")
        self.replicas.observe(lambda _: self._scale(), "value")
        self.reset.on_click(lambda _: self._reset())
        controls = [self.lost, ipywidgets.VBox([self.workload, self.replicas, self.growth])]
        self.widget = ipywidgets.VBox(
            [
                ipywidgets.HBox(controls, layout={"flex_flow": "row wrap"}),
                ipywidgets.HBox([self.reset, self._status]),
                self._output,
            ]
        )
        self._update()

    def _repr_mimebundle_(self, **options: Any) -> Any:
        # Viewers without a kernel show the HTML instead of the widgets.
        return {**self.widget._repr_mimebundle_(**options), "text/html": self._output.value, "text/plain": repr(self)}

    def __repr__(self) -> str:
        return self.error or repr(self.answer)

    def _show_replicas(self) -> None:
        """Move the slider to the replicas of the selected workload, without triggering a change."""
        if name := self.workload.value:
            was_setting, self._is_setting = self._is_setting, True
            count = self._scaled.get(name, self._replicas[name])
            self.replicas.max = max(20, 5 * self._replicas[name], count)
            self.replicas.value, self._is_setting = count, was_setting

    def _scale(self) -> None:
        """Record the slider's replicas for the selected workload, and recompute the answer."""
        if not self._is_setting and (name := self.workload.value):
            self._scaled.pop(name, None)
            if self.replicas.value != self._replicas[name]:
                self._scaled[name] = self.replicas.value
            self._update()

    def _reset(self) -> None:
        """Clear the failed nodes, scaling and growth, and recompute the answer."""
        self._is_setting, self._scaled = True, {}
        self.lost.value, self.growth.value = (), 0
        self._show_replicas()
        self._is_setting = False
        self._update()

    def _update(self) -> None:
        """Recompute the answer. The previous one is dimmed meanwhile, and removed on an error."""
        if self._is_setting:
            return
        self._status.value = f"<strong>{BUSY}</strong>"
        self._output.value = f'<div style="opacity:0.35">{self._output.value}</div>'
        try:
            # A width independent of the content lets wide tables scroll while text still wraps.
            self._output.value = f'<div style="width:0;min-width:100%">{self._recompute()}</div>'
        except BaseException as error:  # ipywidgets would only log it
            is_input_error = isinstance(error, ScenarioError)
            self.answer, self.python, self.command = None, "", ""
            self.error = str(error) if is_input_error else f"No answer: {error!r}"
            self._output.value = cell_html(paragraph([self.error]))
            if not is_input_error:
                raise
        finally:
            self._status.value = f"<small>{HINT}</small>"

    def _recompute(self) -> str:
        """Update the cluster, the answer and the equivalent code, and return them as HTML."""
        changes: list[tuple[Any, ...]] = [("scale", name, count) for name, count in self._scaled.items()]
        if self.growth.value:
            changes.append(("grow", f"{self.growth.value}%"))
        self.cluster, failed = self._first, self.lost.value
        for count, (method, *arguments) in enumerate(changes, 1):  # each prefix is cached, so rollouts are reused
            change = partial(getattr(self.cluster, method), *arguments)
            self.cluster = _cached(self._clusters, tuple(changes[:count]), change)
        ask = partial(self.cluster.lose, *failed, advise=False) if failed else self.cluster.place
        self.answer, self.error = _cached(self._answers, (*changes, failed), ask), ""
        source, question = self._source_of(self.cluster), "lose" if failed else "place"
        self.python = f"{source.python}.{question}({', '.join(map(repr, failed))})"
        self.command = shlex.join(source.command(question, *failed))
        return self._html(self.answer)

    def _html(self, reply: Reply) -> str:
        """Render *reply* as HTML. The code to copy comes above the tables, which can be longer than the screen."""
        result = reply.answer
        assert isinstance(result, Placed | LossAnswer)
        report = render(result)
        outages = report.table if isinstance(result, LossAnswer) else None
        return cell_html(
            verdict_html(report),
            cluster_image(result) if isinstance(result, Placed) else failure_image(result),
            f"<p>Python: {code(self.python)}<br>Command: {code(self.command) if self.command else NO_COMMAND}</p>",
            table_html(outages, MAX_ROWS) if outages else "",
            table_html(_pending_grid(result), MAX_ROWS),
            paragraph(ranked_caveats(report), small=True),
        )


def _cached(cache: dict[tuple[Any, ...], T], key: tuple[Any, ...], compute: Callable[[], T]) -> T:
    """Look up *key* in a least-recently-used *cache*, and *compute* the value if it is missing."""
    cache[key] = cache.pop(key) if key in cache else compute()
    if len(cache) > MAX_CACHED:
        del cache[next(iter(cache))]
    return cache[key]


def _layout_for(names: Iterable[str]) -> ipywidgets.Layout:
    """Return the layout of a control that is wide enough for the longest of *names*."""
    widest = LETTER_WIDTH_PX * max(map(len, names), default=0)
    return ipywidgets.Layout(width=f"{max(CONTROL_WIDTH_PX, LABEL_WIDTH_PX + widest):.0f}px", max_width="98%")


def _scalable_replicas(placed: Placed) -> dict[str, int]:
    """Map each scalable workload of the input to its replicas. A name includes the kind if it is ambiguous."""
    declared = {workload.full_key for workload in placed.state.cluster.workloads}
    workloads = [
        workload
        for workload in workload_table(placed).rows()
        if workload["kind"] in SCALABLE_KINDS and (workload["kind"], *split_key(workload["workload"])) in declared
    ]
    counts = Counter(workload["workload"] for workload in workloads)
    replicas = {}
    for workload in workloads:
        name = workload["workload"]
        if counts[name] > 1:
            name = name.replace("/", f"/{workload['kind'].lower()}/")
        replicas[name] = workload["replicas"]
    return replicas


def _pending_grid(result: Placed | LossAnswer) -> Grid:
    """Build a table that counts the Pending and rejected pods of *result* by workload and cause."""
    start = result.beginning
    counts = Counter((pod["workload"], brief_text(pod["diagnosis"])) for pod in start.pending.typed_rows())
    counts.update({(workload["workload"], workload["why"]): workload["missing"] for workload in start.refused.rows()})
    if isinstance(result, LossAnswer):
        pending = (pod for pod in result.pods.typed_rows() if pod["outcome"] == "Pending")
        counts.update((pod["workload"], brief_text(pod["why"])) for pod in pending)
    return Grid(
        name="pods",
        title="Pending or rejected pods",
        columns=(Heading("Workload"), Heading("Pending or rejected", numeric=True), Heading("Cause")),
        rows=tuple(row(name, str(count), cause) for (name, cause), count in counts.most_common()),
    )

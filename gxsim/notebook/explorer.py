"""``cluster.explore()``: widgets that lose nodes, scale workloads and grow the cluster; ipywidgets' own, no script."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import ipywidgets

from gxsim.errors import ScenarioError
from gxsim.notebook.html import cell_html, code, grid_html, paragraph
from gxsim.notebook.pictures import cluster_picture, loss_picture
from gxsim.plan.inventory import workload_table
from gxsim.plan.loss_answer import LossAnswer
from gxsim.plan.place import Placed
from gxsim.report.footer import input_lines
from gxsim.report.grid import Grid, Heading, row
from gxsim.report.lose import ABOUT_LOSSES, failing_rows

if TYPE_CHECKING:
    from gxsim.notebook.cluster import Cluster
    from gxsim.notebook.reply import Reply
    from gxsim.notebook.source import Source

MOST_GROWTH_PERCENT, MOST_KEPT = 300, 16  # chosen; so many changed clusters are kept for the way back
SCALED = ("Deployment", "StatefulSet")
NO_COMMAND = "none: commands make changes in another order, or the cluster has no files"


class Explorer:
    """The widgets ``lost``, ``workload``, ``replicas`` and ``growth``, and what follows from their values.

    That is the changed ``cluster``, its ``answer`` (None after an ``error``), and the line of ``python`` and the
    ``command`` that give the same. Lost nodes stay down until they are repaired.
    """

    def __init__(self, cluster: Cluster, placed: Placed, source_of: Callable[[Cluster], Source]):
        self.cluster, self._first, self._source_of = cluster, cluster, source_of
        self.answer: Reply | None = None
        self.python = self.command = self.error = ""
        self._replicas = _scalable(placed, {one.full_key for one in placed.state.cluster.workloads})
        self._scaled: dict[str, int] = {}  # in the order of the changes
        self._kept: dict[tuple[Any, ...], Cluster] = {}
        nodes = [node.name for node in placed.state.nodes]
        self.lost = ipywidgets.SelectMultiple(options=nodes, description="Lose", rows=min(len(nodes), 6))
        self.workload = ipywidgets.Dropdown(options=[*self._replicas], description="Workload")
        self.replicas = ipywidgets.IntSlider(description="Replicas", continuous_update=False)
        self.growth = ipywidgets.IntSlider(
            max=MOST_GROWTH_PERCENT, step=5, description="Growth %", continuous_update=False
        )
        self.reset = ipywidgets.Button(description="Reset")
        self._sentence, self._picture, self._tables, self._lines = (ipywidgets.HTML() for _ in range(4))
        self.workload.disabled = self.replicas.disabled = not self._replicas
        self._is_setting = False
        self._show_replicas()
        self.lost.observe(lambda _: self._update(), "value")
        self.growth.observe(lambda _: self._update(), "value")
        self.workload.observe(lambda _: self._show_replicas(), "value")
        self.replicas.observe(lambda _: self._scale(), "value")
        self.reset.on_click(lambda _: self._reset())
        controls = [self.lost, ipywidgets.VBox([self.workload, self.replicas, self.growth]), self.reset]
        self.widget = ipywidgets.VBox(
            [
                ipywidgets.HBox(controls, layout={"flex_flow": "row wrap"}),
                *(self._sentence, self._picture, self._tables, self._lines),
            ]
        )
        self._update()

    def _repr_mimebundle_(self, **options: Any) -> Any:
        return {**self.widget._repr_mimebundle_(**options), "text/plain": repr(self)}

    def __repr__(self) -> str:
        return self.error or repr(self.answer)

    def _show_replicas(self) -> None:
        """Move the slider to the replicas of the chosen workload, which changes nothing."""
        if name := self.workload.value:
            was_setting, self._is_setting = self._is_setting, True
            count = self._scaled.get(name, self._replicas[name])
            self.replicas.max = max(20, 5 * self._replicas[name], count)
            self.replicas.value, self._is_setting = count, was_setting

    def _scale(self) -> None:
        if not self._is_setting and (name := self.workload.value):
            self._scaled.pop(name, None)
            if self.replicas.value != self._replicas[name]:
                self._scaled[name] = self.replicas.value
            self._update()

    def _reset(self) -> None:
        self._is_setting, self._scaled = True, {}
        self.lost.value, self.growth.value = (), 0
        self._show_replicas()
        self._is_setting = False
        self._update()

    def _update(self) -> None:
        if self._is_setting:
            return
        try:
            self.cluster, lost = self._changed(), self.lost.value
            self.answer, self.error = self.cluster.lose(*lost, advise=False) if lost else self.cluster.place(), ""
        except ScenarioError as error:  # a widget would only write it to the log
            self.answer, self.python, self.command, self.error = None, "", "", str(error)
            self._sentence.value = cell_html(paragraph([self.error]))
            self._picture.value = self._tables.value = self._lines.value = ""
            return
        source, question = self._source_of(self.cluster), "lose" if lost else "place"
        self.python = f"{source.python}.{question}({', '.join(map(repr, lost))})"
        self.command = shlex.join(source.command(question, *lost))
        self._show(self.answer)

    def _changed(self) -> Cluster:
        """The cluster with the chosen replicas and growth; what was rolled out before is not again."""
        changes: list[tuple[Any, ...]] = [("scale", *one) for one in self._scaled.items()]
        changes += [("grow", f"{self.growth.value}%")] * bool(self.growth.value)
        cluster = self._first
        for count, (method, *arguments) in enumerate(changes, 1):
            key = tuple(changes[:count])
            cluster = self._kept.pop(key) if key in self._kept else getattr(cluster, method)(*arguments)
            self._kept[key] = cluster
        self._kept = dict([*self._kept.items()][-MOST_KEPT:])
        return cluster

    def _show(self, reply: Reply) -> None:
        answer = reply.answer
        assert isinstance(answer, Placed | LossAnswer)
        lacking = input_lines(answer.beginning, about=ABOUT_LOSSES, option=".answer.notes")
        self._sentence.value = cell_html(f"<strong>{paragraph([str(reply)])}</strong>")
        self._picture.value = cluster_picture(answer) if isinstance(answer, Placed) else loss_picture(answer)
        self._tables.value = cell_html(grid_html(_without_endpoints(answer)), grid_html(_pending(answer)))
        lines = f"Python: {code(self.python)}<br>Command: {code(self.command) if self.command else NO_COMMAND}"
        self._lines.value = cell_html(f"<p>{lines}</p>", paragraph(lacking, small=True))


def _scalable(placed: Placed, given: set[tuple[str, str, str]]) -> dict[str, int]:
    """The replicas of each workload that the input has; with the kind where two have one name."""
    rows = [one for one in workload_table(placed).rows() if one["kind"] in SCALED]
    rows = [one for one in rows if (one["kind"], *one["workload"].split("/", 1)) in given]
    names = Counter(one["workload"] for one in rows)
    return {
        one["workload"].replace("/", f"/{one['kind'].lower()}/" if names[one["workload"]] > 1 else "/"): one["replicas"]
        for one in rows
    }


def _without_endpoints(answer: Placed | LossAnswer) -> Grid:
    rows = [] if isinstance(answer, Placed) else failing_rows(answer)
    before = [name for name in answer.beginning.unready_services if all(name != one[0] for one in rows)]
    rows += [(name, "from the start", "it has no ready pod") for name in before]
    return Grid(
        name="services",
        title="Services without endpoints",
        note="" if rows else "None.",
        columns=(Heading("Service"), Heading("For", stays=True), Heading("Why", stays=True)),
        rows=tuple(row(*one) for one in rows),
    )


def _pending(answer: Placed | LossAnswer) -> Grid:
    waiting = Counter((one["workload"], one["diagnosis"]) for one in answer.beginning.pending.rows())
    waiting.update({(one["workload"], one["why"]): one["missing"] for one in answer.beginning.refused.rows()})
    if isinstance(answer, LossAnswer):
        waiting.update((one["workload"], one["why"]) for one in answer.pods.rows() if one["outcome"] == "Pending")
    return Grid(
        name="pods",
        title="Pods that are Pending or refused",
        note="" if waiting else "None.",
        columns=(Heading("Workload"), Heading("Pods", True, stays=True), Heading("Why", stays=True)),
        rows=tuple(
            row(name, str(count), why.partition(" preemption:")[0]) for (name, why), count in waiting.most_common()
        ),
    )

"""A result as a notebook shows it: verdict line, HTML, DataFrames and figure."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

import sys
from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, cast

lazy import pandas

from gxsim.analysis.base.result import CommandResult as Result
from gxsim.analysis.base.result import Size, find_table_fields
from gxsim.commands.report.render import render, render_findings
from gxsim.errors import ScenarioError
from gxsim.notebook.names import attribute_error
from gxsim.notebook.python_advice import VARIABLE, advising_in_python
from gxsim.notebook.table_attributes import TableAttributes
from gxsim.util.gc_tuning import collector_paused
lazy from gxsim import Cluster
lazy from gxsim.analysis.base.verdict import Verdict
lazy from gxsim.analysis.failures.after.final_state import FinalState, HasFinalState
lazy from gxsim.analysis.fit.placement.place import Placed
lazy from gxsim.analysis.fit.placement.totals import CapacityTotals
lazy from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan
lazy from gxsim.notebook.pictures import draw_figure
lazy from gxsim.report.common.answer import Answer
lazy from gxsim.report.html import answer_html, draft_html, paragraph

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

# Attributes of results that decide the exit code of their command.
VERDICT_ATTRIBUTES = ("verdict", "passed", "fails", "fails_on", "is_outage", "is_safe", "allowed")
FORWARDED_ATTRIBUTES = (*VERDICT_ATTRIBUTES, "plan")
AFTER_HINT = 'Afterwards: .after is the cluster, and .capacity("pool") compares it with today.'
TRYING_FIXES = "Trying fixes…"
NO_FIXES = "The search for fixes did not finish. Run the cell again to see them."


class Reply[ResultT: Result](TableAttributes):
    """The answer to one question about a cluster.

    ``repr()`` is the verdict line. Each result table is a DataFrame attribute, such as ``.services``.

    Attributes
    ----------
    answer
        The result that the gxsim function of the same name returns.
    plan
        For a forecast, its plan. ``plan.budget`` has the orders and the total.
    """

    # Forwarded from ``answer``, if it has them.
    verdict: Verdict
    passed: bool
    fails: bool
    fails_on: Callable[..., bool]
    is_outage: bool
    is_safe: bool
    allowed: bool
    plan: CapacityPlan | None  # of a forecast

    def __init__(
        self,
        answer: ResultT,
        *,
        sides: tuple[Placed, Placed] | None = None,
        after: Cluster | None = None,
        build_after: Callable[[FinalState], Cluster] | None = None,
        variable: str = VARIABLE,
        **render_options: Any,
    ):
        self.answer, self._variable = answer, variable  # the name of the cluster in the advice
        if after is not None:
            build_after = partial(_keep_cluster, after)
        self._sides, self._build_after, self._render_options = sides, build_after, render_options

    @property
    def tables(self) -> list[str]:
        """The names of the DataFrames."""
        return [*self.answer.tables]

    @property
    def notes(self) -> pandas.DataFrame:
        """The parts of the input that were skipped, assumed or not simulated."""
        return notes_frame(self.answer)

    @cached_property
    def after(self) -> Cluster:
        """The cluster after the failure or the change, to which any further question can be put.

        It is the end of the simulation: an hour into a permanent failure, or 30 minutes after a repair. With ``runs``,
        it is that of the first. Failed nodes are still there, not Ready, unless their cloud has deleted them. Drained
        nodes stay cordoned. The answers of ``lose``, ``drain``, ``whatif``, ``diff``, ``size`` and ``run`` have it.

        Examples
        --------
        >>> after = gxsim.cluster("gx").lose("srv1117946", advise=False).after
        >>> after.nodes.query("not ready").node.tolist()
        ['srv1117946']
        """
        final_state = self._final_state
        assert self._build_after is not None
        return self._build_after(final_state)

    def capacity(self, by: str = "pool", *, sort_by: str = "") -> Reply[CapacityTotals]:
        """Compare the capacity before and after the failure or the change. ``plot()`` draws it.

        The DataFrame ``totals_change`` has each number of ``totals`` as ``old_…`` and ``new_…``, and ``moves_by_group``
        sums the pods that have moved. ``totals`` itself describes the cluster afterwards.

        Parameters
        ----------
        by
            One key or two, as for ``Cluster.capacity``: ``"zone"``, ``"namespace"`` or ``"pool,team"``. Nodes that are
            not Ready and their pods are ``(down)``, and pods without a node are ``(pending)``. With
            ``"namespace,pool"``, these keep their namespace.
        sort_by
            A column of ``totals_change`` to sort by, largest first.

        Examples
        --------
        >>> change = gxsim.cluster("gx").lose("srv1117946", advise=False).capacity("node").totals_change
        >>> change.query("group == '(down)'").new_nodes.tolist()
        [1]
        """
        return Reply(self._final_state.compare(by, sort_by=sort_by))

    @cached_property
    def _final_state(self) -> FinalState:
        if self._build_after is None:
            problem = "only the answers of lose, drain, whatif, diff, size and run have a cluster afterwards"
            raise ScenarioError("after", problem)
        return cast("HasFinalState", self.answer).final_state

    def table(self, name: str) -> pandas.DataFrame:
        """Return the table *name*. Raises ScenarioError with the nearest name."""
        return self.answer.table(self._table_names.get(name, name))

    def plot(self, size: Size = "notebook", *, ax: Axes | None = None) -> Figure:
        """Draw the answer for a ``"notebook"`` or a ``"slide"``, or on the matplotlib axes *ax*.

        The figure's ``savefig`` writes a file.
        """
        title = ": ".join(filter(None, (self._report.status_word, self._report.headline)))
        return draw_figure(self.answer, title, size=size, sides=self._sides, ax=ax)

    @cached_property
    def _report(self) -> Answer:
        return _with_portable_paths(render(self.answer, **self._render_options))

    @cached_property
    def _findings(self) -> Answer | None:
        """The report without its fixes, if it has any to try."""
        findings = render_findings(self.answer, **self._render_options)
        return findings and _with_portable_paths(findings)

    @cached_property
    def _table_names(self) -> dict[str, str]:
        """Map each table's name, and the name of the field that holds it, to the table's name."""
        aliases = {name: table.name for name, table in find_table_fields(self.answer).items()}
        return aliases | {name: name for name in self.answer.tables}

    def __getstate__(self) -> dict[str, Any]:
        rendered = ("_report", "_findings")  # These are rendered again.
        return {name: value for name, value in vars(self).items() if name not in rendered}

    def __getitem__(self, name: str) -> pandas.DataFrame:
        return self.table(name)

    if not TYPE_CHECKING:  # a type checker would accept any name

        def __getattr__(self, name: str) -> Any:
            if name.startswith("_") or name == "answer":  # copy and IPython probe these, even before __init__
                raise AttributeError(name)
            if name in self._table_names:
                return self.table(name)
            if name in FORWARDED_ATTRIBUTES and hasattr(self.answer, name):
                return getattr(self.answer, name)
            raise attribute_error("this answer", name, dir(self))

    def __dir__(self) -> list[str]:
        forwarded = (name for name in FORWARDED_ATTRIBUTES if hasattr(self.answer, name))
        lacking = () if self._build_after else ("after", "capacity")
        return sorted({*super().__dir__(), *self._table_names, *forwarded}.difference(lacking))

    def _ipython_key_completions_(self) -> list[str]:
        return self.tables

    def __bool__(self) -> bool:
        return bool(self.answer)

    def __repr__(self) -> str:
        return self._report.verdict_line

    @collector_paused()
    def _ipython_display_(self) -> None:
        """Show the findings at once, and replace them with the whole answer when the fixes have been tried."""
        from IPython.display import display

        if "_report" in vars(self) or _is_in_output_widget() or self._findings is None:
            display(self._build_bundle(), raw=True)
            return
        output = display(_build_draft(self._findings, self._variable, TRYING_FIXES), raw=True, display_id=True)
        try:
            output.update(self._build_bundle(), raw=True)
        except BaseException:  # such as an interrupt
            output.update(_build_draft(self._findings, self._variable, NO_FIXES), raw=True)
            raise

    def _build_bundle(self) -> dict[str, str]:
        return {"text/plain": repr(self), "text/html": self._repr_html_()}

    @collector_paused()
    def _repr_html_(self) -> str:
        names = [name for name, table in self.answer.tables.items() if table.is_deferred or len(table)]
        footer = frames_html(names) + (paragraph([AFTER_HINT], small=True) if self._build_after else "")
        with advising_in_python(self._variable):
            return answer_html(self._report, footer=footer)


def _with_portable_paths(report: Answer) -> Answer:
    """Name files without the folders of this machine, because notebooks are shared."""
    return replace(report, beginning=report.beginning and report.beginning.with_portable_paths())


def _is_in_output_widget() -> bool:
    """Return True if an ``Output`` widget captures the display, as in ``interact``. It ignores updates."""
    if (ipywidgets := sys.modules.get("ipywidgets")) is None:
        return False
    widgets = ipywidgets.Widget.get_manager_state(drop_defaults=True)["state"].values()
    return any(widget["model_name"] == "OutputModel" and widget["state"].get("msg_id") for widget in widgets)


def _build_draft(findings: Answer, variable: str, status: str) -> dict[str, str]:
    with advising_in_python(variable):
        return {"text/plain": f"{findings.verdict_line} {status}", "text/html": draft_html(findings, status)}


def _keep_cluster(cluster: Cluster, _: FinalState) -> Cluster:
    return cluster


def notes_frame(result: Result) -> pandas.DataFrame:
    """Return the notes of *result*, one per row."""
    columns = ["category", "subject", "value", "reason", "source"]
    return pandas.DataFrame([[getattr(note, name) for name in columns] for note in result.notes], columns=columns)


def frames_html(names: list[str]) -> str:
    """Return a line that lists the DataFrame attributes *names*."""
    return paragraph([f"DataFrames: {', '.join(f'.{name}' for name in names)}"], small=True) if names else ""

"""``cluster.explore()``: an interactive view built from stock ipywidgets, without custom scripts."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

import threading
from collections import Counter
from collections.abc import Iterable, Sequence
from concurrent.futures import Future, wait
from typing import Any, NamedTuple

import ipywidgets
lazy from IPython import get_ipython
lazy from IPython.display import DisplayHandle

from gxsim.analysis.fit.placement.inventory import list_workload_pods
from gxsim.analysis.fit.placement.place import Placed
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.node_pools.membership import name_pools
from gxsim.loader.node_pools.node_sets import PREFIXES, NodeSetKind, describe_node_set
from gxsim.model.k8s.node import REGION_LABELS, zone_of
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.notebook.explorer_variants import MAX_CACHED, ExplorerQuestion, Settings, Variants
from gxsim.notebook.explorer_views import VIEWS, ExplorerPage, build_page
from gxsim.notebook.explorer_worker import ExplorerWorker
from gxsim.report.html import cell_html, collapsed, paragraph, status_html
lazy from gxsim import Cluster
lazy from gxsim.notebook.reply import Reply

MAX_GROWTH_PERCENT = 300
MONTHLY_STEP_PERCENT, MONTHLY_PERCENT, MAX_MONTHLY_PERCENT = 0.5, 3.0, 10.0
LOAD_STEP, MAX_LOAD = 0.1, 5.0
MAX_EXTRA_NODES = 10  # or as many as the cluster has
CONTROL_WIDTH_PX, LETTER_WIDTH_PX = 370, 8  # with the defaults of ipywidgets
LABEL_WIDTH_PX = 170  # of a control's label and arrow
LABEL_STYLE = {"description_width": "130px"}
ANSWER_WIDTH_PX = 700  # in a narrower cell, the controls move above the answer
MAX_FAIL_ROWS = 8
HINT = "Ctrl-click or ⌘-click to fail several, or to restore one."
BUSY = "Simulating… The answer is out of date."
CONFIRMING = "Not final: the verdict is still being checked…"
INTERRUPTED = "The simulation was interrupted, so there is no answer."
SCALABLE_KINDS = ("Deployment", "StatefulSet")
MAX_INSTANT_PODS = 30  # up to which a whole answer takes less time than starting the worker
Choice = tuple[str, str]  # the label and the value of an option


class Confirmation(NamedTuple):
    """The *page* that the worker builds for a *view* with these *settings*."""

    view: str
    settings: Settings
    page: Future[ExplorerPage]


class Explorer:
    """An answer with its picture, and widgets that change the cluster and its load.

    All views have one headline, which is the worst of their verdicts. A move shows its picture first, and marks the
    headline as not final until another process has checked the rest. ``repr()`` waits for that.

    Attributes
    ----------
    view, load, lost, extra_nodes, like, workload, replicas, growth, reset, retry
        The controls. ``lost`` takes nodes, ``"pool/NAME"``, ``"zone/NAME"`` and ``"region/NAME"``, which stay down
        until repair. Extra nodes are copies of the node or pool ``like``.
        ``growth`` adds replicas, as ``--grow`` does. ``retry`` appears after an interrupt.
    workload_growth, monthly_growth
        The controls for ``--growth``, in percent: in total for the view of limits, and a month for the plan.
        The plan counts for the headline from when its view is opened until ``reset``.
    """

    def __init__(self, cluster: Cluster, placed: Placed, view: str = "pods"):
        if not isinstance(view, str) or view not in VIEWS:
            raise ScenarioError(Argument("view", str(view)), f"unknown view; {suggest_name(view, VIEWS)}")
        self._variants = Variants(cluster)
        self._missing_inputs = self._variants.missing_inputs
        self._worker = ExplorerWorker(cluster) if len(placed.state.pod_names) > MAX_INSTANT_PODS else None
        self._final_pages: dict[tuple[str, Settings], ExplorerPage] = {}  # the oldest first
        self._page, self._error = ExplorerPage("", ""), ""
        self._confirmation: Confirmation | None = None  # of the page that is shown, until it is final
        self._unfinished_output: DisplayHandle | None = None  # of the cell, while that holds a draft
        self._lock = threading.Lock()  # the worker's page arrives in another thread
        self._replicas = _scalable_replicas(placed)
        self._scaled: dict[str, int] = {}  # in the order of the changes
        self._is_setting = False
        self._is_planning = False  # The monthly growth is only a default until the user opens the plan.
        self._create_controls(placed)
        self._create_view_buttons(view)
        self._show_replicas()
        demand = [self.load, self.workload_growth, self.monthly_growth, self.growth]
        nodes = [self.extra_nodes, self.like, self.lost]
        for control in (self.view, *demand, *nodes):
            control.observe(lambda _: self._update(), "value")
        self.workload.observe(lambda _: self._show_replicas(), "value")
        self.replicas.observe(lambda _: self._scale(), "value")
        self.reset.on_click(lambda _: self._reset())
        self.retry.on_click(lambda _: self._update(may_draft=False))
        self._status, self._output, self._details = ipywidgets.HTML(), ipywidgets.HTML(), ipywidgets.HTML()
        self.widget = self._arrange([*demand, self.workload, self.replicas], nodes)
        self._update()

    def _arrange(self, workloads: list[ipywidgets.Widget], nodes: list[ipywidgets.Widget]) -> ipywidgets.Widget:
        """Put the controls for *workloads* and *nodes* beside the verdict and the picture, and code and tables below.

        In a narrow cell, the controls form two columns above the verdict, so that both are in view.
        """
        tabs = ipywidgets.HBox([*self._view_buttons.values()], layout={"margin": "0 0 8px"})
        left = [tabs, *workloads]
        if self._missing_inputs:
            title = f"Needs more input: {', '.join(self._missing_inputs)}"
            advice = paragraph([*self._missing_inputs.values()], small=True)
            left.append(ipywidgets.HTML(cell_html(collapsed(title, advice))))
        right = [*nodes, self._status, ipywidgets.HBox([self.reset, self.retry])]
        width_px = _measure_width_px(label for label, _ in self.lost.options)
        columns = [
            ipywidgets.VBox(left, layout={"flex": f"1 1 {CONTROL_WIDTH_PX}px"}),
            ipywidgets.VBox(right, layout={"flex": f"1 1 {width_px}px"}),
        ]
        panel = ipywidgets.HBox(columns, layout={"flex_flow": "row wrap", "flex": f"1 1 {width_px}px"})
        self._output.layout = ipywidgets.Layout(flex=f"1000 1 {ANSWER_WIDTH_PX}px", margin="0 16px 0 0")
        # Lines wrap upwards, so their end is at the top.
        layout = {"flex_flow": "row wrap-reverse", "align_items": "flex-end"}
        return ipywidgets.VBox([ipywidgets.HBox([self._output, panel], layout=layout), self._details])

    def _create_view_buttons(self, view: str) -> None:
        """Create ``view``, and the buttons that are shown in its place because they can be hidden one by one."""
        self.view = ipywidgets.ToggleButtons(options=[(name.capitalize(), name) for name in VIEWS], value=view)
        self._view_buttons = {}
        for name in VIEWS:
            button = ipywidgets.Button(description=name.capitalize(), layout={"flex": "1 1 auto", "width": "auto"})
            _set_usable(button, name not in self._missing_inputs)
            button.on_click(lambda _, name=name: setattr(self.view, "value", name))
            self._view_buttons[name] = button

    def _create_controls(self, placed: Placed) -> None:
        nodes = [node.name for node in placed.state.nodes]
        pools, zones, by_pool = _list_node_choices(placed)
        choices = [*pools, *zones, *by_pool]
        labelled = {"style": LABEL_STYLE, "layout": {"width": "auto"}}
        slider = {"continuous_update": False, **labelled}
        self.load = ipywidgets.FloatSlider(
            1.0, min=LOAD_STEP, max=MAX_LOAD, step=LOAD_STEP, description="Load factor", **slider
        )
        percent = {"max": MAX_GROWTH_PERCENT, "step": 5, **slider}
        self.workload_growth = ipywidgets.IntSlider(description="More workloads %", **percent)
        self.growth = ipywidgets.IntSlider(description="More replicas %", **percent)
        rates = {"min": MONTHLY_STEP_PERCENT, "max": MAX_MONTHLY_PERCENT, "step": MONTHLY_STEP_PERCENT}
        self.monthly_growth = ipywidgets.FloatSlider(MONTHLY_PERCENT, description="Growth % a month", **rates, **slider)
        self.extra_nodes = ipywidgets.IntSlider(
            max=max(MAX_EXTRA_NODES, len(nodes)), description="Extra nodes", **slider
        )
        least_tainted = min(reversed(placed.state.nodes), key=lambda node: len(node.taints))
        self.like = ipywidgets.Dropdown(
            options=[*pools, *by_pool], value=least_tainted.name, description="Copies of", **labelled
        )
        self.lost = ipywidgets.SelectMultiple(
            options=choices, description="Fail", rows=min(len(choices), MAX_FAIL_ROWS), **labelled
        )
        self.workload = ipywidgets.Dropdown(options=[*self._replicas], description="Workload", **labelled)
        self.replicas = ipywidgets.IntSlider(description="Replicas", **slider)
        self.reset = ipywidgets.Button(description="Reset", layout={"width": "80px"})
        self.retry = ipywidgets.Button(description="Try again", button_style="primary", layout={"width": "100px"})
        for control in (self.workload, self.replicas, self.growth):
            _set_usable(control, bool(self._replicas))
        _set_usable(self.load, "load" not in self._missing_inputs)

    @property
    def cluster(self) -> Cluster:
        """The cluster with the chosen replicas, load and extra nodes, but without failures and ``workload_growth``."""
        return self._variants.get_cluster(self._settings.changes)

    @property
    def after(self) -> Cluster:
        """``cluster`` after the failure of the nodes in ``lost``, as ``lose`` leaves it."""
        settings = self._settings
        if not settings.failed_nodes:
            return self.cluster
        return self._variants.ask(ExplorerQuestion("lose", settings.changes, settings.failed_nodes)).after

    @property
    def answer(self) -> Reply | None:
        """The whole answer of ``command``, or None after an error or if the view lacks its input."""
        question = self._page.question
        return self._variants.ask(question) if question else None

    @property
    def python(self) -> str:
        """The line of Python that reproduces ``answer``."""
        return self._page.python

    @property
    def command(self) -> str:
        """The command line that reproduces ``answer``."""
        return self._page.command

    @property
    def error(self) -> str:
        """The message if the view has failed."""
        self._wait_for_page()
        return self._error

    @property
    def _settings(self) -> Settings:
        return Settings(
            replicas=tuple(self._scaled.items()),
            growth_percent=self.growth.value,
            load=round(self.load.value, 2),
            extra_nodes=self.extra_nodes.value,
            like=self.like.value,
            failed_nodes=self.lost.value,
            workload_growth=f"{self.workload_growth.value}%" if self.workload_growth.value else "",
            monthly_growth=f"{self.monthly_growth.value:g}%/month" if self._is_planning else "",
        )

    def _ipython_display_(self) -> None:
        """Show the widgets at once. The first final page replaces the draft that a saved notebook would keep."""
        from IPython.display import display

        if not _has_user():  # The notebook may be saved as soon as the cell ends.
            self._wait_for_page()
        with self._lock:
            output = display(self._build_bundle(), raw=True, display_id=True)
            self._unfinished_output = output if self._confirmation else None

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        self._wait_for_page()
        return self._build_bundle()

    def _build_bundle(self) -> dict[str, Any]:
        # Viewers without a kernel show the HTML instead of the widgets.
        html = self._output.value + self._details.value
        return {**self.widget._repr_mimebundle_(), "text/html": html, "text/plain": self._page.headline}

    def __repr__(self) -> str:
        return self._wait_for_page().headline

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
        """Undo all changes and failures, and recompute the answer."""
        self._is_setting, self._is_planning, self._scaled = True, False, {}
        self.lost.value, self.growth.value, self.load.value, self.extra_nodes.value = (), 0, 1.0, 0
        self.workload_growth.value, self.monthly_growth.value = 0, MONTHLY_PERCENT
        self._show_replicas()
        self._is_setting = False
        self._update()

    def _update(self, *, may_draft: bool = True) -> None:
        """Recompute the answer. The previous one is dimmed meanwhile, and removed on an error."""
        if self._is_setting:
            return
        with self._lock:
            self._confirmation = None
        self._is_planning |= self.view.value == "plan"
        self._mark_view()
        _set_usable(self.retry, False)
        self._status.value = f"<strong>{BUSY}</strong>"
        for part in (self._output, self._details):
            part.value = f'<div style="opacity:0.35">{part.value}</div>'
        try:
            self._show_view(self.view.value, self._settings, may_draft=may_draft)
        except BaseException as error:  # ipywidgets would only log it
            self._show_error(error)
            if not isinstance(error, ScenarioError):
                raise
        finally:
            self._status.value = cell_html(paragraph([HINT], small=True))

    def _show_view(self, view: str, settings: Settings, *, may_draft: bool) -> None:
        """Show the page of *view*. If that is only a draft, replace it once it is confirmed."""
        if self._worker:
            self._worker.cancel()
        if missing := self._missing_inputs.get(view):  # selected from Python
            self._show(ExplorerPage(missing, cell_html(paragraph([missing]))))
        elif known := self._final_pages.get((view, settings)):
            self._show(known)
        elif may_draft:
            self._show_draft(view, settings)
        else:
            self._show_final(view, settings, build_page(self._variants, view, settings))

    def _show_draft(self, view: str, settings: Settings) -> None:
        with self._variants.drafting() as open_questions:
            page = build_page(self._variants, view, settings)
        if not open_questions:
            self._show_final(view, settings, page)
            return
        self._show(page._replace(above=status_html(CONFIRMING) + page.above))
        if self._worker is None:
            self._show_final(view, settings, build_page(self._variants, view, settings))
            return
        future = self._worker.start(view, settings, self._variants.verdicts)
        confirmation = self._confirmation = Confirmation(view, settings, future)
        confirmation.page.add_done_callback(lambda _: self._confirm(confirmation))

    def _confirm(self, confirmation: Confirmation) -> None:
        """Replace the draft by the page of the finished *confirmation*, unless a control has moved since."""
        with self._lock:
            if confirmation is not self._confirmation:
                return
            if error := confirmation.page.exception():
                self._show_error(error)
            else:
                self._show_final(confirmation.view, confirmation.settings, confirmation.page.result())
            self._confirmation = None

    def _wait_for_page(self) -> ExplorerPage:
        """Return the page that is shown, once it is final."""
        if confirmation := self._confirmation:
            wait([confirmation.page])
            self._confirm(confirmation)
        return self._page

    def _show_final(self, view: str, settings: Settings, page: ExplorerPage) -> None:
        self._variants.verdicts |= page.verdicts
        self._final_pages[view, settings] = page
        if len(self._final_pages) > MAX_CACHED:
            del self._final_pages[next(iter(self._final_pages))]
        self._show(page)
        if output := self._unfinished_output:
            self._unfinished_output = None
            output.update(self._build_bundle(), raw=True)

    def _show_error(self, error: BaseException) -> None:
        message = _describe_error(error)
        self._show(ExplorerPage(message, cell_html(paragraph([message]))), error=message)
        _set_usable(self.retry, not isinstance(error, ScenarioError))

    def _show(self, page: ExplorerPage, *, error: str = "") -> None:
        self._page, self._error = page, error
        for part, html in ((self._output, page.above), (self._details, page.below)):
            # A width independent of the content lets wide tables scroll while text still wraps.
            part.value = f'<div style="width:0;min-width:100%">{html}</div>'

    def _mark_view(self) -> None:
        """Highlight the button of the view, and show each control for growth with its view or while it counts."""
        view = self.view.value
        for name, button in self._view_buttons.items():
            button.button_style = "primary" if name == view else ""
        _set_usable(self.workload_growth, view == "limits" or bool(self.workload_growth.value))
        _set_usable(self.monthly_growth, self._is_planning)


def _has_user() -> bool:
    """Return False if a tool such as nbconvert runs the cell. Those allow no input."""

    kernel = getattr(get_ipython(), "kernel", None)
    return bool(kernel and kernel.get_parent().get("content", {}).get("allow_stdin"))


def _describe_error(error: BaseException) -> str:
    if isinstance(error, KeyboardInterrupt):
        return INTERRUPTED
    return str(error) if isinstance(error, ScenarioError) else f"No answer: {error!r}"


def _list_node_choices(placed: Placed) -> tuple[list[Choice], list[Choice], list[Choice]]:
    """Return the choices for pools, for zones and regions, and for the nodes by pool. A single one is no choice."""
    nodes = placed.state.nodes
    pool_names, short_names = name_pools(nodes, placed.state.cluster), shorten_node_names(node.name for node in nodes)
    pools = _list_sets(NodeSetKind.POOL, pool_names)
    zones = _list_sets(NodeSetKind.ZONE, [zone_of(node) for node in nodes])
    regions = [next(filter(None, map(node.labels.get, REGION_LABELS)), "") for node in nodes]
    zones += _list_sets(NodeSetKind.REGION, regions)
    by_pool = []
    for pool, node in sorted(zip(pool_names, nodes, strict=True), key=lambda member: member[0]):
        by_pool.append((f"{pool}: {short_names[node.name]}" if pools else short_names[node.name], node.name))
    return pools, zones, by_pool


def _list_sets(kind: NodeSetKind, name_by_node: Sequence[str]) -> list[Choice]:
    sizes = Counter(name_by_node)
    if len(sizes) < 2:
        return []
    names = sorted(filter(None, sizes))
    return [(describe_node_set(kind, name, sizes[name]), f"{PREFIXES[kind][0]}/{name}") for name in names]


def _measure_width_px(names: Iterable[str]) -> int:
    """Return the width of a control that is wide enough for the longest of *names*."""
    return max(CONTROL_WIDTH_PX, LABEL_WIDTH_PX + LETTER_WIDTH_PX * max(map(len, names), default=0))


def _set_usable(control: ipywidgets.Widget, is_usable: bool) -> None:
    """Show *control*, or hide and disable it."""
    control.disabled = not is_usable
    control.layout.display = None if is_usable else "none"


def _scalable_replicas(placed: Placed) -> dict[str, int]:
    """Map each scalable workload of the input to its replicas. A name includes the kind if it is ambiguous."""
    declared = {workload.full_key for workload in placed.state.cluster.workloads}
    owners = [listed.owner for listed in list_workload_pods(placed.state) if listed.owner]
    owners = [owner for owner in owners if owner.kind in SCALABLE_KINDS and owner.full_key in declared]
    counts = Counter(owner.key for owner in owners)
    replicas = {}
    for owner in owners:
        name = owner.key if counts[owner.key] == 1 else f"{owner.namespace}/{owner.kind.lower()}/{owner.name}"
        replicas[name] = owner.replicas
    return replicas

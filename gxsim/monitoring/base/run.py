"""A finished run as monitoring reads it: Timeline columns as signals, plus the results derived from them."""

from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import BLANKS, Timeline
from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable
from gxsim.monitoring.base.focus import SeriesFocus
from gxsim.monitoring.base.signals import ALWAYS, NEVER, Signal, combine, constant, step_signal
from gxsim.monitoring.promql.series import Floats
from gxsim.simulation.dependencies.health import Health

if TYPE_CHECKING:
    from gxsim.fabric.series import LedgerSeries
    from gxsim.simulation.raft.history import LeaderHistory
    from gxsim.traffic.simulated import Traffic


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class MonitoredRun:
    """A finished run, with a cache for everything that monitoring derives from it.

    *tables* holds the result tables of ``gxsim run`` by name. *traffic*, *ledgers* and their tables exist only if the
    data plane was simulated. With a *focus*, only some nodes and pods have series, which is not enough to evaluate
    rules.
    """

    case: Case
    health: Health
    tables: Mapping[str, AnyTable]
    histories: tuple[LeaderHistory, ...] = ()
    traffic: Traffic | None = None
    ledgers: tuple[LedgerSeries, ...] = ()
    focus: SeriesFocus | None = None
    _computed: dict[Hashable, Any] = field(default_factory=dict, repr=False)

    @property
    def timeline(self) -> Timeline:
        return self.health.timeline

    @property
    def state(self) -> ClusterState:
        """The cluster at the end of the run, including every object that ever existed in it."""
        return self.timeline.state

    def cached[T](self, function: Callable[..., T], *arguments: Hashable) -> T:
        """Return ``function(run, *arguments)``, computing it only on the first call."""
        key = (function, *arguments)
        if key not in self._computed:
            self._computed[key] = function(self, *arguments)
        return self._computed[key]

    def is_node_in_focus(self, node: int) -> bool:
        """Return True if the per-node targets on row *node* are scraped.

        A negative row means no node and is always in focus.
        """
        return self.focus is None or node < 0 or node in self.focus.nodes

    def is_pod_in_focus(self, pod: int) -> bool:
        """Return True if the pod with row index *pod* gets series."""
        return self.focus is None or pod in self.focus.pods

    def column(self, quantity: str, row: int) -> Signal:
        """Return a Timeline quantity, such as ``pod_ready``, for one pod or node row as a signal."""
        at_start, changing = self.cached(_initial_values, quantity)
        return self.cached(_build_column_signal, quantity, row) if row in changing else constant(at_start[row])

    def column_in(self, quantity: str, row: int, *values: float) -> Signal:
        """Return a signal that is 1 while *quantity* of a pod or node row has one of *values*."""
        column = self.column(quantity, row)
        if len(column.values) == 1:
            return constant(float(column.values.item() in values))
        return step_signal(column.times_s, np.isin(column.values, values))

    def level(self, *key: str, before: float = 0.0) -> Signal:
        """Return the value that the Timeline records under *key*, such as ``etcd_quorum``, as a signal.

        It is *before* until the first record.
        """
        return step_signal(*self.timeline.levels(*key), before)

    def container_starts_s(self, pod: int) -> Floats:
        """Return the times at which the containers of *pod* started during the run. Their counters reset then."""
        times_s, running, _ = self.column("pod_running", pod)
        return np.union1d(times_s[1:][running[1:] > 0], self.column("pod_restarts", pod).times_s[1:])

    def unix_ms(self, time_s: float) -> int:
        """Convert seconds since the start of the run to a Unix timestamp in milliseconds."""
        return round((self.case.began_unix_s + time_s) * 1000)

    def time_s(self, unix_ms: int) -> float:
        """Convert a Unix timestamp in milliseconds to seconds since the start of the run."""
        return (unix_ms - self.unix_ms(0.0)) / 1000


def is_partitioned(run: MonitoredRun, node: int) -> Signal:
    """Return a signal that is 1 while *node* is partitioned from the control plane."""
    return run.level("cut_off", run.state.nodes[node].name) if node >= 0 else NEVER


def host_runs(run: MonitoredRun, node: int) -> Signal:
    """Return a signal that is 1 while the host of *node* runs, even if partitioned. External hosts always run."""
    if node < 0:
        return ALWAYS
    # A partition from the control plane counts as one fault in node_down but stops nothing on the node.
    return combine(np.less_equal, run.column("node_down", node), is_partitioned(run, node))


def _initial_values(run: MonitoredRun, quantity: str) -> tuple[list[float], set[int]]:
    """Return the value of *quantity* in every row at t = 0, and the rows that change later."""
    changes = run.timeline.changes(quantity)
    return run.timeline.at(quantity, 0.0).astype(float).tolist(), set(changes.rows[changes.times_s > 0].tolist())


def _build_column_signal(run: MonitoredRun, quantity: str, row: int) -> Signal:
    return step_signal(*run.timeline.changes(quantity).for_row(row), BLANKS.get(quantity, 0))

"""A finished run together with its baseline. This is what a detector reads."""

from collections.abc import Callable, Iterable
from functools import cached_property
from typing import Any

import numpy as np

from gxsim.kube.state import PENDING
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, find_outages
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import NO_LONGER_WANTED, PodFateRow, pod_table
from gxsim.simulation.results.unrecovered import UnrecoveredRow, unrecovered_table
lazy from gxsim.analysis.base.runs.runner import SimulationStart


class ObservedRun:
    """A run from *start* that a failure, a drain or a Scenario disturbs from *from_s* on.

    *baseline* returns an undisturbed run of the same length. It is called only if something goes wrong. Without one,
    everything in the run counts as an effect. Tables cover only *namespace*, if one is given. *pods_to_evict* are the
    pods on the nodes of a drain, whether or not it gets to evict them.
    """

    def __init__(
        self,
        start: SimulationStart,
        health: Health,
        from_s: float,
        baseline: Callable[[], ObservedRun] | None = None,
        namespace: str = "",
        pods_to_evict: Iterable[int] = (),
    ):
        self.start, self.case, self.from_s, self.namespace = start, start.case, from_s, namespace
        self.health, self.timeline, self.state = health, health.timeline, health.timeline.state
        self.pods_to_evict = dict.fromkeys(pods_to_evict)  # an ordered set
        self._simulate_baseline = baseline
        self._derived: dict[Callable[..., Any], Any] = {}

    @cached_property
    def baseline(self) -> ObservedRun | None:
        return self._simulate_baseline() if self._simulate_baseline else None

    def derive[Derived](self, analyse: Callable[[Any], Derived]) -> Derived:
        """Return ``analyse(self)``, computed once. A detector and a result table thereby show the same facts."""
        if analyse not in self._derived:
            self._derived[analyse] = analyse(self)
        derived: Derived = self._derived[analyse]
        return derived

    @cached_property
    def outages(self) -> list[Outage]:
        """The certain, possible and pre-existing outages in all namespaces."""
        return find_outages(
            self.health,
            lambda: self.baseline.health if self.baseline else None,
            from_s=self.from_s,
            include_at_risk=True,
            include_preexisting=True,
        )

    @property
    def new_outages(self) -> list[Outage]:
        """The certain and possible outages that the baseline lacks."""
        return [outage for outage in self.outages if not outage.is_preexisting]

    @cached_property
    def pod_reasons(self) -> PodReasons:
        """The reasons why pods are not serving, derived from the whole run."""
        return PodReasons(self.timeline, self.health)

    @cached_property
    def pods(self) -> Table[PodFateRow]:
        """The table ``pods``: what became of each pod that stopped serving."""
        return pod_table(self.timeline, self.pod_reasons)

    @cached_property
    def unrecovered(self) -> list[UnrecoveredRow]:
        """The typed rows of the table ``unrecovered``: the pods that are not serving at the end."""
        return unrecovered_table(self.timeline, self.pod_reasons, self.pods).records()

    @cached_property
    def fates(self) -> dict[int, PodFateRow]:
        """The last row in the table ``pods`` of each pod that stopped serving, by pod index."""
        by_key = {fate.pod_key: fate for fate in self.pods.records()}
        keys = map(self.state.pod_key, range(len(self.state.pod_names) if by_key else 0))
        return {pod: by_key[key] for pod, key in enumerate(keys) if key in by_key}

    @cached_property
    def stopped_pods(self) -> list[int]:
        """The pods that are deleted, or go down with their node, while their workload still wants them."""
        state, node_down = self.state, self.timeline.changes("node_down")
        failed_s = np.full(len(state.nodes), -np.inf)
        np.maximum.at(failed_s, node_down.rows[node_down.values > 0], node_down.times_s[node_down.values > 0])
        wanted = (pod for pod, fate in self.fates.items() if fate.outcome != NO_LONGER_WANTED)
        bound = (pod for pod in wanted if state.pod_node[pod] != PENDING)
        is_deleted = ~np.isnan(state.pod_deleted_s)
        return [pod for pod in bound if is_deleted[pod] or failed_s[state.pod_node[pod]] >= state.pod_created_s[pod]]

    @cached_property
    def rescheduled(self) -> dict[int, PodFateRow]:
        """The ``fates`` of the stopped pods whose replacement gets another node."""
        stopped = set(self.stopped_pods)
        moved = {pod: fate for pod, fate in self.fates.items() if fate.successor_node not in ("", fate.node)}
        return {pod: fate for pod, fate in moved.items() if pod in stopped}

    def is_in_scope(self, pod: int) -> bool:
        """Return True if the pod is in the requested namespace."""
        return self.namespace in ("", self.state.template_of(pod).namespace)

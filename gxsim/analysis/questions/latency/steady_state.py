"""Simulate requests at the daily peak on a cluster that does not change: with all nodes up, or with one down.

The cluster is simulated only until it is at rest, and the requests continue beyond that. Their random numbers depend on
the seed alone, so two clusters get the same requests.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterator
from dataclasses import replace
from functools import cached_property

import numpy as np
from msgspec import Struct

from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.fit.utilisation.meter import LoadMeter, find_ready_pods
from gxsim.analysis.fit.utilisation.table import Utilisation
from gxsim.analysis.inputs.case import with_settled_hpas
from gxsim.analysis.inputs.gaps.gaps import workload_refs
from gxsim.analysis.questions.latency.request_load import prepare_requests
from gxsim.analysis.questions.scenario.request_model import BASELINE_HORIZON_S
from gxsim.analysis.questions.scenario.request_rates import Rate
from gxsim.kube.controllers.hpa.load import ConfiguredLoad
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.spec.rates import has_changing_rate, peak_rate
from gxsim.simulation.results.overloads import Resource, Shortage
from gxsim.traffic.results.growing_queues import find_growing_queues
from gxsim.traffic.results.overloads import Overloads
from gxsim.traffic.results.placeholders import hide_assumed_latency
from gxsim.traffic.results.tables import ALL, PathRow, path_table, waterfall_table
from gxsim.traffic.run import run_traffic
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.phases import AFTER, BEFORE, PHASES
from gxsim.util.rng import Streams

P99_REQUESTS = 30_000  # three times the minimum for a p99
MAX_REQUESTS = 1_000_000  # of one run
MIN_HORIZON_S = 60.0  # assumed: time for the queues to fill, as they start empty
FAILS_AT_S = 1.0
SATURATION_DIGITS = 3  # assumed: a smaller difference between two node failures is lost in sampling error
FAILOVER_S = 120.0  # assumed: by then a failed node is NotReady, and standbys are promoted


class SteadyRun(Struct, frozen=True):
    """The simulated ``traffic``, and the rows of its table ``paths`` for the time in which the cluster is at rest."""

    traffic: Traffic
    paths: Table[PathRow]


class SteadyState:
    """The cluster of *case* once its HPAs have followed the daily peak. Faults and bursts are left out.

    Pass the *state* if *case* is already placed. *rate* is that of ``gxsim.paths``. Raises ScenarioError if the Model
    cannot be completed.
    """

    def __init__(self, case: Case, state: ClusterState | None = None, rate: Rate = None):
        case = replace(case, scenario=replace(case.scenario, faults=(), data_plane=(), expect=()))
        self.case = with_settled_hpas(prepare_requests(case, rate), at_peak=True)
        self.case.check_names("traffic")
        self.start = SimulationStart(self.case, state=state if self.case.cluster is case.cluster else None)
        self._load = ConfiguredLoad(self.case.model, self.case.began_unix_s)
        self._peak_rate = sum(map(peak_rate, self._load.populations))
        self._runs: dict[tuple[int | None, float], SteadyRun] = {}

    @cached_property
    def meter(self) -> LoadMeter:
        return LoadMeter(self.case.model, self.start.state, self.case.began_unix_s)

    def find_horizon_s(self, requests: int = P99_REQUESTS) -> float:
        """Return the time in which about so many *requests* arrive."""
        if not self._peak_rate:  # closed-loop users
            return BASELINE_HORIZON_S * requests / P99_REQUESTS
        horizon_s = MIN_HORIZON_S * math.ceil(requests / self._peak_rate / MIN_HORIZON_S)
        return min(horizon_s, MAX_REQUESTS / self._peak_rate)

    def run(self, failed_node: int | None = None, requests: int = P99_REQUESTS) -> SteadyRun:
        """Simulate about so many *requests*. The pods of *failed_node* are not replaced. Raises ScenarioError."""
        key = failed_node, self.find_horizon_s(requests)
        if key not in self._runs:
            with self.case.located():
                self._runs[key] = self._simulate(*key)
        return self._runs[key]

    def _simulate(self, failed_node: int | None, horizon_s: float) -> SteadyRun:
        start, spec = self.start, RunSpec(faults=(), horizon_s=FAILS_AT_S)
        if failed_node is not None:
            fault = node_stop_fault([start.state.nodes[failed_node].name], FAILS_AT_S, None)
            start, spec = self._without_new_pods, RunSpec(faults=(fault,), horizon_s=FAILOVER_S)
            horizon_s += FAILOVER_S
        timeline = next(simulate_failures(start, (), [spec])).timeline
        model, load_factor = self.case.model, 1.0
        if has_changing_rate(model):
            populations = (
                replace(users, rate=peak_rate(users), profile=(), bursts=(), trace=None)
                for users in self._load.populations
            )
            model = replace(model, populations=tuple(populations))
            is_measured = any(entry.is_measured for entry in self.meter.usage.entries)
            load_factor = self._peak_rate / (self._load.baseline_rate(at_start=is_measured) or 1.0) or 1.0
        streams = Streams(start.seed)
        traffic = run_traffic(model, timeline, streams, until_s=horizon_s, load_factor=load_factor, is_judged=True)
        slots = traffic.slots
        is_at_rest = slots.stretch == slots.stretch[-1]
        queues = find_growing_queues(Overloads(traffic))
        traffic = replace(traffic, slots=replace(slots, phase=np.where(is_at_rest, AFTER, BEFORE)))
        paths = hide_assumed_latency(path_table(traffic, queues), traffic.plan)
        return SteadyRun(traffic, paths.keep(lambda row: row.phase == PHASES[AFTER]))

    @cached_property
    def _without_new_pods(self) -> SimulationStart:
        state = self.start.state.copy()
        state.cluster = replace(state.cluster, node_pools=())
        for node in np.flatnonzero(state.node_exists).tolist():
            state.cordon(node)
        return SimulationStart(self.case, state=state)

    # ---- by calculation

    def list_steps(self, paths: Collection[str]) -> set[str]:
        """Return the steps of the named *paths*."""
        return {step for path in self.case.model.paths if path.name in paths for step in path.steps}

    def list_pods(self, steps: Collection[str]) -> list[int]:
        """Return the rows of the pods that serve *steps*."""
        endpoints = self.meter.requests.measured_pods if self.meter.requests else {}
        return [pod for step in sorted(steps) if step in endpoints for pod in endpoints[step].tolist()]

    def list_distinct_nodes(self, paths: Collection[str]) -> list[tuple[int, frozenset[str]]]:
        """List one node of each class whose failure differs for *paths*, each with those that it stops.

        The nodes of a class run equal pods of these paths, and leave the others equally busy. Those that stop a path
        come first, and then those that leave the busiest pods. Nodes without such a pod or an entry of users are left
        out, unless all are.
        """
        state, steps, model = self.start.state, self.list_steps(paths), self.case.model
        entries = {*(users.edge for users in model.populations), *(name for edge in model.edges for name in edge.nodes)}
        nodes = set(state.pod_node[self.list_pods(steps)].tolist())
        nodes |= {row for name, row in state.node_index.items() if name in entries}
        is_on_path = np.zeros(len(self.meter.limits), bool)
        is_on_path[list(self._find_limits(steps, self._measure()))] = True
        displaced = defaultdict[int, list[tuple[str, int]]](list)
        for step in sorted(steps):
            for pod in self.list_pods([step]):
                displaced[int(state.pod_node[pod])].append((step, int(state.pod_template[pod])))
        depends_on_placement = bool(self.meter.requests and self.meter.requests.topology.depends_on_placement)
        classes: dict[tuple, tuple[int, frozenset[str], list[float]]] = {}
        for node in sorted(node for node in nodes if node >= 0) or np.flatnonzero(state.node_exists)[:1].tolist():
            utilisation = self._measure(node)
            saturation = utilisation.saturation[is_on_path].round(SATURATION_DIGITS).tolist()
            stopped = utilisation.stopped_paths.intersection(paths)
            is_unique = depends_on_placement or state.nodes[node].name in entries
            size = state.nodes[node].allocatable.get("cpu")
            key = (node,) if is_unique else (tuple(sorted(displaced[node])), size, tuple(saturation), stopped)
            classes.setdefault(key, (node, stopped, sorted(saturation, reverse=True)))
        ranked = sorted(classes.values(), key=lambda entry: (len(entry[1]), entry[2]), reverse=True)
        return [(node, stopped) for node, stopped, _ in ranked]

    def list_lost(self, node: int, paths: Collection[str]) -> dict[str, list[ObjectRef]]:
        """Return the steps of *paths* that have all their pods on *node*, with the workloads of those pods."""
        state, lost = self.start.state, {}
        for step in sorted(self.list_steps(paths)):
            pods = self.list_pods([step])
            if pods and (state.pod_node[pods] == node).all():
                lost[step] = sorted(workload_refs(state, pods))
        return lost

    def find_binding(self, run: SteadyRun, paths: Collection[str], failed_node: int | None) -> Shortage | None:
        """Return the limit that delays the requests on *paths* most, or None if none of their steps has a known one.

        The delay of a step is estimated as its time per request, multiplied by the saturation of its fullest limit.
        """
        time_s = defaultdict[str, float](float)
        for calls in waterfall_table(run.traffic).records():
            if calls.path in paths and calls.population != ALL:
                time_s[calls.step] += calls.visits * ((calls.wait_s or 0.0) + (calls.service_s or 0.0))
        utilisation, delays = self._measure(failed_node), dict[int, tuple[float, float]]()
        for step in self.list_steps(paths):
            for row in self._find_limits([step], utilisation):
                saturation = utilisation.saturation[row]
                delays[row] = max(delays.get(row, (0.0, 0.0)), (time_s[step] * saturation, saturation))
        if not delays:
            return None
        row = max(sorted(delays), key=delays.__getitem__)
        share = float(utilisation.saturation[row])
        return self.meter.explain(utilisation, row)._replace(busy_share=share if share < 1 else None)

    def _measure(self, failed_node: int | None = None) -> Utilisation:
        pods = find_ready_pods(self.start.state)
        if failed_node is not None:
            running = pods.running & (pods.nodes != failed_node)
            pods = pods._replace(running=running, failed_nodes=[*pods.failed_nodes, failed_node])
        return self.meter.measure(pods)

    def _find_limits(self, steps: Collection[str], utilisation: Utilisation) -> Iterator[int]:
        """Yield the rows of the CPU, workers and connections for which calls to *steps* can wait."""
        workloads = workload_refs(self.start.state, self.list_pods(steps))
        for row, limit in enumerate(utilisation.limits):
            if limit.resource.is_cpu:
                if limit.object in workloads:
                    yield row
            elif limit.place in steps and limit.resource in (Resource.WORKERS, Resource.CONNECTION_POOL):
                yield row

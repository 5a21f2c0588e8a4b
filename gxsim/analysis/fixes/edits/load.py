"""Parse ``--load``, apply it to CPU and request rates alike, and note the workloads whose reaction is unknown."""

import math
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.utilisation.meter import LoadMeter, find_ready_pods
from gxsim.analysis.fit.utilisation.table import Load
from gxsim.analysis.fixes.edits.replica_growth import SYSTEM_NAMESPACE
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.workloads import CpuDemand, list_long_running_workloads
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.scenario.targets import ObjectTarget, match_one
from gxsim.model.base.notes import NO_EFFECT, UNKNOWN, Gap, GapReason, NamedAssumption, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.metrics import LoadChange, LoadFactors
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import scale_paths, visits_by_step
from gxsim.util.units import listed

MAX_FACTOR = 1000.0
_FACTOR = re.compile(r"(?P<times>\d{1,9}(?:\.\d{1,20})?) ?x?|(?P<percent>[+-]\d{1,9}(?:\.\d{1,20})?) ?%", re.ASCII)


class RequestScope(NamedTuple):
    """The request ``paths`` whose rate follows a load, and their share of the calls to each of the Model's ``steps``.

    ``workloads`` has the same share for those that are on the paths, but outside the load's own scope.
    """

    paths: frozenset[str] = frozenset()
    steps: Mapping[str, float] = {}
    workloads: Mapping[str, float] = {}


class LoadScope(NamedTuple):
    """The ``namespace`` or the ``workload`` (``namespace/name``) whose load changes. Neither means the cluster."""

    namespace: str = ""
    workload: str = ""
    requests: RequestScope = RequestScope()

    def times(self, factor: float) -> LoadFactors:
        """Return the load factors that multiply the load in this scope by *factor*."""
        steps = {step: scale_share(share, factor) for step, share in self.requests.steps.items()}
        workloads = {key: scale_share(share, factor) for key, share in self.requests.workloads.items()}
        changes = (LoadChange(self.namespace, self.workload, factor),)
        if self.workload:
            return LoadFactors(workloads={**workloads, self.workload: factor}, steps=steps, changes=changes)
        if self.namespace:
            return LoadFactors(namespaces={self.namespace: factor}, workloads=workloads, steps=steps, changes=changes)
        return LoadFactors(cluster=factor, steps=steps, changes=changes)

    def has(self, workload: str) -> bool:
        """Return True if the *workload* (``namespace/name``) is in this scope."""
        if self.workload:
            return workload == self.workload
        return self.namespace in ("", workload.partition("/")[0])

    def with_requests(self, cluster: Cluster, model: Model) -> LoadScope:
        """Return this scope with the requests of *model* that pass through it."""
        if not model.populations:
            return self
        visits = visits_by_step(model)
        steps_by_workload = _find_steps_by_workload(cluster, visits)
        paths = [path for path in model.paths if path.share > 0]
        if self.namespace or self.workload:
            own_steps = {step for key, steps in steps_by_workload.items() if self.has(key) for step in steps}
            paths = [path for path in paths if own_steps.intersection(path.steps)]
        if not paths:
            return self
        weight = sum(path.share for path in paths) / sum(path.share for path in model.paths)
        scoped = {step: weight * count for step, count in visits_by_step(replace(model, paths=tuple(paths))).items()}
        others = {}
        for key, steps in steps_by_workload.items():
            calls = sum(scoped.get(step, 0.0) for step in sorted(steps))
            if calls and not self.has(key):
                others[key] = calls / sum(visits[step] for step in sorted(steps))
        shares = {step: calls / visits[step] for step, calls in scoped.items() if calls}
        return self._replace(requests=RequestScope(frozenset(path.name for path in paths), shares, others))

    def build_load(self, meter: LoadMeter, factor: float) -> Load:
        """Return today's load on *meter*, with that in this scope multiplied by *factor*."""
        demand = meter.demand
        return Load(
            usage=demand.with_load(self.times(factor)).factors / np.where(demand.factors > 0, demand.factors, 1.0),
            paths=dict.fromkeys(self.requests.paths, factor),
            ledgers={ledger.name: factor for ledger in meter.model.ledgers if self.has(ledger.submitter)},
        )

    def find_following(self, meter: LoadMeter) -> NDArray[np.bool_]:
        """Return a mask of the limits of *meter* whose object gets more work when this load rises."""
        demand, pods = meter.demand, find_ready_pods(meter.state)
        pods = pods._replace(serving=pods.running)
        grows = meter.measure(pods, self.build_load(meter, 2.0)).demand > meter.measure(pods).demand
        grows[: len(demand)] |= demand.with_load(self.times(2.0)).load_factors > demand.load_factors
        for row, limit in enumerate(meter.limits):
            if limit.resource.is_memory:
                grows[row] = grows[demand.rows[str(limit.object)]]
        return grows

    def scale_requests(self, model: Model, factor: float) -> Model:
        """Return *model* with the request rates in this scope multiplied by *factor*."""
        ledgers = tuple(
            replace(ledger, rate=ledger.rate * factor) if ledger.rate and self.has(ledger.submitter) else ledger
            for ledger in model.ledgers
        )
        model = replace(model, ledgers=ledgers) if ledgers != model.ledgers else model
        return scale_paths(model, self.requests.paths, factor) if self.requests.paths else model

    def select(self, cluster: Cluster) -> list[Workload]:
        """List the running workloads of *cluster* in this scope. A DaemonSet is in it only by name."""
        workloads = list_long_running_workloads(cluster)
        if self.workload:
            return [workload for workload in workloads if workload.key == self.workload]
        running = (workload for workload in workloads if workload.kind != "DaemonSet" and workload.replicas)
        return [workload for workload in running if self.namespace in ("", workload.namespace)]


def _find_steps_by_workload(cluster: Cluster, visits: Mapping[str, float]) -> dict[str, set[str]]:
    """Map each workload to the Services that select its pods and have *visits*."""
    workloads, steps = list_long_running_workloads(cluster), defaultdict[str, set[str]](set)
    for service in cluster.services:
        for workload in workloads if visits.get(service.key) else ():
            if service.reaches(workload.template):
                steps[workload.key].add(service.key)
    return steps


def find_rate_factors(cluster: Cluster, before: Model, after: Model) -> LoadFactors:
    """Return the factors by which the calls to each step and workload change between two Models.

    A step that gets no calls in either of them has no factor.
    """
    old, new = _find_call_rates(before), _find_call_rates(after)
    called = {step: rate for step, rate in old.items() if rate and new.get(step)}
    steps = {step: new[step] / rate for step, rate in called.items() if not math.isclose(new[step], rate)}
    workloads = {}
    for key, names in _find_steps_by_workload(cluster, called).items():
        if not names.isdisjoint(steps):
            workloads[key] = math.fsum(new[name] for name in names) / math.fsum(old[name] for name in names)
    return LoadFactors(workloads=workloads, steps=steps)


def _find_call_rates(model: Model) -> dict[str, float]:
    total = sum(population.rate for population in model.populations)
    return {step: total * visits for step, visits in visits_by_step(model).items()}


def scale_share(share: float, factor: float) -> float:
    """Return the factor on a load of which only *share* is multiplied by *factor*."""
    return 1 - share + share * factor


def parse_load(text: str) -> tuple[str, float]:
    """Split a value such as ``3x``, ``+50%`` or ``shop=3x`` into a name and a factor. Raises ScenarioError."""
    where, (name, equals, amount) = Argument("load", text), (part.strip() for part in text.rpartition("="))
    if not (match := _FACTOR.fullmatch(amount)) or (equals and not name):
        raise ScenarioError(where, "expected a factor above 0, such as 3x, +50% or shop=3x")
    factor = float(match["times"]) if match["times"] else 1 + float(match["percent"]) / 100
    if not 0 < factor <= MAX_FACTOR:
        raise ScenarioError(where, f"expected a factor above 0 and at most {MAX_FACTOR:g}x")
    return name, factor


def resolve_load_scope(name: str, cluster: Cluster, where: Argument) -> LoadScope:
    """Find the namespace or, failing that, the workload called *name*. Raises ScenarioError at *where*."""
    workloads = list_long_running_workloads(cluster)
    namespaces = sorted({workload.namespace for workload in workloads})
    if not name or name in namespaces:
        return LoadScope(namespace=name)
    targets = [ObjectTarget(kind=w.kind, name=w.name, namespace=w.namespace) for w in workloads]
    if target := match_one(name, targets, where):
        return LoadScope(workload=target.key)
    hint = suggest_name(name, [*namespaces, *(target.key for target in targets)])
    raise ScenarioError(where, f"there is no namespace or workload {name!r}; {hint}")


def notes_on_load(
    workloads: Sequence[Workload], cluster: Cluster, demand: CpuDemand, control_plane: ControlPlane
) -> Iterator[Note]:
    """Yield notes on those of *workloads* that have no usage, or an HPA that cannot follow it.

    Missing usage is a gap, because a single workload can be the bottleneck. The exception is a workload in kube-system
    without an HPA, beside others that have usage: users' requests rarely load it.
    """
    unmeasured = [workload for workload in workloads if workload.key not in demand.rows]
    if len(unmeasured) == len(workloads):
        own = [workload for workload in unmeasured if workload.namespace != SYSTEM_NAMESPACE]
        yield _gap_note(own or unmeasured, GapReason.NO_USAGE, "no CPU usage is known")
        return
    states = find_steady_states(cluster, demand, control_plane)
    loaded = [workload for workload in unmeasured if workload.key in states or workload.namespace != SYSTEM_NAMESPACE]
    if loaded:
        yield _gap_note(loaded, GapReason.NO_USAGE, "no CPU usage is known")
    if add_ons := [workload.key for workload in unmeasured if workload not in loaded]:
        yield Note(
            category=UNKNOWN,
            subject=f"the load on {listed(add_ons, 2)}",
            reason="no CPU usage is known",
            first=True,
            no_gap=NamedAssumption.STEADY_DEMAND,
        )
    for workload in workloads:
        state = states.get(workload.key)
        if state and state.hpa.failure:
            reason = "its status says that it cannot scale, so it adds no pods"
            yield Note(category=NO_EFFECT, subject=f"HPA {state.hpa.key}", reason=reason, first=True)
    by_metric = defaultdict[str, list[Workload]](list)
    for workload in workloads:
        if workload.key in demand.rows and (state := states.get(workload.key)) and state.underived:
            by_metric[listed(state.underived, 2)].append(workload)
    for metric, affected in by_metric.items():
        yield _gap_note(affected, GapReason.HPA_METRIC, f"its HPA follows {metric}", metric)


def _gap_note(workloads: Sequence[Workload], code: GapReason, reason: str, cause: str = "") -> Note:
    refs = tuple(ObjectRef(*workload.full_key) for workload in workloads)
    subject = f"the load on {listed([workload.key for workload in workloads], 2)}" if workloads else "the load"
    return Note(category=UNKNOWN, subject=subject, reason=reason, gap=Gap(refs, code, cause))

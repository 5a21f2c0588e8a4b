"""Right-size requests: for one workload in ``advise``, and for all of them in ``size --usage``."""

import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Annotated, Any, NamedTuple

from gxsim.analysis.base.patch import Patch
from gxsim.analysis.capacity.requests.container_requests import MEBIBYTE, Requests, propose_requests
from gxsim.analysis.capacity.requests.request_advice import RESOURCES, UsageAdviceRow, request_advice
from gxsim.analysis.capacity.requests.request_holds import Hold, HoldReason, RequestHolds
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fixes.edits.lookup import WORKLOADS
from gxsim.analysis.fixes.remediation.changes import ValueChange
from gxsim.analysis.fixes.remediation.patches import has_unsafe_surge, template_spec
from gxsim.analysis.fixes.remediation.plan import WorkloadFixes
from gxsim.analysis.fixes.remediation.safety import check_edit
from gxsim.analysis.inputs.edit import Edit
from gxsim.kube.demand.containers import long_running_containers
from gxsim.kube.state.usage import UsageCoverage, usage_coverage
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.pod import Container
from gxsim.model.spec.model import find_usage


class NewRequestRow(Row, frozen=True):
    """With --usage: the workloads whose requests the plan changes."""

    workload: Annotated[ObjectRef, "Namespace and name of the workload", "Workload"]
    cpu_milli: Annotated[int, "CPU that its containers request today", "CPU"]
    new_cpu_milli: Annotated[int, "CPU that they request in the plan", "New CPU"]
    memory_bytes: Annotated[int, "Memory that its containers request today", "Memory"]
    new_memory_bytes: Annotated[int, "Memory that they request in the plan", "New memory"]
    peak_memory_bytes: Annotated[int, "Highest measured memory of a pod", "Peak memory"]
    has_history: Annotated[bool, "Whether its usage has enough samples for a 95th percentile"]
    option: Annotated[str, "The flags that apply it in whatif", "Option"]


NEW_REQUESTS = TableSchema.of(NewRequestRow, "requests", given_by=("gxsim size",))


class RequestDecisionRow(Row, frozen=True):
    """With --usage: the requests that usage calls for, but that the plan leaves to you."""

    workload: Annotated[ObjectRef, "Namespace and name of the workload", "Workload"]
    reason: Annotated[str, f"Why the requests stay: {', '.join(HoldReason)}"]
    why: Annotated[str, "The reason in words", "Why it stays"]
    cpu_milli: Annotated[int, "CPU that its containers request today", "CPU"]
    new_cpu_milli: Annotated[int, "CPU that they would request", "New CPU"]
    memory_bytes: Annotated[int, "Memory that its containers request today", "Memory"]
    new_memory_bytes: Annotated[int, "Memory that they would request", "New memory"]
    option: Annotated[str, "The flags that apply it in size and whatif", "Option"]


REQUEST_DECISIONS = TableSchema.of(RequestDecisionRow, "request_decisions", given_by=("gxsim size",))


class Resize(NamedTuple):
    """The new ``requests`` of a ``workload``, and the ``row`` of the ``usage`` table from which they follow.

    With a ``hold``, they are left to a person.
    """

    workload: Workload
    requests: Requests
    row: UsageAdviceRow
    hold: Hold | None = None

    @property
    def lowered(self) -> Requests:
        """The requests that are lower than today."""
        return self._select(is_lower=True)

    @property
    def raised(self) -> Requests:
        """The requests that are higher than today."""
        return self._select(is_lower=False)

    def _select(self, *, is_lower: bool) -> Requests:
        containers, selected = _containers_by_name(self.workload), Requests()
        for resource, amounts in self.requests.items():
            for name, amount in amounts.items():
                if (amount < containers[name].requests.get(resource, 0)) == is_lower:
                    selected.setdefault(resource, {})[name] = amount
        return selected


@dataclass(frozen=True, slots=True, kw_only=True)
class RightSizing:
    """The ``resizes`` to make, the ``decisions`` on further ones, and the number of pods whose ``usage`` is known."""

    resizes: Sequence[Resize]
    decisions: Sequence[Resize]
    usage: UsageCoverage

    @property
    def steps(self) -> tuple[WorkloadFixes, ...]:
        return tuple(map(_build_step, self.resizes))

    @property
    def edits(self) -> list[Edit]:
        """One edit that sets all new requests, or none if they are right already."""
        patches = [patch for step in self.steps for patch in step.patches]
        return [Edit.from_patches("right-size requests", patches)] if patches else []

    @property
    def table(self) -> Table[NewRequestRow]:
        """The table ``requests``."""
        return NEW_REQUESTS.build(map(_build_request_row, self.resizes))

    @property
    def decisions_table(self) -> Table[RequestDecisionRow]:
        """The table ``request_decisions``."""
        return REQUEST_DECISIONS.build(map(_build_decision_row, self.decisions))

    def without_raises(self) -> RightSizing:
        """Turn the resizes that raise a request into decisions."""
        held = [resize._replace(hold=Hold(HoldReason.COSTS_SAVING)) for resize in self.resizes if resize.raised]
        resizes = [resize for resize in self.resizes if not resize.raised]
        return replace(self, resizes=resizes, decisions=[*held, *self.decisions])

    def without_rejected(self, messages: Mapping[str, str]) -> RightSizing:
        """Turn the resizes that cause rejections into decisions. *messages* are those of admission, by workload.

        A workload that is not resized itself has lost its quota to the raised requests of its namespace.
        """
        resized = {resize.workload.key for resize in self.resizes}
        by_namespace = {key.partition("/")[0]: message for key, message in messages.items() if key not in resized}
        resizes, decisions = [], [*self.decisions]
        for resize in self.resizes:
            message = messages.get(resize.workload.key)
            if message is None and resize.raised:
                message = by_namespace.get(resize.workload.namespace)
            if message is None:
                resizes.append(resize)
            else:
                decisions.append(resize._replace(hold=Hold(HoldReason.REJECTED, message)))
        return replace(self, resizes=resizes, decisions=decisions)


class RequestSizer:
    """Derives the requests of the workloads in *case* from their usage."""

    def __init__(self, case: Case):
        self._case, self._holds = case, RequestHolds(case)

    def propose(self, workload: Workload, row: UsageAdviceRow) -> tuple[Resize, Resize]:
        """Return the requests to set, and those that are a decision. *row* is from the table ``usage``."""
        cluster = self._case.cluster
        is_configured = find_usage(self._case.model.usage, workload.namespace, workload.name)
        usage = None if is_configured else cluster.measured.table.get(workload.key)
        resize = Resize(workload, propose_requests(cluster, workload, row, usage), row)
        held, hold = resize.lowered, self._holds.find_workload_hold(workload) if resize.lowered else None
        if hold is None:
            held, containers = Requests(), _containers_by_name(workload)
            for name, new_bytes in resize.lowered.get("memory", {}).items():
                if memory_hold := self._holds.find_memory_hold(workload, containers[name], new_bytes):
                    held.setdefault("memory", {})[name] = new_bytes
                    hold = memory_hold
        allowed = Requests()
        for resource, amounts in resize.requests.items():
            for name in (name for name in amounts if name not in held.get(resource, ())):
                allowed.setdefault(resource, {})[name] = amounts[name]
        return Resize(workload, allowed, row), Resize(workload, held, row, hold)


def plan_right_sizing(placed: Placed, kept: Collection[str] = ()) -> RightSizing:
    """Lower the requests that are far above usage, and raise those below it, except in the workloads *kept*.

    Workloads that an operator manages keep theirs.
    """
    state, configured = placed.state, placed.case.model.usage
    editable = (w for w in state.cluster.workloads if w.kind in WORKLOADS and not check_edit(w))
    workloads = {workload.key: workload for workload in editable if workload.key not in kept}
    sizer, resizes, decisions = RequestSizer(placed.case), [], []
    for row in request_advice(state, configured).records():
        if row.workload not in workloads:
            continue
        resize, decision = sizer.propose(workloads[row.workload], row)
        if resize.requests:
            resizes.append(resize)
        if decision.requests:
            decisions.append(decision)
    return RightSizing(resizes=resizes, decisions=decisions, usage=usage_coverage(state, configured))


def sum_requests(workload: Workload, resource: str, requests: Requests) -> tuple[int, int]:
    """Return how much of *resource* the containers of *workload* request today, and with the new *requests*."""
    old = {name: spec.requests.get(resource, 0) for name, spec in _containers_by_name(workload).items()}
    return sum(old.values()), sum((old | requests.get(resource, {})).values())


def _containers_by_name(workload: Workload) -> dict[str, Container]:
    return {container.name: container for container in long_running_containers(workload.template)}


def _container_list(workload: Workload, name: str) -> str:
    """Return the field of the pod spec that has the container *name*."""
    return "containers" if any(spec.name == name for spec in workload.template.containers) else "initContainers"


def requests_assignments(workload: Workload, requests: Requests) -> list[str]:
    """Express *requests* as values of ``whatif --set``."""
    name = f"{workload.namespace}/{workload.kind.lower()}/{workload.name}"
    return [
        f"{name}:spec.template.spec.{_container_list(workload, container)}[{container}].resources.requests.{resource}="
        + _quantity(resource, amount)
        for resource, by_container in requests.items()
        for container, amount in by_container.items()
    ]


def requests_patch(workload: Workload, requests: Requests, notes: tuple[str, ...] = ()) -> Patch:
    """Build the strategic merge patch that sets *requests*."""
    by_container: dict[str, dict[str, str]] = {}
    for resource, amounts in requests.items():
        for name, amount in amounts.items():
            by_container.setdefault(name, {})[resource] = _quantity(resource, amount)
    pod_spec: dict[str, list[Any]] = {}
    for name, values in by_container.items():
        container = {"name": name, "resources": {"requests": values}}
        pod_spec.setdefault(_container_list(workload, name), []).append(container)
    return Patch(*workload.full_key, template_spec(workload, pod_spec), "requests", notes=notes)


def _quantity(resource: str, amount: int) -> str:
    if resource == "cpu":
        return f"{amount}m"
    return str(amount) if amount % MEBIBYTE else f"{amount // MEBIBYTE}Mi"


def _build_step(resize: Resize) -> WorkloadFixes:
    workload, requests = resize.workload, resize.requests
    ref, changes = ObjectRef(*workload.full_key), []
    old = {name: container.requests for name, container in _containers_by_name(workload).items()}
    for resource, amounts in requests.items():
        for name, amount in amounts.items():
            field = f"{name}: requests.{resource}" if len(old) > 1 else f"requests.{resource}"
            current = _quantity(resource, old[name].get(resource, 0))
            changes.append(ValueChange(ref, field, current, _quantity(resource, amount)))
    if has_unsafe_surge(workload):
        changes.append(ValueChange(ref, "strategy", workload.update_strategy, "Recreate"))
    target = ObjectTarget(kind=workload.kind, name=workload.name, namespace=workload.namespace)
    patch = requests_patch(workload, requests, ("Fix: right-size requests",))
    return WorkloadFixes(target, (), (patch,), tuple(changes))


def _build_request_row(resize: Resize) -> NewRequestRow:
    peak_bytes, has_history = resize.row.peak_memory_bytes, resize.row.p95_cpu_milli is not None
    return NewRequestRow(**_describe_change(resize), peak_memory_bytes=peak_bytes, has_history=has_history)


def _build_decision_row(decision: Resize) -> RequestDecisionRow:
    assert decision.hold is not None
    return RequestDecisionRow(**_describe_change(decision), reason=decision.hold.reason.value, why=str(decision.hold))


def _describe_change(resize: Resize) -> dict[str, Any]:
    assignments = requests_assignments(resize.workload, resize.requests)
    row: dict[str, Any] = {
        "workload": ObjectRef(*resize.workload.full_key),
        "option": shlex.join(word for text in assignments for word in ("--set", text)),
    }
    for amount, resource in RESOURCES.items():
        row[amount], row[f"new_{amount}"] = sum_requests(resize.workload, resource, resize.requests)
    return row

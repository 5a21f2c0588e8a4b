"""What ``size --load`` changes besides nodes, and its table."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import Annotated

from gxsim.analysis.base.change import Change, format_options
from gxsim.analysis.capacity.changes import apply_at_once, change_quota, merge_changes
from gxsim.analysis.capacity.load.load_result import LoadOverload
from gxsim.analysis.capacity.load_relief import Lever, Relief, is_tied_to_node, list_active_pods
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.util.units import Quantity

UNLIMITED = Quantity(Fraction(10**15))


class LoadChangeRow(Row, frozen=True):
    """With --load: what to raise besides nodes, so that the load is carried."""

    kind: Annotated[str, f"What to raise: quota, {', '.join(Lever)}"]
    subject: Annotated[ObjectRef | str, "The workload, quota or channel", "Subject"]
    amount: Annotated[float | None, "The new value, in replicas, CPUs or bytes; empty: a decision, or a quota"]
    limited_by: Annotated[str, "What runs out without it", "Limited by"]
    failure: Annotated[str, "node, nodes or zone if it is needed only to survive that failure"]
    options: Annotated[str, "The change options that carry it out; empty: there are none", "Options"]


LOAD_CHANGES = TableSchema.of(LoadChangeRow, "load_changes", given_by=("gxsim size",))


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadChanges:
    """The ``reliefs`` in the order found, and the ``quotas`` that they need. ``overload`` would last without them."""

    reliefs: Sequence[Relief]
    quotas: Mapping[str, Quantities]
    overload: LoadOverload | None

    @property
    def raises(self) -> list[Relief]:
        """The last value of each setting."""
        raises = (relief for relief in self.reliefs if relief.lever is not Lever.DECIDE)
        by_setting = {(r.cause.subject, r.lever, r.container and r.container.name): r for r in raises}
        return list(by_setting.values())

    @property
    def decisions(self) -> list[Relief]:
        return [relief for relief in self.reliefs if relief.lever is Lever.DECIDE]

    @property
    def objectives(self) -> list[str]:
        """The latency objectives that call for a relief."""
        return list(dict.fromkeys(relief.objective for relief in self.reliefs if relief.objective))

    @property
    def changes(self) -> dict[str, list[str]]:
        """All changes as keyword arguments of ``whatif``."""
        quotas = [*change_quota(key, limits) for key, limits in self.quotas.items()]
        return merge_changes(quotas + [*relief.changes for relief in self.reliefs])

    @property
    def table(self) -> Table[LoadChangeRow]:
        rows = [
            LoadChangeRow(
                kind="quota",
                subject=key,
                amount=None,
                limited_by=next(iter(limits)),
                failure="",
                options=format_options(change_quota(key, limits)),
            )
            for key, limits in self.quotas.items()
        ]
        rows += map(_build_row, (*self.raises, *self.decisions))
        return LOAD_CHANGES.build(rows)


def _build_row(relief: Relief) -> LoadChangeRow:
    return LoadChangeRow(
        kind=relief.lever.value,
        subject=relief.cause.subject,
        amount=float(relief.quantity.value) if relief.amount else None,
        limited_by=relief.cause.limited_by.value,
        failure=relief.failure,
        options=format_options(relief.changes),
    )


def apply_raises(case: Case, state: ClusterState, raises: Sequence[Relief]) -> Case:
    """Return *case* after *raises*. Resized workloads start again from no pods, because a rollout on full nodes stalls.

    Those whose pods in *state* are tied to their nodes have room there, and are rolled out.
    """
    pods, stops, starts = list_active_pods(state), list[Change](), list[Change]()
    for relief in raises:
        workload = relief.cause.workload
        if workload and relief.container and not any(is_tied_to_node(state, pod) for pod in pods[workload.full_key]):
            stops.append(Change("scale", f"{relief.target}=0"))
            starts.append(Change("scale", f"{relief.target}={workload.replicas}"))
    resizes = [change for relief in raises if relief.container for change in relief.changes]
    scales = [change for relief in raises if not relief.container for change in relief.changes]
    return apply_at_once(apply_at_once(case, [*resizes, *stops]), [*starts, *scales])


def lift_quotas(case: Case, state: ClusterState) -> Case:
    """Return *case*, whose pods are those of *state*, with quotas that hold nothing back."""
    lifted = list[Change]()
    for namespace, quotas in Admission(state).quotas.items():
        for name, quota in quotas.items():
            lifted += change_quota(f"{namespace}/{name}", dict.fromkeys(quota.hard, UNLIMITED))
    return apply_at_once(case, lifted)

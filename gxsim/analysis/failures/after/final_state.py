"""The state in which an answer ends, and the Case that describes it."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Protocol

from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.inputs.case import without_autoscaling
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case, build_case
from gxsim.loader.control_plane.nodes import remove_nodes_from_model
from gxsim.loader.files.documents import Document
from gxsim.loader.reading import ParsedInput
from gxsim.loader.scenario.inputs import InputDocuments
from gxsim.loader.usage.metrics import is_metrics
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note
from gxsim.util.gc_tuning import collector_paused
lazy from gxsim.analysis.failures.after.export import export_state
lazy from gxsim.analysis.fit.placement.totals import CapacityTotals
lazy from gxsim.analysis.fit.placement.totals_change import compare_capacity


class HasFinalState(Protocol):
    """The result of a command that simulates a failure or a change."""

    @property
    def final_state(self) -> FinalState: ...


@dataclass(frozen=True, kw_only=True, eq=False)
class FinalState:
    """The ``state`` of ``case`` at the simulated time ``end_s``. Nothing is derived from it before it is needed.

    Attributes
    ----------
    when
        The moment, such as "1h into the failure".
    case_before, state_before
        The cluster before the failure or the change. The state only saves building it again.
    notes
        The notes of the answer. Its gaps remain gaps of the cluster afterwards.
    failed_zones
        The zones that have failed as a whole. Without node pools, the state only records that their nodes stopped.
    is_initial
        True if ``state`` is simply the initial state of ``case``, as after a change that was rolled out.
    """

    case: Case = field(repr=False)
    state: ClusterState = field(repr=False)
    when: str
    case_before: Case = field(repr=False)
    state_before: ClusterState | None = field(default=None, repr=False)
    end_s: float = 0.0
    notes: tuple[Note, ...] = field(default=(), repr=False)
    failed_zones: frozenset[str] = frozenset()
    is_initial: bool = False

    @classmethod
    def of_change(cls, before: Placed, after: Placed) -> FinalState:
        """Return the end of the change from *before* to *after*."""
        return cls(
            case=after.case,
            state=after.state,
            when="after the change",
            case_before=before.case,
            state_before=before.state,
            is_initial=True,
        )

    @classmethod
    def of_run(
        cls, case: Case, timeline: Timeline, when: str, notes: Sequence[Note] = (), start: ClusterState | None = None
    ) -> FinalState:
        """Return the end of the run of *case* that *timeline* has recorded. *start* is its initial state."""
        return cls(
            case=case,
            state=timeline.state,
            when=when,
            case_before=case,
            state_before=start,
            end_s=timeline.horizon_s,
            notes=tuple(notes),
        )

    @cached_property
    def before(self) -> Placed:
        """The placement before the failure or the change."""
        return place_case(self.case_before, self.state_before)

    @cached_property
    def after(self) -> Placed:
        """The placement at the end."""
        return place_case(self.case, self.state) if self.is_initial else place_case(self.restore(self.case))

    def compare(self, by: str, *, namespace: str = "", sort_by: str = "") -> CapacityTotals:
        """Return the totals before and after, by the keys in *by*. Raises ScenarioError."""

        return compare_capacity(self.before, self.after, self.when, by, namespace=namespace, sort_by=sort_by)

    @collector_paused()
    def restore(self, case: Case) -> Case:
        """Return *case* with the nodes, workloads, pods and volumes of this state.

        *case* is ``self.case``, or the same input with another Model or Scenario.
        """
        case = case if self.case.model.autoscaling else without_autoscaling(case)
        objects = [document for document in self._documents if not is_metrics(document)]
        reading = ParsedInput(paths=case.paths, inputs=InputDocuments({}, objects=objects), scenario=None)
        reloaded = build_case(reading)
        loaded, earlier = reloaded.cluster, self.state.cluster
        cluster = replace(
            case.cluster,
            nodes=loaded.nodes,
            csi_nodes=loaded.csi_nodes,
            workloads=loaded.workloads,
            pods=loaded.pods,
            departed_pods=loaded.departed_pods,
            services=loaded.services,
            claims=loaded.claims,
            volumes=loaded.volumes,
            taken_unix_s=loaded.taken_unix_s,
            measured=earlier.measured,
            load=earlier.load,
            applied_kinds=frozenset(),
            new_taints={},
        )
        # A control-plane node that is gone still counts as a member of etcd.
        removed = {node.name for node in case.cluster.nodes} - {node.name for node in cluster.nodes}
        model, _ = remove_nodes_from_model(case.model, removed - cluster.api_server_nodes)
        moment = Note(category=ASSUMED, subject="the cluster", reason=f"as simulated {self.when}", first=True)
        gaps = [note for note in self.notes if note.gap]
        known = {note.subject for note in case.notes}
        left_out = (note for note in reloaded.notes if note.category == LEFT_OUT)
        gaps += [note for note in left_out if note.gap and note.subject not in known]
        notes = tuple(dict.fromkeys((moment, *case.notes, *gaps)))
        return replace(
            case,
            cluster=cluster,
            model=model,
            placement=None,
            without_plan=None,
            notes=notes,
            objects=self._documents,
            loaded_objects=self._documents,
            served_before=frozenset(),
            ran_before=frozenset(),
        )

    @cached_property
    def _documents(self) -> tuple[Document, ...]:

        return export_state(self.case, self.state, self.end_s, self.failed_zones)

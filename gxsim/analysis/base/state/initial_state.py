"""Build the cluster's state at time 0. This does not import the simulator, which keeps planning commands fast."""

from collections.abc import Sequence
from dataclasses import fields, replace
from operator import is_

from msgspec import Struct

from gxsim.analysis.base.state.unpullable_images import list_unpullable_images
from gxsim.kube.controllers.disruption.pdb import CurrentPDBs
from gxsim.kube.datastores.resolution import declare_stores
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.model import Model
from gxsim.model.spec.placement import Placement
from gxsim.simulation.bootstrap.durations import run_time_notes, startup_notes
from gxsim.simulation.bootstrap.initial_state import has_same_initial_state, initialize_state
from gxsim.util.progress import PLACE, step
from gxsim.util.rng import Streams
lazy from gxsim.simulation.storage import recovery, standbys

# Only runs and reports read these.
UNREAD_CLUSTER_FIELDS = ("autoscalers", "disruption_budgets", "with_standby", "has_fixed_size", "unmodelled")


def tie_breaker(case: Case, streams: Streams) -> Streams | None:
    """Return *streams* if the Scenario breaks scheduler ties at random, or None to break them by node name."""
    return streams if case.scenario.ties == "random" else None


def build_unscheduled_state(case: Case) -> ClusterState:
    """Build the cluster's state with all its pods, before the scheduler has placed any."""
    state = ClusterState(case.cluster)
    declare_stores(state, case.model)
    with case.located():
        initialize_state(state, Framework(state, case.profile), case.placement, schedules=False)
    return state


@step(PLACE)
def build_initial_state(
    case: Case,
    placement: Placement | None,
    ties: Streams | None = None,
    *,
    absent: Sequence[int] = (),
    earlier: ClusterState | None = None,
) -> tuple[ClusterState, Framework]:
    """Build the cluster's state at time 0, and return it with its scheduler.

    Pods that *placement* does not cover are scheduled. *ties* breaks ties at random, as kube-scheduler does; None
    breaks them by node name. The nodes in the rows *absent* have not joined yet.

    *earlier* is the initial state of another version of the cluster. It never changes the result: it is copied if it
    was built from the same inputs, which is much faster.
    """
    inputs = _list_inputs(case, placement)
    if earlier and not absent and _can_copy(earlier, case.cluster, inputs, ties):
        state = earlier.copy()
        state.cluster = case.cluster
        # Later records, such as the dependency graph, would take the new cluster for a change during a run.
        state.records.take(state.records.kinds - state.records.read(_StateOrigin).records - {_StateOrigin})
        return state, Framework(state, case.profile, ties=ties, budgets=CurrentPDBs(state))
    state = ClusterState(case.cluster)
    declare_stores(state, case.model)
    images = state.records.get_or_create(Images)
    images.local, images.before = list_unpullable_images(case.cluster, case.model), case.images_before
    for node in absent:
        state.remove_node(node)
    framework = Framework(state, case.profile, ties=ties, budgets=CurrentPDBs(state))
    with case.located():
        initialize_state(state, framework, placement, draw_keys=case.draw_keys)
    timings = PodLifecycles(case.model.kubelet, case.model.pod_timings)
    state.notes += [*startup_notes(state, timings), *run_time_notes(state, timings)]
    if case.model.stores:
        state.notes += [*recovery.recovery_notes(state, case.model), *standbys.slot_notes(state, case.model)]
    if not absent:
        origin = _StateOrigin(inputs, _identify_ties(ties), _count_changes(state), state.records.kinds)
        state.records.get_or_create(_StateOrigin, lambda: origin)
    return state, framework


class _StateOrigin(Struct, frozen=True):
    """State record of how an initial state was built: its inputs besides the cluster, and what it held at the end."""

    inputs: tuple[object, ...] = ()
    ties: tuple[int, int] | None = None
    changes: tuple[int, ...] = ()  # the lengths of its change logs
    records: frozenset[type] = frozenset()


def _can_copy(earlier: ClusterState, cluster: Cluster, inputs: tuple[object, ...], ties: Streams | None) -> bool:
    """Return True if *earlier* is unchanged since it was built, and building it for *cluster* would repeat that."""
    origin, built = earlier.records.read(_StateOrigin), earlier.cluster
    if (origin.changes, origin.ties) != (_count_changes(earlier), _identify_ties(ties)):
        return False
    # Equality ignores some fields of nodes, devices and measurements.
    old = (*origin.inputs, built.measured, *built.nodes, *built.resource_slices)
    new = (*inputs, cluster.measured, *cluster.nodes, *cluster.resource_slices)
    if len(old) != len(new) or not all(map(is_, old, new, strict=True)):
        return False
    unread = {name: getattr(built, name) for name in UNREAD_CLUSTER_FIELDS}
    return has_same_initial_state(earlier, replace(cluster, **unread))


def _list_inputs(case: Case, placement: Placement | None) -> tuple[object, ...]:
    """List the objects besides the cluster that ``build_initial_state`` may read."""
    model_parts = [getattr(case.model, field.name) for field in fields(Model) if field.name != "autoscaling"]
    return (*model_parts, placement, case.profile, case.images_before, case.draw_keys)


def _identify_ties(ties: Streams | None) -> tuple[int, int] | None:
    return (ties.seed, ties.replication) if ties else None


def _count_changes(state: ClusterState) -> tuple[int, ...]:
    return len(state.touched), len(state.revised), len(state.revised_nodes), state.storage.revision

"""Find the storage growth that a Model declares, but that no volume takes."""

from collections.abc import Iterator

from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import NO_EFFECT, Action, Note
from gxsim.model.spec.model import Model
from gxsim.simulation.storage.volume_locations import find_volume_locations
from gxsim.util.units import listed


def find_unmatched_growth_notes(state: ClusterState, model: Model, namespace: str = "") -> Iterator[Note]:
    """Yield a gap for the ``growth`` in *namespace* that fills nothing, and for each such ``hostGrowth``."""
    locations = find_volume_locations(state, model, network=True) if model.growth else []
    replaced = {(replacement.namespace, replacement.old) for replacement in state.cluster.replacements}
    unmatched = []
    for growth in model.growth:
        if (growth.namespace, growth.workload) in replaced:  # It may be scaled to zero, and the new store has a copy.
            continue
        if namespace in ("", growth.namespace) and not any(location.matches_growth(growth) for location in locations):
            unmatched.append(growth)
    if unmatched:
        workloads = list(dict.fromkeys(f"{growth.namespace}/{growth.workload}" for growth in unmatched))
        yield _note(f"the data growth of {listed(workloads, 2)}", "it has no bound PVC to fill")
    for host in model.host_growth:
        if not (host.is_etcd_database or any(host.node_selector.items() <= n.labels.items() for n in state.nodes)):
            yield _note(f"hostGrowth {host.name}", "it selects no node")


def _note(subject: str, reason: str) -> Note:
    return Note(category=NO_EFFECT, subject=subject, reason=reason).as_gap(spares=~Action.FILL)

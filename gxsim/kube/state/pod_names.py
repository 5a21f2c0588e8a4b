"""Find pods by name without reading all names."""

from collections.abc import Mapping, Set
from dataclasses import dataclass, field

from gxsim.kube.state.cluster_state import ClusterState


@dataclass(frozen=True, slots=True, eq=False)
class PodNameIndex:
    """State record of the rows of the first *count* pods by name. Copies of the state share it."""

    count: int = 0
    rows: Mapping[str, tuple[int, ...]] = field(default_factory=dict)


def index_pod_names(state: ClusterState) -> None:
    """Index the current pods, so that a search in *state* or its copies reads only later ones."""
    rows: dict[str, list[int]] = {}
    for pod, name in enumerate(state.pod_names):
        rows.setdefault(name, []).append(pod)
    state.records.store(PodNameIndex(len(state.pod_names), {name: tuple(pods) for name, pods in rows.items()}))


def find_pods_named(state: ClusterState, names: Set[str]) -> list[int]:
    """Return the sorted rows of the pods that have one of *names*, in any namespace. Deleted pods are included."""
    index = state.records.read(PodNameIndex)
    indexed = sorted(pod for name in names for pod in index.rows.get(name, ()))
    return indexed + [pod for pod, name in enumerate(state.pod_names[index.count :], index.count) if name in names]

"""Node pools as a Model declares them."""

from collections.abc import Mapping
from dataclasses import dataclass

from gxsim.model.base.fields import spec


@dataclass(frozen=True, slots=True, kw_only=True)
class DeclaredPool:
    """A node pool that the input lacks, or the facts that it lacks about one.

    If the input has a pool of this name, the fields that are set override it.
    """

    name: str = spec(doc="Name of the NodePool or node group")
    autoscaler: str | None = spec(
        None,
        doc="What adds nodes for Pending pods. Defaults to the one in the input, or else cluster-autoscaler if a "
        "limit is set",
        choices=("karpenter", "cluster-autoscaler", "none"),
    )
    node_selector: Mapping[str, str] = spec(doc="Labels of its nodes. Required for a new pool", factory=dict)
    min_nodes: int | None = spec(None, doc="Minimum number of nodes. In GKE, per zone", ge=0)
    max_nodes: int | None = spec(None, doc="Maximum number of nodes. In GKE, per zone", ge=0)
    max_cpu_milli: int | None = spec(None, doc="Maximum total CPU capacity", ge=0)
    max_memory_bytes: int | None = spec(None, doc="Maximum total memory capacity", ge=0)
    shapes: tuple[str, ...] = spec(
        (), doc="Machine types or node shapes of new nodes, such as m6i.xlarge. Defaults to copies of its nodes"
    )
    zones: tuple[str, ...] = spec((), doc="Zones for `shapes`. Defaults to those of its nodes, or else of the cluster")
    taints: tuple[str, ...] = spec((), doc="Taints for `shapes`, as key=value:Effect. Defaults to those of its nodes")
    start_time_s: float | None = spec(None, doc="Time from requesting a node until it takes pods", ge=0)
    replace_after_s: float | None = spec(
        None, doc="Time until a stopped node is terminated and replaced; inf for never", ge=0, endless=True
    )
    source: str = spec("", doc="Source of these values")

    def __post_init__(self) -> None:
        if self.min_nodes is not None and self.max_nodes is not None and self.min_nodes > self.max_nodes:
            raise ValueError(f"minNodes: expected at most maxNodes ({self.max_nodes}), got {self.min_nodes}")

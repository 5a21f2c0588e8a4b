"""Memory stress in a pod or on a node."""

from collections.abc import Sequence
from dataclasses import dataclass

from gxsim.kube.kubelet.memory import MemoryStress
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import LevelKey
from gxsim.model.base.fields import spec
from gxsim.model.spec.fault import Fault, FaultEffect
from gxsim.simulation.faults.kinds import FaultContext, FaultKind
from gxsim.simulation.faults.targets import selects_pods


@dataclass(frozen=True, slots=True, kw_only=True)
class MemoryStressParameters:
    """The parameters, named as in Chaos Mesh."""

    size_bytes: float = spec(doc="Amount of memory to allocate, such as 512Mi")
    time_s: float = spec(0.0, doc="Time to reach the full size. 0 allocates it at once", ge=0)
    oom_score_adj: int | None = spec(
        None, doc="OOM score adjustment of the stress process. Only for node targets; defaults to 0", ge=-1000, le=1000
    )


def stress_memory(context: FaultContext, row: int) -> None:
    """Add memory load to the pod in *row*, again after each container start, or to the host of a node row."""
    fault, parameters, memory = context.fault, context.parameters, context.components.memory
    stress = MemoryStress(
        begins_s=context.now,
        size_bytes=parameters.size_bytes,
        over_s=parameters.time_s,
        oom_score_adj=parameters.oom_score_adj or 0,
    )
    if selects_pods(fault.selector):
        memory.stress(context.state, row, fault.name, stress)
    else:
        memory.hog(row, fault.name, stress)
    context.components.extra_levels[_level_key(fault)] = stress.size_bytes


def relieve_memory(context: FaultContext, row: int) -> None:
    """Remove the memory load that ``stress_memory`` added to the pod or node in *row*."""
    fault, memory = context.fault, context.components.memory
    if selects_pods(fault.selector):
        memory.relieve(context.state, row, fault.name, context.now)
    else:
        memory.release(row, fault.name, context.now)
    context.components.extra_levels[_level_key(fault)] = 0.0


def _level_key(fault: Fault) -> LevelKey:
    """Return the key of the Timeline level with the stress size in bytes, such as ``("memory-stress", "leak")``."""
    return fault.action, fault.name


def check_oom_score_adj(
    _: ClusterState, fault: Fault, parameters: MemoryStressParameters, __: Sequence[int]
) -> tuple[str, str] | None:
    """Return the offending field and the problem if oomScoreAdj is set for pod targets; else None."""
    if parameters.oom_score_adj is not None and selects_pods(fault.selector):
        return "parameters.oomScoreAdj", "only valid for node targets; the kubelet sets it for pods"
    return None


KINDS = (
    FaultKind(
        kind="StressChaos",
        action="memory-stress",
        aliases=("pod-memory-hog", "node-memory-hog"),
        targets="nodes or pods",
        effect=FaultEffect.TAKES_SPACE,
        begins="{t}: memory fills up",
        ends="{t}: memory released",
        parameters=MemoryStressParameters,
        check=check_oom_score_adj,
        begin=stress_memory,
        end=relieve_memory,
    ),
)

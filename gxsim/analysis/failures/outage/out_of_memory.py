"""Find the pods that are OOMKilled or evicted under memory pressure after a failure has displaced other pods."""

from collections.abc import Iterable, Iterator
from typing import Annotated

from msgspec import structs

from gxsim.analysis.failures.outage.effects import Effect, MemoryKills
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.kube.state import Event
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.results.events import memory_events


class OutOfMemoryRow(Row, frozen=True):
    """Workloads whose pods are OOMKilled or evicted under memory pressure because of the failure."""

    node: Annotated[str, "Name of the node", "Node"]
    workload: Annotated[str, "Namespace and name of the workload or bare pod", "Workload"]
    killed: Annotated[int, "Number of OOM kills"]
    evicted: Annotated[int, "Pods that the kubelet evicts"]
    first_s: Annotated[float, "Time of the first kill or eviction"]


OUT_OF_MEMORY = TableSchema.of(OutOfMemoryRow, "out_of_memory", given_by=("gxsim lose",))


def detect_out_of_memory(run: ObservedRun) -> Iterator[Impact]:
    """Yield an impact for each workload and node on which its pods are OOMKilled or evicted for memory."""
    for killed in out_of_memory_table(run).records():
        kills = MemoryKills(killed.node, killed.killed, killed.evicted)
        subject = object_ref(killed.workload)
        yield Impact(subject, Effect.OUT_OF_MEMORY, payload=kills, extra_details=structs.asdict(killed))


def find_memory_kills(run: ObservedRun) -> dict[tuple[str, str], list[Event]]:
    """Return the OOM kills and memory evictions by node and workload, unless as many pods suffer in the baseline."""
    events = memory_events(run.timeline, run.from_s)
    in_baseline = run.baseline.derive(find_memory_kills) if events and run.baseline else {}
    return {key: kills for key, kills in events.items() if _count_pods(kills) > _count_pods(in_baseline.get(key, ()))}


def _count_pods(kills: Iterable[Event]) -> int:
    return len({event.name for event in kills})


def out_of_memory_table(run: ObservedRun) -> Table[OutOfMemoryRow]:
    """Build the table ``out_of_memory``."""
    return OUT_OF_MEMORY.build(
        OutOfMemoryRow(
            node=node,
            workload=workload,
            killed=sum(event.reason == "OOMKilling" for event in events),
            evicted=sum(event.reason == "Evicted" for event in events),
            first_s=events[0].time_s,
        )
        for (node, workload), events in run.derive(find_memory_kills).items()
        if is_in_namespace(workload, run.namespace)
    )

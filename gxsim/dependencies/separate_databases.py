"""Services that lead to several databases which do not share their data: an endpoint need not have what is asked for.

The databases are the pods of one StatefulSet, each with its own volume. That they do not replicate is stated by the
Model, or else taken from a template that ``nodes.replication`` finds nothing in.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np

from gxsim.dependencies.graph import SERVICE, Dependency, Graph, Vertex, service_vertex
from gxsim.dependencies.states import FAILS, Steps
from gxsim.dependencies.stores import store_of
from gxsim.model.cluster import Service
from gxsim.model.model import Model
from gxsim.model.needs import ANSWER, TELEMETRY
from gxsim.nodes.replication import CLIENT_PORTS, runs_alone
from gxsim.state import ClusterState
from gxsim.state.selection import selected, services_of_pods
from gxsim.units import listed

NUMBERS = dict(enumerate(("one", "two", "three", "four", "five", "six", "seven", "eight", "nine"), 1))
MOST_NAMES = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class SeparateDatabases:
    """The *pods* of the StatefulSet *workload* behind *service*, both ``namespace/name``.

    It *is stated* where the Model says that they have no replicas. Those *with_data* are the only ones that can answer;
    None: each has what was written to it. The Service *is for clients* where it has an address and a database's port.
    """

    service: str
    workload: str
    pods: tuple[str, ...]
    is_stated: bool
    with_data: tuple[str, ...] | None
    is_for_clients: bool

    @property
    def needed(self) -> tuple[str, ...]:
        """The pods that have data."""
        return self.pods if self.with_data is None else self.with_data

    @property
    def without_data(self) -> tuple[str, ...]:
        return tuple(pod for pod in self.pods if pod not in self.needed)

    @property
    def summary(self) -> str:
        """``shop/db leads to three databases that do not share their data``."""
        share = "do not share" if self.is_stated else "seem not to share"
        return f"{self.service} leads to {_number(len(self.pods))} databases that {share} their data"

    @property
    def effect(self) -> str:
        """What follows for requests."""
        count, lacking = _number(len(self.pods)), self.without_data
        if lacking:
            which = f"{listed(lacking, MOST_NAMES)} {'lack' if lacking[1:] else 'lacks'} it"
            return f"{which}, so {_number(len(lacking))} of {count} requests {'fail' if lacking[1:] else 'fails'}"
        others = len(self.pods) - 1
        misses = f"{_number(others)} of {count} reads {'miss' if others > 1 else 'misses'} it"
        return f"each write is on one of {count}, {misses}"

    @property
    def remedy(self) -> str:
        if self.is_stated:
            return "Select one pod, or replicate"
        return f"Nothing in {self.workload} sets up replication; if they replicate, state replicas in a Model's stores"

    @property
    def sentences(self) -> str:
        return f"{self.summary}: {self.effect}. {self.remedy}."


def separate_databases(state: ClusterState, model: Model, graph: Callable[[], Graph]) -> list[SeparateDatabases]:
    """Those that are called by their common name; *graph* is asked only where the Service itself does not tell."""
    return [one for one in behind_one_name(state, model) if one.is_for_clients or _is_called(graph(), one.service)]


def behind_one_name(state: ClusterState, model: Model) -> Iterator[SeparateDatabases]:
    """Those of each Service, whether or not anything calls it."""
    stores, services = [store for store in model.stores if store.in_force], dict[str, Service]()
    for row, owner in enumerate(state.owners):
        if owner.kind != "StatefulSet" or owner.deleted or owner.replicas < 2 or not owner.workload.claim_templates:
            continue
        store = next((store for store in stores if store.is_about(owner.namespace, owner.name)), None)
        if store and store.replicas:
            continue
        # Members of a quorum replicate, whatever an entry about their crashes leaves unsaid.
        if not (runs_alone(owner.template) or (store and not store_of(owner.template, has_volume=True))):
            continue
        services = services or {service.key: service for service in state.cluster.services}
        own = state.pod_active & (state.pod_owner == row)
        for key in sorted(services_of_pods(state, own)):
            pods = tuple(state.pod_names[pod] for pod in np.flatnonzero(own & selected(state, services[key])).tolist())
            stated = store.pods_with_data if store else None
            if len(pods) > 1:
                yield SeparateDatabases(
                    service=key,
                    workload=f"{owner.namespace}/{owner.name}",
                    pods=pods,
                    is_stated=store is not None,
                    with_data=None if stated is None else tuple(pod for pod in pods if pod in stated),
                    is_for_clients=_is_for_clients(services[key]),
                )


def lost_parts(
    found: Iterable[SeparateDatabases], of_pods: Callable[[Vertex, tuple[str, ...]], Steps], lost_s: float
) -> Iterator[tuple[str, str, Steps]]:
    """Service, pod and its states for each pod whose data is stated to be on no other, and that stops from *lost_s* on.

    *of_pods* gives the states of named pods of a Service.
    """
    for databases in (databases for databases in found if databases.is_stated):
        for pod in databases.needed:
            steps = of_pods(service_vertex(databases.service), (pod,))
            if steps.at(np.nextafter(lost_s, 0.0)) != FAILS and (steps.states[steps.times_s >= lost_s] == FAILS).any():
                yield databases.service, pod, steps


def on_pods_with_data(dependencies: Iterable[Dependency], found: Sequence[SeparateDatabases]) -> Iterator[Dependency]:
    """*dependencies*; what needs one of *found* to answer fails without all pods with data, and may without any one.

    A probe asks for no data, so that needs of other kinds stay as they are.
    """
    stated = {one.service: one for one in found if one.is_stated}
    for dependency in dependencies:
        databases = stated.get(dependency.target.key) if dependency.target.kind == SERVICE else None
        if databases is None or dependency.kind != ANSWER or dependency.pods:
            yield dependency
            continue
        yield replace(dependency, pods=databases.needed, by_data=True) if databases.without_data else dependency
        for pod in databases.needed if databases.needed[1:] and not dependency.group else ():
            why = f"no other pod has the data of {pod}"
            yield Dependency(
                source=dependency.source,
                target=dependency.target,
                origin=dependency.origin,
                why=why,
                certain=False,
                pods=(pod,),
                by_data=True,
                is_direct=False,
            )


def _is_for_clients(service: Service) -> bool:
    return not service.headless and any({port.port, port.target_port} & CLIENT_PORTS for port in service.ports)


def _is_called(graph: Graph, key: str) -> bool:
    """Whether anything but its own pods connects to the Service, and not only to one pod by its name."""
    service = service_vertex(key)
    callers = (caller for caller in graph.needed_by(service) if caller not in graph.backends.get(service, ()))
    needs = (need for caller in callers for need in graph.needs(caller) if need.target == service)
    return any(need.kind != TELEMETRY and (not need.pods or need.by_data) for need in needs)


def _number(count: int) -> str:
    return NUMBERS.get(count, str(count))

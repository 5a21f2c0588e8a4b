"""Look up the Services of a state without reading all of them."""

from collections.abc import Iterable
from dataclasses import dataclass

from gxsim.kube.state.cluster_state import ClusterState
from gxsim.model.k8s.cluster import Service


class ServiceTable:
    """Views of *services*, each in input order.

    The ``irregular`` Services are those whose pods do not follow from a selector alone: they have none, or an owner.
    """

    def __init__(self, services: tuple[Service, ...]):
        self.services = services
        self.by_key = {service.key: service for service in services}
        self.irregular = [service for service in services if service.selector is None or service.owner is not None]
        self.load_balancers = [service for service in services if service.type == "LoadBalancer"]
        self._positions = {key: position for position, key in enumerate(self.by_key)}

    def find(self, keys: Iterable[str]) -> list[Service]:
        """Return the Services that have one of *keys*."""
        known = {key for key in keys if key in self.by_key}
        return [self.by_key[key] for key in sorted(known, key=self._positions.__getitem__)]


@dataclass(slots=True)
class KnownServiceTable:
    """State record of the table, which copies of the state share."""

    table: ServiceTable | None = None


def get_service_table(state: ClusterState) -> ServiceTable:
    """Return the table of the current Services of *state*. It must not be modified."""
    known = state.records.get_or_create(KnownServiceTable)
    if known.table is None or known.table.services is not state.cluster.services:
        known.table = ServiceTable(state.cluster.services)
    return known.table

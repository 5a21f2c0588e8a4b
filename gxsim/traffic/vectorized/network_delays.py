"""Compute when messages arrive between users, nodes and pods, including the effect of network faults."""

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.topology.link_faults import LinkFaults, ProcessLocations, outside_rows
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.traffic.vectorized.batches import RequestBatch
from gxsim.traffic.vectorized.stages import StopState

FROM_USERS, TO_USERS = 0, 1  # hop numbers for random draws; each step has two more


class NetworkDelays:
    """Arrival times of the requests and responses on the routes of a plan. A message that never arrives gets inf."""

    def __init__(self, plan: TrafficPlan, hops: LinkFaults, slots: int):
        self.plan, self.link_faults, self.slots = plan, hops, slots
        self.first_bytes = np.array([plan.stops[route.stops[0]].station.request_bytes for route in plan.routes])

    def from_users(
        self, population: int, node: NDArray, sent_s: NDArray, route_index: NDArray, ident: NDArray
    ) -> NDArray:
        """Return when requests that a population sends at *sent_s* reach their entry *node*."""
        base_s = self.plan.user_s[population, node]
        if not self.link_faults:
            return sent_s + base_s
        external = outside_rows(node)
        sizes = self.first_bytes[route_index]
        return self.link_faults.arrival_s(
            sent_s, base_s, (external, external), (node, external), sizes, (ident, FROM_USERS)
        )

    def to_users(self, batch: RequestBatch, at_s: NDArray) -> NDArray:
        """Return when responses that leave their entry nodes at *at_s* reach their users."""
        route = self.plan.routes[batch.route]
        first = self.plan.stops[route.stops[0]]
        base_s = self.plan.user_s[batch.key // self.slots, batch.entry]
        external, size_bytes = outside_rows(batch.entry), first.station.answer_bytes
        if not self.link_faults:
            return at_s + base_s
        sizes = np.full(len(at_s), size_bytes)
        return self.link_faults.arrival_s(
            at_s, base_s, (batch.entry, external), (external, external), sizes, (batch.ident, TO_USERS)
        )

    def to_caller(self, batch: RequestBatch) -> NDArray:
        """Return when the responses that leave the innermost visits of *batch* at ``at_s`` reach their callers."""
        step, at_s = batch.stack[-1].step, batch.at_s
        stop = self.plan.stops[self.plan.routes[batch.route].stops[step]]
        if step == 0 and stop.edge is not None:
            return at_s
        sender, receiver = self.locate(batch), self.locate(batch, outwards=1)
        return self.arrival_s(at_s, sender, receiver, stop.station.answer_bytes, (batch.ident, 2 * step + 3))

    def to_replica(
        self, batch: RequestBatch, stage: StopState, caller: ProcessLocations, replica: NDArray, at_s: NDArray
    ) -> NDArray:
        """Return when the requests of *batch* that leave their *caller* at *at_s* reach their pods, or inf if never.

        *replica* holds the index of each request's pod in the called Service *stage*.
        """
        replicas = stage.stop.endpoints.replicas
        receiver = (replicas.node[replica], replicas.pod[replica])
        return self.arrival_s(
            at_s, caller, receiver, stage.stop.station.request_bytes, (batch.ident, 2 * batch.step + 2)
        )

    def arrival_s(
        self,
        at_s: NDArray,
        sender: ProcessLocations,
        receiver: ProcessLocations,
        size_bytes: int,
        random_key: tuple[NDArray, int],
    ) -> NDArray:
        """Return when messages that leave at *at_s* arrive.

        *random_key* is the ID of each request and the hop number.
        """
        base_s = self.plan.node_s[sender[0], receiver[0]]
        if not self.link_faults:
            return at_s + base_s
        return self.link_faults.arrival_s(at_s, base_s, sender, receiver, np.full(len(at_s), size_bytes), random_key)

    def severed_indices(self, stage: StopState, caller: ProcessLocations, replica: NDArray, at_s: NDArray) -> NDArray:
        """Return the indices of the connections from *caller* that found a pod but that a network fault blocks.

        *replica* holds the index of each connection's pod in the Service *stage*, and is negative if it found none.
        """
        connected = np.flatnonzero(replica >= 0)
        replicas = stage.stop.endpoints.replicas
        ends = (replicas.node[replica[connected]], replicas.pod[replica[connected]])
        callers = (caller[0][connected], caller[1][connected])
        return connected[self.link_faults.is_severed(at_s[connected], callers, ends)]

    def locate(self, batch: RequestBatch, outwards: int = 0) -> ProcessLocations:
        """Return the node and pod rows of each request's innermost visit, or of the one so many callers *outwards*."""
        if outwards == len(batch.stack):
            return batch.entry, outside_rows(batch.entry)
        step, replica = batch.stack[-1 - outwards]
        replicas = self.plan.stops[self.plan.routes[batch.route].stops[step]].endpoints.replicas
        return replicas.node[replica], replicas.pod[replica]

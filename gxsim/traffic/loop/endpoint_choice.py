"""Pick the endpoint of a call: by kube-proxy, by a persistent connection, or by an nginx upstream."""

from gxsim.traffic.loop.draws import draw_key
from gxsim.traffic.loop.links import is_call_denied, is_severed
from gxsim.traffic.loop.structs import EndpointView, LoopCall, TimeWindows, World
from gxsim.traffic.topology.endpoints import EMPTY, FILTERED, SILENT
from gxsim.util.kernels.arrays import count_up_to
from gxsim.util.kernels.keyed import uniform
from gxsim.util.kernels.upstream import NO_PEER, UpstreamPeers, choose_peer, set_peers


def is_within(windows: TimeWindows, at_s: float) -> bool:
    """Return True if *at_s* lies in one of *windows*. Windows without any edge cover all times."""
    return len(windows.edges_s) == 0 or count_up_to(windows.edges_s, at_s) & 1 == 1


def pick_target(world: World, call: LoopCall, at_s: float, attempt: int) -> int:
    """Return the index of the pod that connection attempt number *attempt* of *call* reaches at *at_s*.

    A negative result is a failure: ``EMPTY`` (no endpoint), ``REFUSED``, ``SILENT`` (unreachable), ``HANGING`` (the pod
    does not respond), ``STALE`` (a dead persistent connection) or ``FILTERED`` (denied by a NetworkPolicy).
    """
    stop, node = call.step.stop, call.origin.node
    view, epoch = call.step.views[node], count_up_to(stop.times_s, at_s) - 1
    if stop.is_edge:
        return view.target[epoch, stop.column[node]]
    target = (
        _pick_by_upstream(call, view, epoch, at_s)
        if len(stop.balancers)
        else _pick_by_kube_proxy(call, view, epoch, at_s, attempt)
    )
    if target >= 0 and len(world.links) and is_severed(world, call.origin, stop.replicas[target], at_s):
        return SILENT
    return FILTERED if target >= 0 and is_call_denied(call, target, at_s) else target


def _pick_by_kube_proxy(call: LoopCall, view: EndpointView, epoch: int, at_s: float, attempt: int) -> int:
    """Route *call* over a random persistent connection, or else to a random or round-robin endpoint.

    *view* holds the endpoints that the caller's node sees over time, and *epoch* is its row for *at_s*. Return the
    pod's index, or a negative failure code as in ``pick_target``.
    """
    stop, node, count = call.step.stop, call.origin.node, view.count[epoch]
    if len(view.pinned):
        random_fraction = uniform(stop.connection_salt, draw_key(call), attempt)
        time_index = count_up_to(view.pinned_s, at_s) - 1
        target = view.pinned[time_index, node, int(random_fraction * view.pinned.shape[2])]
        if target < 0 and len(call.origin.hung_until_s):
            target = _pick_pool_connection(call, view, time_index, random_fraction, at_s)
        if target != EMPTY:
            return target
    if count == 0:
        return view.target[epoch, -1]
    if len(stop.turns):
        stop.turns[node] += 1
        return view.target[epoch, (stop.turns[node] - 1) % count]
    return view.target[epoch, int(uniform(stop.pick_salt, draw_key(call), attempt) * count)]


def _pick_pool_connection(
    call: LoopCall, view: EndpointView, time_index: int, random_fraction: float, at_s: float
) -> int:
    """Pick a connection from the caller's pool for *call*, and return the index of the pod that it leads to.

    The search starts at the connection that *random_fraction*, in [0, 1), selects, and skips dead connections on which
    another call is still waiting. *time_index* is the row of ``view.pinned`` that applies at the time *at_s*.

    A negative result is ``EMPTY`` if the connection is not open, or ``SILENT``, ``STALE`` or ``HANGING`` if it is dead.
    A dead connection that was free stays occupied until this call times out.
    """
    pool, route, tries = call.origin, call.step.route, call.step.stop.tries
    size, target = int(pool.servers), EMPTY
    for offset in range(size):
        connection = (int(random_fraction * size) + offset) % size
        target = view.pinned[time_index, pool.node, connection * view.pinned.shape[2] // size]
        if target >= 0 or target == EMPTY:
            break
        if pool.hung_until_s[connection] <= at_s:
            wait_s = route.connect_timeout_s if target == SILENT else route.answer_timeout_s
            pool.hung_until_s[connection] = at_s + (wait_s if tries is None else min(wait_s, tries.timeout_s))
            break
    return target


def _pick_by_upstream(call: LoopCall, view: EndpointView, epoch: int, at_s: float) -> int:
    """Let the nginx worker that sends *call* pick an upstream peer that the call has not tried yet.

    *view* holds the endpoints that the caller's node sees over time, and *epoch* is its row for *at_s*. Return the
    pod's index, ``EMPTY`` if no peer is left, or another negative failure code as in ``pick_target``. For ip_hash, each
    client counts as a separate /24 network.
    """
    stop, peers = call.step.stop, view.peers[epoch]
    worker = call.worker % call.step.workers
    call.balancer = balancer = stop.balancers[call.origin.node * stop.workers + worker]
    set_peers(balancer, peers)
    _mark_tried(call, True)
    call.peer = choose_peer(balancer, at_s, call.client, stop.pick_salt, draw_key(call))
    _mark_tried(call, False)
    return EMPTY if call.peer == NO_PEER else view.target[epoch, _peer_position(peers, call.peer)]


def _mark_tried(call: LoopCall, is_tried: bool) -> None:
    """Set or clear the balancer's "tried" flag for each peer that *call* has already tried."""
    record = call.tried
    while record is not None:
        call.balancer.tried[record.peer] = is_tried
        record = record.tried


def _peer_position(peers: UpstreamPeers, peer: int) -> int:
    position = 0
    while peers.names[position] != peer:
        position += 1
    return position

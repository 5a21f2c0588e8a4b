"""Apply the rules of ``topology.link_faults`` and ``topology.denials`` to a single message."""

import math
import sys

from gxsim.kube.state.degradation import BANDWIDTH, DELAY, LINK_ACTIONS, LOSS, OUTSIDE
from gxsim.traffic.loop.draws import exponential
from gxsim.traffic.loop.structs import LinkFault, LoopCall, LoopReplica, PolicyFilter, World
from gxsim.util.kernels.arrays import count_up_to
from gxsim.util.kernels.keyed import uniform
from gxsim.util.kernels.retransmission import MAX_RTO_S, MIN_RTO_S, TRIES

DELAYS, LOSES, LIMITS = (LINK_ACTIONS.index(action) for action in (DELAY, LOSS, BANDWIDTH))
TINY = sys.float_info.min


def request_arrival_s(world: World, call: LoopCall, at_s: float, base_s: float) -> float:
    """Return when *call*, sent at *at_s*, reaches its pod, or inf if never. *base_s* is the delay without faults."""
    return _arrival_s(world, call, at_s, base_s, False) if len(world.links) else at_s + base_s


def response_arrival_s(world: World, call: LoopCall, at_s: float, base_s: float) -> float:
    """Return when the response to *call*, sent at *at_s*, reaches the caller, or inf if it never does.

    *base_s* is the delay without network faults.
    """
    return _arrival_s(world, call, at_s, base_s, True) if len(world.links) else at_s + base_s


def is_severed(world: World, caller: LoopReplica, callee: LoopReplica, at_s: float) -> bool:
    """Return True if a network fault blocks either direction between *caller* and *callee* at *at_s*."""
    for number in range(len(world.links)):
        link = world.links[number]
        if link.severs and (_affects(link, caller, callee, at_s) or _affects(link, callee, caller, at_s)):
            return True
    return False


def is_call_denied(call: LoopCall, replica: int, at_s: float) -> bool:
    """Return True if a NetworkPolicy denies *call* at *at_s*. *replica* is the index of the called pod."""
    denials = call.step.filter
    return (
        denials is not None
        and denials.calls[count_up_to(denials.times_s, at_s) - 1, _caller_row(denials, call.origin), replica]
    )


def is_lookup_denied(call: LoopCall, at_s: float) -> bool:
    """Return True if a NetworkPolicy denies the DNS lookup that *call* needs at *at_s*."""
    denials = call.step.filter
    return (
        denials is not None
        and denials.lookups[count_up_to(denials.times_s, at_s) - 1, _caller_row(denials, call.origin)]
    )


def _caller_row(denials: PolicyFilter, caller: LoopReplica) -> int:
    """Return the index of the pod or host *caller* on the caller axis of the masks in *denials*."""
    return denials.rows[caller.node if caller.pod == OUTSIDE else denials.nodes + caller.pod]


def _arrival_s(world: World, call: LoopCall, at_s: float, base_s: float, is_answer: bool) -> float:
    """Return when *call*, or its response if *is_answer*, arrives under network faults, or inf if it never does.

    The message leaves at *at_s*, and *base_s* is its delay without faults.
    """
    sender, receiver = (call.replica, call.origin) if is_answer else (call.origin, call.replica)
    size_bytes = call.step.stop.answer_bytes if is_answer else call.step.stop.request_bytes
    draw = (2 * call.step.number + (3 if is_answer else 2)) * (len(world.links) + 1)
    arrives_s, pass_probability = at_s + base_s, 1.0
    for number in range(len(world.links)):
        link = world.links[number]
        if not _affects(link, sender, receiver, at_s):
            continue
        if link.severs:
            return math.inf
        if link.action == DELAYS:
            jitter_s = link.spread * (2 * uniform(world.link_salt, call.ident, draw + number + 1) - 1)
            arrives_s += max(link.amount + jitter_s, 0.0)
        elif link.action == LIMITS:
            arrives_s += size_bytes / link.amount
        elif link.action == LOSES:
            pass_probability *= 1 - link.amount
    if pass_probability == 1:
        return arrives_s
    lost = exponential(world.link_salt, call.ident, draw) / -math.log(max(1 - pass_probability, TINY))
    if lost >= TRIES:
        return math.inf
    timeout_s = MIN_RTO_S + 2 * (arrives_s - at_s)
    for _ in range(int(lost)):
        arrives_s += min(timeout_s, MAX_RTO_S)
        timeout_s *= 2
    return arrives_s


def _affects(link: LinkFault, sender: LoopReplica, receiver: LoopReplica, at_s: float) -> bool:
    """Return True if the fault *link* affects a message from *sender* to *receiver* at *at_s*."""
    if not link.begin_s <= at_s < link.end_s or (sender.node == receiver.node and not link.in_pods):
        return False
    return (link.acts_out and _spans_fault(link, sender, receiver)) or (
        link.acts_back and _spans_fault(link, receiver, sender)
    )


def _spans_fault(link: LinkFault, near: LoopReplica, far: LoopReplica) -> bool:
    """Return True if *near* is among the targets of the fault *link* and *far* is on its other side."""
    if not (link.near_nodes[near.node] or link.near_pods[near.pod]):
        return False
    if link.far_is_rest:
        return not (link.near_nodes[far.node] or link.near_pods[far.pod])
    return link.far_nodes[far.node] or link.far_pods[far.pod]

"""Run the CPU time of calls as Linux does: at full speed, until a container's quota or its node's cores run out.

A container that has used its quota is throttled until its next period. A node that is short of cores divides them by
CPU requests, and the calls in a container share its part equally. Work outside calls is a steady flow that goes first.
A runtime with one core for each process bounds that part.

That flow is a backlog which the served visits fill. At the offered rate it would starve an overloaded pod completely,
and would miss retries.
"""

import math

from gxsim.traffic.loop.event_heap import cancel, reschedule_event, schedule
from gxsim.traffic.loop.structs import LoopCall, LoopCgroup, LoopNode, World
from gxsim.traffic.topology.cgroups import MAX_BASE_SHARE, PERIOD_S
from gxsim.util.kernels.arrays import count_up_to

ROUNDING, CLOCK_ROUNDING = 1e-10, 1e-15  # absolute, and relative to the time


def start_computing(world: World, cgroup: LoopCgroup, call: LoopCall, now_s: float) -> None:
    """Run the ``cpu_s`` of *call* in *cgroup*. Its event is scheduled for ``waiting_s`` after that is done."""
    _advance(world, cgroup, now_s)
    call.is_computing, call.event.at_s = True, cgroup.virtual_s + call.cpu_s
    schedule(cgroup.computing, call.event)
    cgroup.threads += 1
    _share_cores(world, cgroup, now_s)


def stop_computing(world: World, cgroup: LoopCgroup, call: LoopCall, now_s: float) -> None:
    """Take *call* off the CPU, and leave in its ``cpu_s`` what it still needs."""
    _advance(world, cgroup, now_s)
    if call.is_computing:
        _remove_thread(world, cgroup, call, now_s)
    _share_cores(world, cgroup, now_s)


def on_cpu_event(world: World, cgroup: LoopCgroup, now_s: float) -> None:
    """Handle the end of a call's CPU time, of the quota or of the period."""
    _advance(world, cgroup, now_s)
    _share_cores(world, cgroup, now_s)


def _advance(world: World, cgroup: LoopCgroup, now_s: float) -> None:
    """Charge *cgroup* for the CPU that it has used until *now_s*, and release the calls that need no more."""
    elapsed_s = max(min(now_s, cgroup.period_end_s) - cgroup.updated_s, 0.0)
    rounding_s = ROUNDING + CLOCK_ROUNDING * now_s * (1 + cgroup.cores)
    cgroup.updated_s = now_s
    cgroup.backlog_s -= cgroup.background_cores * elapsed_s
    if cgroup.threads:
        cgroup.virtual_s += cgroup.cores * elapsed_s / cgroup.threads
        cgroup.quota_s -= cgroup.cores * elapsed_s
    first = cgroup.computing.first
    while first is not None and first.at_s <= cgroup.virtual_s + rounding_s:
        _remove_thread(world, cgroup, first.call, now_s)
        first.call.cpu_s = 0.0
        cgroup.backlog_s += first.call.step.background_s[first.call.replica.number]
        first = cgroup.computing.first
    if now_s >= cgroup.period_end_s:
        _start_period(cgroup, now_s)
    if cgroup.quota_s <= rounding_s:
        cgroup.quota_s = 0.0


def _remove_thread(world: World, cgroup: LoopCgroup, call: LoopCall, now_s: float) -> None:
    cancel(cgroup.computing, call.event)
    cgroup.threads -= 1
    call.is_computing, call.cpu_s = False, call.event.at_s - cgroup.virtual_s
    reschedule_event(world.agenda, call.event, now_s + call.waiting_s)


def _start_period(cgroup: LoopCgroup, now_s: float) -> None:
    """Refill the quota for the period that contains *now_s*, less what the work outside calls takes of it."""
    idle_periods = math.floor((now_s - cgroup.period_end_s) / PERIOD_S)
    start_s = cgroup.period_end_s + idle_periods * PERIOD_S
    cgroup.period_end_s = start_s + PERIOD_S
    cgroup.base = cgroup.bases[count_up_to(cgroup.node.times_s, now_s) - 1]
    if cgroup.backlog_s > 0:
        cgroup.backlog_s *= math.pow(1 - PERIOD_S / cgroup.smoothing_s, idle_periods)
        cgroup.background = min(cgroup.backlog_s / cgroup.smoothing_s, cgroup.limit - cgroup.base)
        cgroup.backlog_s -= cgroup.background * (now_s - start_s)
    cgroup.quota_s = PERIOD_S * (cgroup.limit - cgroup.base - cgroup.background)


def _share_cores(world: World, changed: LoopCgroup, now_s: float) -> None:
    """Divide the cores of a node after one cgroup has *changed*. While they suffice, no other cgroup is affected."""
    node = changed.node
    epoch = count_up_to(node.times_s, now_s) - 1
    _update_demand(changed)
    if epoch == node.epoch and node.level == math.inf and node.demand <= node.idle[epoch] + ROUNDING:
        _grant(world, changed, now_s)
        return
    for number in range(len(node.cgroups)):
        _advance(world, node.cgroups[number], now_s)
        _update_demand(node.cgroups[number])
    node.epoch = epoch
    node.level = _fair_level(node)
    for number in range(len(node.cgroups)):
        _grant(world, node.cgroups[number], now_s)


def _update_demand(cgroup: LoopCgroup) -> None:
    demand = cgroup.base + cgroup.background + (cgroup.threads if cgroup.quota_s > 0 else 0)
    demand = min(demand, cgroup.max_cores)
    cgroup.node.demand += demand - cgroup.demand
    cgroup.demand = demand


def _fair_level(node: LoopNode) -> float:
    """Return the most cores per unit of weight that a cgroup gets, as in ``fair_shares``, or inf if all get enough."""
    level, count = 0.0, len(node.cgroups)
    while True:
        left, unsatisfied_weight = node.capacity, 0.0
        for number in range(count + len(node.weights)):
            if number < count:
                demand, weight = node.cgroups[number].demand, node.cgroups[number].weight
            else:
                demand, weight = node.demands[node.epoch, number - count], node.weights[number - count]
            if demand <= level * weight:
                left -= demand
            else:
                unsatisfied_weight += weight
        if unsatisfied_weight == 0:
            return math.inf
        if left / unsatisfied_weight <= level:
            return level
        level = left / unsatisfied_weight


def _grant(world: World, cgroup: LoopCgroup, now_s: float) -> None:
    """Give *cgroup* its share of the node, and schedule its next event at that speed."""
    share = min(cgroup.node.level * cgroup.weight, cgroup.max_cores)
    share -= min(cgroup.base, MAX_BASE_SHARE * share)
    cgroup.background_cores = min(cgroup.background, share)
    cgroup.cores = min(float(cgroup.threads), share - cgroup.background_cores) if cgroup.quota_s > 0 else 0.0
    first, next_s = cgroup.computing.first, cgroup.period_end_s
    if first is None:
        cancel(world.agenda, cgroup.event)
        return
    if cgroup.cores > 0:
        needed_s = (first.at_s - cgroup.virtual_s) * cgroup.threads
        next_s = min(next_s, now_s + min(needed_s, cgroup.quota_s) / cgroup.cores)
    reschedule_event(world.agenda, cgroup.event, max(next_s, now_s))

"""Advise on what stands in the way of a plan of ``size``, and on what must come before it. None of this is tried."""

import math
from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.capacity.capacity_fixes import (
    Concern,
    advise_on_caps,
    advise_on_exceeded_quotas,
    advise_on_pinned_outages,
    advise_on_stuck_pods,
)
from gxsim.analysis.capacity.pool_limits import CLUSTER_RESOURCES
from gxsim.analysis.capacity.requests.request_holds import HoldReason
from gxsim.analysis.capacity.sizing.result import REMOVED, NoFittingNodes, Sizing
from gxsim.analysis.capacity.sizing.verification import CheckDoubt, list_new_overloads
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.placement.blocker_labels import list_blockers, resource_label
from gxsim.analysis.placement.cost import ADDED
from gxsim.analysis.placement.cost import REMOVED as REMOVED_COST
from gxsim.analysis.placement.price_basis import describe_spot_fix
from gxsim.analysis.placement.refusal_fixes import advise_on_rejections
from gxsim.analysis.placement.reserves import ReserveLevel
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.propose import propose_for_unrelieved_overload
from gxsim.analysis.runs.preemption import SHORTAGES
from gxsim.analysis.targets.judge import Status
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.kube.state import CPU, pod_workload_kind
from gxsim.loader.node_pools.membership import find_pools
from gxsim.loader.nodes.node_shape import LABEL
from gxsim.model.k8s.fit_error import NODE_AFFINITY_CONSTRAINTS, Constraint
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.node_pool import CLUSTER_LIMIT_FLAGS, FLAG_UNITS
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.reasons.pools import format_limit
from gxsim.util.sentences import Command, Option, Sentence, gxsim_command
from gxsim.util.units import counted, listed
lazy from gxsim.analysis.advice.pending_fixes import propose_for_bound_pod

MAX_LIMITS, MAX_NAMES = 3, 3
SHAPE = Option("--shape")


def _to_do(subject: str, text: str, *commands: Command) -> Fix:
    return Fix(Label.TO_DO, text, (subject,), commands=commands)


def _from_proposal(subject: str, proposal: Proposal) -> Fix:
    return _to_do(subject, Sentence(proposal.__str__(), "."))


def advise_on_obstacles(result: Sizing) -> Iterator[Fix]:
    """Yield advice on the problems that no number of the offered nodes solves."""
    rejections = list(advise_on_rejections(result.beginning.refused.records(), result.required_quotas))
    for_growth = {fix.text: fix for fix in advise_on_exceeded_quotas(result.added)}
    for fix in rejections:  # One raise may serve today's pods and those of growth.
        shared = for_growth.pop(fix.text).subjects if fix.text in for_growth else ()
        yield Fix(fix.label, fix.text, (*fix.subjects, *shared))
    yield from for_growth.values()
    yield from advise_on_caps(result.replica_caps)
    if result.unattached:
        text = "Run pods that share a ReadWriteOnce volume on one node, or give each its own PVC."
        yield _to_do(SizeConcern.UNATTACHED, text)
    if result.control_plane_workloads:
        text = "Add a control-plane node, or accept that these pods are missing until a failed one returns."
        yield _to_do(SizeConcern.CONTROL_PLANE, text)
    if result.has_unusable_spare:
        text = "Make their pods pass admission. The command below gives each cause with its fix."
        yield _to_do(SizeConcern.NOT_REPLACED, text, gxsim_command("check"))
    if result.depends_on_order and not result.lacks_n_minus_1:
        yield _to_do(SizeConcern.ORDER, "Give these pods a higher PriorityClass, so that they are scheduled first.")
    yield from advise_on_stuck_pods(result.unplaceable)
    yield from advise_on_pinned_outages(result.pinned_outages if result.arguments.has_survive else None)
    yield from _advise_on_usage(result)
    yield from _advise_on_verification(result)
    yield from _advise_on_reserves(result)
    if result.no_fit:
        yield from _advise_on_no_fit(result, result.no_fit)


def _advise_on_usage(result: Sizing) -> Iterator[Fix]:
    decisions = result.load_changes.decisions if result.load_changes else []
    decision = propose_for_unrelieved_overload(decisions[0].cause) if decisions else None
    proposal = decision or (result.overload.proposal if result.overload else None)
    if proposal and not result.is_overloaded_for_lack_of_nodes:
        yield _from_proposal(SizeConcern.OVERLOAD, proposal)
    if overuse := result.overuse:
        text = f"Raise the {resource_label(overuse.resource)} requests to what the pods use, and size again."
        commands = [] if result.usage else [gxsim_command("size", Option("--usage"), *result.arguments.options)]
        yield _to_do(SizeConcern.OVERUSE, text, *commands)
    reasons = [row.reason for row in result.request_decisions.records()] if result.request_decisions else []
    if result.lacks_usage or HoldReason.SHORT_USAGE in reasons:
        text = Sentence("At least a day of usage, for example from ", Option("--prometheus", "URL"), ".")
        yield Fix(Label.NEEDS, text, (SizeConcern.USAGE,))
    if result.requests:
        action = f"Set the new requests of {counted(len(result.requests), 'workload')}. To get them as patches, add "
        text = Sentence(action, Option("--out", "FOLDER"), ".")
        yield _to_do(SizeConcern.REQUESTS, text)


def _advise_on_verification(result: Sizing) -> Iterator[Fix]:
    if (verification := result.verification) is None:
        return
    overloads = [] if result.is_enough else list_new_overloads(verification)
    if names := list(dict.fromkeys(overload.impact.name for overload in overloads)):
        text = f"Raise the CPU requests of {listed(names, MAX_NAMES)} to what the pods use, and size again."
        yield _to_do(SizeConcern.VERIFICATION, text)
    elif verification.added:
        yield _to_do(SizeConcern.VERIFICATION, "Remove that cause before you follow this plan, or choose other nodes.")
    elif verification.names_with(Status.VIOLATED):
        text = "Meet the target first; other nodes do not help. The command below tries fixes."
        yield _to_do(SizeConcern.VERIFICATION, text, gxsim_command("survive"))
    if any(check.doubt is CheckDoubt.UNFOLLOWED_HPAS for check in verification.checks):
        text = Sentence("Add ", Option("--max-replicas"), " to keep capacity for every pod that HPAs can add.")
        yield _to_do(SizeConcern.VERIFICATION, text)


def _advise_on_reserves(result: Sizing) -> Iterator[Fix]:
    for level in result.reserve_check.missed[:1]:
        yield _to_do(Concern.RESERVE, _describe_reserve_fix(level))
    if result.reserve_check.unknown:
        yield Fix(Label.NEEDS, f"A zone ({ZONE}) for every node and shape.", (Concern.RESERVE,))
    if result.unmatched_reserves and result.state is not None:
        pools = listed([pool.name for pool in find_pools(result.state)], 5)
        yield _to_do(Concern.RESERVE, f"Use * or one of the pools: {pools}.")


def _describe_reserve_fix(level: ReserveLevel) -> str:
    """Say what lowers the missed *level*. If its worst failure leaves no node, only a further node does."""
    resource, failure = "CPU" if level.resource == CPU else "memory", level.worst.failure
    pool = f" for pool {level.pool_name}" if level.pool else ""
    where = f" outside {failure.key.label}" if failure and level.reserve.failure == Disruption.ZONE else ""
    if level.pool and level.pool.is_control_plane:
        if math.isinf(level.percent):
            return f"Add control-plane nodes{where}; no node is left otherwise."
        return f"Give the control-plane nodes more {resource}, or lower the {resource} requests of their pods."
    if math.isinf(level.percent):
        return Sentence(f"Offer another node{pool}{where} with ", SHAPE, "; no node is left otherwise.")
    return Sentence(f"Offer more {resource}{pool}{where} with ", SHAPE, f", or lower the {resource} requests.")


def _advise_on_no_fit(result: Sizing, no_fit: NoFittingNodes) -> Iterator[Fix]:
    """Yield the limit, setting or shape without which no nodes fit all pods."""
    for text in _describe_limits(result, "Raise", "limit"):
        yield _to_do(SizeConcern.NO_FIT, text)
    if result.limit and result.limit.setting:
        yield _from_proposal(SizeConcern.NO_FIT, result.limit.setting)
    if (shortage := result.shortage) is None:
        return
    selector = shortage.state.template_of(shortage.pods[0]).node_selector
    if not (selector and shortage.constraints & NODE_AFFINITY_CONSTRAINTS):
        proposal = propose_for_bound_pod(shortage, result.case.model) if result.case else None
        if proposal:
            yield _from_proposal(SizeConcern.NO_FIT, proposal)
        else:
            yield _to_do(SizeConcern.NO_FIT, _describe_shape_fix(no_fit, shortage, has_packing=len(result.packing) > 0))
    elif HOSTNAME in selector:
        text = f"Remove the nodeSelector that pins {shortage.workload} to {selector[HOSTNAME]}."
        yield _to_do(SizeConcern.NO_FIT, text)
    else:
        labels = ",".join(f"{LABEL}{key}={value}" for key, value in selector.items())
        yield _to_do(SizeConcern.NO_FIT, Sentence(f"Add {labels} to a ", SHAPE, "."))


def _describe_shape_fix(no_fit: NoFittingNodes, shortage: PendingPods, *, has_packing: bool) -> str:
    """Return the advice for when no mix of the offered node shapes fits the Pending pods in *shortage*."""
    if no_fit.lacks_shapes:
        return Sentence("Choose the workers to add, such as with ", Option("--shape", "m6i.xlarge"), ".")
    if has_packing:
        return Sentence("Repack the pods with ", gxsim_command("optimise"), ", or add other shapes with ", SHAPE, ".")
    if no_fit.is_at_max:
        return Sentence("Raise max= in a ", SHAPE, ", or add another shape.")
    error = shortage.reason.fit_error if shortage.reason else None
    counts = error.blocking if error else ()
    if lacking := [count for count in counts if count[0].constraint in SHORTAGES]:
        is_too_large = Constraint.RESOURCE in shortage.constraints
        ending = f", or lower the requests of {shortage.workload}." if is_too_large else "."
        return Sentence(
            f"Offer a node with more {listed(list_blockers(lacking, all_nodes=False))} with ", SHAPE, ending
        )
    rules = listed(list_blockers(counts, all_nodes=False)) or "its constraints"
    return Sentence(f"Change {shortage.workload}, or offer a ", SHAPE, f" that suits it (blocked by {rules}).")


def _describe_limits(result: Sizing, verb: str, bound: str) -> Iterator[str]:
    """Yield a sentence with *verb* for the *bound* of the cluster and of each pool that the plan breaks."""
    limits = result.pool_limits.records() if result.pool_limits else []
    of_cluster = {limit.resource: limit for limit in limits if limit.resource in CLUSTER_RESOURCES}
    for name, limit in of_cluster.items():
        resource = CLUSTER_RESOURCES[name]
        old, needed = (amount / FLAG_UNITS[resource] for amount in (limit.limit, limit.needed))
        new = math.floor(needed) if result.is_enough else math.ceil(needed)
        yield f"{verb} the {bound} in {CLUSTER_LIMIT_FLAGS[resource]} of cluster-autoscaler from {old:.0f} to {new}."
    for limit in [limit for limit in limits if limit.resource not in CLUSTER_RESOURCES][:MAX_LIMITS]:
        before, after = (format_limit(limit.resource, amount) for amount in (limit.limit, limit.needed))
        yield f"{verb} the {bound} of node pool {limit.pool} from {before} to {after}."


def list_first_steps(result: Sizing) -> Iterator[Fix]:
    """Yield what to do before nodes are added or replaced."""
    if result.local_volumes:
        text = f"Copy the data of PV {listed(result.local_volumes, MAX_NAMES)} before the old nodes go."
        yield _to_do(SizeConcern.LOCAL_VOLUMES, text)
    if result.drain_blockers:
        command = gxsim_command("drain", f"pool/{result.replaced_pool}", Option("--all"))
        yield _to_do(SizeConcern.BLOCKED_DRAIN, "Unblock the drain first. The command below gives the fix.", command)
    shortage = result.shortage
    if shortage and not shortage.lost and pod_workload_kind(shortage.state, shortage.pods[0]) == "DaemonSet":
        text = f"Raise the priority of DaemonSet {shortage.workload}; other pods take its capacity."
        yield Fix(Label.TO_DO, text, (SizeConcern.NO_FIT, SizeConcern.ADDITION))


def list_steps_before_removal(result: Sizing) -> Iterator[Fix]:
    """Yield what to do before the spare nodes are removed by hand."""
    for text in _describe_limits(result, "First lower", "minimum"):
        yield _to_do(SizeConcern.REMOVAL, text)
    if result.removal and (jobs := result.removal.interrupted_jobs):
        yield _to_do(SizeConcern.REMOVAL, f"First wait for the running Jobs on these nodes: {listed(jobs, MAX_NAMES)}.")


def advise_on_prices(result: Sizing) -> Iterator[Fix]:
    """Yield the prices without which the choice of nodes, or their saving, is in doubt."""
    if len(result.currencies) > 1:
        text = Sentence("The price of every ", SHAPE, " in one currency, such as price=0.38USD.")
        yield Fix(Label.NEEDS, text, (SizeConcern.CURRENCIES,))
    costs = result.cost.records() if result.cost else ()
    if any(entry.spot_on_demand for entry in costs if entry.which in (ADDED, REMOVED_COST)):
        subject = SizeConcern.REMOVAL if result.records_of(REMOVED) else SizeConcern.ADDITION
        need = "Your Spot prices, because these nodes are counted at on-demand prices. "
        yield Fix(Label.NEEDS, need + describe_spot_fix(result.prices), (subject,))

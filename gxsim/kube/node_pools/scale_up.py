"""Plan the nodes that the cluster's autoscalers add for Pending pods, and say why each pool refuses the others."""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from gxsim.kube.node_pools import cluster_autoscaler, karpenter
from gxsim.kube.node_pools.trial import PodFit, Trial, required_node_labels
from gxsim.kube.scheduler import DEFAULT_PROFILE, SchedulerProfile
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState
from gxsim.kube.state.node_pools import NO_NODE, Launch, PoolActivity
from gxsim.kube.state.selection import pods_of_templates
from gxsim.model.k8s.fit_error import CAPACITY_CONSTRAINTS, NODE_AFFINITY_CONSTRAINTS, Constraint, Violation
from gxsim.model.k8s.node import ARCH, Node
from gxsim.model.k8s.node_pool import (
    NodeAutoscaler,
    NodePool,
    Offering,
    PoolRefusal,
    RefusalCause,
    Scaler,
    is_instance_label,
)
from gxsim.model.k8s.pod import is_tolerated

# Both autoscalers give up on a node after 15 minutes: --max-node-provision-time, and registrationTimeout in karpenter
# pkg/controllers/nodeclaim/lifecycle/liveness.go.
PROVISION_TIMEOUT_S = 900.0


@dataclass(frozen=True, slots=True, kw_only=True)
class PlannedNode:
    """A node that *pool* would launch for the pod rows ``pods``.

    ``delay_s`` is the wait for its turn, because cluster-autoscaler grows one group per scan, and Karpenter plans in
    rounds near a limit. ``options`` are all offerings that would hold the pods.
    """

    pool: NodePool
    offering: Offering
    node: Node
    pods: tuple[int, ...]
    delay_s: float = 0.0
    options: tuple[Offering, ...] = field(default=(), repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class ScaleUpPlan:
    """The new ``nodes``, and every pool's refusal for each pod row that stays Pending.

    A pod that is in neither fits on a node that is starting, or on one of the existing ``hosts``.
    """

    nodes: tuple[PlannedNode, ...] = ()
    refusals: Mapping[int, tuple[PoolRefusal, ...]] = field(default_factory=dict)
    hosts: frozenset[int] = field(default=frozenset(), compare=False)

    @property
    def is_uncertain(self) -> bool:
        """True if a pool might take a refused pod, because its limit, node shape or zone is unknown."""
        return any(refusal.cause.is_unknown for refusals in self.refusals.values() for refusal in refusals)


@dataclass(slots=True)
class AutoscalerTemplates:
    """State record of the template ``rows`` of an autoscaler's pods, among the first ``seen`` of its namespace."""

    rows: tuple[int, ...] = ()
    seen: int = 0


def plan_scale_up(
    state: ClusterState,
    pods: Iterable[int] | None = None,
    profile: SchedulerProfile = DEFAULT_PROFILE,
    *,
    pools: Sequence[NodePool] | None = None,
    leaving: Collection[int] = (),
    max_nodes: float = math.inf,
    explains: bool = True,
) -> ScaleUpPlan:
    """Plan nodes for *pods*, without changing *state*.

    Parameters
    ----------
    pods
        Pod rows, by default those that ``can_trigger_scale_up``. A bound pod stands for its replacement.
    pools
        The pools to consider, by default all of the cluster.
    leaving
        The rows of nodes that are being removed. They take no pods and do not count towards limits.
    max_nodes
        Karpenter's plan ends with the first node beyond this number, and omits the pods that it has not tried.
    explains
        False lists the refused pods without each pool's reason, which costs more than the plan itself.
    """
    pools = state.cluster.node_pools if pools is None else pools
    pods = [pod for pod in state.pending_pods() if can_trigger_scale_up(state, pod)] if pods is None else list(pods)
    if not pools:
        return ScaleUpPlan(refusals=dict.fromkeys(pods, ()))
    starting = state.records.read(PoolActivity).starting
    awaited_rows = {pod: row for row, launch in enumerate(starting, len(state.nodes)) for pod in launch.pods}
    if all(pod in awaited_rows for pod in pods):
        return ScaleUpPlan()
    trial = Trial(state, pools, pods, profile, leaving)
    originals = {trial.unbind(pod): pod for pod in pods}
    for pod in [pod for pod in originals if originals[pod] in awaited_rows]:
        trial.framework.bind(pod, awaited_rows[originals.pop(pod)])
    blockers = {pool.name: _find_blocker(state, pool) for pool in pools}
    stuck = [pod for pod in originals if _was_left_pending(state, originals[pod])]
    left = [pod for pod in originals if pod not in set(stuck)] if stuck else [*originals]
    open_pools = [pool for pool in pools if not blockers[pool.name] and pool.offerings]
    if provisioners := [pool for pool in open_pools if pool.scaler is Scaler.KARPENTER]:
        left = karpenter.provision(trial, provisioners, left, max_nodes)
    groups = [pool for pool in open_pools if pool.scaler is Scaler.CLUSTER_AUTOSCALER]
    if groups and (autoscaler := groups[0].autoscaler):
        expendable = {pod for pod in left if _is_expendable(trial, pod, autoscaler)}
        left = [pod for pod in left if pod not in expendable]
        trial, left = cluster_autoscaler.scale_up(trial, groups, left, autoscaler.flags)
        left += expendable
    refused = [pod for pod in left if not trial.bind_to_host(trial.check(pod))]
    asked = pools if explains else ()
    refusals = _explain_refusals(trial, asked, blockers, refused)
    refusals |= _explain_refusals(trial, asked, blockers, stuck, are_stuck=True)
    number = state.records.read(PoolActivity).launch_count
    nodes = (
        PlannedNode(
            pool=node.pool,
            offering=trial.offering_of(node),
            node=trial.offering_of(node).build_node(name_new_node(state, node.pool, number + position)),
            pods=tuple(originals[pod] for pod in node.pods),
            delay_s=node.delay_s,
            options=tuple(trial.offerings[probe] for probe in node.probes.tolist()),
        )
        for position, node in enumerate(trial.new_nodes, 1)
    )
    hosts = frozenset(row for row in trial.state.pod_node[[*originals]].tolist() if 0 <= row < len(state.nodes))
    return ScaleUpPlan(
        nodes=tuple(nodes), refusals={originals[pod]: refusals[pod] for pod in sorted(refusals)}, hosts=hosts
    )


def can_trigger_scale_up(state: ClusterState, pod: int) -> bool:
    """Return False for the pods that autoscalers ignore: DaemonSet, static and gated pods.

    Source: IsProvisionable in karpenter pkg/utils/pod/scheduling.go.
    """
    owner = int(state.pod_owner[pod])
    is_daemon = owner != NO_OWNER and state.owners[owner].kind == "DaemonSet"
    return not (is_daemon or state.details.pod_static[pod] or state.template_of(pod).scheduling_gates)


def is_running(state: ClusterState, autoscaler: NodeAutoscaler) -> bool:
    """Return True if *autoscaler* has a working pod, or runs outside the cluster."""
    if not autoscaler.workload:
        return True
    templates = state.templates
    rows = state.templates_in(autoscaler.workload.partition("/")[0])
    known = state.records.get_or_create(AutoscalerTemplates, name=autoscaler.workload)
    known.rows += tuple(row for row in rows[known.seen :] if autoscaler.pod_selector.matches(templates[row].labels))
    known.seen = len(rows)
    return bool(state.are_serving(pods_of_templates(state, known.rows).nonzero()[0]).any())


def name_new_node(state: ClusterState, pool: NodePool, number: int) -> str:
    """Return the name of the cluster's new node *number*, such as ``default-new-1``."""
    name = f"{pool.family}-new-{number}"
    while name in state.node_index:  # from an earlier rollout
        name += "b"
    return name


def record_launch(
    state: ClusterState,
    pool: NodePool,
    offering: Offering,
    requested_s: float,
    *,
    pods: tuple[int, ...] = (),
    replaces: int = NO_NODE,
) -> None:
    """Record that *pool* starts a node for *pods*, or in place of the node that it *replaces*."""
    activity = state.records.get_or_create(PoolActivity)
    activity.launch_count += 1
    node = offering.build_node(name_new_node(state, pool, activity.launch_count))
    activity.starting.append(Launch(pool.name, node, offering, requested_s, requested_s + pool.start_s, pods, replaces))


def _find_blocker(state: ClusterState, pool: NodePool) -> RefusalCause | None:
    """Return what keeps *pool* from growing for any pod, or None."""
    if pool.autoscaler is None:
        return RefusalCause.FIXED_SIZE
    if not is_running(state, pool.autoscaler):
        return RefusalCause.AUTOSCALER_DOWN
    is_group = pool.scaler is Scaler.CLUSTER_AUTOSCALER
    if is_group and cluster_autoscaler.has_too_many_unready(state, pool, pool.autoscaler.flags):
        return RefusalCause.TOO_MANY_UNREADY
    if not pool.is_ready:
        return RefusalCause.POOL_NOT_READY
    if pool.is_backing_off:
        return RefusalCause.FAILING
    return RefusalCause.UNKNOWN_LIMIT if pool.limits is None else None


def _is_expendable(trial: Trial, pod: int, autoscaler: NodeAutoscaler) -> bool:
    is_below = trial.template_of(pod).priority < autoscaler.flags.expendable_pods_priority_cutoff
    return autoscaler.scaler is Scaler.CLUSTER_AUTOSCALER and is_below


def _was_left_pending(state: ClusterState, pod: int) -> bool:
    """Return True if the snapshot shows that the real autoscaler has long brought no node for *pod*.

    That says nothing once manifests change the pools.
    """
    cluster = state.cluster
    if pod >= len(cluster.pods) or state.pod_node[pod] != PENDING or "NodePool" in cluster.applied_kinds:
        return False
    since_unix_s = cluster.pods[pod].unschedulable_since_unix_s if cluster.pods[pod].unschedulable else None
    return since_unix_s is not None and (cluster.taken_unix_s or 0.0) - since_unix_s > PROVISION_TIMEOUT_S


# ---- refusals


def can_get_new_node(state: ClusterState, pod: int, profile: SchedulerProfile = DEFAULT_PROFILE) -> bool:
    """Return True if an autoscaler would certainly add a node for *pod*, or for its replacement, if it needed one."""
    return can_get_new_nodes(state, [pod], profile)


def can_get_new_nodes(state: ClusterState, pods: Sequence[int], profile: SchedulerProfile = DEFAULT_PROFILE) -> bool:
    """Return True if ``can_get_new_node`` holds for each of *pods* by itself."""
    pools = [pool for pool in state.cluster.node_pools if pool.autoscaler and not _find_blocker(state, pool)]
    if not pools:
        return False
    trial = Trial(state, pools, pods, profile)
    pending = [trial.unbind(pod) for pod in pods]
    trial.expose(trial.offerings)
    fits = map(trial.check, pending)
    return all(any(_judge_alone(trial, fit, pool, None) is None for pool in pools) for fit in fits)


def check_pools(state: ClusterState, pod: int, profile: SchedulerProfile = DEFAULT_PROFILE) -> list[PoolRefusal]:
    """Return the refusal of each pool that is not certain to add a node for *pod*, whether or not the pod needs one."""
    pools = state.cluster.node_pools
    trial = Trial(state, pools, [pod], profile)
    pod = trial.unbind(pod)
    refusals = (_judge_alone(trial, _probe(trial, [pod], pool)[0], pool, _find_blocker(state, pool)) for pool in pools)
    return list(filter(None, refusals))


def _judge_alone(trial: Trial, fit: PodFit, pool: NodePool, blocker: RefusalCause | None) -> PoolRefusal | None:
    """Judge a pod that no plan has placed. A group that spans zones must suit the pod in all of them."""
    if refusal := _judge(trial, fit, pool, blocker):
        return refusal
    zones = trial.in_live_zones(trial.probes[pool.name])
    if pool.scaler is Scaler.KARPENTER or fit.matches[zones].all():
        return None
    return PoolRefusal(pool.name, RefusalCause.UNKNOWN_ZONE)


def _explain_refusals(
    trial: Trial,
    pools: Sequence[NodePool],
    blockers: Mapping[str, RefusalCause | None],
    pods: Iterable[int],
    *,
    are_stuck: bool = False,
) -> dict[int, tuple[PoolRefusal, ...]]:
    """Return every pool's refusal of each of *pods*. If they *are_stuck*, the real autoscaler has not helped them."""

    def refuse(fit: PodFit, pool: NodePool) -> PoolRefusal:
        if refusal := _judge(trial, fit, pool, blockers[pool.name]):
            return refusal
        if are_stuck:
            return PoolRefusal(pool.name, RefusalCause.FAILING)
        if pool.scaler is Scaler.CLUSTER_AUTOSCALER and len(pool.offerings) > 1:
            return PoolRefusal(pool.name, RefusalCause.UNKNOWN_ZONE)
        # Only the zones of other pools can have ruled it out.
        return PoolRefusal(pool.name, RefusalCause.MISMATCH, (Violation(Constraint.TOPOLOGY_SPREAD),))

    templates = {pod: int(trial.state.pod_template[pod]) for pod in pods}
    samples = {template: pod for pod, template in templates.items()}
    by_template: dict[int, list[PoolRefusal]] = {template: [] for template in samples}
    for pool in pools if samples else ():
        for template, fit in zip(samples, _probe(trial, samples.values(), pool), strict=True):
            by_template[template].append(refuse(fit, pool))
    return {pod: tuple(by_template[template]) for pod, template in templates.items()}


def _probe(trial: Trial, pods: Iterable[int], pool: NodePool) -> list[PodFit]:
    """Run the scheduler's filters for each of *pods* while the probes of *pool* are exposed.

    Exposing nodes empties the scheduler's caches, so all pods are checked in one go.
    """
    probes = trial.probes[pool.name].tolist()
    trial.expose(probes)
    fits = [trial.check(pod) for pod in pods]
    trial.hide(probes)
    return fits


def _judge(trial: Trial, fit: PodFit, pool: NodePool, blocker: RefusalCause | None) -> PoolRefusal | None:
    """Return why *pool* has no node for a pod, or None. Its *fit* must cover the probes of *pool*.

    A mismatch comes first, as raising a limit would not help.
    """
    pod, probes = fit.pod, trial.probes[pool.name]
    suitable = trial.suitable(fit, pool)
    suitable = suitable[fit.coexists[suitable]]
    if not len(suitable):
        violations = trial.violations(fit, probes) if len(probes) else _violations_without_shape(trial, fit, pool)
        if not _may_suit_unknown_shape(trial, fit, pool, violations):
            return PoolRefusal(pool.name, RefusalCause.MISMATCH, violations)
        return PoolRefusal(pool.name, blocker or RefusalCause.UNKNOWN_SHAPE)
    if not len(live := trial.in_live_zones(suitable)):
        return PoolRefusal(pool.name, RefusalCause.ZONE_DOWN)
    if pool.autoscaler and _is_expendable(trial, pod, pool.autoscaler):
        return PoolRefusal(pool.name, RefusalCause.EXPENDABLE)
    if blocker or not pool.autoscaler:
        return PoolRefusal(pool.name, blocker or RefusalCause.FIXED_SIZE)
    offered = [trial.offerings[probe].node for probe in live.tolist()]
    allowed = [node for node in offered if not trial.usage[pool.name].exceeded_limit(node)]
    if not allowed:
        smallest = min(offered, key=lambda node: (node.allocatable.get("cpu", 0), node.allocatable.get("memory", 0)))
        return PoolRefusal(pool.name, RefusalCause.AT_LIMIT, pool_limits=trial.usage[pool.name].list_limits(smallest))
    exceeded = [trial.cluster_totals.exceeded_maximum(node, pool.cluster_maxima) for node in allowed]
    if all(exceeded):
        return PoolRefusal(pool.name, RefusalCause.AT_CLUSTER_LIMIT, limit=exceeded[0])
    return None


def _violations_without_shape(trial: Trial, fit: PodFit, pool: NodePool) -> tuple[Violation, ...]:
    """Return what rules the pod out for a pool without known offerings, judging by the pool's template alone."""
    if fit.diagnosis.pod is not None:
        return fit.diagnosis.pod.violations
    template = trial.template_of(fit.pod)
    for taint in pool.taints:
        if taint.effect != "PreferNoSchedule" and not is_tolerated(taint, template.tolerations):
            return (Violation(Constraint.TAINT, (taint.key, taint.value)),)
    labels = {**pool.labels, **pool.node_selector}
    conflicts = any(labels.get(key, value) != value for key, value in template.node_selector.items())
    return (Violation(Constraint.NODE_AFFINITY),) if conflicts else ()


def _may_suit_unknown_shape(trial: Trial, fit: PodFit, pool: NodePool, violations: Sequence[Violation]) -> bool:
    """Return True if an instance type that gxsim does not know could be free of the *violations*."""
    if not pool.offerings:
        return not violations
    if not pool.has_unknown_offerings or not violations:
        return False
    constraint = violations[0].constraint
    if constraint not in NODE_AFFINITY_CONSTRAINTS:
        return constraint in CAPACITY_CONSTRAINTS
    required = required_node_labels(trial.template_of(fit.pod))
    offered = [trial.offerings[probe].node.labels for probe in trial.probes[pool.name].tolist()]
    unmet = [requirement for requirement in required if not any(map(requirement.matches, offered))]
    return bool(unmet) and all(_is_open_to_types(pool, requirement.key, requirement.values) for requirement in unmet)


def _is_open_to_types(pool: NodePool, key: str, values: Sequence[str]) -> bool:
    """Return True if the instance type sets the label *key*, and the requirements of *pool* allow one of *values*."""
    rules = [requirement for requirement in pool.requirements if requirement.key == key]
    is_allowed = not values or any(all(rule.matches({key: value}) for rule in rules) for value in values)
    return (is_instance_label(key) or key == ARCH) and is_allowed

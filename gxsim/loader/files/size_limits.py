"""Reject inputs that are too large to simulate. ``GXSIM_LIMITS`` scales all of these limits.

They are far above real clusters: Kubernetes supports 5,000 nodes and 150,000 pods
(kubernetes.io/docs/setup/best-practices/cluster-large).
"""

from collections.abc import Iterator
from contextlib import suppress

from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.cron import starts_per_day
from gxsim.loader.files.documents import Document
from gxsim.model.base.input_limits import LIMIT_FACTOR, format_limit
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.spec.model import ConsensusGroup, Model
from gxsim.model.spec.scenario import Scenario
from gxsim.model.spec.users import Population
from gxsim.util.nested_fields import list_at
from gxsim.util.units import DAY_S

MAX_NODES, MAX_PODS = 100_000 * LIMIT_FACTOR, 1_000_000 * LIMIT_FACTOR
MAX_ROWS = 10_000_000 * LIMIT_FACTOR  # per CSV file: one per second for four months
MAX_STARTS = 100_000 * LIMIT_FACTOR  # per fault and run: more than one per second for a day
MAX_STEPS = 10_000 * LIMIT_FACTOR  # across all Workflows of a scenario
MAX_JOBS = 200_000 * LIMIT_FACTOR  # from CronJobs per run: one per minute for 20 weeks, at about 3 ms each
MAX_REQUESTS = 2_000_000_000 * LIMIT_FACTOR  # per run: 20,000 per second for a day
MAX_DAYS = 3_660 * LIMIT_FACTOR  # per run: ten years, over which one Pending pod costs 15 minutes
# Per forecast: 10,000 samples of 27 years, about 2 GB for the bundled cluster.
MAX_SAMPLED_DAYS = 100_000_000 * LIMIT_FACTOR
MAX_COMMANDS = 30_000_000 * LIMIT_FACTOR  # per trial of a ledger channel; all are in memory at once
# Per consensus group, about 30 s of elections. etcd advises at most 7 (etcd.io/docs, FAQ).
MAX_MEMBERS = 21 * LIMIT_FACTOR
# retries of a Pending pod: one per 5 minutes (DefaultPodMaxInUnschedulablePodsDuration in kube-scheduler)
TRIES_PER_DAY = 288


def check_size(cluster: Cluster, cause: str = "") -> None:
    """Raise ScenarioError if *cluster* has too many nodes, or has or requests too many pods.

    *cause* is appended to the pod count in the message, as in " after HPA scaling".
    """
    if len(cluster.nodes) > MAX_NODES:
        raise ScenarioError("the input", f"has {len(cluster.nodes):,} nodes; gxsim simulates {format_limit(MAX_NODES)}")
    pods = len(cluster.pods)
    for workload in cluster.workloads:
        if workload.kind == "DaemonSet":
            wanted = workload.template.node_selector.items()
            pods += sum(wanted <= node.labels.items() for node in cluster.nodes) if wanted else len(cluster.nodes)
        elif _is_top_level(workload):
            pods += workload.parallelism if workload.kind in ("Job", "CronJob") else workload.replicas
        if pods > MAX_PODS:
            problem = (
                f"{workload.kind} {workload.key} brings the total to {pods:,} pods{cause}; gxsim simulates "
                f"{format_limit(MAX_PODS)}"
            )
            raise ScenarioError(workload.source, problem)


def _is_top_level(workload: Workload) -> bool:
    """Return True unless another workload in the input already counts the pods of *workload*."""
    return workload.owner is None or workload.owner.is_custom_resource


def check_growth(cluster: Cluster, factor: int, field: str) -> None:
    """Raise ScenarioError at *field* if growing *cluster* by *factor* exceeds the node or pod limit."""
    replicas = sum(workload.replicas for workload in filter(_is_top_level, cluster.workloads))
    for count, noun, limit in ((len(cluster.nodes), "nodes", MAX_NODES), (replicas, "replicas", MAX_PODS)):
        if count * factor > limit:
            problem = f"{factor:,} times {count:,} {noun} is {count * factor:,}; gxsim simulates {format_limit(limit)}"
            raise ScenarioError(field, problem)


def check_members(model: Model, cluster: Cluster) -> None:
    """Raise ScenarioError if a consensus group of *model* has too many members in *cluster*."""
    for index, group in enumerate(model.consensus_groups):
        members = _count_members(group, cluster)
        if members > MAX_MEMBERS:
            problem = f"{group.name!r} has {members:,} members"
            raise ScenarioError(f"consensusGroups[{index}]", f"{problem}; gxsim simulates {format_limit(MAX_MEMBERS)}")


def _count_members(group: ConsensusGroup, cluster: Cluster) -> int:
    """Count the group's nodes, or its existing or desired pods, plus its external members."""
    if not group.namespace:
        return (len(group.nodes) or sum(group.selects_node(node.labels) for node in cluster.nodes)) + group.outside
    workloads = (w for w in cluster.workloads if _is_top_level(w) and group.selects_pod(w.namespace, w.template.labels))
    pods = sum(group.selects_pod(pod.template.namespace, pod.template.labels) for pod in cluster.pods)
    return group.outside + max(
        pods, sum(len(cluster.nodes) if w.kind == "DaemonSet" else w.replicas for w in workloads)
    )


def check_rows(file: str, rows: int) -> None:
    """Raise ScenarioError if the table in *file* has too many *rows*."""
    if rows > MAX_ROWS:
        raise ScenarioError(file, f"has {rows:,} lines; gxsim reads {format_limit(MAX_ROWS)}")


def check_schedules(scenario: Scenario) -> None:
    """Raise ScenarioError if *scenario* is too long or one of its faults repeats too often."""
    check_horizon(scenario.horizon_s, "horizon")
    for index, fault in enumerate(scenario.faults):
        period_s = fault.schedule_s or fault.mtbf_s
        starts = max(0.0, scenario.horizon_s - fault.at_s) / period_s if period_s else 0.0
        if starts > MAX_STARTS:
            field = "schedule" if fault.schedule_s else "mtbf"
            problem = f"occurs {starts:,.0f} times within the horizon; gxsim simulates {format_limit(MAX_STARTS)}"
            raise ScenarioError(f"faults[{index}].{field}", problem)


def check_steps(scenario: Document) -> None:
    """Raise ScenarioError if the Workflows have too many steps. Call this before decoding, which expands aliases."""
    steps, counted = 0, dict[int, int]()

    def count_steps(fault: object) -> int:
        if id(fault) not in counted:  # aliases can repeat one object many times
            counted[id(fault)] = sum(1 + count_steps(step) for step in list_at(fault, "steps"))
        return counted[id(fault)]

    for index, fault in enumerate(list_at(scenario.value, "spec", "faults")):
        with suppress(RecursionError):  # the decoder rejects it
            steps += count_steps(fault)
        if steps > MAX_STEPS:
            problem = f"brings the total to {steps:,} Workflow steps; gxsim simulates {format_limit(MAX_STEPS)}"
            raise scenario.error(("spec", "faults", index, "steps"), problem)


def check_horizon(horizon_s: float, where: str | Argument) -> None:
    """Raise ScenarioError at *where* if *horizon_s* exceeds the maximum length of a run."""
    days = horizon_s / DAY_S
    if days > MAX_DAYS:
        problem = f"each Pending pod would be retried {days * TRIES_PER_DAY:,.0f} times in {days:,.0f} days"
        raise ScenarioError(where, f"{problem}; the number of days can be {format_limit(MAX_DAYS)}")


def check_forecast(days: int, draws: int) -> None:
    """Raise ScenarioError if a forecast of *days* days with *draws* random samples is too large."""
    drawn = max(days, 365) * draws  # the cost of a failure is sampled as often for a short horizon
    if drawn > MAX_SAMPLED_DAYS:
        problem = f"{draws:,} samples of {max(days, 365):,} days make {drawn:,} days per disk"
        remedy = f"; gxsim computes {format_limit(MAX_SAMPLED_DAYS)}, or use fewer with "
        raise ScenarioError(Argument("horizon_days"), problem, remedy, Argument("paths"))


def check_commands(rate: float, duration_s: float) -> None:
    """Raise ScenarioError if a ledger trial at *rate* per second for *duration_s* has too many commands."""
    if not rate * duration_s <= MAX_COMMANDS:
        problem = f"a trial of {duration_s:g} s has {rate * duration_s:,.0f} commands"
        raise ScenarioError(Argument("rates"), f"{problem}; gxsim simulates {format_limit(MAX_COMMANDS)}")


def check_jobs(cluster: Cluster, horizon_s: float) -> None:
    """Raise ScenarioError if the CronJobs of *cluster* create too many Jobs within *horizon_s*."""
    jobs = 0.0
    for workload in cluster.workloads:
        if workload.cron is not None and not workload.cron.suspend:
            jobs += horizon_s / DAY_S * starts_per_day(workload.cron.schedule)
        if jobs > MAX_JOBS:
            problem = f"CronJob {workload.key} brings the total to about {jobs:,.0f} Jobs"
            raise ScenarioError(workload.source, f"{problem}; gxsim simulates {format_limit(MAX_JOBS)}")


def check_requests(model: Model, horizon_s: float) -> None:
    """Raise ScenarioError if *model* sends too many requests, or repeats a change too often, within *horizon_s*.

    The changes are those under ``stations`` in the Model.
    """
    for index, station in enumerate(model.stations):
        for number, change in enumerate(station.changes):
            starts = max(0.0, horizon_s - change.at_s) / change.every_s if change.every_s else 0.0
            if starts > MAX_STARTS:
                problem = f"occurs {starts:,.0f} times within the horizon; gxsim simulates {format_limit(MAX_STARTS)}"
                raise ScenarioError(f"stations[{index}].changes[{number}].every", problem)
    rates = [
        (f"populations[{index}].{field}", rate)
        for index, population in enumerate(model.populations)
        for field, rate in _peak_rates(population)
    ]
    rates += [(f"ledgers[{index}].rate", ledger.rate or 0.0) for index, ledger in enumerate(model.ledgers)]
    for field, rate in rates:
        if rate * horizon_s > MAX_REQUESTS:
            sent = f"{rate * horizon_s:,.0f} requests within the horizon"
            raise ScenarioError(field, f"sends up to {sent}; gxsim simulates {format_limit(MAX_REQUESTS)}")


def _peak_rates(population: Population) -> Iterator[tuple[str, float]]:
    """Yield each field that raises the rate of *population*, with the peak requests per second that it causes."""
    if population.trace is not None:
        yield "trace", max(population.trace.rates, default=0.0)
        return
    daily_peak = max((change.factor for change in population.profile), default=1.0)
    yield "rate", population.rate * min(1.0, daily_peak)
    for index, change in enumerate(population.profile):
        yield f"profile[{index}].factor", population.rate * change.factor
    for index, burst in enumerate(population.bursts):
        yield f"bursts[{index}].factor", population.rate * daily_peak * burst.factor

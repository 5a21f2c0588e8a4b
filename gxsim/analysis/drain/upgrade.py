"""An upgrade or reboot of every node in turn, on one clock: how long it takes, what blocks it, what is away."""

import math
from collections import ChainMap, Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from gxsim.analysis.core.arguments import seconds
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.edit import Patch
from gxsim.analysis.core.entry_nodes import notes_on_entries
from gxsim.analysis.core.external_controllers import workloads_on_nodes
from gxsim.analysis.core.input_summary import Beginning, OneRun, beginning
from gxsim.analysis.core.missing_kinds import with_missing_kinds
from gxsim.analysis.core.result import Answer
from gxsim.analysis.core.runner import Future, Loss, Start, simulation
from gxsim.analysis.core.seeds import check_runs, further_runs
from gxsim.analysis.core.tables import RunTables
from gxsim.analysis.core.verdict import Verdict, derive_verdict
from gxsim.analysis.drain.affected_pods import AffectedPods, find_affected_pods
from gxsim.analysis.drain.blockers import (
    BEGIN_S,
    OBSTACLES,
    UNTIL_NODE_IS_BACK,
    Obstacle,
    failed_jobs,
    lost_voters,
    lost_webhooks,
    not_by_uncordon,
    obstacle_of,
    out_of_memory,
    preempted,
    still_stopping,
)
from gxsim.analysis.drain.evictions import EVICTIONS, LONGER, evicted_pods, evictions, fates_since
from gxsim.analysis.drain.jobs import lost_jobs, with_longer_jobs
from gxsim.analysis.drain.outages import (
    QUORUMS,
    SERVICES_AWAY,
    drain_verdict,
    find_drain_outages,
    is_ever_away,
    quorums,
    services_away,
    unguarded,
)
from gxsim.analysis.drain.ranges import as_range, figures_of, ranges_of, wider
from gxsim.analysis.drain.runs import wider_fields
from gxsim.analysis.drain.times import extremes
from gxsim.analysis.drain.upgrade_nodes import Order, order_of
from gxsim.analysis.remediation.advice_tables import AdviceTables
from gxsim.analysis.remediation.apply import apply_fixes
from gxsim.analysis.remediation.drain_remedies import budget_remedy
from gxsim.analysis.remediation.fixes import parse_fixes
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.disruption.eviction import Drain
from gxsim.kube.scheduler import Profile
from gxsim.kube.state import ClusterState, Event
from gxsim.loader.case import Case
from gxsim.loader.files.size_limits import check_jobs
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.fit_error import FitError
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.pods import key_of_pod
from gxsim.simulation.results.ranges import Figure
from gxsim.simulation.upgrade import REBOOTED, REPLACED, TIMEOUT_S, Turn, Upgrade, blocked_s
from gxsim.util.rng import Streams
from gxsim.util.units import human_duration

AWAY_S = 300.0  # an assumption, which the answer names: to install packages and reboot, or to start a machine
AFTERWARDS_S = 1800.0  # for which the clock goes on after the last node; what is away by then lasts
SOON_S = 10.0  # for which a pod may be Pending without a word: the longest back-off of the scheduler
NOT_READY = "not Ready"
LOST_VOLUME = Reason(ReasonCode.VOLUME_LOST_WITH_NODE)
KEEP_VOLUME = "move the data first, or reboot in place without --surge"
UPGRADES = TableSchema(
    "upgrades",
    "Nodes in upgrade order; times count from the start and exclude waits for blocked drains",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("role", str, "server (a control-plane node) or worker", "Role"),
        Column("outcome", str, "rebooted, replaced, not back, no API server; not Ready: left out", "Outcome"),
        Column("blocked", bool, "Whether its drain times out; the blocking pods are then deleted"),
        Column("slowest_blocked", bool, "The same with any simulated pod timing or seed"),
        Column("stays_cordoned", bool, "Whether it was cordoned before, and is not uncordoned"),
        Column("evicted", int, "Pods that are evicted", "Evicted"),
        Column("starts_s", float, "When its upgrade starts; with a surge, when the new node starts", "Starts"),
        Column("drain_s", float, "Duration of its drain; empty: blocked", "Drain"),
        Column("ends_s", float, "When it is uncordoned or deleted; empty: it is not upgraded", "Done after"),
        Column("fastest_drain_s", float, "Minimum drain_s over all timings and seeds; empty: always blocked"),
        Column("slowest_drain_s", float, "Maximum drain_s; empty: it can be blocked"),
        Column("fastest_ends_s", float, "Minimum ends_s"),
        Column("slowest_ends_s", float, "Maximum ends_s"),
        Column("obstacles", int, "Its rows in the table obstacles", "Obstacles"),
    ),
    given_by=("gxsim drain --all",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradePlan(Answer):
    """``nodes``: one row per node in the order of the upgrade; ``obstacles`` and ``pods`` as in a ``DrainPlan``.

    ``services`` fail or may fail at some time; ``quorums`` has every known consensus group. ``assumed`` says which
    times of pods are not given: ``stop``, ``start``, ``stop and start``, or none; ``is_drawn`` that some are stated as
    ranges. ``jobs`` fail for good. Of several ``runs`` this is the first, with the ``ranges`` of all; ``done_runs`` of
    them end. What is named ``fastest_…`` and ``slowest_…`` takes in all runs, each also with the ends of those times.
    """

    nodes: Table
    services: Table
    quorums: Table
    obstacles: Table
    pods: Table
    surge: int
    away_s: float
    is_away_assumed: bool
    assumed: str
    beginning: Beginning
    jobs: Table
    is_drawn: bool
    seed: int
    verdict: Verdict = Verdict.OK
    runs: int = 1
    done_runs: int = 0
    ranges: Table | None = None
    fastest_duration_s: float | None = None
    slowest_duration_s: float | None = None
    unguarded: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # what the pods of each group lack
    remedy_patches: tuple[Patch, ...] = ()
    advice: Mapping[str, Table] = field(default_factory=dict)
    affected_pods: AffectedPods = field(default_factory=AffectedPods, repr=False)

    @property
    def tables(self) -> Mapping[str, Table]:
        """Every table by its name; ``advice`` and ``recovery_actions`` are worked out when they are read."""
        return ChainMap(self.advice, super(UpgradePlan, self).tables)  # type: ignore[arg-type]  # only read

    @property
    def done(self) -> bool:
        """Whether every node that is Ready is upgraded, and there is one."""
        columns = self.nodes.columns
        is_upgraded = {*columns["outcome"]} <= {REBOOTED, REPLACED, NOT_READY} and bool(self._ends("ends_s"))
        return is_upgraded and not any(columns["blocked"])

    @property
    def duration_s(self) -> float | None:
        """From the first step to the end of the last turn; None where the upgrade does not end."""
        return max(self._ends("ends_s")) if self.done else None

    @property
    def keeps_quorum(self) -> bool | None:
        """Whether every known consensus group keeps its majority with all times and seeds; None where none is known."""
        return not any(map(is_ever_away, self.quorums.rows())) if len(self.quorums) else None

    def _ends(self, column: str) -> list[float]:
        return [ends_s for ends_s in self.nodes.columns[column] if ends_s is not None]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Played:
    """An upgrade on the clock, with the pods that blocked its drains."""

    turns: list[Turn]
    future: Future
    health: Health
    obstacles: list[Obstacle]


def upgrade(
    case: Input,
    *,
    surge: int = 0,
    duration_s: float | str | None = None,
    timeout_s: float | str = TIMEOUT_S,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    changes: str | Sequence[str] = (),
    advise: bool | None = None,
    namespace: str = "",
) -> UpgradePlan:
    """Drain, reboot and uncordon every node in turn, servers first; this is ``gxsim drain --all``.

    A node is away for *duration_s*, 5 minutes unless given. With a *surge*, so many workers at a time are replaced:
    new ones like them take *duration_s* to join, then the old ones are drained and deleted with their disks.
    A drain is given up after *timeout_s*; the pods that block it are deleted then, so that all obstacles show in one
    run. Nodes that are not Ready are left out. Further *runs* have the seeds after *seed*, and widen the ranges.
    *progress* gets the share that is done. *changes*, *advise* and *namespace* are those of ``run``.
    Raises ScenarioError for wrong arguments, and where there is no node.
    """
    most_s = _finite_s("timeout_s", timeout_s)
    away_s = AWAY_S if duration_s is None else _finite_s("duration_s", duration_s)
    if not isinstance(surge, int) or surge < 0:
        raise ScenarioError(Argument("surge"), f"expected a number of nodes, 0 or more, got {surge!r}")
    check_runs(runs)
    case, advance = case_of(case).with_seed(seed), progress or (lambda share: None)
    made = parse_fixes(changes, case.cluster, namespace)
    advice_of = partial(AdviceTables, case=case, made=made, advise=advise, namespace=namespace, is_upgrade=True)
    once = partial(
        _run, apply_fixes(case, made), surge=surge, away_s=away_s, is_away_assumed=duration_s is None, timeout_s=most_s
    )
    with further_runs(once, case.scenario.seed, runs) as others:
        plan = once(None, progress=lambda share: advance(share / runs), advice_of=advice_of)
        by_seed = {plan.seed: _figures(plan)}
        for own_seed, other in others:
            by_seed[own_seed] = _figures(other)
            plan = _wider(plan, other, is_run=True)
            advance(len(by_seed) / runs)
    if runs > 1:
        return replace(plan, runs=runs, ranges=ranges_of(by_seed))
    one_run = OneRun(plan.seed, "drain --all") if len(plan.pods) else None
    return replace(plan, beginning=replace(plan.beginning, one_run=one_run))


def _figures(plan: UpgradePlan) -> dict[Figure, float | None]:
    return figures_of(
        plan.duration_s, services=plan.services, quorums=plan.quorums, jobs=plan.jobs, obstacles=plan.obstacles
    )


def _run(
    case: Case,
    seed: int | None,
    *,
    surge: int,
    away_s: float,
    is_away_assumed: bool,
    timeout_s: float,
    progress: Callable[[float], None] = lambda share: None,
    advice_of: Callable[..., AdviceTables] | None = None,
) -> UpgradePlan:
    """The upgrade with one *seed*, and with the ranges that the ends of the times of pods give."""
    start = Start(case.with_seed(seed))
    if not start.state.nodes:
        raise ScenarioError("drain", "the input has no node; add some, for example ", EXAMPLE)
    order = order_of(start, surge)
    check_jobs(start.case.cluster, len(order.batches) * away_s + AFTERWARDS_S)
    play = partial(_play, order=order, away_s=away_s, timeout_s=timeout_s)
    played = play(order.start, progress=lambda share: progress(share / 3), explains=True)
    evicted, rebooted = evicted_pods(played.future), order.start.state.pod_active.nonzero()[0].tolist()
    ends = extremes(order.start, played.future.state, evicted, in_turn=len(order.batches) > 1, restarted=rebooted)
    pods = _evictions(played.future)
    obstacles = _obstacles(order, played, pods)

    def plan_of(start: Start, played: _Played) -> UpgradePlan:
        outages = find_drain_outages(start, played.health)
        plan = UpgradePlan(
            nodes=UPGRADES.table(_node_rows(order, played.turns, pods, obstacles)),
            services=SERVICES_AWAY.table(services_away(played.health, outages, played.turns)),
            quorums=QUORUMS.table(quorums(played.health, played.turns)),
            obstacles=OBSTACLES.table(row.cells for row in obstacles),
            remedy_patches=tuple(patch for row in obstacles for patch in row.patches),
            pods=pods,
            jobs=lost_jobs(start, played.future),
            surge=surge,
            away_s=away_s,
            is_away_assumed=is_away_assumed,
            assumed=ends.assumed,
            is_drawn=bool(ends.drawn),
            seed=start.seed,
            beginning=started,
        )
        verdict = max(
            drain_verdict(start.state, outages, obstacles, pods, is_done=plan.done),
            derive_verdict(loses_data=any(obstacle.why == LOST_VOLUME for obstacle in obstacles)),
        )
        return replace(plan, verdict=verdict, done_runs=int(plan.done), **as_range(duration_s=plan.duration_s))

    drained = workloads_on_nodes(start.state, (turn.node for turn in played.turns))
    started = beginning(start.case, start.state).with_external_controllers(start.state, drained)
    plan = plan_of(order.start, played)
    for number, end in enumerate(ends.starts):
        other = play(end, progress=partial(_share_of_ends, progress, number, len(ends.starts)))
        plan = _wider(plan, plan_of(end, other), is_run=False)
    started = started.with_run(played.health, has_outage=len(plan.services) > 0)
    started = with_missing_kinds(
        started, played.future.state, placed=evicted, evicts=bool(evicted), drains=True, interrupts=True
    )
    notes = [*_notes(order, away_s if is_away_assumed else None), *ends.notes()]
    notes += notes_on_entries(start.case.model, [node.name for node in start.state.nodes if node.ready])
    jobs = with_longer_jobs(plan.jobs, order.start, lambda own: play(own, progress=lambda share: None).future)
    if advice_of:
        replay = partial(_replayed, surge=surge, away_s=away_s, timeout_s=timeout_s)
        plan = replace(plan, advice=advice_of(loss=played.future.loss, health=played.health, from_s=0.0, replay=replay))
    affected = find_affected_pods(order.start.state, played.future.state, plan.services.columns["service"], obstacles)
    return replace(
        plan, jobs=jobs, unguarded=unguarded(played.health), affected_pods=affected, beginning=started.with_notes(notes)
    )


def _replayed(start: Start, *, surge: int, away_s: float, timeout_s: float) -> Future:
    order = order_of(start, surge)
    return _play(order.start, order=order, away_s=away_s, timeout_s=timeout_s, progress=lambda share: None).future


def _share_of_ends(progress: Callable[[float], None], number: int, count: int, share: float) -> None:
    progress((1 + 2 * (number + share) / count) / 3)


def _wider(plan: UpgradePlan, other: UpgradePlan, *, is_run: bool) -> UpgradePlan:
    """*plan* with the ranges of *other*, which is a further run or has other times of pods."""
    nodes = (
        row
        | wider(row, own, "drain_s", "ends_s")
        | {"slowest_blocked": row["slowest_blocked"] or own["slowest_blocked"]}
        for row, own in zip(plan.nodes.rows(), other.nodes.rows(), strict=True)
    )
    return replace(plan, nodes=UPGRADES.table(nodes), **wider_fields(plan, other, services="services", is_run=is_run))


def _finite_s(argument: str, value: float | str) -> float:
    result = seconds(argument, value)
    if not 0 < result < math.inf:
        raise ScenarioError(Argument(argument), f"expected a duration above 0, such as 10m, got {value!r}")
    return result


def _play(
    start: Start,
    *,
    order: Order,
    away_s: float,
    timeout_s: float,
    progress: Callable[[float], None],
    explains: bool = False,
) -> _Played:
    """One run of the whole upgrade; if it *explains*, it has the blocking pods, and the tables for other obstacles."""
    state, streams, profile, obstacles = start.state.copy(), Streams(start.seed), start.case.profile, list[Obstacle]()
    run = simulation(start, state, streams, ())
    operator = Upgrade(
        run=run, batches=order.batches, replacements=order.replacements, away_s=away_s, timeout_s=timeout_s
    )
    if explains:
        operator.on_blocked = lambda drain, batch: obstacles.extend(_blockers(state, drain, batch, profile))
    count = max(1, sum(map(len, order.batches)))

    def is_over(now: float) -> bool:
        progress(len(operator.turns) / count)
        return operator.over_s is not None and now >= operator.over_s + AFTERWARDS_S

    operator.begin(BEGIN_S)
    timeline = run.run(math.inf, is_over=is_over)
    tables = RunTables(start.case, timeline)
    future = Future(
        loss=Loss(faults=(), horizon_s=timeline.horizon_s),
        state=state,
        timeline=timeline,
        tables={name: tables[name] for name in ("pods", "services") if explains},
        streams=streams,
    )
    return _Played(turns=operator.turns, future=future, health=tables.health, obstacles=obstacles)


def _blockers(state: ClusterState, drain: Drain, batch: Sequence[int], profile: Profile) -> Iterator[Obstacle]:
    """The pods for which *drain* waits when it is given up."""
    refusals = sorted((e for e in state.events if e.reason == "EvictionRefused"), key=lambda e: e.last_s or e.time_s)
    messages, node = {event.name: event.message for event in refusals}, state.nodes[drain.node].name
    here = (state.pod_active & (state.pod_node == drain.node)).nonzero()[0].tolist()
    for pod in (pod for pod in here if pod in drain.next_try_s or state.pod_key(pod) in drain.failed):
        key, remedy = state.pod_key(pod), budget_remedy(state, pod, batch, profile)
        yield Obstacle(
            node,
            key,
            "budget",
            Reason(ReasonCode.NEVER_EVICTED, details={"message": messages.get(key, "")}),
            remedy.text,
            blocks=True,
            patches=remedy.patches,
        )
    yield from (still_stopping(state, pod) for pod in drain.evicted)


def _evictions(future: Future) -> Table:
    """The evicted pods. Where a successor is evicted before it answers, its own row says what becomes of the place."""
    state, fates = future.state, fates_since(future, BEGIN_S)
    last_s = {state.pod_key(pod): evicted_s - BEGIN_S for pod, evicted_s in evicted_pods(future).items()}
    rows = list(evictions(future, BEGIN_S).rows())
    for row in rows:
        row |= as_range(without_s=None)
        if row["until"] == LONGER:
            successor = key_of_pod(fates[row["pod"], row["evicted_s"]], "successor")
            if last_s.get(successor, 0.0) > row["evicted_s"]:
                row |= {"until": "", "cause": ""}
    return EVICTIONS.table(rows)


def _obstacles(order: Order, played: _Played, pods: Table) -> list[Obstacle]:
    """What the drains met, as far as it came true, and what the run shows beside that."""
    start, future = order.start, played.future
    nodes = [turn.node for turn in played.turns]
    if not nodes:
        return []
    first = start.state.nodes[nodes[0]].name
    met = [*played.obstacles, *_as_played(order, played, pods)]
    lost = {row.pod for row in met if row.why == LOST_VOLUME}
    obstacles = [
        *met,
        *(row for row in not_by_uncordon(pods, future, start.case.profile) if row.pod not in lost),
        *lost_webhooks(start.state, nodes, future),
        *lost_voters(future, first),
        *preempted(first, future),
        *failed_jobs(pods),
        *out_of_memory(start, first, future),
    ]
    return list(dict.fromkeys(obstacles))


def _as_played(order: Order, played: _Played, pods: Table) -> Iterator[Obstacle]:
    """What each drain means for the pods of its node, but for those that are not back with it."""
    state, batches = played.future.state, {node: batch for batch in order.batches for node in batch}
    fates = {(row["node"], key_of_pod(row)): row for row in fates_since(played.future, BEGIN_S).values()}
    longer = {(row["node"], row["pod"]) for row in pods.rows() if row["until"] == LONGER}
    refusals = defaultdict[str, list[Event]](list)
    for event in played.future.timeline.events:
        if event.reason == "FailedScheduling":
            refusals[event.name].append(event)
    for turn in played.turns:
        for pod in turn.pods:
            key = state.nodes[turn.node].name, state.pod_key(pod)
            error = _refusal(fates[key], refusals) if key in fates else None
            row = obstacle_of(state, pod, batches[turn.node], error, order.start)
            if row and row.cause == "volume" and turn.outcome == REPLACED:
                yield row._replace(why=LOST_VOLUME, remedy=KEEP_VOLUME)
            elif row and not (row.cause in UNTIL_NODE_IS_BACK and key in longer):
                yield row


def _refusal(fate: Mapping[str, Any], refusals: Mapping[str, Sequence[Event]]) -> FitError | None:
    """Why the scheduler found no node for the successor of a pod with this *fate*; None where it found one soon."""
    bound_s = math.inf if fate["bound_s"] is None else fate["bound_s"]
    if fate["created_s"] is None or bound_s - fate["created_s"] < SOON_S:
        return None
    events = refusals.get(key_of_pod(fate, "successor"), ())
    return next((event.fit_error for event in events if (event.last_s or event.time_s) >= fate["created_s"]), None)


def _node_rows(
    order: Order, turns: Sequence[Turn], pods: Table, obstacles: Sequence[Obstacle]
) -> Iterator[dict[str, Any]]:
    state = order.start.state
    evicted, counts = Counter(pods.columns["node"]), Counter(row.node for row in obstacles)
    left_out = [Turn(node, math.nan, NOT_READY) for node in order.left_out]
    for turn in (*turns, *left_out):
        node = state.nodes[turn.node]
        yield {
            "node": node.name,
            "role": "server" if turn.node in order.servers else "worker",
            "outcome": turn.outcome,
            "blocked": turn.given_up_s is not None,
            "slowest_blocked": turn.given_up_s is not None,
            "stays_cordoned": bool(state.unschedulable[turn.node]) and turn.outcome != REPLACED,
            "evicted": evicted[node.name],
            "starts_s": None if turn.outcome == NOT_READY else _since_begin_s(turn.starts_s, turns),
            "drain_s": _drain_s(turn),
            "ends_s": _ends_s(turn, turns),
            **as_range(drain_s=_drain_s(turn), ends_s=_ends_s(turn, turns)),
            "obstacles": counts[node.name],
        }


def _drain_s(turn: Turn) -> float | None:
    if turn.drained_s is None or turn.cordoned_s is None or turn.given_up_s is not None:
        return None
    return turn.drained_s - turn.cordoned_s


def _ends_s(turn: Turn, turns: Sequence[Turn]) -> float | None:
    if turn.ends_s is None or turn.outcome not in (REBOOTED, REPLACED):
        return None
    return _since_begin_s(turn.ends_s, turns)


def _since_begin_s(time_s: float, turns: Sequence[Turn]) -> float:
    return time_s - BEGIN_S - blocked_s(turns, BEGIN_S, time_s)


def _notes(order: Order, assumed_s: float | None) -> Iterator[Note]:
    """What is assumed of the procedure; *assumed_s* is the time of a node where it is not given."""
    if assumed_s is not None:
        subject = "time for a new node to join, or for a reboot" if order.replacements else "reboot time"
        yield Note(category=ASSUMED, subject=subject, value=human_duration(assumed_s), reason="set it with --for")
    reason = (
        "a node goes down once its volumes are detached; the next starts when it is Ready or deleted; "
        "only PDBs wait for pods"
    )
    yield Note(category=ASSUMED, subject="upgrade in name order", reason=reason)
    if order.replacements:
        reason = (
            "each matches the node that it replaces and is available from the provider; the old "
            "node is deleted with its local volumes; control-plane nodes reboot in place"
        )
        yield Note(category=ASSUMED, subject="surge nodes", reason=reason)

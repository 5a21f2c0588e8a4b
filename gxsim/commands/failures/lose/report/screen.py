"""The report of ``gxsim lose``."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import islice, pairwise

from gxsim.analysis.base.fix_table import Fix, Label, list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.cluster_dns import find_kept_dns
from gxsim.analysis.failures.outage.effects import Effect, Pauses, StoreLoss
from gxsim.analysis.failures.outage.failed_jobs import JobOutcomes
from gxsim.analysis.failures.outage.impact import Impact, is_route, worst_verdict
from gxsim.analysis.failures.outage.quorum_loss import KeptQuorum, find_kept_quorums
from gxsim.analysis.failures.targets.mechanisms import MechanismFinder
from gxsim.commands.failures.lose.fixes import LONGHORN_DISKS, LOST_VOTERS, find_loss_risks, list_lost_voters
from gxsim.commands.failures.lose.immediate_impact import ImmediateImpact
from gxsim.commands.failures.lose.report.table import ABOUT_LOSSES, LossWording, failed_place, until_the_end
from gxsim.commands.failures.lose.result import AREA_KINDS, LossAnswer, RepeatedRuns
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import pods_on_unknown_nodes
from gxsim.loader.node_pools.node_sets import NodeSetKind, describe_node_set
from gxsim.loader.scenario.targets import KINDS, ObjectTarget
from gxsim.model.base.notes import GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.names import is_in_namespace, name_in
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.model.k8s.node_pool import is_spot
from gxsim.report.common.advice import recovery_grids
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.common.gaps import describe_gap
from gxsim.report.common.risk import Risk
from gxsim.report.common.short_node_names import name_node, with_short_node_names
from gxsim.report.failures.applications import with_assessment
from gxsim.report.failures.arrange_risks import attach_fixes
from gxsim.report.failures.connection_errors import error_clause, fails_all_connections
from gxsim.report.failures.data_recovery import describe_copy, describe_workload_loss, disk_loss_facts
from gxsim.report.failures.event_blocks import build_block, build_event_blocks
from gxsim.report.failures.event_risks import EventRisks
from gxsim.report.failures.headlines import EventWords, UserWording, describe_event, list_user_harms
from gxsim.report.failures.impact_rows import ImpactRow, describe_row
from gxsim.report.failures.impact_table import impact_details
from gxsim.report.failures.impacts import background_clause
from gxsim.report.failures.missing_nodes import describe_missing_nodes, with_missing_nodes
from gxsim.report.failures.overloads import overload_clause, overloaded_already_facts, with_load
from gxsim.report.failures.races import race_clause, race_facts, race_grids
from gxsim.report.failures.stores import name_undecided_stores, with_store_notes
from gxsim.report.failures.user_harms import load_caveats
from gxsim.report.sections.node_pools import describe_pool_response, pool_grids
from gxsim.report.text.formatting import (
    UNTIL_REPAIR,
    approximate_duration,
    counted,
    duration,
    listed,
    plural,
    time_of_day,
    time_range,
)
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, SERVICE
from gxsim.simulation.dependencies.outages import OutageKind, find_outages
from gxsim.simulation.reasons import brief_text
from gxsim.simulation.results.ranges import DURATION
from gxsim.util.sentences import Option, Sentence, gxsim_command, parse_command
from gxsim.util.units import duration_argument, human_bytes, human_duration
lazy from gxsim.analysis.questions.comparison.moves import MOVES, MoveRow
lazy from gxsim.report.capacity.placement import moves_grids

MAX_HEADLINE_LENGTH = 92  # one line after "OUTAGE"
MAX_NAMED_PLACES = 12


def lose_answer(
    result: LossAnswer,
    *,
    arguments: Sequence[str] = (),
    with_fixes: bool = True,
    is_written: bool = False,
) -> Answer:
    """Report what a failure takes down, and how to prevent it.

    *arguments* are the words after ``gxsim`` without the input options, for the suggested next command.
    Searching for fixes takes further runs, which *with_fixes* can turn off.
    With *is_written*, the patches are on disk already.
    """
    assert result.judged is not None
    wording, advice = LossWording(result), result.advice if with_fixes else {}
    quorums = find_kept_quorums(result.health, result.lost_s, result.impacts)
    risks = EventRisks(find_loss_risks(result), wording.describe)
    headline = _headline(result, wording.impacts, risks.all)
    fixes = list_fixes(result.fixes) if with_fixes else []
    arguments = arguments or _default_arguments(result)
    harms = list_user_harms(result.judged.judge, next(iter(risks.all), None), result.impacts)
    has_plan = any(fix.label is Label.FIX for fix in fixes) and not is_written
    answer = Answer(
        verdict=result.verdict,
        headline=headline,
        risks=attach_fixes(risks.open, fixes),
        blocks=[*build_event_blocks(fixes, result.impacts, result.races), *_build_data_blocks(result, fixes)],
        foot=Foot(
            findings=[*_list_findings(result), *_describe_baseline(result)],
            checked=[
                *_describe_quorums(result, quorums),
                *risks.describe_settled(),
                *describe_pool_response(result.pools.new_nodes, None),
                *_describe_new_places(result),
            ],
            assumed=[*load_caveats(result.impacts, harms, result.beginning), *_list_assumed(result)],
            not_checked=[*_list_unchecked(result)],
            next_step=_choose_next_step(result, arguments, has_patches=has_plan) if with_fixes else None,
        ),
        details=lambda: [
            impact_details(map(wording.describe, wording.impacts)),
            *race_grids(result.races),
            *pool_grids(result.pools.new_nodes, result.pools.pool_refusals),
            *_detail_grids(result),
            *recovery_grids(advice),
        ],
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "LoseResult", result.tables.values(), verdict=str(result.verdict), headline=headline
        ),
        main_table="services",
        beginning=result.beginning,
        about=ABOUT_LOSSES,
        is_namespace_filtered=True,
    )
    answer = with_store_notes(with_assessment(answer, result.assessment), result.impacts, result.assessment)
    return with_short_node_names(answer, result.state)


def _build_data_blocks(result: LossAnswer, fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield the blocks on Longhorn's replicas and on Raft logs that the failure destroys."""
    volumes = result.local_data.unrestored_volumes
    names, size = listed([volume.claim for volume in volumes], 2), sum(volume.size_bytes for volume in volumes)
    why = f"No remaining Longhorn disk can take the lost replicas of {names} ({human_bytes(size)})."
    yield from build_block(fixes, LONGHORN_DISKS, f"{names}: fewer copies until repair", why)
    why = "A member that restarts without its Raft log cannot vote."
    yield from build_block(fixes, LOST_VOTERS, f"{listed(list_lost_voters(result), 2)}: no longer a voter", why)


def immediate_impact_answer(impact: ImmediateImpact, *, with_fixes: bool = True) -> Answer:
    """Report what goes down at once in a snapshot without Nodes. *with_fixes* is as in ``lose_answer``."""
    assert impact.judged is not None
    judge, mechanisms = impact.judged.judge, MechanismFinder(impact.judged.judge)

    def describe(item: Impact) -> ImpactRow:
        return describe_row(item, UNTIL_REPAIR, mechanisms.of_impact(item))

    risks = EventRisks(find_loss_risks(impact), describe)
    words = describe_event(judge, risks.all, lambda _: "") or EventWords("causes no immediate outage")
    headline = words.complete(
        f"{describe_missing_nodes(impact.beginning)} Losing {_target_names(impact.targets, judge.classifier.state)}"
    )
    answer = Answer(
        verdict=impact.verdict,
        headline=headline,
        risks=attach_fixes(risks.open, list_fixes(impact.fixes) if with_fixes else []),
        foot=Foot(checked=list(risks.describe_settled())),
        details=lambda: [impact_details(map(describe, impact.impacts))],
        list_tables=lambda: impact.tables,
        document=lambda: tables_document(
            "LoseResult", impact.tables.values(), headline=headline, verdict=str(impact.verdict), recovery="unknown"
        ),
        main_table="services",
        beginning=impact.beginning,
        is_namespace_filtered=True,
    )
    return with_short_node_names(with_assessment(with_missing_nodes(answer), impact.assessment), judge.classifier.state)


def _down_before(result: LossAnswer) -> list[str]:
    """Return the names of what is down before the failure, limited to the requested namespace."""
    return [name for name in result.down_before if is_in_namespace(name, result.namespace)]


def _target_names(targets: Sequence[ObjectTarget], state: ClusterState) -> str:
    if len(targets) > 2 and all(target.kind == "Node" for target in targets):
        return counted(len(targets), "node")
    return listed([_name_target(target, state) for target in targets], 3)


def _name_target(target: ObjectTarget, state: ClusterState) -> str:
    if target.kind == "Node":
        return name_node(state, target.name)
    if target.kind in (NodeSetKind.POOL, NodeSetKind.PATTERN):
        return describe_node_set(NodeSetKind(target.kind), target.name, len(target.nodes))
    return f"{KINDS[target.kind][0]} {target.name}" if target.kind in AREA_KINDS else target.key


def _name_event(result: LossAnswer) -> str:
    """Return the words before the targets in the headline. For Spot nodes, they say whether there was a notice."""
    targets = result.targets
    if all(target.is_reclaimed for target in targets):
        return "a Spot reclaim of"
    is_crash = result.duration_s is None and all(target.nodes and not target.is_reclaimed for target in targets)
    nodes = (result.state.nodes[node] for target in targets for node in target.nodes)
    return "a crash of" if is_crash and all(map(is_spot, nodes)) else "losing"


def _headline(result: LossAnswer, shown: Sequence[Impact], risks: Sequence[Risk]) -> str:
    if result.runs_nothing:
        reason = "admission rejects every pod" if len(result.beginning.refused) else "the input has no usable workload"
        return f"Nothing runs even before the failure: {reason}."
    subject = f"{_name_event(result)} {_target_names(result.targets, result.state)}"
    if result.at:
        subject += f" at {result.at}"
    if result.duration_s is not None:
        subject += f" for {human_duration(result.duration_s)}"
    assert result.judged is not None
    max_length = MAX_HEADLINE_LENGTH - len(f"{subject} .")
    users = UserWording(result.impacts, lambda _: _until_recovery(result), result.beginning, max_length)
    if outages := describe_event(result.judged.judge, risks, partial(_describe_length, result), users):
        headline = outages.complete(subject, lambda sentence: with_load(sentence, result.case.cluster.load))
        return headline if risks[0].stake.loses_data else _with_lost_data(headline, result)
    if result.taken_down:
        return f"The changes take down {listed(result.taken_down, 2)} even before the failure."
    down = _down_now(result)
    effect = f"{listed(down, 2)} {plural(len(down), 'is', 'are')} down now" if down else "no Service is down"
    if _is_already_down(result):
        return f"{_target_names(result.targets, result.state)} is already NotReady; {effect}."
    if down:
        return f"{effect}; {subject} {_lesser_clause(result, shown)}."
    return with_load(f"{subject} {_lesser_clause(result, shown)}.", result.case.cluster.load)


def _with_lost_data(headline: str, result: LossAnswer) -> str:
    """Add to the *headline* of an outage the important workloads that restart without their data."""
    assert result.judged is not None
    judge, keys = result.judged.judge, {directory.workload for directory in result.local_data.empty_dirs.records()}
    emptied = (ObjectRef(*workload) for workload in judge.classifier.graph.workloads if workload.key in keys)
    names = [str(ref) for ref in emptied if not judge.importance.of(ref).is_minor]
    return f"{headline} The data of {listed(names, 2)} is lost." if names else headline


def _down_now(result: LossAnswer) -> list[str]:
    """Name what an incident has taken down before the failure, other than the control plane."""
    ongoing = [impact for impact in result.impacts if impact.is_incident and impact.vertex != CONTROL_PLANE]
    return list(dict.fromkeys(impact.object.name if is_route(impact) else impact.name for impact in ongoing))


def _until_recovery(result: LossAnswer) -> str:
    """Say what ends the permanent outages."""
    causes = {str(impact.root_object) for impact in result.impacts if impact.is_felt and impact.is_permanent}
    return "until a new node starts" if causes and causes <= result.pools.waiting else until_the_end(result)


def _describe_length(result: LossAnswer, risk: Risk) -> str:
    """Say how long the outage of *risk* lasts, as in "for ~5m" or "until repair"."""
    impact = risk.impacts[0]
    if impact.is_permanent:
        return "until a new node starts" if impact.name in result.pools.waiting else until_the_end(result)
    if impact.downtime_s is None:
        return "for an unknown time"
    return f"for {time_range(impact.downtimes_s)}"


def _lesser_clause(result: LossAnswer, shown: Sequence[Impact]) -> str:
    """Return the end of the headline for a failure without a certain outage, such as "causes no outage"."""
    caused = [impact for impact in result.impacts if not impact.is_preexisting]
    lesser = (impact for impact in shown if not (impact.is_down or impact.is_preexisting or is_route(impact)))
    counts = Counter(impact.effect for impact in lesser)
    data, unknown, repeats = result.local_data, result.unknown_placement, result.repeats
    if repeats.outage_runs and worst_verdict(caused) >= Verdict.OUTAGE:
        return f"causes an outage in {repeats.outage_runs} of {repeats.runs} runs"
    if stall := next((impact for impact in caused if impact.effect is Effect.STALLS), None):
        return f"stalls channel {stall.name} for up to {approximate_duration(max(stall.downtimes_s))}"
    if unknown.down:
        return f"may take down {listed(unknown.down, 2)}; pod placement is unknown"
    if result.control_plane_down:
        return "cannot be recovered from: the control plane is already down"
    worst = [impact for impact in caused if impact.verdict is worst_verdict(caused)]
    if clause := overload_clause(worst, until_the_end(result), result.beginning):
        return clause
    if worst_verdict(caused).is_error and (clause := _describe_errors(result, worst)):
        return clause
    if unknown.names:
        return f"has an unknown effect on {listed(unknown.names, 2)}"
    if clause := race_clause(result.races):
        return clause
    if stores := name_undecided_stores(caused):
        return f"causes no outage if {stores} can fail over, which the input does not show"
    if missing := sum(row.pods for row in result.missing_pods.records()):
        if not result.certainly_missing:
            return f"causes no outage, but {counted(missing, 'pod')} may not be replaced"
        return f"causes no outage, but {counted(missing, 'pod')} {plural(missing, 'is', 'are')} not replaced"
    if clause := _describe_errors(result, worst):
        return clause
    if counts.keys() == {Effect.LOSES_MEMBER}:
        return "causes no outage, but redundancy is lost"
    if count := counts.total() - counts[Effect.AT_RISK]:
        return f"causes no outage, but disrupts {counted(count, 'workload')}"
    if count := counts[Effect.AT_RISK]:
        return f"may take down {counted(count, 'dependant')}"
    if groups := list(dict.fromkeys(voter.group for voter in result.lost_voters.records())):
        return f"causes no outage, but {listed(groups, 2)} loses a voter"
    if count := len(data.unrestored_volumes):
        return f"causes no outage, but Longhorn cannot restore the copies of {counted(count, 'volume')}"
    if clause := background_clause(shown):
        return clause
    if len(data.empty_dirs) or len(data.host_paths):
        return "causes no outage, but rescheduled pods lose their local data"
    further = "further " if _down_before(result) else ""
    return f"causes no {further}outage in {result.namespace}" if result.namespace else f"causes no {further}outage"


def _describe_errors(result: LossAnswer, impacts: Sequence[Impact]) -> str:
    """Return the end of the headline for the connection errors among *impacts*, or "" if there are none."""
    clause = error_clause(impacts, until_the_end(result))
    if not clause:
        return ""
    return f"means that {clause}" if fails_all_connections(impacts) else f"causes no outage, but {clause}"


def _not_ready_nodes(result: LossAnswer) -> list[str]:
    """Return the names of the nodes to be failed that are already NotReady in the input."""
    nodes = (result.state.nodes[index] for target in result.targets for index in target.nodes)
    return [node.name for node in nodes if not node.ready]


def _is_already_down(result: LossAnswer) -> bool:
    """Return True if the failure has a single target, and all of its nodes are already NotReady in the input."""
    return len(result.targets) == 1 and 0 < len(_not_ready_nodes(result)) == len(result.targets[0].nodes)


def _describe_quorums(result: LossAnswer, quorums: Sequence[KeptQuorum]) -> Iterator[str]:
    """Yield a line on the consensus groups that lose members and keep their quorum, and on cluster DNS."""
    if names := [f"{quorum.group.name} ({quorum.up} of {quorum.members} members up)" for quorum in quorums]:
        text = f"{listed(names, 3)} {plural(len(names), 'keeps its', 'keep their')} quorum."
        dns = find_kept_dns(result.health)
        if dns and dns.is_certain(result.impacts, result.gaps, result.namespace):
            text += " Cluster DNS stays up."
        yield Essential(text)


def _list_findings(result: LossAnswer) -> Iterator[str]:
    """Yield what the blocks do not show, most important first."""
    if result.taken_down and result.outages:
        yield f"The changes take down {listed(result.taken_down, 2)} even before the failure."
    yield from race_facts(result.races)
    yield from overloaded_already_facts(result.impacts)
    if result.namespace and (count := _count_down_elsewhere(result)):
        yield f"At least {counted(count, 'Service')} in other namespaces {plural(count, 'goes', 'go')} down."
    if nodes := result.terminated_nodes:
        subject = plural(len(nodes), "Its pool terminates", "Their pools terminate")
        nodes = [name_node(result.state, node) for node in nodes]
        yield Sentence(
            f"{subject} {listed(nodes, 2)} before the failure ends. To prevent that, add ",
            Option("--no-autoscaling"),
            ".",
        )
    yield from _data_facts(result)
    yield from describe_pool_response(None, result.pools.pool_refusals)
    down = {service.service for service in result.lost}
    unanswered = (webhook.name for webhook in result.state.cluster.webhooks_calling(down))
    if webhooks := list(dict.fromkeys([*(row.webhook for row in result.refused_by_webhooks.records()), *unanswered])):
        subject = f"Webhook {webhooks[0]} is down and rejects" if len(webhooks) == 1 else ""
        yield f"{subject or f'{len(webhooks)} webhooks are down and reject'} new pods (failurePolicy: Fail)."
    if broken := sorted({pod.workload for pod in result.not_restartable.records() if pod.stops}):
        yield Sentence(
            f"{listed(broken, 2)} cannot restart even without the failure; see ", gxsim_command("check"), "."
        )
    if thin := [row.leaves for row in result.missing_pods.records() if row.leaves]:
        yield f"Quorum: {thin[0]}."
    failovers = (impact for impact in result.impacts if impact.effect is Effect.FAILS_OVER and impact.is_certain)
    has_outage = any(impact.is_felt for impact in result.impacts) or result.control_plane_down
    if not has_outage and (stores := [impact for impact in failovers if not impact.dependency]):
        pause = approximate_duration(max(impact.downtime_s or 0.0 for impact in stores))
        names = sorted({str(impact.payload_as(Pauses).store) for impact in stores})
        yield f"{listed(names, 2)} may pause for {pause} to elect a new leader."
    coming = (lag for lag in result.lags.records() if lag.to_s is None and lag.limit_s > result.played_s)
    for lag in islice(sorted(coming, key=lambda lag: lag.limit_s), 1):
        after = approximate_duration(lag.limit_s - result.lost_s)
        yield f"{lag.workload} falls behind and fails its probe after {after}."
    if not has_outage:
        yield from _connection_facts(result)


def _count_down_elsewhere(result: LossAnswer) -> int:
    """Count the Services outside the requested namespace that the failure takes down at once."""
    if pods_on_unknown_nodes(result.state).any():
        return 0
    outages = find_outages(result.health, from_s=result.lost_s)
    services = (outage for outage in outages if outage.kind is OutageKind.SERVICE and outage.start_s == result.lost_s)
    return sum(not is_in_namespace(outage.name, result.namespace) for outage in services)


def _data_facts(result: LossAnswer) -> Iterator[str]:
    """Yield a sentence on the data that the failure destroys, and one on data stored only on the failed nodes."""
    data, lost = result.local_data, []
    if voters := [name_in(voter.pod) for voter in result.lost_voters.records()]:
        lost.append(f"{listed(voters, 2)} (Raft log)")
    if workloads := list(dict.fromkeys(name_in(row.workload) for row in data.empty_dirs.records())):
        storage = "emptyDir" if all(row.path for row in data.empty_dirs.records()) else "no persistent volume"
        lost.append(f"{listed(workloads, 3)} ({storage})")
    if lost:
        yield f"Data loss: {', '.join(lost)}."
    local = ["the cluster state (etcd)"] if data.cluster_state_lost else []
    on_volumes = [impact for impact in data.disk_losses if impact.payload_as(StoreLoss).recovery.members[0].claims]
    yield from disk_loss_facts(on_volumes, "If the disk is lost too")
    if len(data.volumes) and not on_volumes:
        local.append(counted(len(data.volumes), "local volume"))
    if workloads := list(dict.fromkeys(name_in(row.workload) for row in data.host_paths.records())):
        local.append(f"hostPath data of {listed(workloads, 2)}")
    if local:
        fact = f"Stored only {failed_place(result)}: {listed(local)}."
        # A pod waits for its local volume, which its block says. Nothing else tells of the other data.
        yield fact if data.cluster_state_lost or workloads else Detail(fact)


def _connection_facts(result: LossAnswer) -> Iterator[str]:
    """Yield a sentence on the share of Service connections that go to dead endpoints until the failure is detected."""
    with_rows = {impact.object for impact in result.impacts if impact.is_downtime and impact.is_certain}
    services = (ref for ref in result.errors if ref.kind == SERVICE and ref not in with_rows)
    shares = {str(service): result.errors[service].peak for service in services}
    if not shares:
        return
    names = sorted(shares, key=shares.__getitem__, reverse=True)
    failures = result.node_losses.records()
    delays_s = [node.noticed_s - node.lost_s for node in failures if node.noticed_s is not None]
    when = (
        f"Until the failure is detected ({approximate_duration(max(delays_s))})" if delays_s else "During the failure"
    )
    bound = "up to " if len(set(shares.values())) > 1 else ""
    yield f"{when}, {bound}{shares[names[0]]:.0%} of connections to {listed([*map(name_in, names)], 2)} fail."


def _list_assumed(result: LossAnswer) -> Iterator[str]:
    cluster, has_nodes = result.state.cluster, any(target.nodes for target in result.targets)
    if has_nodes and pods_on_unknown_nodes(result.state).any() and not cluster.lacks("Pod"):
        yield "The snapshot has the pods of some namespaces only, so gxsim placed the missing ones."
    if result.partly_evicted:
        yield "Evictions pause when too many nodes are down, so other pods may move in your cluster."


def _list_unchecked(result: LossAnswer) -> Iterator[str]:
    cluster = result.state.cluster
    if not cluster.services and not cluster.lacks("Service"):
        yield "The input has no Services, so outages of their clients are not found."
    if result.verdict is not Verdict.UNKNOWN:  # otherwise the gaps lead the answer
        volume_gaps = (gap for gap in result.gaps if gap.reason is GapReason.UNKNOWN_VOLUME)
        yield from (Essential(describe_gap(gap, result.beginning).problem) for gap in volume_gaps)
    if result.local_data.has_unchecked_disks:
        yield "The input does not show whether Longhorn has disk space to rebuild the lost replicas."
    if systems := result.local_data.unknown_copies:
        yield f"The input does not show whether {listed(systems, 2)} has a copy on another node."


def _describe_baseline(result: LossAnswer) -> Iterator[str]:
    diagnostics = {vertex.key for vertex in result.health.graph.diagnostics}
    if unstable := [name for name in result.anyway if name not in diagnostics]:
        yield f"Down at times even without the failure: {listed(unstable, 2)}."
    if result.at and (down := [name for name in _down_before(result) if name not in result.beginning.unready_services]):
        yield f"Already down at {result.at}: {listed(down, 2)}."
    if (nodes := _not_ready_nodes(result)) and not _is_already_down(result):
        yield f"Already NotReady: {listed([name_node(result.state, node) for node in nodes], 2)}."


def _default_arguments(result: LossAnswer) -> list[str]:
    """Rebuild the ``lose`` arguments that give *result*, without the input options."""
    arguments = ["lose", *(target.qualified_name for target in result.targets)]
    if all(target.is_reclaimed for target in result.targets):
        arguments.append("--reclaim")
    options = {"--at": result.at, "--for": result.duration_s and duration_argument(result.duration_s)}
    options["-n"] = result.namespace
    return arguments + [word for option, value in options.items() if value for word in (option, value)]


def _choose_next_step(result: LossAnswer, arguments: Sequence[str], *, has_patches: bool) -> NextStep | None:
    """Suggest *arguments* with ``--out`` if the result *has_patches* to save, and otherwise ``survive``."""
    if result.verdict is Verdict.OK and result.assessment is not None:
        return None
    if has_patches:
        return NextStep("Write the fixes as files", parse_command([*arguments, "--out", "fixes"]))
    if result.runs_nothing:
        return None
    targets = (word for pair in pairwise(arguments) if pair[0] in ("--suite", "--max-downtime") for word in pair)
    words = ["survive", *(["-n", result.namespace] if result.namespace else []), *targets]
    return NextStep("Try the failure of every node", parse_command(words))


def _grid(name: str, title: str, titles: Sequence[str], rows: Iterable[Sequence[str | Cell]], legend: str = "") -> Grid:
    """Build a grid with the column headings *titles*, keeping columns in which all rows have the same value."""
    columns = tuple(Heading(text, keep_if_constant=True) for text in titles)
    return Grid(name=name, title=title, legend=legend, columns=columns, rows=tuple(row(*cells) for cells in rows))


def _detail_grids(result: LossAnswer) -> list[Grid]:
    job_legend = f"Simulated until {time_of_day(result.played_s, result.case.scenario.clock_s)} UTC."
    return [
        _grid(
            "services",
            "Fewer ready pods",
            ("Service or workload", "Ready before", "Fewest ready"),
            _reduced_rows(result),
        ),
        *moves_grids(MOVES.build(_list_moves(result)), "pods"),
        _grid("volumes", "Data on the failed nodes", ("Owner", "Storage", "Effect"), _data_rows(result)),
        _grid("timeline", "Timeline", ("Time since the failure", "Event"), _timeline_rows(result)),
        _grid("jobs", "Jobs", ("Job", "Effect"), _job_rows(result.job_outcomes), job_legend),
        _grid(
            "returns",
            "Recovery order",
            ("Object", "Back after", "Waited for"),
            (
                (item.object, "never" if item.after_s is None else duration(item.after_s), str(item.why))
                for item in result.returns.records()
            ),
            "Times count from the return of the last node.",
        ),
        _grid(
            "ranges",
            f"Ranges of {result.repeats.runs} runs",
            ("Object", "Metric", "Range", "Runs", "Worst seed"),
            _range_rows(result.repeats),
        ),
    ]


def _list_moves(result: LossAnswer) -> Iterator[MoveRow]:
    """Yield the pods whose replacement runs on another node, by workload and nodes."""
    moved = (pod for pod in result.pods.records() if pod.successor_node not in ("", pod.node))
    counts = Counter((pod.workload, pod.node, pod.successor_node) for pod in moved)
    names = shorten_node_names(node.name for node in result.health.timeline.state.nodes)
    for (workload, old, new), pods in sorted(counts.items()):
        yield MoveRow(workload, kind="", pod="", old=names.get(old, old), new=names.get(new, new), pods=pods)


def _describe_new_places(result: LossAnswer) -> Iterator[Detail]:
    """Count the moved pods by their new node. A full screen has no space for their table."""
    counts = Counter[str]()
    for move in _list_moves(result):
        counts[move.new] += move.pods
    places = [f"{pods} on {node}" for node, pods in counts.most_common()]
    if places:
        yield Detail(f"Rescheduled pods: {listed(places, MAX_NAMED_PLACES)}.")


def _reduced_rows(result: LossAnswer) -> list[tuple[str, ...]]:
    """Return (name, ready before, fewest ready) for each degraded Service and workload, worst first."""
    is_autoscaled = len(result.scalings) > 0  # pods that an HPA removes are not missing
    services = (service for service in result.services.records() if service.degraded_s or not is_autoscaled)
    counts = [(service.service, service.answering_at_start, service.fewest_answering) for service in services]
    counts += [(row.workload, row.ready_before, row.fewest_ready) for row in result.workloads.records()]
    degraded = sorted((row for row in counts if 0 < row[2] < row[1]), key=lambda row: row[2] / row[1])
    return [tuple(map(str, row)) for row in degraded]


def _data_rows(result: LossAnswer) -> Iterator[tuple[str, str, str]]:
    """Yield (owner, storage, effect of the failure) for each Raft log, emptyDir, local volume and hostPath affected."""
    data = result.local_data
    for voter in result.lost_voters.records():
        yield voter.pod, f"Raft log ({voter.why})", f"must be removed from {voter.group} and added again"
    for directory in data.empty_dirs.records():
        storage = f"emptyDir {directory.path}" if directory.path else "no persistent volume"
        yield directory.workload, storage, "starts empty"
    for volume in data.volumes.records():
        size = f" ({human_bytes(volume.size_bytes)})" if volume.size_bytes else ""
        yield volume.claim, f"local volume{size}", f"only on {volume.node}"
    for impact in data.disk_losses:
        yield (
            impact.name,
            "if the disk is lost",
            f"loses {describe_workload_loss(impact.payload_as(StoreLoss).recovery)}: {describe_copy(impact)}",
        )
    for host_path in data.host_paths.records():
        yield host_path.workload, f"hostPath {host_path.path}", f"stays on {host_path.node}"
    for workload, paths in data.required_paths.items():
        yield workload, f"hostPath {listed(paths)}", "must exist on the new node"
    if data.emptied:
        yield counted(data.emptied, "pod"), "emptyDir", "deleted with the pod"


def _timeline_rows(result: LossAnswer) -> list[tuple[str, str]]:
    """Return (time since the failure, event) for the main events from the failure onwards, in order."""
    events = [(node.noticed_s, f"{node.node} is marked NotReady") for node in result.node_losses.records()]
    fates = result.pods.records()
    events.append((min((fate.evicted_s for fate in fates if fate.evicted_s), default=None), "the first pod is evicted"))
    events.append(
        (min((fate.serving_s for fate in fates if fate.serving_s), default=None), "the first pod serves again")
    )
    for node in result.pools.new_nodes.records() if result.pools.new_nodes else ():
        purpose = f" to replace {node.replaces}" if node.replaces else ""
        events.append((node.requested_s, f"pool {node.pool} requests {node.node}{purpose}"))
        events.append((node.requested_s + node.wait_s, f"{node.node} is Ready"))
    for scaling in (scaling for scaling in result.scalings.records() if scaling.replicas != scaling.replicas_before):
        replicas = f"from {scaling.replicas_before} to {scaling.replicas} replicas"
        events.append((scaling.time_s, f"its HPA scales {scaling.workload} {replicas}"))
    for rejected in result.refused_by_webhooks.records():
        event = f"webhook {rejected.webhook} rejects the pods of {rejected.workload}"
        events.append((rejected.refused_from_s, f"{event}, its own backend" if rejected.runs_webhook else event))
        events.append((rejected.created_s, f"a pod of {rejected.workload} is admitted"))
    for lag in result.lags.records():
        if lag.to_s is None or lag.limit_s < lag.to_s:
            events.append((lag.limit_s, f"{lag.workload} fails its probe: {lag.target} is stale"))
    if result.duration_s is not None:
        events.append((result.lost_s + result.duration_s, "the failure ends"))
    timed = sorted((time_s, event) for time_s, event in events if time_s is not None and time_s >= result.lost_s)
    return [(duration(time_s - result.lost_s), event) for time_s, event in timed]


def _job_rows(jobs: JobOutcomes) -> Iterator[tuple[str, str]]:
    """Yield (name, outcome) for each CronJob and Job that the failure affects."""
    for cron_job in (item for item in jobs.cron_jobs.records() if item.cron_job in jobs.affected):
        outcomes = {
            "succeeded": cron_job.succeeded,
            "failed": cron_job.failed,
            "skipped": cron_job.skipped,
            "late": cron_job.late,
        }
        counts = ", ".join(f"{count} {outcome}" for outcome, count in outcomes.items() if count) or "no run finished"
        yield cron_job.cron_job, f"{counts}; up to {duration(cron_job.without_success_s)} without a success"
    for job in (item for item in jobs.jobs.records() if (item.cron_job or item.job) in jobs.affected):
        yield job.job, "; ".join(filter(None, [job.outcome, brief_text(job.why)]))


def _range_rows(repeats: RepeatedRuns) -> Iterator[tuple[str, ...]]:
    """Yield (object, metric, range over the runs, runs above zero, seed of the highest value) for each metric."""
    for figure in repeats.ranges.records() if repeats.ranges else ():
        bounds = (figure.low, figure.high)
        texts = [duration(value) if figure.unit == DURATION else f"{value:g}" for value in bounds]
        runs = f"{figure.runs_above_zero} of {figure.runs}"
        yield figure.object, figure.measure, " to ".join(dict.fromkeys(texts)), runs, str(figure.high_seed)

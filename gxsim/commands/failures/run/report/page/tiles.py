"""The five headline metrics at the top of the page of a run."""

from itertools import accumulate

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.outage.lost_data import find_pvcs_without_pv
from gxsim.analysis.scenario.result import Result
from gxsim.commands.failures.run.report.node_grids import is_down_from_start
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.kube.state import PENDING
from gxsim.model.base.notes import UNKNOWN
from gxsim.report.common.unknown import why_data_is_unknown
from gxsim.report.page.templating import Tile
from gxsim.report.text.formatting import approximate_duration, counted, plural
from gxsim.report.text.short_names import list_whole_names
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.results.pods import PODS
from gxsim.simulation.results.volumes import VOLUMES
from gxsim.simulation.results.workloads import NODE_LOSSES, WORKLOADS
from gxsim.util.kernels.intervals import combine

NOTE_WIDTH = 48  # characters in the two lines of a tile
MIN_PENDING_S = 60.0  # every new pod is Pending for a moment


def tiles(summary: RunSummary, *, is_until_repair: bool = False) -> list[Tile]:
    """Return the headline metrics of the first run for the page.

    With *is_until_repair*, an outage that outlasts the run reads "until repair" instead of "ongoing".
    """
    longest = _longest_outage(summary, is_until_repair=is_until_repair)
    return [_services_down(summary), longest, _detection(summary), _pending(summary), _data_loss(summary)]


def _names(summary: RunSummary, impacts: list[Impact]) -> str:
    return list_whole_names(list(dict.fromkeys(map(summary.title, impacts))), NOTE_WIDTH)


def _services_down(summary: RunSummary) -> Tile:
    """Build the summary tile that counts the Services that go down in the run."""
    title, down = "Services down", summary.services_down
    value = f"{len(down)} of {summary.service_count}"
    if down:
        return Tile(title, value, _names(summary, down), "bad")
    services = [impact for impact in summary.impacts if impact.object.kind == SERVICE]
    if others := [impact for impact in services if impact.verdict is not Verdict.OK and not impact.is_preexisting]:
        effect = summary.describe(others[0]).outcome
        return Tile(title, value, f"{effect}: {_names(summary, others[:1])}", "warn")
    already = sum(impact.is_preexisting for impact in services)
    note = f"{already} more {plural(already, 'was', 'were')} already down" if already else "at any time"
    if summary.ongoing and already:
        return Tile(title, value, note, "bad")
    return Tile(title, value, note, "good" if summary.service_count else "")


def _longest_outage(summary: RunSummary, *, is_until_repair: bool) -> Tile:
    """Build the summary tile with the longest outage.

    A permanent outage reads ``until repair`` if *is_until_repair*, and otherwise ``ongoing`` with its downtime so far.
    """
    title = "Longest outage"
    if not summary.outages:
        if summary.result.verdict >= Verdict.OUTAGE or summary.result.verdict is Verdict.UNKNOWN:
            return Tile(title, "–", "see the table below")
        return Tile(title, "none", "nothing goes down", "good")
    worst = max(summary.outages, key=lambda item: (item.verdict, round(item.observed_s), not item.dependency))
    downtime = approximate_duration(worst.observed_s)
    if worst.verdict is Verdict.PERMANENT_OUTAGE:
        if is_until_repair:
            return Tile(title, "until repair", summary.title(worst), "bad")
        return Tile(title, "ongoing", f"{summary.title(worst)}, {downtime} so far", "bad")
    return Tile(title, downtime, summary.title(worst), "bad")


def _detection(summary: RunSummary) -> Tile:
    """Build the tile with the longest time to detect a failed node, or else a dead pod."""
    title, result = "Detected after", summary.result
    failures = [item for item in NODE_LOSSES.read(result.tables) if not is_down_from_start(result, item)]
    if undetected := [item.node for item in failures if item.noticed_s is None]:
        return Tile(title, "not detected", f"failure of {list_whole_names(undetected, NOTE_WIDTH)}", "warn")
    if detected := [(item.noticed_s - item.lost_s, item.node) for item in failures if item.noticed_s is not None]:
        delay_s, node = max(detected)
        return Tile(title, approximate_duration(delay_s), f"{node} is marked NotReady")
    delays = [(pod.undetected_s, pod.workload) for pod in PODS.read(result.tables) if pod.undetected_s]
    if not delays:
        return Tile(title, "–", "no failure goes undetected")
    delay_s, workload = max(delays)
    return Tile(title, approximate_duration(delay_s), f"a dead pod of {summary.short_name(workload)} stays Ready")


def _pending(summary: RunSummary) -> Tile:
    """Build the tile that counts the pods that are Pending at the end of the run."""
    title, workloads = "Pods Pending at the end", WORKLOADS.read(summary.result.tables)
    if pending := {summary.short_name(item.workload): item.pending for item in workloads if item.pending}:
        return Tile(title, str(sum(pending.values())), list_whole_names(list(pending), NOTE_WIDTH), "bad")
    if peak := _peak_pending(summary.result):
        return Tile(title, "0", f"up to {peak} earlier, for over a minute", "warn")
    return Tile(title, "0", "every pod has a node", "good")


def _peak_pending(result: Result) -> int:
    """Return the most pods at once that are Pending for longer than ``MIN_PENDING_S``, but not at the end."""
    changes = [result.timeline.changes(name) for name in ("pod_exists", "pod_node")]
    times_s, pods, values = combine([(series.times_s, series.rows, series.values) for series in changes], [0, PENDING])
    are_pending = (values[:, 0] > 0) & (values[:, 1] == PENDING)
    since_s, steps = dict[int, float](), list[tuple[float, int]]()
    for time_s, pod, is_pending in zip(times_s.tolist(), pods.tolist(), are_pending.tolist(), strict=True):
        if is_pending:
            since_s.setdefault(pod, time_s)
        elif time_s - (from_s := since_s.pop(pod, time_s)) > MIN_PENDING_S:
            steps += [(from_s, 1), (time_s, -1)]
    return max(accumulate(step for _, step in sorted(steps)), default=0)


def _data_loss(summary: RunSummary) -> Tile:
    title, result = "Data loss", summary.result
    if lost := [impact for impact in summary.caused if impact.effect is Effect.DATA_LOST]:
        return Tile(title, counted(len(lost), "store"), _names(summary, lost), "bad")
    if copies := [impact for impact in summary.caused if impact.effect is Effect.COPY_LOST]:
        return Tile(title, counted(len(copies), "replica"), _names(summary, copies), "warn")
    if emptied := [impact for impact in summary.caused if impact.effect is Effect.STARTS_EMPTY]:
        count = len({impact.name for impact in emptied})
        return Tile(title, counted(count, "workload"), f"emptyDir: {_names(summary, emptied)}", "warn")
    if moved := [impact for impact in summary.caused if impact.effect is Effect.LEAVES_FILES]:
        return Tile(title, "left behind", f"hostPath: {_names(summary, moved)}", "warn")
    claims = find_pvcs_without_pv(result.state, result.case.cluster, sorted(_find_pods_on_failed_nodes(result)))
    if why := why_data_is_unknown(result.state, len(claims)):
        return Tile(title, UNKNOWN, why, "warn")
    if unreachable := sum(volume.unreachable_s > 0 for volume in VOLUMES.read(summary.result.tables)):
        return Tile(title, "none", f"if the disks survive; {counted(unreachable, 'volume')} unreachable", "warn")
    return Tile(title, "none", "no volume is lost", "good")


def _find_pods_on_failed_nodes(result: Result) -> set[int]:
    """Return the rows of the pods that were on a node when it failed."""
    timeline, pods = result.timeline, set[int]()
    for failure in NODE_LOSSES.read(result.tables):
        is_on_node = timeline.at("pod_node", failure.lost_s) == result.state.node_index[failure.node]
        pods.update(np.flatnonzero(is_on_node & (timeline.at("pod_exists", failure.lost_s) > 0)).tolist())
    return pods

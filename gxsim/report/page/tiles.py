"""The five headline metrics at the top of the page of a run."""

from itertools import accumulate
from typing import NamedTuple

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.scenario.result import Result
from gxsim.kube.state import PENDING
from gxsim.model.base.notes import UNKNOWN
from gxsim.report.run.data_loss import why_data_loss_is_unknown
from gxsim.report.run.effect import Effect, Topic
from gxsim.report.run.impact import Impact
from gxsim.report.run.node_grids import is_down_from_start
from gxsim.report.text.formatting import approximate_duration, counted, plural
from gxsim.report.text.grid import Tone
from gxsim.report.text.short_names import fit_names
from gxsim.util.kernels.intervals import combine

NOTE_WIDTH = 48  # characters in the two lines of a tile
MIN_PENDING_S = 60.0  # every new pod is Pending for a moment


class Tile(NamedTuple):
    """A metric with a short note on what it counts."""

    title: str
    value: str
    note: str
    tone: Tone = ""


def tiles(impact: Impact, *, is_until_repair: bool = False) -> list[Tile]:
    """Return the headline metrics of the first run for the page.

    With *is_until_repair*, an outage that outlasts the run reads "until repair" instead of "ongoing".
    """
    longest = _longest_outage(impact, is_until_repair=is_until_repair)
    return [_services_down(impact), longest, _detection(impact), _pending(impact), _data_loss(impact)]


def _names(impact: Impact, effects: list[Effect]) -> str:
    return fit_names(list(dict.fromkeys(map(impact.title, effects))), NOTE_WIDTH)


def _services_down(impact: Impact) -> Tile:
    """Build the summary tile that counts the Services that go down in the run."""
    title, down = "Services down", impact.services_down
    value = f"{len(down)} of {impact.service_count}"
    if down:
        return Tile(title, value, _names(impact, down), "bad")
    if others := [item for item in impact.caused if item.topic is Topic.SERVICE and item.verdict is not Verdict.OK]:
        return Tile(title, value, f"{others[0].impact}: {_names(impact, others[:1])}", "warn")
    already = sum(
        item.is_baseline and item.verdict is not Verdict.OK for item in impact.effects if item.topic is Topic.SERVICE
    )
    note = f"{already} more {plural(already, 'was', 'were')} already down" if already else "at any time"
    if impact.ongoing and already:
        return Tile(title, value, note, "bad")
    return Tile(title, value, note, "good" if impact.service_count else "")


def _longest_outage(impact: Impact, *, is_until_repair: bool) -> Tile:
    """Build the summary tile with the longest outage.

    A permanent outage reads ``until repair`` if *is_until_repair*, and otherwise ``ongoing`` with its downtime so far.
    """
    title = "Longest outage"
    if not impact.outages:
        if impact.verdict >= Verdict.OUTAGE or impact.verdict is Verdict.UNKNOWN:
            return Tile(title, "–", "see the table below")
        return Tile(title, "none", "nothing goes down", "good")
    worst = max(impact.outages, key=lambda item: (item.verdict, round(item.downtime_s), not item.needs))
    downtime = approximate_duration(worst.downtime_s)
    if worst.verdict is Verdict.PERMANENT_OUTAGE:
        if is_until_repair:
            return Tile(title, "until repair", impact.title(worst), "bad")
        return Tile(title, "ongoing", f"{impact.title(worst)}, {downtime} so far", "bad")
    return Tile(title, downtime, impact.title(worst), "bad")


def _detection(impact: Impact) -> Tile:
    """Build the tile with the longest time to detect a failed node, or else a dead pod."""
    title, result = "Detected after", impact.result
    failures = [item for item in result.tables["node_losses"].rows() if not is_down_from_start(result, item)]
    if undetected := [item["node"] for item in failures if item["noticed_s"] is None]:
        return Tile(title, "not detected", f"failure of {fit_names(undetected, NOTE_WIDTH)}", "warn")
    if failures:
        delay_s, node = max((item["noticed_s"] - item["lost_s"], item["node"]) for item in failures)
        return Tile(title, approximate_duration(delay_s), f"{node} is marked NotReady")
    delays = [(pod["undetected_s"], pod["workload"]) for pod in result.tables["pods"].rows() if pod["undetected_s"]]
    if not delays:
        return Tile(title, "–", "no failure goes undetected")
    delay_s, workload = max(delays)
    return Tile(title, approximate_duration(delay_s), f"a dead pod of {impact.short_name(workload)} stays Ready")


def _pending(impact: Impact) -> Tile:
    """Build the tile that counts the pods that are Pending at the end of the run."""
    title, workloads = "Pods Pending at the end", impact.result.tables["workloads"].rows()
    if pending := {impact.short_name(item["workload"]): item["pending"] for item in workloads if item["pending"]}:
        return Tile(title, str(sum(pending.values())), fit_names(list(pending), NOTE_WIDTH), "bad")
    if peak := _peak_pending(impact.result):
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


def _data_loss(impact: Impact) -> Tile:
    title, effects = "Data loss", [effect for effect in impact.caused if effect.topic is Topic.DATA]
    if lost := [effect for effect in effects if effect.verdict is Verdict.DATA_LOSS]:
        return Tile(title, counted(len(lost), "volume"), _names(impact, lost), "bad")
    if effects:
        count = len({effect.name for effect in effects})
        return Tile(title, counted(count, "workload"), f"emptyDir or hostPath: {_names(impact, effects)}", "warn")
    if why := why_data_loss_is_unknown(impact.result):
        return Tile(title, UNKNOWN, why, "warn")
    if unreachable := sum(volume["unreachable_s"] > 0 for volume in impact.result.tables["volumes"].rows()):
        return Tile(title, "none", f"if the disks survive; {counted(unreachable, 'volume')} unreachable", "warn")
    return Tile(title, "none", "no volume is lost", "good")

"""What ``gxsim drain --all`` prints: three lines that can be forwarded, and the grids behind them."""

from collections.abc import Mapping, Sequence
from typing import Any

from gxsim.dependencies.states import FAILS, STATES
from gxsim.engine.upgrade import NO_API, NOT_BACK, REBOOTED, REPLACED
from gxsim.observe.causes import text_of_cause
from gxsim.plan.upgrade import LOST_VOLUME, NOT_READY, UPGRADES, UpgradePlan
from gxsim.plan.upgrade_outages import API_SERVER, BUDGET, PROBE, QUORUMS, SERVICES_AWAY, is_ever_away
from gxsim.report.drain_outages import (
    MOST_NAMED,
    chance,
    duration_range,
    how_long,
    how_often,
    jobs_sentence,
    lost_quorum_sentence,
    may_fail_beside,
    other_runs_sentence,
    runs_grids,
    services_sentence,
)
from gxsim.report.grid import Cell, Grid, Heading, heading, headings, row
from gxsim.report.ranges import of_first_run
from gxsim.report.survival import if_placed, obstacle_grids
from gxsim.report.words import counted, duration, listed

Row = Mapping[str, Any]
LONGEST_NAMES = 50  # characters; nodes with longer names are counted
KEEP_QUORUM = "A group keeps its majority with three members on different nodes, all up at the start."
GUARDS = {  # by what the pods of the members lack
    (BUDGET,): "need a PodDisruptionBudget, too, so that the next drain waits for them",
    (PROBE,): "need a readiness probe: without one their PodDisruptionBudget counts them as healthy before they vote",
    (BUDGET, PROBE): "need a PodDisruptionBudget and a readiness probe, too, so that the next drain waits for them",
}
STOPS = {NOT_BACK: "it is not Ready again after its reboot", NO_API: "no API server answers"}


def upgrade_lines(plan: UpgradePlan) -> list[str]:
    """Order and duration or where it stops, the Services and Jobs that suffer, and whether quorum holds."""
    costs = filter(
        None,
        [services_sentence(plan.services, plan.runs), jobs_sentence(plan.jobs, plan.runs), other_runs_sentence(plan)],
    )
    return [if_placed(_course(plan), plan.beginning), " ".join(costs), _quorum_line(plan)]


def _course(plan: UpgradePlan) -> str:
    nodes = [node for node in plan.nodes.rows() if node["outcome"] != NOT_READY]
    left_out = [node["node"] for node in plan.nodes.rows() if node["outcome"] == NOT_READY]
    if not nodes:
        return "No node is Ready, so that none is upgraded."
    text = _duration(plan, nodes) if plan.done else _stop(plan, nodes) + _other_ends(plan)
    if volumes := plan.obstacles.columns["why"].count(LOST_VOLUME):
        text += f" The local volumes of {counted(volumes, 'pod')} are deleted with their nodes."
    if bare := plan.obstacles.columns["cause"].count("bare pod"):
        text += f" It deletes {counted(bare, 'bare pod')} for good."
    return text + (f" Left out as not Ready: {listed(left_out, 3)}." if left_out else "")


def _basis(plan: UpgradePlan) -> str:
    """What the times rest on."""
    away = f"{duration(plan.away_s)} per {'new node or reboot' if plan.surge else 'reboot'}"
    assumed = [away] * plan.is_away_assumed + [f"{plan.assumed} times of pods"] * bool(plan.assumed)
    given = [away] * (not plan.is_away_assumed)
    played = [chance(plan)] * (len(plan.pods) > 0 or plan.is_drawn or plan.runs > 1)
    return "; ".join(given + [f"assumed: {', '.join(assumed)}"] * bool(assumed) + played)


def _duration(plan: UpgradePlan, nodes: Sequence[Row]) -> str:
    takes = duration_range(plan.fastest_duration_s, plan.slowest_duration_s)
    text = f"The upgrade of {counted(len(nodes), 'node')} takes {takes} ({_basis(plan)}): {_order(plan, nodes)}."
    if plan.slowest_duration_s is None:
        stops = [node["node"] for node in nodes if node["slowest_blocked"] or node["slowest_ends_s"] is None]
        often = how_often(plan.runs - plan.done_runs, plan.runs)
        text += f" {often.capitalize()} it runs into the time-out, at {listed(stops, 3)}."
    return text


def _other_ends(plan: UpgradePlan) -> str:
    """That an upgrade which stops in its first run ends with other times or seeds; empty where it never does."""
    return "" if plan.fastest_duration_s is None else f" It does not stop {how_often(plan.done_runs, plan.runs)}."


def _order(plan: UpgradePlan, nodes: Sequence[Row]) -> str:
    parts = []
    for role, outcome in (("server", REBOOTED), ("worker", REBOOTED), ("worker", REPLACED)):
        if names := [node["node"] for node in nodes if (node["role"], node["outcome"]) == (role, outcome)]:
            at_once = min(plan.surge, len(names)) if outcome == REPLACED else 1
            how = ["replaced"] * (outcome == REPLACED) + [f"{at_once if at_once > 1 else 'one'} at a time"] * (
                len(names) > 1
            )
            named = f"{role} {names[0]}" if len(names) == 1 else f"{role}s {listed(names, 3)}"
            named = (
                f"{len(names)} {role}s" if len(names) > 3 or (len(names) > 1 and len(named) > LONGEST_NAMES) else named
            )
            parts.append(" ".join([named, *how]))
    return ", then ".join(parts)


def _stop(plan: UpgradePlan, nodes: Sequence[Row]) -> str:
    stops = [(number, node) for number, node in enumerate(nodes, 1) if node["blocked"] or node["ends_s"] is None]
    number, node = stops[0]
    why = STOPS.get(node["outcome"], "its drain does not end")
    if blockers := [one for one in plan.obstacles.rows() if one["blocks"] and one["node"] == node["node"]]:
        causes = listed(list(dict.fromkeys(text_of_cause(one["cause"]) for one in blockers)))
        why = f"{listed([one['pod'] for one in blockers], 3)} block{'s' * (len(blockers) == 1)} its drain ({causes})"
    text = f"The upgrade stops at {node['node']}, node {number} of {len(nodes)}: {why}."
    later = f" at {listed([node['node'] for _, node in stops[1:]], 3)}" if stops[1:] else " nowhere else"
    if not node["blocked"]:
        played_on = f" Played on, it stops{later}." if number < len(nodes) else ""
        return f"{text}{played_on} Times rest on this: {_basis(plan)}."
    text += f" Played on with blocking pods deleted, it stops{later}"
    if any(one["ends_s"] is None for one in nodes):
        return f"{text} ({_basis(plan)})."
    slowest = [one["slowest_ends_s"] for one in nodes]
    takes = duration_range(max(one["fastest_ends_s"] for one in nodes), None if None in slowest else max(slowest))
    return f"{text}, and takes {takes} without the waits ({_basis(plan)})."


def _quorum_line(plan: UpgradePlan) -> str:
    groups = [one for one in plan.quorums.rows() if one["group"] != API_SERVER]
    api = [f" The API server is away {_when(plan, one)}." for one in plan.quorums.rows() if one["group"] == API_SERVER]
    kept = [one for one in groups if not is_ever_away(one)]
    if text := lost_quorum_sentence(plan.quorums, lambda group: _when(plan, group)):
        text += f" It holds for {listed([one['group'] for one in kept], 3)}." if kept else ""
    elif kept:
        counts = [f"{one['group']} (at least {one['lowest_up']} of {one['members']} up)" for one in kept]
        text = f"Quorum holds throughout: {listed(counts, MOST_NAMED + 1)}."
    else:
        text = "Quorum is unknown: the input shows no consensus group; consensusGroups in a Model state them."
    return "".join([text, *api])


def _when(plan: UpgradePlan, outages: Row) -> str:
    nodes = f" (at {listed(outages['all_nodes'], 3)})" if outages["all_nodes"] else " (from the start)"
    return f"{how_long(outages, plan.runs, 'for ')}{nodes}"


def upgrade_grids(plan: UpgradePlan) -> list[Grid]:
    """The nodes in order, the Services that are away, the consensus groups, and the obstacles."""
    obstacles = (of_first_run(grid, plan.runs) for grid in obstacle_grids(plan.obstacles))
    grids = [_services(plan), _quorums(plan), *runs_grids(plan), *obstacles]
    return [of_first_run(_nodes(plan), plan.runs, "Evicted and outcome"), *(grid for grid in grids if grid.rows)]


def _nodes(plan: UpgradePlan) -> Grid:
    rows = tuple(
        row(
            node["node"],
            node["role"],
            str(node["evicted"]),
            _time(node["fastest_drain_s"], node["slowest_drain_s"]),
            _time(node["fastest_ends_s"], node["slowest_ends_s"]),
            Cell(
                "blocked, then " * node["blocked"] + node["outcome"] + ", stays cordoned" * node["stays_cordoned"],
                "warn" if node["outcome"] == NOT_READY else "bad" if node["blocked"] or node["ends_s"] is None else "",
            ),
        )
        for node in plan.nodes.rows()
    )
    columns = (
        heading(UPGRADES["node"]),
        heading(UPGRADES["role"], 96),
        *headings(UPGRADES, "evicted", "drain_s", "ends_s", "outcome"),
    )
    note = "Pods that block a drain are deleted after the time-out, to show all obstacles. Times leave that wait out."
    note = note if any(plan.nodes.columns["blocked"]) else ""
    return Grid(name=UPGRADES.name, title="Nodes", note=note, columns=columns, rows=rows)


def _time(fastest_s: float | None, slowest_s: float | None) -> str:
    return duration(None) if fastest_s is None else duration_range(fastest_s, slowest_s)


def _services(plan: UpgradePlan) -> Grid:
    rows = tuple(
        row(
            one["service"],
            Cell(how_long(one, plan.runs) + may_fail_beside(one), "bad")
            if one["state"] == STATES[FAILS]
            else Cell(f"may: {how_long(one, plan.runs)}", "warn"),
            listed(one["all_nodes"], 2),
            one["needs"] or "–",
        )
        for one in plan.services.rows()
    )
    columns = (
        *headings(SERVICES_AWAY, "service", "away_s"),
        heading(SERVICES_AWAY["nodes"]),
        Heading("Lacks", least_width=110),
    )
    legend = "For: all outages together."
    return Grid(name=SERVICES_AWAY.name, title="Services that are away", legend=legend, columns=columns, rows=rows)


def _quorums(plan: UpgradePlan) -> Grid:
    rows = tuple(
        row(
            one["group"],
            *(str(one[name]) for name in ("members", "needed", "lowest_up")),
            Cell(how_long(one, plan.runs), "bad") if is_ever_away(one) else "–",
        )
        for one in plan.quorums.rows()
        if one["group"] != API_SERVER
    )
    lost = heading(QUORUMS["away_s"])._replace(title="No majority")
    columns = (*headings(QUORUMS, "group", "members", "needed", "fewest_up"), lost)
    return Grid(name=QUORUMS.name, title="Quorum", note=_advice(plan), columns=columns, rows=rows)


def _advice(plan: UpgradePlan) -> str:
    """What the groups that lose their majority lack to keep it; empty where none loses it."""
    lost = [one["group"] for one in plan.quorums.rows() if is_ever_away(one) and one["members"]]
    sentences = [
        f"The members of {listed(groups, MOST_NAMED)} {advice}."
        for lacking, advice in GUARDS.items()
        if (groups := [group for group in lost if plan.unguarded.get(group) == lacking])
    ]
    return " ".join([KEEP_QUORUM, *sentences]) if lost else ""

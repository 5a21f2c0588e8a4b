"""Nodes with a common cause fail together: zones, regions, partitions and failure domains."""

from pathlib import Path

import numpy as np
import pytest

import gxsim
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.result import Result
from gxsim.errors import ScenarioError
from gxsim.util.kernels.intervals import at
from tests.support.messages import Like
from tests.support.small_runs import Object, app, node, run, stop, write

NODES = [node(f"n{i}", zone="aabc"[i], region="xxxy"[i], rack="1122"[i]) for i in range(4)]
ALL = {"nodes": ["n0", "n1", "n2", "n3"]}
RACKS = [{"name": "rack-1", "nodes": ["n0", "n1"]}, {"name": "rack-2", "nodeSelector": {"rack": "2"}}]
BOTH = {"failureDomains": ["rack-1", "rack-2"]}
RANDOM = {"mtbf": "10h", "mttr": "30m"}
YEAR_S = 365 * 86_400.0


def together(result: Result) -> set[tuple[str, ...]]:
    return {event.targets for event in result.timeline.fault_events}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "action", "selector", "groups"),
    [
        ("NodeChaos", "node-stop", ALL, ["n0", "n1", "n2", "n3"]),
        ("ZoneChaos", "zone-outage", ALL, ["n0 n1", "n2", "n3"]),
        ("ZoneChaos", "region-outage", ALL, ["n0 n1 n2", "n3"]),
        ("NetworkChaos", "partition", {"nodes": ["n0", "n2"]}, ["n0 n2"]),
        ("NodeChaos", "node-stop", BOTH, ["n0 n1", "n2 n3"]),
        ("NodeChaos", "kubelet-stop", BOTH, ["n0 n1", "n2 n3"]),
        ("ZoneChaos", "zone-outage", BOTH, ["n0 n1", "n2 n3"]),
        ("NetworkChaos", "partition", BOTH, ["n0 n1", "n2 n3"]),
    ],
)
def test_each_cause_has_one_clock(tmp_path: Path, kind: str, action: str, selector: Object, groups: list[str]) -> None:
    fault = {"kind": kind, "action": action, "selector": selector, **RANDOM}
    result = run(tmp_path, NODES, [fault], "4d", failureDomains=RACKS)
    times_s = [event.time_s for event in result.timeline.fault_events]
    assert together(result) == {tuple(group.split()) for group in groups}
    assert len(set(times_s)) == len(times_s)


@pytest.mark.slow
@pytest.mark.parametrize(("zones", "hours", "tolerance"), [("aac", 87.6, 0.2), ("abc", 2.61, 0.6)])
def test_hours_without_quorum_are_those_of_the_closed_form(
    tmp_path: Path, zones: str, hours: float, tolerance: float
) -> None:
    """A zone is down with q = 1%: q of a year with two servers in one, 3q²(1 - q) + q³ with three zones.

    Ten years have some 440 and 26 outages of exponential length; the tolerances are about three and two deviations.
    """
    servers = [node(f"n{i}", server=True, zone=zone) for i, zone in enumerate(zones)]
    fault = {"kind": "ZoneChaos", "action": "zone-outage", "mtbf": "198h", "mttr": "2h"}
    case = load(write(tmp_path, servers, [fault | {"selector": {"nodes": ["n0", "n1", "n2"]}}], "365d"))
    lost_s = 0.0
    for seed in range(10):
        future = next(
            simulate_failures(
                SimulationStart(case, seed), (), [RunSpec(faults=case.scenario.faults, horizon_s=YEAR_S)], ["quorum"]
            )
        )
        lost_s += sum(row["to_s"] - row["from_s"] for row in future.tables["quorum"].rows() if not row["quorum"])
    assert lost_s / 10 / 3600 == pytest.approx(hours, rel=tolerance)


def test_a_node_is_back_when_the_last_of_its_faults_is_over(tmp_path: Path) -> None:
    domains = [*RACKS, {"name": "pdu", "nodes": ["n1", "n2"]}]
    cut = stop("20m", "40m", failureDomains=["pdu"]) | {"kind": "NetworkChaos", "action": "partition"}
    faults = [stop("10m", "20m", failureDomains=["rack-1"]), cut, stop("15m", "30m", failureDomains=["pdu"])]
    losses = run(tmp_path, NODES + app("web", 4), faults, failureDomains=domains).tables["node_losses"]
    spans = {(row["node"], row["lost_s"], row["back_s"]) for row in losses.rows()}
    assert spans == {("n0", 600, 1800), ("n1", 600, 3600), ("n2", 900, 3600)}


def test_each_switch_of_a_step_is_a_partition_of_its_own(tmp_path: Path) -> None:
    cut = stop("1m", "5m", **BOTH) | {"kind": "NetworkChaos", "action": "partition"}
    workflow = {"kind": "Workflow", "action": "serial", "at": "1m", "steps": [cut, stop("1m", "1m", nodes=["n0"])]}
    timeline = run(tmp_path, NODES, [workflow], failureDomains=RACKS).timeline
    assert [(one.near.nodes, one.begin_s, one.end_s) for one in timeline.degradations] == [
        ((0, 1), 120, 420),
        ((2, 3), 120, 420),
    ]
    assert list(at(*timeline.changes("node_down").for_row(0), np.array([450.0, 500.0]))) == [0, 1]


def test_a_lost_domain_is_the_first_cause(tmp_path: Path) -> None:
    objects = NODES + app("web", nodeSelector={"rack": "2"})
    result = run(tmp_path, objects, [stop("10m", "5m", failureDomains=["rack-2"])], failureDomains=RACKS)
    assert list(result.tables["failing"].columns["first_cause"]) == ["FailureDomain/rack-2"]


def test_lose_takes_a_domain_as_it_takes_a_zone(tmp_path: Path) -> None:
    write(tmp_path, NODES + app("web"), [], "1h", failureDomains=RACKS)
    answer = gxsim.lose([tmp_path / "cluster.yaml", tmp_path / "model.yaml"], "domain/rack-2")
    assert list(answer.node_losses.columns["node"]) == ["n2", "n3"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("domains", "more", "file", "message"),
    [
        ([], {}, "scenario", "'rack-1'...failureDomains..."),
        (RACKS[1:], {}, "scenario", "'rack-1'...'rack-2'?"),
        (RACKS, {"mode": "one"}, "scenario", "mode one..."),
        (RACKS, {"selector": {"failureDomains": ["rack-1"], "nodes": ["n3"]}}, "scenario", "no node ... rack-1"),
        (RACKS + RACKS, {}, "model", "failureDomains[2].name: 'rack-1' ...failureDomains[0]"),
        ([{"name": "rack-1"}], {}, "model", "nodes ... nodeSelector"),
        ([{"name": "rack-1", "nodes": ["n00"]}], {}, "model", "'n00'...'n0'?"),
        ([{"name": "rack-1", "nodeSelector": {"rak": "1"}}], {}, "model", "label 'rak'...'rack'?"),
    ],
)
def test_a_wrong_domain_is_named_with_its_line(
    tmp_path: Path, domains: list[Object], more: Object, file: str, message: str
) -> None:
    with pytest.raises(ScenarioError, match=rf"{file}\.yaml:\d+") as error:
        run(tmp_path, NODES, [stop("1m", "1m", failureDomains=["rack-1"]) | more], failureDomains=domains)
    assert str(error.value) == Like(f"...{message}")


@pytest.mark.slow
@pytest.mark.parametrize("when", [RANDOM, {"schedule": "2h", "duration": "30m"}])
def test_the_mode_of_a_zone_outage_counts_whole_zones(tmp_path: Path, when: Object) -> None:
    fault = {"kind": "ZoneChaos", "action": "zone-outage", "selector": ALL, "mode": "one", **when}
    assert together(run(tmp_path, NODES, [fault], "8d")) == {("n0", "n1"), ("n2",), ("n3",)}

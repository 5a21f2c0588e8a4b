"""Test requests behind an nginx upstream, across partitions, without DNS, and during a total outage."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.report.render import render
from gxsim.loader.case import Case
from tests.support.builders import dump_yaml
from tests.support.cases.traffic import paths, scale
from tests.support.small_world import HOST, path, small_world

FIXED = {"step": "*", "serviceTime": "1ms", "scv": 0, "servers": 50, "source": "chosen"}
FRONT = {"namespaces": ["default"], "labelSelectors": {"app": "front"}}
TO_FRONT = [path("page", ["proxy", "default/front"], connectTimeout="1s")]
DURING = {"at": "200s", "duration": "200s"}
LINKS_CUT = {"kind": "NetworkChaos", "action": "partition", "selector": {"nodes": ["two"]}, **DURING}
BETWEEN_NODES = {**LINKS_CUT, "target": {"nodes": ["one"]}}


def phases(case: Case, population: str = "all", name: str = "all") -> dict[str, dict[str, Any]]:
    rows = paths(case).tables["paths"].rows()
    return {row["phase"]: row for row in rows if (row["path"], row["population"]) == (name, population)}


def during(case: Case, population: str, column: str = "answered_percent") -> float:
    """The mean of *column* over the slots from 270 s to 400 s: the fault lasts, and has been detected."""
    rows = paths(case).tables["traffic_over_time"].rows()
    values = [r[column] for r in rows if r["population"] == population and r["from_s"] >= 270 and r["to_s"] <= 400]
    return float(sum(values) / len(values))


def upstream(step: str, **fields: Any) -> dict[str, Any]:
    return {**FIXED, "step": step, "upstream": {"source": "chosen", **fields}}


# ---- nginx ----------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_only_server_of_an_upstream_never_rests(tmp_path: Path) -> None:
    """Of exponential service times e^-5 are longer than five means, and no other request fails."""
    station = {**upstream("default/back", readTimeout="5ms"), "scv": 1}
    case = small_world(tmp_path, paths=[path("page", ["default/back"])], stations=[station])
    assert phases(case)["before"]["answered_percent"] == pytest.approx(99.33, abs=0.15)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("writes", "next_upstream", "percent"),
    [(False, ["timeout"], 100), (True, ["timeout"], 50), (True, ["timeout", "nonIdempotent"], 100)],
)
def test_a_write_that_was_sent_is_passed_on_only_if_the_upstream_says_so(
    tmp_path: Path, writes: bool, next_upstream: list[str], percent: float
) -> None:
    hang = {"kind": "PodChaos", "action": "pod-unresponsive", "selector": FRONT, "mode": "one", **DURING}
    station = upstream("default/front", readTimeout="1s", maxFails=0, nextUpstream=next_upstream)
    route = path("page", ["default/front"], writes=writes)
    case = small_world(tmp_path, faults=[hang], paths=[route], stations=[station])
    assert during(case, "all") == pytest.approx(percent, abs=1)


@pytest.mark.slow
def test_a_hanging_pod_costs_the_writes_of_one_time_out_and_then_one_in_each_rest(tmp_path: Path) -> None:
    """nginx 1.31.1 with a server that hung for 360 s answered 29 of 9,084 POSTs with 504, and no GET."""
    hang = {"kind": "PodChaos", "action": "pod-unresponsive", "selector": FRONT, "mode": "one"}
    users = {"name": "users", "latitude": 0, "longitude": 0, "edge": "one", "rate": 50, "source": "chosen"}
    routes = [path(name, ["default/front"], share=0.5, writes=name == "post") for name in ("get", "post")]
    case = small_world(
        tmp_path,
        faults=[{**hang, "at": "100s", "duration": "360s"}],
        populations=[users],
        paths=routes,
        stations=[upstream("default/front", readTimeout="1s")],
    )
    assert phases(case, "users", "post")["undetected"]["no_answer"] == pytest.approx(29, abs=12)


@pytest.mark.slow
@pytest.mark.parametrize(("zone", "least", "most"), [(True, 10, 41), (False, 139, 16 * 29)])
def test_each_worker_of_an_edge_learns_by_itself_of_a_hanging_pod(tmp_path: Path, zone: bool, least: int, most: int):
    """The same with 16 workers: 24 with a zone, and 139 without, though two workers had 69 % of the connections."""
    hang = {"kind": "PodChaos", "action": "pod-unresponsive", "selector": FRONT, "mode": "one"}
    users = {"name": "users", "latitude": 0, "longitude": 0, "edge": "one", "rate": 50, "source": "chosen"}
    routes = [path(name, ["proxy", "default/front"], share=0.5, writes=name == "post") for name in ("get", "post")]
    proxy = {"step": "proxy", "serviceTime": "1ms", "servers": 16, "source": "chosen"}
    case = small_world(
        tmp_path,
        faults=[{**hang, "at": "100s", "duration": "360s"}],
        populations=[users],
        paths=routes,
        stations=[proxy, upstream("default/front", readTimeout="1s", zone=zone)],
    )
    assert least <= phases(case, "users", "post")["undetected"]["no_answer"] <= most


@pytest.mark.slow
def test_a_write_is_passed_on_when_no_connection_stood(tmp_path: Path) -> None:
    route = path("page", ["default/front"], writes=True, connectTimeout="1s")
    case = small_world(tmp_path, loss=("two", "200s", "200s"), paths=[route], stations=[upstream("default/front")])
    assert phases(case, "easterners")["undetected"]["answered_percent"] == pytest.approx(100, abs=0.1)


# ---- partitions -----------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("station", "percent"),
    [(FIXED, 50), ({**FIXED, "balancing": "roundRobin"}, 50), (upstream("default/front"), 100)],
    ids=["iptables", "ipvs", "upstream"],
)
def test_users_of_a_node_that_is_cut_off_from_other_nodes_reach_its_pods(
    tmp_path: Path, station: dict[str, Any], percent: float
) -> None:
    """Its kube-proxy still lists both pods, of which one is on its side."""
    case = small_world(tmp_path, faults=[BETWEEN_NODES], paths=TO_FRONT, stations=[station, FIXED])
    assert during(case, "westerners") == pytest.approx(percent, abs=3)


@pytest.mark.slow
@pytest.mark.parametrize("station", [FIXED, {**FIXED, "connections": 8}, upstream("default/front")])
def test_callers_on_the_side_of_the_control_plane_leave_the_pods_beyond(tmp_path: Path, station: dict) -> None:
    case = small_world(tmp_path, faults=[BETWEEN_NODES], paths=TO_FRONT, stations=[station, FIXED])
    assert during(case, "easterners") == pytest.approx(100, abs=0.1)


@pytest.mark.slow
def test_a_partition_without_a_target_cuts_users_off_too(tmp_path: Path) -> None:
    assert during(small_world(tmp_path, faults=[LINKS_CUT], paths=TO_FRONT), "westerners") == 0


@pytest.mark.slow
def test_a_node_that_is_cut_off_and_stopped_answers_no_user(tmp_path: Path) -> None:
    stop = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["two"]}, **DURING}
    assert during(small_world(tmp_path, faults=[BETWEEN_NODES, stop], paths=TO_FRONT), "westerners") == 0


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "percent"), [(BETWEEN_NODES, 50), (LINKS_CUT, 100)])
def test_the_public_name_leaves_only_a_node_that_users_cannot_reach(tmp_path: Path, fault: dict, percent: int) -> None:
    dns = {"name": "example.org", "ttl": "1s", "change": "10s", "source": "chosen"}
    case = small_world(tmp_path, faults=[fault], paths=TO_FRONT, dns=dns)
    assert during(case, "westerners") == pytest.approx(percent, abs=3)


# ---- the dependency graph -------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(("need", "percent"), [({}, 0), ({"kind": "degrades"}, 100), ({"label": "inferred"}, 100)])
def test_a_pod_answers_with_errors_while_a_stated_need_fails(tmp_path: Path, need: dict, percent: int) -> None:
    needs = [{"from": "Deployment/front", "to": "Service/back", **need}]
    case = small_world(tmp_path, faults=[scale("default/Deployment/back", 0, "200s")], paths=TO_FRONT, needs=needs)
    assert during(case, "all") == percent
    assert any(row["needs_unmet"] for row in phases(case).values()) == (percent == 0)


def without_dns(folder: Path, fault: dict[str, Any] | None = None, node: str = "one", **model: Any) -> Case:
    """The small world with CoreDNS on *node*; from 200 s on it is gone, unless there is another *fault*."""
    small_world(folder, **model)
    pod_spec = {"nodeSelector": {HOST: node}, "containers": [{"name": "dns", "image": "coredns"}]}
    pod = {"metadata": {"labels": {"app": "dns"}}, "spec": pod_spec}
    deployment = {"selector": {"matchLabels": {"app": "dns"}}, "template": pod}
    service = {"selector": {"app": "dns"}, "ports": [{"port": 53}]}
    objects = [
        {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": "kube-system"}, "spec": spec}
        for version, kind, name, spec in (
            ("apps/v1", "Deployment", "coredns", deployment),
            ("v1", "Service", "kube-dns", service),
        )
    ]
    (folder / "dns.yaml").write_text(dump_yaml(objects))
    scenario = yaml.safe_load((folder / "scenario.yaml").read_text())
    scenario["spec"]["manifests"].append("dns.yaml")
    scenario["spec"] |= {
        "faults": [fault or scale("kube-system/Deployment/coredns", 0, "200s")],
        "dataPlane": ["traffic"],
    }
    (folder / "scenario.yaml").write_text(yaml.safe_dump(scenario))
    return load(folder / "scenario.yaml")


@pytest.mark.slow
def test_calls_that_look_a_name_up_fail_without_dns(tmp_path: Path) -> None:
    outage = phases(without_dns(tmp_path))["outage"]
    assert outage["no_lookup"] == outage["sent"] > 0


@pytest.mark.slow
@pytest.mark.parametrize("station", [{**FIXED, "pool": 50}, {**FIXED, "connections": 4}, upstream("default/back")])
def test_open_connections_go_on_without_dns(tmp_path: Path, station: dict) -> None:
    case = without_dns(tmp_path, stations=[{**station, "step": "default/back"}, FIXED])
    assert phases(case)["before"]["answered_percent"] == 100
    assert list(phases(case)) == ["before"]


@pytest.mark.slow
@pytest.mark.parametrize(("node", "percent"), [("two", 50), ("one", 0)])
def test_a_node_that_is_cut_off_looks_names_up_on_its_own_side(tmp_path: Path, node: str, percent: int) -> None:
    assert during(without_dns(tmp_path, BETWEEN_NODES, node), "westerners") == pytest.approx(percent, abs=3)


@pytest.mark.slow
def test_run_and_paths_lose_the_same_requests_without_dns(tmp_path: Path) -> None:
    case = without_dns(tmp_path)
    assert simulate(case).tables["paths"].columns["no_lookup"] == paths(case).tables["paths"].columns["no_lookup"]


# ---- phases and headlines -------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_stop_is_not_averaged_with_a_time_in_which_a_replica_is_missing(tmp_path: Path) -> None:
    faults = [scale("default/Deployment/front", 0, "100s"), scale("default/Deployment/front", 1, "200s")]
    rows = phases(small_world(tmp_path, faults=faults))
    assert rows["stopped"]["lasts_s"] == pytest.approx(100, abs=15)
    assert rows["stopped"]["answered_percent"] < 0.1
    assert rows["outage"]["answered_percent"] > 99.9


@pytest.mark.slow
def test_an_outage_that_is_a_stop_as_a_whole_keeps_its_name(tmp_path: Path) -> None:
    rows = phases(small_world(tmp_path, faults=[scale("default/Deployment/front", 0, "100s")]))
    assert list(rows) == ["before", "undetected", "outage"]


@pytest.mark.slow
def test_the_rate_of_requests_is_named_beside_the_figures(tmp_path: Path) -> None:
    titles = {grid.name: grid.title for grid in render(paths(small_world(tmp_path))).details()}
    assert "100 requests/s" in titles["paths"]
    assert "100 requests/s" in titles["saturation"]

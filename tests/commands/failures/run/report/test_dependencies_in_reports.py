"""Dependencies in reports: across partitions, by cluster DNS names, in init containers, and after a node failure."""

import re
from pathlib import Path

import pytest

import gxsim
from gxsim.commands.failures.run.report.details import leaders
from gxsim.commands.failures.run.report.summary import RunSummary
from tests.support.cases.dependencies import (
    PROBE,
    application,
    deployment,
    edges,
    file_of,
    mounting,
    need,
    node,
    obj,
    own,
    printed,
    scenario,
    service,
    shop,
    stateful,
    states,
    stop,
    text,
)
from tests.support.cases.web_app import saved

SOURCE = {"source": "chosen"}


# ---- requests across a cut ------------------------------------------------------------------------------------------


def answered(folder: Path, near: str, far: str, *needs: dict, **model: object) -> float:
    """The share of requests to web that are answered in an hour, half of which *near* is cut off from *far*."""
    server = node("s")
    server["metadata"]["labels"]["node-role.kubernetes.io/control-plane"] = ""
    stores = [node(name, "store") for name in "xyz"]
    cluster, _ = shop(folder, more=[server, *stores, *stateful("kv", 3)])
    model = own(
        folder,
        "Model",
        "needs.json",
        needs=list(needs),
        edges=[{"name": "nginx", "nodes": ["a"], **SOURCE}],
        populations=[{"name": "eu", "latitude": 50, "longitude": 9, "edge": "a", "rate": 1, **SOURCE}],
        paths=[{"name": "page", "steps": ["nginx", "shop/web"], "share": 1, **SOURCE}],
        stations=[{"step": "*", "serviceTime": "2ms", "servers": 8, **SOURCE}],
        **model,
    )
    ends = {"selector": {"nodes": list(near)}, "target": {"nodes": list(far)}}
    cut = {"kind": "NetworkChaos", "action": "partition", "at": "10m", "duration": "30m", **ends}
    result = gxsim.run(scenario([cluster, model], cut, dataPlane=["traffic"], expect=["answered(page) > 0%"]))
    return result.verdicts[0].observed / 100


@pytest.mark.slow
@pytest.mark.parametrize(
    ("near", "far", "share"),
    [
        ("abcxyz", "s", 1.0),
        ("abc", "sxyz", 1.0),
        ("ac", "bsxyz", 0.5),
        ("ab", "csxyz", 0.5),
        ("a", "b", 0.5),
        ("a", "c", 1.0),
    ],
)
def test_a_stated_need_fails_requests_only_across_the_cut(tmp_path: Path, near: str, far: str, share: float) -> None:
    needs = need("web", "db"), need("db", "cache")
    assert answered(tmp_path, near, far, *needs) == pytest.approx(share, abs=0.03)


@pytest.mark.slow
@pytest.mark.parametrize(("near", "far", "share"), [("axy", "zbcs", 1.0), ("ax", "yzbcs", 0.5)])
def test_a_pod_has_a_consensus_group_on_the_side_of_its_majority(tmp_path: Path, near, far, share) -> None:
    group = {"name": "kv", "namespace": "shop", "podSelector": {"app": "kv"}, "rejoinsEmpty": True, **SOURCE}
    needed = {"from": "Deployment/web", "to": "ConsensusGroup/kv"}
    assert answered(tmp_path, near, far, needed, consensusGroups=[group]) == pytest.approx(share, abs=0.03)


# ---- names of the cluster -------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("host", ["kv-0.kv", "kv-0.kv.shop", "kv-0.kv.shop.svc.cluster.local", "alias"])
def test_the_name_of_a_pod_resolves_behind_a_cluster_ip(tmp_path: Path, host: str) -> None:
    alias = obj("Service", "alias", spec={"type": "ExternalName", "externalName": "kv-0.kv.shop.svc.cluster.local"})
    more = [node("x", "store"), node("y", "store"), *stateful("kv", 2), alias]
    files = shop(tmp_path, more=more, env=[{"name": "KV_HOST", "value": host}])
    assert {states(gxsim.lose(files, name)).get("shop/web") for name in "xy"} == {"may fail", None}


@pytest.mark.slow
@pytest.mark.parametrize("host", ["old.shop.svc.cluster.local", "old.shop.svc", "db.svc", "db.shop.cluster.local"])
def test_a_name_of_the_cluster_is_never_external(tmp_path: Path, host: str) -> None:
    files = shop(tmp_path, env=[{"name": "OLD_HOST", "value": host}])
    assert edges(*files) == [("", f"Unresolved/{host}", "answer")]
    result = gxsim.lose(files, "b")
    assert any(note.category == "unknown" and host in note.subject for note in result.notes)
    assert result.beginning.unknown_needs == (4, 4)
    (given := tmp_path / "given.yaml").write_text(printed("graph", "-f", files[0], "-o", "yaml"))
    assert text(gxsim.lose([files[0], given], "b")) == text(result)


@pytest.mark.parametrize("host", ["www.db", "api.svc.example.org"])
def test_an_outside_host_that_looks_alike_stays_external(tmp_path: Path, host: str) -> None:
    assert edges(file_of(tmp_path, deployment("web", {"PAY_HOST": host}))) == [("", f"External/{host}", "answer")]


# ---- init containers and nginx --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("script", "variables", "kinds"),
    [
        ("migrate up", {}, ["start"]),
        ("until nc -z db 5432; do sleep 1; done; migrate up", {}, ["start"]),
        ("migrate up", {"DB_HOST": "db"}, ["answer"]),
        ("migrate up || true", {}, ["answer"]),
        ("envsubst < /in/web.conf > /out/web.conf", {}, ["answer"]),
    ],
)
def test_a_host_that_only_an_init_container_calls_is_needed_to_start(tmp_path: Path, script, variables, kinds) -> None:
    init = {"name": "first", "image": "a", "command": ["sh", "-c", script], "env": [{"name": "DB_HOST", "value": "db"}]}
    workload = deployment("web", variables, pod={"initContainers": [init]})
    assert edges(file_of(tmp_path, workload)) == [("shop", "Service/db", kind) for kind in kinds]


@pytest.mark.slow
@pytest.mark.parametrize("form", ["manifests", "given back", "anonymised"])
@pytest.mark.parametrize(("command", "waits"), [("nslookup db", False), ("nc -z db 80", True)])
def test_a_wait_for_the_name_of_a_cluster_ip_ends_without_an_endpoint(tmp_path: Path, command, waits, form) -> None:
    late = application("late", "c")
    init = {"name": "wait", "image": "a", "command": ["sh", "-c", f"until {command}; do sleep 2; done"]}
    late[0]["spec"]["template"]["spec"]["initContainers"] = [init]
    files = shop(tmp_path, more=late)
    if form == "anonymised":
        printed("snapshot", tmp_path / "shared.json", "-f", files[0], "--anonymise", "--names", tmp_path / "names.json")
        assert [d.blocks_startup for d in gxsim.graph(tmp_path / "shared.json").edges if d.kind == "start"] == [waits]
        return
    if form == "given back":
        files[1] = tmp_path / "given.yaml"
        files[1].write_text(printed("graph", "-f", files[0], "-o", "yaml"))
    result = gxsim.run(scenario(files, stop("b", duration="2h"), stop("c", at="20m")))
    assert ("shop/late" in result.tables["unrecovered"].columns["workload"]) == waits


@pytest.mark.parametrize("servers", ["server store;", "\n  server store weight=2;\n", "server store:5432;"])
def test_the_servers_of_an_upstream_are_called_and_its_name_is_not(tmp_path: Path, servers: str) -> None:
    conf = f"upstream db {{ {servers} }}\nserver {{ server_name members; location / {{ proxy_pass http://db; }} }}\n"
    objects = mounting({"configMap": {"name": "nginx"}}), obj("ConfigMap", "nginx", data={"n.conf": conf})
    assert edges(file_of(tmp_path, *objects, service("store"))) == [("shop", "Service/store", "answer")]


# ---- needs without effect, and counts -------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["ready", "alive"])
def test_a_need_without_effect_leaves_the_needs_unknown(tmp_path: Path, kind: str) -> None:
    files = shop(tmp_path, need("web", "db", kind))
    assert gxsim.lose(files, "b").beginning.unknown_needs == (4, 4)
    assert not edges(*files)
    assert set(gxsim.graph(files).workloads.columns["needs"]) == {"unknown"}


@pytest.mark.slow
def test_a_service_that_fails_and_then_loses_its_endpoints_counts_once(tmp_path: Path) -> None:
    needs = need("web", "db"), need("web", "db", "alive"), need("api", "web")
    files = shop(tmp_path, *needs, livenessProbe=PROBE)
    failure = gxsim.lose(files, "b", duration_s="10m")
    whys = {row.service: str(row.why) for row in failure.lost}
    assert set(whys) == {"shop/db", "shop/web"}
    assert "liveness probe" in whys["shop/web"]
    run = RunSummary(gxsim.run(scenario(files, stop("b")), advise=False))
    for outages in (failure.outages, run.services_down):
        assert sorted(outage.name for outage in outages) == ["shop/api", "shop/db", "shop/web"]


# ---- after the loss -------------------------------------------------------------------------------------------------

HELD = re.compile(r"kv-0 .*readiness probe.*ConsensusGroup kv.*2 more pods")


def ordered(folder: Path, replicas: int = 3, **model: object) -> list[Path]:
    """web needs kv, whose pods start in order and are Ready with a majority only."""
    objects = [*(node(name, "store") for name in "xyz"), *stateful("kv", replicas, readinessProbe=PROBE)]
    cluster = saved(folder, "cluster.json", *(node(name, name) for name in "ab"), *objects, *application("web", "a"))
    needs = [{"from": "StatefulSet/kv", "to": "ConsensusGroup/kv", "kind": "ready"}, need("web", "kv")]
    group = {"name": "kv", "namespace": "shop", "podSelector": {"app": "kv"}, **SOURCE}
    return [cluster, own(folder, "Model", "needs.json", needs=needs, consensusGroups=[group], **model)]


@pytest.mark.slow
def test_what_outlasts_a_loss_has_the_reason_that_holds_then(tmp_path: Path) -> None:
    (kv,) = gxsim.lose(ordered(tmp_path), list("xyz"), duration_s="20m").lost
    assert "30m after repair" in str(kv.why)
    assert HELD.search(str(kv.why))


@pytest.mark.slow
def test_what_returns_with_its_node_has_no_such_reason(tmp_path: Path) -> None:
    (db,) = gxsim.lose(shop(tmp_path, need("web", "db")), "b", duration_s="20m").lost
    assert "after repair" not in str(db.why)


@pytest.mark.slow
def test_explain_tells_a_cause_that_is_over_in_the_past_tense(tmp_path: Path) -> None:
    files = scenario(ordered(tmp_path), stop(*"xyz", duration="20m"))
    during, after = (gxsim.explain(files, "svc/web", at=at) for at in ("20m", "50m"))
    *_, store, _, first = after.causes.rows()
    assert (first["why"], first["until_s"]) == ("all its nodes were down", 1800)
    assert HELD.search(store["why"])
    *_, ongoing = during.causes.rows()
    assert (ongoing["object"], ongoing["until_s"]) == (first["object"], None)


# ---- the time of a commit -------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "has_network"), [(3, False), (1, True), (3, True)])
def test_the_assumed_write_to_disk_alone_is_no_time_to_commit(tmp_path: Path, replicas: int, has_network: bool) -> None:
    regions = [{"name": name, "latitude": 50, "longitude": 8, **SOURCE} for name in ("a", "b", "store")]
    network = {"regionLabel": "topology.kubernetes.io/zone", "regions": regions, **SOURCE}
    network |= {"sameNodeDelay": "0.05ms", "sameRegionDelay": "0.3ms"}
    files = ordered(tmp_path, replicas, **({"network": network} if has_network else {}))
    result = gxsim.run(scenario(files, stop(*"xyz")))
    times_s = [result.tables[table].columns[name][0] for table, name in COMMITS]
    is_known = has_network and replicas > 1
    assert [time_s is not None for time_s in times_s] == [is_known] * len(COMMITS)
    assert ("unknown" in [cell.text for cell in leaders(result).rows[0]]) != is_known


COMMITS = (("leaders", "commit_s"), ("leaders", "slowest_commit_s"), ("consensus_groups", "least_commit_s"))

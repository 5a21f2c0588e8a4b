"""``--growth``: the requests of each pool follow the rate, by replicas where that is safe, or else by stand-ins."""

import numpy as np
import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.pool_requests import PoolMeter
from gxsim.analysis.fixes.edits.demand_growth import DemandGrowth, order_copies
from gxsim.analysis.fixes.edits.grown_case import grow_case
from gxsim.analysis.fixes.edits.stand_ins import is_stand_in
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.kube.decode.pods import MIRROR
from gxsim.kube.state import CPU, MEMORY
from gxsim.model.base.notes import GapReason
from gxsim.model.k8s.node import HOSTNAME
from tests.support import builders as b
from tests.support.answers import fixes
from tests.support.cases.operator_clusters import longhorn

NODES = [b.node(name, cpu="16", memory="64Gi") for name in "abc"]
WEB = b.deployment("shop/web", 4, cpu="100m", memory="128Mi")
DB = b.stateful_set("shop/db", 2, cpu="2", memory="8Gi")


@pytest.fixture
def load(tmp_path):
    return lambda *objects: gxsim.load(b.write_list(tmp_path / "cluster.json", objects))


@pytest.mark.parametrize("seed", range(5))
def test_every_resource_follows_the_rate_and_every_group_its_share(seed):
    rng = np.random.default_rng(seed)
    counts = rng.choice([1, 1, 1, 2, 30], 60)
    sizes = np.column_stack([rng.choice([0, 50, 500], 60), rng.choice([0, 64, 1024], 60), np.ones(60, int)])
    order, thresholds = order_copies(counts, sizes)
    assert np.array_equal(np.bincount(order), counts)
    for growth in (0.03, 0.2, 0.5, 0.8):
        copies = np.bincount(order[thresholds < growth], minlength=60)
        achieved = copies @ sizes / (counts @ sizes)
        assert growth <= achieved.min() + 1e-9
        assert achieved.max() < growth + 0.04
        assert np.abs(copies - counts * growth).max() < 2


def test_growth_never_removes_a_pod(load):
    apps = [b.deployment(f"shop/app{n}", 1 + n % 3, cpu=f"{50 + 10 * n}m", memory="64Mi") for n in range(30)]
    growth = DemandGrowth(gxsim.place(load(*NODES, DB, *apps)).state, [""])
    copies = np.array([growth.count_copies([1.05**month]) for month in range(37)])
    assert (np.diff(copies, axis=0) >= 0).all()
    assert not copies[0].any()


def test_the_requests_of_each_pool_follow_the_rate(load):
    taint = {"key": "gpu", "effect": "NoSchedule"}
    on_gpu = {"tolerations": [{"key": "gpu", "operator": "Exists"}], "nodeSelector": {"gpu": "true"}}
    gpu_node = b.node("g", cpu="16", memory="64Gi", labels={"gpu": "true"}, taints=[taint])
    case = load(*NODES, gpu_node, WEB, DB, b.stateful_set("ml/train", 1, cpu="3", memory="1Gi", pod_spec=on_gpu))
    before, after = (PoolMeter(gxsim.place(side).state) for side in (case, grow_case(case, ["30%"])[0]))
    for old, new in zip(before.pools, after.pools, strict=True):
        ratios = after.measure(new).requested[[CPU, MEMORY]] / before.measure(old).requested[[CPU, MEMORY]]
        assert ratios == pytest.approx(1.3, abs=0.02)


@pytest.mark.parametrize(
    ("workload", "text", "expected"),
    [
        (WEB, "2x", (4, 0)),
        (DB, "2x", (0, 2)),
        (DB, "25%", (0, 1)),  # half a pod
        (DB, "db=2x", (2, 0)),
        (b.deployment("shop/web", 2, cpu="1", pod_spec={"affinity": b.anti_affinity("web")}), "3x", (0, 4)),
        (b.deployment("shop/web", 2, cpu="5", pod_spec={"nodeSelector": {HOSTNAME: "a"}}), "2x", (0, 2)),
        (b.deployment("kube-system/dns", 2, cpu="1"), "2x", (0, 0)),
        (b.daemon_set("shop/agent", cpu="1"), "2x", (0, 0)),
    ],
)
def test_who_gets_replicas_and_who_stand_ins(load, workload, text, expected):
    case, added = grow_case(load(*NODES, workload), [text])
    assert (added.replicas, added.stand_ins) == expected
    assert gxsim.place(case).waiting == 0


@pytest.mark.parametrize(
    ("pods", "stand_ins"),
    [
        (longhorn("a", cpu="2"), 0),
        ([b.pod("edge/proxy-a", "a", cpu="2", metadata={"annotations": {MIRROR: "1"}})], 0),
        ([b.pod("edge/proxy-a", "a", cpu="2")], 1),
    ],
    ids=["instance manager", "static pod", "bare pod"],
)
def test_per_node_pods_do_not_grow(load, pods, stand_ins):
    _, added = grow_case(load(*b.snapshot(*NODES), *b.running(WEB, on="aaaa"), *pods), ["2x"])
    assert (added.replicas, added.stand_ins) == (4, stand_ins)


def test_a_snapshot_keeps_its_pods_and_wants_the_new_replicas(load):
    case, _ = grow_case(load(*b.snapshot(*NODES), *b.running(WEB, on="aaaa")), ["50%"])
    state = gxsim.place(case).state
    assert [owner.replicas for owner in state.owners] == [6, 6]
    assert state.pod_node.tolist()[:4] == [0] * 4
    assert (state.pod_owner == 1).sum() == 6


def test_the_pods_of_a_tainted_control_plane_do_not_grow(load):
    taint = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}
    spec = {"tolerations": [{"operator": "Exists"}], "nodeSelector": {taint["key"]: ""}}
    operator = b.deployment("ops/operator", 2, cpu="1", pod_spec=spec)
    _, added = grow_case(load(*NODES, b.node("cp", control_plane=True, taints=[taint]), WEB, operator), ["2x"])
    assert (added.replicas, added.stand_ins) == (4, 0)


def test_stand_ins_count_against_the_quota_and_still_get_nodes(load):
    quota = b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "5", "pods": "100"}})
    result = gxsim.size(load(b.node("a", cpu="5", memory="64Gi"), quota, DB), growth="2x")
    assert {name: str(amount) for name, amount in result.added.quotas["shop/team"].items()} == {"requests.cpu": "8"}
    assert ([row["nodes"] for row in result.rows_of("scheduler")], result.passed) == ([1], False)


def test_stand_ins_appear_in_no_fix_or_risk(load):
    case = load(*(b.node(name, cpu="5", memory="64Gi") for name in "ab"), DB)
    for answer in (render(gxsim.headroom(case, growth="2x")), render(gxsim.size(case, growth="3x", survive="node"))):
        risks = [grid.rows for grid in answer.details() if grid.name == "risks"]
        assert answer.verdict is Verdict.AT_RISK
        assert "stand-ins/" not in f"{fixes(answer)} {risks}"
    assert is_stand_in(gxsim.place(grow_case(case, ["2x"])[0]).state.pod_key(2))


@pytest.mark.parametrize("ask", [gxsim.size, gxsim.headroom])
def test_growth_without_requests_is_unknown(load, ask):
    result = ask(load(*NODES, b.deployment("shop/web", 4)), growth="2x")
    assert (result.verdict, [gap.reason for gap in result.gaps]) == (Verdict.UNKNOWN, [GapReason.NO_REQUESTS])


def test_the_share_of_pods_without_requests_is_given(load):
    [note] = DemandGrowth(gxsim.place(load(*NODES, WEB, b.deployment("shop/bare", 1))).state, [""]).notes
    assert (note.gap, note.first, "1 of 5" in note.subject) == (None, True, True)


@pytest.mark.parametrize("text", ["nobody=2x", "agent=2x", "-10%", "999999999x", "much"])
def test_bad_growth_is_rejected(load, text):
    with pytest.raises(ScenarioError):
        grow_case(load(*NODES, WEB, b.daemon_set("shop/agent", cpu="1")), [text])


@pytest.mark.slow_variations
@pytest.mark.parametrize("command", ["place", "size", "headroom", "whatif"])
def test_the_headline_says_when_grow_adds_little(tmp_path, command):
    def headline(text, *objects):
        path = b.write_list(tmp_path / "cluster.json", [*NODES, *objects])
        return CliRunner().invoke(app, [command, "-f", str(path), "--grow", text, "-q"]).stdout

    assert "raises memory requests by only 3%; gxsim size --growth" in headline("100%", WEB, DB)
    assert "--growth" not in headline("100%", WEB)
    assert "--growth" not in headline("web=100%", WEB, DB)

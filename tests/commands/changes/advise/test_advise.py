"""``gxsim advise``: printed commands reproduce each benefit, and harmful or untried changes are explained."""

import json
import re
import shlex

import pytest

import gxsim
from gxsim.commands.changes.advise.cost_changes import find_similar_machine_types
from gxsim.errors import ScenarioError
from tests.support.cases.load import daily_usage
from tests.support.cases.remediation import ZONE, compare_outcomes, deployment, outcomes, printed, prose, served, write
from tests.support.paths import ROOT

pytestmark = pytest.mark.usefixtures("terminal")

TWO = "count=2,cpu=4,memory=8Gi"


@pytest.mark.slow
def test_the_command_of_each_gain_runs_and_shows_the_same_figure(tmp_path):
    (tmp_path / "top.csv").write_text(daily_usage(100, 64))
    apps = write("my app's.json", [*served("web", 2, cpu="1"), *served("cart")])
    inputs = ["-f", apps, "-f", "top.csv", "--node-shape", "count=3,cpu=4,memory=8Gi,price=1"]
    words = ["advise", *inputs, "--usage", "--shape", "cpu=3,memory=8Gi,price=0.5"]

    def tables(*command):
        return json.loads(printed(*command, "-o", "rows").stdout)["tables"]

    outage, headroom, shape, fewer = gains = tables(*words)["gains"]
    lose, whatif, with_shape, with_fewer = (
        [*shlex.split(gain["command"]), *inputs, *shlex.split(gain["options"])] for gain in gains
    )
    for command, column in ((lose[:-4], "none_s"), (lose, "none_with_change_s")):
        cart = next(row for row in tables(*command, "--no-advise")["services"] if row["service"] == "shop/cart")
        assert cart["none_s"] == pytest.approx(outage[column], abs=1)
    preview = prose(printed(*whatif, "-v").stdout)
    for column in ("room", "room_with_change", "room_n1", "room_n1_with_change"):
        assert re.search(rf"\b{headroom[column]}\b", preview)
    assert (shape["saved_per_month"], shape["cost_per_month"], fewer["saved_per_month"]) == (1460, 730, 730)
    assert all("730" in printed(*command).stdout for command in (with_shape, with_fewer))


@pytest.mark.slow
def test_the_loss_of_a_zone_gets_a_spread_over_zones():
    shapes = ["count=2,cpu=16,memory=32Gi,zone=a,name=a", "cpu=1,memory=1Gi,zone=b,name=b"]
    liked = {"weight": 100, "preference": {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}}
    web = served("web", 2, affinity={"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [liked]}})
    best = next(gxsim.advise(write("apps.json", web), node_shapes=shapes).gains.rows())
    assert (best["command"], best["options"]) == ("lose zone/a", "--with zone-spread=shop/web")


@pytest.mark.slow
def test_a_replica_that_takes_the_room_of_others_comes_with_a_node_and_its_price():
    apps = write("apps.json", [*served("cart", cpu="3"), *served("mail", cpu="3")])
    best = next(gxsim.advise(apps, node_shapes="count=3,cpu=4,memory=8Gi,price=1", tries=1).gains.rows())
    assert (best["options"], best["saved_per_month"]) == (
        "--with node=node-0 --with replica=shop/cart --with spread=shop/cart",
        -730,
    )


@pytest.mark.slow
def test_a_cluster_whose_pods_belong_to_their_nodes_is_no_bad_input():
    agent = deployment("agent", replicas=None) | {"kind": "DaemonSet"}
    answer = gxsim.advise(write("apps.json", [agent]), node_shapes="m6i.xlarge,count=2")
    assert set(answer.no_advice.columns["verdict"]) == {"no change applies"}


def test_a_redundant_cluster_gets_no_advice():
    result = gxsim.advise(write("apps.json", served("web", 2)), node_shapes=TWO)
    assert (len(result.gains), "outage" in result.no_advice.columns["goal"]) == (0, False)


@pytest.mark.slow
def test_without_usage_and_prices_their_gains_are_unknown():
    result = gxsim.advise(write("apps.json", served("web", 2)), "cpu=2,memory=4Gi", node_shapes=TWO, usage=True)
    assert (result.usage.known, len(result.gains)) == (0, 0)
    assert "unknown" in result.no_advice.columns["verdict"]
    assert list(result.rejected_shapes) == ["cpu=2,memory=4Gi"]


@pytest.mark.slow
def test_a_cheaper_shape_on_which_a_service_goes_down_is_no_advice():
    liked = {"weight": 100, "preference": {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In"}]}}
    liked["preference"]["matchExpressions"][0]["values"] = ["small-0"]
    web = served("web", 2, affinity={"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [liked]}})
    answer = gxsim.advise(write("apps.json", web), "cpu=2,memory=4Gi,price=1,name=small", node_shapes=f"{TWO},price=2")
    harmful = [row["why"] for row in answer.no_advice.rows() if row["verdict"] == "harms"]
    assert not len(answer.gains)
    assert harmful == ["it would save 1,460 a month, but shop/web goes down without small-0"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cpu", "harm"),
    [("1", ""), ("3", "pods of shop/web stay Pending if node-0 fails"), ("5", "pods of shop/web are Pending")],
)
def test_pods_without_a_node_are_harm_now_and_after_a_loss(cpu, harm):
    comparison = compare_outcomes(outcomes(served("web", 2), TWO), outcomes(served("web", 2, cpu=cpu), TWO).start)
    found = next((harm.text for harm in comparison.list_harm()), "")
    assert found.partition(" (")[0] == harm


@pytest.mark.slow
def test_what_is_beyond_the_bounds_is_named_as_not_tried():
    apps = write("apps.json", [one for name in "abc" for one in served(name, cpu="3")])
    words = ["advise", "-f", apps, "--node-shape", "count=4,cpu=4,memory=8Gi", "--most", "2", "--tries", "1"]
    document = json.loads(printed(*words, "-o", "rows").stdout)
    assert [row["verdict"] for row in document["tables"]["no_advice"]].count("not tried") == 2
    assert (document["playedNodes"], document["nodes"]) == (2, 4)


@pytest.mark.slow
def test_a_namespace_gets_the_changes_to_its_own_workloads():
    other = json.loads(json.dumps(served("relay")).replace('"shop"', '"mail"'))
    cluster = gxsim.cluster(write("apps.json", [*served("cart"), *other]), node_shapes=TWO)
    reply = cluster.advise(namespace="mail")
    assert list(reply.gains.workload) == ["mail/relay"]
    assert "replicas 1 → 2" in reply._repr_html_()


@pytest.mark.parametrize(
    ("own", "near"),
    [
        ("m6i.xlarge", {"m6i.large", "c6i.xlarge", "r6i.large"}),
        ("Standard_D4s_v5", {"Standard_D2s_v5", "Standard_E2s_v5"}),
        ("cpu=4,memory=8Gi", set()),
    ],
)
def test_neighbours_are_of_the_same_series(own, near):
    state = gxsim.place(write("apps.json", served("web")), own).state
    assert near <= set(found := find_similar_machine_types(state, state.nodes))
    assert bool(found) == bool(near)


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({}, "the input has no node"),
        ({"node_shapes": TWO, "shapes": "m6i.xlarg"}, "did you mean 'm6i.xlarge'"),
        ({"node_shapes": TWO, "namespace": "shp"}, "did you mean 'shop'"),
        ({"node_shapes": TWO, "tries": -1}, "expected a number above 0"),
    ],
)
def test_bad_input_is_named(options, said):
    with pytest.raises(ScenarioError, match=said):
        gxsim.advise(write("apps.json", served("web")), **options)


@pytest.mark.slow
def test_a_benefit_leaves_out_the_longer_outage_of_a_dependency_and_says_so():
    gains = {gain["object"]: gain for gain in gxsim.advise(ROOT / "docs/example").gains.rows()}
    cart = gains["shop/cart"]
    assert cart["none_with_change_s"] == 0
    assert cart["gain_s"] == cart["none_s"] > 300
    assert "dependency" in cart["caveat"]

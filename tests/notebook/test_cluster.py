"""``gxsim.cluster``: its tables, changes that give a new cluster, and answers that are those of the commands."""

import inspect
import json
import re
import shlex
from pathlib import Path
from pkgutil import resolve_name

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fit.placement.increments import Tenant
from gxsim.cli import app
from gxsim.commands.capacity.headroom.shapes import parse_candidate_node
from gxsim.commands.report.render import REPORTERS, render
from gxsim.errors import ScenarioError
from tests.support import builders
from tests.support.answers import caveats
from tests.support.cases.remediation import SCALER, running
from tests.support.cases.remediation import deployment as manifest_of
from tests.support.cases.remediation import write as write_items
from tests.support.cases.shop import CLUSTER, deployment, node
from tests.support.paths import ROOT

SERVER = node(3, "a").replace("zone: a}", 'zone: a, node-role.kubernetes.io/control-plane: ""}')


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def load(text=CLUSTER):
        Path("c.yaml").write_text(text)
        return gxsim.cluster("c.yaml")

    return load


def printed(command, table):
    answer = json.loads(CliRunner().invoke(app, [*shlex.split(command), "-f", "c.yaml", "-o", "json"]).stdout)
    return answer["answer"], answer["tables"][table]["columns"]


def test_the_tables_say_what_runs_where(cluster):
    c = cluster()
    assert list(c.nodes.free_cpu_milli) == [900, 700, 900]
    assert c.workloads.set_index("workload").loc["shop/cart", ["replicas", "nodes", "requests_cpu_milli"]].tolist() == [
        2,
        1,
        200,
    ]
    assert list(c.services.ready_endpoints) == [2, 3]
    assert list(c.services.namespace) == ["shop", "shop"]
    assert c.pods.usage_cpu_milli.isna().tolist() == [True] * 5
    assert c.volumes.empty
    assert str(c) == "3 nodes, 5 pods. Requested: 17% of CPU, 0% of memory. Cost: 420 USD per month."


@pytest.mark.slow
def test_changes_combine_and_leave_the_old_cluster_alone(cluster):
    c = cluster()
    d = c.scale("shop/web", 12).add_nodes("m6i.xlarge", 2).remove("node-1")
    assert list(d.nodes.node) == ["node-0", "node-2", "m6i-xlarge-b-0", "m6i-xlarge-a-0"]
    assert (len(d.pods), len(c.pods), len(c.nodes)) == (14, 5, 3)
    review = c.diff(d)
    assert list(review.cost.cost_per_month) == [420.48, 280.32, 140.16, 560.64]
    assert review.moves.query("old == 'node-1'").pods.sum() == 3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ask", "command", "table"),
    [
        (lambda c: c.grow("50%").lose("node-1", hours=1), "lose node-1 --for 1h --grow 50%", "services"),
        (
            lambda c: c.remove("node-1").headroom(tenant="shop", buy="m6i.xlarge"),
            "headroom --remove-node node-1 --tenant shop --buy m6i.xlarge",
            "shapes",
        ),
        (lambda c: c.whatif(scale={"shop/web": 40}), "whatif --scale shop/web=40", "steps"),
        (lambda c: c.place(), "place", "placement"),
        (lambda c: c.explain("shop/web"), "explain shop/web", None),
        (lambda c: c.survive(), "survive", None),
        (lambda c: c.drain("node-1", advise=False), "drain node-1 --no-advise", None),
    ],
)
def test_an_answer_is_that_of_its_command(cluster, ask, command, table):
    answer = ask(cluster())
    sentences, columns = printed(command, table or answer.tables[0])
    frame = answer[table or answer.tables[0]]
    assert str(answer) == f"{render(answer.answer).status_word}  {sentences[0]}".strip()
    assert (list(frame), list(frame.iloc[:, 0])) == (list(columns), next(iter(columns.values())))
    assert "<table" in answer._repr_html_()


@pytest.mark.slow
def test_a_tenant_is_a_copy_of_a_namespace_also_after_its_node_is_gone(cluster):
    def fits(c):
        return c.headroom(tenant="shop").fits.query("counting == 'requests' and situation == 'now'").fits.item()

    c = cluster()
    assert (fits(c), fits(c.remove("node-1")), fits(c.scale("web", 8))) == (5, 3, 2)
    assert fits(c.remove("node-0", "node-1", "node-2")) == 0


@pytest.mark.slow
def test_a_tenant_that_is_larger_than_a_node_takes_several(cluster):
    answer = cluster().scale("web", 28).headroom(tenant="shop")
    like_first = answer.shapes.set_index("like").loc["node-0"]
    assert (like_first.nodes_for_one, like_first.machine_type) == (3, "m5.xlarge")
    assert any("420 USD" in text for text in answer.fixes.text)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("growth", "replicas"), [(("10%",), [2, 4]), ((2, "shop/web"), [2, 6]), (("-50%", "shop"), [1, 2])]
)
def test_growth_rounds_the_total(cluster, growth, replicas):
    assert list(cluster().grow(*growth).workloads.replicas) == replicas


def test_a_machine_type_of_the_cluster_gives_copies_in_the_emptiest_zones(cluster):
    nodes = cluster().add_nodes("M5.XLARGE", 3).nodes
    assert sorted(nodes.zone) == [*"aaabbb"]
    assert set(nodes.allocatable_cpu_milli) == {1000}


@pytest.mark.slow
def test_a_node_without_a_price_makes_the_cost_unknown(cluster):
    c = cluster()
    review = c.diff(c.add_nodes("cpu=8,memory=32Gi"))
    cost = review.cost.set_index("which").cost_per_month
    assert (cost["before"], cost[["added", "after"]].isna().all()) == (420.48, True)


def test_a_change_of_size_zero_changes_nothing(cluster):
    c = cluster()
    for same in (c.add_nodes("m6i.xlarge", 0), c.add_nodes("node-1,count=0"), c.remove([]), c.grow("0%"), c.load(1)):
        assert same.nodes.equals(c.nodes)
        assert same.pods.equals(c.pods)


def test_manifests_get_their_first_nodes(cluster):
    manifest = deployment("web", [0, 1]).split("---")[1].replace(", uid: d-web", "")
    assert list(cluster(manifest).add_nodes("cpx41", 2).nodes.pods) == [1, 1]


@pytest.mark.slow
def test_the_removal_of_the_only_server_is_said(cluster):
    answer = cluster(CLUSTER + SERVER).remove("node-3").lose("node-0", advise=False)
    (caveat,) = (text for text in caveats(render(answer.answer)) if "node-3" in text)
    assert caveat in answer._repr_html_()


def test_a_change_that_the_api_server_refuses_is_said(cluster):
    c = cluster()
    Path("web.yaml").write_text(
        deployment("web", [0]).split("---")[1].replace(", uid: d-web", "").replace("app: web", "app: new")
    )
    assert "immutable" in " ".join(c.apply("web.yaml").notes.reason)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("ask", "error", "nearest"),
    [
        (lambda c: c.nods, AttributeError, "nodes"),
        (lambda c: c.place().placment, AttributeError, "placement"),
        (lambda c: c.lose("node-1", hour=1), TypeError, "hours"),
        (lambda c: c.scale("shop/wbe", 1), gxsim.ScenarioError, "shop/web"),
        (lambda c: c.add_nodes("m6i.xlrge"), gxsim.ScenarioError, "m6i.xlarge"),
        (lambda c: c.headroom(tenant="shp"), gxsim.ScenarioError, "shop"),
    ],
)
def test_a_wrong_name_gets_the_nearest_one(cluster, ask, error, nearest):
    with pytest.raises(error, match=f"did you mean '{nearest}'"):
        ask(cluster())


def test_an_answer_has_the_gate_of_its_result(cluster):
    shop = cluster()
    failure = shop.lose("node-1", advise=False)
    assert (failure.fails_on(), failure.fails_on("never")) == (True, False)
    assert not hasattr(shop.capacity(), "fails_on")


def test_tab_completes_the_tables(cluster):
    assert {"services", "pods", "advice", "plot", "is_outage"} <= set(dir(cluster().lose("node-1")))


@pytest.mark.slow
def test_names_stay_text_in_a_notebook(cluster):
    html = cluster(CLUSTER + "---\n{apiVersion: a.b/v1, kind: <marquee>, metadata: {name: a}}")._repr_html_()
    assert "&lt;marquee&gt;" in html
    assert "<marquee" not in html


@pytest.mark.slow
@pytest.mark.parametrize(
    ("question", "example"), [("place", "gx"), ("headroom", "gx/busy-shop"), ("graph", "gx"), ("quorum", "gx")]
)
def test_what_a_function_returns_shows_itself_as_the_method_does(question, example):
    cluster = gxsim.cluster(example)
    answer, reply = getattr(gxsim, question)(cluster), getattr(cluster, question)()
    assert (str(answer), answer._repr_html_()) == (str(reply), reply._repr_html_())
    assert type(answer).__name__ not in str(answer)


def test_each_way_to_show_an_answer_takes_the_answer_of_that_name():
    for name, function in REPORTERS.items():
        first = next(iter(inspect.signature(resolve_name(f"gxsim.{function}")).parameters.values()))
        assert re.search(rf"\b{name}\b", str(first.annotation))


@pytest.mark.parametrize(("growth", "hint"), [(0.2, '"20%" or "0.2x"'), (20, '"20%" or "20x"')])
def test_a_growth_that_may_mean_two_things_is_refused(cluster, growth, hint):
    with pytest.raises(gxsim.ScenarioError, match=hint):
        cluster().grow(growth)


@pytest.mark.slow
def test_a_finding_in_an_applied_file_names_its_line(tmp_path):
    example, file = ROOT / "docs/example/shop.yaml", tmp_path / "web.yaml"
    web = next(
        text for text in example.read_text().split("---\n") if "kind: Deployment" in text and "name: web" in text
    )
    file.write_text(text := re.sub(r"replicas: \d+", "replicas: 1", web))
    shop = gxsim.cluster(example)
    applied, scaled = (shop.diff(one).findings.iloc[0] for one in (shop.apply(file), shop.scale("shop/web", 1)))
    assert (applied["file"], applied["line"]) == (str(file), text[: text.index("replicas:")].count("\n") + 1)
    assert scaled["file"] == ""


@pytest.mark.slow
def test_the_quotas_of_a_tenant_are_asked_about_two_copies_for_all(monkeypatch):
    numbers, create = [], Tenant.create
    monkeypatch.setattr(Tenant, "create", lambda *given: numbers.append(given[3]) or create(*given))
    fits = gxsim.cluster("gx").headroom(tenant="backend-mainnet").headroom
    assert fits.query("counting == 'quota'")["fits"].tolist() == [1000, 1000]
    assert max(numbers) < 10


@pytest.mark.slow
def test_nodes_that_are_added_one_by_one_go_to_the_zones_of_those_added_at_once(cluster):
    c = cluster()
    at_once, in_turn = c.add_nodes("m6i.xlarge", 3), c.add_nodes("m6i.xlarge").add_nodes("m6i.xlarge", 2)
    assert sorted(in_turn.nodes.zone) == sorted(at_once.nodes.zone) == [*"aaabbb"]
    assert "zone=" in c.add_nodes("cpu=8,memory=32Gi").notes.set_index("subject").reason["node-3"]


@pytest.mark.slow
def test_a_namespace_stays_known_when_the_node_of_all_its_pods_is_removed(tmp_path):
    tool = json.loads(json.dumps(running([manifest_of("tool", 1)])[3:]).replace('"shop"', '"tools"'))
    c = gxsim.cluster(write_items(tmp_path / "c.json", [*running([manifest_of()]), *tool])).remove("a")
    answer = c.lose(c.pods.set_index("workload").node["tools/tool"])
    assert (answer.answer.on_unknown_nodes, "tools/tool" in str(answer)) == ((), True)


@pytest.mark.slow
def test_growth_starts_from_the_replicas_that_an_autoscaler_has_set(tmp_path):
    file = write_items(tmp_path / "m.json", [manifest_of(replicas=None), SCALER])
    c = gxsim.cluster(file, node_shapes="cpu=4,memory=8Gi")
    sizes = [one.workloads.replicas[0] for one in (c, c.grow("100%"), c.grow("100%").grow("50%"), c.grow("900%"))]
    assert sizes == [2, 4, 6, 9]


def test_a_node_that_two_snapshots_have_is_removed_from_both(tmp_path):
    files = [write_items(tmp_path / name, running([manifest_of()])) for name in ("old.json", "new.json")]
    assert list(gxsim.cluster(files).remove("a").nodes.node) == ["b", "c"]


@pytest.mark.slow
def test_the_workload_is_named_for_which_no_further_node_helps(tmp_path):
    file = write_items(
        tmp_path / "m.json",
        [manifest_of(replicas=1, resources={"requests": {"nvidia.com/gpu": 1}, "limits": {"nvidia.com/gpu": 1}})],
    )
    answer = gxsim.cluster(file, node_shapes="cpu=4,memory=8Gi").headroom(tenant="shop", buy="m6i.large")
    shape = answer.shapes.set_index("like").loc["m6i.large"]
    assert (shape.blocked, shape.blocked_by) == ("api", "1 Insufficient nvidia.com/gpu")


@pytest.mark.slow
def test_the_reason_against_a_further_node_is_its_own(tmp_path):
    api = manifest_of(replicas=1, resources={"requests": {"cpu": "3"}})
    api["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/arch": "arm64"}
    c = gxsim.cluster(write_items(tmp_path / "m.json", [api]), node_shapes="m7g.xlarge")
    shape = c.headroom(tenant="shop", buy="m6i.xlarge").shapes.set_index("like").loc["m6i.xlarge"]
    assert (shape.blocked, shape.blocked_by) == ("api", "1 node(s) didn't match Pod's node affinity/selector")


@pytest.mark.slow
def test_a_copy_of_a_tenant_has_the_sidecars_of_its_running_pods(tmp_path):
    items = running([manifest_of()])
    for pod in (one for one in items if one["kind"] == "Pod"):
        proxy = {"name": "proxy", "image": "proxy", "resources": {"requests": {"cpu": "400m"}}}
        pod["spec"] = pod["spec"] | {"containers": [*pod["spec"]["containers"], proxy]}
    answer = gxsim.cluster(write_items(tmp_path / "c.json", items)).headroom(tenant="shop")
    assert answer.headroom.fits[0] == 7  # 21 more pods of 500m


def test_a_node_like_one_that_is_down_is_healthy(tmp_path):
    items = running([manifest_of(replicas=1)])
    taints = [{"key": key, "effect": "NoSchedule"} for key in ("node.kubernetes.io/unreachable", "pool")]
    items[2] |= {"spec": {"taints": taints}}
    items[2]["status"] = items[2]["status"] | {"conditions": [{"type": "Ready", "status": "Unknown"}]}
    c = gxsim.cluster(write_items(tmp_path / "c.json", items))
    for twin in (c.add_nodes("c").case.cluster.nodes[-1], parse_candidate_node(c.place().answer.state, "c")[1]):
        assert (twin.ready, [taint.key for taint in twin.taints]) == (True, ["pool"])


@pytest.mark.slow
def test_copies_get_volumes_where_the_snapshot_has_neither_claims_nor_classes(tmp_path):
    claimed = manifest_of(replicas=1, resources={"requests": {"cpu": "1"}})
    claimed["spec"]["template"]["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    items = [one for one in running([claimed]) if one["kind"] in ("Node", "Pod")]
    answer = gxsim.cluster(write_items(tmp_path / "c.json", items)).headroom(tenant="shop")
    assert (answer.headroom.fits[0], "StorageClass default" in list(answer.notes.subject)) == (11, True)


@pytest.mark.slow
def test_a_further_node_is_a_change_with_an_effect(cluster):
    c = cluster()
    review = c.diff(c.add_nodes("cpu=1,memory=8Gi"))
    assert (review.findings.empty, review.answer.has_effect) == (True, True)
    assert re.findall(r"(\d+) to (\d+)", " ".join(render(review.answer).foot.checked)) == [("25", "35"), ("15", "25")]


@pytest.mark.slow
def test_what_a_further_node_gives_does_not_depend_on_the_limit_of_the_search(cluster):
    c = cluster()
    few, many = (c.headroom(tenant="shop", max_limit=most).shapes for most in (1, 100))
    assert few.equals(many)


@pytest.mark.slow
def test_a_removed_node_is_among_those_to_buy(cluster):
    assert "node-2" in list(cluster().remove("node-2").headroom(tenant="shop").shapes.like)


@pytest.mark.slow
def test_more_requests_are_put_down_to_the_workload_and_not_to_a_node_that_goes(cluster):
    before = cluster()
    findings = before.diff(
        before.scale("web", 4).add_nodes("cpu=8,memory=32Gi", 1).remove(before.nodes.node[2])
    ).findings
    assert [cause.split()[0] for cause in findings[findings.rule == "capacity"].cause] == ["Deployment"]


def test_save_replaces_a_file_that_was_skipped_but_none_that_was_read(tmp_path):
    read = builders.write_list(tmp_path / "nodes.json", [builders.node("a"), builders.node("b", cpu="2")])
    skipped = builders.write_text(tmp_path / "saved.json", "version https://git-lfs.github.com/spec/v1\n")
    cluster = gxsim.cluster(tmp_path)
    with pytest.raises(ScenarioError, match="is an input file"):
        cluster.save(read)
    cluster.save(skipped)
    assert list(gxsim.cluster(skipped).nodes.node) == ["a", "b"]

"""The sums of capacity and cost by group."""

import pytest
from matplotlib.text import Text

import gxsim
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.report.charts.bar_rows import FEW_ROWS
from tests.support import builders as b
from tests.support.answers import grid_rows

GI = 2**30
POOL = "eks.amazonaws.com/nodegroup"


def priced_node(name, pool, cpu, memory, price, zone):
    node = b.node(name, cpu=cpu, memory=memory, zone=zone, labels={POOL: pool})
    return b.with_metadata(node, annotations={"gxsim/price": price} if price else {})


def build_cluster(folder, *, big_price="0.2USD", logs_memory="4Gi", extra=()):
    """The nodes cost 73 and 146 a month. ``logs`` requests nothing, and ``web`` uses half of its requests."""
    objects = [
        b.resource("Namespace", "ops", labels={"team": "platform"}),
        priced_node("small", "front", "4", "8Gi", "0.1USD", "a"),
        priced_node("big", "back", "8", "16Gi", big_price, "b"),
        *b.running(
            b.with_metadata(b.deployment("shop/web", 1, cpu="2", memory="2Gi"), labels={"team": "retail"}), ["small"]
        ),
        *b.running(b.deployment("ops/logs", 1), ["big"]),
        *b.running(b.deployment("data/db", 1, cpu="2", memory="4Gi"), ["big"]),
        *extra,
    ]
    usage = {"workload": ["shop/web", "ops/logs"], "cpu": [1, 2], "memory": ["1Gi", logs_memory]}
    return gxsim.cluster(b.write_list(folder / "cluster.json", b.snapshot(*objects)), usage=usage)


def by_group(reply):
    return {row["group"]: row for row in reply.answer.tables["totals"].rows()}


def test_a_pod_costs_the_larger_of_its_request_and_its_usage(tmp_path):
    cluster = build_cluster(tmp_path)
    totals = by_group(cluster.capacity("namespace"))
    costs = {name: row["cost_per_month"] for name, row in totals.items()}
    assert costs == pytest.approx({"shop": 73 * 3 / 8, "ops": 146 / 4, "data": 146 / 4, "(idle)": 73 * 5 / 8 + 73})
    assert [totals[name]["unused_cost_per_month"] for name in ("shop", "ops", "data")] == [73 * 3 / 16, 0, None]
    assert (totals["data"]["usage_cpu_milli"], totals["data"]["pods_without_usage"]) == (None, 1)
    assert cluster.resources.set_index("workload").cost_per_month["ops/logs"] == 0  # still the share of requests


def test_a_pool_costs_its_whole_price_and_agrees_with_the_other_tables(tmp_path):
    cluster = build_cluster(tmp_path)
    capacity = cluster.capacity()
    back = by_group(capacity)["back"]
    assert (back["cost_per_month"], back["idle_cost_per_month"]) == (146, 73)
    assert (back["allocatable_memory_bytes"], back["usage_memory_bytes"], back["pods"]) == (16 * GI, 4 * GI, 2)
    requests = {"front": 2000, "back": 2000}
    assert capacity.totals.set_index("group").requests_cpu_milli.to_dict() == requests
    assert capacity.totals_by_pool.set_index("pool").requested_cpu_milli.to_dict() == requests
    for table in (cluster.nodes, cluster.resources):
        assert table.groupby("pool").requests_cpu_milli.sum().to_dict() == requests
    assert capacity.answer.verdict is None


def test_idle_is_never_negative(tmp_path):
    totals = by_group(build_cluster(tmp_path, logs_memory="28Gi").capacity("node"))
    assert (totals["big"]["cost_per_month"], totals["big"]["idle_cost_per_month"]) == (146, 146 / 4)


def test_labels_come_from_the_workload_or_the_namespace(tmp_path):
    totals = by_group(build_cluster(tmp_path).capacity("label=team"))
    assert {name: row["pods"] for name, row in totals.items()} == {"retail": 1, "platform": 1, "(none)": 1, "(idle)": 0}


@pytest.mark.parametrize("by", ["namespaces", "label=owner", ["pool"]])
def test_an_unknown_grouping_is_an_error(tmp_path, by):
    with pytest.raises(ScenarioError, match="by"):
        build_cluster(tmp_path).capacity(by)


@pytest.mark.parametrize("by", ["zone", "workload", "application"])
def test_pending_pods_have_a_row_that_costs_nothing(tmp_path, by):
    totals = by_group(build_cluster(tmp_path, extra=[b.pod("shop/huge", cpu="20")]).capacity(by))
    assert (totals["(pending)"]["requests_cpu_milli"], totals["(pending)"]["cost_per_month"]) == (20_000, 0)
    assert sum(row["cost_per_month"] for row in totals.values()) == pytest.approx(219)


@pytest.mark.parametrize(("price", "back"), [(None, ""), ("0.2EUR", "146 EUR")])
def test_there_is_no_total_cost_without_comparable_prices(tmp_path, price, back):
    cluster = build_cluster(tmp_path, big_price=price)
    assert by_group(cluster.capacity("namespace"))["(idle)"]["cost_per_month"] is None
    costs = [list(row.values())[-1] for row in grid_rows(render(cluster.capacity().answer).table)[::2]]
    assert costs[1:] == [back, ""]


def test_a_group_has_unused_requests_if_any_of_its_pods_is_measured(tmp_path):
    unmeasured = b.running(b.deployment("shop/cart", 1, cpu="1"), ["big"])
    shop = by_group(build_cluster(tmp_path, extra=unmeasured).capacity("namespace"))["shop"]
    assert (shop["unused_cost_per_month"], shop["pods_without_usage"]) == (73 * 3 / 16, 1)


def test_a_keyword_wins_over_a_node_label(tmp_path):
    cluster = build_cluster(tmp_path).set("node/big", "metadata.labels.zone", "cellar")
    assert set(by_group(cluster.capacity("zone"))) == {"a", "b"}


def test_the_answer_names_the_dearest_groups_and_explains_their_cost(tmp_path):
    cluster = build_cluster(tmp_path)
    answer = render(cluster.capacity("namespace").answer)
    assert answer.headline.startswith("data and ops take 73% ")
    assert "without the label" not in answer.headline
    assert "Pods without the label take 36%." in render(cluster.capacity("label=team").answer).headline
    pods = {row["Namespace"]: row["Pods"] for row in grid_rows(answer.table)}
    assert pods == {"data": "1", "ops": "1", "shop": "1", "(idle)": "", "total": "3"}
    unpriced = build_cluster(tmp_path, big_price=None)
    replies = (cluster.capacity("namespace"), cluster.capacity("pool"), unpriced.capacity("namespace"))
    assumed = [" ".join(render(reply.answer).foot.assumed) for reply in replies]
    assert ["Each pod is charged" in text for text in assumed] == [True, False, False]


def test_a_label_that_only_pending_pods_have_names_no_group(tmp_path):
    pending = b.with_metadata(b.pod("shop/huge", cpu="20"), labels={"tier": "batch"})
    answer = render(build_cluster(tmp_path, extra=[pending]).capacity("label=tier").answer)
    assert answer.headline.startswith("There are 3 pods on nodes.")


def test_a_single_group_has_no_total(tmp_path):
    answer = render(build_cluster(tmp_path).remove("small").capacity().answer)
    assert [row["Pool"] for row in grid_rows(answer.table)[::2]] == ["back"]


@pytest.mark.slow
def test_headroom_shows_the_totals_and_a_node_label_wins(tmp_path):
    cluster = build_cluster(tmp_path)
    default, by_namespace = cluster.headroom(), cluster.headroom(by="namespace")
    assert [row["Pool"] for row in grid_rows(render(default.answer).grids[-1])[::2]] == ["front", "back", "total"]
    assert by_group(by_namespace) == by_group(cluster.capacity("namespace"))
    assert by_namespace.verdict is default.verdict
    assert list(by_group(cluster.headroom(by="workload", namespace="shop"))) == ["shop/web"]
    labelled = cluster.set("node/big", "metadata.labels.zone", "cellar").headroom(by="zone")
    assert (set(by_group(labelled)), labelled.domains.value.tolist()) == ({"cellar", "(none)"}, ["cellar"])


@pytest.mark.slow
def test_the_chart_has_a_panel_for_each_resource_and_the_cost(tmp_path):
    cpu, memory, cost = build_cluster(tmp_path).capacity().plot().axes
    assert [label.get_text() for label in cpu.get_yticklabels()] == ["front (1 node)", "back (1 node)"]
    texts = [[text.get_text() for text in ax.texts] for ax in (cpu, memory, cost)]
    assert texts == [["50% of 4", "25% of 8"], ["25% of 8", "25% of 16"], ["73 (45.6 idle)", "146 (73 idle)"]]


@pytest.mark.slow
def test_the_chart_sums_the_smallest_groups_in_a_note(tmp_path):
    extra = []
    for number in range(FEW_ROWS):
        extra += b.running(b.deployment(f"jobs/task-{number}", 1, cpu="100m", memory="128Mi"), ["big"])
    figure = build_cluster(tmp_path, extra=extra).capacity("workload").plot()
    labels = [label.get_text() for label in figure.axes[0].get_yticklabels()]
    assert [label for label in labels if "/" in label] == labels
    assert len(labels) == FEW_ROWS
    texts = " ".join(" ".join(text.get_text().split()) for text in figure.findobj(Text))
    assert "Not shown: 3 more" in texts
    assert "300m CPU and 384Mi" in texts

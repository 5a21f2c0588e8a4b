"""The pictures of a cluster and its answers: what they say, and that their texts fit."""

import base64
import io
import itertools
import json
import re
from dataclasses import replace
from datetime import date
from functools import partial
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import matplotlib
import pytest
from matplotlib.dates import num2date
from matplotlib.figure import Figure
from matplotlib.text import Annotation

import gxsim
from gxsim.analysis.capacity.copies.free_capacity import SEARCH_LIMIT
from gxsim.commands.failures.lose.report.loss_contents import contents_after
from gxsim.commands.failures.survive.report import downtime_plot
from gxsim.errors import ScenarioError
from gxsim.notebook.pictures import nodes_image
from gxsim.report.capacity.devices import DeviceTotals
from gxsim.report.capacity.node_blocks import draw_nodes
from gxsim.report.capacity.node_contents import LOST, ContentBlock, Contents, NodeContents
from gxsim.report.charts.canvas import SIZES_INCHES, draw_chart, wrap_title
from gxsim.report.charts.figure_svg import render_svg
from gxsim.report.charts.time_axis import spans
from gxsim.util.units import human_duration
from tests.support import builders
from tests.support.cases.usage import cluster, history, written
from tests.support.figures import assert_fits, figure_texts, plotted_bars, plotted_lines
from tests.support.loading import two_scheduling_orders
from tests.support.paths import ROOT

GI = 2**30


def workload(name: str, replicas: int, cpu: str) -> list[dict[str, Any]]:
    containers = [builders.container(image="app", cpu=cpu, memory="1Gi")]
    return [builders.deployment(f"shop/{name}", replicas, containers=containers), builders.service(f"shop/{name}")]


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Any:
    """Three nodes of 4 CPUs with a pod of web each, cart on the first, and a pod that fits nowhere."""
    status = {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}}
    nodes = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"n{i}"}, "status": status} for i in range(3)]
    growth = {"hostGrowth": [{"name": "logs", "perDay": ["1Gi", "2Gi"], "source": "guess"}]}
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "logs"}, "spec": growth}
    documents = [*nodes, *workload("cart", 1, "500m"), *workload("web", 3, "1"), *workload("huge", 1, "9"), model]
    file: Path = tmp_path_factory.mktemp("pictures") / "shop.yaml"
    file.write_text("\n---\n".join(map(json.dumps, documents)))
    return gxsim.cluster(file)


def nodes_figure(contents, size="notebook"):
    return draw_chart(partial(draw_nodes, [contents]), "A title", size)


def drawn(answer: Any) -> list[str]:
    return figure_texts(answer.plot())


def image_texts(html: str) -> list[str]:
    """The texts of the one image that *html* is; parsing fails where a name breaks it."""
    svg = ElementTree.fromstring(base64.b64decode(re.findall(r'^<img src="[^"]*base64,([^"]*)"[^<>]*>$', html)[0]))
    return [element.text or "" for element in svg.findall(".//{*}text")]


def eks(count: int) -> Contents:
    blocks = [ContentBlock(f"team-{i}", (300, GI)) for i in range(8)]
    names = (f"ip-10-100-{100 + i // 100}-{100 + i % 100}.eu-central-1.compute.internal" for i in range(count))
    return Contents([NodeContents(name, (3920, 15 * GI), blocks) for name in names], [])


@pytest.mark.slow
@pytest.mark.parametrize(("count", "size"), [(0, "notebook"), (4, "slide"), (40, "notebook"), (200, "slide")])
def test_nodes_are_named_up_to_forty_and_a_curve_beyond(count, size):
    figure = nodes_figure(eks(count), size)
    assert len({text for text in figure_texts(figure) if text.startswith("ip-10-100-")}) == (
        count if count <= 40 else 0
    )
    assert ("CPU requests" in plotted_lines(figure)) == (count > 40)
    assert_fits(figure)


def test_blocks_are_drawn_in_cores():
    nodes = [NodeContents(f"n{cpu}", (4 * cpu, GI), [ContentBlock("shop", (cpu, 0))]) for cpu in (1000, 2000)]
    bars = plotted_bars(nodes_figure(Contents(nodes, [])).axes[0])
    assert bars == {"shop": [(0, 0, 1), (1, 0, 2)], "free": [(0, 1, 4), (1, 2, 8)]}


def test_a_curve_names_failed_nodes_and_pending_pods():
    nodes = [*eks(99).nodes, NodeContents("gone", (1000, GI), [], LOST)]
    figure = nodes_figure(Contents(nodes, [ContentBlock("shop", (500, GI))]))
    assert "Pending: 1 pod with 500m CPU and 1Gi of memory, in shop. Down: gone." in " ".join(figure_texts(figure))
    assert plotted_lines(figure)["CPU requests"].get_ydata() == pytest.approx([100 * 2400 / 3920] * 99)


def test_pods_without_requests_are_counted():
    contents = Contents([NodeContents("n", (1000, GI), [ContentBlock("shop", (0, 0))] * 2)], [])
    assert "2 pods without requests" in " ".join(figure_texts(nodes_figure(contents)))


@pytest.mark.slow
def test_the_cell_shows_free_space_and_pending_pods(shop):
    texts = image_texts(nodes_image(shop.place().answer))
    assert {"2.5 free", "6Gi free"} <= {*texts}
    assert "Pending: 1 pod" in " ".join(texts)


def test_a_figure_follows_the_style_of_the_user():
    with matplotlib.rc_context({"axes.facecolor": "black", "text.color": "white", "font.size": 14}):
        figure = nodes_figure(eks(1))
    ax = figure.axes[0]
    assert (ax.get_facecolor(), figure.texts[0].get_color(), ax.xaxis.label.get_size()) == ((0, 0, 0, 1), "white", 14)


@pytest.mark.slow
def test_a_page_ignores_that_style_and_uses_its_own_colours():
    chart = partial(draw_nodes, [eks(1)])
    with matplotlib.rc_context({"font.size": 14}):
        svg = render_svg(chart)
    assert svg == render_svg(chart)
    assert "fill: var(--ink," in svg
    assert not re.search(r"(fill|stroke): #", svg)


@pytest.mark.slow
def test_given_axes_hold_the_data_and_stay_adjustable(shop):
    ax = Figure().subplots()
    assert shop.headroom("shop/web").plot(ax=ax).axes == [ax]
    ax.axvline(20)
    assert plotted_bars(ax)["by requests"][0] == (0, 0, 8)
    assert ax.get_xlim()[1] >= 20


@pytest.mark.slow
def test_a_log_scale_has_powers_of_ten_and_a_useful_range(shop):
    figure = shop.lose("n0", advise=False).plot()
    ax = figure.axes[0]
    assert ax.get_xlim() == (0, 10)
    ax.set_xscale("log")
    figure.savefig(io.BytesIO(), format="svg")
    assert 0.001 < ax.get_xlim()[0] < 1
    assert all(label.get_parse_math() for label in ax.get_xticklabels())
    assert not any(label.get_parse_math() for label in ax.get_yticklabels())


@pytest.mark.slow
def test_a_permanent_outage_is_an_arrow_without_a_duration(shop):
    ax = shop.drain("n0", "n1", "n2").plot().axes[1]
    corners = ax.collections[0].get_paths()[0].vertices
    assert corners[corners[:, 0].argmax(), 1] == 0
    assert not len(ax.get_xticks())


@pytest.mark.slow
def test_headroom_shows_how_full_the_nodes_are(shop):
    ax = shop.headroom().plot().axes[1]
    cpu, _memory = ax.containers
    assert ax.get_title("left") == "The fullest node is n0 (CPU requests: 38%)."
    assert sorted(cpu.datavalues) == [25, 25, 37.5]


@pytest.mark.slow
def test_names_stay_text(shop: Any) -> None:
    placed, name = shop.place().answer, '"><b>&$x$'
    state = placed.state.copy()
    state.nodes = [replace(state.nodes[0], name=name), *state.nodes[1:]]
    state.unschedulable[0] = True
    assert {f"{name}, cordoned"} <= {*image_texts(nodes_image(replace(placed, state=state)))}


@pytest.mark.slow
def test_after_a_loss_each_pod_is_drawn_once_and_moved_ones_are_marked(shop: Any) -> None:
    answer = shop.lose("n0", advise=False).answer
    lost, *others = contents_after(answer).nodes
    assert (lost.condition, lost.blocks) == (LOST, [])
    assert sorted(block.has_arrived for node in others for block in node.blocks) == [False, False, True, True]
    assert {"n0, down", "moved here"} <= {*image_texts(nodes_image(answer))}


@pytest.mark.slow
def test_a_loss_over_time_has_its_moments_and_the_outage_of_the_table(shop: Any) -> None:
    answer = shop.lose("n0", hours=1, advise=False).answer
    lines = drawn(answer)
    assert {
        "shop/cart",
        f"down for {human_duration(answer.lost[0].none_s)}",
        "2 of 3 at worst, 33% errors",
    } <= {*lines}
    assert {"detected", "evicted"} <= {line.split()[0] for line in lines}


@pytest.mark.slow
@two_scheduling_orders()
def test_a_loss_over_time_lists_users_with_an_outage_before_users_with_errors() -> None:
    lines = drawn(gxsim.cluster("gx").lose("srv1089624", hours=1, advise=False).answer)
    assert lines.index("users in americas") < lines.index("users in asia") < lines.index("backend-mainnet/api-gateway")


@pytest.mark.slow
def test_headroom_names_the_worst_loss_and_does_not_draw_unknown_usage(shop: Any) -> None:
    texts = drawn(shop.headroom("shop/web"))
    assert {"8, limited by CPU", "4 (any failure), limited by CPU", "How many fit by usage is unknown."} <= {*texts}
    assert "CPU usage" not in texts


@pytest.mark.slow
def test_headroom_by_usage_has_the_count_at_the_percentile(tmp_path: Path) -> None:
    files = history(written(tmp_path, cluster()), [0.5] * 20, [1.5 * GI] * 20)
    figure = gxsim.headroom(files, workload="web", usage=True).plot()
    assert plotted_bars(figure.axes[0])["by requests at p95"][0][2] == 8
    assert_fits(figure)


@pytest.mark.slow
def test_the_percentile_is_unknown_only_where_it_was_asked_for(shop: Any) -> None:
    texts = [" ".join(drawn(shop.headroom(usage=usage).answer)) for usage in (False, True)]
    assert ["requests at p95" in text for text in texts] == [False, True]


@pytest.fixture(scope="module")
def forecast() -> Any:
    """The picture of the example, in which one of three disks grows."""
    example = ROOT / "docs" / "example"
    return (
        gxsim.cluster(example / "shop.yaml", example / "model.yaml").forecast(start=date(2027, 1, 1), paths=100).plot()
    )


@pytest.mark.slow
def test_a_forecast_with_a_start_has_dates(forecast: Any) -> None:
    assert num2date(forecast.axes[0].get_xlim()[0]).date() == date(2027, 1, 1)
    assert "is full on 2028-" in forecast.texts[0].get_text()


@pytest.mark.slow
def test_a_forecast_counts_the_disks_whose_growth_is_unknown(forecast: Any) -> None:
    assert "2 nodes" in forecast.legends[0].get_title().get_text()
    assert not any(axes.texts for axes in forecast.axes)


@pytest.mark.slow
def test_a_run_has_its_answer_as_title(shop: Any, tmp_path: Path) -> None:
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n0"]}, "at": "1m"}
    spec = {"horizon": "10m", "faults": [fault]}
    file = tmp_path / "run.yaml"
    file.write_text(
        json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "a"}, "spec": spec})
    )
    reply = shop.run(file)
    assert reply.plot().texts[0].get_text().replace(":", "", 1).split() == str(reply).split()


@pytest.mark.slow
def test_a_run_is_drawn_until_its_outage_ends():
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["worker-2"]}, "at": "1h"}
    spec = {"horizon": "6h", "faults": [fault | {"duration": "20m"}]}
    scenario = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "a"}, "spec": spec}
    result = gxsim.cluster(ROOT / "docs" / "example" / "shop.yaml", scenario).run(advise=False).answer
    (ax,) = result.plot().axes
    end_minutes = max(end for _, _, end in plotted_bars(ax)["down"])
    assert 20 < end_minutes < ax.get_xlim()[1] < 25
    outage, _whole = spans(result)
    assert 3300 < outage.from_s < 3600
    assert 3600 + 60 * end_minutes < outage.to_s < 3600 + 25 * 60


@pytest.mark.slow
def test_a_search_that_was_limited_says_at_least(shop: Any) -> None:
    answer = shop.headroom().answer
    limited = {"limited": True, "fits": 3, "binds": SEARCH_LIMIT}
    fits = answer.fits.schema.table(row | limited for row in answer.fits.rows())
    assert "at least 3" in drawn(replace(answer, fits=fits))


@pytest.mark.slow
def test_the_loss_of_the_control_plane_does_not_hide_the_capacity(shop: Any) -> None:
    answer = shop.headroom().answer
    lost = {"fits": 0, "worst_loss": "n0", "losses_of_control_plane": 1, "other_fits": 4, "other_worst_loss": "any"}
    rows = (
        row | lost if (row["situation"], row["counting"]) == ("n-1", "requests") else row for row in answer.fits.rows()
    )
    lines = drawn(replace(answer, fits=answer.fits.schema.table(rows)))
    assert "4 (any other failure)" in lines
    assert any("n0" in line and "control plane" in line for line in lines)


@pytest.mark.slow
def test_the_texts_of_every_answer_fit(shop: Any) -> None:
    changed = shop.add_nodes("cpu=8,memory=32Gi").remove("n0")
    replies = [shop.headroom(), shop.lose("n0", hours=24), shop.survive(), shop.drain("n0"), shop.drain(all=True)]
    for reply, size in itertools.product((*replies, changed.whatif()), SIZES_INCHES):
        assert_fits(reply.plot(size))


def test_a_long_title_is_cut_after_four_lines():
    lines = wrap_title(f"Two nodes fail. {'shop/web and ' * 20}follow.", 40)
    assert (len(lines), lines[0][:15], lines[-1][-1]) == (4, "Two nodes fail.", "…")
    assert wrap_title("Two nodes fail. One stays down.", 20) == ["Two nodes fail. One", "stays down."]


@pytest.mark.slow
def test_a_diff_shows_both_clusters(shop: Any) -> None:
    assert {"n0, before", "n0, after, removed", "new on the node"} <= {*drawn(shop.diff(shop.remove("n0")))}


@pytest.mark.slow
def test_slides_are_sixteen_to_nine(shop: Any) -> None:
    for figure in (shop.plot("slide"), shop.forecast(horizon_days=30, paths=100).plot("slide")):
        assert tuple(figure.get_size_inches()) == pytest.approx((40 / 3, 7.5))


@pytest.mark.slow
def test_the_same_picture_gives_the_same_bytes(shop: Any) -> None:
    first, second = io.BytesIO(), io.BytesIO()
    for file in (first, second):
        shop.plot().savefig(file, format="svg")
    assert first.getvalue() == second.getvalue()


def test_a_wrong_size_is_answered_with_the_nearest(shop: Any) -> None:
    with pytest.raises(ScenarioError, match="did you mean 'slide'"):
        shop.plot("slides")


def test_an_answer_without_a_picture_says_so(shop: Any) -> None:
    with pytest.raises(ScenarioError, match="has no figure"):
        shop.explain("shop/web").plot()


@pytest.mark.slow
def test_gpus_are_in_the_frames_and_the_figure(tmp_path):
    resources = {"requests": {"cpu": "2"}, "limits": {"nvidia.com/gpu": "1"}}
    infer = builders.deployment("ml/infer", 2, containers=[builders.container() | {"resources": resources}])
    path = builders.write_yaml(tmp_path / "app.yaml", [infer])
    gpus = gxsim.cluster(path, node_shapes="cpu=7,memory=32Gi,gpu=8")
    assert gpus.devices[["allocatable", "used", "free", "stranded"]].to_numpy().tolist() == [[8, 2, 6, 5]]
    assert {"GPUs", "6 free", "stranded GPU"} <= set(drawn(gpus.place().answer))
    without = gxsim.cluster(path, node_shapes="cpu=7,memory=32Gi").devices
    assert (len(without), list(without.columns)) == (0, list(gpus.devices.columns))


@pytest.mark.slow
@pytest.mark.parametrize("count", [3, 99])
def test_gpus_are_summed_over_the_usable_nodes(count):
    nodes = [node._replace(gpus=DeviceTotals(8, 5, 3, 1)) for node in eks(count).nodes]
    figure = nodes_figure(Contents([*nodes, nodes[0]._replace(name="gone", condition=LOST)], []))
    assert f"GPUs: {DeviceTotals(8 * count, 5 * count, 3 * count, count).describe()}." in " ".join(figure_texts(figure))


@pytest.mark.slow
def test_a_namespace_keeps_its_colour_when_an_earlier_name_is_added():
    def colours(*namespaces):
        node = NodeContents("n", (4000, GI), [ContentBlock(namespace, (1000, 0)) for namespace in namespaces])
        collections = nodes_figure(Contents([node], [])).axes[0].collections
        return {bars.get_label(): tuple(bars.get_facecolor()[0]) for bars in collections}

    assert colours("batch", "shop") == colours("batch") | colours("shop")
    assert len(set(colours(*"abcde").values())) == 5


def read_grid(figure):
    """Return the text of each cell of the chart of survive, by application and failure."""
    (ax,) = figure.axes
    rows, columns = ([label.get_text() for label in axis.get_ticklabels()] for axis in (ax.yaxis, ax.xaxis))
    cells = [text for text in ax.texts if not isinstance(text, Annotation)]
    return {(rows[text.get_position()[1]], columns[text.get_position()[0]]): text.get_text() for text in cells}


@pytest.mark.slow
def test_survive_shows_which_node_takes_down_which_application():
    example = ROOT / "docs" / "example"
    cluster = gxsim.cluster(example / "shop.yaml", example / "model.yaml")
    figure, nodes = cluster.survive(max_downtime="2m", advise=False).plot(), cluster.pods.set_index("workload").node
    cells = read_grid(figure)
    assert cells["postgres", nodes["shop/postgres"]] == cells["user requests", nodes["shop/postgres"]] == "until repair"
    assert cells["cart", nodes["shop/cart"]] == "~6m"
    assert ("postgres", nodes["shop/cart"]) not in cells
    assert "No outage found for worker-3" in " ".join(figure_texts(figure))
    assert "misses its target" in figure_texts(figure)
    assert not any(cells.get_hatch() for cells in figure.axes[0].collections)


@pytest.mark.slow
def test_survive_keeps_the_worst_failure_of_each_row_that_it_shows(monkeypatch):
    monkeypatch.setattr(downtime_plot, "MAX_COLUMNS", 1)
    figure = gxsim.cluster(ROOT / "docs" / "example" / "shop.yaml").survive(advise=False).plot()
    assert read_grid(figure)["postgres", "worker-2"] == "until repair"
    assert "Showing the worst 1 of 4 failures" in " ".join(figure_texts(figure))


@pytest.mark.slow
def test_survive_does_not_promise_recovery_to_what_is_down_now():
    cluster = gxsim.cluster(ROOT / "docs" / "example" / "shop.yaml").scale("shop/cart", 0)
    figure = cluster.survive(advise=False).plot()
    assert "down without a failure" in plotted_bars(figure.axes[0])


@pytest.mark.slow
def test_a_loss_over_time_names_the_callers_that_may_go_down() -> None:
    answer = gxsim.cluster(ROOT / "docs/example/shop.yaml").lose("worker-2", hours=1, advise=False)
    assert "shop/cart and shop/web may also go down" in " ".join(drawn(answer))


@pytest.mark.slow
def test_size_marks_only_the_nodes_to_add() -> None:
    texts = drawn(gxsim.cluster(ROOT / "docs/example/shop.yaml").scale("shop/web", 12).size())
    assert {"worker-1", "worker-2", "worker-3"} <= {*texts}
    assert len({text for text in texts if text.endswith(", added")}) == 2


@pytest.mark.slow
def test_the_panels_of_a_change_state_what_their_bars_show():
    cluster = gxsim.cluster([builders.node("a", cpu="4"), builders.node("b", cpu="2"), *workload("web", 1, "3")])
    figure = cluster.scale("shop/web", 2).whatif().plot()  # the second pod stays Pending
    titles = [ax.get_title("left") for ax in figure.axes]
    assert titles == ["CPU requests rise from 3 to 6.", "Memory requests rise from 1Gi to 2Gi."]

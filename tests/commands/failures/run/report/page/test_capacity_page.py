"""The page that ``--out`` writes for headroom, size, forecast and a replay, and the charts on it."""

import json
import re

import pytest
from matplotlib.figure import Figure
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.loader.files.reader import SUGGESTED_PATCH
from tests.support.chromium import in_chromium
from tests.support.replays import karpenter_cluster, square_wave, write_input

pytestmark = pytest.mark.slow
LAYOUT = """
const topOf = selector => document.querySelector(selector).getBoundingClientRect().top;
const edge = document.querySelector(".picture svg").getBoundingClientRect().right;
const layout = {
  tops: [".verdict", ".picture svg", ".details"].map(topOf),
  open: document.querySelectorAll("details[open]").length,
  overflow: document.body.scrollWidth - document.body.clientWidth,
  cut: [...document.querySelectorAll("svg text")].filter(text => text.getBoundingClientRect().right > edge).length,
};
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(layout)}));
"""


def invoke(*words):
    result = CliRunner().invoke(app, [*map(str, words), "-f", "gx/busy-shop"])
    assert result.exit_code == 0, result.output
    return result.stdout


def assert_layout(folder):
    layout = in_chromium((folder / "report.html").read_text(), LAYOUT, folder)
    assert layout["tops"] == sorted(layout["tops"])
    assert (layout["open"], layout["overflow"], layout["cut"]) == (0, 0, 0)


def texts(figure):
    return " ".join(text.get_text() for axes in figure.axes for text in axes.texts)


@pytest.mark.parametrize("command", ["headroom", "size --shape m6i.xlarge", "forecast --load 5%/month"])
def test_the_page_has_the_verdict_then_the_chart_and_the_tables_of_the_command(command, tmp_path):
    printed = json.loads(invoke(*command.split(), "--out", tmp_path, "-o", "json"))
    written = json.loads((tmp_path / "result.json").read_text())
    assert (written["verdict"], written["tables"]) == (printed["verdict"], printed["tables"])
    assert {path.stem for path in (tmp_path / "tables").iterdir()} == set(printed["tables"])
    assert_layout(tmp_path)


def test_the_page_of_a_replay_has_the_same_layout(tmp_path):
    snapshot, usage = write_input(tmp_path, karpenter_cluster(limits={"cpu": "12"}), square_wave(high=9))
    words = ["run", "--replay", "-f", snapshot, "-f", usage, "--out", tmp_path / "out"]
    CliRunner().invoke(app, list(map(str, words)), catch_exceptions=False)
    assert_layout(tmp_path / "out")


def test_the_page_leaves_patches_that_gxsim_did_not_write(tmp_path):
    patch = tmp_path / "patches" / "web.yaml"
    patch.parent.mkdir()
    patch.write_text(f"{SUGGESTED_PATCH}\n")
    invoke("headroom", "--out", tmp_path)
    assert patch.exists()


def test_the_charts_show_the_values_of_the_tables():
    cluster = gxsim.cluster("gx/busy-shop")
    headroom = cluster.headroom()
    now, node_down, zone_down = headroom.load.factor
    expected = f"full at {now:g}x; {node_down:g}x with a node down; {zone_down:g}x with a zone down"
    assert expected in " ".join(texts(headroom.plot()).split())


def test_the_page_of_a_plan_has_its_dates_cost_steps_and_assumptions(tmp_path):
    invoke("forecast", "--growth", "10%/month", "--horizon", "1y", "--start", "2027-01-01", "--out", tmp_path)
    page = (tmp_path / "report.html").read_text()
    headings = ["Steps", "Cost of all nodes by quarter", "Nodes", "Assumptions", "Details"]
    assert re.findall("<h2[^>]*>(.*)</h2>", page) == headings
    assert page.index("Budget for") < page.index("Cost of all nodes in 2027") < page.index('class="verdict')
    assert "Jul 2027" in page.partition("</svg>")[0]


def test_charts_share_a_figure_through_ax():
    cluster, figure = gxsim.cluster("gx/busy-shop"), Figure(figsize=(12, 8))
    answers = cluster, cluster.headroom(), cluster.size("m6i.xlarge"), cluster.forecast(growth="5%/month")
    for answer, ax in zip(answers, figure.subplots(2, 2).flat, strict=True):
        assert answer.plot(ax=ax) is figure
        assert ax.collections
    assert len(figure.axes) == 4

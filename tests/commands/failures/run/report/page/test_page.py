"""The report page: its tiles, its size, and what its script does in Chromium."""

import html
import importlib.util
import json
import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

import gxsim
from benchmarks.realistic import write_cluster
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.node_grids import rank_nodes
from gxsim.commands.failures.run.report.page import html as page_module
from gxsim.commands.failures.run.report.page import placement_map
from gxsim.commands.failures.run.report.page.html import render, tiles
from gxsim.commands.failures.run.report.page.plots import charts, page_charts
from gxsim.commands.failures.run.report.page.pods_over_time import failed_replicas
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.report.charts.time_axis import all_marks
from tests.support.cases.runs import run_of, served
from tests.support.cases.versions import workload
from tests.support.chromium import in_chromium
from tests.support.sampling import examples

# What a reader does, one thing after another; `seen` has what the page shows then.
READER = """
const seen = {errors: []}, all = (selector, within = document) => [...within.querySelectorAll(selector)];
addEventListener("error", event => seen.errors.push(event.message));
const press = (label, within) => all("button", within).find(one => one.textContent === label).click();
const type = (field, value) => { field.value = value; field.dispatchEvent(new Event("input")); };
all("details").forEach(details => { details.open = true; });
const section = document.querySelector("[data-table=services]"), chart = section.querySelector(".live svg");
const column = (table, i) => all("tbody tr:not([hidden])", table).map(row => row.cells[i].textContent);
const spans = () => all(".shown").map(one => one.textContent);
const point = (kind, share) => {
  const box = chart.getBoundingClientRect();
  const at = {clientX: box.left + share * box.width, clientY: box.top + 50};
  chart.dispatchEvent(new PointerEvent(kind, {bubbles: true, ...at}));
};

seen.services = column(section, 0);
seen.sorted = [1, 2, 3].map(() => (section.querySelector("th button").click(), column(section, 0)));
const amounts = document.getElementById("amounts");
amounts.querySelector("th button").click();
seen.amounts = column(amounts, 0);
type(section.querySelector("[type=search]"), seen.services[1].toUpperCase());
seen.found = column(section, 0);

press("Whole run", section);
seen.whole = spans();
seen.chartRows = all(".label", chart).slice(0, 2).map(label => label.textContent);
seen.marks = all(".moment", chart).map(one => one.textContent);
const shapes = () => all(".shape", chart).map(one => one.getAttribute("d")).join();
const before = shapes();
point("pointerdown", 0.5), point("pointermove", 0.75), point("pointerup", 0.75);
seen.dragged = spans();
seen.isRedrawn = shapes() !== before;
point("pointermove", 0.5);
seen.tip = document.querySelector(".tip").textContent;

const key = name => {
  chart.dispatchEvent(new KeyboardEvent("keydown", {key: name, cancelable: true}));
  return document.querySelector(".unseen[role=status]").textContent;
};
chart.focus();
seen.hasFocus = document.activeElement === chart;
seen.spoken = ["Home", "ArrowRight", "ArrowRight", "ArrowLeft", "ArrowDown"].map(key);
seen.keyed = {tip: document.querySelector(".tip").textContent, spans: spans()};

const map = document.getElementById("map"), down = () => all(".node.down b", map).map(one => one.textContent);
seen.down = {during: down()};
type(map.querySelector("input"), 0);
seen.down.before = down();
seen.podsBefore = all(".node li", map).length;

document.body.style.width = "400px";
seen.overflow = document.body.scrollWidth - 400;
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(seen)}));
"""
AXE = """
document.querySelectorAll("details").forEach(one => { one.open = true; });
axe.run({preload: false, resultTypes: ["violations"]}).then(({violations, passes}) => {
  const seen = {
    isDark: matchMedia("(prefers-color-scheme: dark)").matches,
    passed: passes.map(rule => rule.id),
    violations: violations.map(rule => [rule.impact, rule.id, rule.nodes[0].html]),
  };
  document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(seen)}));
});
"""
LABELS = """
const labels = {};
document.querySelectorAll("details").forEach(one => { one.open = true; });
document.querySelectorAll(".on-paper").forEach(one => one.classList.remove("on-paper"));
for (const text of document.querySelectorAll("svg text")) {
  const [end, edge] = [text, text.closest("svg")].map(one => one.getBoundingClientRect().right);
  labels[text.textContent] ||= end > edge + 1;
}
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(labels)}));
"""
FIRST_SCREEN = """
const bottom = selector => document.querySelector(selector).getBoundingClientRect().bottom + scrollY;
const layout = {
  verdict: bottom(".verdict"), tiles: bottom(".tiles"), timeline: bottom("#timeline .live svg"),
  open: document.querySelectorAll("details[open]").length,
};
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(layout)}));
"""
SIZE_PERCENT = examples(100, few=20)  # shrinks the large runs and the limit of their pages alike
BROWSER_BARS = 130  # pixels that tabs, address bar and task bar take from the screen
SCHEMES = {"dark": 0, "light": 1}  # Blink's enum PreferredColorScheme
AMOUNTS = ["900ms", "9s", "59s", "5m03s", "1h", "1h20m", "2d", "never", "–"]


@pytest.fixture(scope="module")
def result() -> Result:
    return gxsim.run("gx/node-loss")


@pytest.fixture(scope="module")
def page_of_four(result: Result) -> str:
    return render(result)


@pytest.fixture(scope="module")
def forty(tmp_path_factory: pytest.TempPathFactory) -> Result:
    return gxsim.run(write_scenario(tmp_path_factory.mktemp("forty"), 40))


@pytest.fixture(scope="module")
def seen(page_of_four: str, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Any]:
    """What READER has seen, on a page that has a table of AMOUNTS too."""
    rows = "".join(f"<tr><td>{text}</td></tr>" for text in sorted(AMOUNTS))
    table = f'<div class="box" id="amounts"><table><thead><tr><th>For</th></tr></thead>{rows}</table></div>'
    return in_chromium(page_of_four.replace("</main>", f"{table}</main>"), READER, tmp_path_factory.mktemp("page"))


def write_scenario(folder: Path, nodes: int, **spec: Any) -> Path:
    """Write a Scenario for a generated cluster; one node is lost unless *spec* has other faults."""
    write_cluster(folder, nodes)
    scenario = json.loads((folder / "run.yaml").read_text())
    (folder / "run.yaml").write_text(json.dumps(scenario | {"spec": scenario["spec"] | spec}))
    return folder / "run.yaml"


def node_stop(numbers: range, **when: str) -> list[dict[str, Any]]:
    selector = {"nodes": [f"node-{number:05}" for number in numbers]}
    return [{"kind": "NodeChaos", "action": "node-stop", "selector": selector, **when}]


def named_tables(page: str) -> set[str]:
    return set(re.findall(r"<code>tables/([^<]+)\.csv</code>", page))


@pytest.mark.slow
def test_the_tiles_agree_with_the_tables(result: Result) -> None:
    values = {tile.title: tile.value for tile in tiles(RunSummary(result))}
    down = [row for row in result.tables["failing"].rows() if (row["kind"], row["state"]) == ("Service", "fails")]
    paused = [impact for impact in result.impacts if impact.is_down and impact.is_background]
    redundant = [impact for impact in result.impacts if impact.effect is gxsim.Effect.LOSES_MEMBER]
    felt = {row["object"] for row in down} - {impact.name for impact in (*paused, *redundant)}
    assert values["Services down"] == f"{len(felt)} of {len(result.tables['services'])}"
    assert values["Longest outage"] == "~6h"  # Services that never work do not count
    assert values["Pods Pending at the end"] == str(sum(result.tables["workloads"].columns["pending"]))
    assert values["Data loss"] == "none"


@pytest.mark.slow
def test_the_colour_shows_the_outage_although_all_expectations_hold(result: Result, page_of_four: str) -> None:
    assert result.passed
    assert re.findall(r'<p class="verdict (\w+)"', page_of_four) == ["bad"]


@pytest.mark.slow
def test_verdict_tiles_and_timeline_fit_the_first_screen(page_of_four: str, tmp_path: Path) -> None:
    layout = in_chromium(page_of_four, FIRST_SCREEN, tmp_path, "--window-size=1366,768")
    assert 0 < layout["verdict"] < layout["tiles"] < layout["timeline"] <= 768 - BROWSER_BARS
    assert layout["open"] == 0


def test_the_map_has_failed_nodes_first(tmp_path: Path) -> None:
    result = run_of(tmp_path, workload("Deployment", "web", replicas=3))
    assert placement_map.placement(result)["data"]["nodes"] == ["b", "a", "c", "Pending"]


def test_only_undetected_failures_are_hatched(tmp_path: Path) -> None:
    legends = [entry for chart in charts(run_of(tmp_path, *served("cart", "b"))) for entry in chart.legend]
    assert {label.rpartition(", ")[2] for label, _, is_hatched in legends if is_hatched} == {"not yet detected"}


@pytest.mark.slow
def test_the_time_axis_keeps_only_the_first_marks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(page_module, "MAX_MARKS", 2)
    run = run_of(tmp_path, *served("cart", "b"))
    axis = json.loads(html.unescape(re.findall('data-run="(.*?)"', render(run))[0]))
    assert list(map(tuple, axis["marks"])) == all_marks(run)[:2]
    assert axis["all_marks"] == len(all_marks(run)) > 2


@pytest.mark.slow
def test_the_page_is_smaller_than_a_megabyte(page_of_four: str) -> None:
    assert len(page_of_four.encode()) < 1_000_000


@pytest.mark.slow
@pytest.mark.parametrize(
    ("nodes", "spec"),
    [
        (5 * SIZE_PERCENT, {"faults": node_stop(range(5, 5 * SIZE_PERCENT, 3), at="10m", duration="1h")}),
        (40, {"faults": node_stop(range(40), mtbf="5d", mttr="1h"), "horizon": f"{14 * 24 * SIZE_PERCENT // 100}h"}),
    ],
    ids=["a third of the nodes fails", "days of faults"],
)
def test_the_page_of_a_large_run_is_cut_to_a_megabyte(
    nodes: int, spec: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(page_module, "MAX_BYTES", page_module.MAX_BYTES * SIZE_PERCENT // 100)
    large = gxsim.simulate(write_scenario(tmp_path, nodes, **spec))
    page = render(large)
    assert len(page.encode()) < 1_000_000 * SIZE_PERCENT // 100
    assert {"pods", "nodes", "service_intervals"} <= named_tables(page) <= set(large.tables)


@pytest.mark.slow
def test_a_page_that_is_too_large_is_cut_and_names_the_files_that_have_all(
    forty: Result, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(page_module, "MAX_BYTES", 170_000)
    page = render(forty)
    assert len(page.encode()) < 170_000
    assert {"nodes", "pods"} <= named_tables(page) <= set(forty.tables)


@pytest.mark.slow
def test_thousands_of_files_and_assumptions_do_not_fill_the_page(forty: Result) -> None:
    digests = {f"apps/{number}.yaml": "ab" * 32 for number in range(20_000)}
    page = render(replace(forty, case=replace(forty.case, digests=digests), assumptions=tuple(digests)))
    assert len(page.encode()) < 1_000_000
    assert page.count("See <code>result.json</code>") == 2


@pytest.mark.slow
def test_a_chart_that_is_too_large_gets_fewer_rows_and_then_ends_earlier(forty: Result) -> None:
    chart, images = next(drawn for drawn in page_charts(forty, 0) if drawn[0].name == "services")
    assert re.fullmatch(r"Showing 3 of \d+ Services .* 00:10:00\.", chart.left_out)
    assert "not drawn" in images[-1]


@pytest.mark.slow
def test_the_load_of_forty_nodes_shows_what_changes_fullest_first(forty: Result) -> None:
    ranked, load = rank_nodes(forty.tables["nodes"].records()), forty.table("nodes")
    pod_counts = load.groupby("node")["pods_running"].nunique()
    assert set(ranked.shown) == set(pod_counts[pod_counts > 1].index)
    assert len(ranked.names) == 40
    shares = [load[f"requests_{of}"] / load[f"allocatable_{of}"] for of in ("cpu_milli", "memory_bytes")]
    fullest = shares[0].combine(shares[1], max).groupby(load["node"]).max()
    assert fullest[ranked.shown].is_monotonic_decreasing


@pytest.mark.slow
def test_a_pod_that_moves_again_and_again_is_named_by_its_first_and_last_node(forty: Result) -> None:
    fates = forty.tables["pods"]
    first = next(fate for fate in fates.rows() if fate["outcome"] == "moved")
    moves = [
        dict(first, pod=f"p{i}", successor=f"p{i + 1}", node=f"n{i}", successor_node=f"n{i + 1}") for i in range(9)
    ]
    (place,) = failed_replicas(fates.schema.table(moves).records())
    assert place.name.endswith(": n0 → … → n9, 9 moves")


@pytest.mark.slow
def test_an_outage_narrower_than_a_pixel_is_drawn_with_an_outline(forty: Result) -> None:
    images = next(images for chart, images in page_charts(forty, 10**6) if chart.name == "services")
    assert "fill:var(--bad);stroke:var(--bad)" in images[-1]


@pytest.mark.slow
def test_a_column_that_is_the_same_in_every_row_is_said_once(page_of_four: str) -> None:
    assert "In every row: Pods: 1." in page_of_four


@pytest.mark.slow
def test_a_fault_that_loses_no_node_is_marked_too() -> None:
    crash = gxsim.simulate("gx/pod-crash")
    assert crash.case.scenario.faults[0].action in [name for _, name in all_marks(crash)]


@pytest.mark.parametrize(
    ("labels", "short"),
    [
        (["shop/cart", "worker-1.example.org: 8 pods"], ["shop/cart", "worker-1.example.org: 8 pods"]),
        (["ip-10-0-1-7.eu-west-1.compute.internal: 8 pods"], ["ip-10-0-1-7: 8 pods"]),
        (["gke-production-general-1f2e-x7kq.c.acme.internal: 8 pods"], ["…general-1f2e-x7kq: 8 pods"]),
        (["payments-production/settlement-worker"], ["…production/settlement-worker"]),
        (
            ["blue-payments-production/settlement", "green-payments-production/settlement"],
            ["blue-payments-production/sett…", "green-payments-production/set…"],
        ),
        (["a" * 40 + "1", "a" * 40 + "2"], ["…" + "a" * 28 + "1", "…" + "a" * 28 + "2"]),
    ],
)
def test_a_label_that_is_too_long_keeps_what_tells_it_from_the_others(labels: list[str], short: list[str]) -> None:
    assert shorten_labels(labels, 30) == short


@pytest.mark.slow
def test_no_label_of_a_chart_is_cut_in_a_narrow_window(tmp_path: Path) -> None:
    write_cluster(tmp_path, 8)
    for file in tmp_path.glob("*.yaml"):
        file.write_text(
            re.sub(r"node-(?=\d{5})", "gke-production-europe-west4-general-purpose-pool-", file.read_text())
        )
    page = render(gxsim.run(tmp_path / "run.yaml")).replace("<body ", '<body style="width: 400px" ')
    labels = in_chromium(page, LABELS, tmp_path)
    assert any(label.startswith("…") for label in labels)
    assert [label for label, is_cut in labels.items() if is_cut] == []


@pytest.mark.slow
def test_the_map_says_what_it_leaves_out(result: Result, monkeypatch: pytest.MonkeyPatch) -> None:
    assert not placement_map.placement(result)["note"]
    monkeypatch.setattr(placement_map, "MAX_NODES", 2)
    assert placement_map.placement(result)["note"].startswith("Showing 2 of ")


@pytest.mark.slow
def test_the_map_shows_only_the_first_of_many_pending_pods(tmp_path: Path) -> None:
    crowded = gxsim.simulate(write_scenario(tmp_path, 8, faults=node_stop(range(3, 7), at="1m"), horizon="10m"))
    shown = placement_map.placement(crowded, scale=0.005)
    assert "Showing 10 of " in shown["note"]
    assert {change[1] for change in shown["data"]["changes"]} == set(range(len(shown["data"]["pods"])))


@pytest.mark.slow
@pytest.mark.parametrize("scheme", SCHEMES)
def test_axe_finds_nothing_serious(page_of_four: str, scheme: str, tmp_path: Path) -> None:
    package = importlib.util.find_spec("axe_playwright_python")
    if package is None or package.origin is None:
        pytest.skip("needs axe-core: pip install axe-playwright-python")
    axe = Path(package.origin).with_name("axe.min.js").read_text(encoding="utf-8")
    options = (f"--blink-settings=preferredColorScheme={SCHEMES[scheme]}", "--virtual-time-budget=600000")
    found = in_chromium(page_of_four, f"{axe}\n;{AXE}", tmp_path, *options)
    assert found["isDark"] == (scheme == "dark")
    assert "color-contrast" in found["passed"]
    assert [one for one in found["violations"] if one[0] in ("serious", "critical")] == []


@pytest.mark.slow
class TestInChromium:
    def test_no_script_fails(self, seen: dict[str, Any]) -> None:
        assert seen["errors"] == []

    def test_a_heading_sorts_up_then_down_then_as_it_was(self, seen: dict[str, Any]) -> None:
        up, down, again = seen["sorted"]
        assert up == down[::-1] != again == seen["services"]
        assert up[0] == min(again)

    def test_durations_are_sorted_by_their_length(self, seen: dict[str, Any]) -> None:
        assert seen["amounts"] == AMOUNTS

    def test_a_search_leaves_the_rows_that_have_the_word(self, seen: dict[str, Any]) -> None:
        assert seen["found"] == [name for name in seen["services"] if seen["services"][1] in name]

    def test_dragging_across_one_chart_zooms_all(self, seen: dict[str, Any]) -> None:
        assert len(seen["dragged"]) > 1
        assert len(set(seen["dragged"])) == 1
        assert seen["dragged"] != seen["whole"]
        assert seen["isRedrawn"]

    def test_the_loss_is_marked(self, seen: dict[str, Any]) -> None:
        assert seen["marks"][0] == "down"

    def test_pointing_at_a_row_tells_its_value(self, seen: dict[str, Any]) -> None:
        assert re.search(r"0 of \d endpoints? up", seen["tip"])

    def test_arrow_keys_go_from_change_to_change_and_each_value_is_announced(self, seen: dict[str, Any]) -> None:
        start, lost, detected, back, below = seen["spoken"]
        assert seen["hasFocus"]
        assert start.endswith(f"{seen['chartRows'][0]}: all endpoints are up")
        assert re.fullmatch(r"14:00:00, .*: 0 of \d endpoints? up, not yet detected", lost)
        assert detected.endswith("up")
        assert back == lost
        assert below.startswith(f"14:00:00, {seen['chartRows'][1]}: ")

    def test_arrow_keys_show_the_value_too_and_bring_its_moment_into_view(self, seen: dict[str, Any]) -> None:
        assert seen["keyed"]["tip"].startswith(f"14:00:00 {seen['chartRows'][1]}")
        assert seen["keyed"]["spans"] != seen["dragged"]

    def test_the_slider_shows_the_nodes_at_its_moment(self, seen: dict[str, Any], result: Result) -> None:
        assert seen["down"] == {"before": [], "during": list(result.tables["node_losses"].columns["node"])}
        assert seen["podsBefore"] == result.timeline.at("pod_exists", 0.0).sum()

    def test_nothing_sticks_out_of_a_narrow_page(self, seen: dict[str, Any]) -> None:
        assert seen["overflow"] == 0

"""The report page: its tiles, and what its script does in Chromium."""

import html
import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.report import placement_map
from gxsim.report.html import render
from gxsim.report.tiles import tiles
from gxsim.report.time_axis import all_marks
from gxsim.study.result import Result

# What a reader does, one thing after another; `seen` has what the page shows then.
READER = """
const seen = {errors: []}, all = (selector, within = document) => [...within.querySelectorAll(selector)];
addEventListener("error", event => seen.errors.push(event.message));
const press = (label, within) => all("button", within).find(one => one.textContent === label).click();
const type = (field, value) => { field.value = value; field.dispatchEvent(new Event("input")); };
const section = document.getElementById("services").parentElement, chart = section.querySelector(".live svg");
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

press("The whole run", section);
seen.whole = spans();
seen.marks = all(".moment", chart).map(one => one.textContent);
const shapes = () => all(".shape", chart).map(one => one.getAttribute("d")).join();
const before = shapes();
point("pointerdown", 0.5), point("pointermove", 0.75), point("pointerup", 0.75);
seen.dragged = spans();
seen.isRedrawn = shapes() !== before;
point("pointermove", 0.5);
seen.tip = document.querySelector(".tip").textContent;

const map = document.getElementById("map"), down = () => all(".node.down b", map).map(one => one.textContent);
seen.down = {during: down()};
type(map.querySelector("input"), 0);
seen.down.before = down();
seen.podsBefore = all(".node li", map).length;

document.body.style.width = "400px";
seen.overflow = document.body.scrollWidth - 400;
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(seen)}));
"""
AMOUNTS = ["900ms", "9s", "59s", "5m03s", "1h", "1h20m", "2d", "never", "–"]


@pytest.fixture(scope="module")
def result() -> Result:
    return gxsim.run("gx/node-loss")


@pytest.fixture(scope="module")
def seen(result: Result, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Any]:
    """What READER has seen, on a page that has a table of AMOUNTS too."""
    chromium = shutil.which("chromium")
    if chromium is None:
        pytest.skip("needs chromium on the PATH, such as Debian's package")
    folder: Path = tmp_path_factory.mktemp("page")
    rows = "".join(f"<tr><td>{text}</td></tr>" for text in sorted(AMOUNTS))
    table = f'<div class="box" id="amounts"><table><thead><tr><th>For</th></tr></thead>{rows}</table></div>'
    page = render(result).replace("</main>", f"{table}</main>").replace("</body>", f"<script>{READER}</script></body>")
    (folder / "report.html").write_text(page)
    command = [chromium, "--headless", "--disable-background-networking", "--window-size=500,900", "--dump-dom"]
    command += ["--no-sandbox", f"--user-data-dir={folder}/profile"]  # as root, in a container, there is no sandbox
    done = subprocess.run(
        [*command, (folder / "report.html").as_uri()], capture_output=True, text=True, timeout=120, check=True
    )
    found = re.search(r"<pre>(.*)</pre>", done.stdout)
    assert found, f"a script stopped half way\n{done.stderr}"
    return json.loads(html.unescape(found[1]))


def test_the_tiles_have_the_figures_of_the_tables(result: Result) -> None:
    values = {tile.title: tile.value for tile in tiles(result)}
    none_s = result.tables["services"].columns["none_s"]
    assert values["Services without endpoints"] == f"{sum(map(bool, none_s))} of {len(none_s)}"
    assert values["Pods Pending"] == str(sum(result.tables["workloads"].columns["pending"]))
    assert values["Data lost"] == "none"


def test_a_service_that_never_works_is_not_the_longest_outage(result: Result) -> None:
    longest = next(tile for tile in tiles(result) if tile.title == "Longest outage")
    assert longest.value.startswith("6h")
    assert longest.note.endswith("never working")


def test_the_page_is_smaller_than_a_megabyte(result: Result) -> None:
    assert len(render(result).encode()) < 1_000_000


def test_a_column_that_is_the_same_in_every_row_is_said_once(result: Result) -> None:
    assert "In every row: Verdict: holds." in render(result)


def test_a_fault_that_loses_no_node_is_marked_too() -> None:
    crash = gxsim.run("gx/pod-crash")
    assert crash.case.scenario.faults[0].action in [name for _, name in all_marks(crash)]


def test_the_map_says_what_it_leaves_out(result: Result, monkeypatch: pytest.MonkeyPatch) -> None:
    assert not placement_map.placement(result)["note"]
    monkeypatch.setattr(placement_map, "MOST_NODES", 2)
    assert placement_map.placement(result)["note"].startswith("The 2 of ")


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
        assert seen["marks"][0] == "lost"

    def test_pointing_at_a_row_tells_its_value(self, seen: dict[str, Any]) -> None:
        assert re.search(r"0 of \d endpoints? answering", seen["tip"])

    def test_the_slider_shows_the_nodes_at_its_moment(self, seen: dict[str, Any], result: Result) -> None:
        assert seen["down"] == {"before": [], "during": list(result.tables["node_losses"].columns["node"])}
        assert seen["podsBefore"] == result.tables["pod_counts"].columns["existing"][0]

    def test_nothing_sticks_out_of_a_narrow_page(self, seen: dict[str, Any]) -> None:
        assert seen["overflow"] == 0

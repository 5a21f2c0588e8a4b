"""The cluster map of ``gxsim survive --out``."""

import json
import re
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.failures.outage.damage import EvaluationMethod
from gxsim.commands.failures.survive.report.cluster_map import Level, failure_level, map_zones
from gxsim.commands.failures.survive.report.page import survive_files
from tests.support.answers import grid_rows
from tests.support.builders import write_yaml
from tests.support.chromium import in_chromium
from tests.support.small_runs import app, node

HOST = "kubernetes.io/hostname"
EXPLORE = """
const errors = [];
addEventListener("error", event => errors.push(event.message));
const visible = () => [...document.querySelectorAll("#impact section:not([hidden])")].map(panel => panel.textContent);
const choices = [...document.querySelectorAll("#map input")], seen = {errors, first: visible(), panels: {}};
for (const choice of choices) {
  choice.closest("label").click();
  seen.panels[choice.ariaLabel.split(":")[0]] = visible();
}
choices[0].focus();
seen.isFocusable = document.activeElement === choices[0];
seen.radioGroups = [...new Set(choices.map(choice => `${choice.type} ${choice.name}`))];
seen.height = document.getElementById("map").offsetHeight;
seen.overflow = document.documentElement.scrollWidth - document.documentElement.clientWidth;
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(seen)}));
"""


def survive(folder, *objects, **options):
    return gxsim.survive(write_yaml(folder / "cluster.yaml", objects), sizes=1, score=False, **options)


@pytest.fixture(scope="module")
def survival(tmp_path_factory):
    """db is pinned to a2. The only pod of cart starts on b1 and can move."""
    nodes = [node("a1", zone="a"), node("a2", zone="a"), node("b1", zone="b"), node("spare")]
    term = {"weight": 100, "preference": {"matchExpressions": [{"key": HOST, "operator": "In", "values": ["b1"]}]}}
    cart = app("cart", 1, affinity={"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}})
    return survive(tmp_path_factory.mktemp("map"), *nodes, *app("db", 1, nodeSelector={HOST: "a2"}), *cart, zones=True)


@pytest.mark.slow
def test_nodes_are_grouped_by_zone_and_ranked_by_damage(survival):
    assert {zone.title: [(item.name, item.level) for item in zone.nodes] for zone in map_zones(survival)} == {
        "Zone a": [("a2", Level.PERMANENT), ("a1", Level.SAFE)],
        "Zone b": [("b1", Level.TEMPORARY)],
        "No zone": [("spare", Level.SAFE)],
    }


def test_a_node_and_its_zone_list_what_goes_down(survival):
    zone = map_zones(survival)[0]
    for item in (zone.nodes[0], zone.failure):
        assert [(row["Application"], row["Downtime"]) for row in grid_rows(item.table)] == [("db", "until repair")]
    assert (zone.nodes[0].command, zone.failure.command) == ("gxsim lose a2", "gxsim lose zone/a")


def test_an_inconclusive_failure_is_not_shown_as_safe(survival):
    harmless = next(damage for damage in survival.damages if damage.label == "a1")
    assert failure_level(survival.judge.judge(harmless.impacts, None), EvaluationMethod.INCONCLUSIVE) is Level.UNKNOWN


def test_the_files_are_the_page_the_document_and_every_table(survival):
    files = survive_files(survival)
    assert set(files) == {"report.html", "result.json", *(f"tables/{name}.csv" for name in survival.tables)}
    assert json.loads(files["result.json"])["safe"] is False
    assert files == survive_files(survival)
    assert not re.search(r"\b(?:src|href)=|url\(|@import", files["report.html"])


def test_names_from_the_input_stay_text(survival):
    name = "<script>alert(1)</script>"
    page = survive_files(replace(survival, nodes=(*survival.nodes, name)))["report.html"]
    assert (page.count("<script"), "&lt;script&gt;alert(1)" in page) == (1, True)


@pytest.mark.slow
def test_selecting_a_node_shows_only_its_impact(survival, tmp_path):
    seen = in_chromium(survive_files(survival)["report.html"], EXPLORE, tmp_path)
    assert (seen["errors"], seen["overflow"]) == ([], 0)
    assert seen["first"] == seen["panels"]["a2"]
    down = {name: re.findall(r"(?m)^(db|cart)", panel) for name, (panel,) in seen["panels"].items()}
    assert down == {"a2": ["db"], "a1": [], "b1": ["cart"], "spare": [], "zone a": ["db"], "zone b": ["cart"]}
    assert (seen["isFocusable"], seen["radioGroups"]) == (True, ["radio failure"])  # so arrow keys select


@pytest.mark.slow
def test_a_hundred_nodes_fit_one_screen_with_distinct_labels(tmp_path):
    names = (f"ip-10-0-{number % 3}-{number}.eu-west-1.compute.internal" for number in range(100))
    nodes = [node(name, zone="abc"[number % 3]) for number, name in enumerate(names)]
    survival = survive(tmp_path, *nodes, *app("web", 1), zones=True)
    assert len({item.label for zone in map_zones(survival) for item in zone.nodes}) == 100
    seen = in_chromium(survive_files(survival)["report.html"], EXPLORE, tmp_path, "--window-size=1366,768")
    assert (len(seen["panels"]), seen["overflow"]) == (103, 0)
    assert seen["height"] <= 768


def test_the_causes_are_those_of_lose(survival):
    causes = [grid_rows(zone.nodes[0].table)[0]["Cause"] for zone in map_zones(survival)[:2]]
    assert ("nodeSelector" in causes[0], causes[1].startswith("Its only replica runs on")) == (True, True)


def test_zones_are_drawn_although_their_failure_is_not_simulated(tmp_path):
    survival = survive(tmp_path, node("a1", zone="a"), node("b1", zone="b"), *app("web", 1), zones=False)
    assert [(zone.title, zone.failure) for zone in map_zones(survival)] == [("Zone a", None), ("Zone b", None)]

"""``gxsim size``: the resilience table, limiting constraints and shape files."""

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.capacity.sizing.mix_search import MixSearch
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import grid_rows
from tests.support.cases.capacity import FOUR, constrained_deployment, write_apps

PRICED = f"{FOUR},price=1"
HEADINGS = "type,allocatable_cpu_milli,allocatable_memory_mib,price_per_hour,currency,price_date"


def printed(file, *words):
    return " ".join(CliRunner().invoke(app, ["size", "-f", str(file), *map(str, words)]).output.split())


@pytest.fixture
def web(tmp_path):
    return write_apps(tmp_path, constrained_deployment("web", 8, 1))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("zones", "nodes", "added"),
    [("", [2, 3, 4, 3], [2, 3, 4, 3]), ("aabb", [3, 3, 4, 4], [-1, -1, 0, 0]), ("ab", [2, 3, 4, 4], [0, 1, 2, 2])],
    ids=["new", "remove", "add"],
)
def test_each_row_is_the_answer_of_survive(web, zones, nodes, added):
    case = gxsim.load(web, [f"{PRICED},zone={zone},name=n{number}" for number, zone in enumerate(zones)])
    answer = gxsim.size(case, PRICED, resilience=True)
    assert (answer.resilience.columns["nodes"], answer.resilience.columns["nodes_added"]) == (nodes, added)
    for row in answer.resilience.rows():
        alone = gxsim.size(case, PRICED, survive=[row["survive"]] * (row["survive"] != "none"))
        change = sum(one["cost_per_month"] for one in alone.rows_of("scheduler"))
        change -= sum(one["cost_per_month"] for one in alone.rows_of("remove"))
        assert str(answer.levels[row["survive"]]) == str(alone)
        assert row["cost_added_per_month"] == pytest.approx(change)
        assert row["cost_per_month"] == pytest.approx(change + 730 * len(case.cluster.nodes))


def test_a_level_that_nothing_reaches_says_why(web):
    answer = gxsim.size(web, f"{FOUR},max=1", node_shapes=f"{FOUR},count=2", resilience=True)
    assert answer.resilience.columns["nodes"] == [2, 3, None, None]
    assert "within max" in grid_rows(render(answer).table)[2]["Plan"]
    assert "zone" in answer.resilience.columns["why_not"][3]


@pytest.mark.slow
def test_a_level_counts_the_pods_that_its_plan_does_not_save():
    objects = [*(builders.node(name, cpu="4", memory="8Gi") for name in "abc"), builders.pod("shop/bare", "a", cpu="1")]
    objects.append(builders.deployment("shop/web", 2, containers=[builders.container(cpu="1")]))
    rows = grid_rows(render(gxsim.size(objects, resilience=True)).table)
    assert ["1 pod cannot move" in row["Plan"] for row in rows[:2]] == [False, True]


def test_ctrl_c_keeps_the_rows_so_far(web, monkeypatch):
    def findings(search, whole=MixSearch.run):
        if search.survive.nodes == 2:
            raise KeyboardInterrupt
        return whole(search)

    monkeypatch.setattr(MixSearch, "run", findings)
    answer = gxsim.size(web, FOUR, resilience=True)
    assert (answer.resilience.columns["nodes"], answer.is_interrupted) == ([2, 3, None, None], True)


@pytest.mark.slow
def test_the_table_and_its_picture_come_only_when_asked_for(web, tmp_path):
    assert gxsim.size(web, PRICED).resilience is None
    assert "1 node down" not in [text.get_text() for text in gxsim.size(web, PRICED).plot().axes[0].get_yticklabels()]
    text = printed(web, "--shape", f"{PRICED},zone=a", "--plot", tmp_path / "prices.svg")
    assert "1 node down 3 2,190" in text
    assert "2,190: 3 nodes of cpu=4" in (tmp_path / "prices.svg").read_text()


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("workloads", "options", "limit"),
    [
        ([("web", 6, 1)], {}, ("resource", "cpu")),
        ([("web", 6, "1m")], {"shapes": "cpu=4,memory=4Gi"}, ("resource", "memory")),
        ([("web", 3, 1, "apart"), ("b", 2, 3)], {}, ("rule", "InterPodAffinity")),
        ([("web", 2, 1, "port")], {}, ("rule", "NodePorts")),
        ([("web", 3, 1, "volume")], {"shapes": f"{FOUR},volumes=2"}, ("rule", "NodeVolumeLimits")),
        ([("web", 2, 1)], {"survive": "node"}, ("loss", "")),
        ([("web", 2, 1)], {}, None),
        ([("web", 6, 1)], {"node_shapes": f"{FOUR},count=4"}, ("resource", "cpu")),
        (
            [("a", 3, 2, "zone a"), ("b", 1, 4)],
            {"shapes": [f"{FOUR},zone=a,max=2", "cpu=16,memory=16Gi,zone=b"]},
            ("resource", "cpu"),
        ),
    ],
)
def test_what_limits_the_plan(tmp_path, workloads, options, limit):
    file = write_apps(tmp_path, *(constrained_deployment(*workload) for workload in workloads))
    answer = gxsim.size(file, **{"shapes": FOUR} | options)
    assert (answer.limit and (answer.limit.kind, answer.limit.name)) == limit
    assert not limit or sum(answer.node_count.columns["nodes"]) == pytest.approx(answer.planned_nodes)


def test_a_type_of_the_file_takes_further_fields(web, tmp_path):
    (tmp_path / "own.csv").write_text(f"{HEADINGS}\nm6i.xlarge,8000,16384,0.5,EUR,2026-01-31\nunmeasured,,,1,EUR,\n")
    answer = gxsim.size(web, "m6i.xlarge,zone=x", shapes_file=tmp_path / "own.csv")
    (row,) = answer.rows_of("scheduler")
    assert (row["shape"], row["zone"], row["cost_per_month"], row["currency"]) == ("m6i.xlarge", "x", 365, "EUR")
    assert any("2026-01-31" in note.reason for note in answer.notes if note.subject == "prices")
    notes = gxsim.size(web, shapes_file=tmp_path / "own.csv").notes
    assert ("left out", "1 shape") in [(note.category, note.subject) for note in notes]


def test_shapes_with_the_same_cpu_are_told_apart(web):
    (row,) = gxsim.size(web, [f"{FOUR},price=2", f"{FOUR},gpu=1,price=1"]).rows_of("scheduler")
    assert (row["shape"], row["nodes"]) == ("cpu=4,gpu=1", 2)


@pytest.mark.parametrize(("shape", "said"), [("like=node-0,zone=b", "takes only max"), (f"{FOUR},max=0", "has max=0")])
def test_a_shape_that_cannot_be_bought_as_written_is_refused(web, shape, said):
    with pytest.raises(gxsim.ScenarioError, match=said):
        gxsim.size(web, shape, node_shapes=FOUR)


@pytest.mark.slow
def test_the_table_with_growth_has_the_prices_of_size_with_growth(web):
    answer = gxsim.cluster(web).size("m6i.xlarge,zone=a", growth=1.5, new_nodes=True, resilience=True)
    row = answer.resilience.set_index("survive").loc["node"]
    text = printed(web, "--shape", "m6i.xlarge,zone=a", "--growth", "50%", "--survive", "node")
    assert f"use {row.nodes:.0f} nodes of m6i.xlarge " in text
    assert f"{row.cost_per_month:,.0f} USD a month" in text

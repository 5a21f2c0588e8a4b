"""``gxsim audit`` with a second input, the cluster as recorded."""

import json
import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders

SOURCE = {"source": "the audit of May"}
SHAPE = {"value": {"cpu": 16, "memory": "64Gi"}, "measure": {"cpu": "node_cpu", "memory": "node_memory"}}


def write(name, kind, **spec):
    builders.write_yaml(name, [builders.document(kind, **spec)], sort_keys=False)
    return name


def write_node(name, node="a", **capacity):
    status = {"capacity": capacity, "allocatable": capacity}
    Path(name).write_text(
        json.dumps({"apiVersion": "v1", "kind": "Node", "metadata": {"name": node}, "status": status})
    )
    return name


@pytest.fixture(autouse=True)
def _with_two_records(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    write("documented.yaml", "Scenario", manifests=[write_node("node.json", cpu="16", memory="64Gi", pods="9")])
    write("operated.yaml", "Scenario", base="documented.yaml", patches=[write_node("smaller.json", cpu="8")])
    write_node("snapshot.json", cpu="8", memory="64Gi", pods="9")


def listed(*claims, record="operated.yaml"):
    entries = [{"id": f"s{number}", **claim} for number, claim in enumerate(claims)]
    return write("claims.yaml", "Claims", input="documented.yaml", record=record, recordNote="Of May.", claims=entries)


def verdicts(*arguments, **options):
    return [(row["verdict"], row["record_verdict"]) for row in gxsim.audit(*arguments, **options).claims.rows()]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("record", "entry", "verdict"),
    [
        ("snapshot.json", None, "contradicted"),
        ("snapshot.json", "none", "not recorded"),
        ("node.json", None, "holds"),
        ("operated.yaml", None, "not recorded"),
        ("operated.yaml", {**SOURCE, "only": ["cpu"]}, "contradicted"),
        ("operated.yaml", {**SOURCE, "only": ["memory"]}, "depends"),
        ("operated.yaml", {**SOURCE, "scenario": "documented.yaml"}, "holds"),
        ("operated.yaml", {**SOURCE, "measure": {"cpu": "node_cpu in % of 50", "memory": "node_memory"}}, "holds"),
    ],
)
def test_the_record_counts_where_it_has_something(record, entry, verdict):
    assert verdicts(listed({**SHAPE, "record": entry}, record=record)) == [("holds", verdict)]


def test_a_value_that_is_not_recorded_has_no_verdict():
    rows = gxsim.audit(listed({**SHAPE, "record": {**SOURCE, "only": ["cpu"]}})).assertions.rows()
    assert [(row["record_verdict"], row["record_value"], row["record_source"]) for row in rows] == [
        ("contradicted", "8", "the audit of May"),
        ("not recorded", "", ""),
    ]


def test_a_scenario_with_a_cluster_of_its_own_is_no_record():
    claims = listed({**SHAPE, "scenario": "documented.yaml"}, record="snapshot.json")
    assert verdicts(claims) == [("holds", "not recorded")]


def test_another_record_is_not_bound_by_what_the_list_says_of_its_own():
    assert verdicts(listed({**SHAPE, "record": "none"}), record="snapshot.json") == [("holds", "contradicted")]


def test_a_name_that_only_the_record_lacks_is_no_error():
    claims = listed({"value": 16, "measure": "node_cpu(a)"}, record=write_node("other.json", "b", cpu="8", pods="9"))
    assert verdicts(claims) == [("holds", "depends")]


@pytest.mark.parametrize(
    ("options", "code"),
    [((), 1), (("--fail-on", "depends"), 1), (("--fail-on", "never"), 0), (("--record", "none"), 0)],
)
def test_a_statement_that_only_the_record_contradicts_fails(options, code):
    assert CliRunner().invoke(app, ["audit", listed({**SHAPE, "record": SOURCE}), *options]).exit_code == code


def test_the_first_lines_count_both():
    claims = [{"value": cpu, "measure": "node_cpu", "record": SOURCE} for cpu in (16, 16, 8, 4)]
    answer = render(gxsim.audit(listed(*claims, SHAPE)))
    assert re.findall(r"\d+", answer.headline) == ["4", "5"]
    assert re.findall(r"\d+", answer.foot.checked[0]) == ["2", "3", "1"]  # by the model, the record, and both
    assert [row[0].text for row in answer.table.rows] == ["s0", "s1", "s3", "s2"]
    assert "Of May." in answer.foot.assumed[0]


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        (True, "expected none, or a mapping"),
        ({"only": ["cpu"]}, "record.source: expected where it is recorded"),
        ({**SOURCE, "only": ["memroy"]}, "did you mean 'memory'"),
        ({**SOURCE, "scenario": "gone.yaml"}, "there is no file"),
    ],
)
def test_a_wrong_entry_is_an_error_with_its_line(entry, message):
    with pytest.raises(gxsim.ScenarioError, match=rf"claims.yaml:\d+: .*{message}"):
        gxsim.audit(listed({**SHAPE, "record": entry}))


@pytest.mark.slow
def test_the_bundled_verdicts_turn_with_the_record():
    only = ["hw.nodes", "fabric.peers", "pg.snapshots", "sto.class"]
    moved = write(
        "moved.yaml", "Placement", pods=[{"namespace": "fabric", "pod": "peer0-org1-0", "node": "srv1117946"}]
    )
    changed = write("changed.yaml", "Scenario", base="gx/operated", patches=[moved])
    before, after = ([one for _, one in verdicts("gx", only=only, record=record)] for record in ((), changed))
    assert before == ["holds", "holds", "contradicted", "not recorded"]
    assert after == ["holds", "contradicted", "contradicted", "not recorded"]

"""In tables, the downtime of an outage until repair is infinite."""

import io
import json
import math

import pandas as pd
import pytest

import gxsim
from gxsim.analysis.questions.drain.evictions import EVICTIONS, without_slow_pods_missing
from gxsim.report.common.document import csv_text, format_json, tables_document
from gxsim.report.common.ranges import span
from gxsim.report.text.formatting import time_range
from gxsim.simulation.reasons import Cause
from gxsim.simulation.results.ranges import UNAVAILABLE
from tests.support.paths import ROOT
from tests.support.range_rows import range_row

SHOP = ROOT / "docs/example/shop.yaml"


@pytest.fixture(scope="module")
def survival():
    return gxsim.survive(SHOP, sizes=1, advise=False, score=False)


def test_a_pivot_table_tells_permanent_outages_from_unaffected_pairs(survival):
    down = survival.table("impacts").query("failure_kind == '1 node' and effect == 'down'")
    matrix = down.pivot_table("downtime_s", "object", "failure", aggfunc="max", fill_value=0)
    assert matrix.loc["shop/postgres"].to_dict() == {"worker-1": 0, "worker-2": math.inf}
    assert 300 < matrix.loc["shop/cart", "worker-1"] < 400


@pytest.mark.parametrize("name", ["impacts", "root_causes", "applications"])
def test_the_longest_downtime_is_the_permanent_one_and_files_stay_valid(survival, name):
    table = survival.tables[name]
    permanent = table.columns["permanent"].index(True)
    assert survival.table(name).downtime_s.max() == math.inf
    document = json.loads(format_json(tables_document("Result", [table])), parse_constant=pytest.fail)
    assert document["tables"][name]["columns"]["downtime_s"][permanent] == "inf"
    assert pd.read_csv(io.StringIO(csv_text(table.columns))).downtime_s[permanent] == math.inf


def test_only_the_outages_among_the_impacts_have_a_root_cause(survival):
    impacts = survival.table("impacts").query("failure == 'worker-2'")
    postgres = impacts.query("kind == 'Service' and object == 'shop/postgres' and effect == 'down'").squeeze()
    assert postgres.first_cause == "Node/worker-2"
    assert postgres.chain.endswith("Node/worker-2")
    assert set(impacts.query("effect == 'pods_missing'").first_cause) == {""}


@pytest.mark.slow
def test_lose_and_drain_have_infinite_downtimes_too():
    lost, drained = gxsim.lose(SHOP, "worker-2"), gxsim.drain(SHOP, "worker-2", advise=False)
    assert lost.table("advice").none_s.max() == math.inf
    assert lost.table("failing").failing_s.max() == math.inf
    assert drained.table("interrupted").set_index("service").none_s["shop/postgres"] == math.inf
    assert drained.table("evictions").set_index("pod").without_s["shop/postgres-0"] == math.inf
    away = drained.table("services_away").set_index("service").loc["shop/postgres"]
    assert list(away[["away_s", "fastest_away_s", "slowest_away_s"]]) == [math.inf] * 3


@pytest.mark.slow
def test_the_column_after_a_fix_has_the_downtime_with_that_fix():
    (advice,) = gxsim.lose(SHOP, "worker-1").tables["advice"].rows()
    assert advice["none_with_change_s"] < advice["none_s"]


@pytest.mark.parametrize("endless_s", [None, math.inf])
def test_a_range_of_times_is_open_if_one_has_no_end(endless_s):
    assert time_range([endless_s]) == "never"
    assert time_range([120, endless_s]) == f"{time_range([120])} or more"


def test_only_the_infinite_end_of_a_range_of_downtimes_is_permanent():
    assert span(range_row(UNAVAILABLE, "duration", 30, math.inf)) == "30s–permanent"


@pytest.mark.parametrize(
    ("until", "cause", "without_s", "expected_s"),
    [("longer", Cause.STARTING, math.inf, None), ("uncordon", "", math.inf, math.inf), ("", Cause.STARTING, 40, 40)],
    ids=["still starting", "cannot start", "recovered"],
)
def test_a_pod_that_only_outlasts_the_drain_has_no_infinite_downtime(until, cause, without_s, expected_s):
    eviction = {column.name: None for column in EVICTIONS.columns}
    eviction |= {"until": until, "cause": cause, "without_s": without_s}
    assert without_slow_pods_missing(EVICTIONS.table([eviction])).columns["without_s"] == [expected_s]

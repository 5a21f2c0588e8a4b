"""``--load`` multiplies CPU demand. ``--grow`` skips what must not be copied, and reports maxReplicas."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.edits.load import parse_load
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import GapReason
from tests.support.builders import hpa, live, owner_reference
from tests.support.cases.load import cpu_hpa, load_cluster, web

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

OPERATED = {"ownerReferences": [owner_reference("Cluster", "main", "1") | {"apiVersion": "example.com/v1"}]}
RECREATE = {"type": "Recreate"}


def replicas(case):
    return {workload.key: workload.replicas for workload in case.cluster.workloads if workload.kind == "Deployment"}


@pytest.mark.parametrize(
    ("text", "expected"),
    [("3x", ("", 3)), ("0.5", ("", 0.5)), ("shop = +50%", ("shop", 1.5)), ("a/b=-50%", ("a/b", 0.5))],
)
def test_factors(text, expected):
    assert parse_load(text) == expected


@pytest.mark.parametrize(
    "text", ["0x", "-2x", "-100%", "", "x", "nan", "infx", "50%", "=2x", "shop=", "1e3x", "1001x", "٣x"]
)
def test_invalid_factors(text):
    with pytest.raises(ScenarioError, match="expected a factor"):
        parse_load(text)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("load", "expected"),
    [("2x", 12), ("shop=2x", 12), ("shop/deploy/web=2x", 12), ("blog=2x", 6), (["2x", "shop=1.5x"], 18)],
)
def test_hpa_follows_the_load_of_its_scope(tmp_path, load, expected):
    case = load_cluster(tmp_path, *web(600), cpu_hpa(30), *web(100, on=["a1"], key="blog/front"))
    assert replicas(apply_changes(case, {"load": load})) == {"shop/web": expected, "blog/front": 1}


def test_unknown_name_suggests_the_nearest(tmp_path):
    with pytest.raises(ScenarioError, match="did you mean 'shop'"):
        apply_changes(load_cluster(tmp_path, *web(600)), {"load": "shopp=2x"})


@pytest.mark.slow
def test_cluster_method(tmp_path):
    loaded = gxsim.cluster(load_cluster(tmp_path, *web(600), cpu_hpa(30))).load(2, of="shop")
    assert len(loaded.pods) == 12


@pytest.mark.slow
@pytest.mark.parametrize("command", [gxsim.whatif, gxsim.size])
def test_load_without_usage_is_unknown(tmp_path, command):
    result = command(load_cluster(tmp_path, *web(None)), load="2x")
    assert (result.verdict, [gap.reason for gap in result.beginning.gaps]) == (Verdict.UNKNOWN, [GapReason.NO_USAGE])


@pytest.mark.slow
def test_hpa_on_memory_is_unknown_within_the_scope_only(tmp_path):
    memory = {
        "type": "Resource",
        "resource": {"name": "memory", "target": {"type": "AverageValue", "averageValue": "1Gi"}},
    }
    case = load_cluster(tmp_path, *web(100), live(hpa("shop/web", metrics=[memory])), *web(100, key="blog/front"))
    assert gxsim.whatif(case, load="2x").verdict is Verdict.UNKNOWN
    assert gxsim.whatif(case, load="blog=2x").verdict is Verdict.OK


@pytest.mark.parametrize("options", [{"metadata": OPERATED}, {"strategy": RECREATE}])
def test_singleton_grows_only_by_name(tmp_path, options):
    case = load_cluster(tmp_path, *web(None, on=["a1"]), *web(None, on=["b1"], key="shop/db", **options))
    for growth in ("3x", "shop=3x"):
        assert replicas(apply_changes(case, {"grow": growth})) == {"shop/web": 3, "shop/db": 1}
    assert replicas(apply_changes(case, {"grow": "shop/db=3x"})) == {"shop/web": 1, "shop/db": 3}


def test_hpa_shows_that_a_workload_can_be_copied(tmp_path):
    case = load_cluster(tmp_path, *web(None, on=["a1"], metadata=OPERATED), cpu_hpa(9))
    assert replicas(apply_changes(case, {"grow": "3x"})) == {"shop/web": 3}


def test_growth_needs_something_to_copy(tmp_path):
    with pytest.raises(ScenarioError, match="can be copied"):
        apply_changes(load_cluster(tmp_path, *web(None, on=["a1"], strategy=RECREATE)), {"grow": "3x"})


def test_new_replicas_are_as_busy_as_the_old(tmp_path):
    grown = apply_changes(load_cluster(tmp_path, *web(500)), {"grow": "2x"})
    assert grown.cluster.load.factor("shop/web") == 2


@pytest.mark.slow
def test_growth_beyond_max_replicas_is_in_the_verdict(tmp_path):
    case = load_cluster(tmp_path, *web(None), cpu_hpa(8))
    assert "hpa-at-max" in gxsim.whatif(case, grow="2x").findings.columns["rule"]
    assert gxsim.forecast(case, growth="20%/month").verdict is Verdict.AT_RISK
    sized = gxsim.size(case, growth="2x")
    assert [(cap.hpa.max_replicas, cap.wanted) for cap in sized.replica_caps] == [(8, 12)]
    assert (sized.verdict, sized.added.replicas) == (Verdict.AT_RISK, 6)

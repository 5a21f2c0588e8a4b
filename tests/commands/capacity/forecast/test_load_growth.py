"""``forecast --load`` dates the limits that ``headroom`` finds."""

import math

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.errors import ScenarioError
from tests.support.answers import assert_fits_screen, assert_transcript, screen
from tests.support.cases.load import cpu_hpa, load_cluster, web


def months(result):
    return {row["situation"]: row["month"] for row in result.tables["load_months"].rows()}


@pytest.mark.slow
def test_months_match_the_closed_form(tmp_path, request):
    result = gxsim.forecast(load_cluster(tmp_path, *web(500), cpu_hpa(12, 50)), load="10%/month")
    cpus = {"now": 12, "n-1": 10, "zone": 8}  # for a demand of 3
    assert months(result) == {name: math.ceil(math.log(count / 3, 1.1)) for name, count in cpus.items()}
    assert {row["subject"] for row in result.tables["plan_steps"].rows() if row["kind"] == "max-replicas"} == {
        "shop/web"
    }
    assert result.verdict is Verdict.WARNING
    assert_fits_screen(screen(result))
    assert_transcript(request, "forecast-load", screen(result))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("used_milli", "verdict"),
    [(10, Verdict.OK), (820, Verdict.AT_RISK), (1200, Verdict.DEGRADED), (None, Verdict.UNKNOWN)],
)
def test_verdict(tmp_path, used_milli, verdict):
    assert gxsim.forecast(load_cluster(tmp_path, *web(used_milli)), load="1%/month").verdict is verdict


@pytest.mark.slow
def test_other_namespaces_keep_their_load(tmp_path):
    case = load_cluster(tmp_path, *web(10), *web(900, key="blog/front"))
    assert set(months(gxsim.forecast(case, load="shop=1%/month")).values()) == {None}


@pytest.mark.parametrize("options", [{"load": "2x"}, {"load": "-1%/month"}, {"load": "1%/month", "growth": "1%/month"}])
def test_invalid_rates(tmp_path, options):
    with pytest.raises(ScenarioError):
        gxsim.forecast(load_cluster(tmp_path, *web(10)), **options)

"""``--growth`` grows the larger of requests and usage."""

import math

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.forecast.plan.steps import StepKind
from gxsim.commands.capacity.forecast.plan.usage_floor import UsageExcess
from tests.support import builders as b

GI = 2**30
NODES = [b.node("a", memory="32Gi"), b.node("b", memory="16Gi"), b.node("c", memory="16Gi")]


def forecast(folder, usage, *objects, growth="10%/month"):
    """Forecast two workloads of 8 pods each, which request 100m and 1Gi. *usage* has the use of one pod of each."""
    workloads = [b.deployment(key, 8, cpu="100m", memory="1Gi") for key in ("shop/web", "blog/api")]
    cluster = b.write_list(folder / "cluster.json", [*NODES, *workloads, *objects])
    rows = ["namespace,workload,cpu,memory", f"shop,web,{usage[0]}", f"blog,api,{usage[1]}"]
    return gxsim.forecast(
        [cluster, b.write_text(folder / "usage.csv", "\n".join(rows))], growth=growth, horizon_days=153
    )


def list_purchases(result):
    return [(step.month, step.cause.name) for step in result.plan.steps if step.kind is StepKind.NODES]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("usage", "excess", "surviving"),
    [
        ("50m,1.5Gi", UsageExcess("workers", "memory", 16 * GI, 24 * GI), 32 * GI),
        ("375m,100Mi", UsageExcess("workers", "cpu", 1600, 6000), 8000),
    ],
)
def test_a_node_is_due_when_usage_outgrows_the_survivors(tmp_path, usage, excess, surviving):
    result = forecast(tmp_path, [usage, usage])
    assert result.pod_growth.usage_excesses == (excess,)
    month, resource = list_purchases(result)[0]
    latest = math.ceil(math.log(surviving / excess.used, 1.1))
    assert resource == excess.resource
    assert month in (latest - 1, latest)  # Whole pods do not fill a node exactly.


def test_a_pod_may_use_what_another_leaves_idle(tmp_path):
    result = forecast(tmp_path, ["50m,1.8Gi", "50m,100Mi"])
    assert (result.pod_growth.usage_excesses, result.verdict) == ((), Verdict.OK)


def test_idle_requests_that_do_not_grow_hide_no_usage_that_does(tmp_path):
    result = forecast(tmp_path, ["50m,1.5Gi", "50m,100Mi"], growth="shop=10%/month")
    assert result.pod_growth.usage_excesses == (UsageExcess("workers", "memory", 8 * GI, 12 * GI),)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("idle_usage", "total_gi"), [("100Mi", 16), ("0.75Gi", 18)])
def test_pods_that_do_not_grow_may_use_what_the_others_leave_idle(tmp_path, idle_usage, total_gi):
    result = forecast(tmp_path, ["50m,1.5Gi", f"50m,{idle_usage}"], growth=["shop=0", "1%/month"])
    assert result.plan.pool_months[0].requested_memory_bytes == total_gi * GI


@pytest.mark.slow
def test_quotas_still_count_requests(tmp_path):
    quota = b.resource("ResourceQuota", "shop/memory", spec={"hard": {"requests.memory": "14Gi"}})
    result = forecast(tmp_path, ["50m,1.5Gi", "50m,1.5Gi"], quota)
    assert StepKind.QUOTA not in {step.kind for step in result.plan.steps}

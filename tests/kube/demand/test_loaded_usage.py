"""A change of load multiplies the CPU usage in tables once, and leaves memory as measured."""

import pytest

from gxsim.analysis.capacity.requests.request_advice import request_advice
from gxsim.analysis.fit.placement.inventory import pod_table
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.kube.demand.workloads import get_demand
from tests.support.cases.load import cpu_hpa, load_cluster, web


def sum_usage(placed, namespace, amount="cpu_milli"):
    return sum(row[f"usage_{amount}"] or 0 for row in pod_table(placed).rows() if row["namespace"] == namespace)


@pytest.mark.parametrize(("autoscalers", "pod_milli"), [([], 1200), ([cpu_hpa(30)], 600)])
def test_the_cpu_of_a_workload_follows_the_load_whatever_its_replicas(tmp_path, autoscalers, pod_milli):
    case = load_cluster(tmp_path, *web(600), *autoscalers, *web(100, on=["a1"], key="blog/front"))
    before, after = place_case(case), place_case(apply_changes(case, {"load": "shop=2x"}))
    assert (sum_usage(before, "shop"), sum_usage(after, "shop"), sum_usage(after, "blog")) == (3600, 7200, 100)
    assert get_demand(after.state, ()).cpu_milli.sum() == 7300
    old, new = ({row["workload"]: row for row in request_advice(p.state, ()).rows()} for p in (before, after))
    assert new["shop/web"]["usage_cpu_milli"] == pod_milli
    assert new["shop/web"]["usage_memory_bytes"] == old["shop/web"]["usage_memory_bytes"]


@pytest.mark.parametrize(("replicas", "is_left"), [(8, False), (14, True)])
def test_a_note_says_that_an_hpa_leaves_a_count_only_if_it_does(tmp_path, replicas, is_left):
    loaded = apply_changes(load_cluster(tmp_path, *web(600), cpu_hpa(30)), {"load": "2x"})
    scaled = apply_changes(loaded, {"scale": f"shop/web={replicas}"})
    reasons = " ".join(note.reason for note in (*scaled.notes, *scaled.cluster.notes))
    assert ("leave it at" in reasons, "manifest" in reasons) == (is_left, False)

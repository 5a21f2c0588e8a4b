"""An edit of requests is information, unless the pod outgrows all that is known of the nodes."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as b

POOL = {"nodeSelector": {"pool": "big"}}
M5_2XLARGE = {"nodeSelector": {"node.kubernetes.io/instance-type": "m5.2xlarge"}}  # 8 CPUs, 32 GiB, no GPU
GPU = "nvidia.com/gpu"


def app(name="web", replicas=3, pod_spec=None, build=b.deployment, **requests):
    resources = {"requests": {"cpu": "100m", "memory": "256Mi", **requests}}
    resources["limits"] = {GPU: requests[GPU]} if GPU in requests else {}
    return build(f"shop/{name}", replicas, containers=[b.container(resources=resources)], pod_spec=pod_spec)


def messages(result, rule):
    return [(finding.severity, finding.message) for finding in result.all_findings if finding.rule == rule]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "total"),
    [
        (app(), app(memory="512Mi"), "+768Mi memory for 3 pods"),
        (app(cpu="1"), app(cpu="500m"), "-1.5 CPU for 3 pods"),
        (app(), app(replicas=4, memory="1Gi"), "+3.25Gi memory for 4 pods"),
        (app(), app(**{"ephemeral-storage": "1Gi"}), "+3Gi ephemeral storage for 3 pods"),
        (app(replicas=None, build=b.daemon_set), app(replicas=None, build=b.daemon_set, cpu="1"), "on every node"),
    ],
)
def test_an_edit_is_information_with_its_total(old, new, total):
    result = gxsim.diff([old], [new], fail_on="warning")
    [(severity, message)] = messages(result, "requests")
    assert (result.verdict, result.fails, severity) == (Verdict.OK, False, "info")
    assert total in message


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("others", "pod_spec", "requests", "verdict"),
    [
        ([], None, {"memory": "9Gi"}, Verdict.UNKNOWN),
        ([], None, {"cpu": "2", "memory": "8Gi"}, Verdict.OK),
        ([], None, {"cpu": "2100m"}, Verdict.UNKNOWN),
        ([], None, {GPU: "1"}, Verdict.UNKNOWN),
        ([], None, {"ephemeral-storage": "100Gi"}, Verdict.UNKNOWN),
        ([app("search", memory="9Gi")], None, {"memory": "9Gi"}, Verdict.OK),
        ([app("search", memory="9Gi")], None, {"memory": "9Gi", "cpu": "3"}, Verdict.UNKNOWN),
        ([app("search", pod_spec=POOL, memory="9Gi")], None, {"memory": "9Gi"}, Verdict.UNKNOWN),
        ([app("search", pod_spec=POOL, memory="9Gi")], POOL, {"memory": "9Gi"}, Verdict.OK),
        ([app("search", replicas=0, memory="9Gi")], None, {"memory": "9Gi"}, Verdict.UNKNOWN),
        ([], M5_2XLARGE, {"memory": "20Gi"}, Verdict.OK),
        ([], M5_2XLARGE, {"memory": "40Gi"}, Verdict.DEGRADED),
        ([], M5_2XLARGE, {GPU: "1"}, Verdict.UNKNOWN),
    ],
)
def test_without_nodes_a_pod_may_not_outgrow_what_is_known(others, pod_spec, requests, verdict):
    result = gxsim.diff([*others, app(pod_spec=pod_spec)], [*others, app(pod_spec=pod_spec, **requests)])
    assert result.verdict is verdict
    assert bool(messages(result, "not-judged")) == (verdict is Verdict.UNKNOWN)


@pytest.mark.slow
def test_a_new_or_moved_pod_is_compared_with_the_old_pods_of_its_pool():
    small, large = app("api", pod_spec=POOL), app(memory="60Gi")
    assert messages(gxsim.diff([small], [small, large]), "not-judged")
    assert messages(gxsim.diff([small, large], [small, app(pod_spec=POOL, memory="60Gi")]), "not-judged")
    assert not messages(gxsim.diff([small, large], [app("api", 4, POOL), large]), "not-judged")


@pytest.mark.slow
@pytest.mark.parametrize(("memory", "is_error"), [("9Gi", False), ("70Gi", True)])
def test_with_nodes_the_simulation_judges(memory, is_error):
    nodes = [b.node(name, memory=size) for name, size in zip("abc", ("32Gi", "48Gi", "64Gi"), strict=True)]
    result = gxsim.diff([*nodes, app()], [*nodes, app(memory=memory)])
    assert (result.fails, messages(result, "not-judged")) == (is_error, [])


def sized(request, limit=None, tag=1):
    resources = {"requests": {"memory": request}, "limits": {"memory": limit} if limit else {}}
    return b.deployment("shop/web", 3, containers=[b.container(image=f"web:{tag}", resources=resources)])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "severities"),
    [
        (sized("512Mi", "1Gi"), sized("512m", "1024m"), ["error"]),
        (sized("512Mi"), sized("512"), ["warning"]),
        (app("api"), sized("512m"), ["warning"]),
        (sized("512m"), sized("512m", "1024m"), ["error"]),
        (sized("512Mi"), sized("1Mi"), []),
        (sized("512m"), sized("512m", tag=2), []),
    ],
)
def test_memory_in_a_wrong_unit_is_no_information(old, new, severities):
    findings = messages(gxsim.diff([old], [new]), "requests")
    assert [severity for severity, _ in findings if severity != "info"] == severities


@pytest.mark.slow
def test_nodes_that_fit_a_large_pod_leave_no_doubt():
    nodes = [b.node("a", memory="32Gi"), b.node("b", memory="48Gi")]
    assert not messages(gxsim.diff([*nodes, app(replicas=1)], [*nodes, app(replicas=1, memory="9Gi")]), "not-judged")


@pytest.mark.slow_variations
def test_a_workload_at_zero_counts_only_if_its_own_hpa_wakes_it():
    waking = b.hpa("shop/search", 0, 3)
    old, new = ([app("search", 0, memory=memory), app("web", 0, memory=memory), waking] for memory in ("1Gi", "9Gi"))
    findings = gxsim.diff(old, new).all_findings
    assert [finding.object for finding in findings if finding.rule == "not-judged"] == ["shop/search"]


@pytest.mark.slow
def test_a_removed_request_is_located_in_its_container_and_has_no_total():
    old, new = (
        b.deployment("shop/web", 2, containers=[b.container("proxy"), b.container(**requests)])
        for requests in ({"cpu": "1"}, {})
    )
    [finding] = [finding for finding in gxsim.diff([old], [new]).all_findings if finding.rule == "requests"]
    assert finding.path[-3:] == ("containers", 1, "resources")
    assert "2 pods" not in finding.message

"""All commands agree on whether a pod gets a new node."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.new_node import GetsNode, NewNodePrediction, NewNodePredictor
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.capacity.explain.report import explain_answer
from gxsim.commands.capacity.forecast.report.screen import forecast_answer
from gxsim.model.k8s.node_pool import RefusalCause
from tests.support.builders import container, deployment, document, resource, running, snapshot, write_list, write_yaml
from tests.support.node_pools import app, autoscaler_status, cloud_node, eks_node, karpenter_node, node_pool

NODES = [karpenter_node("a"), karpenter_node("b")]
APPS = [*app("api", "a"), *app("web", "b")]
OPEN_POOL, FULL_POOL = node_pool(limits={"cpu": 12}), node_pool(limits={"cpu": 8})  # for one more node, and for none
OLD_KARPENTER = {"karpenter.sh/provisioner-name": "default"}
OLD_NODES = [cloud_node(name, OLD_KARPENTER) for name in "ab"]
NO_AUTOSCALING = document("Model", autoscaling=False)


@pytest.fixture
def write(tmp_path):
    def write(objects, *manifests):
        paths = [write_list(tmp_path / "cluster.json", snapshot(*objects))]
        return [*paths, write_yaml(tmp_path / "manifests.yaml", manifests)] if manifests else paths

    return write


def pending(replicas=1, cpu="3", **options):
    """Build a Deployment with Pending pods, which fit on no node of NODES beside APPS."""
    objects = running(deployment("shop/batch", cpu=cpu, **options), [None] * replicas)
    for pod in objects[2:]:
        pod["status"] = {"phase": "Pending"}
    return objects


def cron_job(cpu, **pod_spec):
    template = {"spec": {"restartPolicy": "Never", "containers": [container(cpu=cpu)], **pod_spec}}
    spec = {"schedule": "0 * * * *", "jobTemplate": {"spec": {"template": template}}}
    return resource("CronJob", "shop/report", spec=spec)


def predict_pending(paths, **options):
    state = gxsim.place(gxsim.load(paths, **options)).state
    return NewNodePredictor(state).predict_worst(state.pending_pods())


def severities(paths, rule, name):
    findings = gxsim.check(paths).tables["findings"].rows()
    return [row["severity"] for row in findings if row["rule"] == rule and name in row["object"]]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "gets_node", "autoscaler", "cause"),
    [
        ([*NODES, OPEN_POOL, *pending()], GetsNode.YES, "karpenter", None),
        ([*NODES, OPEN_POOL, *pending(2)], GetsNode.NO, "", RefusalCause.AT_LIMIT),
        ([*NODES, FULL_POOL, *pending()], GetsNode.NO, "", RefusalCause.AT_LIMIT),
        ([*NODES, OPEN_POOL, *pending(cpu="9")], GetsNode.NO, "", RefusalCause.MISMATCH),
        ([*NODES, *pending()], GetsNode.UNKNOWN, "karpenter", RefusalCause.UNKNOWN_LIMIT),
        ([*OLD_NODES, *pending()], GetsNode.UNKNOWN, "karpenter", None),
        ([*OLD_NODES, *pending(pod_spec={"nodeSelector": {"kubernetes.io/hostname": "a"}})], GetsNode.NO, "", None),
        ([eks_node("a"), eks_node("b"), *pending()], GetsNode.NO, "", None),
    ],
)
def test_a_pending_pod_is_an_error_only_if_it_gets_no_node(write, objects, gets_node, autoscaler, cause):
    paths = write([*objects, *APPS])
    prediction = predict_pending(paths)
    assert (prediction.gets_node, prediction.autoscaler) == (gets_node, autoscaler)
    assert (prediction.refusal and prediction.refusal.cause) == cause
    assert severities(paths, "not-ready", "batch") == ["error" if gets_node is GetsNode.NO else "warning"]


def test_an_autoscaler_without_a_pool_may_take_what_the_pools_refuse(write):
    nodes = [eks_node("a"), cloud_node("b", OLD_KARPENTER)]
    prediction = predict_pending(write([*nodes, autoscaler_status(workers=(1, 1, 1)), *APPS, *pending()]))
    assert prediction == NewNodePrediction(GetsNode.UNKNOWN, "karpenter")


@pytest.mark.parametrize("objects", [[*NODES, OPEN_POOL], OLD_NODES])
def test_no_node_is_added_without_autoscaling(write, objects):
    objects = [*objects, *APPS, *pending()]
    assert predict_pending(write(objects), autoscaling=False) == NewNodePrediction(GetsNode.NO)
    assert predict_pending(write(objects, NO_AUTOSCALING)) == NewNodePrediction(GetsNode.NO)


def test_a_group_that_spans_zones_may_miss_the_zone_of_the_pod(write):
    nodes = [eks_node("a"), eks_node("b", zone="b"), autoscaler_status(workers=(1, 2, 5))]
    zonal = app("api", "a", pod_spec={"nodeSelector": {"topology.kubernetes.io/zone": "a"}})
    state = gxsim.place(write([*nodes, *zonal, *app("web", "b")])).state
    api, web = map(NewNodePredictor(state).predict, range(2))
    assert (api.gets_node, api.refusal.cause) == (GetsNode.UNKNOWN, RefusalCause.UNKNOWN_ZONE)
    assert web.gets_node is GetsNode.YES


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([*NODES, node_pool(types=("m5.xlarge", "m5.4xlarge"))], []),
        ([*NODES, node_pool(types=("m5.xlarge", "m5.4xlarge"), limits={"cpu": 12})], ["error"]),
        ([*NODES, node_pool()], ["error"]),
        (OLD_NODES, ["warning"]),
    ],
)
def test_a_cron_job_may_rely_on_a_new_node(write, objects, expected):
    assert severities(write([*objects, *APPS, cron_job("9")]), "pinned", "report") == expected


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("pool", "manifests", "stops"), [(OPEN_POOL, [], False), (OPEN_POOL, [NO_AUTOSCALING], True), (FULL_POOL, [], True)]
)
def test_a_restart_waits_for_a_node_only_if_the_replacement_gets_one(write, pool, manifests, stops):
    nodes = [karpenter_node("a", unschedulable=True), karpenter_node("b")]
    rows = gxsim.check(write([*nodes, pool, *APPS], *manifests)).tables["not_restartable"].rows()
    assert [(row["workload"], row["stops"]) for row in rows] == [("shop/api", stops)]


def test_the_template_of_the_replacement_decides(write):
    state = gxsim.place(write([*NODES, OPEN_POOL, *APPS])).state
    predictor, template = NewNodePredictor(state), state.templates[state.pod_template[0]]
    assert predictor.predict_for_template(template, replaces=0).gets_node is GetsNode.YES
    moved = replace(template, node_selector={"team": "search"})
    assert predictor.predict_for_template(moved, replaces=0).refusal.cause is RefusalCause.MISMATCH


def forecast_growth(paths):
    result = gxsim.forecast(paths, growth="100%/month", horizon_days=92)
    return result.pod_growth, forecast_answer(result).verdict


def name_autoscaler(growth):
    names = (shortage.new_node.autoscaler for shortage in growth.shortages.values() if shortage.new_node)
    return next(filter(None, names), "")


@pytest.mark.slow
def test_a_forecast_ends_at_the_limit_of_the_pool(write):
    growth, _ = forecast_growth(write([*NODES, node_pool(limits={"cpu": 16}), *APPS]))
    assert [shortage.month for shortage in growth.shortages.values()] == [2, 1]  # 8 pods, and 4 pods at N-1
    assert {shortage.new_node.refusal.cause for shortage in growth.shortages.values()} == {RefusalCause.AT_LIMIT}
    assert name_autoscaler(growth) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("nodes", "manifests", "autoscaler", "verdict"),
    [
        (NODES, [], "karpenter", Verdict.UNKNOWN),
        (NODES, [NO_AUTOSCALING], "", Verdict.AT_RISK),
        (OLD_NODES, [], "karpenter", Verdict.AT_RISK),
    ],
)
def test_a_forecast_names_an_autoscaler_that_it_cannot_simulate(write, nodes, manifests, autoscaler, verdict):
    growth, actual = forecast_growth(write([*nodes, *APPS], *manifests))
    assert [shortage.month for shortage in growth.shortages.values()] == [1, 0]
    assert (name_autoscaler(growth), actual) == (autoscaler, verdict)


def not_ready_finding(paths, **options):
    [finding] = (finding for finding in gxsim.check(paths, **options).all_findings if finding.rule == "not-ready")
    return finding


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "message", "fix"),
    [
        ([OPEN_POOL, *pending()], "waiting for a new node in pool general", "Wait for the new node"),
        ([FULL_POOL, *pending()], "cpu; pool general is at its limit of 8 CPU", "Change node pool general: limit 8"),
        ([OPEN_POOL, *pending(3)], "all but 2; pool general is at its limit", "Change node pool general: limit"),
        (
            [OPEN_POOL, *pending(cpu="9")],
            "no autoscaled pool has a node that fits",
            "Add a larger node for shop/batch",
        ),
        (pending(), "the limit of pool general is unknown", "Run gxsim snapshot"),
    ],
)
def test_check_says_what_the_pools_do_about_pending_pods(write, objects, message, fix):
    finding = not_ready_finding(write([*NODES, *APPS, *objects]))
    assert message in str(finding.full_message)
    assert finding.remediation.startswith(fix)


@pytest.mark.slow
def test_check_ignores_pools_without_autoscaling(write):
    finding = not_ready_finding(write([*NODES, OPEN_POOL, *APPS, *pending()]), autoscaling=False)
    assert (finding.severity, finding.fix.remedy) == ("error", Remedy.ADD_NODE)
    assert "pool" not in str(finding.full_message)


@pytest.mark.parametrize(("replicas", "refused"), [(1, []), (4, [(3, RefusalCause.AT_LIMIT)])])
def test_explain_counts_the_replicas_that_get_no_node(write, replicas, refused):
    result = gxsim.explain(write([*NODES, OPEN_POOL, *APPS, *pending(replicas)]), "deploy/batch")
    assert len(result.new_nodes) == 1
    assert [(row["pods"], row["cause"]) for row in result.pool_refusals.rows()] == refused
    causes = [block.why for block in explain_answer(result).blocks]
    assert any("3 other pods" in why and "limit of 12 CPU" in why for why in causes) == bool(refused)
    assert len(result.fixes) == len(refused)


def replace_after(duration):
    return document("Model", nodePools=[{"name": "workers", "replaceAfter": duration}])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("manifests", "expected"),
    [([], []), ([replace_after("10m")], []), ([replace_after("2h")], ["warning"]), ([NO_AUTOSCALING], ["warning"])],
)
def test_n_minus_1_capacity_counts_a_prompt_replacement_node(write, manifests, expected):
    assert severities(write([eks_node("a"), eks_node("b"), *APPS], *manifests), "capacity", "") == expected


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "expected"), [(12, ["warning"]), (16, [])])
def test_pods_that_are_already_pending_use_up_the_limit_before_a_failure(write, limit, expected):
    paths = write([*NODES, node_pool(limits={"cpu": limit}), *APPS, *pending()])
    assert severities(paths, "capacity", "") == expected


@pytest.mark.slow
@pytest.mark.parametrize(("autoscaling", "months"), [(True, [1, 1]), (False, [1, 0])])
def test_a_forecast_counts_the_replacement_node_as_lose_does(write, autoscaling, months):
    paths = write([eks_node("a"), eks_node("b"), *APPS])
    growth = gxsim.forecast(paths, growth="100%/month", horizon_days=92, autoscaling=autoscaling).pod_growth
    assert [shortage.month for shortage in growth.shortages.values()] == months
    verdict = gxsim.lose(paths, "node/a", advise=False, autoscaling=autoscaling).verdict
    assert verdict is (Verdict.OUTAGE if autoscaling else Verdict.PERMANENT_OUTAGE)


@pytest.mark.slow
def test_a_forecast_gives_each_workload_its_own_reason(write):
    on_ssd = app("api", "a", pod_spec={"nodeSelector": {"disk": "ssd"}})
    nodes = [karpenter_node("a", labels={"disk": "ssd"}), karpenter_node("b")]
    result = gxsim.forecast(write([*nodes, FULL_POOL, *on_ssd, *app("web", "b")]), growth="100%/month", horizon_days=92)
    causes = {lack.workload: lack.new_node.refusal.cause for lack in result.pod_growth.shortages["now"].lacks}
    assert causes == {"shop/api": RefusalCause.MISMATCH, "shop/web": RefusalCause.AT_LIMIT}

"""``size`` and ``forecast`` answer for the requested replicas, keep a spare node, and name what nodes cannot save."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.pinned_outages import CONTROL_PLANE
from gxsim.commands.capacity.forecast.plan.steps import StepKind
from gxsim.commands.capacity.forecast.report.screen import forecast_answer
from gxsim.commands.capacity.size.report.screen import size_answer
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.answers import screen

GROUP, SHAPE = {"eks.amazonaws.com/nodegroup": "general"}, "cpu=8,memory=32Gi"
QUARTER = {"start": "2026-01-01", "horizon_days": "3mo", "paths": 10}


def nodes(*cpus, **options):
    return b.snapshot(*(b.node(f"n{number}", cpu=cpu, **options) for number, cpu in enumerate(cpus)))


def web(*on, cpu="1"):
    return b.running(b.deployment("shop/web", cpu=cpu), on)


# ---- the requested replicas


def autoscaled_web():
    return [*nodes("4", "4", "3"), *web("n0", "n1"), b.live(b.hpa("shop/web", 2, 4))]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "change",
    [
        {"scale": "web=14"},
        {"set": "shop/deploy/web:spec.replicas=14"},
        {"apply": [b.deployment("shop/web", 14, cpu="1")]},
    ],
)
def test_size_holds_the_replicas_above_the_maximum_of_an_hpa(change):
    result = gxsim.size(autoscaled_web(), **change)
    [cap] = result.replica_caps
    assert result.rests_on_other_changes
    assert (cap.hpa.max_replicas, cap.wanted, result.added_nodes, result.verdict) == (4, 14, 1, Verdict.AT_RISK)
    assert "not scaled as requested" not in screen(result)


@pytest.mark.slow
def test_a_count_within_the_bounds_of_an_hpa_needs_no_raise():
    result = gxsim.size(autoscaled_web(), scale="web=4")
    assert (result.replica_caps, result.replica_floors, result.verdict) == ((), (), Verdict.OK)


def test_size_keeps_the_minimum_of_an_hpa_and_says_so():
    result = gxsim.size(autoscaled_web(), scale="web=1")
    assert (len(result.state.bound_pods()), result.verdict) == (2, Verdict.WARNING)
    assert "shop/web" in size_answer(result).headline


@pytest.mark.slow
def test_forecast_plans_for_the_replicas_above_the_maximum_of_an_hpa():
    result = gxsim.cluster(autoscaled_web()).scale("shop/web", 14).forecast(growth="0%/month", **QUARTER).answer
    [raised, *_] = result.plan.steps
    assert (raised.kind, raised.row.amount, result.plan.budget.nodes) == (StepKind.MAX_REPLICAS, 14, 2)
    assert "14 replicas" in forecast_answer(result).headline


# ---- today's spare node


def pool_with_spare():
    return [*nodes("8", "8", "6", labels=GROUP), *web(*["n0", "n1", "n2"] * 2, cpu="2")]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("options", "count"),
    [({"replace_pool": "general"}, 3), ({"new_nodes": True}, 3), ({"new_nodes": True, "survive": "node=0"}, 2)],
)
def test_new_nodes_keep_the_spare_one(options, count):
    result = gxsim.size(pool_with_spare(), SHAPE, **options)
    assert (result.added_nodes, result.verdict) == (count, Verdict.OK)


def test_a_pool_without_a_spare_node_gets_none():
    result = gxsim.size(
        [*nodes("8", "6", labels=GROUP), *web(*["n0", "n1"] * 3, cpu="2")], SHAPE, replace_pool="general"
    )
    assert (result.added_nodes, result.loses_spare_node) == (2, False)


def test_a_spare_node_that_the_shapes_do_not_allow_is_a_risk():
    result = gxsim.size(pool_with_spare(), f"{SHAPE},max=2", replace_pool="general")
    assert (result.added_nodes, result.loses_spare_node, result.verdict) == (2, True, Verdict.AT_RISK)


@pytest.mark.parametrize(("delivered", "bought"), [((), 3), (f"{SHAPE},count=2@2026-02", 1)])
def test_forecast_replaces_a_retired_pool_with_a_spare_node(delivered, bought):
    retired = "pool/general@2026-02"
    plan = gxsim.forecast(pool_with_spare(), remove_node=retired, add_node=delivered, shapes=SHAPE, **QUARTER).plan
    assert (plan.budget.nodes, plan.count_nodes(1)) == (bought, 3)


def test_forecast_keeps_the_spare_node_of_a_cluster_that_an_edit_leaves_one_node():
    result = gxsim.forecast([*nodes("8", "4"), *web("n0")], remove_node="n1", growth="0%/month", **QUARTER)
    assert result.plan.budget.nodes == 1


# ---- what no number of nodes saves


def store(image, *on):
    manifest = b.stateful_set("shop/db", storage=b.pvc_spec(), containers=[b.container(image=image, cpu="100m")])
    volumes = []
    for ordinal, node in enumerate(on):
        pvc = f"shop/data-db-{ordinal}"
        volumes += [b.local_pv(f"pv-{ordinal}", node, bound_to=pvc), b.pvc(pvc, bound_to=f"pv-{ordinal}")]
    return [*b.running(manifest, on), *b.snapshot(*volumes, b.service("shop/db"))]


def list_outages(result):
    table = result.tables.get("pinned_outages")
    return [(row["workload"], row["failure"]) for row in table.rows()] if table else []


def forecast_survival(objects, **options):
    return gxsim.forecast(objects, growth="0%/month", **QUARTER, **options)


@pytest.mark.parametrize("ask", [gxsim.size, forecast_survival])
def test_a_pinned_database_is_a_risk_if_survival_is_asked_for(ask):
    objects = [*nodes("4", "2"), *web("n1"), *store("postgres:16", "n0")]
    asked, by_default = ask(objects, survive="node"), ask(objects)
    assert (asked.verdict, by_default.verdict) == (Verdict.AT_RISK, Verdict.OK)
    assert list_outages(asked) == list_outages(by_default) == [("shop/db", "n0")]
    assert "shop/db" in screen(asked).partition("\n\n")[0]
    assert "shop/db" in screen(by_default)
    assert "pinned_outages" in [grid.name for grid in render(asked).details()]


@pytest.mark.parametrize(
    ("image", "on", "expected"),
    [
        ("example.org/files:1", ("n0", "n1"), []),
        ("quay.io/coreos/etcd:v3.5.9", ("n0", "n1", "n2"), []),
        ("quay.io/coreos/etcd:v3.5.9", ("n0", "n1", "n1"), [("shop/db", "n1")]),
    ],
)
def test_pinned_replicas_are_down_only_without_peers_or_a_quorum(image, on, expected):
    result = forecast_survival([*nodes("4", "2", "2"), *web("n1"), *store(image, *on)], survive="node")
    assert list_outages(result) == expected


@pytest.mark.parametrize(("services", "expected"), [([], []), ([b.service("shop/debug")], [("shop/debug", "n0")])])
def test_a_bare_pod_counts_only_behind_a_service(services, expected):
    pod = b.pod("shop/debug", labels={"app": "debug"}, nodeName="n0")
    assert list_outages(forecast_survival([*nodes("4", "2"), *web("n1"), *b.snapshot(pod, *services)])) == expected


def test_the_only_control_plane_node_is_named():
    server = b.live(b.node("server", control_plane=True))
    assert list_outages(forecast_survival([server, *nodes("4", "2"), *web("n1")])) == [(CONTROL_PLANE, "server")]


def test_an_exception_accepts_a_pinned_database():
    exception = {"object": "shop/db", "rule": "node-loss", "reason": "restored by hand", "lastDay": "2999-01-01"}
    objects = [*nodes("4", "2"), *web("n1"), *store("postgres:16", "n0"), b.document("Suite", exceptions=[exception])]
    assert forecast_survival(objects, survive="node").verdict is Verdict.OK


# ---- what else would contradict the headline


def test_a_pod_that_no_node_takes_is_in_the_headline():
    stuck = b.live(b.pod("shop/huge", containers=[b.container(cpu="64")]))
    result = gxsim.size([*nodes("4", "2"), *web("n1"), stuck])
    assert (result.unplaceable, result.verdict) == (("shop/huge",), Verdict.WARNING)
    assert "shop/huge" in size_answer(result).headline


@pytest.mark.parametrize("ask", [gxsim.size, forecast_survival])
def test_a_node_without_a_zone_leaves_a_zone_failure_open(ask):
    zoned = b.snapshot(b.node("a", cpu="1", zone="a"), b.node("b", cpu="1", zone="b"))
    assert ask([*zoned, *nodes("8"), *web("n0", "n0")], survive="zone").verdict is Verdict.UNKNOWN


def test_replacing_nodes_with_local_volumes_is_a_warning():
    objects = [*nodes("4", "2", labels=GROUP), *store("postgres:16", "n0"), b.live(b.storage_class("local"))]
    objects = [
        obj | {"spec": obj["spec"] | {"storageClassName": "local"}} if "Volume" in obj["kind"] else obj
        for obj in objects
    ]
    result = gxsim.size(objects, SHAPE, replace_pool="general", survive="node=0")
    assert (result.local_volumes, result.verdict) == (("pv-0",), Verdict.WARNING)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("cpu", "removed"), [("6", ["n1"]), ("1", ["n0"])])
def test_the_node_that_an_idle_cron_job_needs_stays(cpu, removed):
    template = {"spec": {"restartPolicy": "Never", "containers": [b.container(cpu=cpu)]}}
    report = b.resource(
        "CronJob", "shop/report", spec={"schedule": "0 3 1 1 *", "jobTemplate": {"spec": {"template": template}}}
    )
    result = gxsim.size([*nodes("8", "4", "3"), *web("n1", "n2"), b.live(report)])
    assert [row["shape"] for row in result.rows_of("remove")] == removed


@pytest.mark.slow
def test_a_pinned_workload_needs_no_service_but_a_bare_pod_or_a_daemon_does():
    pinned = {"nodeSelector": {"kubernetes.io/hostname": "n0"}}
    worker = b.running(b.deployment("shop/worker", cpu="100m", pod_spec=pinned), ["n0"])
    agent = b.running(b.workload("DaemonSet", "shop/agent", None, pod_spec=pinned), ["n0"])
    objects = [*nodes("4", "2", "3"), *worker, *agent, *b.snapshot(b.pod("shop/scratch", "n0"))]
    for survive, first_failure in (("node", "n0"), ("node=2", "n0 and n1")):
        [row] = gxsim.size(objects, survive=survive).pinned_outages.rows()
        assert (row["workload"], row["failure"]) == ("shop/worker", first_failure)


def test_a_pinned_outage_names_what_holds_the_pod():
    objects = [*nodes("4", "2"), *web("n1"), *store("postgres:16", "n0")]
    [row] = gxsim.size(objects, survive="node").pinned_outages.rows()
    assert "data-db-0" in row["why"]


def test_the_failure_of_two_nodes_takes_no_verb_in_the_singular():
    objects = [*nodes("4", "2", "2", "2"), *web("n2"), *store("example.org/files:1", "n0", "n1")]
    assert render(forecast_survival(objects, survive="node=2")).blocks[-1].why.startswith("Losing n0 and n1 takes")

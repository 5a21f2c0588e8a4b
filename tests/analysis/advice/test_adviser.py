"""Every screen gets its fixes from the Adviser, which tries them together and says what they need and gain."""

import math
import shlex

import pytest

import gxsim
from gxsim.analysis.advice import planner
from gxsim.analysis.advice.adviser import Adviser
from gxsim.analysis.advice.risk_trials import RiskTrials
from gxsim.analysis.remediation.actions import choose_action
from gxsim.analysis.remediation.decisions import Grounds
from gxsim.analysis.remediation.fixes import IMAGE_CONDITION, Objection, ObjectionCode, Shorthand, format_fix
from gxsim.analysis.remediation.plan import Gain
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.recommendation import Untried
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.safety import list_conditions
from gxsim.analysis.runs import work_budget
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.report.common.answer import Essential
from gxsim.report.failures.fix_texts import describe_fixes
from gxsim.report.failures.plan import plan_caveats
from tests.support import builders as k8s
from tests.support.cases import operator_clusters as ops
from tests.support.cases.remedy_clusters import DISKS, NODES, cnpg, load, longhorn_client, store
from tests.support.paths import ROOT


def stateless(key, on, cpu="100m"):
    return [*k8s.running(k8s.deployment(key, cpu=cpu), on), k8s.service(key)]


def postgres(key="shop/db", **options):
    return store(key, "postgres:17", env={"PGDATA": "/data/pg"}, **options)


def recommend(case, *keys, **options):
    """Recommend the fixes for the workloads *keys*. The other root causes are those that the screen does not show."""
    result = gxsim.survive(case, sizes=1, score=False)
    causes = {str(cause.object): cause for cause in reversed(result.assessment.open_causes)}
    shown = [[causes.pop(key)] for key in keys]
    return Adviser(result.judge, start=result.start).recommend(shown, list(causes.values()), **options)


@pytest.fixture
def rollouts(monkeypatch):
    rolled_out, roll_out = [], planner.Planner._roll_out

    def record(self, fixes):
        rolled_out.append(fixes)
        return roll_out(self, fixes)

    monkeypatch.setattr(planner.Planner, "_roll_out", record)
    return rolled_out


def test_a_decision_has_its_action_apart_from_its_objection():
    proposal = Proposal(Remedy.TAINTED_VOLUME_NODE, "shop/db", {"node": "a", "taint": "gpu"})
    assert (proposal.action, proposal.objection) == (
        "Add a toleration for the taint gpu to shop/db",
        "its volume is on a",
    )
    assert Proposal(Remedy.UNCORDON, "a").objection == ""


def test_the_first_objection_with_an_action_decides():
    objections = Objection(ObjectionCode.SINGLETON), Objection(ObjectionCode.ELECTION_OFF, "--leader-elect")
    assert "--leader-elect" in choose_action(Grounds(objections))
    assert "--leader-elect" not in choose_action(Grounds(objections[:1]))


@pytest.mark.parametrize(("data", "backs_up"), [(ObjectionCode.EMPTY_DIR, True), (ObjectionCode.LOCAL_DATA, False)])
def test_data_that_a_restart_erases_is_backed_up_before_it_is_replicated(data, backs_up):
    objections = Objection(data), Objection(ObjectionCode.SEPARATE_STATE, "Kafka")
    assert choose_action(Grounds(objections)).startswith("Back up") == backs_up


@pytest.mark.parametrize(
    ("image", "kind", "is_conditional"),
    [
        ("docker.io/bitnami/nginx:1.25", Remedy.REPLICA, True),
        ("bitnami/nginx:1.25", Remedy.SPREAD, True),
        ("registry-1.docker.io/bitnami/nginx:1.25", Remedy.FASTER_EVICTION, True),
        ("bitnami/nginx:1.25", Remedy.PDB, False),
        ("bitnamilegacy/nginx:1.25", Remedy.REPLICA, False),
        ("mirror.example.com/bitnami/nginx:1.25", Remedy.REPLICA, False),
        ("docker.io/bitnami/sealed-secrets-controller:0.30.0", Remedy.REPLICA, False),
    ],
)
@pytest.mark.parametrize("field", ["containers", "initContainers"])
def test_a_fix_that_starts_pods_needs_images_that_can_be_pulled(image, kind, is_conditional, field):
    cluster = load(k8s.deployment("shop/web", pod_spec={field: [k8s.container("first", image=image)]})).cluster
    assert list_conditions(cluster, cluster.workloads[0], [Shorthand(kind)]) == (
        (IMAGE_CONDITION,) if is_conditional else ()
    )


def test_the_fix_and_the_plan_both_state_that_an_image_was_withdrawn():
    web = k8s.deployment("shop/web", containers=[k8s.container(image="bitnami/nginx:1.25", cpu="100m")])
    case = load(*k8s.running(web, "b"), k8s.service("shop/web"))
    (text,) = describe_fixes(recommend(case, "shop/web")).blocks
    assert "bitnamilegacy" in text.fix
    condition = next(plan_caveats(gxsim.survive(case, sizes=1, score=False, advise=True).plan))
    assert isinstance(condition, Essential)
    assert IMAGE_CONDITION in condition


@pytest.mark.parametrize(("node", "has_stopgap"), [("a", False), ("b", True)])
def test_the_taint_is_not_offered_if_it_would_erase_the_data_of_any_pod(node, has_stopgap):
    container = k8s.container(image="redis:8", volumeMounts=[{"name": "data", "mountPath": "/data"}])
    volumes = [{"name": "data", "emptyDir": {}}]
    queue = k8s.stateful_set("shop/queue", containers=[container], pod_spec={"volumes": volumes})
    case = load(*postgres(), *k8s.running(queue, node))
    assert (recommend(case, "shop/db").stopgap is not None) == has_stopgap


def test_a_migration_and_an_ordinary_replica_share_one_rollout(rollouts):
    db, web = recommend(load(*postgres(), *stateless("shop/web", "b")), "shop/db", "shop/web").fixes
    assert len(rollouts) == 1
    assert db.proposal.known.entry.is_migration
    assert (db.outcome.before_s, 30 < db.outcome.after_s < 90) == (math.inf, True)
    assert web.outcome.before_s > web.outcome.after_s == 0


def test_nothing_is_simulated_unless_asked_or_in_a_large_cluster(rollouts, monkeypatch):
    case = load(*postgres())
    assert recommend(case, "shop/db", try_fixes=False).fixes[0].outcome is Untried.NOT_ASKED
    monkeypatch.setattr(work_budget, "LARGE_CLUSTER_PODS", 0)
    assert recommend(case, "shop/db").fixes[0].outcome is Untried.OVER_BUDGET
    assert not rollouts


def test_a_fix_names_the_quota_that_its_pods_need():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "1"}})
    tight, ample = (recommend(load(*postgres(), *extra), "shop/db").fixes[0].outcome for extra in ([quota], []))
    assert tight.quota_limits["shop/cap"]["pods"].value == 3
    assert (tight.after_s < 90, ample.quota_limits) == (True, {})


def test_a_fix_names_the_node_that_its_pods_need():
    nodes = [k8s.node("a", cpu="8"), k8s.node("b", cpu="2"), k8s.node("c", cpu="1")]
    full, ample = (
        recommend(gxsim.load(k8s.snapshot(*nodes, *stateless("shop/web", "a", cpu))), "shop/web").fixes[0]
        for cpu in ("5", "1")
    )
    assert [fix.target.name for fix in full.outcome.fixes if fix.kind is Remedy.ADD_NODE] == ["a"]
    assert all(fix.kind is not Remedy.ADD_NODE for fix in ample.outcome.fixes)


def test_a_migration_whose_pods_are_rejected_has_no_gain():
    limit = {"type": "PersistentVolumeClaim", "max": {"storage": "1Mi"}}
    limit_range = k8s.resource("LimitRange", "shop/tiny", spec={"limits": [limit]})
    recommendations = recommend(load(*postgres(), limit_range), "shop/db")
    assert isinstance(recommendations.fixes[0].outcome, Objection)
    assert "downtime" not in describe_fixes(recommendations).blocks[0].fix


def test_one_setting_for_several_risks_is_named_once_with_its_count():
    others = [
        obj
        for name, node in (("cms", "b"), ("wiki", "c"))
        for obj in (
            *ops.app(f"shop/{name}", node, name),
            *ops.csi_volume(f"shop/{name}", ops.LONGHORN),
            *ops.longhorn_replicas(f"pv-{name}", "abc"),
        )
    ]
    recommendations = recommend(load(*longhorn_client(), *others), "shop/web", "shop/cms")
    first, second = recommendations.fixes
    assert (first.same_as, first.further, second.same_as) == (None, 1, 0)
    assert isinstance(second.outcome, Gain)
    assert ["deletion-policy" in block.fix for block in describe_fixes(recommendations).blocks] == [True, False]


@pytest.mark.parametrize(
    ("objects", "key", "has_stopgap"),
    [(postgres(), "shop/db", True), (postgres(is_local=True), "shop/db", False), (cnpg(), "pg/main", False)],
    ids=["migration", "local-disk", "setting"],
)
def test_the_taint_is_offered_only_if_it_helps_and_no_setting_does(objects, key, has_stopgap):
    stopgap = recommend(load(*objects), key).stopgap
    assert (stopgap is not None) == has_stopgap
    if stopgap:
        assert stopgap.node == "a"
        assert 60 < stopgap.gain.after_s < 150  # it counts from the failure, and not from the taint


@pytest.mark.slow
def test_lose_survive_and_check_advise_alike():
    case = load(*cnpg())
    results = gxsim.lose(case, "a"), gxsim.survive(case), gxsim.check(case)
    for result in results:
        (risk,) = (risk for risk in render(result).risks if risk.proposal and risk.proposal.known)
        assert risk.proposal.known.argument == "instances:pg/main"
        assert "cuts the downtime to ~" in risk.fix


@pytest.mark.slow
def test_with_repeats_the_trial():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "1"}})
    case = load(*postgres(), quota)
    recommendations = recommend(case, "shop/db")
    options = shlex.split(describe_fixes(recommendations).blocks[0].options)
    assert options == ["--set", "shop/quota/cap:spec.hard[pods]=3", "--with", "remedy=cloudnative-pg:shop/db"]
    causes = gxsim.survive(gxsim.cluster(case).set(options[1]), changes=options[3]).root_causes
    after_s = max(cause.lead.downtime_s for cause in causes if cause.object.namespace == "shop")
    assert after_s == pytest.approx(recommendations.fixes[0].outcome.after_s, abs=15)


@pytest.mark.parametrize(
    ("change", "hint"),
    [
        ("remedy=instances:shop/db", "cloudnative-pg:shop/db"),
        ("no-quota=shop", "the input has none"),
        ("dns-checks=often", "dns-checks=30s"),
        ("dns-checks=30s", "the Model has no dns"),
    ],
)
def test_a_fix_that_does_not_apply_is_explained(change, hint):
    with pytest.raises(ScenarioError, match=hint):
        gxsim.lose(load(*postgres()), "a", changes=change)


@pytest.mark.slow
def test_dns_health_checks_leave_the_time_that_clients_cache_the_record():
    case = gxsim.load("gx")
    gain = recommend(case, "asia").fixes[0].outcome
    assert [format_fix(fix, ()) for fix in gain.fixes] == ["dns-checks=30s"]
    assert gain.before_s == math.inf
    assert case.model.dns.ttl_s / 2 < gain.after_s < case.model.dns.ttl_s + 90


@pytest.mark.parametrize(("zones", "remedy"), [("xxyy", Remedy.THIRD_SITE), ("xxyz", Remedy.ZONAL_CONTROL_PLANE)])
def test_a_control_plane_in_two_zones_needs_a_third_site(zones, remedy):
    labels = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": ""}
    nodes = [
        k8s.node(name, cpu=cpu, zone=zone, labels=labels if name != "d" else {})
        for name, cpu, zone in zip("abcd", "2428", zones, strict=True)
    ]
    result = gxsim.lose(k8s.snapshot(*nodes, *stateless("shop/web", "d")), "zone/x")
    assert render(result).risks[0].proposal.remedy is remedy


def test_a_store_that_is_preempted_needs_a_node_and_no_migration():
    nodes = [k8s.node("a", cpu="4"), k8s.node("b", cpu="1500m")]
    urgent = k8s.running(k8s.deployment("shop/api", cpu="1", pod_spec={"priority": 1000}), "a")
    result = gxsim.lose(k8s.snapshot(*nodes, DISKS, *postgres(on="b"), *urgent), "a")
    (risk,) = (risk for risk in render(result).risks if risk.name == "shop/db")
    assert risk.proposal.known is None
    assert "node" in risk.fix


def test_a_service_with_a_named_port_follows_a_migration():
    objects = postgres()
    for obj in objects:
        if obj["kind"] == "Service":
            obj["spec"]["ports"] = [{"port": 5432, "targetPort": "tcp-postgresql"}]
        elif obj["kind"] in ("StatefulSet", "Pod"):
            pod_spec = obj["spec"]["template"]["spec"] if obj["kind"] == "StatefulSet" else obj["spec"]
            pod_spec["containers"][0]["ports"] = [{"name": "tcp-postgresql", "containerPort": 5432}]
    assert 30 < recommend(load(*objects), "shop/db").fixes[0].outcome.after_s < 90


@pytest.mark.parametrize("delay_s", [0, 120])
def test_a_failover_delay_is_named_only_if_the_cluster_has_one(delay_s):
    objects = cnpg("abc")
    objects[-1]["spec"]["failoverDelay"] = delay_s
    (fix,) = recommend(load(*objects), "pg/main", try_fixes=False).fixes
    assert fix.proposal.remedy is Remedy.FASTER_FAILOVER
    assert ("spec.failoverDelay from 2m" in fix.proposal.remains) == bool(delay_s)
    assert "delay" not in fix.proposal.action


@pytest.mark.parametrize(
    ("objects", "way"),
    [
        (ops.patroni("ab"), "spec.patroni.ttl"),
        (store("shop/db", "patroni:4", "abc", env={"PATRONI_SCOPE": "db"}), "patronictl edit-config"),
    ],
    ids=["operator", "plain"],
)
def test_the_ttl_of_patroni_is_lowered_where_a_running_cluster_reads_it(objects, way):
    assessment = gxsim.lose(load(*objects), "a", max_downtime="25s", advise=False).assessment
    [cause] = assessment.open_causes
    assert way in Adviser(assessment.judge).propose(cause)[0].remains


def test_a_service_without_pods_needs_another_selector():
    result = gxsim.survive([*NODES, k8s.deployment("shop/web", 2), k8s.service("shop/web", selector={"app": "wbe"})])
    assert "selector" in render(result).risks[0].proposal.action


def test_pods_that_a_quota_rejects_need_quota_and_no_repair():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "1"}})
    case = gxsim.load([*NODES, k8s.deployment("shop/web", 2), k8s.service("shop/web"), quota])
    assert recommend(case, "shop/web", try_fixes=False).fixes[0].proposal.remedy is Remedy.QUOTA


def test_a_fix_that_does_harm_is_not_recommended(monkeypatch):
    harm = Objection(ObjectionCode.WORSE, "shop/web")
    monkeypatch.setattr(planner.Planner, "_check_preemption", lambda *_: planner._Setback(harm=harm))
    recommendations = recommend(load(*cnpg()), "pg/main")
    (fix,) = recommendations.fixes
    assert (fix.outcome, fix.helps_today, recommendations.has_patches) == (harm, False, False)
    assert "Do not apply it" in describe_fixes(recommendations).blocks[0].fix


@pytest.mark.parametrize(("is_permanent", "remedy"), [(True, Remedy.KNOWN), (False, Remedy.ACCEPT)])
def test_a_migration_without_a_gain_is_dropped_if_the_outage_heals(monkeypatch, is_permanent, remedy):
    monkeypatch.setattr(RiskTrials, "run", lambda _, wanted: [Objection(ObjectionCode.NO_GAIN)] * len(wanted))
    result = gxsim.lose(load(*postgres()), "a", advise=False) if is_permanent else gxsim.drain(load(*postgres()), "a")
    impact = next(impact for impact in result.impacts if impact.is_downtime)
    judge = gxsim.survive(load(*postgres()), sizes=1, score=False).judge
    assert Adviser(judge).recommend([[impact]]).fixes[0].proposal.remedy is remedy


def test_every_step_of_a_merged_fix_is_for_all_its_workloads():
    stays = {"tolerations": [{"operator": "Exists"}]}
    workloads = [k8s.deployment(f"shop/{name}", pod_spec=stays) for name in ("web", "api")]
    result = gxsim.survive([*NODES, *workloads, k8s.service("shop/web"), k8s.service("shop/api")])
    (risk,) = render(result).risks
    assert "tolerationSeconds" in risk.fix
    assert "shop/" not in risk.fix


@pytest.mark.slow
def test_a_temporary_failure_gives_no_credit_for_moving_the_primary():
    shop = ROOT / "docs" / "example" / "shop.yaml"
    [permanent] = render(gxsim.lose(shop, "worker-2")).risks
    [temporary] = render(gxsim.lose(shop, "worker-2", duration_s=3600)).risks
    assert "to ~65s" in permanent.fix
    assert "~1h → ~65s" in temporary.fix


@pytest.mark.slow
def test_a_missing_pvc_is_not_fixed_with_more_pods():
    answer = render(gxsim.run("gx/2025-12-14-prometheus-claim"))
    [risk] = answer.risks
    assert answer.headline.startswith(f"{risk.name} is down")
    assert (risk.name, risk.fix.startswith("Create the PVC")) == ("monitoring/prometheus", True)


@pytest.mark.parametrize(("cpu", "opening"), [("2", "Add 1 more node like"), ("6", "If shop/web is stateless")])
def test_a_node_that_a_second_replica_needs_comes_first(cpu, opening):
    nodes = [k8s.node("a", cpu="4"), k8s.node("b", cpu="5"), k8s.node("c", cpu=cpu)]
    result = gxsim.lose(k8s.snapshot(*nodes, *stateless("shop/web", "a", cpu="3")), "a")
    assert render(result).risks[0].fix.startswith(opening)


def test_the_nodes_for_all_pending_pods_replace_a_node_but_no_setting():
    nodes = [k8s.node("a", cpu="8"), k8s.node("b", cpu="4"), k8s.node("c", cpu="2")]
    rule = {"maxSkew": 1, "topologyKey": k8s.HOSTNAME, "whenUnsatisfiable": "DoNotSchedule"}
    spread = {"topologySpreadConstraints": [rule | {"labelSelector": {"matchLabels": {"app": "web"}}}]}
    web = k8s.running(k8s.deployment("shop/web", cpu="100m", pod_spec=spread), "aabbcc")
    plan = gxsim.drain(k8s.snapshot(*nodes, *web, *stateless("shop/batch", "a", "6")), "a", advise=False)
    shared = Proposal(Remedy.ADD_NODE, like="a", times=2, workloads=frozenset({"shop/web", "shop/batch"}))
    adviser = Adviser(plan.judged.judge, for_pending=shared)
    proposals = {impact.name: adviser.propose(impact)[0] for impact in plan.impacts if impact.obstacle}
    assert proposals["shop/batch"] == shared
    assert [step.remedy for step in proposals["shop/web"].steps] == [Remedy.HONOR_TAINTS, Remedy.ADD_NODE]

"""Every screen gets its candidates from the Adviser. Their trial says what they need and gain."""

import math

import pytest

import gxsim
from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Effort, Label, list_fixes
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.question import Question
from gxsim.analysis.fixes.advice.trial_checks import ClusterChecks, Setback
from gxsim.analysis.fixes.advice.try_fix import TrialBudget
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.decisions import Grounds, choose_action
from gxsim.analysis.fixes.remediation.fixes import (
    IMAGE_CONDITION,
    Objection,
    ObjectionCode,
    Shorthand,
    find_copied_node,
)
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import list_conditions
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from tests.support import builders as k8s
from tests.support.answers import advises, fix_of, options_of
from tests.support.cases import operator_clusters as ops
from tests.support.cases.remedy_clusters import DISKS, NODES, cnpg, fix_root_causes, load, longhorn_client, store
from tests.support.paths import ROOT


def stateless(key, on, cpu="100m"):
    return [*k8s.running(k8s.deployment(key, cpu=cpu), on), k8s.service(key)]


def postgres(key="shop/db", **options):
    return store(key, "postgres:17", env={"PGDATA": "/data/pg"}, **options)


def find_fixes(case, *keys, budget=None):
    """Return the fixes for the workloads *keys*."""
    result = gxsim.survive(case, sizes=1, score=False)
    causes = {str(cause.object): cause for cause in reversed(result.assessment.open_causes)}
    return fix_root_causes(result.assessment, result.start, budget, causes=[causes[key] for key in keys])


def propose(case, key):
    result = gxsim.survive(case, sizes=1, score=False)
    cause = next(cause for cause in result.assessment.open_causes if str(cause.object) == key)
    return Adviser(result.judge).propose(cause)[0]


def downtimes_s(fix):
    return fix.findings[0].before, fix.findings[0].after


def has_taint(fixes):
    return any("taint" in command.arguments for fix in fixes for command in fix.commands)


@pytest.fixture
def rollouts(monkeypatch):
    rolled_out, apply_changes = [], Question.apply_changes

    def record(self, changes, **options):
        rolled_out.append(changes)
        return apply_changes(self, changes, **options)

    monkeypatch.setattr(Question, "apply_changes", record)
    return rolled_out


def test_a_decision_has_its_action_apart_from_its_objection():
    proposal = Proposal(Remedy.TAINTED_VOLUME_NODE, "shop/db", {"node": "a", "taint": "gpu"})
    assert proposal.action == "Add a toleration for the taint gpu to shop/db"
    assert proposal.sentence == f"{proposal.action} (its volume is on a)"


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
    [fix] = find_fixes(case, "shop/web")
    assert "bitnamilegacy" in fix.text
    assert any(IMAGE_CONDITION in text for text in fix.assumes)
    [step] = gxsim.survive(case, sizes=1, score=False, advise=True).plan.steps
    assert IMAGE_CONDITION in step.caveats


@pytest.mark.parametrize(("node", "has_stopgap"), [("a", False), ("b", True)])
def test_the_taint_is_not_offered_if_it_would_erase_the_data_of_any_pod(node, has_stopgap):
    container = k8s.container(image="redis:8", volumeMounts=[{"name": "data", "mountPath": "/data"}])
    volumes = [{"name": "data", "emptyDir": {}}]
    queue = k8s.stateful_set("shop/queue", containers=[container], pod_spec={"volumes": volumes})
    case = load(*postgres(), *k8s.running(queue, node))
    assert has_taint(find_fixes(case, "shop/db")) == has_stopgap


def test_a_migration_and_an_ordinary_replica_share_one_rollout(rollouts):
    db, *_, web = find_fixes(load(*postgres(), *stateless("shop/web", "b")), "shop/db", "shop/web")
    assert len(rollouts) == 1
    assert db.effort is Effort.MIGRATION
    assert downtimes_s(db) == (math.inf, pytest.approx(60, abs=30))
    assert web.findings[0].before > web.findings[0].after == 0


def test_nothing_is_simulated_without_a_budget(rollouts):
    case = load(*postgres())
    assert [fix.label for fix in find_fixes(case, "shop/db", budget=TrialBudget(0, 0))] == [Label.TO_DO]
    assert not rollouts


def test_a_fix_names_the_quota_that_its_pods_need():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "1"}})
    tight, ample = (find_fixes(load(*postgres(), *extra), "shop/db")[0] for extra in ([quota], []))
    assert tight.changes == (Change("set", "shop/quota/cap:spec.hard[pods]=4"), *ample.changes)
    assert tight.findings[0].after < 90


def test_a_quota_of_pvcs_is_raised_only_for_the_fix_that_adds_some():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"persistentvolumeclaims": "1"}})
    db, *_, web = find_fixes(load(*postgres(), *stateless("shop/web", "b"), quota), "shop/db", "shop/web")
    assert (db.label, web.label) == (Label.FIX, Label.FIX)
    assert ["quota" in fix.changes[0].value for fix in (db, web)] == [True, False]


def test_a_fix_names_the_node_that_its_pods_need():
    nodes = [k8s.node("a", cpu="8"), k8s.node("b", cpu="2"), k8s.node("c", cpu="1")]
    full, ample = (
        find_fixes(gxsim.load(k8s.snapshot(*nodes, *stateless("shop/web", "a", cpu))), "shop/web")[0]
        for cpu in ("5", "1")
    )
    assert list(filter(None, map(find_copied_node, full.changes))) == ["a"]
    assert not any(map(find_copied_node, ample.changes))


def test_a_migration_whose_pods_are_rejected_has_no_gain_and_is_not_advised_again():
    limit = {"type": "PersistentVolumeClaim", "max": {"storage": "1Mi"}}
    limit_range = k8s.resource("LimitRange", "shop/tiny", spec={"limits": [limit]})
    failed, *others = find_fixes(load(*postgres(), limit_range), "shop/db")
    assert (failed.label, failed.findings) == (Label.NO_FIX, ())
    assert not any("CloudNativePG" in fix.text for fix in others)


def test_one_setting_for_several_risks_is_one_fix():
    cms = [
        *ops.app("shop/cms", "b", "cms"),
        *ops.csi_volume("shop/cms", ops.LONGHORN),
        *ops.longhorn_replicas("pv-cms", "abc"),
    ]
    [fix] = find_fixes(load(*longhorn_client(), *cms), "shop/web", "shop/cms")
    assert (fix.label, "deletion-policy" in fix.text) == (Label.FIX, True)
    assert {finding.measure.where[0][1] for finding in fix.findings} == {"shop/web", "shop/cms"}


@pytest.mark.parametrize(
    ("objects", "key", "has_stopgap"),
    [(postgres(), "shop/db", True), (postgres(is_local=True), "shop/db", False), (cnpg(), "pg/main", False)],
    ids=["migration", "local-disk", "setting"],
)
def test_the_taint_is_offered_only_if_it_helps_and_no_setting_does(objects, key, has_stopgap):
    assert has_taint(find_fixes(load(*objects), key)) == has_stopgap


@pytest.mark.slow
def test_lose_survive_and_check_advise_alike():
    case = load(*cnpg())
    for result in gxsim.lose(case, "a"), gxsim.survive(case), gxsim.check(case):
        [fix] = (fix for fix in list_fixes(result.fixes) if fix.changes == (Change(WITH, "remedy=instances:pg/main"),))
        assert (fix.label, max(finding.before for finding in fix.findings)) == (Label.FIX, math.inf)


@pytest.mark.slow
def test_the_options_repeat_the_trial():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "1"}})
    case = load(*postgres(), quota)
    fix = find_fixes(case, "shop/db")[0]
    causes = gxsim.survive(apply_changes(case, fix.changes)).root_causes
    after_s = max(cause.lead.downtime_s for cause in causes if cause.object.namespace == "shop")
    assert after_s == pytest.approx(fix.findings[0].after, abs=15)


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
    [fix] = find_fixes(case, "asia")
    assert fix.changes == (Change(WITH, "dns-checks=30s"),)
    assert fix.findings[0].before == math.inf
    assert case.model.dns.ttl_s / 2 < fix.findings[0].after < case.model.dns.ttl_s + 90


@pytest.mark.parametrize(("zones", "remedy"), [("xxyy", Remedy.THIRD_SITE), ("xxyz", Remedy.ZONAL_CONTROL_PLANE)])
def test_a_control_plane_in_two_zones_needs_a_third_site(zones, remedy):
    labels = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": ""}
    nodes = [
        k8s.node(name, cpu=cpu, zone=zone, labels=labels if name != "d" else {})
        for name, cpu, zone in zip("abcd", "2428", zones, strict=True)
    ]
    result = gxsim.lose(k8s.snapshot(*nodes, *stateless("shop/web", "d")), "zone/x")
    assert advises(render(result).risks[0], remedy)


def test_a_store_that_is_preempted_needs_a_node_and_no_migration():
    nodes = [k8s.node("a", cpu="4"), k8s.node("b", cpu="1500m")]
    urgent = k8s.running(k8s.deployment("shop/api", cpu="1", pod_spec={"priority": 1000}), "a")
    result = gxsim.lose(k8s.snapshot(*nodes, DISKS, *postgres(on="b"), *urgent), "a")
    (risk,) = (risk for risk in render(result).risks if risk.name == "shop/db")
    assert risk.fixes[0].effort is Effort.SETTING
    assert "node" in fix_of(risk)


def test_a_service_with_a_named_port_follows_a_migration():
    objects = postgres()
    for obj in objects:
        if obj["kind"] == "Service":
            obj["spec"]["ports"] = [{"port": 5432, "targetPort": "tcp-postgresql"}]
        elif obj["kind"] in ("StatefulSet", "Pod"):
            pod_spec = obj["spec"]["template"]["spec"] if obj["kind"] == "StatefulSet" else obj["spec"]
            pod_spec["containers"][0]["ports"] = [{"name": "tcp-postgresql", "containerPort": 5432}]
    assert 30 < find_fixes(load(*objects), "shop/db")[0].findings[0].after < 90


@pytest.mark.parametrize("delay_s", [0, 120])
def test_a_failover_delay_is_named_only_if_the_cluster_has_one(delay_s):
    objects = cnpg("abc")
    objects[-1]["spec"]["failoverDelay"] = delay_s
    proposal = propose(load(*objects), "pg/main")
    assert proposal.remedy is Remedy.FASTER_FAILOVER
    assert ("spec.failoverDelay from 2m" in proposal.remains) == bool(delay_s)
    assert "delay" not in proposal.action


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
    assert "selector" in fix_of(render(result).risks[0])


def test_pods_that_a_quota_rejects_need_quota_and_no_repair():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "1"}})
    case = gxsim.load([*NODES, k8s.deployment("shop/web", 2), k8s.service("shop/web"), quota])
    assert propose(case, "shop/web").remedy is Remedy.RAISE_QUOTA


def test_a_fix_that_does_harm_is_not_recommended(monkeypatch):
    harm = Objection(ObjectionCode.WORSE, "shop/web")
    monkeypatch.setattr(ClusterChecks, "check_pods", lambda _: Setback(harm))
    fix = find_fixes(load(*cnpg()), "pg/main")[0]
    assert (fix.label, str(harm) in fix.text) == (Label.NO_FIX, True)


@pytest.mark.parametrize(("command", "remedy"), [(gxsim.lose, Remedy.REDESIGN), (gxsim.drain, Remedy.ACCEPT)])
def test_after_a_migration_without_a_gain_only_an_outage_that_heals_is_accepted(monkeypatch, command, remedy):
    monkeypatch.setattr("gxsim.analysis.fixes.advice.try_fix.is_gain", lambda *_: False)
    risk = render(command(load(*postgres()), "a")).risks[0]
    assert (risk.fixes[0].label, advises(risk, remedy)) == (Label.NO_FIX, True)


def test_every_step_of_a_merged_fix_is_for_all_its_workloads():
    stays = {"tolerations": [{"operator": "Exists"}]}
    workloads = [k8s.deployment(f"shop/{name}", pod_spec=stays) for name in ("web", "api")]
    result = gxsim.survive([*NODES, *workloads, k8s.service("shop/web"), k8s.service("shop/api")])
    (risk,) = render(result).risks
    assert "tolerationSeconds" in fix_of(risk)
    assert {value.partition("=")[2] for value in options_of(risk)} == {"shop/web", "shop/api"}


@pytest.mark.slow
def test_a_temporary_failure_gives_no_credit_for_moving_the_primary():
    shop = ROOT / "docs" / "example" / "shop.yaml"
    [permanent] = render(gxsim.lose(shop, "worker-2")).risks
    [temporary] = render(gxsim.lose(shop, "worker-2", duration_s=3600)).risks
    assert "to ~65s" in fix_of(permanent)
    assert "~1h → ~65s" in fix_of(temporary)


@pytest.mark.slow
def test_a_missing_pvc_is_not_fixed_with_more_pods():
    answer = render(gxsim.run("gx/2025-12-14-prometheus-claim"))
    [risk] = answer.risks
    assert answer.headline.startswith(f"{risk.name} is down")
    assert (risk.name, fix_of(risk).startswith("Create the PVC")) == ("monitoring/prometheus", True)


@pytest.mark.parametrize(("cpu", "opening"), [("2", "Add a node like"), ("6", "If shop/web is stateless")])
def test_a_node_that_a_second_replica_needs_comes_first(cpu, opening):
    nodes = [k8s.node("a", cpu="4"), k8s.node("b", cpu="5"), k8s.node("c", cpu=cpu)]
    result = gxsim.lose(k8s.snapshot(*nodes, *stateless("shop/web", "a", cpu="3")), "a")
    assert fix_of(render(result).risks[0]).startswith(opening)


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


@pytest.mark.parametrize(("cpu", "new_nodes"), [("1200m", 1), ("8", 0)])
def test_a_migration_needs_capacity_beside_the_old_pod(cpu, new_nodes):
    nodes = [k8s.node("a", cpu=cpu), k8s.node("b", cpu="1400m"), k8s.node("c", cpu="1500m")]
    fix = find_fixes(gxsim.load(k8s.snapshot(*nodes, DISKS, *postgres())), "shop/db")[0]
    assert fix.label is Label.FIX
    assert len(list(filter(None, map(find_copied_node, fix.changes)))) == new_nodes


@pytest.mark.parametrize(("spare_cpu", "needs_node"), [("500m", True), ("3", False)])
def test_a_drained_store_that_fits_nowhere_gets_a_node_before_a_migration(spare_cpu, needs_node):
    cpus = {"a": "4", "b": spare_cpu, "c": spare_cpu, "d": spare_cpu}
    nodes = [k8s.node(name, cpu=cpu, memory="32Gi", ready=True) for name, cpu in cpus.items()]
    (fix, *_) = list_fixes(gxsim.drain(k8s.snapshot(*nodes, DISKS, *postgres()), "a").fixes)
    assert (fix.label is Label.FIX and all(map(find_copied_node, fix.changes))) == needs_node
    assert ("CloudNativePG" in fix.text) != needs_node


def test_nodes_are_counted_again_only_for_several_workloads():
    nodes = k8s.snapshot(k8s.node("a", cpu="8"), k8s.node("b", cpu="2"))
    result = gxsim.lose(
        [*nodes, *stateless("shop/web", "a", "3"), *stateless("shop/cart", "a", "3")],
        "a",
        max_downtime="10m",
        advise=False,
    )
    adviser, causes = Adviser(result.assessment.judge), result.assessment.open_causes
    alone = adviser.propose(causes[0])[0]
    assert adviser._propose_for_all(causes[:1]) == alone
    assert adviser._propose_for_all(causes).workloads == {"shop/web", "shop/cart"}


@pytest.fixture
def two_stranded():
    """An adviser, and the causes of two workloads that each need a new node."""
    nodes = k8s.snapshot(k8s.node("a", cpu="8"), k8s.node("b", cpu="2"))
    apps = [*stateless("shop/web", "a", "3"), *stateless("shop/cart", "a", "3")]
    assessment = gxsim.lose([*nodes, *apps], "a", max_downtime="10m", advise=False).assessment
    return Adviser(assessment.judge), assessment.open_causes


def test_nodes_are_counted_again_only_for_a_failure(two_stranded):
    adviser, causes = two_stranded
    proposals = [Proposal(Remedy.ADD_NODE, name, like="b") for name in ("shop/web", "shop/cart")]
    assert adviser._propose_for_all(proposals) == proposals[0]
    assert adviser._propose_for_all([proposals[0], *causes]).like == "a"

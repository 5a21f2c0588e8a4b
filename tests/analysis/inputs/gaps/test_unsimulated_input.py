"""Input that was given, but cannot be used or is not simulated, is a gap for the questions that it can change."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.questions.scenario.request_model import complete_request_model
from gxsim.model.base.notes import Action, GapReason
from tests.support import builders as b
from tests.support import node_pools
from tests.support.cases import operator_clusters as operators
from tests.support.cases.network_policies import policy, workload

NODES = [b.node("a"), b.node("b", cpu="8")]
WEB = [b.deployment("shop/web", 2, cpu="100m"), b.service("shop/web")]
HOOK = {"name": "gate.example.org", "clientConfig": {"service": {"namespace": "shop", "name": "gate"}}}
HOOK |= {"sideEffects": "None", "admissionReviewVersions": ["v1"]}
WEBHOOK = b.resource("ValidatingWebhookConfiguration", "gate", "admissionregistration.k8s.io/v1", webhooks=[HOOK])
ROLE = b.resource("Role", "shop/reader", "rbac.authorization.k8s.io/v1", rules=[])
CNPG = b.resource("Cluster", "pg/main", "postgresql.cnpg.io/v1", spec={"instances": 3, "failoverDelay": "soon"})
PATHS = [{"name": "buy", "share": 1, "steps": ["shop/web"]}]


def reasons(result):
    return [gap.reason for gap in result.gaps]


def unread_subjects(notes):
    return [note.subject for note in notes if note.gap and note.gap.reason is GapReason.UNREAD_INPUT]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("applied", "gaps"), [(WEBHOOK, [GapReason.UNSIMULATED_CHANGE]), (ROLE, [])])
def test_an_applied_object_that_the_run_ignores(tmp_path, applied, gaps):
    b.write_yaml(tmp_path / "cluster.yaml", [*NODES, *WEB])
    b.write_yaml(tmp_path / "later.yaml", [applied])
    apply = {"kind": "Operation", "action": "apply", "at": "10s", "parameters": {"file": "later.yaml"}}
    scenario = b.document("Scenario", manifests=["cluster.yaml"], horizon="1m", faults=[apply])
    assert reasons(gxsim.run(b.write_yaml(tmp_path / "scenario.yaml", [scenario]))) == gaps


@pytest.mark.parametrize(("nodes", "gaps"), [(["a"], [GapReason.MISSING_IMAGE]), (["a", "b"], [])])
def test_capacity_on_a_node_without_the_image(nodes, gaps):
    web = b.deployment("shop/web", containers=[b.container(image="web:1", cpu="100m")])
    model = b.document("Model", localImages=[{"image": "web:1", "nodes": nodes}])
    assert reasons(gxsim.headroom([*NODES, web, model])) == gaps


def test_pvs_that_may_keep_a_pdb_matter_only_to_evictions(tmp_path):
    summary = gxsim.place(operators.load(tmp_path, *operators.longhorn())).beginning
    assert GapReason.MISSING_PVS in reasons(summary.touching(Action.EVICT))
    assert GapReason.MISSING_PVS not in reasons(summary.touching(Action.STOP))


def test_an_operator_setting_that_cannot_be_read(tmp_path):
    summary = gxsim.place(operators.load(tmp_path, *operators.cnpg(), CNPG)).beginning
    assert unread_subjects(summary.notes) == ["Cluster pg/main"]


def test_a_node_pool_that_cannot_be_read():
    pool = node_pools.node_pool(limits={"cpu": "plenty"})
    case = gxsim.load(b.snapshot(node_pools.karpenter_node("a"), pool))
    assert unread_subjects(case.notes) == ["NodePool general"]


def test_an_autoscaler_flag_that_cannot_be_read():
    karpenter = node_pools.autoscaler("karpenter", "karpenter/controller:1.5.0", "a", BATCH_IDLE_DURATION="soon")
    case = gxsim.load(b.snapshot(node_pools.karpenter_node("a"), node_pools.node_pool(), *karpenter))
    assert unread_subjects(case.notes) == ["--batch-idle-duration of kube-system/karpenter"]


def test_a_proxy_without_its_ingresses():
    proxy = b.deployment("edge/nginx", containers=[b.container(image="ingress-nginx/controller:v1.12.0")])
    case = gxsim.load([*NODES, *WEB, proxy, b.service("edge/nginx", type="LoadBalancer")])
    assert unread_subjects(complete_request_model(case).notes) == ["where edge/nginx sends requests"]


@pytest.mark.parametrize(("growth", "is_gap"), [({"perWrite": ["1k", "2k"]}, True), ({"perDay": ["1G", "2G"]}, False)])
def test_users_without_a_rate_matter_to_disks_that_their_writes_fill(growth, is_gap):
    data = {"name": "orders", "namespace": "shop", "workload": "db", **growth}
    model = b.document("Model", paths=PATHS, populations=[{"name": "testers", "users": 5}], growth=[data])
    database = b.stateful_set("shop/db", 1, storage=b.pvc_spec())
    summary = gxsim.place([*NODES, *WEB, database, model]).beginning
    assert (GapReason.UNREAD_INPUT in reasons(summary.touching(Action.FILL))) == is_gap
    assert GapReason.UNREAD_INPUT not in reasons(summary.touching(Action.COUNT))


@pytest.mark.slow
def test_closing_the_connections_of_a_workload_whose_dependencies_are_unknown():
    apps = [*workload("web"), *workload("cart")]
    result = gxsim.diff(apps, [*apps, policy("cart", "cart", ingress=[])])
    assert (result.verdict, reasons(result)) == (Verdict.UNKNOWN, [GapReason.UNKNOWN_DEPENDENCIES])


@pytest.mark.slow
def test_closing_connections_beside_a_path_that_cannot_be_followed():
    model = b.document("Model", paths=[{"name": "buy", "share": 1, "steps": ["shop/web", "shop/absent"]}])
    apps = [*workload("web"), *workload("cart"), model]
    result = gxsim.diff(apps, [*apps, policy("cart", "cart", ingress=[])])
    assert unread_subjects(result.notes) == ["whether NetworkPolicies deny requests"]

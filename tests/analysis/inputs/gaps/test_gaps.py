"""An answer that touches an object which gxsim cannot simulate is UNKNOWN. Other answers are not."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict, qualify_verdict
from gxsim.analysis.inputs.gaps.gaps import Touch, find_touched_gaps, touches_of_node_failures
from gxsim.commands.report.render import render
from gxsim.loader.files.declared_pods import find_creator_of_pods
from gxsim.model.base.notes import UNKNOWN, Action, Gap, GapReason, NoGap, Note, NoteCode, count_unseen
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders
from tests.support.answers import caveats
from tests.support.builders import container, deployment, node, owner_reference, resource, running, service

NODES = [node(name) for name in "abcd"]
SPREAD = {"affinity": builders.anti_affinity("web")}
WEB = [deployment("shop/web", 2, cpu="100m", pod_spec=SPREAD), service("shop/web")]
BROKER = resource("Broker", "data/events", "example.org/v1", spec={"replicas": 3})
CLAIMS = {"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]}


def manifests(tmp_path, *objects):
    return builders.write_yaml(tmp_path / "cluster.yaml", [*NODES, *WEB, *objects])


def snapshot(tmp_path, *objects, has_pdbs=True):
    system = running(deployment("kube-system/agent"), ["d"])
    pdbs = [builders.pdb("shop/web", maxUnavailable=1)] if has_pdbs else []
    live = builders.snapshot(*NODES, *system, *running(WEB[0], "ab"), WEB[1], *pdbs, *objects)
    return builders.write_list(tmp_path / "cluster.json", live)


def reasons(result):
    return [gap.reason for gap in render(result).beginning.gaps]


def store(image="example.org/store:1", peers="store-0.store,store-1.store,store-2.store", on="abc"):
    containers = [container(image=image, args=[f"--join={peers}"])]
    return running(builders.stateful_set("shop/store", containers=containers), on)


def eviction_webhook(resources=("pods/eviction",), **fields):
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": list(resources)}
    hook = {"name": "guard.example.org", "failurePolicy": "Ignore", "rules": [rule], **fields}
    hook |= {"clientConfig": {"url": "https://example.org"}, "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    return resource("ValidatingWebhookConfiguration", "guard", "admissionregistration.k8s.io/v1", webhooks=[hook])


@pytest.mark.parametrize("verdict", Verdict)
def test_a_gap_replaces_only_ok_and_warning(verdict):
    expected = Verdict.UNKNOWN if verdict in (Verdict.OK, Verdict.WARNING) else verdict
    assert qualify_verdict(verdict, [Gap((), GapReason.MISSING_PODS)]) is expected
    assert qualify_verdict(verdict, []) is verdict


@pytest.mark.parametrize(
    ("kind", "spec", "declares_pods"),
    [
        ("RabbitmqCluster", {"replicas": 3}, True),
        ("Kafka", {"kafka": {"replicas": 3}}, True),
        ("KafkaNodePool", {"replicas": 3}, True),
        ("Elasticsearch", {"nodeSets": [{"count": 3}]}, True),
        ("Prometheus", {"resources": {"requests": {"memory": "1Gi"}}}, True),
        ("Job.batch.volcano.sh", {"tasks": [{"template": {"spec": {"containers": [{"image": "a"}]}}}]}, True),
        ("RabbitmqCluster", {"replicas": 0, "resources": {"requests": {"cpu": 1}}}, False),
        ("KafkaTopic", {"replicas": 3, "partitions": 6}, False),
        ("MachineDeployment", {"replicas": 3}, False),
        ("HelmRelease", {"values": {"replicas": 3, "resources": {"limits": {"cpu": 1}}}}, False),
        ("VolumeSnapshot", {"resources": {"requests": {"storage": "1Gi"}}}, False),
        ("Certificate", "not a mapping", False),
    ],
)
def test_which_custom_resources_declare_pods(kind, spec, declares_pods):
    expected = ObjectRef(kind, "data", "main") if declares_pods else None
    group = "kafka.strimzi.io" if kind.startswith("Kafka") else "example.org"
    assert find_creator_of_pods(resource(kind, "data/main", f"{group}/v1", spec=spec)) == expected


@pytest.mark.slow
@pytest.mark.parametrize("command", [gxsim.headroom, gxsim.place, gxsim.size, gxsim.optimise, gxsim.check])
def test_counting_needs_the_pods_of_an_operator(tmp_path, command):
    assert command(manifests(tmp_path)).verdict <= Verdict.WARNING
    result = command(manifests(tmp_path, BROKER))
    assert result.verdict is Verdict.UNKNOWN
    assert render(result).beginning.gaps == (
        Gap((ObjectRef("Broker", "data", "events"),), GapReason.PODS_NOT_IN_INPUT),
    )


def test_unknown_names_the_object_and_what_to_supply(tmp_path):
    answer = render(gxsim.headroom(manifests(tmp_path, BROKER)))
    assert answer.verdict_line.startswith("UNKNOWN  At best: ")
    assert answer.headline.endswith("Not counted: 1 Broker.")
    assert answer.blocks[0].why == "The pods of Broker data/events are not in the input."
    assert "gxsim snapshot" in answer.blocks[0].fixes[0].text


def test_a_proven_shortage_stays_one(tmp_path):
    result = gxsim.place(manifests(tmp_path, BROKER, deployment("shop/huge", cpu="64")))
    assert result.verdict is Verdict.DEGRADED
    assert "The pods of Broker data/events are not in the input." in caveats(result)


def test_a_snapshot_has_the_pods_of_its_operators(tmp_path):
    assert gxsim.headroom(snapshot(tmp_path, BROKER)).verdict is Verdict.OK


def test_place_ignores_the_operators_of_other_namespaces(tmp_path):
    placed = gxsim.place(manifests(tmp_path, BROKER))
    assert (placed.verdict_in("shop"), placed.verdict_in("data")) == (Verdict.OK, Verdict.UNKNOWN)


@pytest.mark.slow
def test_unknown_fails_check_only_on_warning(tmp_path):
    assert not gxsim.check(manifests(tmp_path), fail_on="warning").fails
    path = manifests(tmp_path, BROKER)
    assert [gxsim.check(path, fail_on=level).fails for level in ("error", "warning")] == [False, True]


@pytest.mark.slow
def test_device_claims_matter_only_to_their_workload(tmp_path):
    path = snapshot(tmp_path, *running(deployment("ml/infer", cpu="100m", pod_spec=CLAIMS), "c"))
    assert reasons(gxsim.headroom(path, workload="ml/infer")) == [GapReason.DEVICE_CLAIMS]
    assert reasons(gxsim.headroom(path, workload="shop/web")) == []
    assert reasons(gxsim.lose(path, "c", advise=False)) == [GapReason.DEVICE_CLAIMS]
    assert reasons(gxsim.lose(path, "a", advise=False)) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("webhook", "is_gap"),
    [
        (eviction_webhook(), True),
        (eviction_webhook(namespaceSelector={"matchLabels": {"kubernetes.io/metadata.name": "other"}}), False),
        (eviction_webhook(["*", "pods/eviction"]), False),
        (eviction_webhook(["pods"]), False),
    ],
)
def test_a_webhook_decides_evictions(tmp_path, webhook, is_gap):
    path = snapshot(tmp_path, webhook)
    plan = gxsim.drain(path, "a", advise=False)
    assert reasons(plan) == ([GapReason.EVICTION_WEBHOOK] if is_gap else [])
    assert plan.verdict is (Verdict.UNKNOWN if is_gap else Verdict.OK)
    assert reasons(gxsim.lose(path, "a", advise=False)) == []


@pytest.mark.slow
def test_a_drain_needs_the_pdbs(tmp_path):
    path = snapshot(tmp_path, has_pdbs=False)
    assert reasons(gxsim.drain(path, "a", advise=False)) == [GapReason.MISSING_PDBS]
    assert reasons(gxsim.lose(path, "a", advise=False)) == []


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "failed", "is_gap"),
    [
        (store(), "ac", True),
        (store(peers="http://store-{0...2}.store"), "ac", True),
        (store(), "c", False),
        (store(peers="store-0.store"), "ac", False),
        (store(image="quay.io/prometheus/alertmanager:v0.27.0"), "ac", False),
    ],
)
def test_an_unrecognised_cluster_loses_its_majority(tmp_path, objects, failed, is_gap):
    result = gxsim.lose(snapshot(tmp_path, *objects), list(failed), advise=False)
    assert reasons(result) == ([GapReason.UNKNOWN_QUORUM] if is_gap else [])
    assert (result.verdict is Verdict.UNKNOWN) == is_gap


@pytest.mark.slow
def test_requests_to_databases_that_do_not_share_data(tmp_path):
    postgres = container(image="postgres:16", ports=[{"containerPort": 5432}])
    database = builders.stateful_set(
        "shop/db", 3, storage=builders.pvc_spec(storageClassName="fast"), containers=[postgres]
    )
    client = deployment("shop/api", containers=[container(env=[{"name": "DB_HOST", "value": "db:5432"}])])
    services = [service("shop/db", 5432), service("shop/api")]
    path = manifests(tmp_path, builders.storage_class("fast"), database, client, *services)
    result = gxsim.paths(path, rate=5)
    assert (result.verdict, reasons(result)) == (Verdict.UNKNOWN, [GapReason.SPLIT_DATA])
    assert reasons(gxsim.headroom(path)) == []


def test_pods_of_an_unknown_controller(tmp_path):
    path = snapshot(tmp_path, builders.pod("shop/game-x7k2p", "c", owner=owner_reference("CloneSet", "game")))
    assert reasons(gxsim.lose(path, "c", advise=False)) == [GapReason.UNKNOWN_CONTROLLER]
    assert reasons(gxsim.lose(path, "a", advise=False)) == []


@pytest.mark.slow
def test_an_operator_may_revert_an_edit(tmp_path):
    owned = deployment("shop/cache", metadata={"ownerReferences": [owner_reference("Cache", "main")]})
    path = snapshot(tmp_path, *running(owned, "c"))
    assert reasons(gxsim.whatif(path, scale="shop/cache=2")) == [GapReason.OPERATOR_OWNED]
    assert reasons(gxsim.lose(path, "c", advise=False)) == []


@pytest.mark.slow
def test_losing_a_node_that_may_run_the_control_plane_is_unknown(tmp_path):
    path = manifests(tmp_path, node("master-1", unschedulable=True))
    assert reasons(gxsim.lose(path, "master-1", advise=False)) == [GapReason.UNKNOWN_CONTROL_PLANE]
    assert gxsim.lose(path, "a", advise=False).verdict is Verdict.OK
    model = builders.write_yaml(
        tmp_path / "model.yaml", [builders.document("Model", controlPlane={"serversOutside": 3})]
    )
    assert gxsim.lose([path, model], "master-1", advise=False).verdict is Verdict.OK


@pytest.mark.slow
def test_assumed_nodes_are_not_suspected_of_running_the_control_plane():
    agent = builders.deployment("kube-system/agent", 2, pod_spec={"nodeSelector": {builders.CONTROL_PLANE: ""}})
    assert reasons(gxsim.survive([agent], sizes=1, score=False, advise=False)) == []


@pytest.mark.parametrize(("status", "expected"), [({}, [GapReason.UNREADY_PODS]), ({"readyReplicas": 2}, [])])
def test_a_workload_that_reports_no_ready_pod_is_not_taken_as_healthy(tmp_path, status, expected):
    live = builders.snapshot(*NODES, *WEB, builders.pdb("shop/web", maxUnavailable=1))
    web = next(obj for obj in live if obj["kind"] == "Deployment")
    web["status"] = {"observedGeneration": 1, "replicas": 2, "updatedReplicas": 2, **status}
    assert reasons(gxsim.check(builders.write_list(tmp_path / "cluster.json", live))) == expected


def test_check_of_a_snapshot_without_nodes_is_unknown(tmp_path):
    live = builders.snapshot(*running(WEB[0], "ab"), WEB[1], builders.pdb("shop/web", maxUnavailable=1))
    result = gxsim.check(builders.write_list(tmp_path / "cluster.json", live))
    assert (result.verdict, result.fails, reasons(result)) == (Verdict.UNKNOWN, False, [GapReason.MISSING_NODES])


def test_a_skipped_helm_hook_is_no_caveat(tmp_path):
    template = {"spec": {"containers": [container()], "restartPolicy": "Never"}}
    hook = resource("Job", "shop/migrate", "batch/v1", spec={"template": template})
    hook["metadata"]["annotations"] = {"helm.sh/hook": "pre-upgrade"}
    answer = render(gxsim.check(manifests(tmp_path, hook)))
    assert [note.subject for note in answer.beginning.notes if note.code is NoteCode.HOOK] == ["Job shop/migrate"]
    assert not any("migrate" in caveat for caveat in caveats(answer))


@pytest.mark.slow
@pytest.mark.parametrize(("key", "is_unsafe"), [("kube-system/scheduler-metrics", False), ("shop/old", True)])
def test_a_service_whose_pods_the_manifests_cannot_show_does_not_fail_survive(tmp_path, key, is_unsafe):
    assert gxsim.survive(manifests(tmp_path, service(key)), sizes=1, jobs=1).is_unsafe is is_unsafe


@pytest.mark.parametrize(("on", "is_gap"), [("aabc", True), ("aabcd", False)])
def test_half_of_the_members_on_one_node_may_be_its_quorum(tmp_path, on, is_gap):
    touches = touches_of_node_failures(gxsim.place(snapshot(tmp_path, *store(on=on))).state)
    assert any(touch.objects for touch in touches if touch.actions is Action.STOP_MAJORITY) == is_gap


@pytest.mark.slow
@pytest.mark.parametrize(
    ("node_names", "application", "is_gap"),
    [("abc", [], True), ("abcdefg", ["a", "b"], True), ("abc", ["b", "c"], False)],
    ids=["only kube-system", "most nodes are empty", "complete"],
)
def test_a_dump_without_its_applications_is_a_gap(tmp_path, node_names, application, is_gap):
    objects = builders.snapshot(*map(builders.node, node_names), builders.service("kube-system/dns"))
    objects += builders.running(deployment("kube-system/dns", 2), "ab")
    if application:
        objects += builders.running(deployment("shop/web", 2), application)
    result = gxsim.survive(builders.write_list(tmp_path / "dump.json", objects), sizes=1, score=False, advise=False)
    assert (GapReason.MISSING_PODS in reasons(result), result.verdict is Verdict.OK) == (is_gap, not is_gap)


@pytest.mark.parametrize(
    ("fields", "actions", "is_touched"),
    [
        ({}, Action.NONE, True),
        ({"spares": ~Action.EVICT}, Action.STOP, False),
        ({"spares": ~Action.EVICT}, Action.STOP | Action.EVICT, True),
        ({"no_gap": NoGap.PESSIMISTIC}, Action.STOP, False),
    ],
)
def test_a_doubt_affects_all_that_it_does_not_spare(fields, actions, is_touched):
    note = Note(category=UNKNOWN, subject="a setting", reason="it cannot be read", **fields)
    gaps = find_touched_gaps([note], [Touch(actions)])
    assert [gap.reason for gap in gaps] == ([GapReason.UNREAD_INPUT] if is_touched else [])


def test_unseen_objects_are_counted_by_kind():
    web, api = ObjectRef("Deployment", "shop", "web"), ObjectRef("Deployment", "shop", "api")
    gaps = [
        Gap((web, api), GapReason.SKIPPED_WORKLOAD),
        Gap((ObjectRef("file", "", "main.jsonnet"),), GapReason.UNREAD_FILE),
        Gap((ObjectRef("StatefulSet", "shop", "db"),), GapReason.UNKNOWN_QUORUM),
    ]
    assert count_unseen(gaps) == {"Deployment": 2, "file": 1}


@pytest.mark.parametrize(
    ("nodes", "options", "failed", "is_gap"),
    [
        ("aab", {}, "a", True),
        ("aab", {}, "b", False),
        ("abc", {}, "a", False),
        ("aaa", {}, "a", False),
        ("aab", {"storage": None}, "a", False),
        ("aab", {"containers": [container(image="quay.io/prometheus/prometheus:v3.0.0")]}, "a", False),
    ],
)
def test_most_pods_of_an_unknown_store_share_a_node(tmp_path, nodes, options, failed, is_gap):
    stateful_set = builders.stateful_set("shop/objects", **{"storage": builders.pvc_spec(), **options})
    result = gxsim.lose(snapshot(tmp_path, *running(stateful_set, nodes)), failed, advise=False)
    assert (GapReason.UNKNOWN_QUORUM in reasons(result)) == is_gap

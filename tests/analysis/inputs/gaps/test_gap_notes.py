"""Gaps that follow from particular objects of the input."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.gaps.gap_notes import find_gap_notes, find_scheduling_notes
from gxsim.model.base.notes import NO_EFFECT, GapReason, Note, NoteCode
from gxsim.model.spec.users import Population
from tests.support import builders as b
from tests.support.cases.datastores import DISK_CLASS, cloudnative_pg, orderers
from tests.support.cases.datastores import store as store_of_members
from tests.support.cases.small_states import add_pods, pod, three_nodes

NODES = [b.node(name) for name in "abc"]
NEW_SCHEDULER = "web:spec.template.spec.schedulerName=volcano"


def web(**pod_spec):
    return b.deployment("shop/web", 3, cpu="100m", pod_spec=pod_spec)


def test_pods_of_a_scheduler_that_the_input_does_not_show_may_stay_pending(tmp_path):
    written = b.write_yaml(tmp_path / "written.yaml", [*NODES, web(schedulerName="volcano")])
    plain = b.write_yaml(tmp_path / "plain.yaml", [*NODES, web()])
    for result in (gxsim.lose(written, "a"), gxsim.cluster(plain).set(NEW_SCHEDULER).place().answer):
        assert result.verdict is Verdict.UNKNOWN
        assert [(gap.reason, gap.cause) for gap in result.gaps] == [(GapReason.UNKNOWN_SCHEDULER, "volcano")]


@pytest.mark.parametrize("changes", [(), ("web:spec.template.spec.containers[0].image=web:2",)])
def test_a_scheduler_that_has_bound_a_pod_is_no_gap(tmp_path, changes):
    objects = b.snapshot(*NODES, *b.running(web(schedulerName="volcano"), "abc"))
    cluster = gxsim.cluster(b.write_list(tmp_path / "snapshot.json", objects))
    for change in changes:
        cluster = cluster.set(change)
    assert GapReason.UNKNOWN_SCHEDULER not in {gap.reason for gap in cluster.lose("a").answer.gaps}


def list_gaps(*objects, reason, databases=(), nodes=NODES):
    """Return the names of the objects of each gap with this *reason*."""
    case = gxsim.load([*nodes, *objects])
    notes = find_gap_notes(case, build_unscheduled_state(case), databases)
    return [[ref.name for ref in note.gap.objects] for note in notes if note.gap and note.gap.reason is reason]


def owned(manifest, kind="Database"):
    return b.with_metadata(manifest, ownerReferences=[b.owner_reference(kind, "main")])


def replica_set_of_web(**pod_spec):
    return b.running(web(**pod_spec), "")[:2]


@pytest.mark.parametrize(
    ("objects", "gaps"),
    [
        ([web(schedulerName="fargate-scheduler")], []),
        ([web(schedulerName="volcano"), b.deployment("shop/api")], [["web"]]),
        ([owned(web(schedulerName="volcano"))], [["web"]]),
        (replica_set_of_web(schedulerName="volcano"), [["web"]]),
        ([web(schedulerName="volcano"), b.pod("shop/waiting", schedulerName="volcano", phase="Pending")], [["web"]]),
        ([web(schedulerName="volcano"), b.pod("shop/other", "a")], [["web"]]),
        (
            [web(schedulerName="volcano"), b.pod("shop/bound", "a", schedulerName="volcano"), b.pod("shop/other", "a")],
            [],
        ),
    ],
)
def test_only_a_bound_pod_shows_that_a_scheduler_runs(objects, gaps):
    assert list_gaps(*objects, reason=GapReason.UNKNOWN_SCHEDULER) == gaps


CLAIMS = {"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]}
GANG = {"workloadRef": {"name": "training", "podGroup": "workers"}}


@pytest.mark.parametrize(("spec", "reason"), [(CLAIMS, GapReason.DEVICE_CLAIMS), (GANG, GapReason.GANG_SCHEDULING)])
def test_an_unsimulated_field_is_a_gap_of_each_top_owner_and_active_bare_pod(spec, reason):
    pods = [
        b.pod("shop/bare", "a", **spec),
        b.pod("shop/done", "a", phase="Succeeded", **spec),
        b.pod("shop/plain", "a"),
    ]
    objects = b.snapshot(*replica_set_of_web(**spec), *pods, b.deployment("shop/plain"))
    assert list_gaps(*objects, reason=reason) == [["web"], ["bare"]]


def unready(manifest):
    return b.live(manifest) | {"status": {"replicas": 3, "observedGeneration": 1}}


@pytest.mark.parametrize(
    ("objects", "gaps"),
    [
        ([unready(web()), b.live(b.deployment("shop/new"))], [["web"]]),
        ([unready(owned(web()))], [["web"]]),
        ([*map(unready, replica_set_of_web())], [["web"]]),
        ([unready(b.deployment("shop/web", 0))], []),
        ([unready(web()), *b.running(b.deployment("shop/api"), "a")], []),
    ],
)
def test_a_status_without_ready_pods_is_a_gap_unless_the_pods_are_known(objects, gaps):
    assert list_gaps(*objects, reason=GapReason.UNREADY_PODS, nodes=b.snapshot(*NODES)) == gaps


@pytest.mark.parametrize(("app", "gaps"), [("web", [["web"]]), ("done", [])])
def test_an_eviction_webhook_is_a_gap_of_the_active_pods_that_it_selects(app, gaps):
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods/eviction"]}
    hook = {"name": "guard.example.org", "rules": [rule], "clientConfig": {"url": "https://example.org"}}
    hook |= {"sideEffects": "None", "admissionReviewVersions": ["v1"], "failurePolicy": "Ignore"}
    hook["namespaceSelector"] = {"matchLabels": {"kubernetes.io/metadata.name": app}}
    webhook = b.resource("ValidatingWebhookConfiguration", "guard", "admissionregistration.k8s.io/v1", webhooks=[hook])
    objects = b.deployment("web/web"), b.deployment("shop/api"), b.pod("done/done", "a", phase="Succeeded")
    assert list_gaps(webhook, *objects, reason=GapReason.EVICTION_WEBHOOK) == gaps


@pytest.mark.parametrize(
    ("objects", "reason", "gaps"),
    [
        ([owned(web()), b.deployment("shop/api")], GapReason.OPERATOR_OWNED, [["web"]]),
        (b.running(owned(web()), "a"), GapReason.OPERATOR_OWNED, [["web"]]),
        ([owned(b.daemon_set("shop/agent"))], GapReason.OPERATOR_OWNED, [["agent"]]),
        ([b.live(owned(b.pod("shop/main-1", "a")))], GapReason.UNKNOWN_CONTROLLER, [["main"]]),
        ([DISK_CLASS, cloudnative_pg()], GapReason.OPERATOR_OWNED, []),
    ],
)
def test_an_operator_is_a_gap_unless_it_is_simulated(objects, reason, gaps):
    assert list_gaps(*objects, reason=reason) == gaps


@pytest.mark.parametrize(("kind", "cause"), [("Database", "Database"), ("", "main")])
def test_an_operator_is_named_by_its_kind_or_else_by_its_name(kind, cause):
    case = gxsim.load(b.snapshot(*NODES, *b.running(owned(web(), kind), "a")))
    gaps = [note.gap for note in find_gap_notes(case, build_unscheduled_state(case), ()) if note.gap]
    assert [gap.cause for gap in gaps if gap.reason is GapReason.OPERATOR_OWNED] == [cause]


def store(peer="db-1", replicas=3, kind="StatefulSet", image="example.org/store:1", field="containers", **spec):
    containers = {field: [b.container("first", image, args=[f"--join={peer}.db"])]}
    return b.workload(kind, "shop/db", replicas, pod_spec=containers, **spec)


def peers(key="shop/db", **spec):
    return b.service(key, **{"clusterIP": "None", "publishNotReadyAddresses": True} | spec)


VOLUME = {"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": b.pvc_spec()}]}
GROUPS = [{"name": app, "namespace": "shop", "podSelector": {"app": app}} for app in ("db", "web")]


@pytest.mark.parametrize(
    ("objects", "is_gap"),
    [
        pytest.param([store()], True, id="names a second member"),
        pytest.param([store(field="initContainers")], True, id="in an init container"),
        pytest.param([store("db-0")], False, id="names only a primary"),
        pytest.param([store(replicas=2)], False, id="two replicas"),
        pytest.param([store(kind="Deployment")], False, id="Deployment"),
        pytest.param([store(), web(), b.document("Model", consensusGroups=GROUPS)], False, id="declared group"),
        pytest.param([store("db-2", image="etcd:3.5")], False, id="known quorum"),
        pytest.param([store("db-2", image="mysql:8")], True, id="datastore that names a third member"),
        pytest.param([store("db-1", image="mysql:8")], False, id="datastore with a standby"),
        pytest.param([store("db-2", image="coredns/coredns:1")], False, id="no datastore"),
        pytest.param([store("", **VOLUME), peers(), peers("shop/other")], True, id="Service for peers"),
        pytest.param([store(""), peers()], False, id="without a volume"),
        pytest.param([store("", **VOLUME), peers(clusterIP=None)], False, id="not headless"),
        pytest.param([store("", **VOLUME), peers(publishNotReadyAddresses=False)], False, id="only Ready pods"),
    ],
)
def test_pods_that_look_for_each_other_may_need_a_quorum(objects, is_gap):
    assert list_gaps(*objects, reason=GapReason.UNKNOWN_QUORUM) == [["db"]] * is_gap


@pytest.mark.parametrize(
    ("is_called", "with_data", "is_gap"), [(True, None, True), (False, None, False), (True, (), False)]
)
def test_separate_databases_are_a_gap_if_they_are_called_and_not_described(is_called, with_data, is_gap):
    split = SimpleNamespace(
        is_called=is_called, with_data=with_data, service="shop/db", workloads=[("StatefulSet", "shop", "db")]
    )
    assert list_gaps(web(), reason=GapReason.SPLIT_DATA, databases=[split]) == [["db"]] * is_gap


@pytest.mark.parametrize(("prefixes", "subjects"), [("", []), ("a", ["one Raft group"])])
def test_orderers_are_assumed_to_be_one_raft_group(prefixes, subjects):
    case = gxsim.load([*NODES, *store_of_members(b.container("etcd", "etcd:3.5")), *(orderers() if prefixes else ())])
    notes = find_gap_notes(case, build_unscheduled_state(case))
    assumed = [note.subject.partition(" are ")[2] for note in notes if note.code is NoteCode.ASSUMED_RAFT_GROUP]
    assert assumed == subjects


@pytest.mark.parametrize(("share", "has_users", "is_gap"), [(1, True, True), (0, True, False), (1, False, False)])
def test_a_path_that_cannot_be_followed_is_a_gap_if_it_has_requests(share, has_users, is_gap):
    paths = [{"name": "buy", "share": 1, "steps": ["shop/web"], "lookup": "web"}]
    case = gxsim.load([*NODES, web(), b.service("shop/web"), b.document("Model", paths=paths)])
    paths, populations = (replace(case.model.paths[0], share=share),), (Population(name="users"),) * has_users
    case = replace(case, model=replace(case.model, paths=paths, populations=populations))
    notes = find_gap_notes(case, build_unscheduled_state(case))
    assert [note.gap.reason for note in notes if note.gap] == [GapReason.INVALID_PATH] * is_gap


def test_a_deleted_workload_has_no_gap():
    case = gxsim.load([*NODES, owned(web())])
    state = build_unscheduled_state(case)
    assert [note.gap.cause for note in find_gap_notes(case, state)] == ["Database"]
    state.delete_owner(0)
    assert list(find_gap_notes(case, state)) == []


@pytest.mark.parametrize(("is_dropped", "names"), [(False, ["StatefulSet default/web"]), (True, [])])
def test_a_workload_without_pods_has_a_gap_unless_the_api_server_drops_its_field(is_dropped, names):
    dropped = Note(category=NO_EFFECT, subject="StatefulSet default/web", reason="", code=NoteCode.GATED_FIELD)
    state = three_nodes(notes=(dropped,) * is_dropped)
    add_pods(state, "", "StatefulSet", template=pod(manifest={"spec": GANG}))
    add_pods(state, "a", name="without-manifest")
    assert [note.subject for note in find_scheduling_notes(state)] == names


def test_an_operator_with_a_profile_explains_its_workload_and_its_quorum():
    case = gxsim.load([*NODES, owned(store())])
    [generated] = gxsim.load([*NODES, DISK_CLASS, cloudnative_pg()]).cluster.workloads
    [workload] = case.cluster.workloads
    managed = replace(workload, template=replace(workload.template, managed=generated.template.managed))
    for given, gaps in ((workload, 2), (managed, 0)):
        changed = replace(case, cluster=replace(case.cluster, workloads=(given,)))
        assert len(list(find_gap_notes(changed, build_unscheduled_state(changed)))) == gaps

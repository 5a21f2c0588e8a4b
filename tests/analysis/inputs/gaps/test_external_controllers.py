"""Operators without a profile are named beside the verdict if they manage something that it affects."""

import pytest

import gxsim
from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.inputs.gaps.external_controllers import (
    changed_workloads,
    changes_capacity,
    disrupted_workloads,
    find_descheduler_notes,
    workloads_on_nodes,
)
from gxsim.commands.failures.lose.lose import build_failure_case
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.model.base.notes import NOT_MODELLED
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.health import Health
from tests.support import builders
from tests.support.builders import daemon_set, deployment, node, owner_reference, running, service
from tests.support.cases.small_states import add_pods, record_steps, three_nodes

ON_A = {"Cache shop/main", "Database shop/main"}


def owned_by(kind):
    return {"ownerReferences": [owner_reference(kind, "main")]}


@pytest.fixture
def cluster(tmp_path):
    objects = [
        *(node(name, labels={"karpenter.sh/nodepool": "default"}) for name in "abc"),
        *running(deployment("shop/cache", metadata=owned_by("Cache")), ["a"]),
        *running(deployment("shop/queue", metadata=owned_by("Queue")), ["b"]),
        *running(deployment("shop/web"), ["a"]),
        *running(daemon_set("shop/cni", metadata=owned_by("Network")), ["a", "b", "c"]),
        builders.pod("shop/main-1", "a", owner=owner_reference("Database", "main")),
        service("shop/cache"),
        builders.pdb("shop/queue", maxUnavailable=0),
    ]
    return builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("ask", "expected"),
    [
        pytest.param(lambda path: gxsim.lose(path, "a"), ON_A, id="lose"),
        pytest.param(lambda path: gxsim.lose(path, "deploy/web"), set(), id="unaffected"),
        pytest.param(lambda path: gxsim.run(build_failure_case(gxsim.lose(path, "a"))), ON_A, id="run"),
        pytest.param(lambda path: gxsim.drain(path, "a"), ON_A, id="drain"),
        pytest.param(lambda path: gxsim.whatif(path, remove_node="a"), ON_A, id="remove-node"),
        pytest.param(lambda path: gxsim.whatif(path, scale="deploy/queue=2"), {"Queue shop/main"}, id="scale"),
        pytest.param(lambda path: gxsim.survive(path, sizes=1, score=False), {*ON_A, "Queue shop/main"}, id="survive"),
        pytest.param(lambda path: gxsim.drain(path, "b"), {"Queue shop/main"}, id="blocked-drain"),
        pytest.param(lambda path: gxsim.cluster(path).add_nodes("like=c").lose("a").answer, ON_A, id="after-edit"),
        pytest.param(gxsim.advise, {*ON_A, "Queue shop/main"}, id="advise"),
        pytest.param(gxsim.check, {"Cache shop/main", "Database shop/main", "Queue shop/main"}, id="check"),
        pytest.param(gxsim.headroom, set(), id="headroom"),
    ],
)
def test_controllers_beside_the_verdict(cluster, ask, expected):
    assert {note.subject for note in ask(cluster).notes if note.first and note.category == NOT_MODELLED} == expected


def descheduler(kind="Deployment", image="descheduler:v0.33", args=(), **spec):
    containers = [builders.container(image=image, args=list(args))]
    if kind != "CronJob":
        return builders.workload(kind, "kube-system/descheduler", containers=containers, **spec)
    job = {"spec": {"template": {"spec": {"containers": containers, "restartPolicy": "Never"}}}}
    return builders.resource(
        kind, "kube-system/descheduler", spec={"schedule": "0 * * * *", "jobTemplate": job, **spec}
    )


@pytest.mark.parametrize(
    ("manifest", "is_active"),
    [
        (descheduler(), True),
        (descheduler("CronJob"), True),
        (descheduler(image="coredns/coredns:1"), False),
        (descheduler("DaemonSet"), True),
        (descheduler(image="unknown:1"), False),
        (descheduler(replicas=0), False),
        (descheduler("CronJob", suspend=True), False),
        (descheduler(args=["--dry-run"]), False),
    ],
)
def test_only_a_descheduler_that_evicts_is_named(manifest, is_active):
    state = build_unscheduled_state(gxsim.load([node("a"), manifest]))
    assert len(list(find_descheduler_notes(state))) == is_active
    state.delete_owner(0)
    assert list(find_descheduler_notes(state)) == []


def test_a_failure_displaces_the_active_pods_of_its_nodes_except_those_of_daemon_sets():
    state = three_nodes()
    for on, kind, name in [
        ("a", "Deployment", "deleted"),
        ("a", "Deployment", "web"),
        ("a", "DaemonSet", "agent"),
        ("b", "Deployment", "api"),
    ]:
        add_pods(state, on, kind, name)
    state.delete(0)
    assert [workload.name for workload in workloads_on_nodes(state, [0])] == ["web"]
    health = Health(record_steps(state, lambda *_: state.fail(0)), Model())
    assert [workload.name for workload in disrupted_workloads(health)] == ["web"]


@pytest.mark.parametrize("change", ["fail", "cordon", "pending", "crash"])
def test_an_autoscaler_could_react_to_nodes_and_pending_pods(change):
    state = three_nodes()
    add_pods(state, "a")

    def step(*_):
        return state.create("new", state.template_of(0)) if change == "pending" else getattr(state, change)(0)

    assert changes_capacity(record_steps(state, step)) == (change != "crash")


def test_a_finished_descheduler_job_is_not_named():
    state = three_nodes()
    template = decode_pod_template("kube-system", {}, descheduler()["spec"]["template"]["spec"])
    add_pods(state, "", "Job", "finished", template=template, finished=True)
    add_pods(state, "", "Job", "waiting", template=template)
    assert [note.subject for note in find_descheduler_notes(state)] == ["the descheduler kube-system/waiting"]


def test_a_change_concerns_the_workloads_that_lose_or_gain_a_pod():
    before, after = three_nodes(), three_nodes()
    for state, changed in ((before, "removed"), (after, "added")):
        add_pods(state, "a", name="kept")
        add_pods(state, "b", name=changed)
    assert [workload.name for workload in changed_workloads(before, after)] == ["removed", "added"]

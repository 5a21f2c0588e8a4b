"""A control-plane component that a snapshot shows as broken is down in every simulation."""

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.control_plane_failures import ControlPlaneFailures
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.kube.state.control_plane import BrokenComponents
from gxsim.kube.state.records import APISERVER, CONTROLLERS, ETCD, SCHEDULER
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as b

PROGRAMS = (APISERVER, ETCD, CONTROLLERS, SCHEDULER)
NEW_IMAGE = "web:spec.template.spec.containers[0].image=a:2"


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def static_pod(program, node, crashing=""):
    containers = [b.container(program), b.container("cert-syncer")]
    mirror = {"annotations": {"kubernetes.io/config.mirror": "1"}}
    owner = b.owner_reference("Node", node)
    key = f"kube-system/{program}-{node}"
    pod = b.pod(key, node, owner=owner, metadata=mirror, containers=containers, ready=not crashing)
    if crashing:
        waiting = {"waiting": {"reason": "CrashLoopBackOff"}}
        pod["status"]["containerStatuses"] = [{"name": crashing, "restartCount": 40, "state": waiting}]
    return pod


def cluster(crashing, *others, servers=1, web_on=("small",)):
    """Write a snapshot. *crashing* maps (program, node) to the container that crashes in that static pod."""
    names = [f"cp{index}" for index in range(1, servers + 1)]
    taints = [{"key": b.CONTROL_PLANE, "effect": "NoSchedule"}]
    nodes = [b.node(name, control_plane=True, taints=taints, version="v1.35.2") for name in names]
    nodes += [b.node("small", cpu="2", version="v1.35.2"), b.node("large", cpu="8", version="v1.35.2")]
    pods = [static_pod(program, name, crashing.get((program, name), "")) for program in PROGRAMS for name in names]
    web = b.running(b.deployment("shop/web"), web_on)
    return str(b.write_yaml("all.yaml", b.snapshot(*nodes, *pods, *web, b.service("shop/web"), *others)))


def broken(program, *nodes):
    return {(program, node): program for node in nodes or ["cp1"]}


def unavailable_operator(name):
    status = {"conditions": [{"type": "Available", "status": "False"}]}
    return b.resource("ClusterOperator", name, "config.openshift.io/v1", status=status)


def run(*arguments):
    return CliRunner().invoke(app, list(arguments))


@pytest.mark.parametrize(
    ("crashing", "servers", "stopped"),
    [
        ({}, 1, set()),
        (broken(SCHEDULER), 1, {SCHEDULER}),
        (broken(CONTROLLERS), 1, {CONTROLLERS}),
        ({(SCHEDULER, "cp1"): "cert-syncer"}, 1, set()),
        (broken(SCHEDULER, "cp1", "cp2"), 3, set()),
        (broken(SCHEDULER, "cp1", "cp2", "cp3"), 3, {SCHEDULER}),
    ],
)
def test_a_component_is_stopped_if_it_works_on_no_node(crashing, servers, stopped):
    state = gxsim.place(cluster(crashing, servers=servers)).state
    assert state.records.read(BrokenComponents).stopped == stopped


def test_an_unavailable_cluster_operator_counts_unless_a_pod_is_ready():
    operator = unavailable_operator(SCHEDULER)
    without_pods = b.write_yaml("operator.yaml", b.snapshot(b.node("small"), operator))
    states = [gxsim.place(path).state for path in (without_pods, cluster({}, operator))]
    assert [state.records.read(BrokenComponents).stopped for state in states] == [{SCHEDULER}, set()]


@pytest.mark.parametrize("program", [SCHEDULER, CONTROLLERS])
def test_an_evicted_pod_is_not_replaced(program):
    impacts = gxsim.drain(cluster(broken(program)), "small").impacts
    web = next(impact for impact in impacts if impact.object.kind == "Service")
    control_plane = next(impact for impact in impacts if impact.object.kind == "ControlPlane")
    assert (web.is_down, web.is_permanent, control_plane.is_preexisting) == (True, True, True)


@pytest.mark.slow_variations
@pytest.mark.parametrize("program", [SCHEDULER, CONTROLLERS])
@pytest.mark.parametrize(
    "command", [("drain", "small"), ("whatif", "--set", NEW_IMAGE), ("whatif", "--scale", "web=3")]
)
def test_the_gates_fail_and_name_the_component(command, program):
    result = run(*command, "-f", cluster(broken(program), web_on=("small", "large")))
    assert result.exit_code == 1
    assert f"{program} is down" in result.output
    assert f"--previous {program}-cp1" in result.output


@pytest.mark.slow
@pytest.mark.parametrize("command", [("drain", "small"), ("whatif", "--set", NEW_IMAGE)])
def test_one_working_scheduler_is_enough(command):
    path = cluster(broken(SCHEDULER, "cp1", "cp2"), servers=3, web_on=("small", "large"))
    assert run(*command, "-f", path).exit_code == 0


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("crashing", "fatal"),
    [
        (broken(SCHEDULER, "cp1", "cp2"), ["cp3"]),
        (broken(APISERVER, "cp2", "cp3"), ["cp1"]),
        (broken(ETCD), ["cp2", "cp3"]),
        (broken(CONTROLLERS), []),
    ],
)
def test_a_broken_instance_is_no_redundancy(crashing, fatal):
    path, names = cluster(crashing, servers=3), ["cp1", "cp2", "cp3"]
    placed = gxsim.place(path)
    failures = ControlPlaneFailures(placed.state, placed.case.model)
    assert [name for name in names if failures.root_cause((placed.state.node_index[name],))] == fatal
    assert [name for name in names if gxsim.lose(path, name, advise=False).verdict >= Verdict.OUTAGE] == fatal


@pytest.mark.parametrize(("crashing", "tolerated"), [(broken(ETCD), 0), (broken(SCHEDULER), 1)])
def test_a_broken_etcd_member_does_not_vote(crashing, tolerated):
    groups = gxsim.quorum(cluster(crashing, servers=3)).tables["consensus_groups"]
    assert list(groups.columns["tolerates_members"]) == [tolerated]


@pytest.mark.parametrize(("crashing", "waiting"), [({}, 0), (broken(SCHEDULER), 1)])
def test_a_pending_pod_needs_the_scheduler(crashing, waiting):
    path = cluster(crashing, b.pod("shop/late", phase="Pending", ready=None))
    explained = gxsim.explain(path, "shop/late")
    assert gxsim.place(path).waiting == waiting
    assert (explained.unready_cause and explained.unready_cause.code) == (
        ReasonCode.SCHEDULER_BROKEN if waiting else None
    )


@pytest.mark.slow
def test_capacity_is_that_after_the_repair():
    path = cluster(broken(SCHEDULER), b.pod("shop/late", phase="Pending", ready=None))
    assert gxsim.headroom(path).verdict is Verdict.DEGRADED
    sized = run("size", "-f", path)
    assert (sized.exit_code, "repaired before any drain" in " ".join(sized.output.split())) == (0, True)

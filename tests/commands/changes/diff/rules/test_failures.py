"""The node and zone failures that ``gxsim diff`` simulates, and the outages that it blames on the change."""

import json

import pytest

import gxsim
from gxsim.commands.changes.diff import diff as gate
from gxsim.commands.changes.diff.rules import failure_domains
from gxsim.commands.changes.diff.rules.failures import NO_CONTROL_PLANE
from tests.support import builders
from tests.support.builders import service

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

HOST, ZONE, SERVER = "kubernetes.io/hostname", "topology.kubernetes.io/zone", "node-role.kubernetes.io/control-plane"
LEADER = "node-0 (control-plane leader)"


def node(number, cpu=4, **labels):
    return builders.node(f"node-{number}", cpu=str(cpu), labels=labels)


def nodes(count, servers=0):
    return [node(number, **({SERVER: ""} if number < servers else {})) for number in range(count)]


def deployment(name, replicas=1, cpu="100m", app="", **spec):
    labels = {"app": app or name, "name": name}
    containers = [builders.container(image=name, cpu=cpu)]
    return builders.deployment(name, replicas, labels=labels, containers=containers, pod_spec=spec)


def served(name, *arguments, **spec):
    return [deployment(name, *arguments, **spec), service(name)]


def model(**spec):
    return {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "own"}, "spec": spec}


def on(number):
    return {"nodeSelector": {HOST: f"node-{number}"}}


@pytest.fixture
def losses(tmp_path):
    """The findings about losses by their object, of a change from *old* to *new* beside what both *share*."""

    def ask(old, new, share=()):
        for name, objects in (("old.yaml", old), ("new.yaml", new)):
            (tmp_path / name).write_text("".join(f"---\n{json.dumps(one)}\n" for one in (*share, *objects)))
        rows = gxsim.diff(tmp_path / "old.yaml", tmp_path / "new.yaml").findings.rows()
        return {row["object"].removeprefix("default/"): row for row in rows if row["rule"].endswith("-loss")}

    return ask


@pytest.fixture(params=["small", "large"])
def any_size(request, monkeypatch):
    """Also without any budget, and with a table ``survival`` that lacks the node that matters."""
    if request.param == "large":
        monkeypatch.setattr(failure_domains, "DEFAULT_WORK", 0)
        monkeypatch.setattr(gate, "nodes_with_more_pending", lambda _: [])


ETCD = {"name": "etcd", "controlPlane": True, "source": "chosen"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"),
    [
        (nodes(4, 3), nodes(4, 2)),
        (nodes(4, 3), nodes(4, 1)),
        (nodes(4, 3), [*nodes(2, 2), node(3)]),
        *(
            ([*nodes(4, 3), own], [*nodes(2, 2), node(3), own])
            for own in [model(consensusGroups=[ETCD | {"nodeSelector": {SERVER: ""}}])]
        ),
        tuple(
            [*nodes(4), model(consensusGroups=[ETCD | {"nodes": [f"node-{n}" for n in range(members)]}])]
            for members in (3, 2)
        ),
    ],
    ids=["a role less", "one server", "a server less", "a member by its label", "a member of the Model"],
)
def test_a_control_plane_that_one_loss_stops_is_an_error(losses, old, new):
    found = losses(old, new, served("web", 2))
    assert (set(found), found["control plane"]["severity"]) == ({"control plane"}, "error")
    assert found["control plane"]["after"] == "until repaired"
    assert LEADER in found["control plane"]["message"]


@pytest.mark.slow
def test_a_cluster_without_its_only_server_is_an_error(losses):
    assert losses(nodes(3, 1), nodes(3)[1:], served("web", 2))["control plane"]["severity"] == "error"


@pytest.mark.slow
def test_servers_that_come_into_one_zone_are_an_error(losses):
    old, new = ([node(n, **{SERVER: "", ZONE: zone}) for n, zone in enumerate(zones)] for zones in ("abc", "abb"))
    finding = losses(old, new, served("web", 3))["control plane"]
    assert (finding["rule"], "zone b" in finding["summary"]) == ("zone-loss", True)


@pytest.mark.slow
def test_servers_that_still_bear_a_loss_are_no_finding(losses):
    singles = [one for number in range(5) for one in served(f"app{number}")]
    assert not losses(nodes(5, 5), nodes(5, 4)[1:], singles)


@pytest.mark.slow
@pytest.mark.usefixtures("any_size")
def test_a_pod_on_the_leader_is_not_replaced_without_a_second_server(losses):
    found = losses(nodes(3, 3), nodes(3, 1), served("web"))["web"]
    assert (found["after"], LEADER in found["message"]) == ("until repaired", True)


@pytest.mark.slow_variations
@pytest.mark.usefixtures("any_size")
def test_a_service_fails_through_what_it_needs(losses):
    needs = model(needs=[{"from": "default/Deployment/web", "to": "Service/db"}])
    found = losses(served("db", 2), served("db", 1), [*nodes(4), *served("web", 3), needs])
    assert (set(found), found["web"]["cause"]) == ({"db", "web"}, "Deployment default/db")


@pytest.mark.slow
@pytest.mark.usefixtures("any_size")
def test_a_new_need_of_a_single_pod_is_found(losses):
    needs = model(needs=[{"from": "default/Deployment/web", "to": "Service/db"}])
    assert set(losses([], [needs], [*nodes(4), *served("web", 3), *served("db")])) == {"web"}


@pytest.mark.slow
@pytest.mark.usefixtures("any_size")
def test_a_service_is_left_with_the_pod_of_another_workload(losses):
    blue, green = (deployment(name, app="web", **on(number)) for number, name in enumerate(("blue", "green")))
    assert losses([green], [], [*nodes(3), blue, service("web")])["web"]["summary"].startswith("losing node-0 ")


@pytest.mark.slow
@pytest.mark.usefixtures("any_size")
def test_a_quorum_of_several_workloads_loses_a_member(losses):
    members = [deployment(f"db{number}", app="db", **on(number)) for number in range(3)]
    group = {"name": "raft", "namespace": "default", "podSelector": {"app": "db"}, "source": "chosen"}
    found = losses(members, members[:2], [*nodes(3), model(consensusGroups=[group])])
    assert "no quorum" in found["raft"]["message"]


@pytest.mark.slow
def test_a_lost_quorum_ranks_before_the_services_that_go_down_with_it():
    def members(*numbers):
        return [deployment(f"db{position}", app="db", **on(number)) for position, number in enumerate(numbers)]

    group = {"name": "raft", "namespace": "default", "podSelector": {"app": "db"}}
    shared = [*nodes(3), service("db"), model(consensusGroups=[group])]
    result = gxsim.diff([*members(0, 1, 2), *shared], [*members(0, 1, 0), *shared])
    assert [finding.object for finding in result.all_findings if finding.severity == "error"] == ["raft", "default/db"]
    assert result.worst_finding.summary == "losing node-0 now breaks the quorum of raft"


@pytest.mark.slow
@pytest.mark.usefixtures("any_size")
def test_a_pod_of_another_team_has_no_room_after_a_loss(losses):
    pool = [node(number, pool="db") for number in (4, 5)]
    other = served("other", 1, "2", nodeSelector={"pool": "db"})
    old, new = ([deployment("own", 1, cpu, **on(5))] for cpu in ("1", "2500m"))
    found = losses(old, new, [*nodes(4), *pool, *other])["other"]
    assert (found["after"], found["severity"], found["cause"]) == ("until repaired", "error", "Deployment default/own")


@pytest.mark.slow
@pytest.mark.usefixtures("any_size")
def test_a_node_that_is_taken_out_brings_two_replicas_together(losses):
    pool = [node(number, pool="web") for number in (4, 5)]
    singles = [one for number in range(10) for one in served(f"app{number}")]
    share = [*nodes(4), pool[0], *singles, *served("web", 2, nodeSelector={"pool": "web"})]
    found = losses(pool[1:], [], share)
    assert {name: row["severity"] for name, row in found.items()} == {"web": "error"}


@pytest.mark.slow
def test_a_service_that_gets_its_first_pod_is_no_worse_for_that(losses):
    assert not losses([], [node(1, 8)], [node(0), *served("web", 1, "6")])


@pytest.mark.slow
def test_pods_that_scores_alone_bring_together_are_a_warning(losses):
    uneven = [node(number, cpu, **{ZONE: "ab"[number % 2]}) for number, cpu in enumerate((4, 32, 1, 32, 1))]
    found = losses(served("web", 2, "500m"), served("web", 2, "1"), uneven)["web"]
    assert (found["rule"], found["severity"]) == ("zone-loss", "warning")


@pytest.mark.slow
@pytest.mark.usefixtures("few_scheduling_orders", "one_other_placement", "short_losses", "any_size")
@pytest.mark.parametrize("padding", [0, 400])
def test_a_larger_pod_preempts_the_last_replica_of_another_team(losses, padding):
    pool = {"nodeSelector": {"pool": "main"}}
    share = [node(0, 5, pool="main"), node(1, 4, pool="main"), *(node(number, pool="other") for number in range(2, 7))]
    share += [builders.priority_class("high", 9), deployment("filler", padding, "1m", nodeSelector={"pool": "other"})]
    share += served("cart", 2, "2", **pool)
    old, new = (deployment("etl", 1, cpu, priorityClassName="high", **pool) for cpu in ("1", "3"))
    for etl in (old, new):
        etl["spec"]["strategy"] = {"type": "Recreate"}
    found = losses([old], [new], share)["cart"]
    assert (found["after"], found["severity"]) == ("until repaired", "error")


def two_zones(*cpus):
    """Return two nodes in zone a, and nodes with the given CPUs in zone b."""
    return [node(number, cpu, **{ZONE: "ab"[number > 1]}) for number, cpu in enumerate((16, 16, *cpus))]


@pytest.mark.slow
@pytest.mark.usefixtures("few_scheduling_orders", "one_other_placement", "short_losses", "any_size")
def test_pods_that_each_fit_after_a_zone_failure_no_longer_fit_together(losses):
    share = [*two_zones(5), *served("cart", 1, "2"), *served("web", 1, "2")]
    old, new = ([deployment("own", 1, cpu, **on(2))] for cpu in ("500m", "2"))
    [finding] = losses(old, new, share).values()
    assert (finding["rule"], finding["after"], finding["severity"]) == ("zone-loss", "until repaired", "error")


@pytest.mark.slow
@pytest.mark.usefixtures("any_size")
def test_a_larger_request_that_still_fits_after_a_zone_failure_is_decided(tmp_path):
    for name, cpu in (("old", "500m"), ("new", "600m")):
        objects = [*two_zones(5), *served("cart", 1, "2"), *served("web", 3, cpu)]
        (tmp_path / f"{name}.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
    assert gxsim.diff(tmp_path / "old.yaml", tmp_path / "new.yaml").verdict == "warning"


def sized(name, replicas, memory, **spec):
    containers = [builders.container(image=name, cpu="100m", memory=memory)]
    return builders.deployment(name, replicas, containers=containers, pod_spec=spec)


def in_zone_a():
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}
    preferred = [{"weight": 100, "preference": term}]
    return {"affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}}


@pytest.mark.slow_variations
@pytest.mark.usefixtures("any_size")
def test_a_further_replica_exhausts_memory_only_after_a_zone_failure(losses):
    share = [builders.node(f"a{number}", memory="32Gi", zone="a") for number in range(2)]
    usage = {"namespace": "default", "workload": "web", "cpu": "10m", "memory": "3Gi", "source": "chosen"}
    share += [builders.node("b0", memory="8Gi", zone="b"), model(usage=[usage])]
    old, new = ([sized("web", replicas, "100Mi", **in_zone_a())] for replicas in (2, 3))
    finding = losses(old, new, share)["web"]
    assert (finding["rule"], finding["after"]) == ("zone-loss", "out of memory")


@pytest.mark.slow
@pytest.mark.usefixtures("any_size")
def test_a_larger_pod_waits_for_a_preempted_one_only_after_a_zone_failure(losses):
    slow = builders.container(cpu="1", lifecycle={"preStop": {"sleep": {"seconds": 590}}})
    batch = builders.deployment("batch", 3, containers=[slow], pod_spec={"terminationGracePeriodSeconds": 600, **on(2)})
    share = [*two_zones(4), builders.priority_class("high", 9), batch]
    old, new = (served("web", 1, cpu, priorityClassName="high", **in_zone_a()) for cpu in ("1", "2"))
    finding = losses(old, new, share)["web"]
    assert (finding["rule"], finding["severity"]) == ("zone-loss", "error")
    assert finding["after"] != "until repaired"


@pytest.mark.slow
@pytest.mark.usefixtures("few_scheduling_orders", "one_other_placement", "short_losses", "any_size")
@pytest.mark.parametrize(("cpu", "priority", "count"), [("1010m", 0, 0), ("4", 0, 3), ("1010m", 9, 1)])
def test_a_zone_that_is_already_short_blocks_only_a_larger_shortage_or_a_new_risk(losses, cpu, priority, count):
    """Four of the apps fit in zone b. With *priority*, these were certain to get the capacity."""
    share = [node(number, cpus, **{ZONE: "aab"[number]}) for number, cpus in enumerate((99, 99, 5))]
    share += [builders.priority_class("apps", priority), builders.priority_class("top", 10)]
    share += [deployment(f"app{number}", 1, "1", priorityClassName="apps", **in_zone_a()) for number in range(4)]
    share += [deployment(f"other{number}", 1, "1", **in_zone_a()) for number in range(60)]
    old, new = ([deployment("own", 1, size, priorityClassName="top", **on(2))] for size in ("1", cpu))
    findings = losses(old, new, share).values()
    assert [(row["rule"], row["after"]) for row in findings] == [("zone-loss", "until repaired")] * count


@pytest.mark.slow
def test_an_outage_is_blamed_on_the_control_plane_only_if_the_same_failure_stops_that():
    def build_cluster(control_plane_nodes, **cart_spec):
        machines = [builders.node(f"node-{n}", cpu=str(2 + n), control_plane=n < control_plane_nodes) for n in range(4)]
        web = builders.running(builders.deployment("web"), ["node-0"])
        cart = builders.running(builders.deployment("cart", pod_spec=cart_spec), ["node-3"])
        return [*builders.snapshot(*machines), *web, *cart, service("web"), service("cart")]

    findings = gxsim.diff(build_cluster(3), build_cluster(1, **on(3))).all_findings
    outages = [finding for finding in findings if finding.rule == "node-loss" and finding.downtime]
    is_blamed = {finding.object: finding.explanation == NO_CONTROL_PLANE for finding in outages}
    assert is_blamed == {"default/web": True, "default/cart": False}

"""Known answers for node removals, and the exit codes of whatif and drain."""

import json
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing.result import REMOVED
from gxsim.analysis.questions.drain import node_removal
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.model.base.notes import NoteCode
from tests.support import builders
from tests.support.builders import HOSTNAME, container, deployment, node, pdb, service
from tests.support.cases.startup import webhook

NODES = [node(name, ready=True) for name in "abc"]
WEB_NEEDS_DB = [{"from": "shop/Deployment/web", "to": "Service/db"}]


@pytest.fixture
def write(tmp_path):
    def write_cluster(*objects, **model):
        return [
            builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects)),
            builders.write_yaml(tmp_path / "model.yaml", [builders.document("Model", "test", **model)]),
        ]

    return write_cluster


def served(name, on, cpu="100m", **pod_spec):
    manifest = deployment(f"shop/{name}", cpu=cpu, pod_spec=pod_spec)
    return [*builders.running(manifest, on=on), service(f"shop/{name}")]


def with_host_path(image, on):
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    volumes = [{"name": "data", "hostPath": {"path": "/srv/data"}}]
    return served("db", on, containers=[container(image=image, volumeMounts=mounts)], volumes=volumes)


def permanent_outages(result):
    return {row["service"] for row in result.difference.interrupted_services.rows() if row["for_good"]}


def removable(files):
    return [row["shape"] for row in gxsim.size(files).rows_of(REMOVED)]


@pytest.mark.slow
def test_a_displaced_pod_preempts_one_of_lower_priority(write):
    urgent = served("urgent", "a", "3", priorityClassName="high", priority=100)
    files = write(*NODES[:2], builders.priority_class("high", 100), *urgent, *served("batch", "b", "3"))
    result = gxsim.whatif(files, remove_node="a")
    assert permanent_outages(result) == {"shop/batch"}
    assert result.difference.preempted.columns["workload"] == ["Deployment shop/batch"]
    assert {row["workload"]: row["node"] for row in result.after.pods().rows()} == {
        "shop/urgent": "b",
        "shop/batch": "",
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    [{"remove_node": "a"}, {"remove_node": ["a", "c"]}, {"scale": "shop/db=0", "add_node": "like=c"}],
    ids=["removal", "two-removals", "scale-then-add"],
)
def test_dependants_stay_down_through_later_changes(write, changes):
    files = write(*NODES, *served("db", "a", nodeSelector={HOSTNAME: "a"}), *served("web", "b"), needs=WEB_NEEDS_DB)
    assert permanent_outages(gxsim.whatif(files, **changes)) == {"shop/db", "shop/web"}


@pytest.mark.slow
def test_dependants_recover_when_a_later_change_adds_capacity(write):
    files = write(*NODES[:2], *served("db", "a", "3"), *served("web", "b", "3"), needs=WEB_NEEDS_DB)
    result = gxsim.cluster(files).remove("a").add_nodes("like=b").whatif()
    assert (permanent_outages(result.answer), result.verdict) == (set(), Verdict.OUTAGE)


@pytest.mark.slow
def test_a_permanent_outage_is_the_first_finding(write):
    cluster = gxsim.cluster(write(*NODES, *served("admin", "a"), *served("vault", "a", nodeSelector={HOSTNAME: "a"})))
    for result in (cluster.diff(cluster.remove("a")), cluster.whatif(remove_node="a")):
        assert list(result.findings["object"][:2]) == ["shop/vault", "shop/admin"]
        assert result.verdict is Verdict.PERMANENT_OUTAGE
        assert render(result.answer).verdict is Verdict.PERMANENT_OUTAGE


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ready", "changes", "verdict"),
    [
        ([True], {"remove_node": "cp0"}, Verdict.PERMANENT_OUTAGE),
        ([True], {"add_node": "like=cp0", "remove_node": "cp0"}, Verdict.WARNING),
        ([True] * 3, {"remove_node": "cp0"}, Verdict.AT_RISK),
        ([True] * 3, {"remove_node": ["cp0", "cp1", "cp2"]}, Verdict.PERMANENT_OUTAGE),
        ([True, True, "Unknown"], {"remove_node": "cp0"}, Verdict.PERMANENT_OUTAGE),
        ([True, True, "Unknown"], {"remove_node": "cp2"}, Verdict.WARNING),
    ],
)
def test_removing_control_plane_nodes(write, ready, changes, verdict):
    control_plane = [node(f"cp{index}", control_plane=True, ready=status) for index, status in enumerate(ready)]
    result = gxsim.whatif(write(*control_plane, *NODES, *served("web", "ab")), **changes)
    assert (result.verdict, result.fails_on()) == (verdict, verdict is not Verdict.WARNING)
    codes = {note.code for note in (*result.notes, *result.review.notes)}
    assert (NoteCode.CONTROL_PLANE_CONTINUES in codes) == (verdict is not Verdict.PERMANENT_OUTAGE)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("image", "hosts", "loses_data"), [("postgres:16", "a", True), ("postgres:16", "ab", False), ("web:1", "a", False)]
)
def test_data_in_a_local_pv(write, image, hosts, loses_data):
    database = builders.stateful_set("shop/db", storage=builders.pvc_spec(), containers=[container(image=image)])
    objects = builders.running(database, hosts)
    for index, host in enumerate(hosts):
        key = f"shop/data-db-{index}"
        objects += [builders.pvc(key, bound_to=host), builders.local_pv(host, host, bound_to=key)]
    files = write(*NODES, *objects)
    assert (gxsim.whatif(files, remove_node="a").verdict is Verdict.DATA_LOSS) == loses_data
    assert gxsim.drain(files, "a").verdict < Verdict.DATA_LOSS


@pytest.mark.slow
@pytest.mark.parametrize(("image", "verdict"), [("postgres:16", Verdict.DATA_LOSS), ("cache:1", Verdict.OUTAGE)])
def test_data_in_a_host_path(write, image, verdict):
    files = write(*NODES, *served("web", "ab"), *with_host_path(image, "c"))
    assert gxsim.drain(files, "c").verdict is verdict
    assert gxsim.whatif(files, remove_node="c").verdict is verdict
    assert removable(files) == ["b"]


@pytest.mark.slow
@pytest.mark.parametrize(("hosts", "loses_data"), [("a", True), ("abc", False)])
def test_a_ceph_monitor_loses_data_only_without_peers(write, hosts, loses_data):
    volumes = [{"name": "data", "hostPath": {"path": "/var/lib/rook/mon"}}]
    pod_spec, monitors = {"containers": [container(image="ceph:v18")], "volumes": volumes}, []
    for host in hosts:
        labels = {"app": "rook-ceph-mon", "mon": host}
        monitors += builders.running(deployment(f"rook/mon-{host}", labels=labels, pod_spec=pod_spec), on=host)
    result = gxsim.whatif(write(*NODES, *monitors), remove_node="a")
    assert (result.verdict is Verdict.DATA_LOSS) == loses_data
    assert result.difference.drain_obstacles.columns["cause"].count("hostPath") == 1


@pytest.mark.slow_variations
@pytest.mark.parametrize(("used", "count"), [("3500m", 0), ("500m", 1)])
def test_size_respects_measured_cpu(write, tmp_path, used, count):
    rows = "".join(f"shop web-5d9c-{index} {used} 10Mi\n" for index in range(3))
    top = builders.write_text(tmp_path / "top.txt", f"NAMESPACE NAME CPU(cores) MEMORY(bytes)\n{rows}")
    assert len(removable([*write(*NODES, *served("web", "abc")), top])) == count


@pytest.mark.slow
def test_size_keeps_a_node_whose_drain_is_blocked(write):
    files = write(*NODES, *served("web", "ab", "1"), *served("queue", "c"), pdb("shop/queue", minAvailable=1))
    assert removable(files) == ["b"]


@pytest.mark.slow
@pytest.mark.parametrize(("used", "count"), [("5000Mi", 0), ("1000Mi", 1)])
def test_size_and_whatif_respect_measured_memory(write, tmp_path, used, count):
    rows = "".join(f"shop web-5d9c-{index} 10m {used}\n" for index in range(3))
    top = builders.write_text(tmp_path / "top.txt", f"NAMESPACE NAME CPU(cores) MEMORY(bytes)\n{rows}")
    files = [*write(*NODES, *served("web", "abc")), top]
    assert len(gxsim.size(files).mixes) == count
    assert any(gxsim.whatif(files).emptying.columns["can"]) == bool(count)


@pytest.mark.slow
def test_findings_and_drain_plans_are_computed_only_when_read(write, monkeypatch):
    files = write(*NODES, *served("web", "ab"))
    monkeypatch.delattr("gxsim.commands.changes.whatif.result.review_revisions")
    assert not gxsim.whatif(files, remove_node="a").difference.fails
    monkeypatch.delattr(node_removal, "find_drain_obstacles")
    assert len(gxsim.cluster(files).remove("a").case.cluster.nodes) == 2


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("command", "verdict", "exit_code"),
    [
        ("whatif --fail-on warning", "ok", 0),
        ("whatif --scale shop/web=1", "at-risk", 1),
        ("whatif --scale shop/web=1 --fail-on never", "at-risk", 0),
        ("whatif --scale shop/web=0", "permanent-outage", 1),
        ("whatif --scale shop/web=0 --fail-on never", "permanent-outage", 0),
        ("whatif --remove-node c", "outage", 1),
        ("whatif --remove-node c --fail-on never", "outage", 0),
        ("lose c --no-advise", "outage", 1),
        ("lose a --no-advise", "ok", 0),
        ("drain c --no-advise", "outage", 0),
        ("drain c --no-advise --fail-on error", "outage", 1),
        ("drain c --no-advise --max-downtime 1s --fail-on never", "outage", 0),
        ("drain a --no-advise --fail-on error", "unknown", 0),  # the snapshot has no PDBs
        ("drain --all --no-advise --fail-on error", "outage", 1),
    ],
)
def test_exit_codes(write, command, verdict, exit_code):
    snapshot, _ = write(*NODES, *served("web", "ab"), *served("admin", "c"))
    result = CliRunner().invoke(app, [*command.split(), "-f", str(snapshot), "-o", "json"])
    assert (json.loads(result.stdout)["verdict"], result.exit_code) == (verdict, exit_code)


@pytest.mark.slow
@pytest.mark.parametrize(("objects", "causes"), [([], []), ([pdb("shop/web", minAvailable=2)], ["budget"])])
def test_only_a_removal_that_goes_wrong_is_drained_again(write, monkeypatch, objects, causes):
    drains, find = [], node_removal.find_drain_obstacles
    monkeypatch.setattr(node_removal, "find_drain_obstacles", lambda *args: drains.append(1) or find(*args))
    files = write(*NODES, node("d", cpu="1", ready=True), *served("web", "ab"), *objects)
    obstacles = gxsim.whatif(files, remove_node="a").difference.drain_obstacles
    assert (list(obstacles.columns["cause"]), len(drains)) == (causes, len(causes))


@pytest.mark.slow
@pytest.mark.parametrize(("has_webhook", "drains"), [(False, 0), (True, 1)])
def test_a_prompt_removal_is_drained_again_only_if_it_has_a_side_effect(write, monkeypatch, has_webhook, drains):
    webhooks = [webhook("shop/policy", exempt=["shop"])] if has_webhook else []
    drain = Mock(wraps=node_removal.find_drain_obstacles)
    monkeypatch.setattr(node_removal, "find_drain_obstacles", drain)
    gxsim.whatif(write(*NODES, *served("policy", "a"), *webhooks), remove_node="a")
    assert drain.call_count == drains


@pytest.mark.parametrize(("min_available", "blockers"), [(1, ["c"]), (0, [])])
def test_a_blocked_drain_is_found_however_many_nodes_are_removed(write, monkeypatch, min_available, blockers):
    monkeypatch.setattr(node_removal, "MAX_SIMULATED_DRAINS", 1)
    budget = pdb("shop/queue", minAvailable=min_available)
    files = write(node("a", cpu="8", ready=True), *NODES[1:], *served("queue", "c"), budget)
    obstacles = gxsim.whatif(files, remove_node=["b", "c"]).difference.drain_obstacles
    assert [row["node"] for row in obstacles.rows() if row["blocks"]] == blockers

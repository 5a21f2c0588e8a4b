"""If a snapshot has the pods of only some namespaces, the effect on the others is unknown."""

import json
import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.case import resolve_case
from gxsim.cli import app
from gxsim.commands.failures.lose.lose import rerun_as_scenario
from gxsim.commands.failures.run.report.page.html import tiles
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.report.common.unknown import why_data_is_unknown
from tests.support.builders import Object
from tests.support.cases.storage import database
from tests.support.cases.web_app import node
from tests.support.outages import missing_kinds


@pytest.fixture
def case(tmp_path: Path) -> Case:
    """The pods of namespace shop, everything else of namespace pay, too."""
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps([node("a"), node("b"), *database("shop", pod_on="a"), *database("pay")]))
    return resolve_case(path)


@pytest.mark.parametrize(("lost", "down"), [("a", ["shop/db"]), ("b", [])])
def test_the_loss_of_a_node_says_nothing_of_services_whose_pods_were_not_exported(
    case: Case, lost: str, down: list[str]
) -> None:
    answer = gxsim.lose(case, lost, duration_s=3600)
    assert answer.services.columns["service"] == ["shop/db"]
    assert ([outage.name for outage in answer.outages], answer.on_unknown_nodes) == (down, ("pay/db",))
    assert answer.verdict >= Verdict.UNKNOWN
    (note,) = (note for note in answer.beginning.notes if "pay/db" in note.subject)
    assert note.missing == ("Pod",)


def test_the_loss_of_the_workload_itself_is_known(case: Case) -> None:
    answer = gxsim.lose(case, "pay/sts/db", duration_s=3600)
    assert [row.service for row in answer.lost] == ["pay/db"]


def snapshot(folder: Path, objects: list[Object], **origin: object) -> Path:
    """The file of ``gxsim snapshot`` that says *origin* of itself."""
    path = folder / "snapshot.json"
    metadata = {"gxsim": {"namespace": "", **origin}}
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": objects}))
    return path


REFUSED = "the user may not list them"


@pytest.mark.slow
@pytest.mark.parametrize("not_listed", [{}, {"Pod": REFUSED}], ids=["not exported", "refused"])
def test_a_snapshot_without_pods_leaves_node_failures_unknown(tmp_path: Path, not_listed: Object) -> None:
    """With the pods, the failure of either node may take down the database."""
    path = snapshot(tmp_path, [node("a"), node("b"), *database("shop")], notListed=not_listed)
    for target, unknown in {"a": ("shop/db",), "shop/sts/db": ()}.items():
        answer = gxsim.lose(path, target, duration_s=3600)
        assert (answer.on_unknown_nodes, missing_kinds(answer.beginning)) == (unknown, {"Pod"})
    quiet = CliRunner().invoke(app, ["lose", "a", "--for", "1h", "-q", "-f", str(path)])
    assert ("unknown" in quiet.stdout, "pods" in quiet.stderr.lower(), quiet.exit_code) == (True, True, 1)


@pytest.mark.parametrize(("target", "down"), [("a", ("shop/db",)), ("b", ())])
def test_pods_that_gxsim_places_count_where_it_puts_them(tmp_path: Path, target: str, down: tuple) -> None:
    answer = gxsim.lose(snapshot(tmp_path, [node("a"), node("b"), *database("shop")]), target)
    assert (answer.down_as_placed, answer.is_outage) == (down, bool(down))


def test_data_of_pods_on_unknown_nodes_is_not_said_to_be_lost(tmp_path: Path) -> None:
    objects = [node("a"), *database("shop")]
    container = objects[1]["spec"]["template"]["spec"]["containers"][0]
    container["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    objects[1]["spec"]["template"]["spec"]["volumes"] = [{"name": "data", "hostPath": {"path": "/srv/db"}}]
    answer = gxsim.lose(snapshot(tmp_path, objects), "a")
    assert len(answer.host_paths) == 0


@pytest.mark.parametrize(("has_claim", "tile"), [(True, "unknown"), (False, "none")])
def test_the_answer_and_the_page_agree_on_lost_data(tmp_path: Path, has_claim: bool, tile: str) -> None:
    objects = [node("a"), node("b"), *database("shop", pod_on="a")]
    objects[-1]["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}] * has_claim
    answer = gxsim.lose(snapshot(tmp_path, objects), "b", duration_s=600)
    assert tiles(RunSummary(rerun_as_scenario(answer)))[-1].value == tile
    assert bool(why_data_is_unknown(answer.state, answer.unknown_volumes)) == has_claim


@pytest.mark.slow
@pytest.mark.parametrize("command", ["lose a", "lose b", "drain a", "survive", "explain shop/sts/db"])
def test_answers_on_pods_that_gxsim_places_say_so(tmp_path: Path, command: str) -> None:
    path = snapshot(tmp_path, [node("a"), node("b"), *database("shop")])
    output = CliRunner().invoke(app, [*command.split(), "-f", str(path)], catch_exceptions=False).stdout
    assert re.search(r"gxsim place[sd]|input lacks pods", output, re.IGNORECASE)


def test_pods_beside_manifests_for_the_nodes_of_a_cluster_are_missed(tmp_path: Path) -> None:
    """What runs there already takes room that the new pods may need."""
    path = snapshot(tmp_path, [node("a")])
    manifest = tmp_path / "new.json"
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "new"}}
    manifest.write_text(json.dumps(pod | {"spec": {"containers": [{"name": "new", "image": "a:1"}]}}))
    assert missing_kinds(gxsim.place([path, manifest]).beginning) == {"Pod"}


@pytest.mark.parametrize(
    ("origin", "missing"),
    [
        ({"kinds": ["Node", "Pod"]}, False),
        ({"kinds": ["Node", "Pod"], "namespace": "shop"}, True),
        ({}, True),
    ],
    ids=["of all namespaces", "of one", "does not say"],
)
def test_pods_of_other_namespaces_are_missed_unless_the_snapshot_has_all(
    tmp_path: Path, origin: Object, missing: bool
) -> None:
    """A cluster without kube-system has its pods elsewhere, such as one whose control plane is hosted."""
    path = snapshot(tmp_path, [node("a"), *database("shop", pod_on="a")], **origin)
    assert ("Pod" in missing_kinds(gxsim.place(path).beginning)) == missing


def test_who_may_not_list_nodes_is_not_told_to_list_them(tmp_path: Path) -> None:
    path = snapshot(tmp_path, database("shop", pod_on="a"), notListed={"Node": REFUSED})
    with pytest.raises(ScenarioError, match=REFUSED):
        gxsim.headroom(path)


@pytest.mark.slow
@pytest.mark.parametrize("drained", ["a", "b"])
def test_a_drain_says_that_pods_of_other_namespaces_may_block_it(tmp_path: Path, drained: str) -> None:
    """Also where no pod of the only namespace runs on the node."""
    path = snapshot(tmp_path, [node("a"), node("b"), *database("shop", pod_on="a")], namespace="shop")
    for result, may_block in ((gxsim.drain(path, drained), True), (gxsim.lose(path, drained), False)):
        (note,) = (note for note in result.notes if note.missing == ("Pod",))
        assert ("block" in note.reason) == may_block


@pytest.mark.parametrize(("lost", "is_unknown"), [("a", True), ("b", False)])
def test_one_claim_without_its_volume_is_unknown_in_every_answer(tmp_path: Path, lost: str, is_unknown: bool) -> None:
    objects = [node("a"), node("b"), *database("shop", pod_on="a")]
    objects[-1]["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    claim = {"metadata": {"name": "data", "namespace": "shop", "uid": "c"}, "spec": {"volumeName": "gone"}}
    volume = {"metadata": {"name": "other", "uid": "v"}, "spec": {"capacity": {"storage": "1Gi"}}}
    objects.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "status": {"phase": "Bound"}, **claim})
    objects.append({"apiVersion": "v1", "kind": "PersistentVolume", **volume})
    answer = gxsim.lose(snapshot(tmp_path, objects), lost, duration_s=600)
    assert answer.unknown_volumes == is_unknown
    assert (tiles(RunSummary(rerun_as_scenario(answer)))[-1].value == "unknown") == is_unknown

"""File order does not matter: manifests and edited exports are applied to the snapshot."""

import copy
import json
from itertools import permutations
from pathlib import Path

import pytest

from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.case import resolve_case
from gxsim.loader.case import Case
from tests.support import builders
from tests.support.cases.web_app import node, pod

Object = dict


def deployment(image: str = "web:1", **metadata: object) -> Object:
    return builders.deployment("shop/web", 2, containers=[builders.container("web", image)], metadata=metadata)


def live(version: str = "7") -> Object:
    return deployment(uid="web", resourceVersion=version) | {"status": {"replicas": 2, "observedGeneration": 1}}


def edited_export() -> Object:
    """What ``kubectl get deploy web -o yaml`` printed a while ago, with another image."""
    export = copy.deepcopy(live("5"))
    export["spec"]["template"]["spec"]["containers"][0]["image"] = "web:2"
    return export


def cases(folder: Path, **files: list[Object]) -> list[Case]:
    """The case of *files* in each order in which they can be given."""
    paths = []
    for name, items in files.items():
        paths.append(folder / f"{name}.json")
        paths[-1].write_text(json.dumps(items))
    return [resolve_case(list(order)) for order in permutations(paths)]


SNAPSHOT = [node("a"), node("b"), pod(1), pod(2), live()]


@pytest.mark.parametrize("manifest", [deployment("web:2"), edited_export()], ids=["manifest", "edited export"])
def test_a_change_counts_in_every_order_of_the_files(tmp_path: Path, manifest: Object) -> None:
    for case in cases(tmp_path, snapshot=SNAPSHOT, web=[manifest]):
        workload = next(workload for workload in case.cluster.workloads if workload.kind == "Deployment")
        assert workload.template.containers[0].image == "web:2"
        assert len(place_case(case).pods()) == 2


def test_an_edited_export_is_listed_as_taken_for_a_manifest(tmp_path: Path) -> None:
    for case in cases(tmp_path, snapshot=SNAPSHOT, web=[edited_export()]):
        (note,) = (note for note in case.notes if "edited" in note.subject)
        assert note.subject.endswith("web.json")
        assert "snapshot.json" in note.reason


def test_an_export_that_says_the_same_changes_nothing(tmp_path: Path) -> None:
    for case in cases(tmp_path, snapshot=SNAPSHOT, web=[live("9") | {"status": {"replicas": 1}}]):
        assert case.cluster.workloads[0].uid == "web"
        assert not [note for note in case.notes if "web" in note.subject]


def test_the_amounts_of_an_exported_node_may_be_edited(tmp_path: Path) -> None:
    for case in cases(tmp_path, snapshot=SNAPSHOT, bigger=[node("b", cpu="16")]):
        assert {one.name: one.allocatable["cpu"] for one in case.cluster.nodes} == {"a": 4000, "b": 16_000}
        assert case.cluster.nodes[1].condition == "True"


def test_of_two_snapshots_the_later_one_holds(tmp_path: Path) -> None:
    changed = [*SNAPSHOT[:-1], edited_export()]
    found = [case.cluster.workloads[0] for case in cases(tmp_path, monday=SNAPSHOT, tuesday=changed)]
    assert [one.template.containers[0].image for one in found] == ["web:2", "web:1"]


def test_a_snapshot_of_one_file_for_each_object_is_live_beside_an_export(tmp_path: Path) -> None:
    folder = tmp_path / "snapshot"
    folder.mkdir()
    for number, item in enumerate(SNAPSHOT):
        (folder / f"{number}.json").write_text(json.dumps(item))
    export = tmp_path / "web.json"
    export.write_text(json.dumps(edited_export()))
    for order in permutations([folder, export]):
        assert resolve_case(list(order)).cluster.workloads[0].template.containers[0].image == "web:2"

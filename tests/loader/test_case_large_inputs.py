"""Loading and start-up scale linearly with the number of objects, and equal values are shared."""

import cProfile
import json
import random
import re
from collections import Counter
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest
import yaml

import gxsim
from benchmarks.realistic import write_cluster
from benchmarks.snapshots import write_snapshot
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver import decoding
from gxsim.loader.files.reader import read_documents
from gxsim.loader.files.yaml_values import yaml_documents
from tests.support.fuzz_inputs import places

SMALL, LARGE = 20, 80  # nodes
TWICE_THE_GROWTH = 2 * LARGE // SMALL
FEW_CALLS = 1500  # what is worked out once may be known from another test


@pytest.fixture(scope="module")
def folders(tmp_path_factory: pytest.TempPathFactory) -> dict[int, Path]:
    """For both sizes manifests in one namespace, their snapshot, and that without owners, ReplicaSets and claims."""
    result = {nodes: tmp_path_factory.mktemp(f"nodes-{nodes}") for nodes in (SMALL, LARGE)}
    for nodes, folder in result.items():
        write_cluster(folder, nodes)
        text = re.sub(r"team-\d+", "team", (folder / "cluster.yaml").read_text())
        text = re.sub(r'pods: "?500"?', 'pods: "5000"\n    count/replicasets.apps: "5000"', text)
        (folder / "cluster.yaml").write_text(text)
        write_snapshot(folder / "cluster.yaml", folder / "snapshot.json")
        items = json.loads((folder / "snapshot.json").read_text())["items"]
        for item in items:
            item["metadata"].pop("ownerReferences", None)
        kept = [item for item in items if item["kind"] not in ("ReplicaSet", "PersistentVolumeClaim")]
        (folder / "partial.json").write_text(json.dumps(kept))
    return result


def calls(file: Path) -> Counter[str]:
    """How often each function of gxsim is called to place *file*; each step of a generator counts."""
    with cProfile.Profile() as profile:
        assert gxsim.place(file).beginning.pods
    counts = Counter()
    for entry in profile.getstats():
        if not isinstance(code := entry.code, str):  # generated functions share a name, so their counts add up
            counts[f"{code.co_filename}:{code.co_firstlineno} {code.co_name}"] += entry.callcount
    return counts


@pytest.mark.slow
@pytest.mark.parametrize("name", ["cluster.yaml", "snapshot.json", "partial.json"])
def test_no_function_is_called_for_all_objects_against_all(folders: dict[int, Path], name: str) -> None:
    few, many = calls(folders[SMALL] / name), calls(folders[LARGE] / name)
    assert not {
        key: (few[key], count) for key, count in many.items() if count > TWICE_THE_GROWTH * few[key] + FEW_CALLS
    }


@pytest.mark.slow
def test_no_controller_goes_through_all_that_waits_in_a_release_of_every_workload(tmp_path: Path) -> None:
    folders = {nodes: tmp_path / str(nodes) for nodes in (SMALL, LARGE)}
    for nodes, folder in folders.items():
        folder.mkdir()
        write_cluster(folder, nodes)
        manifests = (document.value for document in yaml_documents((folder / "cluster.yaml").read_bytes()))
        release = [obj for obj in manifests if obj["kind"] in ("Deployment", "StatefulSet", "DaemonSet")]
        for workload in release:
            workload["spec"]["template"]["spec"]["containers"][0]["image"] += "-next"
        (folder / "release").mkdir()
        (folder / "release" / "release.json").write_text(json.dumps(release))
        write_snapshot(folder / "cluster.yaml", folder / "release" / "snapshot.json")
    few, many = calls(folders[SMALL] / "release"), calls(folders[LARGE] / "release")
    grown = (key for key, count in many.items() if count > TWICE_THE_GROWTH * few[key] + FEW_CALLS)
    assert not {
        key: (few[key], many[key]) for key in grown if re.search(r"attach_detach|informer|replica_set|daemon_", key)
    }


@pytest.mark.slow
def test_a_written_snapshot_starts_with_all_pods_where_it_has_them(folders: dict[int, Path]) -> None:
    beginning = gxsim.place(folders[SMALL] / "snapshot.json").beginning
    assert beginning.running == beginning.pods == gxsim.place(folders[SMALL] / "cluster.yaml").beginning.pods


@pytest.mark.slow
def test_pods_of_one_workload_hold_what_they_have_in_common_once(folders: dict[int, Path]) -> None:
    first, second = (pod.template for pod in gxsim.load(folders[SMALL] / "snapshot.json").cluster.pods[:2])
    assert first.containers is second.containers
    assert first.volumes[0]["projected"] is second.volumes[0]["projected"]


@pytest.mark.slow
def test_objects_that_share_their_parts_are_those_of_the_file(folders: dict[int, Path]) -> None:
    file = folders[SMALL] / "snapshot.json"
    objects = [one.value for one in read_documents([file], whole=True)]
    assert json.dumps(objects) == json.dumps(json.loads(file.read_text())["items"])


@pytest.mark.slow
def test_manifests_keep_no_nodes_of_yaml(folders: dict[int, Path]) -> None:
    assert not any(
        isinstance(document._node, yaml.Node) for document in read_documents([folders[SMALL] / "cluster.yaml"])
    )


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("a: 1\n---\n# comment\nb:\n  c: 2\n---\nd: 3\n", 5),
        ("a: 1\r\n---\r\nb:\r\n  c: 2", 4),
        ("a: 1\n--- {b: {\n c: 2}}\n--- [\n 3]\n", 3),
        ("a: 1\n---\n  b:\n    c: 2\n...\n", 4),
        ("a: 1\n---\nx: &x\n  c: 2\nb: *x\n", 4),
        ("a: 1\n---\nx: &x 1\ny: &x\n  c: 2\nb: *x\n", 5),
        ("a: 1\n...\n%TAG !e! tag:example.com,2000:\n---\nb: !e!f\n  c: 2\n", 6),
        ('a: "x\u2028y"\n---\nb:\n  c: 2\n', 5),
    ],
)
def test_the_line_of_a_field_is_found_when_it_is_asked_for(tmp_path: Path, text: str, line: int) -> None:
    (tmp_path / "a.yaml").write_bytes(text.encode())
    document = read_documents([tmp_path / "a.yaml"])[1]
    assert (document.at(("b", "c")), document.text_at(("b", "c"))) == (f"{tmp_path / 'a.yaml'}:{line}", "2")


def test_a_number_that_no_float_holds_is_refused_with_the_line_of_its_object(tmp_path: Path) -> None:
    (tmp_path / "a.json").write_text('{"kind": "List", "items": [\n{"a": 1},\n{"a": 1e999}]}')
    with pytest.raises(ScenarioError, match=r"a\.json:3: .*Number out of range"):
        read_documents([tmp_path / "a.json"])


@pytest.mark.slow
def test_what_is_plainly_right_has_no_problem(folders: dict[int, Path]) -> None:
    objects = [document.value for document in read_documents([folders[SMALL] / "cluster.yaml"])]
    others: list[Any] = [None, True, 1, 2**31, 1.0, "", "1x", [], [None], ["a"], [{}], {}, {"a": None}, {"a": "1"}]
    draw, passed = random.Random(1), 0
    for _ in range(1000):
        obj = deepcopy(draw.choice(objects))
        kind, (holder, key) = obj["kind"], draw.choice(places(obj))
        holder[key] = draw.choice(others)
        if decoding._is_certainly_valid(obj, kind):
            passed += 1
            assert not list(decoding._struct_problems(obj, kind, "", ""))
    assert passed > 100

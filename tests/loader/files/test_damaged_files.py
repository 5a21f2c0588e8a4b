"""A damaged file in a dump is a gap, except for the gates. In a repository, it is an error."""

import shlex
import shutil
from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import GapReason
from tests.support import builders as b

NODES = [b.node("a", cpu="4"), b.node("b", cpu="2")]
WEB = b.deployment("shop/web", 1)
STRAY_TEXT = b"apiVersion: v1\nkind: Namespace\nmetadata:\n  name: shop\nive\n"
DAMAGES = {
    "stray text": ("shop.yaml", STRAY_TEXT),
    "truncated": ("pdbs.json", b'{"apiVersion": "v1", "kind": "List", "items": [{"ki'),
    "corrupt": ("pdbs.json.gz", b"\x1f\x8b\x08broken"),
}


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")


def write_dump(name="shop.yaml", content=STRAY_TEXT, *, folder="dump", is_packed=False):
    b.write_yaml(f"{folder}/inner/nodes.yaml", b.snapshot(*NODES))
    b.write_yaml(f"{folder}/inner/web.yaml", b.running(WEB, "a"))
    Path(folder, "inner", name).write_bytes(content)
    return shutil.make_archive(folder, "gztar", folder) if is_packed else folder


def list_file_gaps(case):
    return [note.gap for note in case.notes if note.gap and note.gap.reason is GapReason.UNREAD_FILE]


def list_suggested_patterns(error):
    [advice] = error.value.__notes__
    words = shlex.split(advice)
    return words[words.index("--exclude") + 1 :: 2]


@pytest.mark.parametrize("folder", ["dump", "../dump"], ids=["inside", "outside"])
@pytest.mark.parametrize("is_packed", [False, True], ids=["folder", "archive"])
@pytest.mark.parametrize("damage", DAMAGES)
def test_a_damaged_file_is_a_gap_that_its_exclusion_closes(damage, is_packed, folder):
    dump = write_dump(*DAMAGES[damage], folder=folder, is_packed=is_packed)
    case = gxsim.load(dump)
    [gap] = list_file_gaps(case)
    assert (len(case.cluster.pods), Path(gap.objects[0].name).name) == (1, DAMAGES[damage][0])
    assert list_file_gaps(gxsim.load(dump, exclude=shlex.split(gap.cause)[1::2])) == []


@pytest.mark.parametrize("is_packed", [False, True], ids=["folder", "archive"])
@pytest.mark.parametrize(
    "ask",
    [
        lambda dump: gxsim.drain(dump, "a"),
        gxsim.upgrade,
        lambda dump: gxsim.whatif(dump, scale="shop/web=2"),
        lambda dump: gxsim.load(dump, strict=True),
    ],
    ids=["drain", "upgrade", "whatif", "strict"],
)
def test_a_gate_fails_and_names_the_exclusion(ask, is_packed):
    dump = write_dump(is_packed=is_packed)
    with pytest.raises(ScenarioError, match=r"inner/shop\.yaml:6: invalid YAML") as error:
        ask(dump)
    assert list_file_gaps(gxsim.load(dump, exclude=list_suggested_patterns(error))) == []


def test_diff_runs_with_the_exclusion_that_it_names():
    dump = write_dump(folder="../dump", is_packed=True)
    sides = [[dump, b.write_yaml(f"{count}.yaml", [b.deployment("shop/web", count)])] for count in (1, 2)]
    with pytest.raises(ScenarioError, match=r"shop\.yaml:6") as error:
        gxsim.diff(*sides)
    assert gxsim.diff(*sides, exclude=list_suggested_patterns(error)).has_effect


@pytest.mark.parametrize("exported", [0, 1, 2])
def test_a_syntax_error_among_manifests_stays_an_error(exported):
    for index, node in enumerate(NODES):
        b.write_yaml(f"k8s/node-{index}.yaml", [b.live(node) if index < exported else node])
    b.write_yaml("k8s/web.yaml", [WEB])
    if exported == 2:  # as many files of manifests as of exports
        b.write_yaml("k8s/service.yaml", [b.service("shop/web")])
    for name in ("first", "second"):
        Path(f"k8s/{name}.yaml").write_bytes(STRAY_TEXT)
    with pytest.raises(ScenarioError, match=r"first\.yaml:6") as error:
        gxsim.load("k8s")
    assert len(gxsim.load("k8s", exclude=list_suggested_patterns(error)).cluster.workloads) == 1


def write_damaged_node(damage):
    b.write_yaml("dump/nodes/a.yaml", [b.live(NODES[0])])
    b.write_yaml("dump/web.yaml", b.running(WEB, "a"))
    b.write_text("dump/nodes/b.yaml", b.dump_yaml([b.live(NODES[1])], default_flow_style=False) + damage)
    return "dump"


@pytest.mark.parametrize("damage", ["826\n", "ive\n  phase: Active\n"])
def test_the_objects_before_stray_text_count(damage):
    case = gxsim.load(write_damaged_node(damage))
    assert [node.allocatable["cpu"] for node in case.cluster.nodes] == [4000, 2000]
    assert len(list_file_gaps(case)) == 1


@pytest.mark.parametrize("damage", ["spec: [\n", "826\n---\nkind: Node\n"])
def test_an_unreadable_node_does_not_pass_for_deleted(damage):
    with pytest.raises(ScenarioError, match=r"nodes/b\.yaml"):
        gxsim.load(write_damaged_node(damage))


def test_a_mistake_in_a_document_of_gxsim_is_no_damage():
    with pytest.raises(ScenarioError, match=r"model\.yaml"):
        gxsim.load(write_dump("model.yaml", b"apiVersion: gxsim/v1alpha1\nkind: Model\nspec: [\n"))


def test_a_damaged_file_that_is_named_is_an_error():
    with pytest.raises(ScenarioError, match=r"shop\.yaml:6"):
        gxsim.load([f"{write_dump()}/inner/{name}.yaml" for name in ("nodes", "web", "shop")])

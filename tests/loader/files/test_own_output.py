"""The files that an output folder's record lists are input only if the user names them."""

import shutil
from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.loader.files.reader import SUGGESTED_PATCH
from gxsim.util.output_folder import OutputFolder
from tests.support import builders as b

CLUSTER = [b.node("a", cpu="2"), b.node("b", cpu="4"), b.deployment("shop/web", 1)]
EXTRA = f"{SUGGESTED_PATCH}\n{b.dump_yaml([b.deployment('shop/extra', 1)])}"
OUTPUT = {"patches/extra.yaml": EXTRA, "after.json": "{", "exceptions.yaml.proposed": "apiVersion: gxsim/v1alpha1\n"}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    b.write_yaml("repo/cluster.yaml", CLUSTER)


def load(*paths):
    case = gxsim.load([*paths])
    return sorted(workload.name for workload in case.cluster.workloads), case.notes, case.digests


@pytest.mark.parametrize("out", ["repo", "repo/plan"])
@pytest.mark.parametrize("kustomization", ["", "resources: [cluster.yaml]\n"])
def test_output_changes_nothing(out, kustomization):
    if kustomization:
        b.write_text("repo/kustomization.yaml", kustomization)
    before = load("repo")
    OutputFolder(Path(out)).write(OUTPUT)
    b.write_text(Path(out, "patches/extra.yaml"), f"{EXTRA}# edited\n")
    assert load("repo") == before


def test_output_in_an_archive_is_skipped():
    OutputFolder(Path("repo/plan")).write(OUTPUT)
    assert load(shutil.make_archive("repo", "tar", "repo"))[0] == ["web"]


@pytest.mark.parametrize("name", ["repo/plan/patches", "repo/plan/patches/extra.yaml"])
def test_named_output_is_input(name):
    OutputFolder(Path("repo/plan")).write(OUTPUT)
    assert load("repo", name)[0] == ["extra", "web"]


def test_a_copy_is_input():
    OutputFolder(Path("repo/plan")).write(OUTPUT)
    shutil.copy("repo/plan/patches/extra.yaml", "repo/plan/patches/copy.yaml")
    assert load("repo")[0] == ["extra", "web"]


def test_another_snapshot_in_the_place_of_after_json_is_a_gap():
    OutputFolder(Path("repo")).write(OUTPUT)
    b.write_list("repo/after.json", CLUSTER)
    assert [note.subject for note in load("repo")[1] if note.gap] == ["repo/after.json"]


def test_the_output_of_a_release_without_a_record_is_skipped():
    result = '{"apiVersion": "gxsim/v1alpha1", "tables": {}}'
    b.write_files({"result.json": result, "after.json": "{", "patches/shop_deployment_extra.yaml": EXTRA}, Path("repo"))
    workloads, notes, _ = load("repo")
    assert (workloads, [note for note in notes if note.gap]) == (["web"], [])


def test_a_folder_with_nothing_but_output_is_an_error():
    OutputFolder(Path("plan")).write(OUTPUT)
    with pytest.raises(ScenarioError, match="own output"):
        load("repo", "plan")


@pytest.mark.parametrize("others", [[], ["mine"]])
def test_an_output_folder_without_a_plan_applies_its_patches_and_any_other_manifests(others):
    patch = b.resource("Deployment", "shop/web", spec={"replicas": 3})
    OutputFolder(Path("plan")).write(OUTPUT | {"patches/extra.yaml": f"{SUGGESTED_PATCH}\n{b.dump_yaml([patch])}"})
    for name in others:
        b.write_yaml(f"plan/{name}.yaml", [b.deployment(f"shop/{name}", 1)])
    pods = gxsim.cluster("repo").apply("plan").pods
    assert sorted(pods.workload) == [f"shop/{name}" for name in (*others, "web", "web", "web")]

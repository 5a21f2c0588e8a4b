"""``--apply`` takes the patches that gxsim writes, and rejects a path that holds nothing to apply."""

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.loader.files.reader import SUGGESTED_PATCH
from gxsim.util.output_folder import OutputFolder
from tests.support import builders as b

CLUSTER = [*b.snapshot(b.node("a"), b.node("b"), b.service("shop/web")), *b.running(b.deployment("shop/web"), "a")]


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["out", "out/patches"])
def test_the_patches_of_a_fix_end_the_outage(tmp_path, folder):
    lose = ["lose", "a", "-f", str(b.write_list(tmp_path / "cluster.json", CLUSTER))]
    assert CliRunner().invoke(app, [*lose, "--out", str(tmp_path / "out")]).exit_code == 1
    assert CliRunner().invoke(app, [*lose, "--apply", str(tmp_path / folder)]).exit_code == 0


@pytest.mark.slow
def test_a_patch_in_a_folder_is_applied_only_on_request(tmp_path):
    b.write_list(tmp_path / "cluster.json", CLUSTER)
    patch = b.resource("Deployment", "shop/web", spec={"replicas": 3})
    OutputFolder(tmp_path).write({"patches/web.yaml": f"{SUGGESTED_PATCH}\n{b.dump_yaml([patch])}"})
    moves = gxsim.whatif(tmp_path, apply=tmp_path / "patches").difference.moves
    assert sum(moves.columns["pods"]) == 2


@pytest.mark.parametrize(
    "files",
    [{}, {"README.md": "text"}, {"values.yaml": "replicas: 2"}, {"model.yaml": b.dump_yaml([b.document("Model")])}],
    ids=["empty", "text", "values", "Model"],
)
def test_a_folder_without_manifests_is_an_error(tmp_path, files):
    (tmp_path / "change").mkdir()
    b.write_files(files, tmp_path / "change")
    with pytest.raises(ScenarioError, match="change"):
        gxsim.whatif(b.write_list(tmp_path / "cluster.json", CLUSTER), apply=tmp_path / "change")


def test_a_file_with_only_comments_is_an_error(tmp_path):
    change = b.write_text(tmp_path / "change.yaml", "# nothing\n")
    with pytest.raises(ScenarioError, match="change"):
        gxsim.whatif(b.write_list(tmp_path / "cluster.json", CLUSTER), apply=change)

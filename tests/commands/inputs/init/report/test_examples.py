"""``gxsim init --examples`` writes what the manual uses."""

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.commands.inputs.init.report.scaffold import write_examples
from gxsim.errors import ScenarioError
from tests.support.paths import ROOT


def test_the_examples_and_notebooks_are_copied_whole(tmp_path):
    assert CliRunner().invoke(app, ["init", "--examples", "--out", str(tmp_path)]).exit_code == 0
    written = {file.relative_to(tmp_path / "gxsim-examples"): file.read_bytes() for file in tmp_path.rglob("*.*")}
    sources = [*ROOT.glob("notebooks/*.ipynb"), *(file for file in ROOT.glob("docs/example*/**/*") if file.is_file())]
    assert written == {file.relative_to(file.parents[1]): file.read_bytes() for file in sources}


def test_an_edited_example_is_replaced_only_by_force(tmp_path):
    shop = write_examples(tmp_path) / "example" / "shop.yaml"
    write_examples(tmp_path)
    shop.write_text("edited")
    with pytest.raises(ScenarioError, match="already exists"):
        write_examples(tmp_path)
    assert shop.read_text() == "edited"
    write_examples(tmp_path, force=True)
    assert "kind: Deployment" in shop.read_text()


@pytest.mark.parametrize("words", [[], ["--examples", "-f", "gx"]])
def test_init_takes_a_cluster_or_the_examples(words):
    with pytest.raises(ScenarioError, match="either a cluster"):
        CliRunner().invoke(app, ["init", *words], catch_exceptions=False)

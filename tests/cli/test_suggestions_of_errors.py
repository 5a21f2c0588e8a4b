"""What an error suggests instead of a wrong name can be used in its place."""

import pytest

import gxsim
from gxsim.cli.common.cluster_input import ClusterInput
from gxsim.cli.common.edits import Edits
from gxsim.cli.common.view import View
from gxsim.errors import ScenarioError
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.scenario.inputs import resolve_input_path
from tests.support import builders as b


@pytest.mark.parametrize(("name", "meant"), [("gx/suit", "gx/suite"), ("gx/node-los", "gx/node-loss")])
def test_the_nearest_bundled_name_may_be_the_suite(name, meant):
    with pytest.raises(ScenarioError, match=f"did you mean '{meant}'"):
        resolve_input_path(name)


@pytest.mark.parametrize(("sibling", "is_suggested"), [("cluster.yaml", True), ("cluster.md", False)])
def test_documentation_is_not_suggested_as_input(tmp_path, sibling, is_suggested):
    b.write_text(tmp_path / sibling, "")
    with pytest.raises(ScenarioError) as error:
        gxsim.load([tmp_path / "cluster.json"])
    assert (sibling in error.value.problem) == is_suggested


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("scenario", "file", "is_advised"),
    [("node-loss", "own.yaml", True), ("gx/node-loss", "own.yaml", True), ("gx/node-loss", "missing.yaml", False)],
)
def test_a_bundled_scenario_is_not_suggested_for_another_cluster(tmp_path, scenario, file, is_advised):
    b.write_yaml(tmp_path / "own.yaml", [b.live(b.node("a")), *b.running(b.deployment("shop/web", 1), "a")])
    with pytest.raises(ScenarioError) as error:
        ClusterInput(LoadOptions(), Edits({}), View()).load_scenario(scenario, [tmp_path / file])
    assert hasattr(error.value, "__notes__") == is_advised

"""The public names: what ``import gxsim`` offers, and that asking for it is cheap."""

import inspect
from pathlib import Path

import matplotlib.figure
import pandas as pd
import pytest

import gxsim
from tests.support.paths import ROOT


def test_every_public_name_is_there_and_documented() -> None:
    for name in gxsim.__all__:
        assert name in dir(gxsim)
        assert name == "__version__" or getattr(gxsim, name).__doc__


def test_the_signatures_of_public_functions_and_methods_can_be_read() -> None:
    """Editors and notebooks ask for them, which fails if an annotation needs an import that only mypy makes."""
    members = [getattr(gxsim, name) for name in gxsim.__all__]
    for cls in list(filter(inspect.isclass, members)):
        members += [method for name, method in inspect.getmembers(cls) if not name.startswith("_")]
    signatures = {function: inspect.signature(function) for function in filter(inspect.isfunction, members)}
    assert "self" in signatures[gxsim.Cluster.lose].parameters


def test_an_unknown_name_is_an_attribute_error() -> None:
    with pytest.raises(AttributeError, match=r"^module 'gxsim' has no attribute 'simulat'$"):
        gxsim.simulat  # noqa: B018


def test_no_public_function_has_the_name_of_a_module() -> None:
    """Importing the module would put it in the place of the function."""
    assert not set(gxsim.__all__) & {path.stem for path in (ROOT / "gxsim").iterdir()}


@pytest.mark.slow
def test_from_a_file_to_tables_a_figure_and_files(tmp_path: Path) -> None:
    case = gxsim.load(ROOT / "scenarios" / "pod-crash.yaml")
    result = gxsim.simulate(case, seed=3)
    assert isinstance(result, gxsim.Result)
    assert isinstance(result.table("services"), pd.DataFrame)
    assert isinstance(gxsim.figure(result), matplotlib.figure.Figure)
    assert (tmp_path / "result.json") in gxsim.write(result, tmp_path, page=False)


@pytest.mark.slow
def test_a_table_that_is_not_there_is_the_users_error() -> None:
    result = gxsim.simulate(ROOT / "docs" / "example" / "shop.yaml")
    with pytest.raises(gxsim.ScenarioError, match=r"^table: there is no table 'service'; did you mean 'services'\?$"):
        result.table("service")


def test_place_answers_for_manifests_and_for_scenarios() -> None:
    placed = gxsim.place([ROOT / "scenarios" / "gx" / folder for folder in ("cluster", "backend")])
    assert placed.waiting == 0
    assert set(placed.pods().columns["node"]) <= {node.name for node in placed.state.nodes}


def test_shapes_and_node_shapes_add_the_same_nodes(tmp_path: Path) -> None:
    shape, file = "name=extra,cpu=1,memory=1Gi", tmp_path / "pod.yaml"
    file.write_text("{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a}]}}")
    placed = gxsim.place(paths=file, shapes=[shape])
    assert placed.pods().columns["node"] == ["extra-0"]
    assert list(gxsim.place(file, node_shapes=shape).pods().rows()) == list(placed.pods().rows())


@pytest.mark.parametrize("verdict", gxsim.Verdict)
def test_a_verdict_equals_its_json_string_and_its_rank(verdict):
    for convert in (str, int):
        assert [other for other in gxsim.Verdict if verdict == convert(other)] == [verdict]
        assert sum(convert(other) != verdict for other in gxsim.Verdict) == len(gxsim.Verdict) - 1
        assert gxsim.Verdict(convert(verdict)) is verdict
    assert verdict in {int(verdict)}

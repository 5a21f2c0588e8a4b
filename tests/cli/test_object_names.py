"""How the change options resolve the names of objects."""

import pytest
from typer.testing import CliRunner

from gxsim import ScenarioError
from gxsim.cli import app
from tests.support import builders
from tests.support.answers import unwrapped
from tests.support.builders import deployment, node, pdb, service


@pytest.fixture
def run(tmp_path):
    objects = [node("a", cpu="2", ready=True), node("b", cpu="8", ready=True), pdb("shop/web", minAvailable=1)]
    for key in ("shop/web", "blog/web"):
        objects += [*builders.running(deployment(key), on="a"), service(key)]
    cluster = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    return lambda *words: unwrapped(
        CliRunner().invoke(app, [*words, "-f", str(cluster)], catch_exceptions=False).output
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "is_blocked"), [("shop/deploy/web", False), ("shop/web", False), ("deploy/web", True)]
)
def test_an_explicit_namespace_wins_over_the_flag(run, name, is_blocked):
    output = run("drain", "a", "-n", "blog", "--scale", f"{name}=2")
    assert "Draining a" in output
    assert ("If shop/web is stateless, change replicas 1 → 2" in output) == is_blocked


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("volume/web", "the input has no object of kind 'volume', and no such namespace"),
        ("shop/volume/web", "the input has no object of kind 'volume'"),
        ("hpa/web", "the input has no HorizontalPodAutoscaler at all"),
        ("shpo/web", "did you mean"),
        ("shop/deploy/wbe", "did you mean"),
    ],
)
def test_an_error_says_if_the_input_lacks_the_whole_kind(run, name, hint):
    with pytest.raises(ScenarioError, match=hint):
        run("whatif", "--set", f"{name}:spec.replicas=2")

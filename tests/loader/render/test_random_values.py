"""Random names in the output of a chart are replaced, and a random order of its objects changes nothing."""

from pathlib import Path
from types import SimpleNamespace

from gxsim.loader.render.kustomization import RenderedObject
from gxsim.loader.render.random_values import make_deterministic


def render(*names):
    values = ({"kind": "Service", "metadata": {"name": name}, "spec": {"selector": {"app": name}}} for name in names)
    return [RenderedObject(value=value, source=Path("all.yaml")) for value in values]


def test_objects_that_swap_places_keep_their_names():
    objects = render("web", "job-abc", "api")
    chart = SimpleNamespace(
        objects=objects, runs_helm=True, files=(), render_again=lambda: render("api", "web", "job-xyz")
    )
    make_deterministic([chart])
    assert objects == render("web", "job-same0000", "api")

"""A plugin added to the registry takes part in every scheduling decision and explanation."""

import numpy as np
import pytest

from gxsim.analysis.fit.placement.place import place
from gxsim.commands.capacity.explain.explain import explain
from gxsim.errors import ScenarioError
from gxsim.kube.scheduler import registry
from gxsim.kube.scheduler.plugin import (
    NODE_CHANGED,
    Handle,
    NodeScore,
    PodFilter,
    PodScore,
    TemplateFilter,
    TemplateScore,
)
from gxsim.kube.scheduler.status import UNRESOLVABLE, reject_where
from gxsim.loader.control_plane.scheduler_configuration import read_scheduler_configuration
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE

MANIFESTS = """\
apiVersion: v1
kind: Node
metadata: {name: a, labels: {kubernetes.io/hostname: a}}
status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}
---
apiVersion: v1
kind: Node
metadata: {name: b, labels: {kubernetes.io/hostname: b}}
status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}
---
apiVersion: v1
kind: Pod
metadata: {name: web}
spec: {containers: [{name: web, image: web, resources: {requests: {cpu: 100m, memory: 1Gi}}}]}
"""


class PreferB:
    name = "PreferB"
    weight = 5

    def __init__(self, handle: Handle):
        self.nodes = handle.nodes

    def scores(self):
        return np.array([100 * (name == "b") for name in self.nodes.names])


class ByTemplate(PreferB, TemplateScore):
    def score(self, template):
        return self.scores()


class ByNode(PreferB, NodeScore):
    def score(self, demand, rows):
        return self.scores()[rows]


class ByPods(PreferB, PodScore):
    def prepare(self, demand):
        return ()

    def score(self, demand, feasible):
        return self.scores()


class OnlyB:
    name = "OnlyB"
    retry_on = frozenset({NODE_CHANGED})

    def __init__(self, handle: Handle):
        self.nodes = handle.nodes

    def verdict(self, rows=slice(None)):
        others = np.array([name != "b" for name in self.nodes.names])
        return reject_where(others[rows], self.name, UNRESOLVABLE, Constraint.NODE_NAME)


class RefuseByTemplate(OnlyB, TemplateFilter):
    def filter(self, template):
        return self.verdict()


class RefuseByPods(OnlyB, PodFilter):
    def prepare(self, demand):
        return ()

    def filter(self, demand, rows, situation):
        return self.verdict(rows)


@pytest.fixture
def placed(tmp_path, monkeypatch):
    """A function that places the pod with one more plugin in the registry."""
    (tmp_path / "web.yaml").write_text(MANIFESTS)

    def with_plugin(*plugins):
        monkeypatch.setattr(registry, "PLUGINS", (*registry.PLUGINS, *plugins))
        return place([tmp_path / "web.yaml"])

    return with_plugin


def test_without_a_further_plugin_the_first_node_by_name_is_taken(placed):
    assert placed().pods().columns["node"] == ["a"]


@pytest.mark.parametrize("plugin", [ByTemplate, ByNode, ByPods])
def test_a_score_in_the_registry_changes_place_and_explain_alike(placed, plugin):
    answer = placed(plugin)
    explained = explain(answer, "web")
    scores = dict(zip(explained.nodes.columns["node"], explained.nodes.columns["PreferB"], strict=True))
    assert (answer.pods().columns["node"], explained.chosen, scores) == (["b"], "b", {"a": 0, "b": 500})


@pytest.mark.parametrize("plugin", [RefuseByTemplate, RefuseByPods])
def test_a_filter_in_the_registry_changes_place_and_explain_alike(placed, plugin):
    answer = placed(plugin)
    explained = explain(answer, "web")
    refusing = dict(zip(explained.nodes.columns["node"], explained.nodes.columns["plugin"], strict=True))
    assert (answer.pods().columns["node"], explained.chosen, refusing) == (["b"], "b", {"a": "OnlyB", "b": ""})
    assert registry.retry_on(["OnlyB"]) == {NODE_CHANGED}


def test_a_configuration_file_knows_the_plugins_of_the_registry(tmp_path, monkeypatch):
    path = tmp_path / "scheduler.yaml"
    path.write_text(
        "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
        "profiles: [{plugins: {score: {disabled: [{name: PreferB}]}}}]\n"
    )
    with pytest.raises(ScenarioError, match="unknown plugin 'PreferB'"):
        read_scheduler_configuration(path)
    defaults = registry.score_weights(DEFAULT_PROFILE)
    monkeypatch.setattr(registry, "PLUGINS", (*registry.PLUGINS, ByNode))
    assert read_scheduler_configuration(path).profile().scores == defaults
    assert registry.score_weights(DEFAULT_PROFILE) == {**defaults, "PreferB": 5}

"""Loading any mix of inputs into one Case."""

from datetime import UTC, datetime
from pathlib import Path

import pytest

from gxsim.analysis.inputs.case import resolve_case
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.nodes.node_shape import build_nodes
from gxsim.loader.scenario.kinds import bundled_folder
from gxsim.model.base.notes import PLACEMENT_SIMULATED
from tests.support import builders
from tests.support.messages import Like

POD = """
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: shop, creationTimestamp: "2026-03-01T08:00:00Z"}
spec:
  nodeName: n1
  containers: [{name: main, image: web:1}]
status: {phase: Running, startTime: "2026-03-01T08:00:05Z"}
---
apiVersion: v1
kind: Node
metadata: {name: n1, creationTimestamp: "2026-02-01T00:00:00Z"}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}}
"""
SCENARIO = "apiVersion: gxsim/v1alpha1\nkind: Scenario\nspec:\n  manifests: [cluster.yaml]\n"


def written(folder: Path, text: str, name: str = "cluster.yaml") -> Path:
    return builders.write_text(folder / name, text)


def began(case_began_unix_s: float) -> str:
    return datetime.fromtimestamp(case_began_unix_s, UTC).isoformat(sep=" ").removesuffix("+00:00")


def test_a_snapshot_begins_at_its_newest_time(tmp_path: Path) -> None:
    case = resolve_case(written(tmp_path, POD))
    assert began(case.began_unix_s) == "2026-03-01 08:00:05"
    assert case.scenario.clock == "08:00:05"


def test_a_scenario_without_date_and_clock_begins_at_the_time_of_its_snapshot(tmp_path: Path) -> None:
    written(tmp_path, POD)
    path = written(tmp_path, SCENARIO, "scenario.yaml")
    assert began(resolve_case([path]).began_unix_s) == "2026-03-01 08:00:05"
    path.write_text(SCENARIO + "  clock: 22:10\n")
    assert began(resolve_case([path]).began_unix_s) == "2026-03-01 22:10:00"
    path.write_text(SCENARIO + "  date: 2026-01-05\n")
    assert began(resolve_case([path]).began_unix_s) == "2026-01-05 00:00:00"


def test_manifests_that_were_never_in_a_cluster_begin_on_the_default_day(tmp_path: Path) -> None:
    text = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"
    assert began(resolve_case(written(tmp_path, text)).began_unix_s) == "2026-01-01 00:00:00"


def test_a_case_knows_which_fields_its_scenario_gives(tmp_path: Path) -> None:
    written(tmp_path, POD)
    case = resolve_case(written(tmp_path, SCENARIO + "  ties: name\n", "scenario.yaml"))
    assert (case.gives("ties"), case.gives("seed")) == (True, False)


def test_ties_are_broken_by_name_unless_the_file_or_a_seed_says_otherwise(tmp_path: Path) -> None:
    written(tmp_path, POD)
    case = resolve_case(written(tmp_path, SCENARIO, "scenario.yaml"))
    assert (case.scenario.ties, case.with_seed(None).scenario.ties, case.with_seed(3).scenario.ties) == (
        "name",
        "name",
        "random",
    )
    stated = resolve_case(written(tmp_path, SCENARIO + "  ties: name\n", "stated.yaml")).with_seed(3)
    assert (stated.scenario.ties, stated.scenario.seed) == ("name", 3)


DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: web:1}]}
"""


def model(pods: int) -> str:
    return f"apiVersion: gxsim/v1alpha1\nkind: Model\nspec:\n  controlPlane: {{terminatedPodGcThreshold: {pods}}}\n"


def threshold(case: Case) -> int:
    return case.model.control_plane.terminated_pod_gc_threshold


def test_documents_of_any_kind_are_told_apart(tmp_path: Path) -> None:
    scheduler = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
    suite = "apiVersion: gxsim/v1alpha1\nkind: BenchSuite\nspec: {}\n"
    both = "---\n".join((POD, model(7), scheduler + "profiles: [{schedulerName: default-scheduler}]\n", suite))
    case = resolve_case([written(tmp_path, both).parent, written(tmp_path, SCENARIO + "  seed: 5\n", "scenario.yaml")])
    assert (len(case.cluster.nodes), threshold(case), case.scenario.seed) == (1, 7, 5)
    assert any("BenchSuite" in note.reason for note in case.notes)


def test_of_several_models_in_a_folder_the_shortest_name_at_the_top_holds(tmp_path: Path) -> None:
    (tmp_path / "sub").mkdir()
    written(tmp_path, POD)
    for name, pods in (("model-b.yaml", 1), ("model.yaml", 2), ("sub/m.yaml", 3)):
        written(tmp_path, model(pods), name)
    case = resolve_case(tmp_path)
    assert threshold(case) == 2
    assert sum(note.reason.startswith(str(tmp_path / "model.yaml")) for note in case.notes) == 2
    assert threshold(resolve_case([tmp_path, tmp_path / "sub" / "m.yaml"])) == 3, "a named one holds"


def test_what_the_user_names_stands_in_place_of_what_the_scenario_names(tmp_path: Path) -> None:
    written(tmp_path, POD)
    written(tmp_path, model(1), "model.yaml")
    scenario = written(tmp_path, SCENARIO + "  model: model.yaml\n", "scenario.yaml")
    assert threshold(resolve_case(scenario)) == 1
    assert threshold(resolve_case([scenario, written(tmp_path, model(2), "other.yaml")])) == 2


def test_a_scenario_without_manifests_plays_on_the_other_inputs(tmp_path: Path) -> None:
    scenario = written(tmp_path, SCENARIO.replace("  manifests: [cluster.yaml]\n", "  seed: 5\n"), "scenario.yaml")
    assert resolve_case([scenario, written(tmp_path, POD)]).scenario.seed == 5
    with pytest.raises(ScenarioError, match=r"spec: .*'manifests'"):
        resolve_case(scenario)


def test_a_file_is_read_once_however_it_is_named(tmp_path: Path) -> None:
    path = written(tmp_path, POD)
    scenario = written(tmp_path, SCENARIO, "scenario.yaml")
    assert len(resolve_case([path, tmp_path, scenario]).objects) == 2


@pytest.mark.slow
def test_the_name_of_the_bundled_cluster_means_its_manifests_model_and_placement() -> None:
    case = resolve_case("gx")
    assert (len(case.cluster.nodes), case.scenario.faults, case.placement is not None) == (4, (), True)
    assert resolve_case(["gx/node-loss"]).scenario.faults
    whole = resolve_case(bundled_folder() / "gx")
    assert whole.placement == case.placement
    assert {one.key for one in whole.cluster.workloads} == {one.key for one in case.cluster.workloads}
    assert any(note.reason == Like("...gx/model.yaml is used...") for note in whole.notes)


def test_a_snapshot_that_lacks_its_nodes_says_how_to_get_them_or_places_its_pods_anew(tmp_path: Path) -> None:
    path = written(tmp_path, POD.partition("---")[0])
    with pytest.raises(ScenarioError, match="kubectl get nodes -o json"):
        resolve_case(path)
    case = resolve_case(path, LoadOptions(["cpu=4,memory=16Gi"]))
    assert [pod.node_name for pod in case.cluster.pods] == [""]
    assert any(note.reason == PLACEMENT_SIMULATED for note in case.notes)


def test_a_snapshot_with_the_pods_of_one_namespace_says_so(tmp_path: Path) -> None:
    one = resolve_case(written(tmp_path, POD))
    assert any(note.subject == Like("pods ... shop") for note in one.notes)


def test_strict_refuses_the_first_object_that_is_left_out(tmp_path: Path) -> None:
    path = written(tmp_path, DEPLOYMENT.replace("replicas: 2", "replicas: -2"))
    with pytest.raises(ScenarioError, match=r"cluster\.yaml:6: Deployment (shop/)?web: spec\.replicas"):
        resolve_case(path, LoadOptions(strict=True))


def test_memory_in_thousandths_of_a_byte_is_named(tmp_path: Path) -> None:
    pod = POD.replace("image: web:1", "image: web:1, resources: {requests: {memory: 512m}}")
    notes = [note for note in resolve_case(written(tmp_path, pod)).notes if "512m" in note.reason]
    assert [note.subject for note in notes] == ["Pod shop/web"]


@pytest.mark.parametrize(
    ("shape", "problem"),
    [
        ("cpu=16,memory=64", "did you mean 64Gi"),
        ("cpu=-4,memory=64Gi", r": -4 .* cpu"),
        ("cpu=4,memory=64Gi,count=0", "a count of at least 1"),
        ("cpu=4,memory=64Gi,storage=100", r"100 .* storage .*100Gi"),
        ("cpu=4,memory=64GB", "64G .* or 64Gi"),
    ],
)
def test_a_node_without_sense_is_refused(shape: str, problem: str) -> None:
    with pytest.raises(ScenarioError, match=problem):
        build_nodes(shape)


def test_a_shape_is_read_as_people_write_it() -> None:
    (node,) = build_nodes("CPU = 4, Memory = 8 GiB")
    assert (node.allocatable["cpu"], node.allocatable["memory"]) == (4000, 8 * 2**30)

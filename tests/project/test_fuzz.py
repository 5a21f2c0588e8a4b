"""Random changes to real files end with an answer or an error about the input; `make fuzz` tries many more."""

from pathlib import Path

import pytest

from gxsim.model.k8s.cluster import Cluster
from tests.support.fuzz import Search, limited_memory, outcome, smallest
from tests.support.fuzz_inputs import Command, documents
from tests.support.sampling import examples

EXAMPLES = examples(250, few=40)


@pytest.mark.slow
@pytest.mark.parametrize("first_seed", range(2))
def test_changed_files_give_an_answer_or_an_error_about_them(
    first_seed: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    search = Search()
    with limited_memory():
        assert list(search.run(EXAMPLES, first_seed=first_seed)) == [first_seed]
    faults = {place: command.arguments for place, (command, _) in search.failures.items()}
    assert faults == {}, "python -m tests.support.fuzz shows the smallest input of each"


@pytest.mark.slow
def test_a_fault_is_found_and_its_input_made_smaller(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("gxsim.loader.case.notes_on_admission_mutations", _fails_for_two_services)
    command = Command(("place", "-f", "cluster.yaml"), {"cluster.yaml": documents()["cluster.yaml"]})
    ending, error = outcome(command)
    assert isinstance(error, ZeroDivisionError)
    assert ending.startswith("gxsim/loader/case.py:")
    services = smallest(command, ending).files["cluster.yaml"]
    assert [service["metadata"] for service in services] == [{"name": "web"}, {"name": "db"}]
    assert [service["spec"].keys() for service in services] == [{"ports"}, {"ports"}]


def _fails_for_two_services(cluster: Cluster) -> list[int]:
    return [1 // (2 - len(cluster.services))][:0]


NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}, "status": {"capacity": {"memory": "8Gi"}}}
HUGE = NODE | {"status": {"capacity": {"memory": "1e400"}}}
OLD_API = {"apiVersion": "scheduling.k8s.io/v1", "kind": "Deployment", "metadata": {"uid": "u"}, "status": "damaged"}
LABELS = {"kubernetes.io/service-name": {}}
SLICE = {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": {"labels": LABELS}}
NO_ADDRESSES = NODE | {"metadata": {"name": "b"}, "status": {"addresses": "none"}}
SKEW = {"maxSkew": 2**63, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway"}
SPREAD = {"name": "PodTopologySpread", "args": {"defaultingType": "List", "defaultConstraints": [SKEW]}}
USAGE = {"cpu": "1e400", "memory": "1Gi", "source": "chosen"}
SCHEDULER = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"pluginConfig": [SPREAD]}],
}


@pytest.mark.parametrize(
    "files",
    [
        {"a.yaml": NODE, "b.yaml": SCHEDULER},
        {"a.yaml": NODE, "b.yaml": NO_ADDRESSES},
        {"a.yaml": NODE, "b.yaml": HUGE},
        {"a.yaml": OLD_API},
        {"a.yaml": SLICE},
        {"a.yaml": NODE, "b.yaml": {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": {"hostUsage": [USAGE]}}},
    ],
)
def test_what_longer_searches_found_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, files: dict[str, dict]
) -> None:
    monkeypatch.chdir(tmp_path)
    names = [word for name in files for word in ("-f", name)]
    assert outcome(Command(("place", *names), files)) == ("refusal", None)


POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"uid": "u"}}
NO_NAMESPACE = POD | {"metadata": {"namespace": {"name": "a"}}}
NAMELESS_OWNER = POD | {"metadata": {"uid": "u", "ownerReferences": [{"controller": True}]}}


@pytest.mark.parametrize(
    ("words", "files"),
    [
        (("place",), {"a.yaml": POD, "b.yaml": NAMELESS_OWNER}),
        (("whatif", "--scale", "web=3"), {"a.yaml": NODE, "b.yaml": NO_NAMESPACE}),
    ],
)
def test_damaged_metadata_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, words: tuple[str, ...], files: dict[str, dict]
) -> None:
    monkeypatch.chdir(tmp_path)
    names = [word for name in files for word in ("-f", name)]
    assert outcome(Command((*words, *names), files)) == ("refusal", None)

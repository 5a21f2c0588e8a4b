"""PriorityClasses that are missing from the input or from the cluster."""

import json
from collections.abc import Iterable
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import Placed
from gxsim.kube.apiserver.admission import admit
from gxsim.kube.apiserver.admission_context import AdmissionContext
from gxsim.model.base.notes import LEFT_OUT, UNKNOWN, Note
from tests.support.cases.web_app import container, node, web_deployment, web_pod
from tests.support.messages import Like

SYSTEM = {"system-cluster-critical": 2_000_000_000, "system-node-critical": 2_000_001_000}  # in every cluster


def priority_class(name: str, value: int) -> dict:
    return {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": name, "uid": name},
        "value": value,
    }


def with_class(manifest: dict, name: str) -> dict:
    manifest["spec"]["template"]["spec"]["priorityClassName"] = name
    return manifest


def running(number: int, *, created: str, **spec: object) -> dict:
    made = web_pod(number, "a")
    made["metadata"]["creationTimestamp"] = created
    return {**made, "spec": {**made["spec"], **spec}}


def placed(folder: Path, manifest: dict, *live: dict) -> Placed:
    files = folder / "cluster.json", folder / "manifest.json"
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [node("a"), node("b"), *live]}))
    files[1].write_text(json.dumps(manifest))
    return gxsim.place(files)


def priorities(found: Placed, name: str) -> list[int]:
    """The priority of each template of the class *name*."""
    return [template.priority for template in found.state.templates if template.priority_class_name == name]


def unknown_classes(found: Placed) -> dict[str, str]:
    """What the notes say of PriorityClasses whose value is unknown."""
    notes = (note for note in found.case.notes if note.category == UNKNOWN and "PriorityClass" in note.subject)
    return {note.subject: note.reason for note in notes}


def test_running_pods_show_the_value_of_a_class_that_the_export_lacks(tmp_path: Path) -> None:
    """A class that was made anew has another value than its older pods."""
    new = {**web_deployment(replicas=1), "metadata": {"name": "pay", "namespace": "shop"}}
    old = running(1, created="2026-03-01T10:00:00Z", priorityClassName="prod", priority=5)
    newest = running(2, created="2026-03-02T10:00:00Z", priorityClassName="prod", priority=1000)
    found = placed(tmp_path, with_class(new, "prod"), newest, old)
    assert priorities(found, "prod") == [5, 1000, 1000]
    assert not unknown_classes(found)


@pytest.mark.parametrize(
    ("newest", "priority"), [({"priorityClassName": "usual", "priority": 7}, 7), ({"priority": 0}, 0)]
)
def test_pods_of_templates_without_a_class_show_the_global_default(tmp_path: Path, newest: dict, priority: int) -> None:
    owner = {**web_deployment(replicas=2), "kind": "ReplicaSet", "metadata": {"name": "web-5d9c", "namespace": "shop"}}
    owner["metadata"]["uid"] = "set"
    old = running(1, created="2026-03-01T10:00:00Z", priorityClassName="usual", priority=7)
    young = running(2, created="2026-03-02T10:00:00Z", **newest)
    new = {**web_deployment(replicas=1), "metadata": {"name": "pay", "namespace": "shop"}}
    state = placed(tmp_path, new, owner, old, young).state
    made = next(row for row, name in enumerate(state.pod_names) if name.startswith("pay"))
    assert state.templates[state.pod_template[made]].priority == priority


def test_the_value_of_a_class_that_nothing_shows_is_unknown(tmp_path: Path) -> None:
    found = placed(tmp_path, with_class(web_deployment(replicas=1), "prod"))
    assert unknown_classes(found) == {"PriorityClass prod": Like("... 0")}


def test_a_class_that_the_cluster_lacks_keeps_new_pods_out(tmp_path: Path) -> None:
    """Source: admitPod in kubernetes plugin/pkg/admission/priority/admission.go."""
    classes = [priority_class(name, value) for name, value in SYSTEM.items()]
    live = web_deployment(replicas=1)
    live = {**live, "metadata": {**live["metadata"], "uid": "web"}}
    found = placed(tmp_path, with_class(web_deployment(replicas=1), "gold"), *classes, live, web_pod(1, "a"))
    assert found.pods().columns["node"] == ["a"]
    reason = next(one.reason for one in found.case.notes if one.subject == "Deployment shop/web")
    assert reason.endswith("no PriorityClass with name gold was found")


def test_a_single_pod_of_a_class_that_the_cluster_lacks_is_left_out(tmp_path: Path) -> None:
    classes = [priority_class(name, value) for name, value in SYSTEM.items()]
    alone = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "one", "namespace": "shop"}}
    alone["spec"] = {"priorityClassName": "gold", "containers": [container("one:1")]}
    found = placed(tmp_path, alone, *classes)
    assert [one.reason for one in found.case.notes if one.category == LEFT_OUT] == [
        "spec.priorityClassName: no PriorityClass with name gold was found"
    ]


@pytest.mark.parametrize("name", SYSTEM)
def test_every_cluster_has_the_system_classes(tmp_path: Path, name: str) -> None:
    found = placed(tmp_path, with_class(web_deployment(replicas=1), name))
    assert priorities(found, name) == [SYSTEM[name]]
    assert not unknown_classes(found)


def refusals(notes: Iterable[Note]) -> list[str]:
    """What is said before the tables of pods that state their priority."""
    return [note.reason for note in notes if note.first and "priority admission" in note.reason]


@pytest.mark.parametrize(
    ("stated", "said"),
    [
        ({"priority": 5}, "default PriorityClass has the same value: the integer value of priority (5) must not"),
        ({"priority": 5, "priorityClassName": "high"}, "its pods: the integer value of priority (5) must not"),
        ({"priority": 0, "priorityClassName": "high"}, "computed 9 from the given PriorityClass name"),
        ({"preemptionPolicy": "Never", "priorityClassName": "high"}, "the string value of PreemptionPolicy (Never)"),
        ({"priority": 9, "priorityClassName": "high"}, None),
        ({"priority": 5, "priorityClassName": "not-in-the-input"}, None),
        ({"priority": 0}, None),
    ],
)
def test_a_priority_that_the_class_does_not_give_is_said_first(tmp_path: Path, stated: dict, said: str | None) -> None:
    manifest = web_deployment()
    manifest["spec"]["template"]["spec"] |= stated
    reasons = refusals(placed(tmp_path, manifest, priority_class("high", 9)).beginning.notes)
    assert [str(said) in reason for reason in reasons] == [True] * bool(said)


def test_a_running_pod_may_have_another_priority_than_its_class(tmp_path: Path) -> None:
    old = running(1, created="2026-03-01T10:00:00Z", priorityClassName="high", priority=5)
    del old["metadata"]["ownerReferences"]
    assert not refusals(placed(tmp_path, web_deployment(), priority_class("high", 9), old).beginning.notes)


@pytest.mark.slow
def test_a_priority_that_a_change_sets_is_said_first(tmp_path: Path) -> None:
    answer = gxsim.whatif(placed(tmp_path, web_deployment()).case, set="deploy/web:spec.template.spec.priority=5")
    assert len(refusals(answer.beginning.notes)) == 1


def test_an_api_server_refuses_a_pod_with_a_priority_of_its_own() -> None:
    spec = {"containers": [container("web:1")], "priority": 5}
    refusal = admit(
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec}, AdmissionContext()
    ).refusal
    assert refusal is not None
    assert refusal.message == (
        'pods "web" is forbidden: the integer value of priority (5) must not be provided in pod spec; '
        "priority admission controller computed 0 from the given PriorityClass name"
    )

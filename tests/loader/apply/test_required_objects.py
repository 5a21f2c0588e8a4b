"""New pods that reference a missing ServiceAccount, ConfigMap or Secret."""

import pytest

import gxsim
from tests.support.cases.web_app import deployment, node, saved


def named(kind, name, *, exported=False, **fields):
    metadata = {"name": name, "namespace": "shop", **({"resourceVersion": "7"} if exported else {})}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}


EXPORT = (named("ServiceAccount", "default", exported=True), named("ConfigMap", "kube-root-ca.crt", exported=True))
ACCOUNT = {"serviceAccountName": "buyer"}
SETTINGS = {"envFrom": [{"configMapRef": {"name": "settings"}}]}
PASSWORD = {"env": [{"name": "P", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}]}


def web(pod=None, container=None):
    workload = deployment()
    spec = workload["spec"]["template"]["spec"]
    spec |= pod or {}
    spec["containers"][0] |= container or {}
    return workload


def after(tmp_path, present, *changes):
    files = [saved(tmp_path, f"{number}.json", change) for number, change in enumerate(changes)]
    return gxsim.whatif(saved(tmp_path, "c.json", node("a"), *present), apply=files)


def stuck(answer):
    return list(answer.tables["unready_rollouts"].columns["why"])


def said_first(answer):
    return [note.subject for note in answer.beginning.notes if note.first]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "why"),
    [
        (web(ACCOUNT), 'error looking up service account shop/buyer: serviceaccount "buyer" not found'),
        (web(container=SETTINGS), 'configmap "settings" not found'),
    ],
)
def test_what_an_export_of_its_kind_lacks_stops_the_rollout(tmp_path, change, why):
    assert stuck(after(tmp_path, [web(), *EXPORT], change)) == [why]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "repair"),
    [(web(ACCOUNT), named("ServiceAccount", "buyer")), (web(container=SETTINGS), named("ConfigMap", "settings"))],
)
def test_a_later_change_that_adds_it_lets_the_rollout_end(tmp_path, change, repair):
    assert stuck(after(tmp_path, [web(), *EXPORT], change, repair)) == []


@pytest.mark.slow
def test_another_config_map_leaves_the_rollout_stuck(tmp_path):
    answer = after(tmp_path, [web(), *EXPORT], web(container=SETTINGS), named("ConfigMap", "other"))
    assert stuck(answer) == ['configmap "settings" not found']


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "present", "subject"),
    [
        (web(ACCOUNT), [], "ServiceAccount shop/buyer"),
        (web(container=PASSWORD), EXPORT, "Secret shop/db"),
        (web(container=PASSWORD), [named("Secret", "db", data={"user": "YQ=="})], "key password of Secret shop/db"),
    ],
)
def test_what_the_input_cannot_show_is_assumed_and_said_first(tmp_path, change, present, subject):
    answer = after(tmp_path, [web(), *present], change)
    assert (stuck(answer), said_first(answer)) == ([], [subject])


def test_what_running_pods_use_exists(tmp_path):
    change = web(container=PASSWORD | {"image": "web:2"})
    assert said_first(after(tmp_path, [web(container=PASSWORD)], change)) == []


def test_an_optional_reference_needs_nothing(tmp_path):
    change = web(container={"envFrom": [{"configMapRef": {"name": "settings", "optional": True}}]})
    answer = after(tmp_path, [web(), *EXPORT], change)
    assert (stuck(answer), said_first(answer)) == ([], [])


def test_a_bare_pod_without_its_account_is_left_out(tmp_path):
    pod = named("Pod", "once", spec={**ACCOUNT, "containers": [{"name": "main", "image": "a"}]})
    placed = gxsim.place(saved(tmp_path, "c.json", node("a"), pod, *EXPORT))
    assert not len(placed.pods())
    assert any(note.category == "left out" and "is forbidden" in note.reason for note in placed.notes)

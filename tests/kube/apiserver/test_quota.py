"""ResourceQuota and LimitRange, against recorded sequences and message by message."""

import gzip
import json
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest

from gxsim.commands.studies.validate.conformance.kubernetes.admission_sequences import LIMIT_RANGE_FAMILY, QUOTA_FAMILY
from gxsim.kube.apiserver.admission import admit
from gxsim.kube.apiserver.admission_context import AdmissionContext, build_admission_context
from gxsim.kube.apiserver.pod_requests import in_units
from gxsim.kube.apiserver.quota import (
    add_usage,
    check_exceeded,
    check_quotas,
    object_usage,
    parse_quota,
    quota_headroom,
    subtract_usage,
    usage_by_quota,
    usage_for_quota,
)
from tests.support import builders
from tests.support.paths import TESTS

Object = dict[str, Any]

RECORDINGS = sorted((TESTS / "truth" / "admission" / "quota").glob("*.json.gz"))
FAMILIES = (QUOTA_FAMILY, LIMIT_RANGE_FAMILY)


def recorded(path: Path) -> Object:
    document: Object = json.loads(gzip.decompress(path.read_bytes()))
    return document


def pod(*resources: Object, **spec: Any) -> Object:
    containers = [{"name": f"c{index}", "image": "a:1", "resources": each} for index, each in enumerate(resources)]
    return builders.pod("p", phase=None, **{"containers": containers} | spec)


def quota_object(hard: Object, name: str = "q", **spec: Any) -> Object:
    return {"kind": "ResourceQuota", "metadata": {"name": name}, "spec": {"hard": hard, **spec}}


@pytest.mark.parametrize("path", RECORDINGS, ids=lambda path: path.name.partition(".")[0])
def test_every_recorded_step_is_answered_as_the_server_did(path: Path) -> None:
    document = recorded(path)
    family = next(family for family in FAMILIES if family.recognises(document))
    checks = family.replay(document)
    assert len(checks) == len(document["steps"])
    assert not [f"{check.name}: {check.detail}" for check in checks if not check.agreed]


def test_each_recording_belongs_to_one_family() -> None:
    assert len(RECORDINGS) == 44
    for path in RECORDINGS:
        assert sum(family.recognises(recorded(path)) for family in FAMILIES) == 1


def test_a_recording_that_differs_is_noticed() -> None:
    document = recorded(RECORDINGS[0].with_name("pods-count.json.gz"))
    changed = deepcopy(document)
    changed["steps"][0]["used"]["q"]["pods"] = "2"
    assert [check.agreed for check in QUOTA_FAMILY.replay(changed)].count(False) == 1
    changed = deepcopy(document)
    changed["steps"][2]["message"] += "0"
    assert [check.agreed for check in QUOTA_FAMILY.replay(changed)].count(False) == 1


def test_a_pod_is_charged_under_every_name() -> None:
    assert in_units(
        object_usage(pod({"requests": {"cpu": "1", "nvidia.com/gpu": "1"}, "limits": {"memory": "1Gi"}}))
    ) == {
        "count/pods": 1,
        "pods": 1,
        "cpu": 1000,
        "requests.cpu": 1000,
        "limits.memory": 2**30,
        "requests.nvidia.com/gpu": 1,
    }


def test_a_load_balancer_is_charged_its_node_ports() -> None:
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}, {"port": 443}]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"}, "spec": spec}
    assert in_units(object_usage(service)) == {
        "count/services": 1,
        "services": 1,
        "services.nodeports": 2,
        "services.loadbalancers": 1,
    }
    closed = {**service, "spec": {**spec, "allocateLoadBalancerNodePorts": False}}
    assert in_units(object_usage(closed))["services.nodeports"] == 0


def test_the_refusal_names_only_what_is_exceeded() -> None:
    bound = parse_quota(quota_object({"requests.cpu": "1", "requests.memory": "2Gi", "pods": "10"}))
    item = pod({"requests": {"cpu": "600m", "memory": "1Gi"}})
    used = add_usage({}, usage_by_quota([bound], item))
    assert check_quotas([bound], used, item).problem == (
        "exceeded quota: q, requested: requests.cpu=600m, used: requests.cpu=600m, limited: requests.cpu=1"
    )


def test_what_a_container_must_state_comes_before_any_amount() -> None:
    full = parse_quota(quota_object({"pods": "0"}, name="a"))
    strict = parse_quota(quota_object({"limits.cpu": "1", "memory": "1Gi"}, name="b"))
    unstated = check_quotas([full, strict], {}, pod({}, {"limits": {"cpu": "1"}}))
    assert (unstated.rule_name, unstated.resources) == ("b", ("limits.cpu", "memory"))
    assert unstated.problem == "failed quota: b: must specify limits.cpu for: c0; memory for: c0,c1"
    assert (
        check_quotas([full], {}, pod({})).problem
        == "exceeded quota: a, requested: pods=1, used: pods=0, limited: pods=0"
    )


def test_a_template_charged_once_answers_for_every_pod() -> None:
    bound = parse_quota(quota_object({"pods": "2"}))
    wanted, used = usage_by_quota([bound], pod({})), {}
    answers = []
    for _ in range(3):
        answers.append(check_exceeded([bound], used, wanted))
        used = add_usage(used, wanted)
    assert answers[:2] == [None, None]
    assert answers[2].problem == "exceeded quota: q, requested: pods=1, used: pods=2, limited: pods=2"
    assert subtract_usage(used, wanted) == add_usage(add_usage({}, wanted), wanted)


@pytest.mark.parametrize(
    ("scope", "spec", "seen"),
    [
        ({"scopeName": "BestEffort", "operator": "Exists"}, {}, True),
        ({"scopeName": "NotBestEffort", "operator": "Exists"}, {}, False),
        ({"scopeName": "Terminating", "operator": "Exists"}, {"activeDeadlineSeconds": 5}, True),
        ({"scopeName": "NotTerminating", "operator": "Exists"}, {"activeDeadlineSeconds": 5}, False),
        ({"scopeName": "PriorityClass", "operator": "In", "values": ["a"]}, {"priorityClassName": "a"}, True),
        ({"scopeName": "PriorityClass", "operator": "In", "values": ["a"]}, {}, False),
        ({"scopeName": "PriorityClass", "operator": "NotIn", "values": ["a"]}, {}, True),
        ({"scopeName": "PriorityClass", "operator": "NotIn", "values": ["a"]}, {"priorityClassName": "a"}, False),
        ({"scopeName": "PriorityClass", "operator": "Exists"}, {}, False),
        ({"scopeName": "PriorityClass", "operator": "DoesNotExist"}, {}, True),
    ],
)
def test_a_pod_outside_the_scope_is_free(scope: Object, spec: Object, seen: bool) -> None:
    bound = parse_quota(quota_object({"pods": "1"}, scopeSelector={"matchExpressions": [scope]}))
    assert bool(usage_for_quota(bound, pod({}, **spec))) is seen


def test_a_claim_is_never_in_a_pods_scope() -> None:
    bound = parse_quota(quota_object({"persistentvolumeclaims": "1"}, scopes=["BestEffort"]))
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "v"}, "spec": {}}
    assert usage_for_quota(bound, claim) == {}


def limits(**item: Any) -> AdmissionContext:
    spec = {"limits": [{"type": "Container", **item}]}
    return build_admission_context([{"kind": "LimitRange", "metadata": {"name": "l"}, "spec": spec}])


@pytest.mark.parametrize(
    ("context", "resources", "message"),
    [
        (
            limits(min={"cpu": "100m"}),
            {"requests": {"cpu": "50m"}},
            "minimum cpu usage per Container is 100m, but request is 50m",
        ),
        (
            limits(max={"memory": "1Gi"}),
            {"limits": {"memory": "2Gi"}},
            "maximum memory usage per Container is 1Gi, but limit is 2Gi",
        ),
        (
            limits(maxLimitRequestRatio={"cpu": "2"}),
            {"requests": {"cpu": "100m"}, "limits": {"cpu": "250m"}},
            "cpu max limit to request ratio per Container is 2, but provided ratio is 2.500000",
        ),
        (
            limits(maxLimitRequestRatio={"cpu": "2"}),
            {},
            "cpu max limit to request ratio per Container is 2, but no request is specified or request is 0",
        ),
    ],
)
def test_a_limit_range_refuses_in_the_servers_words(context: AdmissionContext, resources: Object, message: str) -> None:
    answer = admit(pod(resources), context).refusal
    assert answer is not None
    assert (answer.status, answer.message) == (403, f'pods "p" is forbidden: {message}')


def test_a_request_above_a_default_limit_is_invalid_not_forbidden() -> None:
    answer = admit(pod({"requests": {"cpu": "2"}}), limits(default={"cpu": "1"})).refusal
    assert answer is not None
    assert answer.status == 422
    assert answer.message == (
        'Pod "p" is invalid: spec.containers[0].resources.requests: Invalid value: "2": '
        "must be less than or equal to cpu limit of 1"
    )


@pytest.mark.parametrize(("max_pods", "fitting", "limiting"), [("10", 3, "compute"), ("3", 2, "count")])
def test_the_tightest_limit_decides_how_many_pods_fit(max_pods: str, fitting: int, limiting: str) -> None:
    limits = {"compute": {"requests.cpu": "2"}, "count": {"pods": max_pods}}
    quotas = [parse_quota({"metadata": {"name": name}, "spec": {"hard": hard}}) for name, hard in limits.items()]
    pod = builders.pod("shop/web", cpu="500m")
    one_pod = {scoped.name: usage_for_quota(scoped, pod) for scoped in quotas}
    count, denial = quota_headroom(quotas, one_pod, one_pod)
    assert (count, denial.exceeded_quota) == (fitting, limiting)

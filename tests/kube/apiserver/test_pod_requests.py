"""A pod's effective requests, limits and QoS class."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gxsim.kube.apiserver.pod_requests import (
    effective_limits,
    effective_requests,
    incoming_scored_requests,
    qos_class,
    scored_requests,
)


def container(cpu: str = "", memory: str = "", *, limits: dict[str, str] | None = None, **more: Any) -> dict[str, Any]:
    requests = {name: text for name, text in (("cpu", cpu), ("memory", memory)) if text}
    return {"name": "c", "resources": {"requests": requests, "limits": limits or {}}, **more}


def test_containers_run_together() -> None:
    spec = {"containers": [container("1", "1Gi"), container("500m")]}
    assert effective_requests(spec) == {"cpu": 1500, "memory": 2**30}


def test_the_largest_init_container_counts_if_it_exceeds_the_rest() -> None:
    spec = {"initContainers": [container("2"), container("3")], "containers": [container("1"), container("1")]}
    assert effective_requests(spec) == {"cpu": 3000}


def test_an_init_container_runs_beside_the_sidecars_declared_before_it() -> None:
    sidecar = container("1", restartPolicy="Always")
    assert effective_requests({"initContainers": [sidecar, container("2")], "containers": [container("1")]}) == {
        "cpu": 3000
    }
    assert effective_requests({"initContainers": [container("2"), sidecar], "containers": [container("1")]}) == {
        "cpu": 2000
    }


def test_pod_level_resources_replace_the_sums_and_overhead_comes_last() -> None:
    spec = {
        "containers": [container("1", "1Gi")],
        "resources": {"requests": {"cpu": "2"}},
        "overhead": {"cpu": "250m", "memory": "160Mi"},
    }
    assert effective_requests(spec) == {"cpu": 2250, "memory": 2**30 + 160 * 2**20}


def test_overhead_raises_only_limits_that_are_set() -> None:
    spec = {"containers": [container(limits={"memory": "1Gi"})], "overhead": {"cpu": "250m", "memory": "1Gi"}}
    assert effective_limits(spec) == {"memory": 2**31}


def test_the_sum_is_rounded_up_once() -> None:
    assert effective_requests({"containers": [container("100u"), container("100u")]}) == {"cpu": 1}


def test_amounts_beyond_any_machine_are_cut_off() -> None:
    """1e300 pods are as many as anybody needs, and a sum of two such amounts still has 64 bits."""
    spec = {"containers": [{"resources": {"requests": {"memory": "1e300", "cpu": 1e300}}}]}
    assert effective_requests(spec) == {"memory": 2**60, "cpu": 2**60}


def test_scoring_fills_in_what_a_container_does_not_state() -> None:
    spec = {"containers": [container(), container("1")]}
    assert scored_requests(spec) == incoming_scored_requests(spec) == (1100, 2 * 209_715_200)
    assert scored_requests({"containers": []}) == (0, 0)


SIDECAR_AND_INIT = [container("300m", restartPolicy="Always"), container("2")]


@pytest.mark.parametrize(
    ("pod_level", "more", "on_node", "incoming"),
    [
        # nothing names memory: each container stands for 200Mi
        ({"requests": {"cpu": "8"}}, {}, (8000, 400), (1100, 400)),
        # a container names cpu, so that the other one stands for none
        ({"requests": {"memory": "1Gi"}}, {}, (1000, 1024), (1100, 400)),
        # so does the overhead for memory
        ({"requests": {"cpu": "8"}}, {"overhead": {"cpu": "250m", "memory": "120Mi"}}, (8250, 120), (1350, 520)),
        # the init container runs beside the sidecar; three containers run in the end
        ({"requests": {"cpu": "8"}}, {"initContainers": SIDECAR_AND_INIT}, (8000, 600), (2300, 600)),
        (
            {"requests": {"memory": "1Gi"}},
            {"initContainers": SIDECAR_AND_INIT, "overhead": {"cpu": "250m", "memory": "120Mi"}},
            (2550, 1144),
            (2550, 720),
        ),
        ({"limits": {"cpu": "8"}}, {}, (1100, 400), (1100, 400)),
    ],
)
def test_pod_level_requests_count_in_the_score_for_pods_on_the_node_only(
    pod_level: dict[str, Any], more: dict[str, Any], on_node: tuple[int, int], incoming: tuple[int, int]
) -> None:
    spec = {"containers": [container(), container("1")], "resources": pod_level, **more}
    assert scored_requests(spec) == (on_node[0], on_node[1] * 2**20)
    assert incoming_scored_requests(spec) == (incoming[0], incoming[1] * 2**20)


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"containers": [container()]}, "BestEffort"),
        ({"containers": [container("0", "0")]}, "BestEffort"),
        ({"containers": [container("1", "1Gi", limits={"cpu": "1", "memory": "1024Mi"})]}, "Guaranteed"),
        ({"containers": [container("1", "1Gi", limits={"cpu": "2", "memory": "1Gi"})]}, "Burstable"),
        ({"containers": [container("1", limits={"cpu": "1"})]}, "Burstable"),
        ({"containers": [container()], "initContainers": [container("1")]}, "Burstable"),
        (
            {
                "containers": [container()],
                "resources": {
                    "requests": {"cpu": "1", "memory": "1Gi"},
                    "limits": {"cpu": "1", "memory": "1Gi"},
                },
            },
            "Guaranteed",
        ),
    ],
)
def test_the_quality_of_service_class_follows_cpu_and_memory(spec: dict[str, Any], expected: str) -> None:
    assert qos_class(spec) == expected


MILLI = st.integers(0, 5000)


@pytest.mark.slow
@given(st.lists(MILLI, min_size=1, max_size=4), st.lists(st.tuples(MILLI, st.booleans()), max_size=4))
def test_the_effective_request_is_the_largest_moment_of_the_start(
    steady: list[int], first: list[tuple[int, bool]]
) -> None:
    spec = {
        "containers": [container(f"{milli}m") for milli in steady],
        "initContainers": [
            container(f"{milli}m", **({"restartPolicy": "Always"} if sidecar else {})) for milli, sidecar in first
        ],
    }
    running, moments = 0, []
    for milli, sidecar in first:
        moments.append(running + milli)
        running += milli if sidecar else 0
    moments.append(running + sum(steady))
    assert effective_requests(spec)["cpu"] == max(moments)

"""Run-to-completion pods, such as builds, are not replaced, and their failure is no outage."""

from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import RunSpec, simulate_failures
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.commands.failures.survive.survive import survive
from tests.support import builders
from tests.support.answers import risks
from tests.support.cases.shop import NODES, deployment

UNPAUSED = {"readinessGates": [{"conditionType": "kubevirt.io/virtual-machine-unpaused"}]}


def pod(owner: str = "", **spec: Any) -> dict[str, Any]:
    """A running pod on node-0 that is never restarted; *owner* is ``Kind/name`` of its controller."""
    kind, _, name = owner.partition("/")
    owners = [{"apiVersion": "example.com/v1", "kind": kind, "name": name, "uid": name, "controller": True}]
    metadata = {"generateName": "step-", "ownerReferences": owners if owner else []}
    return builders.pod(
        "ci/step", "node-0", labels={"app": "step"}, metadata=metadata, **{"restartPolicy": "Never"} | spec
    )


def service(**metadata: Any) -> dict[str, Any]:
    return builders.service("ci/step", metadata=metadata)


def write(folder: Path, *objects: dict[str, Any]) -> Path:
    return builders.write_text(
        folder / "cluster.yaml", NODES + deployment("web", [0, 1]) + builders.yaml_stream(*objects)
    )


def interrupted(answer: LossAnswer) -> dict[str, bool]:
    """Services and workloads without a ready pod for a while, and whether they come back while the loss lasts."""
    services = {row.service: row.none_to_s is not None for row in answer.lost}
    return services | {row.workload: row.none_to_s is not None for row in answer.lost_workloads}


@pytest.mark.slow_variations
@pytest.mark.parametrize("duration_s", [120.0, 3600.0])
@pytest.mark.parametrize("owner", ["Workflow/build", "TaskRun/build", "Pod/driver", ""])
def test_a_step_of_a_build_fails_with_its_node_and_is_no_outage(tmp_path: Path, owner: str, duration_s: float) -> None:
    """Argo, Tekton, the executors of Spark, GitLab runners: ``restartPolicy: Never`` and no Service."""
    answer = gxsim.lose(write(tmp_path, pod(owner)), "node-0", duration_s=duration_s)
    controller = {"controller": owner.replace("/", " ci/"), "controller_kind": owner.partition("/")[0]}
    assert (interrupted(answer), list(answer.failed_pods.rows())) == ({}, [{"pod": "ci/step", **controller}])


@pytest.mark.parametrize(
    ("owner", "text"),
    [
        ("", "no controller"),
        ("Workflow/build", "Workflow may not retry it"),
    ],
)
def test_only_a_pod_without_a_controller_is_surely_not_replaced(tmp_path: Path, owner: str, text: str) -> None:
    """Argo starts a step again that has a ``retryStrategy``."""
    [risk] = risks(gxsim.lose(write(tmp_path, pod(owner)), "node-0"))
    assert text in risk.why


def test_a_service_that_is_part_of_the_work_is_no_outage(tmp_path: Path) -> None:
    """Spark makes one for each driver, which controls it."""
    owned = service(
        ownerReferences=[{"apiVersion": "v1", "kind": "Pod", "name": "step", "uid": "u", "controller": True}]
    )
    answer = gxsim.lose(write(tmp_path, pod("SparkApplication/pi"), owned), "node-0", duration_s=3600.0)
    assert (interrupted(answer), answer.failed_pods.columns["pod"]) == ({}, ["ci/step"])


def test_a_service_loses_a_pod_that_nothing_starts_again(tmp_path: Path) -> None:
    """As ``kubectl run --restart=Never --expose`` makes them."""
    answer = gxsim.lose(write(tmp_path, pod(), service()), "node-0", duration_s=120.0)
    assert (interrupted(answer), len(answer.failed_pods)) == ({"ci/step": False}, 0)


@pytest.mark.parametrize("objects", [[pod("VirtualMachineInstance/vm", **UNPAUSED)], [pod("Kernel/a"), service()]])
def test_what_serves_is_replaced_whatever_its_restart_policy(tmp_path: Path, objects: list[dict[str, Any]]) -> None:
    answer = gxsim.lose(write(tmp_path, *objects), "node-0", duration_s=3600.0)
    assert [*interrupted(answer).values()] == [True]


@pytest.mark.slow
def test_no_pod_is_short_where_a_build_was(tmp_path: Path) -> None:
    found = survive(resolve_case(write(tmp_path, pod("Workflow/build"))), score=False)
    assert set(found.matrix.columns["pods_short"]) == {0}


@pytest.mark.parametrize(
    ("owner", "cause", "force"), [("Workflow/build", "one-off pod", False), ("", "bare pod", True)]
)
def test_a_drain_names_work_that_it_ends(tmp_path: Path, owner: str, cause: str, force: bool) -> None:
    """``kubectl drain`` asks for --force where a pod has no controller at all (unreplicatedFilter)."""
    plan = drain(resolve_case(write(tmp_path, pod(owner))), ["node-0"])
    assert (plan.obstacles.columns["cause"], "--force" in plan.nodes.columns["command"][0]) == ([cause], force)


@pytest.mark.slow
def test_a_drain_names_jobs_that_it_makes_fail_for_good(tmp_path: Path) -> None:
    template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "a:1"}]}}
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "migrate", "namespace": "ci", "uid": "migrate"},
        "spec": {"backoffLimit": 0, "template": template},
        "status": {"startTime": "2026-01-01T00:00:00Z", "active": 1},
    }
    plan = drain(resolve_case(write(tmp_path, job, pod("Job/migrate"))), ["node-0"])
    assert [(row["pod"], row["cause"]) for row in plan.obstacles.rows()] == [("ci/step", "failed Job")]


def test_a_deadline_counts_from_the_start_that_a_snapshot_shows(tmp_path: Path) -> None:
    limited = pod(activeDeadlineSeconds=600)
    limited["metadata"]["creationTimestamp"] = "2026-01-01T11:55:00Z"
    taken = pod()
    taken["metadata"] |= {"name": "new", "creationTimestamp": "2026-01-01T12:00:00Z"}
    future = next(
        simulate_failures(resolve_case(write(tmp_path, limited, taken)), (), [RunSpec(faults=(), horizon_s=1200.0)])
    )
    ended = [event for event in future.timeline.events if event.reason == "DeadlineExceeded"]
    assert [(event.name, round(event.time_s, -1)) for event in ended] == [("ci/step", 300.0)]

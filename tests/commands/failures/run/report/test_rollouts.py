"""How the report of a run shows rollouts."""

from pathlib import Path

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.report.failures.effects import describe_effect
from gxsim.report.text.formatting import approximate_duration
from tests.support.cases.runs import effects
from tests.support.small_runs import Object, app, node, run

NODES = [node(f"n{number}") for number in range(3)]
WEB = {"workloads": ["web"]}
GOOD = {"kind": "Operation", "action": "rolling-update", "selector": WEB, "at": "1m"}
BAD = GOOD | {"parameters": {"newPods": "crash"}}
KINDS = ["Deployment", "StatefulSet", "DaemonSet"]


def rollout(result):
    return next(effect for effect in effects(result, "default/web") if effect.effect.name.startswith("ROLL"))


def undo(at: str) -> Object:
    return {"kind": "Operation", "action": "rollout-undo", "selector": WEB, "at": at}


@pytest.mark.slow
def test_a_pod_of_a_stateful_set_has_to_be_deleted_after_an_undo(tmp_path: Path) -> None:
    objects, faults = NODES + app("web", 3, kind="StatefulSet"), [BAD, undo("5m")]
    (row,) = run(tmp_path, objects, faults, "10m").tables["unrecovered"].rows()
    assert (row["pod"], row["cause"]) == ("web-2", "old revision")
    delete = {"kind": "PodChaos", "action": "pod-kill", "selector": {"pods": {"default": ["web-2"]}}, "at": "6m"}
    assert not len(run(tmp_path, objects, [*faults, delete], "10m").tables["unrecovered"])


@pytest.mark.slow_variations
@pytest.mark.parametrize("kind", KINDS)
def test_a_rollout_whose_pods_crash_is_stuck(tmp_path, kind):
    effect = rollout(run(tmp_path, NODES + app("web", 3, kind=kind), [BAD], "20m"))
    assert (effect.verdict, describe_effect(effect).effect) == (Verdict.DEGRADED, "rollout stuck")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("kind", "undo_at", "lasts"),
    [("Deployment", "5m", "~4m"), ("Deployment", "15m", "~14m"), ("DaemonSet", "5m", "~4m")],
)
def test_a_rollout_stalls_until_it_is_undone(tmp_path, kind, undo_at, lasts):
    effect = rollout(run(tmp_path, NODES + app("web", 3, kind=kind), [BAD, undo(undo_at)], "20m"))
    assert (effect.verdict, describe_effect(effect).effect) == (Verdict.WARNING, f"rollout stalls for {lasts}")


def test_a_rollout_is_stuck_without_old_pods_too(tmp_path):
    objects = app("web")
    objects[0]["spec"]["strategy"] = {"type": "Recreate"}
    assert rollout(run(tmp_path, NODES + objects, [BAD], "5m")).effect is Effect.ROLLOUT_STUCK


def test_a_rollout_that_ends_after_its_deadline_is_a_warning(tmp_path):
    slow = [{"labels": {"app": "web"}, "ready": "12m"}]
    assert rollout(run(tmp_path, NODES + app("web", 1), [GOOD], "20m", podTimings=slow)).verdict is Verdict.WARNING


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_pods_that_fail_after_a_rollout_do_not_make_it_stuck(tmp_path, kind):
    crash = {"kind": "PodChaos", "action": "crash-loop", "selector": WEB, "at": "5m"}
    assert rollout(run(tmp_path, NODES + app("web", 3, kind=kind), [GOOD, crash], "20m")).verdict is Verdict.OK


@pytest.mark.slow_variations
@pytest.mark.parametrize("kind", KINDS)
def test_a_rollout_lasts_until_its_last_pod_is_ready(tmp_path, kind):
    result = run(tmp_path, NODES + app("web", 3, kind=kind), [GOOD], "20m")
    ready = result.timeline.changes("pod_ready")
    assert describe_effect(rollout(result)).effect.endswith(
        approximate_duration(ready.times_s[ready.values > 0].max() - 60)
    )
    assert max(effect.verdict for effect in effects(result)) is Verdict.OK

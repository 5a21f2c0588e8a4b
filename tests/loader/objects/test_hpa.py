"""An HPA, not the manifest, decides the final number of replicas."""

import json
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place
from gxsim.commands.report.render import render
from gxsim.report.common.outline import build_outline
from tests.support.answers import screen
from tests.support.builders import Object
from tests.support.cases.web_app import autoscaler, deployment, live, node, pod, requesting, saved
from tests.support.messages import Like


def pods_of(folder: Path, snapshot: list[Object], manifests: list[Object]) -> tuple[int, list[str]]:
    """How many pods there are once *manifests* are applied, and what the notes say of an autoscaler."""
    files = []
    for name, items in (("snapshot", snapshot), ("manifests", manifests)):
        if items:
            files.append(folder / f"{name}.json")
            files[-1].write_text(json.dumps(items))
    found = place(files)
    assumed = [note.reason for note in found.case.notes if note.category == "assumed" and "Autoscaler" in note.reason]
    return len(found.pods()), assumed


@pytest.mark.parametrize(
    ("before", "bounds", "manifest", "after"),
    [
        (3, (3, 10), {"replicas": 1}, 3),
        (5, (3, 10), {"replicas": 1}, 5),
        (5, (3, 10), {"replicas": 8}, 5),
        (5, (3, 10), {}, 5),
        (5, (3, 10), {"replicas": 0}, 0),
    ],
)
def test_the_autoscaler_of_a_snapshot_returns_to_its_number(
    tmp_path: Path, before: int, bounds: tuple[int, int], manifest: Object, after: int
) -> None:
    pods = [pod(number) for number in range(before)]
    snapshot = [node("a"), live(deployment(replicas=before)), live(autoscaler(*bounds)), *pods]
    count, notes = pods_of(tmp_path, snapshot, [deployment(**manifest)])
    assert count == after
    assert bool(notes) == (manifest.get("replicas") not in (None, 0))


@pytest.mark.parametrize(("bounds", "after"), [((4, 10), 4), ((1, 2), 2), ((None, 10), 3)])
def test_other_bounds_scale_a_live_workload(tmp_path: Path, bounds: tuple[int | None, int], after: int) -> None:
    snapshot = [node("a"), live(deployment(replicas=3)), live(autoscaler(3, 3)), pod(1), pod(2), pod(3)]
    if bounds[0] is None:  # an autoscaler that is new, with the least of 1 that a server fills in
        del snapshot[2]
    assert pods_of(tmp_path, snapshot, [autoscaler(*bounds)])[0] == after


@pytest.mark.parametrize("with_deployment", [True, False])
def test_a_snapshot_alone_stays_as_it_is(tmp_path: Path, with_deployment: bool) -> None:
    snapshot = [node("a"), live(autoscaler(3)), pod(1), pod(2)]
    snapshot += [live(deployment(replicas=2))] if with_deployment else []
    assert pods_of(tmp_path, snapshot, []) == (2, [])


def test_a_new_workload_starts_with_the_least_of_its_autoscaler(tmp_path: Path) -> None:
    reason = Like("HorizontalPodAutoscaler web ... 3 ... 1")
    assert pods_of(tmp_path, [node("a")], [deployment(), autoscaler(3)]) == (3, [reason])


def test_pods_alone_tell_what_the_autoscaler_had_set(tmp_path: Path) -> None:
    snapshot = [node("a"), *(pod(number) for number in range(5))]
    assert pods_of(tmp_path, snapshot, [deployment(replicas=1), autoscaler(3)])[0] == 5


def test_at_peak_autoscalers_share_the_room_in_turn(tmp_path: Path) -> None:
    other = json.loads(json.dumps(autoscaler(1, 3)).replace('"web"', '"api"'))
    file = saved(tmp_path, "a.json", node("a"), requesting("500m"), autoscaler(2, 20), requesting("500m", "api"), other)
    answer = gxsim.headroom(file, workload="web")
    rows = [(row["autoscaler"], row["replicas"], row["fit"]) for row in answer.autoscalers.rows()]
    assert rows == [("shop/web", 2, 5), ("shop/api", 1, 3)]
    assert {row["situation"]: row["fits"] for row in answer.fits.rows() if row["counting"] == "requests"} == {
        "now": 5,
        "peak": 0,
    }


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("strategy", "surge"), [({}, 2), ({"rollingUpdate": {"maxSurge": 3}}, 3), ({"type": "Recreate"}, 0)]
)
def test_a_rollout_at_peak_surges_beyond_the_maximum(tmp_path: Path, strategy: Object, surge: int) -> None:
    web = live(deployment(replicas=2, strategy=strategy))
    file = saved(tmp_path, "a.json", node("a"), web, live(autoscaler(2, 8)), pod(0), pod(1))
    answer = gxsim.headroom(file, workload="shop/web")
    fits = [row["fits"] for row in answer.fits.rows() if row["counting"] == "requests"]
    assert fits == [110 - 2, 110 - 8 - surge]


@pytest.mark.slow
def test_whatif_leaves_the_replicas_to_the_autoscaler_unless_they_are_asked_for(tmp_path: Path) -> None:
    file = saved(tmp_path, "a.json", node("a"), deployment(), autoscaler(4))

    def pods(**change: object) -> int:
        return len(gxsim.whatif(file, **change).after.pods())

    assert pods(set="deploy/web:spec.template.spec.containers[0].image=web:2") == 4
    assert pods(apply=saved(tmp_path, "b.json", deployment(replicas=2))) == 4
    assert pods(apply=saved(tmp_path, "c.json", autoscaler(6))) == 6
    assert pods(scale="web=9") == 9
    assert pods(scale="web=2", add_node="like=a") == 4


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("replicas", "said"),
    [
        (
            2,
            "sets it back from 2 to its minimum of 4 replicas. "
            "To simulate 2, add --set shop/hpa/web:spec.minReplicas=2",
        ),
        (
            12,
            "sets it back from 12 to its maximum of 10 replicas. "
            "To simulate 12, add --set shop/hpa/web:spec.maxReplicas=12",
        ),
        (5, "is assumed to leave it at 5 replicas"),
        (0, "is assumed to leave it at 0 replicas"),
    ],
)
def test_scaling_by_hand_says_what_the_autoscaler_would_do(tmp_path: Path, replicas: int, said: str) -> None:
    file = saved(tmp_path, "a.json", node("a"), deployment(), autoscaler(4))
    notes = gxsim.whatif(file, scale=f"web={replicas}").beginning.notes
    assert f"HorizontalPodAutoscaler web {said}" in [note.reason for note in notes]


@pytest.mark.slow
def test_the_default_screen_offers_the_edit_that_keeps_the_requested_replicas(tmp_path: Path) -> None:
    file = saved(tmp_path, "a.json", node("a"), deployment(), autoscaler(4))
    edit = "shop/hpa/web:spec.maxReplicas=12"
    overridden = gxsim.whatif(file, scale="web=12")
    assert build_outline(render(overridden)).foot.findings[0].endswith(f"--set {edit}")
    assert "as requested" not in screen(gxsim.whatif(file, scale="web=12", set=edit))
    assert "as requested" not in screen(gxsim.whatif(file, scale="web=5"))


def test_an_autoscaler_whose_minimum_is_above_its_maximum_is_refused(tmp_path: Path) -> None:
    file = saved(tmp_path, "a.json", node("a"), deployment(replicas=2))
    answer = gxsim.whatif(file, apply=saved(tmp_path, "b.json", autoscaler(6, 3)))
    (refused,) = answer.difference.refused_updates.rows()
    assert "must be greater than or equal to `minReplicas`" in refused["why"]
    assert len(answer.after.pods()) == 2


@pytest.mark.slow
def test_a_tenant_has_the_most_replicas_of_its_autoscalers_at_peak(tmp_path: Path) -> None:
    tenant = saved(tmp_path, "tenant.json", requesting("1"), autoscaler(2, 6))
    answer = gxsim.headroom(saved(tmp_path, "nodes.json", *map(node, "abc")), mix=[tenant])
    fits = {row["situation"]: row["fits"] for row in answer.fits.rows() if row["counting"] == "requests"}
    assert (fits["now"], fits["peak"]) == (6, 2)

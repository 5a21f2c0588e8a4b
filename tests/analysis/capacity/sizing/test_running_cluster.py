"""Which pods keep their nodes when new nodes join, and in which order the others are scheduled."""

import gxsim
from gxsim.analysis.capacity.sizing.running_cluster import build_running_case
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.grown_case import grow_case
from tests.support import builders as b


def test_pods_that_are_pending_today_queue_first_and_finished_pods_stay(tmp_path):
    web = b.running(b.deployment("shop/web", cpu="1500m"), "aab")
    done = b.pod("shop/done", "b", phase="Succeeded", owner=b.owner_reference("Job", "once"))
    objects = b.snapshot(b.node("a", cpu="4"), b.node("b", cpu="2"), *web, done, b.pod("shop/wide", cpu="3"))
    today = gxsim.load(b.write_list(tmp_path / "today.json", objects))
    changed = gxsim.load(b.write_list(tmp_path / "changed.json", [*objects, b.deployment("shop/new", 1, cpu="500m")]))
    grown, _ = grow_case(changed, ["shop/web=2x"])

    pods = build_running_case(place_case(grown), place_case(today).state).cluster.pods
    queue = [pod.name.partition("-")[0] for pod in pods if not pod.node_name]
    assert queue == ["wide", "new", "web", "web", "web"]
    assert {pod.name: pod.node_name for pod in pods if pod.node_name} == {
        "done": "b",
        "web-5d9c-0": "a",
        "web-5d9c-1": "a",
        "web-5d9c-2": "b",
    }

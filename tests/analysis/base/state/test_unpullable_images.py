"""A withdrawn image counts as being in no registry if a snapshot shows it in the cache of a node."""

import json

import pytest

import gxsim
from gxsim.analysis.base.fix_table import list_finding_fixes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.state.unpullable_images import list_unpullable_images
from gxsim.analysis.fit.placement.movable import list_evictable_pods
from tests.support import builders as k8s

WITHDRAWN = "docker.io/bitnami/nginx:1.25"
MIRROR = k8s.document("Model", "mirror", mirroredImages=["bitnami/*"])


def build(image=WITHDRAWN, cached_on="a", *, has_lists=True, **fields):
    nodes = []
    for name, cpu in (("a", "4"), ("b", "2")):
        images = [{"names": [listed]} for listed in ("pause:3", *([image] if name in cached_on else []))]
        nodes.append(k8s.node(name, cpu=cpu, ready=True, status={"images": images} if has_lists else None))
    *owners, pod = k8s.running(k8s.deployment("shop/web", containers=[k8s.container(image=image, **fields)]), "a")
    pod["status"]["containerStatuses"] = [{"name": "main", "state": {"running": {"startedAt": k8s.CREATED}}}]
    return k8s.snapshot(*nodes, *owners, pod, k8s.service("shop/web"))


@pytest.mark.parametrize(
    ("objects", "counts"),
    [
        (build(), True),
        (build("bitnami/nginx:1.25", cached_on=""), True),
        (build(has_lists=False), False),
        (build(imagePullPolicy="Always"), False),
        (build("bitnami/nginx:latest", imagePullPolicy="IfNotPresent"), False),
        (build("proxy.example.com/docker.io/bitnami/nginx:1.25"), False),
        (build("bitnamilegacy/nginx:1.25"), False),
        ([*build(), MIRROR], False),
        (json.loads(json.dumps(build()).replace("2026-", "2024-")), False),
    ],
)
def test_a_withdrawn_image_counts_unless_it_may_still_be_pulled(objects, counts):
    case = gxsim.load(objects)
    images = [entry.image for entry in list_unpullable_images(case.cluster, case.model)]
    assert images == ([WITHDRAWN] if counts else [])


@pytest.mark.parametrize(("image", "is_evictable"), [(WITHDRAWN, False), ("nginx:1.25", True)])
def test_no_fix_makes_room_by_evicting_a_pod_with_a_withdrawn_image(image, is_evictable):
    assert bool(list_evictable_pods(SimulationStart(gxsim.load(build(image))).state, 0)) is is_evictable


@pytest.mark.slow
@pytest.mark.parametrize("command", [gxsim.drain, gxsim.lose])
@pytest.mark.parametrize(("cached_on", "starts"), [("a", False), ("ab", True)])
def test_a_moved_pod_starts_only_where_its_withdrawn_image_is_cached(command, cached_on, starts):
    result = command(build(cached_on=cached_on), "a")
    assert any(impact.is_permanent for impact in result.impacts) is not starts
    assert any(fix.text.startswith("Replace the image") for fix in list_finding_fixes(result.fixes)) is not starts

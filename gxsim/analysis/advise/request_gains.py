"""The room that lower requests give, where pods use much less than they request."""

import math
import shlex
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from gxsim.analysis.advise.gains import (
    BEYOND_TRIES,
    HARMS,
    HEADROOM,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    NoAdvice,
    Trial,
    gain,
)
from gxsim.analysis.advise.resilience import Resilience
from gxsim.analysis.core.edit import Patch
from gxsim.analysis.edits.edits import WORKLOADS, edits
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.headroom.quality import quality
from gxsim.analysis.headroom.request_advice import LOWER, RESOURCES, TOO_HIGH, needed
from gxsim.analysis.headroom.requested_increment import median_pod
from gxsim.analysis.placement.increments import OnePod
from gxsim.analysis.remediation.patches import template_spec
from gxsim.analysis.remediation.safety import check_edit
from gxsim.errors import ScenarioError
from gxsim.model.base.table import Joined, Table
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import human_bytes, human_cpu, listed

MARGIN = 1.25  # of a new request over the usage; chosen
STAYS = "stays"  # the advice on memory that only a peak needs
MEBIBYTE = 2**20
STEPS = {"cpu": 10, "memory": 16 * MEBIBYTE}  # to which the request of a container is rounded up
Requests = dict[str, dict[str, int]]  # by resource and container


def request_gains(before: Resilience, first: Revision, usage: Table, *, tries: int) -> Iterator[Trial]:
    """What comes of lower requests for up to *tries* workloads of the table *usage*, in its order."""
    rows = [row for row in usage.rows() if LOWER in (row["cpu_advice"], row["memory_advice"])]
    if not rows:
        return
    cluster, typical, tried = first.case.cluster, median_pod(first.placed.state), 0
    workloads = {one.key: one for one in cluster.workloads if one.kind in WORKLOADS and not check_edit(one)}
    with step(SIMULATE, "lower requests", lambda: tried / min(tries, len(rows))):
        room, peaks = _room(first, typical), cluster.measured.most_memory
        for row in (_with_peak(row, peaks.get(row["workload"], 0)) for row in rows):
            if (workload := workloads.get(row["workload"])) is None:
                why = "no Deployment, StatefulSet or DaemonSet in the input sets the requests of its pods"
                yield NoAdvice(HEADROOM, NONE_APPLIES, why, row["workload"])
            elif LOWER not in (row["cpu_advice"], row["memory_advice"]):
                yield NoAdvice(HEADROOM, NONE_APPLIES, _peak_words(row), row["workload"])
            elif not (requests := _lowered(workload, row)):
                why = "most of its request comes from init containers, sidecars or admission"
                yield NoAdvice(HEADROOM, NONE_APPLIES, why, row["workload"])
            elif tried >= tries:
                yield NoAdvice(HEADROOM, NOT_TRIED, BEYOND_TRIES, row["workload"], _words(workload, requests))
            else:
                caveats = [*_caveats(cluster, workload, row)]
                yield _trial(before, first, workload, requests=requests, typical=typical, room=room, caveats=caveats)
                tried += 1


def _with_peak(row: Mapping[str, Any], peak_bytes: int) -> dict[str, Any]:
    """The *row* of usage with the most memory that a pod is known to have had, to which its advice is held.

    A pod that lacks CPU in a peak is slow; one that lacks memory is evicted or killed.
    """
    peak_bytes = max(peak_bytes, row["usage_memory_bytes"], needed(row, "memory_bytes"))
    stays = row["memory_advice"] == LOWER and row["requests_memory_bytes"] <= TOO_HIGH * peak_bytes
    return {**row, "peak_bytes": peak_bytes, "memory_advice": STAYS if stays else row["memory_advice"]}


def _peak_words(row: Mapping[str, Any]) -> str:
    request, peak = human_bytes(row["requests_memory_bytes"]), human_bytes(row["peak_bytes"])
    return f"its memory stays at {request} for a peak of {peak}"


def _room(revision: Revision, typical: OnePod) -> tuple[int, int]:
    """How many *typical* pods fit, now and with one node less, as ``whatif`` counts them."""
    figures = quality(revision.placed, typical).figures
    return int(figures["headroom"]), int(figures["headroom_n1"])


def _lowered(workload: Workload, row: Mapping[str, Any]) -> Requests:
    """The requests that the *row* of usage calls for; the containers keep their shares."""
    lowered = Requests()
    for amount, (_, name, _) in RESOURCES.items():
        old = {one.name: one.requests[name] for one in workload.template.containers if one.requests.get(name)}
        if row[f"{name}_advice"] == LOWER and old:
            used = row["peak_bytes"] if name == "memory" else needed(row, amount)
            factor, unit = MARGIN * used / sum(old.values()), STEPS[name]
            new = {container: unit * max(1, math.ceil(factor * was / unit)) for container, was in old.items()}
            lowered[name] = {container: request for container, request in new.items() if request < old[container]}
    return {name: requests for name, requests in lowered.items() if requests}


def _words(workload: Workload, requests: Requests) -> str:
    """``lower requests to 250m CPU (from 2)``, for all containers together."""
    parts = []
    for name, own in requests.items():
        old = sum(one.requests.get(name, 0) for one in workload.template.containers)
        new = sum(own.get(one.name, one.requests.get(name, 0)) for one in workload.template.containers)
        human, noun = (human_cpu, " CPU") if name == "cpu" else (human_bytes, "")
        parts.append(f"{human(new)}{noun} (from {human(old)})")
    return f"lower requests to {' and '.join(parts)}"


def _assignments(workload: Workload, requests: Requests) -> list[str]:
    """As ``--set`` takes them."""
    name = f"{workload.namespace}/{workload.kind.lower()}/{workload.name}"
    return [
        f"{name}:spec.template.spec.containers[{container}].resources.requests.{resource}="
        + _quantity(resource, amount)
        for resource, own in requests.items()
        for container, amount in own.items()
    ]


def _quantity(resource: str, amount: int) -> str:
    return f"{amount}m" if resource == "cpu" else f"{amount // MEBIBYTE}Mi"


def _patch(workload: Workload, requests: Requests, notes: tuple[str, ...]) -> Patch:
    by_container: dict[str, dict[str, str]] = {}
    for resource, amounts in requests.items():
        for name, amount in amounts.items():
            by_container.setdefault(name, {})[resource] = _quantity(resource, amount)
    containers = [{"name": name, "resources": {"requests": values}} for name, values in by_container.items()]
    return Patch(*workload.full_key, template_spec(workload, {"containers": containers}), "requests", notes=notes)


def _caveats(cluster: Cluster, workload: Workload, row: Mapping[str, Any]) -> Iterator[str]:
    containers = workload.template.containers
    if row["p95_cpu_milli"] is None:
        yield "usage is a single sample; check that its peaks are no higher"
    if row["memory_advice"] == STAYS:
        yield _peak_words(row)
    if containers[1:]:
        yield "its containers keep their proportions, whatever each uses"
    if any(one.target == workload.full_key for one in cluster.autoscalers):
        yield "adjust its HPA target, which is relative to these requests"
    if all(one.requests.get(name) == one.limits.get(name, -1) for one in containers for name in STEPS):
        yield "its pods are no longer Guaranteed"


def _trial(
    before: Resilience,
    first: Revision,
    workload: Workload,
    *,
    requests: Requests,
    typical: OnePod,
    room: tuple[int, int],
    caveats: list[str],
) -> Trial:
    """What comes of giving *workload* the *requests*, where so many *typical* pods have *room*."""
    words, assignments = _words(workload, requests), _assignments(workload, requests)
    no_advice = partial(NoAdvice, HEADROOM, object=workload.key, change=words)
    try:
        changed = first.edited(edits({"set": assignments}))
        rollout = changed.rolled_out
    except ScenarioError as error:
        return no_advice(NONE_APPLIES, f"cannot be simulated: {error}")
    if refused := next(iter(changed.refused.values()), None):
        return no_advice(HARMS, f"the API server rejects it: {refused.why}")
    if rollout.unready:
        return no_advice(HARMS, "its rollout does not finish")
    now, less = _room(changed, typical)
    if (less, now) <= room[::-1]:
        why = "its rollout is paused or waits for pods to be deleted" if rollout.held else "no more pods fit"
        return no_advice(NO_GAIN, why)
    if harm := before.harm(before.after_change(changed.start)):
        return no_advice(HARMS, harm)
    if away := [gap.name for gap in rollout.interrupted]:
        caveats = [f"the rollout briefly takes down {listed(away, 2)}", *caveats]
    return gain(
        HEADROOM,
        (less - room[1], now - room[0]),
        [_patch(workload, requests, (f"Fix: {words}", *(f"Note: {text}" for text in caveats)))],
        object=workload.key,
        workload=workload.key,
        change=words,
        room=room[0],
        room_with_change=now,
        room_n1=room[1],
        room_n1_with_change=less,
        caveat=Joined(tuple(caveats), "; "),
        command="whatif",
        options=shlex.join(word for text in assignments for word in ("--set", text)),
    )

"""A HorizontalPodAutoscaler that syncs every 15 s and keeps all it ever saw, over pods that are ready in no time."""

import math
from collections.abc import Callable
from typing import Any

PERIOD_S = 15.0
UP = {"stabilizationWindowSeconds": 0, "selectPolicy": "Max"} | {
    "policies": [
        {"type": "Pods", "value": 4, "periodSeconds": 15},
        {"type": "Percent", "value": 100, "periodSeconds": 15},
    ]
}
DOWN = {"stabilizationWindowSeconds": 300, "selectPolicy": "Max"} | {
    "policies": [{"type": "Percent", "value": 100, "periodSeconds": 15}]
}


def scalings(
    spec: dict[str, Any], replicas: int, ratio: Callable[[float, int], float], *, first_s: float, until_s: float
) -> list[tuple[float, int]]:
    """Times and new replicas of the autoscaler *spec*; *ratio* is metric over target at a time with so many pods."""
    recommendations, changes, result = [(0.0, replicas)], list[tuple[float, int]](), []
    for sync in range(math.ceil((until_s - first_s) / PERIOD_S)):
        now = sync * PERIOD_S
        usage = ratio(first_s + now, replicas)
        recommendations.append((now, replicas if 0.9 <= usage <= 1.1 else math.ceil(usage * replicas)))
        if "behavior" in spec:
            desired = _with_behavior(spec["behavior"], replicas, recommendations, changes, now)
        else:
            desired = min(max(_recent(recommendations, now - 300)), max(2 * replicas, 4))
        desired = min(max(desired, spec["minReplicas"]), spec["maxReplicas"])
        if desired != replicas:
            changes.append((now, desired - replicas))
            result.append((first_s + now, replicas := desired))
    return result


def _recent(entries: list[tuple[float, int]], cutoff_s: float) -> list[int]:
    return [value for time_s, value in entries if time_s > cutoff_s]


def _with_behavior(behavior: dict[str, Any], replicas: int, recommendations: list, changes: list, now: float) -> int:
    up, down = UP | behavior.get("scaleUp", {}), DOWN | behavior.get("scaleDown", {})
    newest = recommendations[-1][1]
    lowest = min([newest, *_recent(recommendations, now - up["stabilizationWindowSeconds"])])
    highest = max([newest, *_recent(recommendations, now - down["stabilizationWindowSeconds"])])
    if replicas < lowest and up["selectPolicy"] != "Disabled":
        limits = []
        for policy in up["policies"]:
            before, value = replicas - sum(_recent(changes, now - policy["periodSeconds"])), policy["value"]
            limits.append(before + value if policy["type"] == "Pods" else math.ceil(before * (1 + value / 100)))
        return min(lowest, max(replicas, max(limits) if up["selectPolicy"] == "Max" else min(limits)))
    if replicas > highest and down["selectPolicy"] != "Disabled":
        limits = []
        for policy in down["policies"]:
            before, value = replicas - sum(_recent(changes, now - policy["periodSeconds"])), policy["value"]
            limits.append(before - value if policy["type"] == "Pods" else int(before * (1 - value / 100)))
        return max(highest, min(replicas, min(limits) if down["selectPolicy"] == "Max" else max(limits)))
    return replicas

"""Find receivers that an alert seems intended for but is not routed to."""

from collections.abc import Iterator, Mapping

from gxsim.model.prometheus.alertmanager import AlertmanagerRoute, Routing
from gxsim.model.prometheus.labels import Matcher

MIN_ABBREVIATION_LENGTH = 3  # Letters of a severity, as in "err" for "error".


def find_missed_receivers(routing: Routing, labels: Mapping[str, str]) -> dict[str, str]:
    """Map each receiver that an alert with *labels* narrowly misses to a clause that explains why.

    Receivers without integrations are omitted.
    """
    paths = routing.route.paths(labels)
    notified = {path[-1].receiver for path in paths}
    is_unrouted = paths == [(routing.route,)] and not routing.receivers[routing.route.receiver]
    missed = (
        pair
        for path in paths
        for pair in (*_shadowed_parents(path), *_near_misses(path, labels, is_unrouted=is_unrouted))
    )
    return {name: reason for name, reason in missed if name not in notified and routing.receivers[name]}


def _shadowed_parents(path: tuple[AlertmanagerRoute, ...]) -> Iterator[tuple[str, str]]:
    """Yield the receiver and a reason for each matching route on *path* that loses the alert to a child.

    The root matches every alert and does not count.
    """
    for parent in path[1:-1]:
        yield parent.receiver, f"the child route to {path[-1].receiver} takes it from its parent"


def _near_misses(
    path: tuple[AlertmanagerRoute, ...], labels: Mapping[str, str], *, is_unrouted: bool
) -> Iterator[tuple[str, str]]:
    """Yield the receiver and a reason for each child route that a single, probably mistaken, matcher excludes.

    *is_unrouted* means that only the root route matches and its receiver has no integration.
    """
    for child in (child for route in path for child in route.routes):
        failed = [candidate for candidate in child.matchers if not candidate.matches(labels.get(candidate.name, ""))]
        if len(failed) != 1 or failed[0].operator != "=":
            continue
        matcher, value = failed[0], labels.get(failed[0].name, "")
        actual = f"the alert has {matcher._replace(value=value)}" if value else f"the alert has no label {matcher.name}"
        if _is_spelling_variant(matcher, value):
            yield child.receiver, f"its route requires {matcher}, and {actual}"
        elif _is_added_by_operator(child, matcher) and (is_unrouted or child.matchers[1:] or not value):
            yield child.receiver, f"the operator adds {matcher} to the route of its AlertmanagerConfig, and {actual}"


def _is_spelling_variant(matcher: Matcher, value: str) -> bool:
    """Return True if *value* differs from that of *matcher* only in case, or one severity abbreviates the other."""
    shorter, longer = sorted((matcher.value.casefold(), value.casefold()), key=len)
    is_abbreviation = matcher.name == "severity" and len(shorter) >= MIN_ABBREVIATION_LENGTH
    return longer.startswith(shorter) if is_abbreviation else shorter == longer


def _is_added_by_operator(route: AlertmanagerRoute, matcher: Matcher) -> bool:
    """Return True if *matcher* is the namespace matcher that the operator adds to an AlertmanagerConfig route.

    The operator names such receivers ``namespace/name/receiver``.
    """
    return matcher.name == "namespace" and route.receiver.startswith(f"{matcher.value}/")

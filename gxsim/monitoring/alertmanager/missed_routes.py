"""Receivers that an alert seems meant for, and that its routes pass by."""

from collections.abc import Iterator, Mapping

from gxsim.model.prometheus.alertmanager import Route, Routing
from gxsim.model.prometheus.labels import Matcher

SHORTEST_ABBREVIATION = 3  # letters of a severity, as in "err" for "error"


def missed_receivers(routing: Routing, labels: Mapping[str, str]) -> dict[str, str]:
    """Each such receiver of an alert with *labels*, with a clause that says why; none without integrations."""
    paths = routing.route.paths(labels)
    notified = {path[-1].receiver for path in paths}
    is_lost = paths == [(routing.route,)] and not routing.receivers[routing.route.receiver]
    missed = (pair for path in paths for pair in (*_parents(path), *_near_misses(path, labels, is_lost=is_lost)))
    return {name: why for name, why in missed if name not in notified and routing.receivers[name]}


def _parents(path: tuple[Route, ...]) -> Iterator[tuple[str, str]]:
    """The routes that match and lose the alert to a child; the root, which matches every alert, does not count."""
    for parent in path[1:-1]:
        yield parent.receiver, f"the child route to {path[-1].receiver} takes it from its parent"


def _near_misses(path: tuple[Route, ...], labels: Mapping[str, str], *, is_lost: bool) -> Iterator[tuple[str, str]]:
    """The children of the routes on *path* that one matcher keeps the alert from, and by mistake as it seems.

    An alert *is_lost* where no route but the root matches, whose receiver has no integration.
    """
    for child in (child for route in path for child in route.routes):
        failed = [one for one in child.matchers if not one.matches(labels.get(one.name, ""))]
        if len(failed) != 1 or failed[0].operator != "=":
            continue
        matcher, value = failed[0], labels.get(failed[0].name, "")
        has = f"the alert has {matcher._replace(value=value)}" if value else f"the alert has no label {matcher.name}"
        if _is_spelt_otherwise(matcher, value):
            yield child.receiver, f"its route requires {matcher}, and {has}"
        elif _is_added_by_operator(child, matcher) and (is_lost or child.matchers[1:] or not value):
            yield child.receiver, f"the operator adds {matcher} to the route of its AlertmanagerConfig, and {has}"


def _is_spelt_otherwise(matcher: Matcher, value: str) -> bool:
    """Whether *value* is that of *matcher* in another case, or one of two severities begins the other."""
    shorter, longer = sorted((matcher.value.casefold(), value.casefold()), key=len)
    is_abbreviation = matcher.name == "severity" and len(shorter) >= SHORTEST_ABBREVIATION
    return longer.startswith(shorter) if is_abbreviation else shorter == longer


def _is_added_by_operator(route: Route, matcher: Matcher) -> bool:
    """The operator names the receivers of an AlertmanagerConfig ``namespace/name/receiver``."""
    return matcher.name == "namespace" and route.receiver.startswith(f"{matcher.value}/")

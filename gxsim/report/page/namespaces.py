"""Decide under which namespaces the filter of a page shows an entry. One without any concerns every team."""

from collections.abc import Iterable

from gxsim.analysis.failures.targets.applications import Application, ApplicationKind
from gxsim.analysis.failures.targets.judge import Judgement
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.graph import CHANNEL, PATH
from gxsim.simulation.results.scope import map_part_namespaces


def list_namespaces(model: Model, subjects: Iterable[Application], dependants: Iterable[Judgement] = ()) -> list[str]:
    """List the namespaces of *subjects*, and of the *dependants* that go down with them.

    A channel belongs to the namespaces of its parts, and users to those that their requests visit. Users who are only
    dependants add none, because their failed requests break nothing there.
    """
    owned = [_find_namespaces(model, subject) for subject in subjects]
    if not all(owned):  # such as cluster DNS
        return []
    broken = {item.application for item in dependants if item.application.kind is not ApplicationKind.USERS}
    return sorted(set[str]().union(*owned, *(_find_namespaces(model, application) for application in broken)))


def _find_namespaces(model: Model, application: Application) -> set[str]:
    if application.kind is ApplicationKind.APP:
        return {application.namespace} - {""}
    parts = map_part_namespaces(model)
    if application.kind is ApplicationKind.CHANNEL:
        return parts.get((CHANNEL, application.name), set())
    return {namespace for path in model.paths for namespace in parts[PATH, path.name]}

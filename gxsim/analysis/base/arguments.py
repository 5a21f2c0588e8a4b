"""Parse and validate the arguments of public functions.

Errors name the Python argument. Only ``cli`` knows the corresponding option.
"""

import math
import re
from collections.abc import Sequence
from numbers import Real

from gxsim.errors import Argument, ScenarioError
from gxsim.kube.decode.selectors import parse_label_query
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.size_limits import check_horizon
from gxsim.loader.node_pools.node_sets import find_nodes, names_several_nodes
from gxsim.model.k8s.node import Node
from gxsim.util.units import AmbiguousValueError, duration_s

DAYS_PER_YEAR = 365.25
MAX_DAYS = 36_525
_CALENDAR = re.compile(r"\s*(\d+\.?\d*|\.\d+)\s*(?:(?P<years>y|years?)|mo|months?)\s*", re.ASCII | re.IGNORECASE)


def parse_seconds(argument: str, value: float | str) -> float:
    """Convert a duration, given in seconds or as text such as ``6h``, to seconds.

    Raise ScenarioError for *argument* if it is malformed or longer than gxsim can simulate.
    """
    if isinstance(value, Real) and not isinstance(value, bool):
        parsed_s = float(value)
    else:
        try:
            parsed_s = duration_s(value)
        except ValueError as error:
            raise ScenarioError(Argument(argument), str(error)) from None
    if math.isfinite(parsed_s):
        check_horizon(parsed_s, Argument(argument))
    return parsed_s


def parse_days(argument: str, value: float | str) -> int:
    """Convert a duration, given in days or as text such as ``90d``, ``18 months`` or ``3y``, to whole days.

    Raise ScenarioError for *argument* if it is malformed or not between 1 day and 100 years.
    """
    count = value
    if isinstance(value, str):
        try:
            if match := _CALENDAR.fullmatch(value):
                count = DAYS_PER_YEAR * float(match[1]) / (1 if match["years"] else 12)
            else:
                count = duration_s(value) / 86_400
        except ValueError as error:
            hint = f"expected a duration such as 90d, 52w or 3y, got {value!r}"
            problem = str(error) if isinstance(error, AmbiguousValueError) else hint
            raise ScenarioError(Argument(argument), problem) from None
    if not 1 <= float(count) <= MAX_DAYS:
        raise ScenarioError(Argument(argument), f"expected a duration from 1 day to 100 years, got {value!r}")
    return round(float(count))


def check_namespace(case: Case, namespace: str) -> None:
    """Raise ScenarioError if *namespace* is neither empty nor in the input."""
    if namespace and namespace not in case.cluster.namespaces:
        hint = suggest_name(namespace, sorted(case.cluster.namespaces))
        raise ScenarioError(Argument("namespace"), f"there is no {namespace!r} in the input; {hint}")


def name_nodes(case: Case, texts: Sequence[str], selector: str = "", added: Sequence[Node] = ()) -> list[str]:
    """Return the distinct nodes of *case* that *texts* name or *selector* matches. Raises ScenarioError.

    The nodes that a fix has *added* can be named too, but do not count as part of a pool, a zone or a pattern.
    """
    names = list[str]()
    for text in texts:
        among = added if added and not names_several_nodes(text) else None
        with case.located():
            names += find_nodes(case.cluster, text, domains=case.model.failure_domains, among=among).node_names
    if selector:
        names += select_nodes(case.cluster.nodes, selector)
    return list(dict.fromkeys(names))


def select_nodes(nodes: Sequence[Node], selector: str) -> list[str]:
    """Return the names of the *nodes* that match a label *selector* as kubectl takes it. Raises ScenarioError."""
    argument = Argument("selector")
    try:
        parsed = parse_label_query(selector)
    except ValueError as error:
        raise ScenarioError(argument, str(error)) from None
    if names := [node.name for node in nodes if parsed.matches(node.labels)]:
        return names
    for requirement in parsed.requirements:
        if not any(requirement.key in node.labels or requirement.matches(node.labels) for node in nodes):
            raise unknown_label_error(argument, requirement.key, nodes)
    raise ScenarioError(argument, f"no node matches {selector!r}")


def unknown_label_error(argument: Argument, label: str, nodes: Sequence[Node]) -> ScenarioError:
    """Build the error for an *argument* that names a label which no node has."""
    known = sorted({name for node in nodes for name in node.labels})
    hint = suggest_name(label, known) if known else "the nodes in the input have no labels"
    return ScenarioError(argument, f"no node has the label {label!r}; {hint}")

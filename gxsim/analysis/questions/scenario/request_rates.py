"""Parse the ``rate`` argument of ``gxsim paths``, and apply it to paths and populations."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.model.spec.rates import scale_population
from gxsim.model.spec.users import Population

Rate = float | str | Sequence[float | str] | Mapping[str, float] | None
RATE = Argument("rate")


class RequestRates(NamedTuple):
    """Requests per second: the *total* (None if not given), and the rates of individual Services or paths by name."""

    total: float | None
    named: Mapping[str, float]


def parse_rates(rate: Rate) -> RequestRates:
    """Parse a number, ``namespace/service=NUMBER``, a list of these, or a mapping. Raise ScenarioError if invalid."""
    if rate is None:
        texts = []
    elif isinstance(rate, Mapping):
        texts = [f"{name}={value}" for name, value in rate.items()]
    elif isinstance(rate, str | int | float):
        texts = [str(rate)]
    else:
        texts = [str(value) for value in rate]
    values = dict[str, float]()
    for text in texts:
        name, equals, number = text.rpartition("=")
        try:
            value = float(number.removesuffix("/s"))
        except ValueError:
            value = math.nan
        if not 0 <= value < math.inf or (not name and (equals or value == 0)):
            raise ScenarioError(
                RATE, f"expected a positive rate in requests per second, such as 200 or shop/web=100, got {text!r}"
            )
        if values.setdefault(name, value) != value:
            raise ScenarioError(RATE, f"{name or 'the total rate'} is given twice; keep one")
    return RequestRates(values.pop("", None), values)


def path_rates(defaults: Sequence[float], named: Mapping[int, float], total: float | None) -> list[float]:
    """Return the requests per second of each path.

    *named* maps path indices to explicit rates. The other paths get their *defaults*, scaled so that all rates add up
    to *total* if it is given. Raise ScenarioError if that is impossible or all rates are 0.
    """
    factor, others = 1.0, sum(rate for path, rate in enumerate(defaults) if path not in named)
    if total is not None:
        rest = 0.0 if math.isclose(total, sum(named.values())) else total - sum(named.values())
        if rest < 0 or (rest > 0 and not others and any(named.values())):
            problem = f"the rates of the Services add up to {sum(named.values()):g}/s, but the total is {total:g}/s"
            raise ScenarioError(RATE, f"{problem}; remove the total")
        factor = rest / others if others else 0.0
    rates = [named.get(path, rate * factor) for path, rate in enumerate(defaults)]
    if not any(rates):
        raise ScenarioError(RATE, "all rates are 0; give a rate above 0")
    return rates


def scale_populations(populations: Sequence[Population], total: float) -> tuple[Population, ...]:
    """Scale *populations* to *total* requests per second, by adding users rather than making each busier."""
    configured = sum(population.rate for population in populations)
    if math.isclose(configured, total):
        return tuple(populations)
    if not configured:
        raise ScenarioError(RATE, "the populations in the Model have no rate to scale; set their rates")
    for population in populations:
        if population.trace is not None and not population.trace.rates:
            problem = f"{population.name} sends recorded requests; change the speed of its trace instead"
            raise ScenarioError(RATE, problem)
    return tuple(
        replace(scale_population(population, total / configured), users=population.users) for population in populations
    )

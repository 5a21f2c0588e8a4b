"""The rates that a user asks ``gxsim paths`` for, as populations and as shares of paths."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.model.spec.users import MOST_CLIENTS, Population

Rate = float | str | Sequence[float | str] | Mapping[str, float] | None
RATE = Argument("rate")


class Rates(NamedTuple):
    """Requests per second in all, None where that is not given, and of Services or paths by their names."""

    total: float | None
    named: Mapping[str, float]


def rates_of(rate: Rate) -> Rates:
    """*rate* is a number, ``namespace/service=NUMBER``, several of these, or a mapping; raises ScenarioError."""
    if isinstance(rate, Mapping):
        rate = [f"{name}={value}" for name, value in rate.items()]
    values = dict[str, float]()
    for text in map(str, () if rate is None else [rate] if isinstance(rate, str | int | float) else rate):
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
    return Rates(values.pop("", None), values)


def path_rates(usual: Sequence[float], named: Mapping[int, float], total: float | None) -> list[float]:
    """The rate of each path: as it is *named*, else the *usual* one, scaled so that all come to *total*."""
    factor, others = 1.0, sum(rate for path, rate in enumerate(usual) if path not in named)
    if total is not None:
        rest = 0.0 if math.isclose(total, sum(named.values())) else total - sum(named.values())
        if rest < 0 or (rest > 0 and not others and any(named.values())):
            problem = f"the rates of the Services add up to {sum(named.values()):g}/s, but the total is {total:g}/s"
            raise ScenarioError(RATE, f"{problem}; remove the total")
        factor = rest / others if others else 0.0
    rates = [named.get(path, rate * factor) for path, rate in enumerate(usual)]
    if not any(rates):
        raise ScenarioError(RATE, "all rates are 0; give a rate above 0")
    return rates


def scaled(populations: Sequence[Population], total: float) -> tuple[Population, ...]:
    """*populations* with *total* requests a second: more users rather than busier ones. Raises ScenarioError."""
    stated = sum(population.rate for population in populations)
    if math.isclose(stated, total):
        return tuple(populations)
    if not stated:
        raise ScenarioError(RATE, "the populations in the Model have no rate to scale; set their rates")
    return tuple(_times(population, total / stated) for population in populations)


def _times(population: Population, factor: float) -> Population:
    trace = population.trace
    if trace is not None and not trace.rates:
        raise ScenarioError(RATE, f"{population.name} sends recorded requests; change the speed of its trace instead")
    trace = trace and replace(trace, rates=tuple(rate * factor for rate in trace.rates))
    clients = min(max(1, round(population.clients * factor)), MOST_CLIENTS)
    return replace(population, rate=population.rate * factor, clients=clients, trace=trace)

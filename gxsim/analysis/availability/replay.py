"""A cut set as a Scenario."""

from collections.abc import Iterable, Mapping
from dataclasses import fields
from typing import Any

import numpy as np

from gxsim.analysis.availability.components import Failure, failures_of
from gxsim.analysis.availability.rates import rates_of
from gxsim.analysis.availability.steady_state import Rest, at_rest
from gxsim.analysis.availability.timers import Timers
from gxsim.analysis.core.runner import Start
from gxsim.analysis.outage.loss import horizon_s
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.scenario.kinds import API_VERSION
from gxsim.model.base.fields import file_name
from gxsim.model.spec.fault import Fault
from gxsim.util.units import listed

AND = " + "  # between the parts of a cut set


def named_scenario(case: Case, parts: str) -> dict[str, Any]:
    """The Scenario of *parts* of *case*, written as in the table ``cut_sets``; raises ScenarioError."""
    rest = at_rest(Start(case))
    pods = np.flatnonzero(rest.then.state.pod_active).tolist()
    failures = {one.title: one for one in failures_of(rest, rates_of(case), pods, timers=Timers(rest.then))}
    titles = dict.fromkeys(title.strip() for title in parts.split(AND))
    for title in (title for title in titles if title not in failures):
        raise ScenarioError("--scenario-of", f"unknown component {title!r}; {unknown_name(title, list(failures))}")
    return scenario_of(rest, (failures[title] for title in titles))


def scenario_of(rest: Rest, failures: Iterable[Failure]) -> dict[str, Any]:
    """A Scenario in which *failures* begin at once, which ``gxsim run`` reads beside the files of the cluster."""
    failures = list(failures)
    faults, scenario = [failure.fault for failure in failures], rest.start.case.scenario
    longest_s = max((failure.duration_s + failure.starts_s for failure in failures), default=0.0)
    spec = {
        "question": f"What is the impact of losing {listed([fault.name for fault in faults])}?",
        "seed": rest.start.seed,
        "ties": scenario.ties,
        "horizon": f"{horizon_s(rest.at_s, longest_s):.0f}s",
        "faults": [_written_fault(fault) for fault in faults],
    }
    return {"apiVersion": API_VERSION, "kind": "Scenario", "metadata": {"name": "cut-set"}, "spec": spec}


def _written_fault(fault: Fault) -> dict[str, Any]:
    selector = {
        file_name(field.name): _plain(value)
        for field in fields(fault.selector)
        if (value := getattr(fault.selector, field.name))
    }
    written = {"name": fault.name, "kind": fault.kind, "action": fault.action, "selector": selector}
    written |= {
        "parameters": dict(fault.parameters),
        "at": f"{fault.at_s:.0f}s",
        "duration": f"{fault.duration_s:.0f}s",
    }
    return {name: value for name, value in written.items() if value}


def _plain(value: str | tuple[str, ...] | Mapping[str, Any]) -> object:
    if isinstance(value, Mapping):
        return {key: _plain(one) for key, one in value.items()}
    return value if isinstance(value, str) else list(value)

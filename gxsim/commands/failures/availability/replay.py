"""Write a cut set as a Scenario that ``gxsim run`` can simulate."""

from collections.abc import Iterable, Mapping
from dataclasses import fields
from typing import Any

import numpy as np

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.simulated_failure import failure_horizon_s
from gxsim.commands.failures.availability.components import PartFailure, list_part_failures
from gxsim.commands.failures.availability.rates import DISK, NODE, resolve_rates
from gxsim.commands.failures.availability.steady_state import FailureFreeState, find_steady_state
from gxsim.commands.failures.availability.timers import ClusterTimers
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.node_pools.node_sets import find_one_node
from gxsim.loader.scenario.kinds import API_VERSION
from gxsim.model.base.fields import yaml_name
from gxsim.model.spec.fault import Fault
from gxsim.util.units import listed

PART_SEPARATOR = " + "  # joins the parts of a cut set


def scenario_for_cut_set(case: Case, parts: str) -> dict[str, Any]:
    """Build the Scenario in which *parts* fail, given as in the ``cut_sets`` table.

    Raises ScenarioError if *case* has no such part.
    """
    steady = find_steady_state(SimulationStart(case))
    pods = np.flatnonzero(steady.settled.state.pod_active).tolist()
    failures = {
        failure.title: failure
        for failure in list_part_failures(steady, resolve_rates(case), pods, timers=ClusterTimers(steady.settled))
    }
    titles = dict.fromkeys(_expand_title(title.strip(), steady.settled.state) for title in parts.split(PART_SEPARATOR))
    for title in titles:
        if title not in failures:
            raise ScenarioError("--scenario-of", f"unknown component {title!r}; {suggest_name(title, list(failures))}")
    return build_scenario(steady, (failures[title] for title in titles))


def _expand_title(title: str, state: ClusterState) -> str:
    """Return *title* with the full name of its node, if it is that of a node or a disk."""
    words, _, name = title.rpartition(" ")
    if words.partition(" ")[0] not in (NODE, DISK):
        return title
    return f"{words} {find_one_node(state.cluster, name, '--scenario-of', among=state.nodes).name}"


def build_scenario(steady: FailureFreeState, failures: Iterable[PartFailure]) -> dict[str, Any]:
    """Build a Scenario document in which all *failures* begin at once. It is read together with the cluster's files."""
    failures = list(failures)
    faults, scenario = [failure.fault for failure in failures], steady.start.case.scenario
    longest_s = max((failure.duration_s + failure.starts_s for failure in failures), default=0.0)
    spec = {
        "question": f"What is the impact of losing {listed([fault.name for fault in faults])}?",
        "seed": steady.start.seed,
        "ties": scenario.ties,
        "horizon": f"{failure_horizon_s(steady.at_s, longest_s):.0f}s",
        "faults": [_fault_document(fault) for fault in faults],
    }
    return {"apiVersion": API_VERSION, "kind": "Scenario", "metadata": {"name": "cut-set"}, "spec": spec}


def _fault_document(fault: Fault) -> dict[str, Any]:
    """Serialize *fault* as an entry of a Scenario's ``faults``, without its empty fields."""
    selector = {
        yaml_name(field.name): _to_plain(value)
        for field in fields(fault.selector)
        if (value := getattr(fault.selector, field.name))
    }
    document = {"name": fault.name, "kind": fault.kind, "action": fault.action, "selector": selector}
    document |= {
        "parameters": dict(fault.parameters),
        "at": f"{fault.at_s:.0f}s",
        "duration": f"{fault.duration_s:.0f}s",
    }
    return {name: value for name, value in document.items() if value}


def _to_plain(value: str | tuple[str, ...] | Mapping[str, Any]) -> object:
    """Convert a selector value to plain dicts, lists and strings for YAML."""
    if isinstance(value, Mapping):
        return {key: _to_plain(nested) for key, nested in value.items()}
    return value if isinstance(value, str) else list(value)

"""Load manifests as a bare Cluster, and share expensive results between the tests of a process."""

import pickle
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache
from pathlib import Path
from unittest.mock import patch

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.expectations import ExpectationResult, evaluate_expectations
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import LazyRun, simulate
from gxsim.fabric.capacity import without_faults
from gxsim.fabric.channel import Channel
from gxsim.loader.apply.manifests import build_cluster
from gxsim.loader.case import Case
from gxsim.loader.files.reader import read_documents
from gxsim.model.base.notes import Note
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import Cluster
from gxsim.simulation.results.scope import resolve_scope


def load_cluster(
    paths: Sequence[str | Path], variables: Mapping[str, str] | None = None, *, strict: bool = False
) -> Cluster:
    notes: list[Note] = []
    cluster = build_cluster(read_documents(paths, {}, variables, notes), strict=strict)
    return replace(cluster, notes=(*notes, *cluster.notes))


@cache
def scenario_case(name: str) -> Case:
    return load(name)


@cache
def scenario_result(name: str) -> Result:
    return simulate(scenario_case(name))


@contextmanager
def two_scheduling_orders() -> Iterator[None]:
    """Repeat a run once instead of up to 31 times, for a test that reads the tables of the first run."""
    with patch("gxsim.analysis.base.runs.order_search.MAX_RUNS", 2):
        yield


def judge_expectations(case: Case) -> tuple[ExpectationResult, ...]:
    """Simulate *case*, computing only the tables that its expectations read."""
    return evaluate_expectations(case.scenario.expect, LazyRun(case), resolve_scope(case, ""))


def cache_by_channel(function: Callable[..., Table]) -> Callable[..., Table]:
    """Cache a *function* that ignores the faults of the channel in its first argument."""
    tables: dict[bytes, Table] = {}

    def cached(channel: Channel, *args: float) -> Table:
        key = pickle.dumps((without_faults(channel), args))
        if key not in tables:
            tables[key] = function(channel, *args)
        return tables[key]

    return cached

"""Answers are marked if they rest on assumed usage, rates or growth, and not if those are measured."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.assumed_load import AssumedUnit, Assumption, find_assumed_load
from gxsim.commands.report.render import render
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.metrics import Usage
from gxsim.model.spec.model import Model
from gxsim.model.spec.users import Population
from gxsim.report.common.outline import build_outline
from gxsim.simulation.results.overloads import Basis, Resource, Shortage
from tests.support.builders import document, live, pdb
from tests.support.cases.load import load_cluster, web

MODEL = Model(
    usage=(
        Usage(namespace="shop", workload="db", cpu_milli=100, memory_bytes=1, source="measured in May"),
        Usage(namespace="shop", workload="*", cpu_milli=700, memory_bytes=2**21, source="a guess"),
    ),
    populations=(Population(name="staff", rate=5, source="measured"), Population(name="users", rate=30, source="plan")),
)
SOURCES = pytest.mark.parametrize(("source", "is_marked"), [("a guess", True), ("measured in May", False)])
NODES = ("a1", "a2")
CPU = Assumption(AssumedUnit.CPU_MILLI, 700, "usage[1].cpu=700m", "a guess", "shop/*")
RATE = Assumption(AssumedUnit.REQUESTS_PER_S, 30, "populations[users].rate=30", "plan")


@pytest.mark.parametrize(
    ("name", "resource", "basis", "expected"),
    [
        ("web", Resource.CPU_LIMIT, Basis.ASSUMED_USAGE, CPU),
        (
            "web",
            Resource.NODE_MEMORY,
            None,
            Assumption(AssumedUnit.MEMORY_BYTES, 2**21, "usage[1].memory=2Mi", "a guess", "shop/*"),
        ),
        ("web", Resource.CPU_LIMIT, Basis.ASSUMED_RATE, RATE),
        ("db", Resource.CPU_LIMIT, Basis.MEASURED_USAGE, None),
    ],
)
def test_a_shortage_names_the_entry_that_its_demand_is_from(name, resource, basis, expected):
    shortage = Shortage(ObjectRef("Deployment", "shop", name), resource, basis=basis)
    assert find_assumed_load(MODEL).find_for_shortage(shortage) == expected


def shop(folder, source, cpu="100m"):
    model = document(
        "Model",
        usage=[{"namespace": "shop", "workload": "web", "cpu": cpu, "memory": "10Mi", "source": source}],
        populations=[{"name": "users", "rate": 2, "source": source}],
        paths=[{"name": "buy", "steps": ["shop/web"], "share": 1}],
        stations=[{"step": "shop/web", "serviceTime": "1s", "servers": 8}],
    )
    return load_cluster(folder, *web(100, on=NODES), live(pdb("shop/web", maxUnavailable=1)), model, nodes=NODES)


def assert_marked(result, is_marked):
    answer = render(result)
    assert ("assumed" in answer.headline) == is_marked, answer.headline
    assert any("model:" in sentence for sentence in build_outline(answer).foot.assumed) == is_marked
    assert any("a guess" in caveat for caveat in build_outline(answer, max_foot_lines=None).foot.assumed) == is_marked
    assert not any("a guess" in caveat for caveat in build_outline(answer).foot.assumed)


@pytest.mark.slow_variations
@SOURCES
@pytest.mark.parametrize(("command", "cpu"), [("headroom", "100m"), ("paths", "100m"), ("check", "700m")])
def test_only_assumed_load_is_marked(tmp_path, command, cpu, source, is_marked):
    assert_marked(getattr(gxsim, command)(shop(tmp_path, source, cpu)), is_marked)


@pytest.mark.slow
def test_a_rate_that_is_asked_about_is_no_assumption(tmp_path):
    assert_marked(gxsim.paths(shop(tmp_path, "a guess"), rate=1), is_marked=False)


@pytest.mark.slow
@SOURCES
def test_only_assumed_growth_is_marked(source, is_marked):
    case = gxsim.load("gx")
    growth = tuple(replace(entry, source=source) for entry in case.model.growth)
    result = gxsim.forecast(replace(case, model=replace(case.model, growth=growth)), paths=100)
    assert_marked(result, is_marked)
    assert "requests then fail" in render(result).headline

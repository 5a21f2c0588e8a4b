"""``bench`` fails if a node failure newly takes a workload of the baseline down, or keeps it down for longer."""

import json
from math import inf
from pathlib import Path

import pytest

import gxsim
from gxsim.commands.report.render import render
from gxsim.commands.studies.bench.bench import run_suite
from gxsim.commands.studies.bench.bench_baseline import read_baseline, write_baseline
from gxsim.commands.studies.bench.bench_measurement import list_worse_outages
from tests.support import builders as k8s

NODES = [k8s.node(name, cpu=cpu) for name, cpu in zip("abc", "248", strict=True)]


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_case(replicas, *others, expect=(), **pod_spec):
    web = k8s.deployment("shop/web", replicas, pod_spec={"affinity": k8s.anti_affinity("web"), **pod_spec})
    k8s.write_yaml("apps.yaml", [*NODES, web, k8s.service("shop/frontend", selector={"app": "web"}), *others])
    cases = [{"name": "all", "files": ["apps.yaml"]}]
    return k8s.write_yaml(
        "suite.yaml", [k8s.document("Suite", "gate", failOn="outcomes", cases=cases, expect=[*expect])]
    )


def bench(*before, **options):
    return gxsim.bench(write_case(*before, **options), baseline="baseline.json", speed=False)


def save(*before, **options):
    write_baseline("baseline.json", *run_suite(write_case(*before, **options), speed=False))


@pytest.mark.slow
def test_three_replicas_that_become_one_fail_the_gate_by_name():
    save(3)
    assert bench(2).passed
    result = bench(1)
    assert [(failure.figure, failure.before) for failure in result.failures] == [("outage shop/web", 0)]
    assert "a node failure now takes down shop/web for ~6m" in render(result).headline


@pytest.mark.slow
def test_an_outage_within_its_target_and_a_new_workload_pass():
    save(3)
    assert bench(1, expect=["unavailable(shop/*) < 10m"]).passed
    assert bench(3, k8s.deployment("shop/new", cpu="1m")).passed


def test_an_outage_until_repair_is_stored():
    save(1, nodeSelector={k8s.HOSTNAME: "b"})
    assert read_baseline("baseline.json")["all"].outages == {"shop/web": inf}


@pytest.mark.slow
def test_an_older_baseline_says_what_it_cannot_compare():
    save(3)
    assert bench(3).uncompared == []
    stored = json.loads(Path("baseline.json").read_text())
    del stored["cases"]["all"]["outages"]
    Path("baseline.json").write_text(json.dumps(stored))
    result = bench(1)
    assert (result.passed, result.uncompared) == (True, ["all"])
    assert "no outages" in render(result).foot.not_checked[0]


@pytest.mark.slow
def test_a_case_that_is_too_large_to_simulate_still_gets_a_baseline():
    group = {"name": "ring", "namespace": "shop", "podSelector": {"app": "ring"}}
    ring = [k8s.stateful_set("shop/ring", 22, cpu="1m"), k8s.document("Model", consensusGroups=[group])]
    save(3, *ring)
    assert read_baseline("baseline.json")["all"].outages is None
    result = bench(3, *ring)
    assert (result.passed, result.uncompared) == (True, [])
    assert "22 members" in result.measured[0].why_unsimulated


@pytest.mark.parametrize(
    ("before", "now", "down", "is_worse"),
    [
        (360, 450, [], False),
        (360, 451, [], True),
        (360, inf, [], True),
        (None, inf, [], False),
        (0, inf, ["a/b"], False),
    ],
)
def test_only_a_clearly_longer_outage_is_worse(before, now, down, is_worse):
    assert list(list_worse_outages({"a/b": before}, {"a/b": now}, (), down)) == (["a/b"] if is_worse else [])

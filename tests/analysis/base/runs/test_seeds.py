"""A reported seed reproduces its run."""

import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from tests.support import builders


@pytest.fixture
def case(tmp_path):
    pods = builders.running(builders.deployment("shop/web"), ["a", "a"])
    objects = builders.snapshot(*map(builders.node, "abcdefgh"), *pods)
    return resolve_case(builders.write_list(tmp_path / "cluster.json", objects))


@pytest.mark.slow
def test_the_default_seed_reproduces_a_drain(case):
    first = gxsim.drain(case, "a")
    assert gxsim.drain(case, "a", seed=first.seed).table("evictions").equals(first.table("evictions"))


@pytest.mark.parametrize(("seed", "ties"), [(1, "name"), (2, "random")])
def test_a_later_run_of_a_series_equals_a_single_run_with_its_seed(case, seed, ties):
    assert case.with_seed(0).with_seed(seed).scenario == case.with_seed(seed).scenario
    assert case.with_seed(seed).scenario.ties == ties

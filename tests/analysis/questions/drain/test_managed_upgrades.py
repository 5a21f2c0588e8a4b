"""Upgrades of managed node groups use the provider's drain timeout, unless the caller passes one."""

import json

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.questions.drain.upgrade_run import SPEED_UP
from gxsim.cli import app as cli
from tests.support.answers import assert_fits_screen, screen
from tests.support.builders import container, pdb, snapshot, write_list
from tests.support.node_pools import app, cloud_node

pytestmark = pytest.mark.slow
EKS, GKE = {"eks.amazonaws.com/nodegroup": "workers"}, {"cloud.google.com/gke-nodepool": "workers"}


def cluster(folder, labels, *, start_s=0, unavailable=1):
    """Write a cluster whose one node has two pods that take *start_s* to start, behind a PDB."""
    probe = {"httpGet": {"port": 80}, "initialDelaySeconds": start_s}
    web = app("web", "aa", cpu=None, containers=[container(readinessProbe=probe)])
    objects = [*snapshot(cloud_node("a", labels), pdb("shop/web", maxUnavailable=unavailable)), *web]
    return write_list(folder / "cluster.json", objects)


@pytest.mark.parametrize(
    ("labels", "start_s", "options", "timeout_s", "is_done"),
    [
        (EKS, 1200, {}, 900, False),
        (EKS, 1200, {"autoscaling": False}, 900, False),
        (EKS, 1200, {"timeout_s": 1800.0}, 1800, True),
        ({}, 1200, {}, 1800, True),
        (GKE, 2400, {}, 3600, True),
        (GKE, 2400, {"timeout_s": "30m"}, 1800, False),
    ],
)
def test_the_timeout(tmp_path, labels, start_s, options, timeout_s, is_done):
    plan = gxsim.upgrade(cluster(tmp_path, labels, start_s=start_s), surge=1, advise=False, **options)
    assert (plan.nodes.columns["timeout_s"], plan.done, plan.is_forced) == ([timeout_s], is_done, False)


def test_slow_pods_are_not_reported_as_broken(tmp_path):
    plan = gxsim.upgrade(cluster(tmp_path, EKS, start_s=1200), surge=1, advise=False)
    assert [row["remedy"] for row in plan.obstacles.rows() if row["blocks"]] == [SPEED_UP]


def test_gke_deletes_the_pods_after_an_hour(tmp_path):
    plan = gxsim.upgrade(cluster(tmp_path, GKE, start_s=30, unavailable=0), surge=1, advise=False)
    assert (plan.done, plan.is_forced, plan.services.columns["service"]) == (True, True, ["shop/web"])
    assert 3600 < plan.nodes.columns["drain_s"][0] < 3700
    assert_fits_screen(screen(plan))


@pytest.mark.parametrize(
    ("labels", "flags", "timeout_s"), [(EKS, [], 900), (EKS, ["--timeout", "30m"], 1800), (GKE, [], 3600)]
)
def test_a_drain_that_times_out_fails_the_command(tmp_path, labels, flags, timeout_s):
    path = str(cluster(tmp_path, labels, unavailable=0))
    result = CliRunner().invoke(
        cli, ["drain", "--all", "--surge", "1", "-f", path, "-o", "json", "--no-advise", *flags]
    )
    assert (result.exit_code, json.loads(result.stdout)["tables"]["upgrades"]["columns"]["timeout_s"]) == (
        1,
        [timeout_s],
    )

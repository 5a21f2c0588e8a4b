"""Members that are Ready only with their peers do not return from a full stop under OrderedReady."""

import pytest

import gxsim
from tests.support import builders as b
from tests.support import small_runs
from tests.support.cases import datastores as d

ETCD_MEMBERS = ",".join(f"db-{n}=http://db-{n}.db:2380" for n in range(3))


def rabbitmq(check="check_running", policy="OrderedReady", conf=d.CLUSTERED_RABBITMQ, **variables):
    probe = {"exec": {"command": ["rabbitmq-diagnostics", "-q", check]}}
    objects = d.store(d.container("rabbitmq:4", **variables) | {"readinessProbe": probe}, conf=conf)
    next(obj for obj in objects if obj["kind"] == "StatefulSet")["spec"]["podManagementPolicy"] = policy
    return objects


def etcd(path, **variables):
    return d.store(d.container("etcd", **variables) | {"readinessProbe": {"httpGet": {"path": path, "port": 2381}}})


def kill(*pods):
    return {
        "kind": "PodChaos",
        "action": "pod-kill",
        "selector": {"pods": {"shop": [f"db-{n}" for n in pods]}},
        "at": "0s",
    }


def scale(replicas, at):
    selector = {"workloads": ["sts/db"]}
    return {
        "kind": "Operation",
        "action": "scale",
        "selector": selector,
        "parameters": {"replicas": replicas},
        "at": at,
    }


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "faults", "down"),
    [
        (rabbitmq(), [kill(0, 1, 2)], 3),
        (rabbitmq(), [kill(0, 1)], 0),
        (rabbitmq(), [scale(0, "1m"), scale(3, "10m")], 0),  # The first pod is the last to stop.
        (etcd("/health", ETCD_INITIAL_CLUSTER=ETCD_MEMBERS), [scale(0, "1m"), scale(3, "10m")], 3),
        (rabbitmq(policy="Parallel"), [kill(0, 1, 2)], 0),
    ],
)
def test_only_an_ordered_start_after_a_full_stop_is_stuck(tmp_path, objects, faults, down):
    result = small_runs.run(tmp_path, [*map(b.node, "abc"), *objects], faults, "30m")
    assert sum(result.tables["unrecovered"].columns["pods"]) == down


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "is_reported"),
    [
        (rabbitmq(), True),
        (rabbitmq("status"), True),
        (rabbitmq("ping"), False),
        (etcd("/health"), True),
        (etcd("/readyz"), True),
        (etcd("/health?serializable=true"), False),
        (etcd("/livez"), False),
        (rabbitmq(conf="log.console = true"), False),
        (rabbitmq(RABBITMQ_FORCE_BOOT="yes"), False),
    ],
)
def test_check_reports_the_deadlock(tmp_path, objects, is_reported):
    rules = gxsim.check(d.load(tmp_path, objects)).tables["findings"].columns["rule"]
    assert ("startup-cycle" in rules) == is_reported


@pytest.mark.slow_variations
@pytest.mark.parametrize(("old_check", "is_reported"), [("ping", True), ("status", False)])
def test_diff_reports_only_a_new_deadlock(tmp_path, old_check, is_reported):
    old = b.write_yaml(tmp_path / "old.yaml", [*map(b.node, "abc"), *rabbitmq(old_check)])
    new = b.write_yaml(tmp_path / "new.yaml", [*map(b.node, "abc"), *rabbitmq()])
    assert ("startup-cycle" in gxsim.diff(old, new).findings.columns["rule"]) == is_reported

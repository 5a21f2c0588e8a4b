"""``check`` and ``diff`` do not call a failure safe that they have neither simulated nor proven harmless."""

import pytest

import gxsim
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit import sampling
from gxsim.commands.changes.diff.rules import failure_domains, failures
from gxsim.commands.changes.review.base import inspection
from gxsim.model.base.notes import GapReason
from tests.support import builders


def skipped(result) -> list[str]:
    return [
        ref.name for gap in result.beginning.gaps if gap.reason is GapReason.SKIPPED_FAILURES for ref in gap.objects
    ]


def running(name: str, on: str, **options) -> list[builders.Object]:
    return [*builders.running(builders.deployment(name, **options), on=on), builders.service(f"default/{name}")]


@pytest.mark.parametrize(("cpu", "expected"), [("3", ["a", "b", "c", "d"]), ("100m", [])])
def test_check_is_unknown_if_a_skipped_failure_may_preempt(tmp_path, monkeypatch, cpu, expected):
    high = {"priority": 9, "priorityClassName": "high"}
    objects = [*(builders.node(name, ready=True) for name in "abcd"), builders.priority_class("high", 9)]
    objects += [*running("web", "ab", cpu=cpu, pod_spec=high), *running("api", "cd", cpu=cpu)]
    objects.append(builders.pdb("default/api", maxUnavailable=1))  # an export without PDBs is UNKNOWN anyway
    monkeypatch.setattr(inspection, "WorkBudget", lambda: WorkBudget(0))
    result = gxsim.check(builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects)))
    assert skipped(result) == expected
    assert (result.verdict is Verdict.UNKNOWN) == bool(expected)


@pytest.mark.slow
def test_check_tests_the_capacity_for_small_nodes_too(tmp_path, monkeypatch):
    objects = [builders.node(f"n{number}", cpu="8") for number in range(sampling.MAX_NODE_SETS)]
    objects += [builders.node(name, cpu=cpu, labels={"pool": "small"}) for name, cpu in zip("abc", "211", strict=True)]
    # The sample has the largest node of the pool, whose pods fit elsewhere.
    in_pool = {"nodeSelector": {"pool": "small"}}
    apps = [("web", "100m", "aab", in_pool), ("api", "1500m", ["a", "n0"], {}), ("db", "600m", "bc", in_pool)]
    for name, cpu, nodes, pod_spec in apps:
        objects += builders.running(builders.deployment(name, len(nodes), cpu=cpu, pod_spec=pod_spec), on=nodes)
    path = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    assert "capacity" in gxsim.check(path).findings.columns["rule"]
    monkeypatch.setattr(sampling, "MAX_FURTHER_POD_COPIES", 0)
    assert skipped(gxsim.check(path)) == ["b", "c"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "count"),
    [
        ({"resources": {"requests": {"cpu": "200m"}}}, 0),
        ({"image": "app:2"}, 0),
        ({"readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 1}}, 2),
    ],
    ids=["requests", "image tag", "probe"],
)
def test_diff_is_unknown_if_a_skipped_outage_may_last_longer(tmp_path, monkeypatch, edit, count):
    def write(name: str, fields: dict):
        container = {"name": "c", "image": "app:1", "resources": {"requests": {"cpu": "100m"}}} | fields
        objects = [builders.node(f"n{number}") for number in range(7)]
        for number in range(7):
            pinned = {"nodeSelector": {"kubernetes.io/hostname": f"n{number}"}}
            objects.append(builders.deployment(f"app{number}", 1, containers=[container], pod_spec=pinned))
        return builders.write_yaml(tmp_path / name, objects)

    monkeypatch.setattr(failure_domains, "DEFAULT_WORK", 0)
    monkeypatch.setattr(failures, "MAX_EXHAUSTIVE", 5)
    result = gxsim.diff(write("old.yaml", {}), write("new.yaml", edit))
    assert len(skipped(result)) == count
    assert (result.verdict is Verdict.UNKNOWN) == bool(count)

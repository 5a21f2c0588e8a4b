"""The verdict of ``gxsim diff`` depends neither on the names of nodes nor on the scheduler's tie-breaks."""

import random

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders, sampling

HOST, ZONE, TYPE = "kubernetes.io/hostname", "topology.kubernetes.io/zone", "node.kubernetes.io/instance-type"


def app(name, replicas, cpu="500m", memory="1Gi", **pod_spec):
    containers = [builders.container(image=name, cpu=cpu, memory=memory)]
    return [builders.deployment(name, replicas, containers=containers, pod_spec=pod_spec), builders.service(name)]


@pytest.fixture
def review(tmp_path):
    def compare(old, new, shared=()):
        return gxsim.diff(
            builders.write_yaml(tmp_path / "old.yaml", [*shared, *old]),
            builders.write_yaml(tmp_path / "new.yaml", [*shared, *new]),
        )

    return compare


def outcome(result):
    return result.verdict, sorted((finding.rule, finding.severity) for finding in result.all_findings)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sampling.examples(12)))
def test_renaming_nodes_changes_no_verdict_or_severity(review, seed):
    rng = random.Random(seed)
    shapes = [(rng.choice("abc"), rng.choice("248")) for _ in range(rng.randint(4, 6))]
    sizes = [(rng.randint(1, 5), rng.choice(("250m", "500m", "1"))) for _ in range(4)]
    edited = [(rng.randint(2, 4), rng.choice((cpu, "1500m"))) for _, cpu in sizes[:2]] + sizes[2:]
    old, new = (
        [obj for number, size in enumerate(side) for obj in app(f"app{number}", *size)] for side in (sizes, edited)
    )
    outcomes = []
    for _ in range(3):
        names = [f"node-{number}" for number in rng.sample(range(100), len(shapes))]
        nodes = [
            builders.node(name, cpu=cpu, labels={ZONE: zone})
            for name, (zone, cpu) in sorted(zip(names, shapes, strict=True))
        ]
        pinned = app("pinned", 1, nodeSelector={HOST: names[0]})
        outcomes.append(outcome(review(old, new, [*nodes, *pinned])))
    assert outcomes[0] == outcomes[1] == outcomes[2]


@pytest.mark.slow
def test_replicas_that_happen_to_share_a_zone_are_a_warning(review):
    nodes = [builders.node(f"node-{number}", labels={ZONE: zone}) for number, zone in enumerate("abb")]
    result = review(app("web", 3), app("web", 2), nodes)
    assert outcome(result) == (
        Verdict.WARNING,
        [("replicas", "warning"), ("zone-loss", "warning")],
    )


@pytest.mark.slow
@pytest.mark.parametrize(("pools", "severity"), [("a", "warning"), ("ab", "error")])
def test_pending_pods_are_an_error_only_if_no_placement_avoids_them(review, pools, severity):
    nodes = [builders.node(name, cpu="4", labels={"pool": name}) for name in "ab"]
    running = [builders.resource("Pod", "default/small", "v1", spec={"containers": [builders.container(cpu="1500m")]})]
    added = [obj for pool in pools for obj in app(f"large-{pool}", 1, "3", nodeSelector={"pool": pool})]
    result = review(running, [*running, *added], nodes)
    assert [finding.severity for finding in result.all_findings if finding.rule == "not-ready"] == [severity]


def of_types(*names):
    term = {"matchExpressions": [{"key": TYPE, "operator": "In", "values": list(names)}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    return {"affinity": {"nodeAffinity": required}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("types", "old_memory", "new_memory", "fails"),
    [
        (["m6i.xlarge"], "8Gi", "12Gi", False),
        (["m6i.xlarge"], "8Gi", "16Gi", True),
        (["m6i.xlarge"], "16Gi", "12Gi", False),
        (["m6i.xlarge"], "15800Mi", "15700Mi", False),  # the old pod shows that the nodes reserve less than assumed
        (["m6i.xlarge", "r6i.xlarge"], "8Gi", "16Gi", False),
        (["m6i.xlarge", "custom"], "8Gi", "16Gi", False),
    ],
)
def test_assumed_nodes_have_the_size_of_the_selected_type(review, types, old_memory, new_memory, fails):
    old, new = (app("store", 1, memory=memory, **of_types(*types)) for memory in (old_memory, new_memory))
    assert review(old, new).fails == fails


@pytest.mark.slow
def test_there_are_enough_assumed_nodes_of_the_selected_type(review):
    old, new = (app("store", replicas, memory="12Gi", **of_types("m6i.xlarge")) for replicas in (3, 14))
    assert review(old, new, app("other", 20, memory="6Gi")).verdict is Verdict.OK

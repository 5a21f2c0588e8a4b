"""A parallel Job fits only if its pods fit at the same time."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.job_fit import fit_jobs
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
from gxsim.commands.inputs.snapshot.redact import redact
from gxsim.model.k8s.job import KUEUE_LABEL
from tests.support import builders
from tests.support.node_pools import karpenter_node, node_pool

NODES = [builders.node(name, ready=True) for name in "ab"]
GANG = {"scheduling.x-k8s.io/pod-group": "train"}
QUEUED = {"labels": {KUEUE_LABEL: "team"}}


def job(parallelism, name="train", cpu="2", **options):
    """Build a Job of which two pods fill a node."""
    pod_spec = {"restartPolicy": "Never"}
    manifest = builders.workload("Job", f"ml/{name}", cpu=cpu, pod_spec=pod_spec, parallelism=parallelism, **options)
    del manifest["spec"]["selector"]
    return manifest


def pod_group(min_member, key="ml/train"):
    return builders.resource("PodGroup", key, "scheduling.x-k8s.io/v1alpha1", spec={"minMember": min_member})


def with_generated_name(manifest):
    metadata = dict(manifest["metadata"])
    return manifest | {"metadata": {"generateName": f"{metadata.pop('name')}-", **metadata}}


def fits(tmp_path, *objects):
    placed = gxsim.place(builders.write_yaml(tmp_path / "cluster.yaml", objects))
    rows = [row for row, owner in enumerate(placed.state.owners) if owner.kind == "Job"]
    return [(fit.running, fit.wanted, fit.cannot_start) for fit in fit_jobs(placed.state, rows, placed.case.profile)]


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([job(4)], [(4, 4, False)]),
        ([job(6)], [(4, 6, False)]),
        ([job(6, completions=3)], [(3, 3, False)]),
        ([job(6, labels=GANG)], [(4, 6, True)]),
        ([job(6, labels=GANG), pod_group(4)], [(4, 6, False)]),
        ([job(6, labels=GANG), pod_group(5)], [(4, 6, True)]),
        ([job(6, labels=GANG), pod_group(4, "other/train")], [(4, 6, True)]),
        ([job(6, metadata={"annotations": {"scheduling.volcano.sh/group-min-member": "5"}})], [(4, 6, True)]),
        ([job(2, cpu="5")], [(0, 2, True)]),
        ([job(4, "first"), job(2, "second")], [(4, 4, False), (0, 2, False)]),
        ([job(4), builders.resource("ResourceQuota", "ml/pods", spec={"hard": {"pods": "3"}})], [(3, 4, False)]),
    ],
)
def test_pods_that_run_at_once(tmp_path, objects, expected):
    assert fits(tmp_path, *NODES, *objects) == expected


def test_a_node_pool_adds_nodes_up_to_its_limit(tmp_path):
    cluster = builders.snapshot(karpenter_node("a"), node_pool(limits={"cpu": 12}))
    assert fits(tmp_path, *cluster, job(5, cpu="3")) == [(3, 5, False)]


def test_place_warns_of_a_job_that_does_not_fit(tmp_path):
    assert gxsim.place(builders.write_yaml(tmp_path / "cluster.yaml", [*NODES, job(6)])).verdict is Verdict.WARNING


@pytest.mark.slow
@pytest.mark.parametrize(
    ("manifest", "expected"),
    [
        (job(4), []),
        (job(6), [("not-ready", "warning")]),
        (job(6, labels=GANG), [("not-ready", "error")]),
        (with_generated_name(job(6)), [("not-ready", "warning")]),
        (job(2, cpu="5"), [("not-ready", "error")]),
        (job(4, metadata=QUEUED, suspend=True), [("held", "warning")]),
        (job(6, metadata=QUEUED, suspend=True), [("not-ready", "warning")]),
    ],
)
def test_whatif_judges_a_new_job(tmp_path, manifest, expected):
    cluster = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*NODES))
    findings = gxsim.whatif(cluster, apply=str(builders.write_yaml(tmp_path / "job.yaml", [manifest]))).findings
    assert [(finding["rule"], finding["severity"]) for finding in findings.rows()] == expected


@pytest.mark.slow
@pytest.mark.parametrize(("manifest", "expected"), [(job(4), 0), (job(6), 1), (job(6, suspend=True), 0)])
def test_check_warns_of_a_job_that_is_about_to_start(tmp_path, manifest, expected):
    findings = gxsim.check(builders.write_yaml(tmp_path / "cluster.yaml", [*NODES, manifest])).all_findings
    assert [finding.rule for finding in findings].count("not-ready") == expected


@pytest.mark.slow
def test_a_volcano_job_is_unknown(tmp_path):
    added = builders.resource("Job", "ml/train", "batch.volcano.sh/v1alpha1", spec={"tasks": [{"replicas": 6}]})
    cluster = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*NODES))
    result = gxsim.whatif(cluster, apply=str(builders.write_yaml(tmp_path / "job.yaml", [added])))
    assert result.verdict is Verdict.UNKNOWN


@pytest.mark.slow
@pytest.mark.parametrize(
    "added", [job(2, "next"), builders.deployment("ml/infer", 2, cpu="2")], ids=["Job", "Deployment"]
)
def test_a_running_job_is_not_assumed_to_finish(tmp_path, added):
    owner = builders.owner_reference("Job", "train")
    pods = [builders.pod(f"ml/train-{node}", node, cpu="4", owner=owner, restartPolicy="Never") for node in "ab"]
    running = builders.snapshot(*NODES, job(2, cpu="4") | {"status": {"active": 2}}, *pods)
    cluster = builders.write_list(tmp_path / "cluster.json", running)
    result = gxsim.whatif(cluster, apply=str(builders.write_yaml(tmp_path / "new.yaml", [added])))
    assert result.verdict is Verdict.DEGRADED


def hook(event, cpu="5"):
    return job(1, cpu=cpu, metadata={"annotations": {"helm.sh/hook": event}})


@pytest.mark.parametrize(
    ("objects", "verdict"),
    [
        ([job(1, cpu="5")], Verdict.WARNING),
        ([job(1), builders.resource("ResourceQuota", "ml/cpu", spec={"hard": {"cpu": "1"}})], Verdict.WARNING),
        ([job(4), job(1, "waits")], Verdict.OK),
        ([job(1, cpu="5", suspend=True)], Verdict.OK),
        ([hook("pre-upgrade")], Verdict.WARNING),
        ([with_generated_name(hook("post-install"))], Verdict.WARNING),
        ([hook("pre-upgrade", cpu="2")], Verdict.OK),
        ([hook("test")], Verdict.OK),
    ],
)
def test_a_single_pod_or_hook_counts_only_if_it_cannot_start(tmp_path, objects, verdict):
    assert gxsim.place(builders.write_yaml(tmp_path / "cluster.yaml", [*NODES, *objects])).verdict is verdict


@pytest.mark.slow
def test_check_and_diff_report_a_hook_that_fits_no_node(tmp_path):
    old = builders.write_yaml(tmp_path / "old.yaml", [*NODES, hook("pre-upgrade", cpu="2")])
    new = builders.write_yaml(tmp_path / "new.yaml", [*NODES, hook("pre-upgrade")])
    assert [(finding.object, finding.rule) for finding in gxsim.check(new).all_findings] == [("ml/train", "not-ready")]
    assert (gxsim.diff(old, new).fails, gxsim.diff(new, new).fails) == (True, False)


def local_queue(key):
    return builders.resource("LocalQueue", key, "kueue.x-k8s.io/v1beta2", spec={"clusterQueue": "private-quota"})


@pytest.mark.parametrize(("queue", "is_queued"), [("ml/default", True), ("ml/team", False), ("other/default", False)])
def test_a_new_job_enters_the_default_queue_of_its_namespace(tmp_path, queue, is_queued):
    cluster = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*NODES, local_queue(queue)))
    placed = gxsim.place([cluster, builders.write_yaml(tmp_path / "job.yaml", [job(1)])])
    (fit,) = fit_jobs(placed.state, [0], placed.case.profile)
    assert fit.is_queued == is_queued


@pytest.mark.parametrize("anonymise", [False, True])
def test_a_saved_snapshot_keeps_the_default_queue(tmp_path, anonymise):
    cron_job = builders.resource("CronJob", "ml/train", spec={"schedule": "0 2 * * *", "jobTemplate": job(2)})
    objects = builders.snapshot(*NODES, local_queue("ml/default"), cron_job, job(1, "earlier"))
    exported, origin = read_exported_objects(
        [builders.write_list(tmp_path / "dump.json", objects)], anonymise=anonymise
    )
    kept = anonymise_snapshot(exported, origin) if anonymise else redact(exported)
    saved = builders.write_list(tmp_path / "saved.json", kept.objects)
    queues = {workload.kind: workload.labels.get(KUEUE_LABEL) for workload in gxsim.load(saved).cluster.workloads}
    assert queues == {"CronJob": "default", "Job": None}
    assert "private" not in saved.read_text()

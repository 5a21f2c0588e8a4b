"""``diff`` says "adds no risk" only of what it checked, and stays quiet about edits that change nothing."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.k8s.job import KUEUE_LABEL
from tests.support.builders import container, deployment, dump_yaml, hpa, pdb, resource, write_files, write_yaml

pytestmark = [pytest.mark.usefixtures("workdir"), pytest.mark.slow_variations]
WEB = deployment("shop/web", 2, cpu="100m")
MEBIBYTE = 2**20


def review(old, new):
    return gxsim.diff(write_yaml("old.yaml", old), write_yaml("new.yaml", new))


def problems(result):
    return [(finding.rule, finding.severity) for finding in result.all_findings if finding.severity != "info"]


def sized(request, limit):
    resources = {"requests": {"memory": request}, "limits": {"memory": limit}}
    return deployment("shop/web", 2, containers=[container(resources=resources)])


@pytest.mark.slow_variations
@pytest.mark.parametrize(("limit_mib", "verdict"), [(64, Verdict.UNKNOWN), (256, Verdict.OK)])
def test_a_limit_below_the_old_request_is_unknown_but_passes(limit_mib, verdict):
    result = review([sized("256Mi", "512Mi")], [sized("32Mi", f"{limit_mib}Mi")])
    assert (result.verdict, result.fails) == (verdict, False)
    cuts = [(limit_mib * MEBIBYTE, 256 * MEBIBYTE)]
    assert [(cut.limit_bytes, cut.old_request_bytes) for cut in result.memory_cuts] == cuts


def export(labels, cpu, image="a:1"):
    pods = {"spec": {"restartPolicy": "Never", "containers": [container(image=image, cpu=cpu)]}}
    job = {"metadata": {"labels": labels}, "spec": {"template": pods}}
    return resource("CronJob", "shop/export", spec={"schedule": "0 2 * * *", "jobTemplate": job})


@pytest.mark.parametrize(
    ("labels", "edit", "verdict"),
    [
        ({KUEUE_LABEL: "nightly"}, ("2",), Verdict.UNKNOWN),
        ({KUEUE_LABEL: "nightly"}, ("1", "a:2"), Verdict.OK),
        ({}, ("2",), Verdict.OK),
    ],
)
def test_kueue_may_not_admit_a_resized_job(labels, edit, verdict):
    assert review([export(labels, "1")], [export(labels, *edit)]).verdict is verdict


def test_a_resized_job_may_wait_in_the_default_queue():
    queue = resource("LocalQueue", "shop/default", "kueue.x-k8s.io/v1beta2", spec={"clusterQueue": "small"})
    assert review([queue, export({}, "1")], [queue, export({}, "2")]).verdict is Verdict.UNKNOWN


def vpa(mode):
    spec = {"targetRef": {"kind": "Deployment", "name": "web"}, "updatePolicy": {"updateMode": mode}}
    return resource("VerticalPodAutoscaler", "shop/web", "autoscaling.k8s.io/v1", spec=spec)


@pytest.mark.parametrize(
    ("old", "new", "verdict"),
    [
        ([], [vpa("Off")], Verdict.OK),
        ([vpa("Off")], [], Verdict.OK),
        ([vpa("Off")], [vpa("Recreate")], Verdict.UNKNOWN),
        ([vpa("Recreate")], [vpa("Off")], Verdict.UNKNOWN),
    ],
)
def test_a_vpa_in_mode_off_changes_nothing(old, new, verdict):
    assert review([WEB, *old], [WEB, *new]).verdict is verdict


@pytest.mark.parametrize(
    ("context", "is_rejected"),
    [({"readOnlyRootFilesystem": True, "runAsUser": 1000}, False), ({"privileged": True}, True)],
)
def test_a_security_context_works_unless_pod_security_rejects_it(context, is_rejected):
    namespace = resource("Namespace", "shop", labels={"pod-security.kubernetes.io/enforce": "baseline"})
    containers = [container(cpu="100m", securityContext=context)]
    new = deployment("shop/web", 2, containers=containers, pod_spec={"securityContext": {"fsGroup": 1000}})
    result = review([namespace, WEB], [namespace, new])
    assert (result.fails, result.verdict is Verdict.OK) == (is_rejected, not is_rejected)


@pytest.mark.parametrize(
    ("name", "expected"), [("shop/web", [("duplicate", "warning")]), ("shop/second", [("drain", "error")])]
)
def test_a_second_pdb_over_the_same_pods(name, expected):
    first, second = (pdb(key, {"app": "web"}, maxUnavailable=1) for key in ("shop/web", name))
    assert problems(review([WEB, first], [WEB, first, second])) == expected


@pytest.mark.slow
def test_old_copies_and_repeated_namespaces_are_no_findings():
    copies, namespace = [pdb("shop/web", maxUnavailable=1) for _ in range(2)], resource("Namespace", "shop")
    assert problems(review([WEB, *copies], [WEB, *copies, namespace, dict(namespace)])) == []


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("replicas", "shared", "is_reported"), [(None, [], True), (1, [], False), (None, [hpa("shop/web", 1)], False)]
)
def test_a_lost_replicas_0_starts_a_stopped_workload(replicas, shared, is_reported):
    old, new = (deployment("shop/web", count, cpu="100m") for count in (0, replicas))
    assert (("replicas", "warning") in problems(review([old, *shared], [new, *shared]))) is is_reported


@pytest.mark.slow
def test_a_copied_template_of_a_chart_is_defined_twice(helm):
    files = {"Chart.yaml": "apiVersion: v2\nname: web\nversion: 1.0.0\n", "templates/web.yaml": dump_yaml([WEB])}
    write_files(files, "old")
    budget = dump_yaml([pdb("shop/web", maxUnavailable=1)])
    write_files(files | {"templates/web/pdb.yaml": budget, "templates/api/pdb.yaml": budget}, "new")
    assert problems(gxsim.diff("old", "new")) == [("duplicate", "warning")]


@pytest.mark.slow
@pytest.mark.parametrize(("patch", "is_reported"), [(None, True), (2, False)])
def test_a_lost_patch_starts_a_stopped_workload(kubectl, patch, is_reported):
    for side, replicas in (("old", 0), ("new", patch)):
        files = {"web.yaml": dump_yaml([WEB]), "kustomization.yaml": "namespace: shop\nresources: [web.yaml]\n"}
        if replicas is not None:
            files["kustomization.yaml"] += "patches: [{path: size.yaml}]\n"
            files["size.yaml"] = dump_yaml([resource("Deployment", "shop/web", spec={"replicas": replicas})])
        write_files(files, side)
    assert (("replicas", "warning") in problems(gxsim.diff("old", "new"))) is is_reported


@pytest.mark.slow
def test_a_copy_counts_in_one_folder_but_not_as_a_separate_input():
    write_files({name: dump_yaml([WEB]) for name in ("old/a.yaml", "new/a.yaml", "new/b.yaml")})
    assert problems(gxsim.diff("old", "new")) == [("duplicate", "warning")]
    assert problems(gxsim.diff("old", ["new/a.yaml", "new/b.yaml"])) == []


def test_a_shared_object_may_be_repeated():
    account = resource("ServiceAccount", "shop/deployer")
    assert problems(review([WEB], [WEB, account, dict(account)])) == []


def grant(namespace):
    spec = {"from": [{"kind": "HTTPRoute", "namespace": namespace}], "to": [{"kind": "Service"}]}
    return resource("ReferenceGrant", "shop/routes", "gateway.networking.k8s.io/v1beta1", spec=spec)


@pytest.mark.parametrize(
    ("old", "new", "verdict"),
    [
        ([], [grant("edge")], Verdict.OK),
        ([grant("edge")], [grant("other")], Verdict.UNKNOWN),
        ([grant("edge")], [], Verdict.UNKNOWN),
    ],
)
def test_only_a_new_reference_grant_cannot_break_a_route(old, new, verdict):
    assert review([WEB, *old], [WEB, *new]).verdict is verdict


@pytest.mark.parametrize(
    ("replicas", "old", "minimum", "is_reported"),
    [
        (2, [], 3, True),
        (2, [hpa("shop/web", 2)], 3, True),
        (2, [], 2, False),
        (None, [], 3, False),
        (2, [hpa("shop/web", 3)], 4, False),
    ],
    ids=["new HPA", "raised minimum", "equal", "no replicas", "as before"],
)
def test_an_hpa_above_the_replicas_of_the_manifest(replicas, old, minimum, is_reported):
    web = deployment("shop/web", replicas, cpu="100m")
    result = review([web, *old], [web, hpa("shop/web", minimum)])
    resets = [(finding.before, finding.after) for finding in result.all_findings if "each apply" in finding.message]
    assert resets == ([("3", "2")] if is_reported else [])


@pytest.mark.slow
@pytest.mark.parametrize("minimum", [1, 2])
def test_a_new_pdb_that_allows_no_eviction_is_to_be_corrected(minimum):
    worker = deployment("shop/worker", 1, strategy={"type": "Recreate"})
    [finding] = review([worker], [worker, pdb("shop/worker", minAvailable=minimum)]).all_findings
    assert [change.field for change in finding.fix.changes] == ["minAvailable", "maxUnavailable"]


@pytest.mark.slow
def test_an_old_pdb_is_not_relaxed_for_a_workload_that_must_run_alone():
    old, new = (deployment("shop/worker", count, strategy={"type": "Recreate"}) for count in (2, 1))
    budget = pdb("shop/worker", minAvailable=1)
    [fix] = [finding.fix for finding in review([old, budget], [new, budget]).all_findings if finding.rule == "drain"]
    assert fix.remedy is Remedy.EVICTION_WITH_DOWNTIME

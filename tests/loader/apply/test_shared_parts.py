"""A loaded workload refers to the parts of its document instead of copying them."""

import gxsim
from tests.support import builders as k8s


def test_an_admitted_template_shares_what_admission_leaves_unchanged():
    deployment = k8s.deployment("shop/web", labels={"app": "web"})
    deployment["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "MODE", "value": "fast"}]
    case = gxsim.load(k8s.snapshot(k8s.node("a"), deployment))
    [workload] = case.cluster.workloads
    [written] = (document.value["spec"]["template"] for document in case.objects if document.kind == "Deployment")
    admitted = workload.template.manifest["spec"]
    assert admitted["containers"][0]["env"] is written["spec"]["containers"][0]["env"]
    assert workload.template.labels is written["metadata"]["labels"]
    assert "tolerations" in admitted
    assert "tolerations" not in written["spec"]

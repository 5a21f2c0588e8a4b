"""The plan has one part for each release or Application, most important first."""

import re

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.plan import split_by_owner, split_minor_steps
from gxsim.commands.failures.survive.report.written_plan import plan_files
from gxsim.commands.failures.survive.written_plan import write_plan
from gxsim.report.failures.plan import name_owner
from tests.support import builders as b

pytestmark = pytest.mark.slow

ORDER = ["Helm release db", "Argo CD: apps/shop", "Namespace blog", "Argo CD app preview"]


def argo(name):
    return {"annotations": {"argocd.argoproj.io/tracking-id": f"{name}:apps/Deployment:any/any"}}


def service(key, on, metadata=None, image="app:1", calls=""):
    container = b.container(image=image, cpu="100m", env=[{"name": "BACKEND_HOST", "value": calls}] if calls else [])
    return [*b.running(b.deployment(key, containers=[container], metadata=metadata), on), b.service(key)]


def survive(folder, *, is_managed=True):
    """Simulate a cluster in which the names sort against the importance."""
    helm = {"annotations": {"meta.helm.sh/release-name": "db", "meta.helm.sh/release-namespace": "shop"}}
    objects = [
        *(b.node(name, cpu=cpu, ready=True) for name, cpu in (("a", "2"), ("b", "4"), ("c", "8"))),
        *service("a-staging/api", "a", argo("preview") if is_managed else None),
        *service("a-staging/site", "b", argo("preview") if is_managed else None),
    ]
    if is_managed:
        objects += [
            *service("blog/pages", "a"),
            *service("shop/tax", "b", argo("shop")),
            *service("shop/zdb", "c", helm, image="postgres:17"),
            *service("shop/cart", "ab", argo("shop"), calls="tax"),
            *service("shop/orders", "bc", argo("shop"), calls="zdb"),
            *service("shop/returns", "ac", argo("shop"), calls="zdb"),
            b.resource("Application", "argocd/shop", "argoproj.io/v1alpha1", spec={"source": {"path": "apps/shop"}}),
        ]
    result = gxsim.survive(b.write_list(folder / "cluster.json", b.snapshot(*objects)))
    return result, write_plan(result)


@pytest.fixture(scope="module")
def managed(tmp_path_factory):
    return survive(tmp_path_factory.mktemp("managed"))


def test_each_step_and_decision_goes_to_its_owner(managed):
    owners = split_by_owner(managed[1].plan)
    assert [name_owner(owner) for owner in owners] == ORDER
    assert [[decision.name for decision in owner.plan.decisions] for owner in owners] == [["shop/zdb"], [], [], []]
    steps = [sorted(step.target.name for step in owner.plan.steps) for owner in owners]
    assert steps == [[], ["tax"], ["pages"], ["api", "site"]]


def test_patches_for_staging_are_minor(managed):
    major, minor = split_minor_steps(managed[1].plan)
    assert [step.target.key for step in major] == ["shop/tax", "blog/pages"]
    assert {step.target.namespace for step in minor} == {"a-staging"}


def test_the_pull_request_has_these_sections_although_no_source_is_edited(managed):
    result, written = managed
    assert not written.change.written
    summary = plan_files(result, written)["pull-request.md"]
    assert re.findall(r"^### (\D.*)", summary, re.MULTILINE) == [*ORDER]
    assert "| shop/tax | replicas 1 → 2" in summary
    assert "2 of the 4 patches matter" in summary
    assert re.search(r"^> \*\*shop/tax: down for .* Its only replica runs on b\.", summary, re.MULTILINE)


def test_without_a_source_or_a_release_the_summary_still_compares_the_plan(tmp_path):
    files = plan_files(*survive(tmp_path, is_managed=False))
    assert any(name.startswith("patches/") for name in files)
    assert "| with the whole plan |" in files["pull-request.md"]

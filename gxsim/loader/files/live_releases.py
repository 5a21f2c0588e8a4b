"""Read from a live object's labels and annotations which release manages it, and from a release its path in Git."""

import posixpath
from collections.abc import Mapping
from typing import Any

from gxsim.kube.apiserver.merge import LAST_APPLIED
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.origin import DeployTool, OwningRelease
from gxsim.util.nested_fields import field_at, list_at, mapping_at, text_at

HELM_RELEASE = "Helm release"  # the kind of a release that no object declares
HELM_NAME, HELM_NAMESPACE = "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"  # helm pkg/action/validate.go
HELM_CHART = "helm.sh/chart"  # helm.sh/docs/chart_best_practices/labels
TRACKING_ID = "argocd.argoproj.io/tracking-id"  # APPLICATION:GROUP/KIND:NAMESPACE/NAME
# Argo CD tracks by a label before release 3.0. Its chart sets this key (values.yaml in argoproj/argo-helm).
TRACKING_LABEL = "argocd.argoproj.io/instance"
DEFAULT_TRACKING_LABEL = "app.kubernetes.io/instance"  # without that setting; other tools set it too
_FLUX_GROUPS = (
    ("helm.toolkit.fluxcd.io", "HelmRelease", DeployTool.HELM),
    ("kustomize.toolkit.fluxcd.io", "Kustomization", DeployTool.FLUX),
)
FLUX_LABELS = tuple(f"{group}/{field}" for group, _, _ in _FLUX_GROUPS for field in ("name", "namespace"))
FLUX_ROOT = "flux-system"  # the Kustomization that deploys a whole repository
APPLICATION, KUSTOMIZATION = "Application", "Kustomization"
GROUPS_OF_RELEASES_WITH_PATHS = {APPLICATION: "argoproj.io", KUSTOMIZATION: "kustomize.toolkit.fluxcd.io"}


def find_live_release(obj: Mapping[str, Any]) -> OwningRelease | None:
    """Return the release that manages the live *obj*, or None. A GitOps controller takes precedence over Helm."""
    labels, annotations = mapping_at(obj, "metadata", "labels"), mapping_at(obj, "metadata", "annotations")
    chart = text_at(labels, HELM_CHART)
    for group, kind, tool in _FLUX_GROUPS:
        if name := text_at(labels, f"{group}/name"):
            ref = ObjectRef(kind, text_at(labels, f"{group}/namespace"), name)
            return OwningRelease(ref=ref, tool=tool, chart=chart)
    if name := text_at(annotations, TRACKING_ID).partition(":")[0] or text_at(labels, TRACKING_LABEL):
        return OwningRelease(ref=ObjectRef(APPLICATION, "", name), tool=DeployTool.ARGO_CD, chart=chart)
    if name := text_at(annotations, HELM_NAME):
        ref = ObjectRef(HELM_RELEASE, text_at(annotations, HELM_NAMESPACE), name)
        return OwningRelease(ref=ref, tool=DeployTool.HELM, chart=chart)
    return None


def has_apply_marks(obj: Mapping[str, Any]) -> bool:
    """Return True if Argo CD, Flux, Helm or ``kubectl apply`` has left its marks on *obj*."""
    is_of_helm = text_at(obj, "metadata", "labels", "app.kubernetes.io/managed-by") == "Helm"
    is_of_kubectl = LAST_APPLIED in mapping_at(obj, "metadata", "annotations")
    return is_of_helm or is_of_kubectl or find_live_release(obj) is not None


def build_release_marks(release: OwningRelease) -> dict[str, dict[str, str]]:
    """Return the labels or annotations from which `find_live_release` reads *release*."""
    ref = release.ref
    for group, kind, _ in _FLUX_GROUPS:
        if ref.kind == kind:
            return {"labels": {f"{group}/name": ref.name, f"{group}/namespace": ref.namespace}}
    if release.tool is DeployTool.ARGO_CD:
        return {"annotations": {TRACKING_ID: ref.name}}
    return {"annotations": {HELM_NAME: ref.name, HELM_NAMESPACE: ref.namespace}}


def guess_live_release(obj: Mapping[str, Any]) -> OwningRelease | None:
    """Like ``find_live_release``, but fall back on the Application that Argo CD's default label would name.

    The guess holds only if an Application of that name exists.
    """
    labels, release = mapping_at(obj, "metadata", "labels"), find_live_release(obj)
    name = text_at(labels, DEFAULT_TRACKING_LABEL)
    if release or not name:
        return release
    return OwningRelease(
        ref=ObjectRef(APPLICATION, "", name), tool=DeployTool.ARGO_CD, chart=text_at(labels, HELM_CHART)
    )


def is_live_release(obj: Mapping[str, Any]) -> bool:
    """Return True if *obj* is an Argo CD Application or a Flux Kustomization from a running cluster."""
    group = GROUPS_OF_RELEASES_WITH_PATHS.get(text_at(obj, "kind"))
    if group != text_at(obj, "apiVersion").partition("/")[0]:
        return False
    return bool(text_at(obj, "metadata", "uid") or text_at(obj, "metadata", "resourceVersion"))


def list_release_refs(release: Mapping[str, Any]) -> list[ObjectRef]:
    """List the references that `find_live_release` may return for the objects of the live *release*.

    Argo CD prefixes the name of an Application outside its own namespace. Source: InstanceName in argo-cd
    pkg/apis/application/v1alpha1/types.go.
    """
    namespace, name = text_at(release, "metadata", "namespace"), text_at(release, "metadata", "name")
    if release["kind"] == APPLICATION:
        return [ObjectRef(APPLICATION, "", name), ObjectRef(APPLICATION, "", f"{namespace}_{name}")]
    return [ObjectRef(KUSTOMIZATION, namespace, name)]


def application_sources(spec: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the sources of an Application. ``sources`` takes precedence over ``source``."""
    sources = list_at(spec, "sources") or [field_at(spec, "sourceHydrator", "drySource") or spec.get("source")]
    return [source for source in sources if isinstance(source, dict)]


def find_source_path(release: Mapping[str, Any]) -> str:
    """Return the values file or folder in Git that configures *release*, or "" if it names none."""
    spec, paths = mapping_at(release, "spec"), list[str]()
    if release["kind"] == KUSTOMIZATION:
        paths = [text_at(spec, "path")]
    elif release["kind"] == APPLICATION:
        # A chart is what runs the workloads. The sources beside it usually add only Secrets or routes.
        sources = application_sources(spec)
        charts = [source for source in sources if "helm" in source or "chart" in source]
        paths = [_find_configuring_path(source) for source in charts or sources]
    for path in paths:
        normalised = posixpath.normpath(path).lstrip("/")
        if normalised not in ("", "."):
            return normalised
    return ""


def _find_configuring_path(source: Mapping[str, Any]) -> str:
    """Return the last values file of an Application's *source*, since it takes precedence, or else its folder.

    Sources: argo-cd docs/user-guide/helm.md and multiple_sources.md.
    """
    folder = text_at(source, "path")
    for name in map(str, reversed(list_at(source, "helm", "valueFiles"))):
        if "://" in name:
            continue
        if name.startswith("$"):  # in the repository of another source
            return name.partition("/")[2]
        if folder:  # otherwise the file is packed into a remote chart
            return posixpath.join(folder, name)
    return "" if "helm" in source else folder  # the values are in the Application, and others may share the chart

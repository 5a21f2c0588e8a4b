"""Determine the release name and namespace of charts.

The user's options come first, then what a snapshot shows.
"""

import re
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.live_releases import HELM_CHART, HELM_NAME, HELM_NAMESPACE
from gxsim.loader.render.placeholders import ABOUT_PLACEHOLDERS
from gxsim.loader.render.rendering import ChartRelease, Rendering
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import WORKLOAD_KINDS
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence

_RELEASE_PATTERN = re.compile(r"(?:([^=]+)=)?([a-z0-9](?:[a-z0-9-]*[a-z0-9])?)(?:/([a-z0-9](?:[a-z0-9.-]*[a-z0-9])?))?")
_INSTANCE = "app.kubernetes.io/instance"  # helm.sh/docs/chart_best_practices/labels


class ReleaseOptions(NamedTuple):
    """The releases that the user has *given*, the default *namespace* of others, and the cluster's *api_versions*."""

    given: Sequence[ChartRelease] = ()
    namespace: str = ""
    api_versions: frozenset[str] = frozenset()


def parse_release(text: str) -> ChartRelease:
    """Parse ``[CHART=]NAMESPACE[/NAME]``. Raises ScenarioError if *text* is malformed."""
    if match := _RELEASE_PATTERN.fullmatch(text):
        return ChartRelease(*match.groups(""))
    raise ScenarioError(Argument("release", text), "expected [CHART=]NAMESPACE[/NAME], such as shop/api or api=shop")


def check_releases(given: Sequence[ChartRelease], sources: Sequence[Sequence[Rendering]]) -> None:
    """Raise ScenarioError if a *given* release matches no chart, or has a name and matches several."""
    charts = [[rendering for rendering in side if rendering.chart] for side in sources]
    for release in given:
        counts = [sum(rendering.named == release for rendering in side) for side in charts]
        where = Argument("release", str(release))
        if not any(counts):
            names = ", ".join(sorted({rendering.chart for side in charts for rendering in side}))
            problem = f"expected one release for each of the charts {names}"
            raise ScenarioError(where, problem if names else "applies to Helm charts, but no folder has a Chart.yaml")
        if release.name and max(counts) > 1:
            raise ScenarioError(where, f"matches {max(counts)} charts; name the folder of one: FOLDER=NAMESPACE/NAME")


def resolve_releases(sources: Sequence[Sequence[Rendering]], live: Sequence[Document], namespace: str) -> list[Note]:
    """Choose the release of each chart in *sources*, re-render it if needed, and return notes on the choices.

    The release is the one that the *live* objects show, or else one in *namespace*.
    """
    rendered = (rendering for side in sources for rendering in side if rendering.chart and rendering.objects)
    notes = []
    for charts in group_by(rendered, lambda rendering: rendering.match_key).values():
        chart, named = charts[0], charts[0].named or ChartRelease()
        if named.name:
            continue
        shown, wanted = _live_releases(chart, live), named.namespace or namespace
        fitting = {release for release in shown if release[0] == wanted}
        shown = fitting if fitting or named.namespace else shown
        release_namespace, name = min(shown) if len(shown) == 1 else (wanted, "")
        for rendering in charts:
            current = rendering.namespace or DEFAULT_NAMESPACE, rendering.release
            if (release_namespace or DEFAULT_NAMESPACE, name or rendering.release) != current:
                rendering.namespace, rendering.release = release_namespace, name or rendering.release
                rendering.objects = rendering.render()
        reason = f"rendered as release {chart.namespace or DEFAULT_NAMESPACE}/{chart.release}"
        if len(shown) == 1:
            reason += ", as the snapshot suggests"
        elif shown:
            names = sorted("/".join(filter(None, release)) for release in shown)
            reason += f", though the snapshot has {' and '.join(names)}"
        is_doubtful = len(shown) > 1 or bool(live and not shown and not named.namespace and _release_workloads(chart))
        reason = Sentence(reason, "; override with ", Option("--release"))
        notes.append(_note(f"chart {chart.chart}", reason, first=is_doubtful))
    return notes


def _live_releases(chart: Rendering, live: Sequence[Document]) -> set[tuple[str, str]]:
    """Return (namespace, name) of each *live* release that may belong to *chart*. The name is empty if unknown."""
    workloads = [
        workload
        for workload in live
        if workload.kind in WORKLOAD_KINDS and not metadata_value(workload, "ownerReferences")
    ]
    label = re.compile(rf"{re.escape(chart.chart)}-v?\d+\.\d.*")
    if labelled := [
        workload for workload in workloads if label.fullmatch(metadata_value(workload, "labels", HELM_CHART))
    ]:
        return {_helm_release(workload, metadata_value(workload, "labels", _INSTANCE)) for workload in labelled}
    releases_by_workload = [
        {
            _helm_release(workload)
            for workload in workloads
            if workload.kind == kind
            and metadata_value(workload, "name")
            in (name, f"{metadata_value(workload, 'annotations', HELM_NAME)}-{name}")
        }
        for kind, name in _release_workloads(chart)
    ]
    return set.intersection(*releases_by_workload) if releases_by_workload else set()


def _release_workloads(chart: Rendering) -> list[tuple[str, str]]:
    """List (kind, name) of the workloads of *chart* that are in its release namespace."""
    release_namespaces = ("", chart.namespace or DEFAULT_NAMESPACE)
    identities = (rendered.identity for rendered in chart.objects)
    return [
        (kind, name)
        for kind, namespace, name in identities
        if kind in WORKLOAD_KINDS and namespace in release_namespaces
    ]


def _helm_release(live: Document, name: str = "") -> tuple[str, str]:
    """Return the (namespace, name) in the Helm annotations of *live*, defaulting to its namespace and *name*."""
    namespace = metadata_value(live, "annotations", HELM_NAMESPACE) or metadata_value(live, "namespace")
    return namespace, metadata_value(live, "annotations", HELM_NAME) or name


def metadata_value(document: Document, *path: str) -> str:
    """Return the value at *path* below the metadata of *document*, or an empty string."""
    return value_at(document.value, ("metadata", *path))


def _note(subject: str, reason: str, *, first: bool) -> Note:
    about = ABOUT_PLACEHOLDERS if first else ""
    return Note(category=ASSUMED, subject=subject, reason=reason, about=about, first=first)

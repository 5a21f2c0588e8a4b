"""The namespace and name under which a chart is installed: as given, or as a snapshot shows them."""

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.review.source.sources import Sources
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.render.placeholders import ABOUT_STAND_INS
from gxsim.loader.render.rendering import ChartRelease, Rendering
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import REPLACING_PODS

_GIVEN = re.compile(r"(?:([^=]+)=)?([a-z0-9](?:[a-z0-9-]*[a-z0-9])?)(?:/([a-z0-9](?:[a-z0-9.-]*[a-z0-9])?))?")
RUNNING = (*REPLACING_PODS, "CronJob")
# What Helm writes on each object (helm pkg/action/validate.go), and charts (helm.sh/docs/chart_best_practices/labels).
_NAME, _NAMESPACE = "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"
_CHART, _INSTANCE = "helm.sh/chart", "app.kubernetes.io/instance"


class Releases(NamedTuple):
    """The releases that are *given*, the default *namespace* of the others, and the cluster's *api_versions*."""

    given: Sequence[ChartRelease] = ()
    namespace: str = ""
    api_versions: frozenset[str] = frozenset()


def chart_release(text: str) -> ChartRelease:
    """The release that *text* names as ``[CHART=]NAMESPACE[/NAME]``. Raises ScenarioError."""
    if match := _GIVEN.fullmatch(text):
        return ChartRelease(*match.groups(""))
    raise ScenarioError(Argument("release", text), "expected [CHART=]NAMESPACE[/NAME], such as shop/api or api=shop")


def check_releases(given: Sequence[ChartRelease], sources: Sources) -> None:
    """Raise ScenarioError for one of *given* that is of no chart, or whose name is of several."""
    charts = [[one for one in side if one.chart] for side in sources]
    for release in given:
        counts, where = (
            [sum(one.named == release for one in side) for side in charts],
            Argument("release", str(release)),
        )
        if not any(counts):
            names = ", ".join(sorted({one.chart for side in charts for one in side}))
            problem = f"expected one release for each of the charts {names}"
            raise ScenarioError(where, problem if names else "applies to Helm charts, but no folder has a Chart.yaml")
        if release.name and max(counts) > 1:
            raise ScenarioError(where, f"matches {max(counts)} charts; name the folder of one: FOLDER=NAMESPACE/NAME")


def settle_releases(sources: Sources, live: Sequence[Document], namespace: str) -> list[Note]:
    """Render the charts of *sources* as the releases that *live* objects show, else in *namespace*; says how."""
    sides, notes = defaultdict[object, list[Rendering]](list), list[Note]()
    for one in (one for side in sources for one in side if one.chart and one.objects):
        sides[one.place].append(one)
    for charts in sides.values():
        chart, named = charts[0], charts[0].named or ChartRelease()
        if named.name:
            continue
        shown, wanted = _shown_releases(chart, live), named.namespace or namespace
        fitting = {one for one in shown if one[0] == wanted}
        shown = fitting if fitting or named.namespace else shown
        own, name = min(shown) if len(shown) == 1 else (wanted, "")
        for one in charts:
            if (own or DEFAULT_NAMESPACE, name or one.release) != (one.namespace or DEFAULT_NAMESPACE, one.release):
                one.namespace, one.release = own, name or one.release
                one.objects = one.render()
        reason = f"rendered as release {chart.namespace or DEFAULT_NAMESPACE}/{chart.release}"
        if len(shown) == 1:
            reason += ", as the snapshot suggests"
        elif shown:
            reason += f", though the snapshot has {' and '.join(sorted('/'.join(filter(None, one)) for one in shown))}"
        is_doubtful = len(shown) > 1 or bool(live and not shown and not named.namespace and _movable(chart))
        notes.append(_note(f"chart {chart.chart}", f"{reason}; override with --release", first=is_doubtful))
    return notes


def _shown_releases(chart: Rendering, live: Sequence[Document]) -> set[tuple[str, str]]:
    """Namespace and name of each release among *live* that may be of *chart*; the name is empty where none tells."""
    tops = [one for one in live if one.kind in RUNNING and not metadata_of(one, "ownerReferences")]
    label = re.compile(rf"{re.escape(chart.chart)}-v?\d+\.\d.*")
    if labelled := [one for one in tops if label.fullmatch(metadata_of(one, "labels", _CHART))]:
        return {_release_of(one, metadata_of(one, "labels", _INSTANCE)) for one in labelled}
    found = [
        {
            _release_of(one)
            for one in tops
            if one.kind == kind
            and metadata_of(one, "name") in (name, f"{metadata_of(one, 'annotations', _NAME)}-{name}")
        }
        for kind, name in _movable(chart)
    ]
    return set.intersection(*found) if found else set()


def _movable(chart: Rendering) -> list[tuple[str, str]]:
    """Kind and name of the workloads of *chart* that are in the namespace of its release."""
    own = ("", chart.namespace or DEFAULT_NAMESPACE)
    identities = (made.identity for made in chart.objects)
    return [(kind, name) for kind, namespace, name in identities if kind in RUNNING and namespace in own]


def _release_of(live: Document, name: str = "") -> tuple[str, str]:
    namespace = metadata_of(live, "annotations", _NAMESPACE) or metadata_of(live, "namespace")
    return namespace, metadata_of(live, "annotations", _NAME) or name


def metadata_of(document: Document, *path: str) -> str:
    """The text at *path* below the metadata of *document*; empty where there is none."""
    return value_at(document.value, ("metadata", *path))


def _note(subject: str, reason: str, *, first: bool) -> Note:
    return Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_STAND_INS * first, first=first)

"""Read and write the baseline file of ``gxsim bench``."""

import base64
import json
import math
import os
import zlib
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, Final, Literal

from msgspec import UNSET, DecodeError, Meta, Struct, UnsetType, to_builtins
from msgspec.json import decode

from gxsim.commands.changes.review.suite.detection import has_kind
from gxsim.commands.studies.bench.bench_measurement import CaseMeasurement, PodSize, PodsPerNode
from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.reader import read_one
from gxsim.loader.files.typed_values import check_kind, read_typed
from gxsim.model.spec.suite import ALL_FIGURES, BenchSuite
from gxsim.util.atomic_write import write_file
from gxsim.version import VERSION

API_VERSION, KIND = "gxsim/v1alpha1", "BenchBaseline"
UNTIL_REPAIR: Final = "until repair"  # JSON has no infinity
MAX_UNCOMPRESSED_ENTRIES = 300  # a baseline compresses placements with more entries
MAX_PLACEMENT_BYTES = 64 << 20  # decompressed size; enough for a million pods
Amount = Annotated[int, Meta(ge=0, description="a number of at least 0")] | Annotated[float, Meta(ge=0)]
NodeCountsText = Annotated[str, Meta(pattern=r"^([^, ]+( x[0-9]+)?(, |$))*$", description="nodes such as 'a x2, b'")]


class _Case(Struct, kw_only=True, rename="camel"):
    """A case as stored in a baseline. Large ``places`` are compressed into a string."""

    figures: dict[str, Amount]
    quorum: dict[str, int] | None = None
    objectives: dict[str, Amount] | UnsetType = UNSET
    outages: dict[str, Amount | Literal["until repair"] | None] | UnsetType = UNSET  # downtimes in seconds
    speed: Amount | None = None
    reference_pod: PodSize | None = None
    places: dict[str, NodeCountsText] | str | None = None


class _Baseline(Struct, kw_only=True, rename="camel"):
    api_version: str = API_VERSION
    kind: str = KIND
    suite: str = ""
    gxsim: str = VERSION
    cases: dict[str, _Case]


def check_replaceable(path: str | Path) -> None:
    """Raise ScenarioError if the file at *path* holds anything but a baseline. A damaged baseline may be replaced."""
    if os.path.isfile(path) and Path(path).read_bytes().strip() and not has_kind(Path(path), KIND):
        raise ScenarioError(str(path), f"is not a {KIND} and would be overwritten; name another file, or delete it")


def write_baseline(path: str | Path, suite: BenchSuite, measured: Sequence[CaseMeasurement]) -> None:
    """Write *measured* as the baseline. Raises ScenarioError if the file is not a baseline or is not writable."""
    check_replaceable(path)
    cases = {
        case.name: _Case(
            figures=dict(case.figures),
            quorum=dict(case.quorum),
            objectives=dict(case.objectives) or UNSET,
            outages=UNSET
            if case.outages is None
            else {name: UNTIL_REPAIR if down_s == math.inf else down_s for name, down_s in case.outages.items()},
            speed=case.speed,
            reference_pod=case.reference_pod,
            places=_format_placement(case.places),
        )
        for case in measured
    }
    baseline = to_builtins(_Baseline(suite=suite.name, cases=cases))
    write_file(Path(path), [json.dumps(baseline, indent=1).encode(), b"\n"])


def read_baseline(path: str | Path) -> dict[str, CaseMeasurement]:
    """Read the cases of a baseline, by name. Raises ScenarioError with the file, line and field of any problem."""
    if not Path(path).exists():
        raise ScenarioError(str(path), "there is no such file; write it with gxsim bench --update")
    document = read_one(path)
    check_kind(document, KIND, API_VERSION)
    baseline = read_typed(_Baseline, document, document.value)
    return {name: _decode_case(name, case, document) for name, case in baseline.cases.items()}


def read_reference_pods(path: str | Path) -> dict[str, PodSize]:
    """Return the reference pod of each case in a baseline that is about to be replaced, if it can be read."""
    try:
        return reference_pods(read_baseline(path))
    except ScenarioError:
        return {}


def reference_pods(baseline: Mapping[str, CaseMeasurement]) -> dict[str, PodSize]:
    """Return the reference pod of each case of *baseline* that has one."""
    return {name: case.reference_pod for name, case in baseline.items() if case.reference_pod}


def _decode_case(name: str, case: _Case, document: Document) -> CaseMeasurement:
    """Convert a *case* stored in a baseline to its measurements.

    Raises ScenarioError at the invalid field in *document*.
    """
    known = [*ALL_FIGURES]
    metrics = dict(case.figures)
    for metric in metrics:
        if metric not in known:
            raise document.error(("cases", name, "figures", metric), f"unknown metric; {suggest_name(metric, known)}")
    texts = case.places or {}
    if isinstance(texts, str):
        try:
            texts = decode(
                zlib.decompressobj().decompress(base64.b64decode(texts), MAX_PLACEMENT_BYTES),
                type=dict[str, NodeCountsText],
            )
        except ValueError, zlib.error, DecodeError:
            problem = "expected what gxsim bench --update writes; write it again"
            raise document.error(("cases", name, "places"), problem) from None
    places = {key: _parse_node_counts(nodes) for key, nodes in texts.items()}
    outages = None
    if case.outages is not UNSET:
        outages = {key: math.inf if isinstance(down_s, str) else down_s for key, down_s in case.outages.items()}
    return CaseMeasurement(
        name=name,
        figures=metrics,
        quorum=case.quorum or {},
        objectives=case.objectives or {},
        places=places,
        speed=case.speed,
        reference_pod=case.reference_pod,
        outages=outages,
    )


def _format_placement(places: PodsPerNode) -> dict[str, str] | str:
    texts = {key: format_node_counts(nodes) for key, nodes in places.items()}
    return texts if len(texts) <= MAX_UNCOMPRESSED_ENTRIES else _compress(texts)


def _compress(texts: Mapping[str, str]) -> str:
    return base64.b64encode(zlib.compress(json.dumps(texts).encode(), 9)).decode()


def format_node_counts(nodes: Counter[str]) -> str:
    """Format pod counts per node as a baseline stores them, such as ``a x2, b``."""
    return ", ".join(f"{node} x{count}" if count > 1 else node for node, count in sorted(nodes.items()))


def _parse_node_counts(nodes: str) -> Counter[str]:
    """Parse text such as ``a x2, b`` into pod counts per node."""
    counts: Counter[str] = Counter()
    for part in nodes.split(", ") if nodes else ():
        node, times, count = part.rpartition(" x")
        counts[node if times else part] += int(count) if times else 1
    return counts

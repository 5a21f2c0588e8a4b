"""Find the catalogue entry of an image or of a pod template."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import cache, lru_cache
from typing import Any, NamedTuple

from gxsim.model.base.declared_software import DeclaredSoftware
from gxsim.model.catalogue.controllers import CONTROLLERS
from gxsim.model.catalogue.datastores import DATASTORES, VENDOR_AFFIXES
from gxsim.model.catalogue.infrastructure import INFRASTRUCTURE
from gxsim.model.catalogue.software import Category, Scaling, SecondReplica, Software
from gxsim.model.catalogue.store_signs import STORE_SIGNS, StoreSigns
from gxsim.model.catalogue.withdrawn_remedies import STILL_PUBLISHED_IMAGES, WITHDRAWN_IMAGES
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.k8s.remedy_entry import MIGRATION, RemedyEntry

CATALOGUE: tuple[Software, ...] = (*DATASTORES, *INFRASTRUCTURE, *CONTROLLERS)
PROXY_NAME = re.compile("proxy|bouncer|pool|router|exporter")  # these use the port of a datastore without being one
CONFIGURATION_VOLUMES = frozenset({"configMap", "secret", "projected", "downwardAPI"})
CHART_VERSION = re.compile(r"-v?\d+\.\d.*")
# Applications pick a port near 9090 for these, which may happen to be that of Kafka.
OTHER_PROTOCOL = re.compile("metric|prom|monitor|telemetry|health|debug|grpc")
NO_SIGNS = StoreSigns()


class ImageMatch(NamedTuple):
    """An entry, and the one of its ``images`` that matches."""

    software: Software
    pattern: str


def find_software(template: PodTemplate, declared: Sequence[DeclaredSoftware] = ()) -> Software | None:
    """Return what pods of *template* are, judged by their first container that is no sidecar, or None if unknown.

    A Job often borrows an image for its CLI, so check the kind of the workload where that matters. The entries that
    a Model has *declared* come first.
    """
    if declared and (software := find_declared_software(template, declared)):
        return software
    sidecars = []
    for container in template.containers:
        software = find_container_software(container)
        if software and not template.labels.items().isdisjoint(software.background_pods):
            return replace(software, is_background=True)
        if software is None or not software.is_sidecar:
            return software
        sidecars.append(software)
    return min(sidecars, key=lambda software: software.category is Category.SIDECAR, default=None)


def find_declared_software(template: PodTemplate, declared: Sequence[DeclaredSoftware]) -> Software | None:
    """Return the facts of the first of a Model's entries that matches the main container of *template*, or None."""
    match = match_declared_software(template, declared)
    return _as_software(match[0], find_container_software(match[1])) if match else None


def match_declared_software(
    template: PodTemplate, declared: Sequence[DeclaredSoftware]
) -> tuple[DeclaredSoftware, Container] | None:
    """Return the first of a Model's entries that matches the main container of *template*, with that container."""
    containers = (template.manifest.get("spec") or {}).get("containers") or ()
    for container, fields in zip(template.containers, containers, strict=False):
        line = " ".join(map(str, [*(fields.get("command") or ()), *(fields.get("args") or ())]))
        words = {"", *line.split(), *(word.rpartition("/")[2] for word in line.split())}
        for entry in declared:
            if entry.component in words and has_image_pattern(container.image, entry.images):
                return entry, container
        known = find_container_software(container)
        if not (known and known.is_sidecar):
            break
    return None


def _as_software(entry: DeclaredSoftware, known: Software | None) -> Software:
    """Return the facts of *entry*, on top of the *known* ones about the same image."""
    software = known or Software(name="", category=Category.UNKNOWN, images=entry.images, source=entry.source)
    if entry.second_replica:
        software = replace(software, scaling=(Scaling(SecondReplica[entry.second_replica.upper()], entry.source),))
    if entry.high_availability:
        action = entry.high_availability.rstrip(".")
        remedy = RemedyEntry(name="declared", effort=MIGRATION, action=action, downside="", source=entry.source)
        software = replace(software, remedies=(remedy,))
    return replace(software, name=entry.name, is_background=software.is_background or entry.background)


def identify_software(workload: Workload, declared: Sequence[DeclaredSoftware] = ()) -> Software | None:
    """Return what *workload* runs if its image says so, or if its chart confirms what its port suggests."""
    chart = find_chart_name(workload)
    guess = find_store_guess(workload.template, chart=chart)
    confirmed = guess.store if guess and chart in guess.store.images else None
    return find_software(workload.template, declared) or confirmed


def find_chart_name(workload: Workload) -> str:
    """Return the name of the Helm chart in the labels of *workload*; empty if there is none."""
    return read_chart_name(workload.labels)


def read_chart_name(labels: Mapping[str, str]) -> str:
    """Return the name of the Helm chart in the *labels* of any object; empty if there is none."""
    return CHART_VERSION.sub("", _read_chart_label(labels))


def read_chart_version(labels: Mapping[str, str]) -> str:
    """Return the version of the Helm chart in the *labels* of any object; empty if there is none."""
    match = CHART_VERSION.search(_read_chart_label(labels))
    return match[0].removeprefix("-") if match else ""


def _read_chart_label(labels: Mapping[str, str]) -> str:
    return labels.get("helm.sh/chart") or labels.get("chart", "")


def list_image_names(template: PodTemplate) -> list[str]:
    """Return the catalogue's name for each known image of *template*, whatever its registry or vendor."""
    matches = (match_image(container.image) for container in template.containers)
    return [match.pattern for match in matches if match]


def has_withdrawn_image(template: PodTemplate) -> bool:
    """Return True if a container of *template* has an image that its vendor no longer serves from that address."""
    return any(is_withdrawn_image(container.image) for container in (*template.init_containers, *template.containers))


def is_withdrawn_image(image: str) -> bool:
    """Return True if the vendor of *image* no longer serves it from that address."""
    is_published = Container(name="", image=image).image_name in STILL_PUBLISHED_IMAGES
    return not is_published and any(fnmatchcase(image, pattern) for pattern in WITHDRAWN_IMAGES)


def guess_datastore(template: PodTemplate) -> Software | None:
    """Return the datastore that the unknown main container of *template* seems to run, as a custom image would.

    This is too weak to simulate by, but enough to withhold advice.
    """
    guess = find_store_guess(template)
    return guess.store if guess else None


def find_store_guess(template: PodTemplate, service_ports: Iterable[int] = (), chart: str = "") -> StoreGuess | None:
    """Like ``guess_datastore``, but also return the evidence. Services send to the *service_ports* of these pods."""
    if find_software(template):
        return None
    manifests = (template.manifest.get("spec") or {}).get("containers") or ()
    for container, manifest in zip(template.containers, manifests, strict=False):
        if find_container_software(container) is None:  # any known container before it is a sidecar
            if PROXY_NAME.search(container.image_name):
                return None
            return guess_store_in(manifest, service_ports, has_volume=_has_data_volume(template, manifest), chart=chart)
    return None


def _has_data_volume(template: PodTemplate, container: Mapping[str, Any]) -> bool:
    """Return True if pods of *template* have a volume for more than configuration. *container* is the main one."""
    volumes = (template.manifest.get("spec") or {}).get("volumes") or ()
    names = {volume.get("name") for volume in volumes}
    has_claim_template = any(mount.get("name") not in names for mount in container.get("volumeMounts") or ())
    return has_claim_template or any(CONFIGURATION_VOLUMES.isdisjoint(volume) for volume in volumes)


def list_software(template: PodTemplate) -> Iterator[Software]:
    """Yield the entry of each known container of *template*, in order, sidecars included."""
    return filter(None, map(find_container_software, template.containers))


def find_container_software(container: Container) -> Software | None:
    """Return the entry of the image of *container*, or None."""
    match = match_image(container.image)
    return match.software if match else None


@lru_cache(maxsize=1 << 16)  # 1,000 nodes can run 10,000 images, which are read in turn
def match_image(image: str) -> ImageMatch | None:
    """Return the entry with the most specific pattern that matches *image*, or None."""
    segments = _segments(image)
    by_name, wildcards = _index()
    candidates = (*by_name.get(segments[-1], ()), *(match for text, match in wildcards if text in image))
    for match in candidates:
        if _matches(segments, match.pattern):
            return match
    upstream = by_name.get(VENDOR_AFFIXES.sub("", segments[-1]), ())
    return next((match for match in upstream if match.software in DATASTORES), None)


def has_image_pattern(image: str, patterns: Iterable[str]) -> bool:
    """Return True if *image* matches one of *patterns*, which are written like ``Software.images``."""
    return any(_matches(_segments(image), pattern) for pattern in patterns)


def _segments(image: str) -> list[str]:
    *folders, name = image.partition("@")[0].split("/")
    return [*folders, name.partition(":")[0]]


def _matches(segments: list[str], pattern: str) -> bool:
    if pattern.endswith("/*"):
        return pattern.removesuffix("/*") in segments[:-1]
    parts = pattern.split("/")
    ending = segments[-len(parts) :]
    return len(ending) == len(parts) and all(map(fnmatchcase, ending, parts, strict=True))


@cache
def _index() -> tuple[dict[str, list[ImageMatch]], list[tuple[str, ImageMatch]]]:
    """Index the patterns, longest first: by their last segment, or by their longest literal text if that has a ``*``.

    Most images then need no pattern to be compiled.
    """
    by_name: dict[str, list[ImageMatch]] = {}
    wildcards = []
    matches = [ImageMatch(software, pattern) for software in CATALOGUE for pattern in software.images]
    for match in sorted(matches, key=lambda match: -len(match.pattern)):
        name = match.pattern.rpartition("/")[2]
        if "*" in name:
            wildcards.append((max(match.pattern.split("*"), key=len), match))
        else:
            by_name.setdefault(name, []).append(match)
    return by_name, wildcards


class StoreGuess(NamedTuple):
    """A datastore, and the *sign* that suggests it, such as ``port 9092``."""

    store: Software
    sign: str


def guess_store_in(
    container: Mapping[str, Any], other_ports: Iterable[int] = (), *, has_volume: bool = True, chart: str = ""
) -> StoreGuess | None:
    """Return the datastore that the manifest of *container* suggests. It also listens on *other_ports*.

    Unless its pod *has_volume* for data, a port alone suggests none: proxies and web servers use the same numbers.
    The name of its container, image or Helm *chart* then has to agree.
    """
    ports = {*other_ports, *_list_ports(container)}
    variables = {variable.get("name") for variable in container.get("env") or ()}
    # Only the first word is a program. Later ones may be host names, such as redis-server.
    words = [*(container.get("command") or ()), *(container.get("args") or ())]
    program = str(words[0]).rpartition("/")[2] if words else ""
    name_words = set(re.findall("[a-z0-9]+", f"{container.get('name')} {container.get('image')} {chart}".lower()))
    for store in DATASTORES:
        signs = STORE_SIGNS.get(store.name, NO_SIGNS)
        is_hinted = not (name_words.isdisjoint(store.images) and variables.isdisjoint(signs.shared_variables))
        store_ports = [store.client_port] if store.client_port else []
        store_ports += signs.ports
        if is_hinted:
            store_ports += signs.shared_ports
        elif not has_volume:
            store_ports = []
        sign = _find_sign(store_ports, ports, "port ") or _find_sign(signs.variables, variables)
        sign = sign or _find_sign(signs.programs, [program])
        if sign:
            return StoreGuess(store, sign)
    return None


def _list_ports(container: Mapping[str, Any]) -> Iterator[int]:
    """Yield the declared ports, except those whose name shows that they serve no data."""
    for port in container.get("ports") or ():
        if not OTHER_PROTOCOL.search(str(port.get("name") or "")):
            yield port.get("containerPort")


def _find_sign(signs: Iterable[int | str], present: Collection[object], label: str = "") -> str:
    for sign in signs:
        if sign in present:
            return f"{label}{sign}"
    return ""

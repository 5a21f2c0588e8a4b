"""The words and settings that gxsim reads in variables, arguments and annotations. A saved cluster keeps these.

Most are the ``known_words`` of the catalogue, so a new entry needs nothing here. Nor does a reader elsewhere that
takes an amount, a switch, an address or a file name. One that takes free text must add the name of its setting.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from typing import Any

from msgspec import Struct

from gxsim.commands.inputs.snapshot import public_words as public
from gxsim.commands.inputs.snapshot.values import ANNOTATIONS, FLAGS, PARAMETERS
from gxsim.kube.apiserver.limit_range import LIMIT_RANGER_ANNOTATION
from gxsim.kube.apiserver.pod_security_checks import APP_ARMOR, SECCOMP, SECCOMP_OF_POD
from gxsim.kube.datastores.replication import HINTS, PROGRAMS, REPLICATION_TERMS
from gxsim.loader.objects.announcements import POOL_ANNOTATIONS
from gxsim.loader.objects.hooks import HOOKS
from gxsim.loader.objects.ingress_annotations import CLASS_ANNOTATION, WITH_VALUE
from gxsim.loader.operators.ceph_pools import DATA_POOL
from gxsim.loader.operators.documents import read_profiles
from gxsim.model.catalogue.app_servers import APP_SERVERS
from gxsim.model.catalogue.datastores import DATASTORES
from gxsim.model.catalogue.injectors import COLLECTOR_OPT_IN, NODE_SELECTOR_ANNOTATIONS
from gxsim.model.catalogue.known_words import collect_words, known_settings, known_words, normalise_word
from gxsim.model.catalogue.store_settings import UNSEALER_WORDS
from gxsim.model.catalogue.tracing import INJECT_ANNOTATION_PREFIX, SCRAPE_PATH_ANNOTATION
from gxsim.model.k8s.node import K3S_ARGUMENTS
from gxsim.model.k8s.replica_storage import VOLUME_SETTINGS
from gxsim.simulation.dependencies.name_matcher import SERVICE_NAME_VARIABLES

# The flags of the control plane, of ingress controllers, of Prometheus and of kube-state-metrics that take free text.
_OTHER_SETTINGS = """
    feature-gates enable-admission-plugins eviction-hard ingress-class service.name enable-feature web.route-prefix
    config.file resources namespaces namespaces-denylist metric-allowlist metric-denylist metric-labels-allowlist
""".split()
# The settings of storage drivers that no profile names. NFS drivers have the first.
_DRIVER_SETTINGS = ("server", DATA_POOL, *VOLUME_SETTINGS, *PARAMETERS)
# Heuristics search for these inside other words, as in --initial-cluster or uvicorn.workers.UvicornWorker.
HINT = re.compile(
    "|".join((REPLICATION_TERMS.pattern, HINTS.pattern, *UNSEALER_WORDS, "uvicorn|gevent|eventlet|aiohttp")),
    re.IGNORECASE,
)
_READ_ANNOTATIONS = frozenset(
    (
        *(ANNOTATIONS.keys() - {K3S_ARGUMENTS}),
        *(*HOOKS, *POOL_ANNOTATIONS, *NODE_SELECTOR_ANNOTATIONS, *WITH_VALUE, CLASS_ANNOTATION, COLLECTOR_OPT_IN),
        *(SCRAPE_PATH_ANNOTATION, SECCOMP_OF_POD, LIMIT_RANGER_ANNOTATION, "defaultVolumeType"),
        *("argocd.argoproj.io/sync-options", "helm.sh/resource-policy", "helm.sh/hook-delete-policy"),
    )
)
_READ_ANNOTATION_PREFIXES = ("gxsim/", APP_ARMOR, SECCOMP, INJECT_ANNOTATION_PREFIX)
_NAMING_FIELDS = frozenset({"name", "namespace", "serviceName", "subdomain", "image", "mountPath", "subPath", "key"})


class Vocabulary(Struct, frozen=True, eq=False):
    """Public ``words``, the ``settings`` whose text is read, and the top ``directories`` that paths start with."""

    words: frozenset[str]
    settings: frozenset[str]
    directories: frozenset[str]

    def has_word(self, word: str) -> bool:
        return normalise_word(word) in self.words

    def has_text_setting(self, name: str) -> bool:
        return normalise_word(name) in self.settings

    def has_known_setting(self, name: str) -> bool:
        """Return True if gxsim reads the setting *name*, be it only a number or a path."""
        return self.has_text_setting(name) or normalise_word(name.removesuffix(":")) in known_settings()


def is_read_annotation(key: str) -> bool:
    """Return True if gxsim reads the text of the annotation *key*."""
    return key in _READ_ANNOTATIONS or key.startswith(_READ_ANNOTATION_PREFIXES)


def build_vocabulary(objects: Iterable[Mapping[str, Any]], declarations: Sequence[Any] = ()) -> Vocabulary:
    """Return gxsim's own words, those of the user's *declarations*, such as a Model, and the names in *objects*.

    The names are saved anyway, so it reveals nothing if a setting repeats one.
    """
    names = set[str]()
    for obj in objects:
        _collect_names(obj, names)
    words = collect_words([*names, *(part for name in names for part in name.split("-")), declarations])
    directories = {name.split("/")[1] for name in names if name.startswith("/")}
    known = _built_in_vocabulary()
    return Vocabulary(known.words | words, known.settings, known.directories | directories)


@cache
def _built_in_vocabulary() -> Vocabulary:
    options = [option for server in APP_SERVERS for option in (server.profiles, server.included_profiles)]
    settings = [*FLAGS, *public.AUTOSCALER_FLAGS, *SERVICE_NAME_VARIABLES, *_OTHER_SETTINGS]
    settings += (name for option in options for name in (*option.flags, *option.variables))
    settings += (store.any_member.group_variable for store in DATASTORES if store.any_member)
    words = known_words() | collect_words((PROGRAMS, read_profiles(()), *public.PROGRAMS, settings, _DRIVER_SETTINGS))
    return Vocabulary(words, frozenset(map(normalise_word, settings)), frozenset({*public.DIRECTORIES, "dev"}))


def _collect_names(value: Any, names: set[str]) -> None:
    """Add the names, labels, images and mount points in *value*, a part of an object, to *names*."""
    if isinstance(value, list):
        for part in value:
            _collect_names(part, names)
    elif isinstance(value, dict):
        for field, part in value.items():
            if isinstance(part, str):
                if field in _NAMING_FIELDS:
                    names.add(part)
            elif field == "labels" and isinstance(part, dict):
                names.update(map(str, part.values()))
            elif field not in ("status", "managedFields", "annotations"):
                _collect_names(part, names)

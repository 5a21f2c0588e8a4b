"""The words that the catalogue and gxsim's heuristics look for in settings. They are public, and so no credentials."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import fields, is_dataclass
from functools import cache, lru_cache
from typing import Any

from gxsim.model.catalogue.app_servers import APP_SERVERS, RUNTIMES, WRAPPERS, ServerOption
from gxsim.model.catalogue.lookup import CATALOGUE
from gxsim.model.catalogue.store_rules import Setting
from gxsim.model.catalogue.store_settings import DEV_MODE_FLAG
from gxsim.model.catalogue.store_signs import STORE_SIGNS
from gxsim.model.catalogue.tracing import RATIO_SAMPLERS

# These decide whether a script waits for a Service, tolerates its failure, writes files, sleeps or stops a server.
_SCRIPT_WORDS = """
    sh bash ash dash zsh busybox env source exec export local readonly set if then else elif fi for in while until do
    done case esac break continue exit return function test trap wait sleep echo printf date logger touch rm ln cp mv
    cat sed tee grep awk head tail cut tr seq mkdir chmod chown timeout hostname envsubst gomplate confd kill pkill
    killall term quit int sigterm sigquit sigint sigkill stop graceful-stop shutdown quitquitquit status nginx openresty
    apachectl apache2ctl httpd pg_ctl caddy kong supervisord entrypoint nc ncat netcat telnet nslookup dig getent hosts
    ping curl wget wait4x dockerize wait-for wait-for-it pg_isready psql pg_dump mysql mysqladmin mysqldump mariadb
    mariadb-admin redis-cli valkey-cli
""".split()
_VALUES = """
    true false yes no on off t f enable enabled disable disabled none null auto default tcp udp http https localhost
    svc cluster.local server agent servicelb couchdb allkeys-lru allkeys-lfu allkeys-random
    docker.io ghcr.io quay.io gcr.io registry.k8s.io public.ecr.aws
""".split()
_WORD = re.compile(r"(?<!\\)[A-Za-z0-9][\w-]*")  # A backslash starts a class of characters in a pattern.
_SEPARATORS = str.maketrans("_.", "--")
MAX_SPACES = 3  # A text with more is a sentence, and no name.


@lru_cache(maxsize=1 << 14)
def normalise_word(word: str) -> str:
    """Spell ``--max-connections``, ``MAX_CONNECTIONS`` and ``max.connections`` alike."""
    return word.lstrip("-").lower().translate(_SEPARATORS)


def collect_words(source: Any) -> frozenset[str]:
    """Return the normalised names in *source*, a tree of dataclasses and containers, and the words in those names."""
    names = (part for part in _walk(source) if isinstance(part, str) and part.count(" ") <= MAX_SPACES)
    return frozenset(normalise_word(word) for name in names for word in (name, *_WORD.findall(name)))


@cache
def known_words() -> frozenset[str]:
    """Return all known words, normalised."""
    others = (WRAPPERS, DEV_MODE_FLAG, RATIO_SAMPLERS, _SCRIPT_WORDS, _VALUES)
    return collect_words((CATALOGUE, STORE_SIGNS, APP_SERVERS, RUNTIMES, others))


@cache
def known_settings() -> frozenset[str]:
    """Return the normalised flags, keys and variables of datastores and application servers."""
    names = list[str]()
    for part in _walk((CATALOGUE, APP_SERVERS)):
        if isinstance(part, Setting):
            names += (*part.keys, *part.variables)
        elif isinstance(part, ServerOption):
            names += (*(flag for flag in part.flags if flag.startswith("--")), *part.variables)
    return frozenset(map(normalise_word, names))


def _walk(value: Any) -> Iterator[Any]:
    yield value
    if is_dataclass(value):
        value = [getattr(value, field.name) for field in fields(value) if field.name != "source"]
    elif isinstance(value, Mapping):
        value = list(value.values())
    for part in value if isinstance(value, list | tuple) else ():
        yield from _walk(part)

"""Give pseudonyms to the names that Flux took from a Secret, before anything can quote them.

An answer names hosts, images and labels, and a saved cluster keeps them. Other text from a Secret appears in no answer,
and is redacted when a cluster is saved. A name stays if the input shows it anyway, because it then refers to something.
So do the fields that select nodes, classes and other objects, where a pseudonym would change the result.
"""

import base64
import ipaddress
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from gxsim.kube.apiserver.redaction import keep_redactions
from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.loader.files.documents import Document
from gxsim.loader.gitops.releases import key_of
from gxsim.loader.render.unrendered import Unrendered
from gxsim.model.catalogue.known_words import known_words, normalise_word
from gxsim.util.credentials import REDACTED, digest_value, is_amount
from gxsim.util.nested_fields import mapping_at

# All text below these fields is free, an address or a label.
_REPLACED_FIELDS = re.compile(
    r"env|args|command|annotations|data|stringData|parameters|volumeAttributes|httpGet|mountOptions|labels|matchLabels"
    r"|(?:label|pod|namespace)Selector|selector|hosts?|hostnames?|hostAliases|externalName|nfs|match|path|url"
    r"|loadBalancerIP|externalIPs|ip|addresses|tls"
)
_NAME = re.compile(r"[A-Za-z0-9][\w.-]{4,}[A-Za-z0-9]")
_HOST = re.compile(r"(?:://|@|@tcp\(|(?i:host|server)=)([\w.-]+)(?![^\s/]*@)|([\w.-]+):\d")
_PLAIN_WORD = re.compile(r"[A-Za-z]{1,11}|\d+")  # such as production, which decides more often than it is secret
MIN_MASKED_LENGTH = 8  # A shorter value may be any word of a message.
# It has an address for each digest, and is part of 198.18.0.0/15, which is reserved for benchmarks (RFC 2544).
_IP_RANGE = ipaddress.ip_network("198.18.0.0/16")


class SecretNames:
    """Replaces the names in *values* from Secrets.

    *holders* are the objects that may hold them, and *others* the rest of the input.
    """

    def __init__(self, values: Collection[str], holders: Sequence[Document], others: Sequence[Document]):
        self._values = sorted(values, key=lambda value: (-len(value), value))
        self._live = {key_of(document): document for document in others if document.is_live}
        object_names = {name for document in (*holders, *others) for name in key_of(document)[1:]}
        shown = (repr(document.value) for document in others if document.kind not in ("Secret", "Pod"))
        public_text = "\n".join([*object_names, *shown])
        names = {name for value in values for name in _list_names(value)}
        private = [name for name in names if name not in public_text and not _names_a_service(name, object_names)]
        longest_first = sorted(private, key=lambda name: (-len(name), name))
        self._pattern = re.compile("|".join(map(_build_pattern, longest_first)) or "(?!)")

    def replace_in_object(self, document: Document) -> Document:
        """Return *document* with pseudonyms. A value that a snapshot has redacted becomes equal to that."""
        if document.kind == "Secret" and (data := mapping_at(document.value, "data")):  # Pods read hosts from it.
            replaced = {key: self._replace_encoded(encoded) for key, encoded in data.items()}
            document = document.with_value({**document.value, "data": replaced})
        if not self._pattern.search(repr(document.value)):
            return document
        live = self._live.get(key_of(document))
        value = keep_redactions(live.value, document.value) if live else document.value
        return document.with_value(self._replace(value, "", is_replaced=False))

    def replace_in_gap(self, entry: Unrendered) -> Unrendered:
        """Return *entry* without the values that its source or the error of a tool may quote."""
        remote = entry.remote and entry.remote._replace(repository=self._mask(entry.remote.repository))
        return replace(entry, detail=self._mask(entry.detail), remote=remote)

    def _replace_encoded(self, encoded: Any) -> Any:
        try:
            text = base64.b64decode(encoded).decode()
        except TypeError, ValueError:
            return encoded
        replaced, count = self._pattern.subn(_build_pseudonym, text)
        return base64.b64encode(replaced.encode()).decode() if count else encoded

    def _mask(self, text: str) -> str:
        text = self._pattern.sub(_build_pseudonym, text)
        for value in self._values:
            if not _NAME.fullmatch(value) and len(value) >= MIN_MASKED_LENGTH:
                text = text.replace(value, REDACTED)
        return text

    def _replace(self, value: Any, field: str, *, is_replaced: bool) -> Any:
        is_replaced = is_replaced or bool(_REPLACED_FIELDS.fullmatch(field))
        if isinstance(value, dict):
            return {key: self._replace(part, str(key), is_replaced=is_replaced) for key, part in value.items()}
        if isinstance(value, list):
            return [self._replace(part, field, is_replaced=is_replaced) for part in value]
        if isinstance(value, str) and field == "image" and "/" in value:  # Its last part identifies the software.
            registry, _, program = value.rpartition("/")
            return f"{self._pattern.sub(_build_pseudonym, registry)}/{program}"
        return self._pattern.sub(_build_pseudonym, value) if is_replaced and isinstance(value, str) else value


def _list_names(value: str) -> Iterator[str]:
    """Yield *value* if it is one name, and otherwise the hosts in it. Amounts and known words are no names."""
    hosts: Iterable[str] = (match[1] or match[2] for match in _HOST.finditer(value))
    for name in (value,) if _NAME.fullmatch(value) else hosts:
        if is_ip_address(name):
            is_public = name.startswith(("0.", "127."))
        else:
            is_public = is_amount(name) or bool(_PLAIN_WORD.fullmatch(name)) or normalise_word(name) in known_words()
        if _NAME.fullmatch(name) and not is_public:
            yield name


def _names_a_service(host: str, object_names: Collection[str]) -> bool:
    """Return True for a cluster DNS name, such as ``db.shop.svc`` or ``db-0.db``."""
    labels = host.split(".")
    return "svc" in labels[1:] or (len(labels) > 1 and all(label in object_names for label in labels[1:]))


def _build_pattern(name: str) -> str:
    return rf"(?<![\d.]){re.escape(name)}(?!\d)" if is_ip_address(name) else re.escape(name)


def _build_pseudonym(match: re.Match[str]) -> str:
    """Return a valid host name or address that depends only on the matched one."""
    digest = digest_value(match[0])
    if is_ip_address(match[0]):
        return str(_IP_RANGE[int(digest, 16)])
    return f"secret-{digest}.invalid" if "." in match[0] else f"secret-{digest}"

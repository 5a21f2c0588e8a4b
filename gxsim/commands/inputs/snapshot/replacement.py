"""Assign pseudonyms to the words and IP addresses of a snapshot.

Each word has one pseudonym everywhere, so related names stay related: the pod ``shop-0`` becomes ``t31-0``, and its PVC
``logs-shop-0`` becomes ``l17-t31-0``. Pseudonyms sort like the original words, also relative to the words that are
kept, because gxsim's scheduler breaks ties by node name. Words are therefore marked first, and replaced once all are
known.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache
from ipaddress import ip_address
from itertools import count, product
from string import ascii_lowercase, digits
from typing import Any

from msgspec import Struct, field

from gxsim.analysis.failures.targets.applications import CONTROL_PLANE_PODS
from gxsim.commands.inputs.snapshot.public_words import IN_NAMES, NAMES
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.kubelet.node_local_data import DATA_NAMES

WORD_MARK, ADDRESS_MARK, END = "\ue000", "\ue001", "\ue002"  # private-use characters, invalid in object names
NETWORK_MARK = "\ue003"
MARKED = re.compile(f"([{WORD_MARK}{ADDRESS_MARK}{NETWORK_MARK}])([^{END}]*){END}")
WORD = re.compile(r"[^\W_]+")
REPLACEMENT = re.compile(r"[a-z]+\d+")
NUMBERED = re.compile(r"(.+)-(\d{1,3})")  # a name with an ordinal, as in a StatefulSet
DATA, BACKUP = "-data", "-backup"  # suffixes for the pseudonyms of words by which gxsim recognises data and backups


class NameMarker(Struct, frozen=True):
    """Marks the private words in names.

    Ordinals are kept for pods of ``stateful_sets`` and for those in ``members``. The ``static_pods`` of the control
    plane keep the name of their component.
    """

    stateful_sets: Collection[str]
    members: Collection[str]
    static_pods: Collection[str] = ()
    marked: dict[str, str] = field(default_factory=dict)

    def mark(self, text: str) -> str:
        """Return *text* with each private word wrapped in markers, which are later replaced with pseudonyms.

        Public words and the ordinal of a StatefulSet pod stay unmarked.
        """
        if text not in self.marked:
            member = NUMBERED.fullmatch(text)
            components = (name for name in CONTROL_PLANE_PODS if text.startswith(f"{name}-"))
            if text in self.static_pods and (component := next(components, "")):
                self.marked[text] = f"{component}-{self.mark(text.removeprefix(f'{component}-'))}"
            elif member and self._is_member(text, member[1]):
                self.marked[text] = f"{self.mark(member[1])}-{member[2]}"
            else:
                parts = enumerate(IN_NAMES.split(text))  # odd parts are public
                self.marked[text] = "".join(part if i % 2 else WORD.sub(_marked, part) for i, part in parts)
        return self.marked[text]

    def _is_member(self, text: str, without_number: str) -> bool:
        """Return True if *text* is or ends in the name of a pod with an ordinal, as PVC names do."""
        return any(end in self.members for end in _suffixes(text)) or any(
            end in self.stateful_sets for end in _suffixes(without_number)
        )


def _suffixes(text: str) -> Iterator[str]:
    """Yield *text* and each suffix of it that follows a hyphen."""
    parts = text.split("-")
    return ("-".join(parts[index:]) for index in range(len(parts)))


def mark_word(text: str) -> str:
    """Mark all of *text* as one word, which reveals only whether it equals another."""
    return f"{WORD_MARK}{text}{END}" if text else text


def mark_address(text: str) -> str:
    """Mark an IP address, unless it is a loopback or unspecified one. Raise ValueError if it is no address."""
    ip = ip_address(text)
    return text if ip.is_loopback or ip.is_unspecified else f"{ADDRESS_MARK}{ip}{END}"


def mark_network(text: str) -> str:
    """Mark the first address of a CIDR range, so that the addresses in that range stay in it."""
    return f"{NETWORK_MARK}{ip_address(text)}{END}"


def _marked(word: re.Match[str]) -> str:
    return mark_word(word[0])


# ---- replacements ---------------------------------------------------------------------------------------------------


def assign_pseudonyms(text: str, known: Mapping[str, str]) -> dict[str, str]:
    """Map each marked word and address in *text* to a pseudonym, keeping those that are already *known*."""
    marked = set(MARKED.findall(text))
    unassigned = {(mark, word) for mark, word in marked if word not in known}
    words = [word for mark, word in unassigned if mark == WORD_MARK]
    addresses = sorted({word for mark, word in unassigned if mark != WORD_MARK}, key=_address_sort_key)
    result = dict(known)
    result |= {word: f"{new}{_pseudonym_suffix(word)}" for word, new in _order_preserving_pseudonyms(words, known)}
    if any(mark == NETWORK_MARK for mark, _ in marked):
        return result | _prefix_preserving_pseudonyms(addresses, known)
    numbers = count(1 + sum(not REPLACEMENT.match(new) for new in known.values()))
    return result | {ip: _private_address(ip, next(numbers)) for ip in addresses}


def _pseudonym_suffix(word: str) -> str:
    """Return the suffix that keeps a word recognisable as data or as a backup; empty for other words."""
    return DATA if word.endswith(DATA_NAMES) else BACKUP if BACKUP in word else ""


def _order_preserving_pseudonyms(words: Collection[str], known: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield each of *words* with a pseudonym that keeps its sort order relative to public and *known* words."""
    others = {name: name for name in _boundary_names()}
    others |= {word: match[0] for word, new in known.items() if (match := REPLACEMENT.match(new))}
    taken, low, group = {*words, *known}, "", list[str]()
    for word in sorted({*words, *others}):
        if word not in others:
            group.append(word)
            continue
        yield from zip(group, _pseudonyms_between(len(group), low, others[word], taken), strict=True)
        low, group = others[word], []
    yield from zip(group, _pseudonyms_between(len(group), low, "", taken), strict=True)


def _pseudonyms_between(number: int, low: str, high: str, taken: Collection[str]) -> Iterator[str]:
    """Return *number* ascending pseudonyms between *low* and *high* (empty for no bound) that are not *taken*."""
    if REPLACEMENT.fullmatch(low):
        first = _digit_prefix_between(low, high)
    elif REPLACEMENT.fullmatch(high):
        first = _digit_prefix_between(high.rstrip(digits), high)
    else:
        first = _letter_prefix_between(low, high)
    for width in count(len(str(number))):
        words = [f"{first}{i:0{width}}" for i in range(1, number + 1)]
        if not any(word in taken for word in words):
            return iter(words)
    raise AssertionError


def _digit_prefix_between(begin: str, high: str) -> str:
    """Return a prefix that sorts between *begin* and *high* whatever digits follow it.

    For example, ``x120`` lies between ``x12`` and ``x121``.
    """
    rest = high.removeprefix(begin) if high.startswith(begin) else ""
    return begin + "0" * (len(rest) - len(rest.lstrip("0")) + 1)


def _letter_prefix_between(low: str, high: str) -> str:
    """Return one or two letters that, followed by any digits, sort between *low* and *high*; empty if none do."""
    candidates = ("".join(letters) for length in (1, 2) for letters in product(ascii_lowercase, repeat=length))
    return next((prefix for prefix in candidates if low < f"{prefix}0" and (not high or f"{prefix}:" < high)), "")


@cache
def _boundary_names() -> tuple[str, ...]:
    """Return the sorted public names between which pseudonyms must sort.

    A name is skipped if no pseudonym fits between it and its predecessor.
    """
    names = [""]
    for name in sorted(NAMES):
        if _letter_prefix_between(names[-1], name):
            names.append(name)
    return tuple(names[1:])


def substitute_pseudonyms(text: str, replacements: Mapping[str, str]) -> str:
    """Replace each marked word and address in *text* with its pseudonym."""
    return MARKED.sub(lambda match: replacements[match[2]], text)


def _address_sort_key(address: str) -> Any:
    ip = ip_address(address)
    return ip.version, int(ip)


def _private_address(original: str, number: int) -> str:
    """Return the *number*-th private address of the same family as *original* (RFC 1918 or RFC 4193)."""
    first = "fd00::" if ip_address(original).version == 6 else "10.0.0.0"
    return str(ip_address(first) + number)


def _prefix_preserving_pseudonyms(addresses: Sequence[str], known: Mapping[str, str]) -> dict[str, str]:
    """Assign prefix-preserving pseudonyms: any two *addresses* share as many leading bits as before.

    Where two first differ, the lower one continues like 10.0.0.0 or fd00::. Raise ScenarioError if the *known*
    pseudonyms were not assigned in this way.
    """
    # whether the bit after a prefix flips, by (IP version, remaining bits, prefix)
    flips: dict[tuple[int, int, int], int] = {}

    def replaced(original: str, wanted: str) -> str:
        ip, like, bits = ip_address(original), int(ip_address(wanted)), 0
        for rest in reversed(range(ip.max_prefixlen)):
            bits |= flips.setdefault((ip.version, rest, int(ip) >> rest + 1), (int(ip) ^ like) & 1 << rest)
        return str(type(ip)(int(ip) ^ bits))

    if any(replaced(old, new) != new for old, new in known.items() if is_ip_address(old) and is_ip_address(new)):
        problem = "its addresses predate a NetworkPolicy with an ipBlock and would change what that policy allows"
        raise ScenarioError("the names file", f"{problem}; use a new file")
    return {ip: replaced(ip, _private_address(ip, 0)) for ip in addresses}

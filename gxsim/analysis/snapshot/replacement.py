"""Names and addresses of a cluster, marked for what will stand for them in a file that others may read.

Each word of a name has one replacement everywhere, such as ``e12``, so that names which belong together still do: the
pod ``shop-0`` becomes ``t31-0``, and its claim ``logs-shop-0`` becomes ``l17-t31-0``. Replacements sort as the words
do, also among the words that stay, because the scheduler of gxsim takes the first of equal nodes by name. So they are
made last, when all words are known.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from ipaddress import ip_address
from itertools import count, product
from string import ascii_lowercase, digits
from typing import Any

from gxsim.analysis.snapshot.public_words import IN_NAMES, NAMES
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.syntax import is_address
from gxsim.kube.kubelet.empty_dirs import DATA_NAMES

WORD_MARK, ADDRESS_MARK, END = "\ue000", "\ue001", "\ue002"  # for private use: no API server accepts them in a name
NETWORK_MARK = "\ue003"
MARKED = re.compile(f"([{WORD_MARK}{ADDRESS_MARK}{NETWORK_MARK}])([^{END}]*){END}")
WORD = re.compile(r"[^\W_]+")
REPLACEMENT = re.compile(r"[a-z]+\d+")
NUMBERED = re.compile(r"(.+)-(\d{1,3})")  # the member of a StatefulSet, or the like
DATA, BACKUP = "-data", "-backup"  # end what stands for a word by which gxsim knows data, and copies of data


@dataclass(frozen=True, slots=True)
class Names:
    """Marks names. Numbers of pods stay: of those of ``stateful_sets``, and of ``members`` by their whole name."""

    stateful_sets: Collection[str]
    members: Collection[str]
    marked: dict[str, str] = field(default_factory=dict)

    def mark(self, text: str) -> str:
        """*text* with each of its words marked, but for those of Kubernetes itself and of known software."""
        if text not in self.marked:
            member = NUMBERED.fullmatch(text)
            if member and self._is_member(text, member[1]):
                self.marked[text] = f"{self.mark(member[1])}-{member[2]}"
            else:
                parts = enumerate(IN_NAMES.split(text))  # every second one is public
                self.marked[text] = "".join(part if i % 2 else WORD.sub(_marked, part) for i, part in parts)
        return self.marked[text]

    def _is_member(self, text: str, without_number: str) -> bool:
        """Whether *text* is the name of a member, or ends in one: claims are named after their pods."""
        return any(end in self.members for end in _ends(text)) or any(
            end in self.stateful_sets for end in _ends(without_number)
        )


def _ends(text: str) -> Iterator[str]:
    """*text* itself, and what stands behind each of its hyphens."""
    parts = text.split("-")
    return ("-".join(parts[index:]) for index in range(len(parts)))


def mark_word(text: str) -> str:
    """All of *text* as one word: it tells no more than whether it is the same as another."""
    return f"{WORD_MARK}{text}{END}" if text else text


def mark_address(text: str) -> str:
    """An IP address; one that means the machine itself, or all addresses, stays."""
    ip = ip_address(text)
    return text if ip.is_loopback or ip.is_unspecified else f"{ADDRESS_MARK}{ip}{END}"


def mark_network(text: str) -> str:
    """The first address of a range; the addresses that are in it stay so."""
    return f"{NETWORK_MARK}{ip_address(text)}{END}"


def _marked(word: re.Match[str]) -> str:
    return mark_word(word[0])


# ---- replacements ---------------------------------------------------------------------------------------------------


def replacements(text: str, known: Mapping[str, str]) -> dict[str, str]:
    """What stands for each marked word and address of *text*, and for those that are *known* from another snapshot."""
    marked = set(MARKED.findall(text))
    found = {(mark, word) for mark, word in marked if word not in known}
    words = [word for mark, word in found if mark == WORD_MARK]
    addresses = sorted({word for mark, word in found if mark != WORD_MARK}, key=_in_order)
    result = dict(known)
    result |= {word: f"{new}{_ending(word)}" for word, new in _between_others(words, known)}
    if any(mark == NETWORK_MARK for mark, _ in marked):
        return result | _with_same_prefixes(addresses, known)
    numbers = count(1 + sum(not REPLACEMENT.match(new) for new in known.values()))
    return result | {ip: _address(ip, next(numbers)) for ip in addresses}


def _ending(word: str) -> str:
    return DATA if word.endswith(DATA_NAMES) else BACKUP if BACKUP in word else ""


def _between_others(words: Collection[str], known: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Each of *words* with a replacement that sorts among those of others as the word does among the others."""
    others = {name: name for name in _separating()}
    others |= {word: match[0] for word, new in known.items() if (match := REPLACEMENT.match(new))}
    taken, low, group = {*words, *known}, "", list[str]()
    for word in sorted({*words, *others}):
        if word not in others:
            group.append(word)
            continue
        yield from zip(group, _numbered(len(group), low, others[word], taken), strict=True)
        low, group = others[word], []
    yield from zip(group, _numbered(len(group), low, "", taken), strict=True)


def _numbered(number: int, low: str, high: str, taken: Collection[str]) -> Iterator[str]:
    """So many new words between *low* and *high*, empty for no bound; none of them is one of the words *taken*."""
    if REPLACEMENT.fullmatch(low):
        first = _before(low, high)
    elif REPLACEMENT.fullmatch(high):
        first = _before(high.rstrip(digits), high)
    else:
        first = _letters(low, high)
    for width in count(len(str(number))):
        words = [f"{first}{i:0{width}}" for i in range(1, number + 1)]
        if not any(word in taken for word in words):
            return iter(words)
    raise AssertionError


def _before(begin: str, high: str) -> str:
    """What sorts between *begin* and *high* with any number behind it: ``x120`` after ``x12`` and before ``x121``."""
    rest = high.removeprefix(begin) if high.startswith(begin) else ""
    return begin + "0" * (len(rest) - len(rest.lstrip("0")) + 1)


def _letters(low: str, high: str) -> str:
    """The shortest letters that with any number sort between *low* and *high*; empty if that takes more than two."""
    candidates = ("".join(letters) for length in (1, 2) for letters in product(ascii_lowercase, repeat=length))
    return next((own for own in candidates if low < f"{own}0" and (not high or f"{own}:" < high)), "")


@cache
def _separating() -> tuple[str, ...]:
    """The names that stay, without those that follow another one so closely that no short word fits between them."""
    names = [""]
    for name in sorted(NAMES):
        if _letters(names[-1], name):
            names.append(name)
    return tuple(names[1:])


def filled(text: str, replacements: Mapping[str, str]) -> str:
    """*text* with the replacement of each marked word and address."""
    return MARKED.sub(lambda match: replacements[match[2]], text)


def _in_order(address: str) -> Any:
    ip = ip_address(address)
    return ip.version, int(ip)


def _address(original: str, number: int) -> str:
    """The *number*-th address of a private network: RFC 1918, or RFC 4193 where *original* is of version 6."""
    first = "fd00::" if ip_address(original).version == 6 else "10.0.0.0"
    return str(ip_address(first) + number)


def _with_same_prefixes(addresses: Sequence[str], known: Mapping[str, str]) -> dict[str, str]:
    """What stands for *addresses*, so that any two have as many first bits in common as before, and nothing else.

    Where two part first, the lower goes on as 10.0.0.0 or fd00:: does. Raises ScenarioError where the *known* ones
    were not replaced in this way.
    """
    flips: dict[tuple[int, int, int], int] = {}  # by version, length and bits of a prefix: whether the next bit changes

    def replaced(original: str, wanted: str) -> str:
        ip, like, bits = ip_address(original), int(ip_address(wanted)), 0
        for rest in reversed(range(ip.max_prefixlen)):
            bits |= flips.setdefault((ip.version, rest, int(ip) >> rest + 1), (int(ip) ^ like) & 1 << rest)
        return str(type(ip)(int(ip) ^ bits))

    if any(replaced(old, new) != new for old, new in known.items() if is_address(old) and is_address(new)):
        problem = "its addresses predate a NetworkPolicy with an ipBlock and would change what that policy allows"
        raise ScenarioError("the names file", f"{problem}; use a new file")
    return {ip: replaced(ip, _address(ip, 0)) for ip in addresses}

"""Match label selectors against many objects, and find the nearest miss of a selector that matches none."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import chain, islice
from typing import NamedTuple

from gxsim.kube.state.label_index import LabelIndex, pod_index_keys
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector, Requirement

Namespaces = Collection[str] | None  # None means all namespaces
ANYWHERE = "*"  # wildcard namespace in the index
NAME_LABELS = ("app.kubernetes.io/name", "app", "k8s-app", "name")  # labels that commonly name the application
MIN_TYPO_WORD_LENGTH = 3  # Shorter words that differ tell siblings apart, as in zone-a and zone-b.
_SEPARATORS = re.compile(r"[-_./]")


class LabelledObject(NamedTuple):
    """An object that a selector can match, or the pods of a workload that share *labels* and *template*."""

    key: tuple[str, str, str]  # kind, namespace and name
    labels: Mapping[str, str]
    template: PodTemplate | None = None


class NearMiss(NamedTuple):
    """An object that almost matches a selector. If no requirement is *unmet*, it is in another namespace."""

    member: LabelledObject
    unmet: tuple[Requirement, ...]

    @classmethod
    def of(cls, member: LabelledObject, selector: LabelSelector) -> NearMiss:
        return cls(member, tuple(wanted for wanted in selector.requirements if not wanted.matches(member.labels)))

    @property
    def is_typo(self) -> bool:
        """Whether a misspelt label explains every unmet requirement."""
        return bool(self.unmet) and all(_misspelt_label(requirement, self.member.labels) for requirement in self.unmet)

    def __str__(self) -> str:
        name, labels = str(ObjectRef(*self.member.key)), self.member.labels
        if not self.unmet:
            return f"{name} has these labels, in another namespace"
        keys = [_misspelt_label(requirement, labels) or requirement.key for requirement in self.unmet]
        label_text = " and ".join(f"{key}={labels[key]}" if key in labels else f"no label {key}" for key in keys)
        if self.member.template and self.member.key[0] != "Pod" and not labels.keys() >= {*keys}:
            return f"the pods of {name} have {label_text}"  # the workload itself often has the label that they lack
        return f"{name} has {label_text}"


class TypoIndex:
    """An index of *words* for finding typos. Lookup time does not grow with the number of words."""

    def __init__(self, words: Iterable[str]):
        self._words = defaultdict[str, list[str]](list)
        for word in sorted(set(words)):
            for variant in _variants(word):
                self._words[variant].append(word)

    def similar_to(self, word: str) -> list[str]:
        """Return the indexed words that differ from *word* by a typo, sorted."""
        others = {other for variant in _variants(word) for other in self._words.get(variant, ())}
        return sorted(other for other in others if is_misspelt(word, other))


def is_misspelt(word: str, other: str) -> bool:
    """Return True if two words differ only by case, separators or one keystroke.

    Differences in digits or in a very short part do not count.
    """
    if word == other or _variants(word).isdisjoint(_variants(other)):
        return False
    if _normalise(word) == _normalise(other):
        return True
    parts, others = ({*_SEPARATORS.split(re.sub(r"\d", "", text))} for text in (word, other))
    return max(map(len, parts ^ others), default=0) >= MIN_TYPO_WORD_LENGTH


def _normalise(word: str) -> str:
    return _SEPARATORS.sub("", word.lower())


def _variants(word: str) -> set[str]:
    """Return the normalised *word* and every variant of it with one character deleted."""
    plain = _normalise(word)
    return {plain, *(plain[:at] + plain[at + 1 :] for at in range(len(plain)))}


def _misspelt_label(wanted: Requirement, labels: Mapping[str, str]) -> str:
    """Return the key of the label that the requirement *wanted* misspells, or an empty string."""
    if wanted.operator != "In":
        return ""
    if wanted.key in labels:
        return wanted.key if any(is_misspelt(value, labels[wanted.key]) for value in wanted.values) else ""
    keys = (key for key, value in labels.items() if value in wanted.values)
    return next((key for key in keys if is_misspelt(key, wanted.key) or {key, wanted.key} <= {*NAME_LABELS}), "")


def format_selector(selector: LabelSelector | None) -> str:
    """Format *selector* in the syntax of ``kubectl -l``."""

    def text(requirement: Requirement) -> str:
        if requirement.operator == "In" and len(requirement.values) == 1:
            return f"{requirement.key}={requirement.values[0]}"
        if requirement.values:
            return f"{requirement.key} {requirement.operator.lower()} ({','.join(requirement.values)})"
        return f"!{requirement.key}" if requirement.operator == "DoesNotExist" else requirement.key

    return "no labelSelector" if selector is None else ",".join(map(text, selector.requirements)) or "{}"


class SelectorIndex:
    """Objects indexed by label, so that a selector is tested only against likely matches."""

    def __init__(self, members: Iterable[LabelledObject]):
        self.members, self._index = [*members], LabelIndex()
        for number, member in enumerate(self.members):
            keys = {*pod_index_keys(namespace, member.labels) for namespace in (member.key[1], ANYWHERE)}
            self._index.add(number, keys)

    def matching(self, selector: LabelSelector, namespaces: Namespaces) -> Iterator[LabelledObject]:
        """Yield the indexed objects that *selector* matches in *namespaces*, which is None for all."""
        scope = next(iter(namespaces)) if namespaces is not None and len(namespaces) == 1 else ANYWHERE
        numbers = chain.from_iterable(self._index.nonempty_buckets(self._index.selector_keys(scope, selector)))
        members = (self.members[number] for number in numbers)
        in_scope = (member for member in members if namespaces is None or member.key[1] in namespaces)
        return (member for member in in_scope if selector.matches(member.labels))

    def nearest(
        self, selector: LabelSelector, namespaces: Namespaces, likely: Sequence[LabelledObject] = ()
    ) -> NearMiss | None:
        """Return the nearest miss of a *selector* that matches nothing in *namespaces*, or None.

        The order of preference is a member with a misspelt label, one of the *likely* members, a match in another
        namespace, and a member that fails only one of several requirements.
        """
        candidates = list(likely)
        for respelt in self._respelt(selector):
            candidates += islice(self.matching(respelt, namespaces), 1)
        candidates += islice(self.matching(selector, None), 1)
        for remaining in filter(None, _leave_one_out(selector)):
            candidates += islice(self.matching(LabelSelector(remaining), namespaces), 1)
        misses = [NearMiss.of(member, selector) for member in candidates]
        return min(misses, key=lambda miss: not miss.is_typo, default=None)

    def _respelt(self, selector: LabelSelector) -> Iterator[LabelSelector]:
        """Yield variants of *selector* with one label changed to a similar spelling that an indexed object uses."""
        for wanted, rest in zip(selector.requirements, _leave_one_out(selector), strict=True):
            for value in wanted.values if wanted.operator == "In" else ():
                labels = [(wanted.key, other) for other in self._spellings.similar_to(value)]
                labels += [(key, value) for key in self._keys.get(value, ()) if _misspelt_label(wanted, {key: value})]
                yield from (LabelSelector((*rest, Requirement(key, "In", (other,)))) for key, other in labels)

    @cached_property
    def _keys(self) -> Mapping[str, Collection[str]]:
        """The label keys under which each label value occurs."""
        keys = defaultdict[str, dict[str, None]](dict)
        for key, value in (label for member in self.members for label in member.labels.items()):
            keys[value][key] = None
        return keys

    @cached_property
    def _spellings(self) -> TypoIndex:
        return TypoIndex(self._keys)


def _leave_one_out(selector: LabelSelector) -> list[tuple[Requirement, ...]]:
    """Return the selector's requirements with each one left out in turn."""
    requirements = selector.requirements
    return [requirements[:index] + requirements[index + 1 :] for index in range(len(requirements))]

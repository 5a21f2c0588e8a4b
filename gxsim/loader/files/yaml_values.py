"""YAML as kubectl reads it: the C library parses, this module makes plain values. The only importer of yaml.

kubectl converts YAML to JSON by sigs.k8s.io/yaml, whose scalars are those of goyaml.v2 (resolve.go): no dates, no base
60, ``=`` a string, numbers such as ``1e3`` and ``0644``. A key given twice has its last value; an anchor set again
holds from there on.
"""

import functools
import operator
import re
from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

import yaml
from yaml.composer import Composer

from gxsim.model.base.input_limits import TIMES, at_most

Repeated = tuple[int, str]  # the line of a key that is given twice, and the key

_Loader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_PLAIN = "plain"  # the tag of an untagged scalar without quotes
_STR, _MAP, _SEQ = "tag:yaml.org,2002:str", "tag:yaml.org,2002:map", "tag:yaml.org,2002:seq"
# Other tags change nothing: resolvableTag in goyaml.v2 (resolve.go).
_RESOLVED = tuple(f"tag:yaml.org,2002:{name}" for name in ("bool", "int", "float", "null", "timestamp"))
_WORDS: dict[str, Any] = {
    **dict.fromkeys(("", "~", "null", "Null", "NULL"), None),
    **dict.fromkeys(("true", "True", "TRUE", "yes", "Yes", "YES", "on", "On", "ON"), True),
    **dict.fromkeys(("false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF"), False),
}
# goyaml.v2 refuses documents of so many values that come from aliases for the most part (allowedAliasRatio, decode.go).
MOST_VALUES = 4_000_000 * TIMES
MOST_LETTERS = 50_000_000 * TIMES  # in these values; an API server takes 3 MB for one object
MOST_DIGITS = 300  # of a number: a float has no larger one
# What keeps the lines of a document from being read alone: a directive before it, line ends that only YAML counts.
_ACROSS_LINES = (b"%TAG", *(end.encode() for end in "\x85\u2028\u2029"))
_BEGUN = object()  # in place of a value whose parts are not read yet
_NOT_FINITE = re.compile(r"[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)")
_INTEGER = re.compile(r"([-+]?)(?:0b([01]+)|0[xX]([0-9a-fA-F]+)|0[oO]?([0-7]+)|(0|[1-9][0-9]*))")
_FLOAT = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")


class YamlError(Exception):
    """Text that is no YAML, at a line where that is known."""

    def __init__(self, problem: str, line: int | None = None):
        super().__init__(problem)
        self.problem = problem
        self.line = line


class YamlDocument(NamedTuple):
    """A ``value`` at a ``line``, the ``node`` that knows the lines of its fields, and keys that are ``repeated`` in it.

    Nodes take ten times the memory of values, so that a single object has its text in their place: see ``node_of``.
    It is ``appended`` if no ``---`` stands before it although it is not the first one.
    """

    value: Any
    line: int
    node: yaml.Node | bytes
    repeated: list[Repeated]
    appended: bool


def yaml_documents(text: bytes, *, has_aliases: bool = True) -> list[YamlDocument]:
    """Each document of *text* that is not empty; raises YamlError, also for an alias unless it *has aliases*."""
    try:
        return list(_documents(_KubernetesLoader, text, has_aliases=has_aliases))
    except yaml.composer.ComposerError as error:
        if "duplicate anchor" not in str(error.context):
            raise _error(error) from None
    except yaml.YAMLError as error:
        raise _error(error) from None
    except RecursionError:
        raise YamlError("nested too deeply") from None
    try:
        return list(_documents(_AnchorsAgain, text, has_aliases=has_aliases))
    except yaml.YAMLError as error:
        raise _error(error) from None


@functools.lru_cache(maxsize=16)
def node_of(text: bytes) -> yaml.Node:
    """The node of the document that *text* begins with."""
    loader = _KubernetesLoader(text)
    loader.check_node()
    node: yaml.Node = loader.get_node()
    return node


def child(node: yaml.Node | None, step: str | int) -> yaml.Node | None:
    """The node of a field's value or of an item; None where there is none."""
    if isinstance(node, yaml.MappingNode):
        # From the end, as the last one of a repeated key holds.
        return next((value for key, value in reversed(node.value) if getattr(key, "value", None) == str(step)), None)
    if isinstance(node, yaml.SequenceNode) and isinstance(step, int) and step < len(node.value):
        item: yaml.Node = node.value[step]
        return item
    return None


def can_be_cut(text: bytes) -> bool:
    """Whether lines of *text* mean the same without the others."""
    return not any(mark in text for mark in _ACROSS_LINES)


def _documents(loader_class: Any, text: bytes, *, has_aliases: bool) -> Iterator[YamlDocument]:
    loader = loader_class(text)
    expanded = Counter[str]()
    lines = text.splitlines(keepends=True) if loader_class is _KubernetesLoader and can_be_cut(text) else []
    try:
        while loader.check_node():
            nodes = _appended(loader.get_node())
            for index, node in enumerate(nodes):
                repeated: list[Repeated] = []
                values = _Values(loader, repeated)
                value = values.value(node)
                if values.has_aliases:
                    if not has_aliases:
                        raise YamlError("aliases are not allowed")
                    _check_aliases(node, expanded, len(text))
                if value is not None:
                    first, last = node.start_mark.line, node.end_mark.line
                    is_single = lines and len(nodes) == 1 and isinstance(value, dict) and "items" not in value
                    kept = b"".join(lines[first : last + 1]) if is_single else node
                    yield YamlDocument(value, first + 1, kept, repeated, appended=index > 0)
    finally:
        loader.dispose()


def _check_aliases(node: yaml.Node, expanded: Counter[str], written: int) -> None:
    """Add what *node* stands for to what its file has *expanded* to; raise YamlError where that is too much.

    A file of so many letters as are *written* may have as many values: each takes one or more.
    """
    for unit, size, bound in zip(("values", "letters"), _size(node, {}), (MOST_VALUES, MOST_LETTERS), strict=True):
        expanded[unit] += size
        most = max(bound, written)
        if expanded[unit] > most:
            raise YamlError(f"aliases expand to {expanded[unit]:,} {unit}; expected {at_most(most)}", 1)


def _size(node: yaml.Node, known: dict[int, tuple[int, int]]) -> tuple[int, int]:
    """How many values and letters *node* stands for, where each alias counts as all that it names."""
    if isinstance(node, yaml.ScalarNode):
        return 1, len(node.value)
    if id(node) not in known:
        mapping = isinstance(node, yaml.MappingNode)
        sizes = [_size(item[1] if mapping else item, known) for item in node.value]
        keys = sum(_size(key, known)[1] for key, _ in node.value) if mapping else 0
        known[id(node)] = 1 + sum(values for values, _ in sizes), keys + sum(letters for _, letters in sizes)
    return known[id(node)]


def _appended(root: yaml.Node) -> list[yaml.Node]:
    """The objects of a document: itself, or each of several that stand one after the other without ``---``.

    So ``kubectl get -o yaml >> FILE`` leaves them: as one mapping, whose keys begin again. A key that is given twice
    within an object begins no other one.
    """
    if not isinstance(root, yaml.MappingNode) or not root.value:
        return [root]
    parts: list[list[tuple[yaml.Node, yaml.Node]]] = [[]]
    keys = set[str]()
    first = {"apiVersion", "kind", str(root.value[0][0].value)}
    for key_node, value_node in root.value:
        key = str(key_node.value)
        if key in keys and key in first and _is_object(keys):
            parts.append([])
            keys = set()
        parts[-1].append((key_node, value_node))
        keys.add(key)
    if len(parts) > 1 and not _is_object(keys):
        rest = parts.pop()
        parts[-1] += rest
    if len(parts) == 1:
        return [root]
    return [yaml.MappingNode(root.tag, part, part[0][0].start_mark, part[-1][1].end_mark) for part in parts]


def _is_object(keys: set[str]) -> bool:
    """Whether *keys* are those of a whole object, or of a List, of which kubectl writes the kind last."""
    return "items" in keys or {"kind", "metadata"} <= keys


class _KubernetesLoader(_Loader):
    """The safe loader, which leaves it to this module what a scalar without quotes means."""

    # The parser calls both for each node, for tags by path, of which there are none: built-ins do nothing faster.
    descend_resolver = staticmethod(operator.is_)
    ascend_resolver = staticmethod(tuple)

    def resolve(self, kind: type[yaml.Node], value: Any, implicit: Any) -> str:
        if kind is yaml.ScalarNode:
            return _PLAIN if implicit[0] else _STR
        return _MAP if kind is yaml.MappingNode else _SEQ


class _AnchorsAgain(Composer, _KubernetesLoader):
    """The same with the composer in Python, which lets an anchor be set again."""

    def __init__(self, text: bytes):
        _KubernetesLoader.__init__(self, text)  # type: ignore[call-arg]
        Composer.__init__(self)

    def compose_node(self, parent: yaml.Node | None, index: Any) -> Any:
        if not self.check_event(yaml.AliasEvent):
            self.anchors.pop(self.peek_event().anchor, None)
        return super().compose_node(parent, index)


class _Values:
    """Plain values of the nodes of one document; what several aliases name is one value."""

    def __init__(self, loader: Any, repeated: list[Repeated]):
        self._loader = loader
        self._repeated = repeated
        self._made: dict[int, Any] = {}
        self.has_aliases = False

    def value(self, node: yaml.Node) -> Any:
        tag = node.tag
        if tag == _PLAIN:
            return _scalar(node.value)
        if isinstance(node, yaml.ScalarNode):
            return self._loader.construct_object(node, deep=True) if tag in _RESOLVED else node.value
        result = self._made.get(id(node))
        if result is _BEGUN:
            raise yaml.MarkedYAMLError(problem="recursive alias", problem_mark=node.start_mark)
        if result is None:
            self._made[id(node)] = _BEGUN
            is_mapping = isinstance(node, yaml.MappingNode)
            result = self._mapping(node) if is_mapping else [self.value(item) for item in node.value]
            self._made[id(node)] = result
        else:
            self.has_aliases = True
        return result

    def _mapping(self, node: yaml.Node) -> dict[str, Any]:
        result: dict[str, Any] = {}
        merged: list[yaml.Node] = []
        for key_node, value_node in node.value:
            key = key_node.value
            if key_node.tag == _PLAIN:
                if key == "<<":
                    merged += value_node.value if value_node.tag == _SEQ else [value_node]
                    continue
                key = _key(key)
            elif not isinstance(key, str):
                raise yaml.MarkedYAMLError(
                    problem="a key must not be a list or a mapping", problem_mark=key_node.start_mark
                )
            if key in result:
                self._repeated.append((key_node.start_mark.line + 1, key))
            result[key] = self.value(value_node)
        for other in merged:
            if other.tag != _MAP:
                raise yaml.MarkedYAMLError(problem="expected a mapping after <<", problem_mark=other.start_mark)
            result = {**self.value(other), **result}
        return result


@functools.lru_cache(maxsize=1 << 12)
def _key(text: str) -> str:
    """A key as JSON writes it: ``8080: x`` has the key "8080", ``on: x`` the key "true"."""
    value = _scalar(text)
    if isinstance(value, bool) or value is None:
        return {True: "true", False: "false", None: "null"}[value]
    return str(value)


@functools.lru_cache(maxsize=1 << 16)
def _scalar(text: str) -> Any:
    """The value of a scalar without quotes."""
    if text in _WORDS:
        return _WORDS[text]
    if text[0] not in "+-.0123456789" or len(text) > MOST_DIGITS:
        return text
    if _NOT_FINITE.fullmatch(text):
        return float(text.replace(".", "", 1))
    plain = text.replace("_", "") if text[0] != "." else text
    if match := _INTEGER.fullmatch(plain):
        sign, binary, hexadecimal, octal, decimal = match.groups()
        number = next(
            int(digits, base)
            for digits, base in ((binary, 2), (hexadecimal, 16), (octal, 8), (decimal, 10))
            if digits is not None
        )
        return -number if sign == "-" else number
    if not _FLOAT.fullmatch(plain):
        return text
    real = float(plain)
    return int(real) if "." not in plain and real.is_integer() else real


def _error(error: yaml.YAMLError) -> YamlError:
    if not isinstance(error, yaml.MarkedYAMLError):
        return YamlError(str(error).splitlines()[0])
    mark = error.problem_mark or error.context_mark
    return YamlError(error.problem or error.context or "unreadable", mark.line + 1 if mark else None)

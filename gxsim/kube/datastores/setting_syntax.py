"""Find a setting in a command line, a script or a configuration file, and convert its value to a number.

One tolerant syntax covers ``--key value``, ``key=value``, ``key: value``, ``"key": value`` and ``<key>value``.
"""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, lru_cache

lazy import yaml  # start-up time: a snapshot in JSON does not need it

from gxsim.kube.datastores.container_settings import expand_shell_variables
from gxsim.model.catalogue.store_rules import Form, Scope, Setting
from gxsim.util.nested_fields import field_at
from gxsim.util.units import duration_s

UNRESOLVED = "$?"  # stands for a value that only the running container knows
SWITCHES = {"yes": 1.0, "on": 1.0, "true": 1.0, "1": 1.0, "no": 0.0, "off": 0.0, "false": 0.0, "0": 0.0}
UNIT_BYTES = {"b": 1, "kb": 2**10, "mb": 2**20, "gb": 2**30, "tb": 2**40, "pb": 2**50}

MAX_CONTEXT = 256  # characters read on each side of a name, so that the time is linear even for one long line

# An unclosed comment matches too, or each further opening would scan the rest of the text again.
_BLOCK_COMMENT = re.compile(r"^[ \t]*/\*.*?(?:(\*/)|\Z)|<!--.*?(?:(-->)|\Z)", re.MULTILINE | re.DOTALL)
_QUOTED_OR_COMMENT = re.compile(r"""("[^"\n]*"|'[^'\n]*')|(?:(?<!\S)(?:#|//)|^[ \t]*;).*""", re.MULTILINE)
_LIST_ITEM = re.compile(r"""\n[ \t]*- (?=["']?\w+["']?[ \t]*$)""", re.MULTILINE)  # of a YAML block sequence
_ASSIGNMENT = re.compile(r"""^[ \t]*(?:export |local |readonly )?(\w+)=["']?([\w.-]+)["']?[ \t]*$""", re.MULTILINE)
_SUBSTITUTION = re.compile(r"\$\([^()\n]*\)|`[^`\n]*`|\{\{[^{}\n]*\}\}")
_QUOTE = re.compile(r"""\\?["']""")
_END_OF_VALUE = re.compile(r"\s--|[;<|&]|\\n")
_NUMBER = re.compile(r"(-?\d{1,15}(?:\.\d+)?)\s*([a-z]*)")
_HOST_RANGE = re.compile(r"(?:://|(?<![^\s,=]))[\w.-]{0,253}\{(\d{1,5})\.\.\.(\d{1,5}(?=\}))?")


@lru_cache(maxsize=1 << 8)
def strip_comments(text: str) -> str:
    """Return *text* without comments, with continued lines and YAML lists joined."""
    text = _BLOCK_COMMENT.sub(lambda match: "" if match.lastindex else match[0], text)
    text = _QUOTED_OR_COMMENT.sub(lambda match: match[1] or "", text)
    return _LIST_ITEM.sub(" ", text.replace("\\\n", " "))


def resolve_text(text: str, variables: Mapping[str, str]) -> str:
    """Return *text*, which has no comments, without quotes and with its own and the given *variables* expanded."""
    assigned: dict[str, str] = {}
    for name, value in _ASSIGNMENT.findall(text):
        is_ambiguous = assigned.setdefault(name, value) != value
        if is_ambiguous:
            assigned[name] = UNRESOLVED
    text = expand_shell_variables(text, {**assigned, **variables})
    return _QUOTE.sub("", _SUBSTITUTION.sub(UNRESOLVED, text))


def resolve_probe(text: str, variables: Mapping[str, str]) -> str:
    """Like ``resolve_text``, but keep the commands in ``$(...)``, because they show what a probe checks."""
    return _QUOTE.sub("", expand_shell_variables(text, variables))


def find_values(setting: Setting, text: str) -> list[float | None]:
    """List the values that a resolved *text* gives *setting*. None stands for one that cannot be read.

    A later line replaces an earlier one, unless they are about different things, such as two Sentinel masters.
    """
    if setting.form is Form.HOST_RANGE:
        return [int(last) - int(first) + 1 if last else None for first, last in _HOST_RANGE.findall(text)]
    values: dict[tuple[str, ...], float | None] = {}
    for words, position, is_statement in _find_mentions(setting, text):
        value = parse_value(setting, words[position:])
        is_computed = "$" in "".join(words[position : position + 1])
        if value is not None or is_computed or is_statement:  # otherwise it is prose, such as a log message
            values[tuple(words[: min(position, 1)])] = value
    return list(values.values())


@lru_cache(maxsize=1 << 6)
def find_yaml_values(setting: Setting, text: str) -> Sequence[float | None]:
    """List the value that the YAML file *text* has at the ``yaml_path`` of *setting*. Zero leaves it unset."""
    if not all(f"{key}:" in text or f'"{key}":' in text for key in setting.yaml_path):
        return []
    try:
        field = field_at(yaml.safe_load(text), *setting.yaml_path)
    except yaml.YAMLError, ValueError, RecursionError:
        return [None]
    value = parse_value(setting, [str(field)]) if isinstance(field, str | int) else 0
    return [] if value == 0 else [value]


def find_words(setting: Setting, text: str) -> list[str]:
    """List the word that follows each name of *setting* in a resolved *text*."""
    return [words[0] for words, _, _ in _find_mentions(setting, text) if words]


def is_variable_of(setting: Setting, name: str) -> bool:
    """Return True if the environment variable *name* sets *setting*. Some images accept a key as a variable."""
    return name in setting.variables or (not setting.position and name in setting.keys)


def parse_value(setting: Setting, words: Sequence[str]) -> float | None:
    """Convert the *words* that follow the name of *setting* to its value; None if they are not one."""
    if setting.form is Form.PRESENCE:
        return 1.0
    first = re.split(r"[,)}\]]", words[0].lower())[0] if words else ""
    if "$" in first:
        return None
    if setting.form is Form.SWITCH:
        return (SWITCHES | dict(setting.words)).get(first) if first else 1.0
    if setting.form is Form.WORD:
        given = re.findall(r"\w+", " ".join(words).lower()) or [""]
        return next((number for word, number in setting.words if word in given), setting.other_words)
    if setting.form is Form.DURATION and not _is_plain_number(first):
        return _parse_duration_s(first)
    if setting.form is Form.SIZE:
        return _parse_size_bytes(setting, " ".join(words).lower())
    return float(first) * setting.unit if _is_plain_number(first) else None


def _find_mentions(setting: Setting, text: str) -> Iterator[tuple[list[str], int, bool]]:
    """Yield the words after each name of *setting*, the position of the value, and whether it is surely an option."""
    for pattern, position in _patterns(setting):
        for match in pattern.finditer(text):
            before = text[max(0, match.start() - MAX_CONTEXT) : match.start()]
            starts_line = not before.rpartition("\n")[2].strip(" \t{")
            is_statement = starts_line or bool(match["dashes"])
            is_common_word = match["name"].isalpha() and match["name"].islower()
            if is_statement or match["sign"] or not is_common_word or setting.scope is Scope.READINESS:
                value = _END_OF_VALUE.split(f" {match['rest']}", maxsplit=1)[0]
                yield value.split(), position, is_statement


@cache
def _patterns(setting: Setting) -> list[tuple[re.Pattern[str], int]]:
    """Compile a pattern for the keys of *setting* and one for assignments to its variables, with value positions."""
    start, rest = r"(?<![\w.$-])(?<!\$\{)(?P<dashes>--?)?", rf"(?=(?P<rest>.{{0,{MAX_CONTEXT}}}))"
    patterns = []
    if setting.keys:
        names = "|".join(re.sub(r"[-_.]", "[-_.]", key).replace(" ", r"[ \t]+") for key in setting.keys)
        pattern = rf"{start}(?P<name>{names})(?![\w./-])[ \t]*(?P<sign>[=:>])?{rest}"
        patterns.append((re.compile(pattern, re.IGNORECASE), setting.position))
    if setting.variables:
        names = "|".join(map(re.escape, setting.variables))
        patterns.append((re.compile(rf"{start}(?P<name>{names})(?P<sign>=){rest}"), 0))
    return patterns


def _is_plain_number(word: str) -> bool:
    match = _NUMBER.fullmatch(word)
    return match is not None and not match[2] and not word.startswith("-")


def _parse_duration_s(word: str) -> float | None:
    """Parse ``10s``, or ``pt10s`` as Galera writes it."""
    try:
        return abs(duration_s(word.removeprefix("pt")))
    except ValueError:
        return None


def _parse_size_bytes(setting: Setting, text: str) -> float | None:
    """Parse ``20GB`` or ``20GiB``, both in multiples of 1024. A negative size stands for no limit."""
    match = _NUMBER.match(text)
    if match is None:
        return None
    amount = float(match[1])
    if amount < 0:
        return math.inf
    unit_bytes = UNIT_BYTES.get(match[2].replace("ib", "b"))
    if unit_bytes is None and text[match.end(1) :][:1].isalpha():
        return None
    return amount * (unit_bytes or setting.unit)

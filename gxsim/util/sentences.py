"""Sentences that keep their commands, options and node names as data, so that each output can spell them its own way.

A ``Sentence`` is a string, in the spelling of the shell. Tables and JSON therefore need nothing else. ``+`` and
``join_sentences`` keep its parts, but an f-string or ``str.join`` loses them.
"""

import shlex
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile
from string import Formatter
from typing import Self, cast

LOWER_CASE_PRODUCTS = ("etcd", "gxsim", "kubectl")


@dataclass(frozen=True, slots=True)
class Option:
    """An option of gxsim, such as ``Option("--runs", "24")``. One that is only named has no value."""

    name: str
    value: str | None = None

    @property
    def words(self) -> tuple[str, ...]:
        return (self.name,) if self.value is None else (self.name, self.value)

    def __str__(self) -> str:
        return shlex.join(self.words)


@dataclass(frozen=True, slots=True)
class Command:
    """A command to run. For gxsim, the first of *arguments* is the subcommand, and the input options are left out.

    *stdin* is one line of text that the command reads.
    """

    program: str
    arguments: tuple[str, ...] = ()
    options: tuple[Option, ...] = ()
    stdin: str = ""

    @property
    def words(self) -> tuple[str, ...]:
        return (self.program, *self.arguments, *(word for option in self.options for word in option.words))

    def __str__(self) -> str:
        command = shlex.join(self.words)
        return f"echo {shlex.quote(self.stdin)} | {command}" if self.stdin else command


@dataclass(frozen=True, slots=True)
class NamedNode:
    """The name of a node in running text, which a screen may shorten."""

    name: str

    def __str__(self) -> str:
        return self.name


@dataclass(frozen=True, slots=True)
class Code:
    """Other text to copy, such as an annotation or a line of YAML. No output changes it.

    If it *is_shell*, such as a command with a redirection, a terminal may fold it with backslashes.
    """

    text: str
    is_shell: bool = False

    def __str__(self) -> str:
        return self.text


class Aside(str):
    """A whole sentence within a longer text, which a full screen leaves to ``-v``. A fix has it as its ``note``."""

    __slots__ = ()


class PartialList(str):
    """A list that counts some of its names, such as ``a, b and 4 more``. A screen can point to the rest."""

    __slots__ = ()


Part = str | Option | Command | NamedNode | Code


class Sentence(str):
    """Text that is made of *parts*: ``Sentence("Use ", Option("--runs", "24"), " for ranges.")``."""

    parts: tuple[Part, ...]

    def __new__(cls, *parts: Part) -> Self:
        sentence = super().__new__(cls, "".join(map(str, parts)))
        sentence.parts = tuple(piece for part in parts for piece in list_parts(part))
        return sentence

    def __add__(self, other: str) -> Sentence:
        return Sentence(self, other)

    def __radd__(self, other: str) -> Sentence:
        return Sentence(other, self)

    def __reduce__(self) -> tuple[type[Self], tuple[Part, ...]]:
        return type(self), self.parts


def gxsim_command(*words: str | Option) -> Command:
    """Build a command of gxsim from its subcommand, its arguments and its options."""
    arguments = tuple(word for word in words if isinstance(word, str))
    return Command("gxsim", arguments, tuple(word for word in words if isinstance(word, Option)))


def set_in_model(assignment: str) -> Option:
    """Build the option that makes an *assignment* such as ``dns.ttl=60s``. It also works without a Model file."""
    return Option("--set", f"model:{assignment}")


def parse_command(words: Sequence[str]) -> Command:
    """Build a command of gxsim from the *words* after ``gxsim``, in which the arguments precede the options."""
    arguments = list(takewhile(lambda word: not word.startswith("-"), words))
    options: list[Option] = []
    for word in words[len(arguments) :]:
        if word.startswith("-") or options[-1].value is not None:
            options.append(Option(word))
        else:
            options[-1] = Option(options[-1].name, word)
    return gxsim_command(*arguments, *options)


def kubectl_command(*words: str, namespace: str = "") -> Command:
    """Build a command of kubectl, in *namespace* if its object has one."""
    return Command("kubectl", (*words, "-n", namespace) if namespace else words)


def list_parts(text: Part) -> tuple[Part, ...]:
    """Return the parts of *text*. Anything but a ``Sentence`` is its own only part."""
    if isinstance(text, Sentence):
        return text.parts
    return (text,) if text else ()


def map_parts(text: str, convert: Callable[[Part], Part]) -> str:
    """Apply *convert* to each part of *text*. A subclass of ``Sentence`` stays what it is."""
    kind = type(text) if isinstance(text, Sentence) else Sentence
    return kind(*map(convert, list_parts(text)))


def join_sentences(texts: Iterable[Part], separator: str = " ") -> Sentence:
    """Join those of *texts* that are not empty, and keep their parts."""
    parts: list[Part] = []
    for text in filter(None, texts):
        parts += [separator, text] if parts else [text]
    return Sentence(*parts)


def format_sentence(template: str, fields: Mapping[str, object], formatter: Formatter | None = None) -> Sentence:
    """Fill *template* as ``str.format`` does, but keep its parts and those of the *fields*."""
    formatter = formatter or Formatter()
    parts: list[Part] = []
    for part in list_parts(template):
        if not isinstance(part, str):
            parts.append(part)
            continue
        for literal, name, format_spec, _ in formatter.parse(part):
            parts.append(literal)
            if name is not None:
                value = formatter.get_field(name, (), fields)[0]
                is_part = isinstance(value, Part) and not format_spec
                parts.append(cast(Part, value) if is_part else formatter.format_field(value, format_spec or ""))
    return Sentence(*parts)


def has_partial_list(text: str) -> bool:
    """Return True if one of the parts of *text* is a ``PartialList``."""
    return any(isinstance(part, PartialList) for part in list_parts(text))


def without_asides(text: str) -> Sentence:
    """Return *text* without each ``Aside`` and the space before it."""
    parts: list[Part] = []
    for part in list_parts(text):
        if not isinstance(part, Aside):
            parts.append(part)
        elif parts[-1:] == [" "]:
            parts.pop()
    return Sentence(*parts)


def without_full_stop(text: str) -> Sentence:
    """Return *text* as a clause, for a table cell or a longer sentence."""
    *others, last = list_parts(text) or ("",)
    return Sentence(*others, last.removesuffix(".") if isinstance(last, str) else last)


def with_full_stop(text: str) -> Sentence:
    """End *text* as a sentence. A message of another program may have its own full stop or question mark."""
    return Sentence(text, "" if text.endswith((".", "?")) else ".")


def with_remark(text: str, remark: str) -> Sentence:
    """Add *remark* in brackets to the phrase or sentence *text*, before any full stop."""
    clause = without_full_stop(text)
    return Sentence(clause, " (", remark, ")", "" if clause == text else ".")


def capitalise(clause: str, names: Collection[str] = ()) -> Sentence:
    """Begin *clause* with a capital letter, unless its first word is one of *names* or is no plain word."""
    first, *others = list_parts(clause) or ("",)
    if isinstance(first, str):
        word = first.partition(" ")[0].rstrip(",:.")
        if word.isalpha() and word.islower() and word not in (*names, *LOWER_CASE_PRODUCTS):
            first = first[0].upper() + first[1:]
    return Sentence(first, *others)


def as_sentence(clause: str, names: Collection[str] = ()) -> Sentence:
    """Turn *clause* into a sentence. *names* keep their case, as in ``capitalise``."""
    return with_full_stop(capitalise(clause, names)) if clause else Sentence()

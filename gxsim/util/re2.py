"""Go's regular expressions in Python's. Source of the syntax: github.com/google/re2/wiki/Syntax."""

import re
import sys
import unicodedata
from functools import cache
from itertools import groupby

Ranges = list[tuple[int, int]]  # of code points, both ends included

_POSIX = {  # pairs of first and last character
    "alnum": "09AZaz",
    "alpha": "AZaz",
    "ascii": "\x00\x7f",
    "blank": "\t\t  ",
    "cntrl": "\x00\x1f\x7f\x7f",
    "digit": "09",
    "graph": "!~",
    "lower": "az",
    "print": " ~",
    "punct": "!/:@[`{~",
    "space": "\t\r  ",
    "upper": "AZ",
    "word": "09AZ__az",
    "xdigit": "09AFaf",
}
_PERL = {"d": _POSIX["digit"], "s": "\t\n\f\r  ", "w": _POSIX["word"]}
_CONTROLS = dict(zip("afnrtv", "\a\f\n\r\t\v", strict=True))
_ANCHORS = {r"\A": r"\A", r"\z": r"\Z", r"\b": r"(?a:\b)", r"\B": r"(?a:(?!\b))"}
_NAMED_CLASS = r"\\[dDsSwW]|\\[pP](?:\{[^}]*\}|.)"
_CHARACTER = r"\\x\{[0-9a-fA-F]+\}|\\x[0-9a-fA-F]{2}|\\0[0-7]{0,2}|\\[1-7][0-7]{1,2}|\\.|[^\\]"
_POSIX_CLASS = r"\[:\^?[a-z]+:\]"
_MEMBER = re.compile(rf"({_POSIX_CLASS}|{_NAMED_CLASS})|({_CHARACTER})(?:-({_CHARACTER}))?", re.DOTALL)
_TOKEN = re.compile(
    rf"\\Q(?P<quoted>.*?)(?:\\E|\Z)|\[(?P<negated>\^?+)(?P<members>\]?+(?:{_POSIX_CLASS}|\\.|[^\]\\])*+)\]"
    rf"|(?P<named>{_NAMED_CLASS})|\(\?P?<(?P<group>\w+)>|\(\?(?P<on>[imsU]*)(?:-(?P<off>[imsU]+))?(?P<end>[:)])"
    rf"|(?P<repeat>[*+?]|\{{\d+(?:,\d*)?\}})(?P<lazy>\??)(?P<again>[*+?]?)|\(\?|{_CHARACTER}|\\",
    re.DOTALL,
)
_REFERENCE = re.compile(r"\$(?:\$|(\w+)|\{(\w+)\})")


@cache
def compiled(expression: str, dot_matches_newline: bool) -> re.Pattern[str]:
    """The pattern that matches what *expression* matches in Go; raises re.error for what Go refuses.

    Each flag is applied to the single atoms, as Go's hold from where they stand to the end of their group.
    """
    parts, scopes = [], [{"s"} if dot_matches_newline else set()]
    for token in _TOKEN.finditer(expression):
        text, flags = token[0], scopes[-1]
        if token["end"]:
            flags = flags.union(token["on"]).difference(token["off"] or "")
            scopes[len(scopes) - (token["end"] == ")") :] = [flags]
            parts.append("(?:" if token["end"] == ":" else "")
        elif text == "(" or token["group"]:
            scopes.append(flags)
            parts.append(f"(?P<_{token['group']}>" if token["group"] else "(")  # Go allows a digit first
        elif text == ")":
            scopes = scopes[:-1] or scopes
            parts.append(")")
        elif token["repeat"] and not token["again"]:
            parts.append(token["repeat"] + "?" * (bool(token["lazy"]) != ("U" in flags)))
        elif token["repeat"] or text in ("(?", "[", "\\"):
            raise re.error(f"invalid or unsupported syntax: {expression[token.start() :]}")
        else:
            parts.append(_atom(token, flags))
    try:
        return re.compile("".join(parts))
    except (re.error, OverflowError, RecursionError) as error:
        raise re.error(getattr(error, "msg", "expression too large")) from None  # its position is not that in Go's


def expanded(template: str, match: re.Match[str]) -> str:
    """*template* with the groups of *match* for ``$1``, ``${1}`` and ``$name``, as Go's ``Regexp.Expand`` gives it."""

    def group(reference: re.Match[str]) -> str:
        name = reference[1] or reference[2]
        if name is None:
            return "$"
        if re.fullmatch("0|[1-9][0-9]{0,7}", name):
            return (match[int(name)] or "") if int(name) <= match.re.groups else ""
        return match.groupdict().get(f"_{name}") or ""

    return _REFERENCE.sub(group, template)


def _atom(token: re.Match[str], flags: set[str]) -> str:
    """Python's form of a *token* that is no group and no repetition."""
    special = {
        **_ANCHORS,
        "|": "|",
        ".": "(?s:.)" if "s" in flags else ".",
        "^": "(?m:^)" if "m" in flags else r"(?:\A)",
        "$": "(?m:$)" if "m" in flags else r"(?:\Z)",
    }
    if token[0] in special:
        return special[token[0]]
    if token["quoted"] is not None:
        atoms = list(map(re.escape, token["quoted"]))
    elif token["members"] or token["named"]:
        atoms = [_class_text(token["members"] or token["named"], token["negated"] or "")]
    else:
        atoms = [re.escape(chr(_code_point(token[0])))]
    return "".join(f"(?i:{atom})" if "i" in flags else atom for atom in atoms)


def _class_text(members: str, negation: str) -> str:
    ranges: Ranges = []
    for name, first, last in _MEMBER.findall(members):
        ranges += _named_ranges(name) if name else [(_code_point(first), _code_point(last or first))]
    text = "".join(f"{re.escape(chr(first))}-{re.escape(chr(last))}" for first, last in ranges)
    return f"[{negation}{text}]" if text else "(?s:.)" if negation else "(?:(?!))"


def _code_point(text: str) -> int:
    """The character that *text*, itself or an escape, stands for."""
    if len(text) == 1 or (text[1].isascii() and not text[1].isalnum()):
        return ord(text[-1])
    if text[1] in _CONTROLS:
        return ord(_CONTROLS[text[1]])
    if text[1] == "x" and len(text) > 2 and (number := int(text[2:].strip("{}"), 16)) <= sys.maxunicode:
        return number
    if text[1] == "0" or (text[1].isdigit() and len(text) > 2):
        return int(text[1:], 8)
    raise re.error(f"invalid escape sequence: {text}")


def _named_ranges(text: str) -> Ranges:
    r"""The characters of ``[:alpha:]``, ``\d``, ``\pL`` and their negations."""
    if text[1] in "pP":
        ranges = _category_ranges(text[2:].strip("{}").removeprefix("^"))
    elif ends := _POSIX.get(text.strip("[:^]")) or _PERL.get(text[1].lower()):
        ranges = list(zip(map(ord, ends[::2]), map(ord, ends[1::2]), strict=True))
    else:
        raise re.error(f"invalid character class: {text}")
    if text[1].isupper() == ("^" in text):
        return ranges
    gaps = zip(
        [0, *(last + 1 for _, last in ranges)], [*(first - 1 for first, _ in ranges), sys.maxunicode], strict=True
    )
    return [(first, last) for first, last in gaps if first <= last]


@cache
def _category_ranges(name: str) -> Ranges:
    if name == "Any":
        return [(0, sys.maxunicode)]
    ranges, first = [], 0
    for category, members in groupby(map(unicodedata.category, map(chr, range(sys.maxunicode + 1)))):
        stop = first + len(list(members))
        if name in (category, category[0]) and category != "Cn":
            ranges.append((first, stop - 1))
        first = stop
    if not ranges:
        raise re.error(f"only Unicode general categories such as \\pL are supported, not \\p{{{name}}}")
    return ranges

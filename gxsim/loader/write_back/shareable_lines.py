"""Decide which lines of the user's files a diff may quote, given that the diff will be shared.

No list of names recognises every credential. Context is optional, so it is quoted only if it is known to be harmless.
A changed line has to be quoted, so it is withheld only if it is known to be private, or if it also has free
text, as a line in flow style may.

The rules work on lines and their indentation, because templates and the YAML inside strings cannot be parsed.
"""

import difflib
import re
import unicodedata
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.util.credentials import is_credential, mask_text, suggests_credential

_INVISIBLE_CATEGORIES = ("Cc", "Cf", "Cs", "Zl", "Zp")
_COMMENT = re.compile(r"(?:^|\s)#(.*)")
_KEY = re.compile(r"""["']?([\w./-]+)["']?[ \t]*:(?:\s+|$|(?<=["']:))""")
_INDENT = re.compile(r"(?:\s*-(?=\s))*\s*")
_FLOW_PUNCTUATION = re.compile(r"[{}\[\],]")
_VARIABLE = re.compile(r"""name["']?:\s*["']?([\w.-]+)["']?[,\s]+["']?value["']?:\s*["']?([^"',}\n]+)""")
_FLOW_DATA = re.compile(r"""\b(?:data|stringData)["']?:\s*\{\s*[^\s}]""")
# The content of Secrets and ConfigMaps, variables and command lines. Any of these may hold an unnamed credential.
_FREE_FORM_KEYS = frozenset({"data", "stringData", "binaryData", "literals", "env", "args", "command", "value", "sops"})
# Values under these keys identify objects, and gxsim's answers show them anyway.
_NAMING_KEY = re.compile(
    r"apiVersion|kind|app|image|repository|tag|newTag|chart|version|resources|components|topologyKey|whenUnsatisfiable"
    r"|op|type|protocol|accessModes|mountPath|name|namespace|namePrefix|nameSuffix|[a-z]\w*(?:Name|Namespace|Policy)"
)
_LABEL_MAPS = frozenset({"labels", "matchLabels", "nodeSelector", "selector", "tolerations"})
_SWITCH_OR_SYNTAX = re.compile(r"(?i:true|false|null|yes|no|on|off)|[|>][-+]?|---|")
_AMOUNT = re.compile(r"\d{1,4}(?:\.\d{1,3})?(?:[a-zA-Z%]i?)?")
_SHORT_VALUE = re.compile(r"(?<=: )[a-z]{1,7}(?=\s*[,}])")  # such as info
_TOKEN = re.compile(r"(?!https?://)(?=.*\d)(?=.*[A-Za-z])\S{12,}")
_PROSE = re.compile(r"[\s#-]*(?:[A-Za-z][a-z]{0,13}[.,]?(?:\s+|$))*")


class _Parent(NamedTuple):
    indent: int
    key: str


def split_lines(text: str) -> list[str]:
    """Split *text* as git does: only at line feeds, which stay on their lines."""
    return re.findall(r"[^\n]*\n|[^\n]+", text)


def find_private_change(old_text: str, new_text: str) -> int | None:
    """Return the number of a line that the edit changes and that must not be shared, or None."""
    old, new = split_lines(old_text), split_lines(new_text)
    for tag, old_start, old_end, new_start, new_end in difflib.SequenceMatcher(None, old, new).get_opcodes():
        if tag == "equal":
            continue
        removed, added = old[old_start:old_end], new[new_start:new_end]
        if any(map(_is_private, [*removed, *added])) or _has_credential("".join(removed)):
            return old_start + 1
        if any(map(_has_other_text, removed)):
            return old_start + 1
    return None


def mark_harmless_lines(lines: Sequence[str]) -> list[bool]:
    """Return, for each of *lines*, whether it evidently holds no credential and may serve as context."""
    marks, parents = [], list[_Parent]()
    for line in lines:
        code = _COMMENT.sub("", line).removeprefix("\ufeff").rstrip()
        indent = len(code) - len(_INDENT.sub("", code, count=1))
        while code and parents and parents[-1].indent >= indent:
            parents.pop()
        keys = [parent.key for parent in parents]
        comment = _COMMENT.search(line)
        is_harmless = not _is_private(line) and _has_harmless_values(code[indent:], keys)
        marks.append(is_harmless and (comment is None or _is_harmless_comment(comment[1], keys)))
        if key := _KEY.match(code, indent):
            parents.append(_Parent(indent, key[1]))
    return marks


def _has_other_text(line: str) -> bool:
    """Return True if *line* has several fields of which one may be a credential, or a comment that may hold one."""
    code, comment = _COMMENT.sub("", line).strip(), _COMMENT.search(line)
    if comment and any(_TOKEN.fullmatch(word) for word in comment[1].split()):
        return True
    without_short_words = _SHORT_VALUE.sub("", _INDENT.sub("", code, count=1))
    return "," in code and not _has_harmless_values(without_short_words, ())


def _is_private(line: str) -> bool:
    """Return True if *line* has a recognised credential, or a character that a terminal would obey."""
    text = line.removeprefix("\ufeff").removesuffix("\n").removesuffix("\r").replace("\t", " ")
    if not text.isprintable() and any(unicodedata.category(character) in _INVISIBLE_CATEGORIES for character in text):
        return True
    if (comment := _COMMENT.search(text)) and any(map(suggests_credential, comment[1].split())):
        return True
    return _has_credential(text)


def _has_credential(text: str) -> bool:
    if any(is_credential(name, value) for name, value in _VARIABLE.findall(text)):
        return True
    return mask_text(text) != text or bool(_FLOW_DATA.search(text))


def _is_harmless_comment(comment: str, parents: Sequence[str]) -> bool:
    """Return True for a comment of plain words. Below a private key, it may be a line of a block scalar instead."""
    return bool(_PROSE.fullmatch(comment)) and not any(map(_may_hold_credential, parents))


def _has_harmless_values(code: str, parents: Sequence[str]) -> bool:
    """Return True if each value in *code*, a line without its indentation, is a switch, an amount or a name."""
    keys = [*parents]
    for part in _FLOW_PUNCTUATION.split(code):
        value = part.strip()
        if key := _KEY.match(value):
            keys.append(key[1])
            value = value[key.end() :]
        value = value.strip("\"'")
        if _SWITCH_OR_SYNTAX.fullmatch(value):
            continue
        is_name = any(map(_NAMING_KEY.fullmatch, keys[-1:])) or not _LABEL_MAPS.isdisjoint(keys[-2:])
        if " " in value or any(map(_may_hold_credential, keys)) or not (is_name or _AMOUNT.fullmatch(value)):
            return False
    return True


def _may_hold_credential(key: str) -> bool:
    return key in _FREE_FORM_KEYS or suggests_credential(key)

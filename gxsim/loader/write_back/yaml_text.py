"""Change fields in the text of a YAML file, keeping its comments and formatting.

Each edit is parsed again and compared with the intended value, so a layout that is not understood is an error.
"""

import json
import re
import textwrap
from collections.abc import Iterable, Iterator
from typing import Any

import yaml

from gxsim.loader.files.yaml_values import YamlError, child, yaml_documents
from gxsim.loader.write_back.changes import FieldChange, apply_changes
from gxsim.model.base.origin import FieldPath

_Composer = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_FLUSH_LIST = re.compile(r"^( *)[^\s#-].*:\n\1- ", re.MULTILINE)
_INDENTED_LIST = re.compile(r"^( *)[^\s#-].*:\n\1 +- ", re.MULTILINE)
_NO_WRAP, _PROSE_WIDTH = 1 << 20, 100


class YamlEditError(Exception):
    """The text cannot be edited without changing something else."""


class _Dumper(yaml.SafeDumper):
    """Also quotes the strings that kubectl, unlike PyYAML, reads as booleans or numbers, such as y and 1e3."""

    def represent_data(self, data: object) -> yaml.Node:
        if isinstance(data, str) and "\n" in data:
            return self.represent_scalar("tag:yaml.org,2002:str", data, style="|")
        if isinstance(data, str) and re.match(r"[yYnN]$|[-+.\d]", data):
            return self.represent_scalar("tag:yaml.org,2002:str", data, style='"')
        return super().represent_data(data)


class _IndentingDumper(_Dumper):
    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)


def dump_yaml(value: Any, *, like: str = "", is_prose: bool = False) -> str:
    """Return *value* in block style. Lists are indented if most are in the text *like*.

    If it *is_prose*, long lines are folded, and signs such as arrows are not escaped.
    """
    indents_lists = len(_INDENTED_LIST.findall(like)) > len(_FLUSH_LIST.findall(like))
    plain = json.loads(json.dumps(value))  # shared parts would become anchors
    dumper, width = _IndentingDumper if indents_lists else _Dumper, _PROSE_WIDTH if is_prose else _NO_WRAP
    return yaml.dump(plain, Dumper=dumper, sort_keys=False, width=width, allow_unicode=is_prose)


def locate_object(text: str, line: int) -> FieldPath:
    """Return the path of the object that starts at *line*. Its first step is the number of its document."""
    for number, root in enumerate(_compose(text)):
        if line - 1 > _last_line(root):
            continue
        is_list = isinstance(root, yaml.SequenceNode)
        items = root if is_list else child(root, "items")
        if not isinstance(items, yaml.SequenceNode):
            return (number,)
        indices = [index for index, item in enumerate(items.value) if _first_line(item) <= line - 1 <= _last_line(item)]
        if len(indices) == 1:  # a line of compact JSON holds several objects
            return (number, indices[0]) if is_list else (number, "items", indices[0])
        break
    raise YamlEditError


def read_values(text: str) -> list[Any]:
    """Return the values of the non-empty documents in *text*. Raises YamlEditError."""
    try:
        return [document.value for document in yaml_documents(text.encode()) if document.value is not None]
    except YamlError:
        raise YamlEditError from None


def edit_yaml(text: str, changes: Iterable[FieldChange]) -> str:
    """Return *text* with *changes*, whose paths start with the number of a document. Raises YamlEditError."""
    if "\r\n" in text and text.count("\r\n") == text.count("\n"):
        return edit_yaml(text.replace("\r\n", "\n"), changes).replace("\n", "\r\n")
    changes = [*changes]
    expected = apply_changes(read_values(text), changes)
    edited = text
    for change in changes:
        edited = _Text(edited).edit(change)
    if read_values(edited) == expected:
        return edited
    if text.endswith("\n"):
        raise YamlEditError
    return edit_yaml(_with_final_newline(text), changes)  # a block scalar at the end depends on it


def _with_final_newline(text: str) -> str:
    """Return *text* with a final newline and the same values. A block scalar at its end has to strip that newline."""
    values, ended = read_values(text), f"{text}\n"
    if read_values(ended) != values:
        *_, last = (token for token in yaml.scan(text, Loader=_Composer) if isinstance(token, yaml.ScalarToken))
        assert last.start_mark is not None
        lines, line, column = ended.split("\n"), last.start_mark.line, last.start_mark.column + 1
        lines[line] = f"{lines[line][:column]}-{lines[line][column:].removeprefix('+')}"
        ended = "\n".join(lines)
    if read_values(ended) != values:
        raise YamlEditError
    return ended


def append_document(text: str, value: Any) -> str:
    """Return *text* followed by the document *value*. Raises YamlEditError for JSON, which has only one."""
    if text.lstrip().startswith(("{", "[")):
        raise YamlEditError
    separator = "" if text.rstrip().endswith("\n---") else "---\n"
    added = ("" if text.endswith("\n") else "\n") + separator + dump_yaml(value, like=text)
    return text + (added.replace("\n", "\r\n") if "\r\n" in text else added)


class _Text:
    """The lines of a file, for one edit."""

    def __init__(self, text: str):
        self.text, self.lines = text, text.split("\n")

    def edit(self, change: FieldChange) -> str:
        number, *path = change.path
        roots = _compose(self.text)
        if not roots:
            start = self.text if self.text.endswith("\n") or not self.text else f"{self.text}\n"
            return start + dump_yaml(_nested(path, change.value))
        node, key, is_in_flow = roots[int(number)], None, False
        for depth, step in enumerate(path):
            inner = child(node, step)
            if inner is None:
                self._add(node, key, path[depth:], change.value, is_in_flow=is_in_flow)
                break
            inner_key = next((pair[0] for pair in node.value if isinstance(step, str) and pair[1] is inner), None)
            if change.removes and depth == len(path) - 1:
                self._remove(node, inner_key, inner)
                break
            node, key, is_in_flow = inner, inner_key, _is_flow(node)
        else:
            self._replace(node, key, change.value, is_in_flow=is_in_flow)
        return "\n".join(self.lines)

    def _add(self, parent: Any, key: Any, path: list[str | int], value: Any, *, is_in_flow: bool) -> None:
        """Add the missing *path* to *parent*, which is the value of *key*."""
        is_list = isinstance(path[0], int)
        entry = [_nested(path[1:], value)] if is_list else _nested(path, value)
        if isinstance(parent, yaml.ScalarNode) or not parent.value:
            self._replace(parent, key, entry, is_in_flow=is_in_flow)
        elif _is_flow(parent):
            end = (parent.value[-1] if is_list else parent.value[-1][1]).end_mark
            self._splice(end, end, f", {self._flow(entry)[1:-1]}")
        elif is_list:
            dash = self.lines[parent.value[0].start_mark.line].rfind("-", 0, parent.value[0].start_mark.column)
            self._insert(_last_line(parent) + 1, entry, max(dash, 0))
        else:
            leads = key is not None and path == ["replicas"]  # where people write it
            line = key.start_mark.line if leads else _last_line(parent)
            self._insert(line + 1, entry, parent.value[0][0].start_mark.column)

    def _replace(self, node: Any, key: Any, value: Any, *, is_in_flow: bool) -> None:
        is_scalar, is_block_value = isinstance(node, yaml.ScalarNode), isinstance(value, dict | list) and bool(value)
        if is_scalar and node.style == "|" and isinstance(value, str):
            first, last = node.start_mark.line + 1, _last_line(node)
            line = next((line for line in self.lines[first : last + 1] if line.strip()), "")
            indent = " " * (len(line) - len(line.lstrip()))
            self.lines[first : last + 1] = textwrap.indent(value.rstrip("\n"), indent).split("\n")
        elif not is_scalar and not _is_flow(node):
            if key is None:
                raise YamlEditError
            del self.lines[key.start_mark.line + 1 : _last_line(node) + 1]
            if is_block_value:
                self._insert(key.start_mark.line + 1, value, self._indent_below(key, value))
            else:
                line, column = self.lines[key.end_mark.line], key.end_mark.column + 1
                self.lines[key.end_mark.line] = f"{line[:column]} {self._flow(value)}{line[column:]}"
        elif is_block_value and key is not None and not is_in_flow and (is_scalar or not node.value):
            self._splice(key.end_mark, node.end_mark, ":")
            self._insert(key.start_mark.line + 1, value, self._indent_below(key, value))
        else:
            is_missing = is_scalar and not node.value and not node.style
            self._splice(node.start_mark, node.end_mark, f" {self._flow(value)}" if is_missing else self._flow(value))

    def _remove(self, parent: Any, key: Any, node: Any) -> None:
        keys = [pair[0] for pair in parent.value]
        index = keys.index(key)
        if _is_flow(parent) and index:
            self._splice(parent.value[index - 1][1].end_mark, node.end_mark, "")
        elif _is_flow(parent):
            self._splice(key.start_mark, keys[1].start_mark if keys[1:] else node.end_mark, "")
        else:
            kept = [] if keys[1:] else [self.lines[key.start_mark.line][: key.start_mark.column] + "{}"]
            self.lines[key.start_mark.line : _last_line(node) + 1] = kept

    def _indent_below(self, key: Any, value: Any) -> int:
        """Return the column at which *value* starts below *key*."""
        is_flush = isinstance(value, list) and "\n- " in dump_yaml({"key": [0]}, like=self.text)
        return int(key.start_mark.column) + (0 if is_flush else 2)

    def _insert(self, line: int, value: Any, column: int) -> None:
        self.lines[line:line] = textwrap.indent(dump_yaml(value, like=self.text), " " * column).splitlines()

    def _splice(self, start: Any, end: Any, text: str) -> None:
        joined = self.lines[start.line][: start.column] + text + self.lines[end.line][end.column :]
        self.lines[start.line : end.line + 1] = [joined]

    def _flow(self, value: Any) -> str:
        if re.match(r'\s*\{\s*"', self.text) or "\\n" in json.dumps(value):
            return json.dumps(value)
        plain = json.loads(json.dumps([value]))
        return yaml.dump(plain, Dumper=_Dumper, sort_keys=False, default_flow_style=True, width=_NO_WRAP).strip()[1:-1]


def _compose(text: str) -> list[yaml.Node]:
    """Return the root of each non-empty document."""
    try:
        roots = [*yaml.compose_all(text, Loader=_Composer)]
    except yaml.YAMLError:
        raise YamlEditError from None
    return [root for root in roots if not root.tag.endswith(":null")]


def _nested(path: Iterable[str | int], value: Any) -> Any:
    return apply_changes(None, [FieldChange(tuple(path), value)])


def _is_flow(node: yaml.Node) -> bool:
    return bool(getattr(node, "flow_style", False))


def _first_line(node: yaml.Node) -> int:
    return int(node.start_mark.line)


def _last_line(node: yaml.Node) -> int:
    """Return the last line with content. The end mark of a block lies after the comments that follow it."""
    return max(_content_lines(node))


def _content_lines(node: yaml.Node) -> Iterator[int]:
    if isinstance(node, yaml.ScalarNode) and node.style == "|":
        yield node.start_mark.line + len(node.value.rstrip("\n").split("\n"))
    elif isinstance(node, yaml.ScalarNode) or _is_flow(node):
        yield max(node.start_mark.line, node.end_mark.line - (node.end_mark.column == 0))
    else:
        for entry in node.value:
            yield from map(_last_line, entry if isinstance(entry, tuple) else [entry])

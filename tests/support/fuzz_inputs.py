"""Seed documents for the fuzzer, and random or systematic mutations of them."""

import copy
import gzip
import json
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass
from functools import cache
from itertools import islice
from typing import Any

import yaml
from hypothesis import strategies as st

from gxsim.loader.files.reader import read_documents
from tests.support.paths import TESTS

Value = Any  # of JSON
FILES = TESTS / "testdata" / "fuzz"
MOST_OF_A_KIND, MOST_RELATED, MOST_VALUES = 25, 5, 20
NODES = [
    {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": name}},
        "status": {"capacity": {"cpu": "4", "memory": "8Gi", "pods": "20"}},
    }
    for name in ("node-a", "node-b")
]


@cache
def documents() -> dict[str, Value]:
    """The small files by name: a list of documents, or the text of a table."""
    return {
        file.name: file.read_text()
        if file.suffix == ".csv"
        else [document.value for document in read_documents([file])]
        for file in sorted(FILES.iterdir())
    }


@cache
def clusters() -> dict[str, list[list[Value]]]:
    """For each kind of object some real ones, each in front of those that belong to it: pods, owners, nodes, claims."""
    result: dict[str, list[list[Value]]] = defaultdict(list)
    for source in (_snapshot(), _manifests(), _judged()):
        named = defaultdict(list)
        for value in source:
            named[_name(value)].append(value)
        count: dict[str, int] = defaultdict(int)
        for value in source:
            kind = str(value.get("kind"))
            count[kind] += 1
            if count[kind] <= MOST_OF_A_KIND:
                result[kind].append([value, *_related(value, named)])
    return result


@cache
def known_values() -> dict[str, list[Value]]:
    """Values that each field has somewhere, by its name alone."""
    values: dict[str, list[Value]] = defaultdict(list)
    everything = [document for document in documents().values() if not isinstance(document, str)]
    for value in (*everything, *(objects[:1] for kind in clusters().values() for objects in kind)):
        for parent, key in places(value):
            if isinstance(key, str) and len(values[key]) < MOST_VALUES and parent[key] not in values[key]:
                values[key].append(parent[key])
    return values


def places(value: Value) -> list[tuple[Any, Any]]:
    """Each field and item inside *value* as the dict or list that holds it, and its key."""
    found, holders = [], [value]
    for holder in holders:
        for key, item in holder.items() if isinstance(holder, dict) else enumerate(holder):
            found.append((holder, key))
            if isinstance(item, dict | list):
                holders.append(item)
    return found


def _snapshot() -> list[Value]:
    return json.loads(gzip.decompress((TESTS / "truth" / "snapshot" / "node_lost_75s.json.gz").read_bytes()))["items"]


def _manifests() -> list[Value]:
    objects = [document.value for document in read_documents([TESTS.parent / "scenarios" / "gx"])]
    return [value for value in objects if _name(value) and not value["apiVersion"].startswith("gxsim/")]


def _judged() -> list[Value]:
    """Manifests of which a real API server refuses most."""
    cases = json.loads(gzip.decompress((TESTS / "truth" / "admission" / "validation.json.gz").read_bytes()))["cases"]
    return [case["object"] for case in cases if isinstance(case.get("object"), dict)]


def _name(value: Value) -> str:
    metadata = value.get("metadata") if isinstance(value, dict) else None
    return str(metadata.get("name", "")) if isinstance(metadata, dict) else ""


def _related(value: Value, named: dict[str, list[Value]]) -> Sequence[Value]:
    """Objects that *value* names, and those that these name."""
    found = [value]
    for other in found[:MOST_RELATED]:
        new = (obj for text in _texts(other) for obj in named.get(text, ()) if not any(obj is known for known in found))
        found += islice(new, MOST_RELATED)
    return found[1 : MOST_RELATED + 1]


def _texts(value: Value) -> Iterator[str]:
    return (holder[key] for holder, key in places(value) if isinstance(holder[key], str) and holder[key])


Draw = Callable[[st.SearchStrategy[Any]], Any]

TEXTS = (
    *("", " ", "a", "A", "a b", "a/b", "a.b", "-", "*", "%", "[", "é", "日本", "\x1b[31m", "\n", "\t", "\0"),
    *("0", "-1", "1", "01", "1.5", "1e3", "1e400", "1e-400", "0x10", "9" * 30, "nan", "inf", "null", "true", "None"),
    *("1Gi", "-1Gi", "100m", "1m", "1n", "9E", "1GB", "1 Gi", "50%", "150%", "-5%", "10s", "1h", "-1h", "1ms", "1d"),
    *("* * * * *", "*/5 * * * *", "0 0 30 2 *", "2026-02-30T00:00:00Z", "9999-12-31T23:59:59Z", "0001-01-01T00:00:00Z"),
    *("10.0.0.1", "::1", "a" * 300, "${HOME}", "=1+1", "<b>", "In", "Exists", "Always", "Pod", "Node", "v1"),
)
NUMBERS = (0, 1, -1, 2, 3, 100, 65536, 2**31 - 1, 2**31, -(2**31), 2**63 - 1, 2**63, 10**30, 0.5, -0.5, 1e-9, 1e300)
EMPTY = (None, True, False, [], {}, [None], [[]], [{}], {"": None}, {"a": {"a": {}}}, float("nan"), float("inf"))


@dataclass(frozen=True)
class Command:
    """Arguments of gxsim and the files that they name: a list of documents each, or a text."""

    arguments: tuple[str, ...]
    files: Mapping[str, Value]


# What takes long is drawn less often.
OF_MANIFESTS = (
    *["place -f cluster.json"] * 12,
    *["lose node-a -f cluster.json --for 1h"] * 4,
    *["headroom -f cluster.json", "drain node-a -f cluster.json", "survive -f cluster.json"],
    *["diff before.json cluster.json", "place -f before.json -f cluster.json"] * 2,
    *["explain web -f cluster.json", "whatif -f cluster.json --scale deploy/web=3 --add-node like=node-a"],
    *["place -f cluster.json -o json", "lose node-a -f cluster.json -o json", "lose node-b -f cluster.json -v"],
)
OF_DOCUMENTS = (
    *["place -f cluster.yaml -f model.yaml --node-shape count=2,cpu=4,memory=8Gi"] * 60,
    *["place -f cluster.yaml --scheduler-config scheduler.yaml"] * 60,
    *["bench suite.yaml --baseline baseline.json --no-speed"] * 30,
    *["lose one -f scenario.yaml --for 10m --at 10:00"] * 30,
    *["run scenario.yaml -o json"] * 10,
    *["survive -f scenario.yaml"] * 4,
    *["paths scenario.yaml", "quorum scenario.yaml", "forecast scenario.yaml"],
)


@st.composite
def commands(draw: Draw) -> Command:
    """A command and its files, in one of which up to three things are changed."""
    if draw(st.integers(0, 2)):
        objects = draw(st.sampled_from(draw(st.sampled_from(list(clusters().values())))))
        line, files = draw(st.sampled_from(OF_MANIFESTS)), {"cluster.json": [*objects, *NODES]}
        if "before.json" in line:
            files["before.json"] = files["cluster.json"]
        changed = "cluster.json"
    else:
        line, files = draw(st.sampled_from(OF_DOCUMENTS)), dict(documents())
        changed = draw(st.sampled_from(sorted(files)))
    arguments = line.split()
    if not draw(st.integers(0, 20)):
        values = [i for i in range(1, len(arguments)) if arguments[i] not in files and arguments[i][0] != "-"]
        if values:
            arguments[draw(st.sampled_from(values))] = draw(st.sampled_from(TEXTS)).replace("\0", "")
    else:
        files[changed] = _changed(draw, files[changed])
        _stay_in_folder(files[changed])
    return Command(tuple(arguments), files)


def _changed(draw: Draw, content: Value) -> Value:
    """*content* of a file with one to three changes; now and then in its text, which may be YAML no longer."""
    if not isinstance(content, str):
        content = deepcopy(content)
        for _ in range(draw(st.integers(1, 3))):
            _change(draw, content)
        if draw(st.integers(0, 9)):
            return content
        content = text_of(content, draw(st.booleans()))
    position = draw(st.integers(0, len(content)))
    match draw(st.integers(0, 3)):
        case 0:
            return content[:position]
        case 1:
            return content[:position] + content[position + draw(st.integers(1, 30)) :]
        case 2:
            return (
                content[:position]
                + draw(st.sampled_from((*"\t\n ,;:'\"{}[]&*!#%|>-0ex\0é", "\\ud800")))
                + content[position:]
            )
    return content[:position] + content[max(0, position - draw(st.integers(1, 300))) :]


def _change(draw: Draw, content: Value) -> None:
    """Change one field or item somewhere in *content*."""
    found = places(content)
    if not found:
        return
    holder, key = found[draw(st.integers(0, len(found) - 1))]
    value = holder[key]
    match draw(st.integers(0, 9)):
        case 0:
            del holder[key]
        case 1:
            holder[key] = deepcopy(draw(st.sampled_from((*EMPTY, *NUMBERS, *TEXTS))))
        case 2:
            holder[key] = draw(st.sampled_from(TEXTS if isinstance(value, str) else NUMBERS))
        case 3 | 4:
            holder[key] = _varied(draw, value)
        case 5:
            other, at = found[draw(st.integers(0, len(found) - 1))]
            holder[key] = deepcopy(other[at]) if at in _keys(other) else None
        case 6:
            holder[key] = draw(st.sampled_from(([value], {"a": value}, [value, value], str(value))))
        case 7 | 8 if isinstance(value, dict):
            name = draw(st.sampled_from(sorted(known_values())))
            value[name] = deepcopy(draw(st.sampled_from(known_values()[name])))
        case _ if isinstance(holder, list):
            holder.insert(key, deepcopy(value))
        case _:
            values = known_values().get(key)
            holder[key] = deepcopy(draw(st.sampled_from(values))) if values else None


def _stay_in_folder(content: Value) -> None:
    """Make names of files in *content* relative: a scenario reads what it names, and that is to be a sample."""
    for holder, key in () if isinstance(content, str) else places(content):
        if isinstance(holder[key], str) and (holder[key].startswith(("/", "~")) or ".." in holder[key]):
            holder[key] = holder[key].replace("..", "").lstrip("/~")


def _keys(holder: Value) -> Sequence[Any]:
    return range(len(holder)) if isinstance(holder, list) else list(holder)


def _varied(draw: Draw, value: Value) -> Value:
    """*value* a little different: a larger or negative number, a text with a letter more or less."""
    if isinstance(value, bool) or value is None:
        return not value
    if isinstance(value, int | float):
        return draw(st.sampled_from((-value, value + 1, value * 1000, value / 3, str(value), f"{value}%")))
    if isinstance(value, str):
        return draw(st.sampled_from((value[1:], value[:-1], value.upper(), f"{value} ", f"-{value}", value * 2)))
    return list(value.items()) if isinstance(value, dict) else value[::-1]


def text_of(content: Value, as_json: bool = True) -> str:
    """The text of a file with *content*."""
    if isinstance(content, str):
        return content
    if as_json:
        return json.dumps(content[0] if len(content) == 1 else content, indent=1)
    return yaml.dump_all(content, Dumper=getattr(yaml, "CSafeDumper", yaml.SafeDumper))


FieldPath = tuple[str | int, ...]
WRONG: tuple[Any, ...] = (None, [], {}, "x", "1", -1, 1.5, True, [None], {"a": 1})


def mutants(document: Any) -> Iterator[Any]:
    """*document* again and again, each time with one field or item changed."""
    yield from WRONG
    for path in field_paths(document):
        for value in WRONG:
            changed, holder = _copied(document, path)
            holder[path[-1]] = value
            yield changed
        changed, holder = _copied(document, path)
        value = holder.pop(path[-1])
        yield changed
        if isinstance(holder, dict):
            changed, holder = _copied(document, path)
            holder[f"{path[-1]}s"] = holder.pop(path[-1])
            yield changed


def field_paths(value: Any, path: FieldPath = ()) -> Iterator[FieldPath]:
    """Where each field and item of *value* stands."""
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for step, part in items:
        yield (*path, step)
        yield from field_paths(part, (*path, step))


def _copied(document: Any, path: FieldPath) -> tuple[Any, Any]:
    """A copy of *document*, and what holds the place at *path* in it."""
    holder = result = copy.deepcopy(document)
    for step in path[:-1]:
        holder = holder[step]
    return result, holder

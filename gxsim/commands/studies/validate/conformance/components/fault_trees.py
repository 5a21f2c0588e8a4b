"""Check the availability solver against the published top-event probabilities of fault trees in Open-PSA XML.

The probabilities are read from a table in the README.md beside the trees: one cell with the name of a tree, then one
with its number. Supported gates are and, or, atleast, xor and not. Basic events have constant probabilities.
"""

import graphlib
import math
import re
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from xml.etree import ElementTree

from msgspec import Struct

from gxsim.commands.failures.availability.fault_tree.exact import solve
from gxsim.commands.failures.availability.fault_tree.system import FailureEffect, FaultTree, Formula, RepairablePart
from gxsim.commands.studies.validate.conformance.base.record import ConformanceCheck, RecordingFamily, RecordingFormat
from gxsim.errors import ScenarioError
from gxsim.loader.files.files import read_text_file

_ROOT = "opsa-mef"
_PUBLISHED = re.compile(r"\| *([^|\s]+) *\| *(\d+\.?\d*(?:e-\d{1,3})?) *(?=\|)")
_EVENT = "basic-event"


class OpenPsaTree(Struct):
    """The XML text of a fault tree, and the published probabilities as printed, by tree name."""

    open_psa: str
    published: dict[str, str]


def read_open_psa(path: Path) -> dict[str, object] | None:
    """Read the XML file *path* and its README into the fields of an OpenPsaTree. Return None unless it is Open-PSA."""
    text = read_text_file(path)
    if f"<{_ROOT}" not in text:
        return None
    readme = path.with_name("README.md")
    return {"open_psa": text, "published": dict(_PUBLISHED.findall(read_text_file(readme))) if readme.is_file() else {}}


def parse_fault_tree(text: str) -> FaultTree:
    """Parse Open-PSA XML into a fault tree whose only subject is the top event. Raises ScenarioError."""
    try:
        root = ElementTree.fromstring(text)
    except ElementTree.ParseError as error:
        raise ScenarioError(_ROOT, f"not readable XML: {error}") from None
    trees = root.findall("define-fault-tree")
    if len(trees) != 1:
        raise ScenarioError(_ROOT, f"expected one define-fault-tree, got {len(trees)}")
    parts = [_event_to_part(name, event) for name, event in _definitions(root, _EVENT).items()]
    definitions = _definitions(root, "gate")
    references = {
        name: [reference.get("name", "") for reference in gate.iter("gate")] for name, gate in definitions.items()
    }
    tops = sorted(set(references).difference(*references.values()))
    if len(tops) != 1:
        raise ScenarioError("define-fault-tree", f"expected one gate that no other refers to, got {len(tops)}")
    formula = Formula()
    gates = {(_EVENT, part.name): formula.event(index) for index, part in enumerate(parts)}
    try:
        for name in graphlib.TopologicalSorter(references).static_order():
            if name in definitions:
                gates["gate", name] = _build_gate(formula, _content(definitions[name]), gates, f"define-gate {name}")
    except graphlib.CycleError as error:
        raise ScenarioError("define-fault-tree", f"gates refer to each other: {', '.join(error.args[1])}") from None
    except RecursionError:
        raise ScenarioError("define-fault-tree", "formulas are nested too deeply; give them gates") from None
    effects = [FailureEffect(index) for index in range(len(parts))]
    return FaultTree(parts, effects, formula, {trees[0].get("name", ""): gates["gate", tops[0]]})


def _definitions(root: ElementTree.Element, kind: str) -> dict[str, ElementTree.Element]:
    """Return the ``define-KIND`` elements below *root* by name. Raises ScenarioError for a duplicate."""
    by_name: dict[str, ElementTree.Element] = {}
    for element in root.iter(f"define-{kind}"):
        if by_name.setdefault(name := element.get("name", ""), element) is not element:
            raise ScenarioError(f"define-{kind} {name}", "is defined twice")
    return by_name


def _content(definition: ElementTree.Element) -> ElementTree.Element:
    """Return the only child of *definition* that is not a label or attributes. Raises ScenarioError."""
    content = [child for child in definition if child.tag not in ("label", "attributes")]
    if len(content) != 1:
        raise ScenarioError(f"{definition.tag} {definition.get('name')}", f"expected one element, got {len(content)}")
    return content[0]


def _event_to_part(name: str, definition: ElementTree.Element) -> RepairablePart:
    """Convert a basic event to a part whose long-run unavailability equals the event's probability."""
    content = _content(definition)
    try:
        probability = float(content.get("value", ""))
    except ValueError:
        probability = math.nan
    if content.tag != "float" or not 0 <= probability <= 1:
        raise ScenarioError(f"define-basic-event {name}", "expected a float with a value from 0 to 1")
    return RepairablePart(name, "event", (1 - probability) / probability if probability else math.inf, (1.0, 1.0))


def _build_gate(
    formula: Formula, element: ElementTree.Element, gates: dict[tuple[str, str], int], location: str
) -> int:
    """Add the gate for the XML formula *element* to *formula*, and return it.

    *gates* holds the gates and basic events built so far, by (XML tag, name). *location* is used in errors.
    """
    if element.tag in ("gate", _EVENT):
        if (key := (element.tag, element.get("name", ""))) not in gates:
            raise ScenarioError(location, f"the {key[0]} {key[1]!r} is not defined")
        return gates[key]
    match element.tag, [_build_gate(formula, child, gates, location) for child in element]:
        case "and", inputs:
            return formula.all_of(inputs)
        case "or", inputs:
            return formula.any_of(inputs)
        case "atleast", inputs if re.fullmatch(r"[0-9]{1,9}", element.get("min", "")):
            return formula.at_least(int(element.attrib["min"]), inputs)
        case "not", [operand]:
            return formula.negate(operand)
        case "xor", [left, right]:
            return formula.xor(left, right)
    raise ScenarioError(location, f"expected and, or, atleast with min, not of one or xor of two, got {element.tag!r}")


def replay(tree: OpenPsaTree) -> Iterator[ConformanceCheck]:
    """Check that the probability of the top event, rounded to the published digits, is the published one."""
    system = parse_fault_tree(tree.open_psa)
    (name,) = system.subjects
    if name not in tree.published:
        raise ScenarioError(name, f"no probability to compare with; write | {name} | NUMBER | in a README.md beside it")
    published = Decimal(tree.published[name])
    computed = solve(system)[name].unavailability
    agreed = Decimal(f"{computed:.{len(published.as_tuple().digits) - 1}e}") == published
    yield ConformanceCheck(name, agreed, f"published {tree.published[name]}, computed {computed:.9g}")


_FORM = RecordingFormat.mapping(OpenPsaTree, replay, "open_psa")
FAMILY = RecordingFamily(name="fault trees", bound=1.0, forms=(_FORM,))

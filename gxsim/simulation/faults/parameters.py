"""Parse the parameters of a fault into the dataclass that its type declares."""

import dataclasses
import typing
from collections.abc import Iterator, Sequence
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.files.fields import read_fields
from gxsim.loader.scenario.no_effect import notes_on_ignored_fields
from gxsim.model.base.fields import unit_of, yaml_name
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.spec.fault import Fault
from gxsim.simulation.faults.kinds import EXTRA_PARAMETERS, FaultKind, find_fault_kind


class _Parameters(Document):
    """The parameters of a Fault as a document. The file is unknown here, so errors start with the fault's path."""

    def error(self, path: Sequence[str | int], problem: str) -> ScenarioError:
        return ScenarioError(".".join(filter(None, [self.file, dotted_path(path)])), problem)


def read_parameters(kind: FaultKind, fault: Fault, path: str) -> Any:
    """Parse the parameters of *fault* into an instance of ``kind.parameters``. Numbers may be quoted.

    Raise ScenarioError at *path* for a missing, unknown or invalid parameter.
    """
    fields = {yaml_name(field.name, field.metadata["name"]): field for field in dataclasses.fields(kind.parameters)}
    hints = typing.get_type_hints(kind.parameters)
    values: dict[str, Any] = {EXTRA_PARAMETERS: {}} if EXTRA_PARAMETERS in fields else {}
    for name, value in fault.parameters.items():
        if not fields:
            raise ScenarioError(f"{path}.parameters.{name}", f"{kind.action} takes no parameters")
        if name in fields:
            python_name = fields[name].name
            values[name] = value if unit_of(python_name) else _coerce(value, hints[python_name])
        elif EXTRA_PARAMETERS in fields:
            values[EXTRA_PARAMETERS][name] = value
        else:
            values[name] = value
    return read_fields(kind.parameters, _Parameters(values, f"{path}.parameters"))


def ineffective_parameter_notes(
    faults: Sequence[Fault], document: Document, path: Sequence[str | int] = ("faults",)
) -> Iterator[Note]:
    """Yield a note for each parameter or duration in *faults* that has no effect.

    *path* locates *faults* in the spec of *document*. Invalid faults are skipped.
    """
    for index, fault in enumerate(faults):
        yield from ineffective_parameter_notes(fault.steps, document, (*path, index, "steps"))
        try:
            kind = find_fault_kind(fault, "")
            parameters = read_parameters(kind, fault, "")
        except ScenarioError:
            continue
        for name in ("duration_s", "mttr_s") if kind.end is None and kind.with_duration is None else ():
            if getattr(fault, name) is not None:
                field_path = (*path, index, yaml_name(name))
                source = document.at(("spec", *field_path))
                reason = f"{kind.action} is instantaneous"
                yield Note(category=NO_EFFECT, subject=dotted_path(field_path), reason=reason, source=source)
        yield from notes_on_ignored_fields(document, parameters, (*path, index, "parameters"))


def _coerce(value: Any, hint: Any) -> Any:
    """Coerce *value* to the type *hint*: text, a boolean or a number. Return it unchanged if that fails."""
    hints = typing.get_args(hint) or (hint,)
    if str in hints:
        return str(value)
    if bool in hints:
        return {"true": True, "1": True, "false": False, "0": False}.get(str(value).lower(), value)
    try:
        return int(str(value)) if int in hints else float(value)
    except ValueError:
        return value

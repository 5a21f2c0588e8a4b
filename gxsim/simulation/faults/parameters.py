"""The parameters of a fault, read as the dataclass that its kind declares."""

import dataclasses
import typing
from collections.abc import Iterator, Sequence
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.files.fields import read_fields
from gxsim.loader.scenario.no_effect import notes_without_effect
from gxsim.model.base.fields import file_name, unit_of
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.spec.fault import Fault
from gxsim.simulation.faults.kind import OTHERS, FaultKind
from gxsim.simulation.faults.kinds import kind_of


class _Parameters(Document):
    """Parameters of a Fault, whose file is not known here: errors begin with the path of the fault."""

    def error(self, path: Sequence[str | int], problem: str) -> ScenarioError:
        return ScenarioError(".".join(filter(None, [self.file, dotted_path(path)])), problem)


def read_parameters(kind: FaultKind, fault: Fault, path: str) -> Any:
    """The object of ``kind.parameters`` that *fault* at *path* describes; numbers may be written as text.

    Raises ScenarioError for a parameter that is missing, unknown or not understood.
    """
    fields = {file_name(field.name, field.metadata["name"]): field for field in dataclasses.fields(kind.parameters)}
    hints = typing.get_type_hints(kind.parameters)
    values: dict[str, Any] = {OTHERS: {}} if OTHERS in fields else {}
    for name, value in fault.parameters.items():
        if not fields:
            raise ScenarioError(f"{path}.parameters.{name}", f"{kind.action} takes no parameters")
        if name in fields:
            python_name = fields[name].name
            values[name] = value if unit_of(python_name) else _unquoted(value, hints[python_name])
        elif OTHERS in fields:
            values[OTHERS][name] = value
        else:
            values[name] = value
    return read_fields(kind.parameters, _Parameters(values, f"{path}.parameters"))


def parameters_without_effect(
    faults: Sequence[Fault], document: Document, path: Sequence[str | int] = ("faults",)
) -> Iterator[Note]:
    """A note for each parameter of *faults*, and each duration, that changes nothing; they stand at *path* of the spec.

    A fault that a run would refuse has none.
    """
    for index, fault in enumerate(faults):
        yield from parameters_without_effect(fault.steps, document, (*path, index, "steps"))
        try:
            kind = kind_of(fault, "")
            parameters = read_parameters(kind, fault, "")
        except ScenarioError:
            continue
        for name in ("duration_s", "mttr_s") if kind.end is None and kind.lasting is None else ():
            if getattr(fault, name) is not None:
                place = (*path, index, file_name(name))
                source = document.at(("spec", *place))
                reason = f"{kind.action} is instantaneous"
                yield Note(category=NO_EFFECT, subject=dotted_path(place), reason=reason, source=source)
        yield from notes_without_effect(document, parameters, (*path, index, "parameters"))


def _unquoted(value: Any, hint: Any) -> Any:
    """*value* as text where the field takes text, and a number or truth value that is written as text as such."""
    hints = typing.get_args(hint) or (hint,)
    if str in hints:
        return str(value)
    if bool in hints:
        return {"true": True, "1": True, "false": False, "0": False}.get(str(value).lower(), value)
    try:
        return int(str(value)) if int in hints else float(value)
    except ValueError:
        return value

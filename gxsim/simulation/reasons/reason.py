"""The ``Reason`` type, and how the catalogue's templates become text."""

import math
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from string import Formatter
from typing import Any

from gxsim.model.base.table import TypedCell
from gxsim.model.k8s.denial import POD_SECURITY, Denial
from gxsim.model.k8s.fit_error import FitError, format_node_counts
from gxsim.simulation.reasons.catalogue import ReasonCode
from gxsim.simulation.reasons.causes import (
    REMEDIES,
    STILL_WRITES,
    UNDO_ROLLOUT,
    UNSEAL,
    Cause,
)
from gxsim.util.sentences import format_sentence
from gxsim.util.units import counted, human_duration, listed

MAX_NODE_NAMES = 3
MAX_NODE_NAME_LENGTH = 16
REMEDIES_BY_CODE = {
    ReasonCode.WAITS_FOR_PEERS: "recreate the StatefulSet with podManagementPolicy: Parallel",
    ReasonCode.SEALED: UNSEAL,
}


@dataclass(frozen=True, slots=True)
class Reason(TypedCell):
    """Why something does not work. ``str(reason)`` is the text of a ``why`` column.

    ``object`` names the node, PVC or other object that the reason is about, if any. ``details`` holds the other
    values in the code's template, which may themselves be reasons. ``attempt`` is the failed scheduling attempt that
    the reason summarises, if any.
    """

    code: ReasonCode
    object: str = ""
    details: Mapping[str, Any] = field(default_factory=dict, hash=False)
    attempt: FitError | None = field(default=None, compare=False, repr=False)

    @classmethod
    def unschedulable(cls, fit_error: FitError) -> Reason:
        """Return the reason for a failed scheduling attempt."""
        return cls(ReasonCode.UNSCHEDULABLE, details={"fit_error": fit_error})

    @classmethod
    def rejected(cls, message: str, denial: Denial | None) -> Reason:
        """Return the reason for a pod that admission rejects with *message*."""
        code = ReasonCode.REJECTED_BY_QUOTA if denial and denial.exceeded_quota else ReasonCode.REJECTED_BY_ADMISSION
        return cls(code, details={"message": message, "denial": denial})

    def also(self, *others: Reason | None) -> Reason:
        """Combine this reason with others that hold as well, ignoring None."""
        reasons = (self, *filter(None, others))
        return Reason(ReasonCode.SEVERAL, details={"reasons": reasons}) if len(reasons) > 1 else self

    def with_details(self, **details: Any) -> Reason:
        """Return a copy with additional details."""
        return replace(self, details={**self.details, **details})

    def wrap(self, code: ReasonCode, object: str = "", **details: Any) -> Reason:
        """Return a reason that has this one as its detail ``reason``."""
        return Reason(code, object, {"reason": self, **details})

    @property
    def cause(self) -> Cause:
        """The category shown in ``cause`` columns."""
        return self.code.cause

    @property
    def denial(self) -> Denial | None:
        """The API server's decision, if admission rejected the pod or its PVC."""
        return self.details.get("denial")

    @property
    def fit_error(self) -> FitError | None:
        """The failed scheduling attempt, if no node fits the pod."""
        return self.details.get("fit_error")

    @property
    def remedy(self) -> str:
        """The text of a ``remedy`` column; empty if the choice is the user's, or if no node fits the pod.

        The details ``is_managed`` (an owner reconciles the workload) and ``is_writing`` rule out unsafe fixes.
        """
        if self.details.get("is_writing") and self.cause in (Cause.TOLERATION, Cause.NODE_NAME):
            return STILL_WRITES
        if self.cause is Cause.MISSING_PVC and self.denial and self.denial.exceeded_quota:
            return "raise the ResourceQuota and reapply the PVC"
        if self.cause is Cause.DATA_LOST and self.object:
            return f"recreate PVC {self.object} and delete the pod; its data is gone unless a replica or backup has it"
        is_managed = self.details.get("is_managed")
        if self.cause is Cause.MISSING_PVC and (is_managed or self.denial):
            return ""
        if self.denial and self.denial.rule == POD_SECURITY and self.denial.advice and not is_managed:
            return f"change the pod template: {self.denial.advice}"
        remedy = REMEDIES_BY_CODE.get(self.code) or REMEDIES.get(self.cause, "")
        if self.details.get("is_past_deadline") and not is_managed:
            return f"{UNDO_ROLLOUT}; or {remedy}" if remedy else UNDO_ROLLOUT
        return remedy

    def text(self, *, brief: bool = False, past: bool = False) -> str:
        """Render the reason, optionally in the past tense.

        With ``brief``, a scheduler message has neither its preemption part nor a full stop.
        """
        return _ReasonFormatter(brief, past).format(_in_tense(self.code, past), object=self.object, **self.details)

    def fill(self, template: str) -> str:
        """Render another *template* with the values of this reason, briefly and in the present tense."""
        fields = {"object": self.object, **self.details}
        return format_sentence(template, fields, _ReasonFormatter(brief=True, past=False))

    def __str__(self) -> str:
        return self.text()


def brief_text(why: Reason | str | None) -> str:
    """Render the cell of a ``why`` column for use inside a sentence."""
    if isinstance(why, Reason):
        why = why.text(brief=True)
    return (why or "").rstrip(".")  # messages of the API server and the kubelet may end in a full stop


@cache
def _in_tense(code: ReasonCode, past: bool) -> str:
    """Return the template of *code*, with each choice of tense resolved to the present or, with *past*, the past."""
    return re.sub(r"<(.*?)\|(.*?)>", r"\2" if past else r"\1", code.template)


@dataclass
class _ReasonFormatter(Formatter):
    """Implements the format specifications that ``catalogue`` documents."""

    brief: bool
    past: bool

    def format_field(self, value: Any, format_spec: str) -> str:
        """Format one placeholder of a reason template. A nested Reason or FitError becomes its own text.

        *format_spec* is ``SINGULAR|PLURAL``, which picks a word by count, or a named format such as ``duration``,
        ``count=NOUN``, ``list=LIMIT`` or ``join=SEPARATOR``.
        """
        if isinstance(value, Reason):
            return value.text(brief=self.brief or format_spec == "brief", past=self.past or format_spec == "past")
        if isinstance(value, FitError):
            return self._format_fit_error(value)
        if "|" in format_spec:
            singular, plural = format_spec.split("|")
            count = len(value) if isinstance(value, tuple) else value
            return singular if count == 1 else plural
        match format_spec.partition("="):
            case "duration", _, _:
                return "ever" if math.isinf(value) else human_duration(value)
            case "count", _, noun:
                return counted(value, noun)
            case "list", _, limit:
                return listed(value, int(limit)) if limit else listed(value)
            case "join", _, separator:
                return separator.join(self.format_field(element, "brief") for element in value)
            case "brief", _, _:
                return brief_text(value)
            case "nodes", _, _:
                is_short = len(value) <= MAX_NODE_NAMES and max(map(len, value)) <= MAX_NODE_NAME_LENGTH
                return listed(value) if is_short else counted(len(value), "node")
            case "node_counts", _, _:
                return format_node_counts(value)
        return str(value)

    def _format_fit_error(self, error: FitError) -> str:
        """Format the scheduler's message, adding the rules that would block the pod even with free capacity."""
        if not error.hidden:
            return error.summary if self.brief else error.message
        rules = format_node_counts(error.hidden)
        if self.brief:
            return f"{error.summary}; even with free capacity, {rules}"
        return f"{error.message} Even with free capacity, {rules}."


def list_reasons(reason: object) -> Iterator[Reason]:
    """Yield *reason* and the reasons inside it. Plain text has none."""
    if isinstance(reason, Reason):
        yield reason
        for part in (reason.details.get("reason"), reason.details.get("other"), *reason.details.get("reasons", ())):
            yield from list_reasons(part)

"""Explain what is wrong with the text of a file: kubectl messages, merge conflicts and duplicate keys."""

import re
from collections.abc import Sequence
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.files import InputText
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.k8s.export_command import SNAPSHOT

_KUBECTL_STDERR = re.compile(rb"(Warning|error|Error from server)\b.*: |[EW]\d{4} ")  # kubectl's stderr
_CONFLICT = re.compile(rb"^<{7} ", re.MULTILINE)
# What ends up in a file when kubectl fails or runs without -o json.
_KUBECTL_TEXT_OUTPUT = re.compile(
    rb"\s*(?:(?P<error>(?:Error from server|error:|Unable to connect to the server|The connection to the server)[^\n]*)"
    rb"|(?P<table>NAME(?:SPACE)? +[A-Z][^\n]*)|(?P<description>Name:  +[^\n]*\n\w+:  )"
    # `kubectl cluster-info dump` before 1.14 prints Go field names and no kinds.
    rb"|(?P<internal>\{[^{}\[\]]*\"Items\": (?:\[|null)))"
)


def reject_kubectl_text(text: InputText) -> None:
    """Raise ScenarioError if a named file holds an error, table or description from kubectl instead of objects.

    The output of an old ``kubectl cluster-info dump`` is rejected in a folder or archive too.
    """
    printed = _KUBECTL_TEXT_OUTPUT.match(text.data)
    if printed and (text.named or printed["internal"]):
        raise ScenarioError(text.name, f"expected YAML or JSON, got {_describe_kubectl_output(printed)}")


def _describe_kubectl_output(match: re.Match[bytes]) -> str:
    """Describe what kubectl printed instead of objects, and how to fix it."""
    if match["error"]:
        return f"a kubectl error message: {match['error'].decode(errors='replace')}"
    if match["internal"]:
        # Only kinds that such old clusters know: with one unknown kind, kubectl prints nothing.
        kinds = "nodes,pods,services,endpoints,deployments,replicasets,statefulsets,daemonsets,pv,pvc"
        what = "output of kubectl cluster-info dump before 1.14, which omits object kinds"
        return f"{what}; use kubectl get {kinds} --all-namespaces -o json"
    what = "table output of kubectl get" if match["table"] else "output of kubectl describe"
    return f"{what}; save the cluster with {SNAPSHOT}"


def syntax_error_hint(data: bytes) -> str:
    """Return an error suffix if *data* has a merge conflict or a kubectl message around it, otherwise ""."""
    if _CONFLICT.search(data):
        return "; resolve the git merge conflict first"
    lines = data.strip().splitlines() or [b""]
    message = next((line for line in (lines[0], lines[-1]) if _KUBECTL_STDERR.match(line)), None)
    if not message:
        return ""
    return f"; save it without 2>&1, which added this kubectl message: {message.decode(errors='replace')}"


def is_gxsim_document(value: Any) -> bool:
    """Return True if *value* is one of gxsim's own documents, such as a Scenario or Model."""
    return isinstance(value, dict) and str(value.get("apiVersion")).startswith("gxsim/")


def duplicate_key_notes(name: str, value: Any, repeated: Sequence[tuple[int, str]], problem: str = "") -> list[Note]:
    """Return a note for each duplicate (line, key) in *repeated*, found in the document *value* of the file *name*.

    In gxsim's own documents, raise ScenarioError instead, with a message that starts with *problem*.
    """
    if repeated and is_gxsim_document(value):
        line, key = repeated[0]
        raise ScenarioError(f"{name}:{line}", f"{problem}duplicate key {key!r}")
    reason = "duplicate key; using the last value"
    return [Note(category=NO_EFFECT, subject=key, reason=reason, source=f"{name}:{line}") for line, key in repeated]

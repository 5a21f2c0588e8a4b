"""Findings of what a change removes: workloads, Services, namespaces, and what pods need to start."""

from collections.abc import Iterator

from gxsim.gate.change import Change
from gxsim.gate.findings import ERROR, WARNING, Finding, Key, name_of
from gxsim.gate.workload_rules import Pair, pairs
from gxsim.loader.required_objects import ACCOUNT, lacking_objects
from gxsim.units import counted, listed


def removal_findings(change: Change) -> Iterator[Finding]:
    """What goes, and which of the workloads that stay miss it."""
    for pair in pairs(change):
        yield from _claims(pair)
        yield from _required(pair)
    for key in filter(change.edits.removes, change.edits):
        if key in change.old.workloads and key not in change.new.workloads:
            pods = counted(len(change.old.pods[key]), "pod")
            yield _removed(key, pods, f"the {key[0]} is removed, with {pods}")
        elif key[0] == "Service" and all(one.key != name_of(key) for one in change.new.state.cluster.services):
            yield _removed(key, "a Service", "the Service is removed")
        elif key[0] == "Namespace" and (names := sorted(one.name for one in change.new.in_namespace.get(key[2], ()))):
            text = f"the Namespace is removed, and a tool that prunes deletes all in it: {listed(names, 3)}"
            yield _removed(key, counted(len(names), "workload"), text, ERROR)


def _removed(key: Key, before: str, text: str, severity: str = WARNING) -> Finding:
    return Finding(
        object=name_of(key),
        rule="removed",
        severity=severity,
        before=before,
        after="none",
        message=text,
        summary=f"{'Namespace ' * (key[0] == 'Namespace')}{name_of(key)} is removed",
        cause=key,
    )


def _claims(pair: Pair) -> Iterator[Finding]:
    """A claim that is being deleted keeps new pods from any node (PreFilter of the scheduler's VolumeBinding)."""
    for key in (("PersistentVolumeClaim", pair.key[1], name) for name in pair.templates[1].lasting_claims):
        if pair.change.edits.removes(key):
            text = f"its new pods stay Pending ({key[0]} {key[2]} is removed)"
            yield pair.finding("removed", ERROR, (key[2], "none"), text, path=(), cause=key)


def _required(pair: Pair) -> Iterator[Finding]:
    """ServiceAccounts, ConfigMaps, Secrets and their keys that go. A Secret may come from elsewhere from now on."""
    change, template = pair.change, pair.templates[1]
    for required in dict.fromkeys(lacking_objects(change.new.state.cluster, template)):
        key = required[:3]
        was_there = key in change.edits and change.edits[key].old
        if was_there and required not in lacking_objects(change.old.state.cluster, template):
            what = f"{f'key {required.key} of ' if required.key else ''}{required.kind} {required.name}"
            fate = "are refused" if required.kind == ACCOUNT else "do not start"
            is_secret = required.kind == "Secret"
            text = f"its new pods {fate}{', unless something else makes it' * is_secret} ({what} is removed)"
            yield pair.finding("removed", WARNING if is_secret else ERROR, (what, "none"), text, path=(), cause=key)

"""The summary that ``gxsim snapshot`` prints."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any

from gxsim.commands.inputs.snapshot.fixes import KEEP_PRIVATE, complete_snapshot
from gxsim.model.k8s.export_command import EXPORTED_KINDS
from gxsim.model.k8s.snapshot_header import FORBIDDEN, LIST_FAILED, SnapshotHeader
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.util.sentences import Option, Sentence, gxsim_command
from gxsim.util.units import counted, listed

MARKUP = str.maketrans("", "", "`*")
SKIP_REASONS = {FORBIDDEN: "listing is forbidden", LIST_FAILED: "listing failed"}
VALUES_KEPT = Block(
    title="The snapshot holds secrets",
    why=Sentence(Option("--keep-values"), " saves passwords and tokens in plain text."),
    fixes=[KEEP_PRIVATE],
    tone="bad",
)


def snapshot_answer(
    objects: Sequence[Mapping[str, Any]],
    origin: SnapshotHeader,
    file: str,
    *,
    redactions: int = 0,
    anonymise: bool = False,
    keep_values: bool = False,
) -> Answer:
    """Say what was saved, how safe it is to share, and what was skipped. *file* is empty for standard output."""
    sources = {"namespace": origin.namespace, "context": origin.context}
    source = ", ".join(f"{kind} {name}" for kind, name in sources.items() if name)
    saved = counted(len(objects), "object")
    if source:
        saved += f" from {source}"
    blocks, checked = list(_skipped_kind_blocks(origin)), list[str]()
    if anonymise:
        checked.append("Names, addresses and images are replaced. Review the file before you share it.")
    elif keep_values:
        blocks.insert(0, VALUES_KEPT)
    else:
        redacted = f"Redacted {counted(redactions, 'value')} that could hold credentials."
        checked.append(Sentence(redacted, " To replace names too, use ", Option("--anonymise"), "."))
    next_step = None
    if file and (node := _busiest_node(objects)):
        next_step = NextStep("Fail the node with the most pods", gxsim_command("lose", node, Option("-f", file)))
    return Answer(
        headline=f"Saved {saved} to {file or 'standard output'}.",
        blocks=blocks,
        foot=Foot(checked=checked, not_checked=list(_describe_omissions(origin)), next_step=next_step),
        document=dict,
    )


def _skipped_kind_blocks(origin: SnapshotHeader) -> Iterator[Block]:
    """Yield the kinds that could not be listed, with the effect on answers."""
    for reason, cause in SKIP_REASONS.items():
        skipped = [kind for kind in EXPORTED_KINDS if origin.not_listed.get(kind.name) == reason]
        effects = [
            f"{', '.join(kind.plural for kind in kinds)}: {effect.rstrip('.')}."
            for effect, kinds in groupby(skipped, lambda kind: kind.without.translate(MARKUP))
        ]
        if skipped:
            title = f"{listed([kind.plural for kind in skipped], 3)}: skipped, because {cause}"
            yield Block(title=title, why=" ".join(effects), fixes=[complete_snapshot(origin, reason)])


def _describe_omissions(origin: SnapshotHeader) -> Iterator[str]:
    """Yield the kinds that the cluster does not have, and what the snapshot lacks of its input."""
    missing = [kind for kind in EXPORTED_KINDS if kind.name in origin.not_listed]
    if unknown := [kind.plural for kind in missing if origin.not_listed[kind.name] not in SKIP_REASONS]:
        yield f"Skipped (unknown to the API server): {', '.join(unknown)}."
    if unsaved := [gap.subject for gap in origin.gaps if gap.closed_by]:
        yield Sentence(f"Not saved: {listed(unsaved, 3)}. Pass such files with ", Option("-f"), " beside the snapshot.")
    if subjects := list(dict.fromkeys(gap.subject for gap in origin.gaps if not gap.closed_by)):
        yield f"Recorded as unread, so answers that depend on it stay UNKNOWN: {listed(subjects, 3)}."


def _busiest_node(objects: Sequence[Mapping[str, Any]]) -> str:
    """Return the node with the most pods, or an empty string if none is known."""
    pods = Counter(obj["spec"].get("nodeName") for obj in objects if obj["kind"] == "Pod")
    nodes = [obj["metadata"]["name"] for obj in objects if obj["kind"] == "Node"]
    return max(nodes or filter(None, pods), key=lambda node: pods[node], default="")

"""The advice of ``gxsim snapshot``."""

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.model.k8s.snapshot_header import FORBIDDEN, SnapshotHeader
from gxsim.util.sentences import Option, Sentence, gxsim_command

KEEP_PRIVATE = Fix(Label.TO_DO, "Do not commit or share this file.")


def complete_snapshot(origin: SnapshotHeader, reason: str) -> Fix:
    """Say how to get the kinds that the snapshot *origin* has skipped for *reason*."""
    text = "Take the snapshot again" + (" with permission to list them." if reason == FORBIDDEN else ".")
    if origin.not_listed.get("Pod") == reason and not origin.namespace:
        command = gxsim_command("snapshot", Option("-n", "NAMESPACE"))
        text = Sentence(text, " To save the pods of one namespace, run ", command)
    return Fix(Label.NEEDS, text)

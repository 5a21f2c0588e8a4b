"""Write pull requests that change one workload, as folders of a git repository, for ``gxsim diff --base HEAD``."""

import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

from gxsim.loader.scenario.kinds import bundled_folder
from gxsim.model.k8s.volume_drivers import ZONE

CHANGES: dict[str, Callable[[str], str]] = {
    "comment": lambda text: f"# a comment\n{text}",
    "image": lambda text: re.sub(r"image: \S+", r"\g<0>-2", text, count=1),
    "replicas": lambda text: text.replace("replicas: 3", "replicas: 1", 1),
    "requests": lambda text: re.sub(r"cpu: (\d+)m", lambda cpu: f"cpu: {2 * int(cpu[1])}m", text, count=1),
}
# Only for the cluster with zones. This change makes diff simulate a zone failure.
WITH_ZONES = CHANGES | {
    "zone": lambda text: text.replace("\n    spec:\n", f"\n    spec:\n      nodeSelector: {{{ZONE}: a}}\n", 1)
}


def write_changes(folder: Path) -> None:
    """Split ``cluster.yaml`` into ``rest.yaml`` and a three-replica Deployment, edited in each ``CHANGE/app.yaml``.

    Also write ``changed.yaml``, the whole cluster with that Deployment's CPU request doubled.
    """
    documents = (folder / "cluster.yaml").read_text().split("---\n")
    app = next(text for text in documents if "kind: Deployment\n" in text and "replicas: 3\n" in text)
    (folder / "rest.yaml").write_text("---\n".join(text for text in documents if text is not app))
    changed = (CHANGES["requests"](text) if text is app else text for text in documents)
    (folder / "changed.yaml").write_text("---\n".join(changed))
    for name in WITH_ZONES:
        (folder / name).mkdir()
        (folder / name / "app.yaml").write_text(app)
    _commit_and_change(folder, WITH_ZONES, "app.yaml", "rest.yaml")


def write_gx_changes(folder: Path) -> None:
    """Copy the bundled gx cluster to one folder per change, and apply the change to its API gateway."""
    for name in CHANGES:
        shutil.copytree(bundled_folder() / "gx", folder / name / "gx")
        shutil.copy(bundled_folder() / "gx.yaml", folder / name)
    _commit_and_change(folder, CHANGES, "gx/backend/api-gateway.yaml")


def _commit_and_change(folder: Path, changes: dict[str, Callable[[str], str]], file: str, *others: str) -> None:
    """Commit the folder of each change and the files *others*, then edit *file* in each folder without committing."""
    settings = ("-c", "user.name=gxsim", "-c", "user.email=gxsim@example.com", "-c", "commit.gpgsign=false")
    for command in (["init", "-q"], ["add", *changes, *others], ["commit", "-qm", "Before the change"]):
        subprocess.run(["git", *settings, *command], cwd=folder, check=True)
    for name, change in changes.items():
        path = folder / name / file
        path.write_text(change(path.read_text()))

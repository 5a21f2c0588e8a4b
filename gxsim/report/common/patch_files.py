"""Write suggested patches as YAML files, each headed by the kubectl command that applies it."""

import json
import os
import re
import shlex
from collections.abc import Iterable
from pathlib import Path

import yaml

from gxsim.analysis.core.edit import Patch
from gxsim.loader.files.reader import SUGGESTED_PATCH

PATCHES = "patches"
MAX_STEM_LENGTH = 200  # file names are limited to 255 bytes, object names only to 253


class _Dumper(yaml.SafeDumper):
    """Also quotes the strings that kubectl, unlike PyYAML, reads as booleans or numbers, such as y and 1e3."""

    def represent_data(self, data: object) -> yaml.Node:
        if isinstance(data, str) and re.match(r"[yYnN]$|[-+.\d]", data):
            return self.represent_scalar("tag:yaml.org,2002:str", data, style='"')
        return super().represent_data(data)


def patch_files(patches: Iterable[Patch]) -> dict[str, str]:
    """Return the text of each distinct patch by its path in the output folder."""
    files: dict[str, str] = {}
    # The detour through JSON also keeps YAML anchors out of the files.
    for manifest, patch in {json.dumps(patch.manifest): patch for patch in patches}.items():
        stem = "_".join(filter(None, [patch.namespace, patch.kind.lower(), patch.name, patch.purpose]))
        stem = re.sub(r"[^A-Za-z0-9_.-]", "-", stem)[:MAX_STEM_LENGTH]
        name = f"{stem}_{len(files)}.yaml" if f"{PATCHES}/{stem}.yaml" in files else f"{stem}.yaml"
        verb = ["create", "-f"] if patch.is_new else ["patch", patch.kind.lower(), patch.name, "--patch-file"]
        command = shlex.join(["kubectl", "-n", patch.namespace, *verb, name])
        comments = (f"# {' '.join(text.split())}" for text in (*patch.notes, command))
        body = yaml.dump(json.loads(manifest), Dumper=_Dumper, sort_keys=False)
        files[f"{PATCHES}/{name}"] = "\n".join([SUGGESTED_PATCH, *comments, body])
    return files


def find_generated_patches(folder: Path) -> set[Path]:
    """Return the patches that gxsim wrote to the output *folder*. Other files there are the user's."""
    readable = (path for path in (folder / PATCHES).glob("*.yaml") if path.is_file() and os.access(path, os.R_OK))
    return {path for path in readable if path.read_bytes().startswith(SUGGESTED_PATCH.encode())}

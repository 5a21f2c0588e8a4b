"""Write the settings of a plan as patches for kubectl and as Helm values, and say how to use them."""

import shlex
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from gxsim.analysis.fixes.remediation.plan import PlannedSetting
from gxsim.loader.write_back.yaml_text import dump_yaml
from gxsim.report.common.locations import describe_location
from gxsim.report.common.patch_files import format_suggestion, safe_stem
from gxsim.report.text.formatting import listed
from gxsim.util.output_record import PATCHES, VALUES


def setting_files(settings: Iterable[PlannedSetting]) -> dict[str, str]:
    """Return the text of the files for *settings* by their paths in the output folder."""
    files: dict[str, str] = {}
    for setting in settings:
        notes = [f"Fix: {_describe(setting)}"]
        if setting.values:
            release = f"release {setting.known.release}" if setting.known.release else "the release"
            usage = (
                f"Add to the values of chart {setting.known.chart} in {release}, below its name if it is a subchart."
            )
            files[f"{VALUES}/{_name_file(setting)}"] = format_suggestion([*notes, usage], dump_yaml(setting.values))
        if setting.manifest:
            if setting.location and setting.location.release:
                notes.append(f"Preview only: {describe_location(setting.location)} would undo this patch.")
            files[f"{PATCHES}/{_name_file(setting)}"] = format_suggestion(
                [*notes, _format_command(setting)], dump_yaml(setting.manifest)
            )
    return files


def setting_instructions(settings: Sequence[PlannedSetting], folder: Path) -> Iterator[str]:
    """Yield a sentence on the Helm values of *settings* in *folder*, if there are any."""
    if releases := [setting.known.release or setting.known.chart for setting in settings if setting.values]:
        yield f"Add the files in {folder / VALUES}/ to the Helm values of {listed(list(dict.fromkeys(releases)), 3)}."


def summarise_setting(setting: PlannedSetting) -> str:
    """Say what *setting* changes, whom it helps, and which files have it."""
    folders = [name for name, content in ((VALUES, setting.values), (PATCHES, setting.manifest)) if content]
    files = listed([f"{folder}/{_name_file(setting)}" for folder in folders])
    where = f" Where: {describe_location(setting.location)}." if setting.location else ""
    return f"{_describe(setting)}{where} See {files}."


def _describe(setting: PlannedSetting) -> str:
    return f"{setting.fix.text_with_note} It helps {listed(setting.victims, len(setting.victims))}."


def _name_file(setting: PlannedSetting) -> str:
    target = setting.known.target
    return f"{safe_stem('_'.join([target.namespace, target.kind.lower(), target.name, setting.known.name]))}.yaml"


def _format_command(setting: PlannedSetting) -> str:
    target = setting.known.target
    kind = (setting.known.entry.resource or target.kind).lower()
    words = ["kubectl", "-n", target.namespace, "patch", kind, target.name, "--patch-file", _name_file(setting)]
    return shlex.join([*words, "--type=merge"])

"""Generate the Applications of an ApplicationSet.

Source: argo-cd.readthedocs.io/en/stable/operator-manual/applicationset, the pages on generators and Go templates.
"""

import re
from collections.abc import Iterable, Iterator
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import Any

from gxsim.loader.gitops.argo import IN_CLUSTER_SERVER
from gxsim.loader.gitops.builder import Builder
from gxsim.loader.gitops.releases import IN_CLUSTER, Object, merge_values
from gxsim.loader.gitops.sources import GitSource, open_source
from gxsim.loader.render.checkout import UnsafeInput
from gxsim.loader.render.folders import walk_folders
from gxsim.loader.render.path_patterns import glob_pattern
from gxsim.loader.render.provenance import RenderedDocument, anchor, sources_of
from gxsim.loader.render.unrendered import PULL_REQUEST_GENERATOR, CannotRender, UnrenderedCause
from gxsim.util.nested_fields import field_at, list_at, mapping_at, text_at, walk_leaves

MAX_APPLICATIONS = 5000
_ACTION = re.compile(r"\{\{-?\s*(.*?)\s*-?\}\}")
_OPERAND = re.compile(r'"[^"]*"|\S+')


def render_application_set(builder: Builder) -> None:
    """Add an Application for each set of parameters. A generator that needs a cluster or an API is a gap."""
    release, spec = builder.release, builder.release.spec
    if spec.get("templatePatch"):
        raise CannotRender(UnrenderedCause.UNSUPPORTED, "templatePatch")
    for generator in map(mapping_at, list_at(spec, "generators")):
        try:
            parameter_sets = [*islice(_generate(builder, generator), MAX_APPLICATIONS + 1)]
            if len(parameter_sets) > MAX_APPLICATIONS:
                raise UnsafeInput(
                    release.document.source, f"{release.label} makes over {MAX_APPLICATIONS} Applications"
                )
            template = mapping_at(spec, "template")
            for settings in generator.values():
                template = merge_values(template, _without_empty(mapping_at(settings, "template")))
            applications = [_fill(template, parameters, builder) for parameters in parameter_sets]
        except CannotRender as error:
            builder.gaps.append(error.gap)
            continue
        for application in applications:
            header = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application"}
            value = merge_values(application, {**header, "metadata": {"namespace": release.namespace}})
            builder.documents.append(RenderedDocument(value, anchor(release.document), sources_of(release.document)))


def _without_empty(template: Object) -> dict[str, Any]:
    """Drop the fields that a generator's template has only because the schema requires them."""
    fields = {key: _without_empty(value) if isinstance(value, dict) else value for key, value in template.items()}
    return {key: value for key, value in fields.items() if value not in ("", None, {})}


def _generate(builder: Builder, generator: Object) -> Iterator[Object]:
    """Yield the parameters of each Application. Raises CannotRender."""
    names = sorted(generator)
    settings = mapping_at(generator, *names[:1])
    if names == ["list"] and not settings.get("elementsYaml"):
        yield from map(mapping_at, list_at(settings, "elements"))
    elif names == ["git"]:
        yield from (_with_values(builder, parameters, settings) for parameters in _git_parameters(builder, settings))
    elif names == ["clusters"] and not settings.get("selector"):
        parameters = {"name": IN_CLUSTER, "nameNormalized": IN_CLUSTER, "server": IN_CLUSTER_SERVER}
        yield _with_values(builder, parameters, settings)
    elif names == ["matrix"] and len(pair := list_at(settings, "generators")) == 2:
        for first in _generate(builder, mapping_at(pair[0])):
            second = _fill(mapping_at(pair[1]), first, builder, is_partial=True)
            yield from (merge_values(parameters, first) for parameters in _generate(builder, second))
    elif names == ["merge"] and list_at(settings, "generators"):
        yield from _merge_parameters(builder, settings)
    elif "pullRequest" in names:
        raise CannotRender(UnrenderedCause.UNSUPPORTED, PULL_REQUEST_GENERATOR)
    else:
        selector = " with a selector" if settings.get("selector") else ""
        raise CannotRender(UnrenderedCause.UNSUPPORTED, f"generator {' with '.join(names)}{selector}")


def _merge_parameters(builder: Builder, settings: Object) -> Iterable[Object]:
    """Return the parameters of the first generator, overridden by those of later ones with the same merge keys."""
    keys = [str(key) for key in list_at(settings, "mergeKeys")]
    if not keys:
        raise CannotRender(UnrenderedCause.RENDER_FAILED, "the merge generator has no mergeKeys")
    merged = dict[tuple[str | None, ...], dict[str, str]]()
    for number, generator in enumerate(list_at(settings, "generators")):
        for parameters in _generate(builder, mapping_at(generator)):
            flat = _flatten(parameters)
            identity = tuple(map(flat.get, keys))
            if number == 0 and identity in merged:
                raise CannotRender(UnrenderedCause.RENDER_FAILED, f"the mergeKeys {', '.join(keys)} are not unique")
            if number == 0 or identity in merged:
                merged[identity] = merged.get(identity, {}) | flat
    return merged.values()


def _with_values(builder: Builder, parameters: Object, settings: Object) -> Object:
    return {**parameters, "values": _fill(mapping_at(settings, "values"), parameters, builder)}


def _git_parameters(builder: Builder, settings: Object) -> Iterator[Object]:
    """Yield the parameters of each matching directory, or of each entry in the matching files."""
    patterns = list_at(settings, "directories") or list_at(settings, "files")
    globs = [(text_at(pattern, "path").removeprefix("./"), field_at(pattern, "exclude")) for pattern in patterns]
    git = GitSource(text_at(settings, "repoURL"), text_at(settings, "revision"), globs[0][0] if globs else "")
    source, has_directories = open_source(git, builder.release.checkout), bool(settings.get("directories"))
    star = "[^/]*" if has_directories else ".*"  # files are matched as git ls-files does
    included, excluded = (
        [glob_pattern(glob, star=star) for glob, is_excluded in globs if bool(is_excluded) is wanted]
        for wanted in (False, True)
    )
    for folder, names in walk_folders(source.root):
        for path in [folder] if has_directories else [folder / name for name in names]:
            name = path.relative_to(source.root).as_posix()
            if name == "." or not any(pattern.fullmatch(name) for pattern in included):
                continue
            if any(pattern.fullmatch(name) for pattern in excluded):
                continue
            parameters = _path_parameters(builder, PurePosixPath(name), settings, is_file=not has_directories)
            if has_directories:
                yield parameters
            else:
                builder.add_files([source.confine(path, str(path))], source)
                yield from ({**entry, **parameters} for entry in _read_entries(builder, path))


def _read_entries(builder: Builder, file: Path) -> list[Object]:
    return [mapping_at(document.value) for document in builder.context.files.read(file)] or [{}]


def _path_parameters(builder: Builder, path: PurePosixPath, settings: Object, *, is_file: bool) -> Object:
    folder, prefix = path.parent if is_file else path, text_at(settings, "pathParamPrefix")
    names = {"basename": folder.name, **({"filename": path.name} if is_file else {})}
    names |= {f"{key}Normalized": _normalize(name) for key, name in names.items()}
    parameters: dict[str, Any] = {"path": {"path": str(folder), "segments": [*folder.parts], **names}}
    if not builder.release.spec.get("goTemplate"):
        parameters = {"path": str(folder), **{f"path.{key}": name for key, name in names.items()}}
        parameters |= {f"path[{number}]": part for number, part in enumerate(folder.parts)}
    return {prefix: parameters} if prefix else parameters


def _normalize(name: str) -> str:
    return re.sub(r"[^a-z0-9.-]", "-", name.lower()).strip("-.")


def _fill(template: Any, parameters: Object, builder: Builder, *, is_partial: bool = False) -> Any:
    """Substitute *parameters* in all strings of *template*. If *is_partial*, unknown ones are kept for later."""
    is_go, flat = bool(builder.release.spec.get("goTemplate")), _flatten(parameters)

    def expand(action: re.Match[str]) -> str:
        if not is_go:
            return flat.get(action[1], action[0])
        try:
            return _evaluate(action[1], flat)
        except CannotRender:
            if is_partial:
                return action[0]
            raise

    def fill(value: Any) -> Any:
        if isinstance(value, dict):
            return {fill(key): fill(item) for key, item in value.items()}
        if isinstance(value, list):
            return [*map(fill, value)]
        return _ACTION.sub(expand, value) if isinstance(value, str) else value

    return fill(template)


def _flatten(parameters: Object) -> dict[str, str]:
    """Return each scalar of *parameters* by its dotted path."""
    return {".".join(map(str, path)): text_at(value) for path, value in walk_leaves(parameters)}


def _evaluate(pipeline: str, parameters: dict[str, str]) -> str:
    """Evaluate a Go template pipeline of fields, ``index`` and simple string functions. Raises CannotRender."""
    piped = list[str | None]()
    for command in pipeline.split("|"):
        function, *operands = _OPERAND.findall(command) or [""]
        if function == "index" and operands:
            function, operands = ".".join(operand.strip('"') for operand in operands).replace("..", "."), []
        if function.startswith((".", '"')) and not operands:
            piped = [_operand(function, parameters)]
        else:
            piped = [_call(function, [*(_operand(operand, parameters) for operand in operands), *piped])]
    if piped[0] is None:
        raise CannotRender(UnrenderedCause.UNSUPPORTED, f"template {{{{ {pipeline} }}}}")
    return piped[0]


def _operand(text: str, parameters: dict[str, str]) -> str | None:
    return parameters.get(text[1:]) if text.startswith(".") else text.strip('"')


def _call(function: str, arguments: list[str | None]) -> str | None:
    match function, arguments:
        case "default", [fallback, value]:
            return value or fallback
        case "lower" | "upper" | "normalize" | "quote" | "base", [str(value)]:
            results = {"lower": value.lower(), "upper": value.upper(), "normalize": _normalize(value)}
            return (results | {"quote": f'"{value}"', "base": PurePosixPath(value).name})[function]
        case "trimPrefix" | "trimSuffix", [str(affix), str(value)]:
            return value.removeprefix(affix) if function == "trimPrefix" else value.removesuffix(affix)
        case "replace", [str(old), str(new), str(value)]:
            return value.replace(old, new)
    raise CannotRender(UnrenderedCause.UNSUPPORTED, f"{function} in a Go template")

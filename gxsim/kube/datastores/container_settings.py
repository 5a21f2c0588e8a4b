"""Read a container's variables, command line and mounted files, resolving ConfigMaps and Secrets."""

import re
from base64 import b64decode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from posixpath import basename
from typing import Any

from msgspec import Struct

from gxsim.model.k8s.cluster import Configurations
from gxsim.util.nested_fields import field_at, list_at, mapping_at

Object = Mapping[str, Any]

# $(NAME) as the kubelet expands it, where $$ is a dollar sign (kubernetes third_party/forked/golang/expansion).
_KUBELET_VARIABLE = re.compile(r"\$\$|\$\(([\w.-]+)\)")
# Also as Spring and OpenTelemetry write it.
_SHELL_VARIABLE = re.compile(r"\$(\w+)|\$\{(?:env:)?(\w+)(?::-?([^${}]*))?\}")
_SHELLS = frozenset({"sh", "bash", "ash", "dash", "zsh", "source", "."})
MAX_VALUE_LENGTH = 1 << 17  # of one variable: MAX_ARG_STRLEN in Linux, execve(2)


class MountedFile(Struct, frozen=True):
    """An entry of a ConfigMap or Secret, and the file name under which a container sees it."""

    source: tuple[str, str]  # the name of the object, and the key
    name: str
    text: str


class MissingObject(Struct, frozen=True):
    """A ConfigMap or Secret that a container needs and the input lacks.

    ``names`` joins its own name and those of its volume, keys and mount points. Unless it ``is_mounted``, it sets
    variables: all of its keys, or just one.
    """

    kind: str
    names: str
    is_mounted: bool = False
    is_one_key: bool = False


class ContainerSettings(Struct, frozen=True):
    """A container's environment ``variables``, its ``command`` with arguments, and its mounted ``files``.

    ``script`` is the command, followed by the text of the mounted shell scripts that it runs. ``words`` is the command
    as the kubelet passes it. ``unresolved`` names the variables whose values the input lacks. ``file_names`` are
    those under which the container sees the files.
    """

    variables: Mapping[str, str]
    command: str
    files: Mapping[tuple[str, str], str]  # by the name of the ConfigMap or Secret, and the key
    script: str
    words: tuple[str, ...] = ()
    unresolved: tuple[str, ...] = ()
    missing: tuple[MissingObject, ...] = ()
    file_names: tuple[str, ...] = ()


class SettingsReader(Struct):
    """Reads container settings, decoding each ConfigMap and Secret once.

    ``missing_count`` counts the references to objects that are not in the input.
    """

    configurations: Configurations
    missing_count: int = 0
    _decoded: dict[tuple[str, str, str], dict[str, str]] = {}
    _missing: list[MissingObject] = []  # those of the container that is being read

    def read(self, container: Object, spec: Object, namespace: str) -> ContainerSettings:
        """Return the settings of *container*, which belongs to the pod *spec*."""
        self._missing = []
        variables = self._variables(container, namespace)
        words = [*list_at(container, "command"), *list_at(container, "args")]
        command = ""
        if words:
            command = expand_shell_variables(_expand_kubelet_variables(" ".join(map(str, words)), variables), variables)
        mounts = objects_in(container.get("volumeMounts"))
        files = list(self._files(mounts, spec, namespace)) if mounts else []
        scripts = [expand_shell_variables(file.text, variables) for file in files if _is_run_by(command, file)]
        texts = {file.source: file.text for file in files}
        names = (str(variable.get("name")) for variable in objects_in(container.get("env")))
        return ContainerSettings(
            variables,
            command,
            texts,
            script="\n".join([command, *scripts]),
            words=tuple(_expand_kubelet_variables(str(word), variables) for word in words),
            unresolved=tuple(name for name in names if name not in variables),
            missing=tuple(self._missing),
            file_names=tuple(file.name for file in files),
        )

    def _variables(self, container: Object, namespace: str) -> dict[str, str]:
        """Resolve ``envFrom`` and ``env``, as makeEnvironmentVariables in pkg/kubelet/kubelet_pods.go does."""
        variables: dict[str, str] = {}
        for source in objects_in(container.get("envFrom")):
            for kind, reference in (("ConfigMap", "configMapRef"), ("Secret", "secretRef")):
                data = self._data(kind, namespace, mapping_at(source, reference))
                variables |= {f"{source.get('prefix') or ''}{key}": value for key, value in data.items()}
        for variable in objects_in(container.get("env")):
            name, value_from = str(variable.get("name")), variable.get("valueFrom")
            if not value_from:
                variables[name] = _expand_kubelet_variables(_text(variable.get("value")), variables)
            elif (value := self._value_from(mapping_at(value_from), namespace)) is not None:
                variables[name] = value
        return variables

    def _value_from(self, source: Object, namespace: str) -> str | None:
        """Resolve the ``valueFrom`` *source* of a variable; None if its value is unknown.

        ConfigMap keys, Secret keys and the field ``metadata.namespace`` are supported.
        """
        for kind, name in (("ConfigMap", "configMapKeyRef"), ("Secret", "secretKeyRef")):
            if reference := mapping_at(source, name):
                return self._data(kind, namespace, reference).get(str(reference.get("key")))
        return namespace if mapping_at(source, "fieldRef").get("fieldPath") == "metadata.namespace" else None

    def _files(self, mounts: list[Object], spec: Object, namespace: str) -> Iterator[MountedFile]:
        """Yield each ConfigMap or Secret entry that *mounts* expose."""
        for volume in objects_in(spec.get("volumes")):
            mounted = [mount for mount in mounts if mount.get("name") == volume.get("name")]
            for source in (volume, *objects_in(field_at(volume, "projected", "sources"))) if mounted else ():
                for kind, field_name in (("ConfigMap", "configMap"), ("Secret", "secret")):
                    reference = mapping_at(source, field_name)
                    name = reference.get("name") or reference.get("secretName")
                    items = {
                        str(entry.get("key")): str(entry.get("path")) for entry in objects_in(reference.get("items"))
                    }
                    for key, text in self._data(kind, namespace, reference, mounted).items():
                        path = items.get(key) if items else key
                        if path and (file_name := _mounted_name(path, mounted)):
                            yield MountedFile((str(name), key), file_name, text)

    def _data(self, kind: str, namespace: str, reference: Object, mounts: Sequence[Object] = ()) -> Mapping[str, str]:
        """Return the decoded entries of a ConfigMap or Secret (*kind*); empty if it is not in the input.

        A missing object is counted in ``missing_count``, and recorded with its *mounts* unless it is optional.
        """
        name = reference.get("name") or reference.get("secretName")
        if not name:
            return {}
        key = kind, namespace, str(name)
        if key not in self.configurations:
            if name != "kube-root-ca.crt":  # admission mounts this one into every pod
                self.missing_count += 1
                self._record_missing(kind, str(name), reference, mounts)
            return {}
        if key not in self._decoded:
            self._decoded[key] = _texts(self.configurations[key], encoded=kind == "Secret")
        return self._decoded[key]

    def _record_missing(self, kind: str, name: str, reference: Object, mounts: Sequence[Object]) -> None:
        if reference.get("optional"):
            return
        names = [name, *(_text(entry.get("key")) for entry in objects_in(reference.get("items")))]
        for mount in mounts:
            names += [_text(mount.get("name")), basename(_text(mount.get("mountPath")).rstrip("/"))]
        self._missing.append(MissingObject(kind, " ".join(names), bool(mounts), is_one_key="key" in reference))


def _mounted_name(path: str, mounts: list[Object]) -> str:
    """Return the file name under which *mounts* expose *path* of their volume; empty if they do not."""
    for mount in mounts:
        sub_path = _text(mount.get("subPath"))
        if sub_path == path:
            return basename(_text(mount.get("mountPath"))) or basename(path)
        if not sub_path or path.startswith(f"{sub_path}/"):
            return basename(path)
    return ""


def _is_run_by(command: str, file: MountedFile) -> bool:
    """Return True if *file* is a shell script that *command* names."""
    if file.name not in command:
        return False
    words = [basename(word) for word in re.split(r"[\s;&|'\"]+", command) if not word.startswith("-")]
    if file.name not in words:
        return False
    is_shell_argument = any(shell in _SHELLS and word == file.name for shell, word in pairwise(words))
    return is_shell_argument or file.name.endswith(".sh") or bool(re.match(r"#!.*sh\b", file.text))


def list_secret_texts(configurations: Configurations) -> list[str]:
    """List the decoded values of all Secrets."""
    secrets = (obj for key, obj in configurations.items() if key[0] == "Secret")
    return [text for secret in secrets for text in _texts(secret, encoded=True).values()]


def _texts(obj: Object, *, encoded: bool) -> dict[str, str]:
    """Return the text values of a ConfigMap, or of a base64-*encoded* Secret. Binary values are skipped."""
    texts = {}
    for key, value in mapping_at(obj, "data").items():
        with suppress(ValueError):
            texts[str(key)] = b64decode(_text(value)).decode() if encoded else _text(value)
    return texts | {str(key): _text(value) for key, value in mapping_at(obj, "stringData").items()}


def _expand_kubelet_variables(text: str, variables: Mapping[str, str]) -> str:
    """Expand ``$(NAME)`` and ``$$`` in *text* as the kubelet does, leaving unknown variables as they are."""
    if "$" not in text:
        return text
    expanded = _KUBELET_VARIABLE.sub(lambda match: variables.get(match[1], match[0]) if match[1] else "$", text)
    return expanded[:MAX_VALUE_LENGTH]


def expand_shell_variables(text: str, variables: Mapping[str, str]) -> str:
    """Expand ``$NAME``, ``${NAME}`` and ``${NAME:-default}`` in *text*, leaving unknown variables as they are."""
    if "$" not in text:
        return text
    return _SHELL_VARIABLE.sub(lambda match: variables.get(match[1] or match[2], match[3] or match[0])[:2000], text)


def objects_in(value: Any) -> list[Object]:
    """Return the mappings in the list *value*; empty if it is not a list."""
    return [element for element in value if isinstance(element, dict)] if isinstance(value, list | tuple) else []


def _text(value: Any) -> str:
    return "" if value is None else str(value)

"""Read a pod's runtime, its processes and how many requests it handles at once, mostly from its server's settings.

The count is unknown if nothing sets it, if it is computed at run time, or if it is set in the image or in a ConfigMap
that the input lacks. It is also unknown for gunicorn without a known worker class, asynchronous uWSGI, Tomcat with
virtual threads, an Executor or several Connectors, and a Spring profile that may not be active.
"""

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from posixpath import basename

from gxsim.kube.datastores.container_settings import ContainerSettings, Object, SettingsReader, objects_in
from gxsim.kube.datastores.setting_syntax import UNRESOLVED, resolve_text, strip_comments
from gxsim.kube.demand.containers import find_main_container
from gxsim.model.catalogue.app_servers import (
    APP_SERVERS,
    GO,
    GO_CORES_VARIABLE,
    NODE_JS,
    NODE_JS_FORK_VARIABLES,
    RUNTIMES,
    SINGLE_PROCESS_PROGRAMS,
    WRAPPERS,
    AppServer,
    Runtime,
    ServerOption,
)
from gxsim.model.catalogue.lookup import match_declared_software
from gxsim.model.catalogue.proxies import is_ingress_proxy
from gxsim.model.k8s.cluster import Cluster, Configurations, Workload
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.util.nested_fields import mapping_at
from gxsim.util.sharing import SharedResults

_COUNT = re.compile(r"(?:\d+\s*[:,]\s*)?(\d{1,6})\)?")  # Puma's threads are a minimum and a maximum
_LAUNCHER = re.compile(r"\.sh\b|entrypoint|supervisord")
_PROGRAM = re.compile(rf"(?:(?:\S*/)?(?:{WRAPPERS})\s+)*(?:\S*/)?(\S+)")
_OFFICIAL_IMAGE = re.compile(r"(?:(?:.*/)?library/|docker\.io/)?\w+(?:[:@][^/]*)?$")  # unlike calico/node
_YAML_LINE = re.compile(r"^( *)(?:([\w.-]+):(.*)|- +([^:\n]*)$)", re.MULTILINE)  # an entry, or a scalar in a list
_PROFILE = re.compile(r"[\w.-]+")


@dataclass(frozen=True, slots=True, kw_only=True)
class Workers:
    """The ``count`` of requests that the ``processes`` in the ``container`` of one pod handle at once.

    None is unknown. ``runtime`` is set if each process uses one core. If it ``is_event_loop``, no count limits it.
    """

    count: int | None = None
    processes: int | None = None
    runtime: Runtime | None = None
    is_event_loop: bool = False
    container: str = ""


_READ = SharedResults[PodTemplate, Workers | None]()


def find_workers(workload: Workload, cluster: Cluster) -> Workers:
    """Return the workers of the pods of *workload*.

    The Model's ``software`` comes first, then the command and its settings, then the image, and then the traces.
    """
    template = workload.template
    workers = _READ.get(template, (cluster.configurations,), partial(_read_workers, template, cluster.configurations))
    if workers is None:
        language = cluster.measured.languages.get(workload.key, "")
        if language in RUNTIMES:
            workers = _in_runtime(RUNTIMES[language], find_main_container(template).name)
        else:
            workers = Workers(is_event_loop=language == GO.language or is_ingress_proxy(template))
    match = match_declared_software(template, cluster.software) if cluster.software else None
    if match is None:
        return workers
    declared, container = match
    runtime = RUNTIMES.get(declared.runtime) if declared.runtime else workers.runtime
    if not workers.container:
        workers = _in_runtime(runtime, container.name) if runtime else workers
    return replace(workers, runtime=runtime, processes=declared.processes or workers.processes)


def _in_runtime(runtime: Runtime, container: str, processes: int | None = None) -> Workers:
    return Workers(runtime=runtime, is_event_loop=runtime.is_event_loop, processes=processes, container=container)


def _read_workers(template: PodTemplate, configurations: Configurations) -> Workers | None:
    """Return the first server in *template* that is recognised, or else the runtime of its main container."""
    spec, reader = template.manifest.get("spec") or {}, SettingsReader(configurations)
    observers = {container.name for container in template.containers[1:] if container.is_observer}
    settings, manifests = {}, {}
    for container in objects_in(spec.get("containers")):
        if (name := str(container.get("name"))) not in observers:
            settings[name], manifests[name] = reader.read(container, spec, template.namespace), container
            for server in APP_SERVERS:
                if _may_run(server, settings[name]) and (workers := _ServerSettings(server, settings[name]).read()):
                    return replace(workers, container=name)
    main = find_main_container(template) if template.containers else None
    if main is None or main.name not in settings:
        return None
    return _read_runtime(main, settings[main.name]) or _read_go(main, settings[main.name], manifests[main.name])


def _may_run(server: AppServer, settings: ContainerSettings) -> bool:
    """Cheap test that spares most containers the parsing of their settings."""
    names = (*settings.variables, *settings.unresolved)
    has_sign = any(name.startswith(server.signs) for name in names) or re.search(server.command, settings.script)
    return bool(has_sign or any(re.fullmatch(server.file_name, name) for _, name in settings.files))


def _read_runtime(container: Container, settings: ContainerSettings) -> Workers | None:
    """Return the runtime of the program that *container* starts last, or else that of its image."""
    last_command = re.split(r"[\n;&|](?<!>&)", strip_comments(settings.script).strip())[-1]
    program = _PROGRAM.match(last_command.strip())
    for runtime in RUNTIMES.values():
        if program and re.fullmatch(runtime.command, program[1]):
            may_fork = runtime is NODE_JS and _may_use_cluster_module(last_command, settings)
            is_single = program[1] in SINGLE_PROCESS_PROGRAMS and not may_fork
            return _in_runtime(runtime, container.name, 1 if is_single else None)
    runtimes = (runtime for runtime in RUNTIMES.values() if runtime.image == container.image_name)
    runtime_of_image = next(runtimes, None) if _OFFICIAL_IMAGE.match(container.image) else None
    return _in_runtime(runtime_of_image, container.name) if runtime_of_image else None


def _read_go(container: Container, settings: ContainerSettings, manifest: Object) -> Workers | None:
    """Return the workers of a *container* that sets GOMAXPROCS, which shows that it runs a Go program."""
    if GO_CORES_VARIABLE not in (*settings.variables, *settings.unresolved):
        return None
    value = settings.variables.get(GO_CORES_VARIABLE, "").strip()
    cores = int(value) if re.fullmatch(r"[0-9]{1,6}", value) else 0
    variables = [entry for entry in objects_in(manifest.get("env")) if entry.get("name") == GO_CORES_VARIABLE]
    field = mapping_at(variables[-1], "valueFrom", "resourceFieldRef") if variables else {}
    if not field and GO_CORES_VARIABLE in settings.unresolved:  # as from a ConfigMap that the input lacks
        return _in_runtime(GO, container.name)
    # The downward API rounds up. A value from limits.cpu therefore adds no limit.
    if field.get("resource") == "requests.cpu" and field.get("divisor") != "1m":
        cores = math.ceil(container.requests.get("cpu", 0) / 1000)
    return _in_runtime(GO, container.name, cores) if cores else Workers(is_event_loop=True)


def _may_use_cluster_module(command: str, settings: ContainerSettings) -> bool:
    names = (name for name in (*settings.variables, *settings.unresolved) if settings.variables.get(name) != "1")
    return "cluster" in command or any(re.fullmatch(NODE_JS_FORK_VARIABLES, name) for name in names)


class _ServerSettings:
    """The settings of a container as *server* would read them."""

    def __init__(self, server: AppServer, settings: ContainerSettings) -> None:
        self._server = server
        self._variables = {**settings.variables, **dict.fromkeys(settings.unresolved, UNRESOLVED)}
        script = self._resolve(settings.script)
        commands = re.findall(rf"(?<![\w.-])(?:{server.command})(?!\S)([^\n;&|]*)", script)
        flags = [self._resolve(self._variables.get(name, "")) for name in server.flag_variables]
        self._words = " ".join([*flags, commands[-1] if commands else script]).split()

        config = _find_flag(self._words, server.config_flags) if commands else ""
        config = basename(config or next((word for word in self._words if word.endswith(".ini")), ""))
        self._files, by_profile = list[str](), dict[str, list[str]]()
        for (_, name), text in settings.files.items():
            match = re.fullmatch(server.file_name, name)
            if name == config or (match and not config):
                text = self._resolve(text)
                files = by_profile.setdefault(match[1], []) if match and match.lastindex else self._files
                files += [text, _flatten_yaml(text)] if name.endswith((".yaml", ".yml")) else [text]
        self._profile_files, self._unsure_files = list[str](), list[str]()
        active, is_complete = self._find_profiles(by_profile)
        for profile, texts in by_profile.items():
            if profile in active:
                self._profile_files += texts
            elif not is_complete:
                self._unsure_files += texts
        self._files += self._profile_files
        self._lacks_file = bool(config) and not self._files
        self._lacks_variables = any(
            missing.kind == "ConfigMap" and not (missing.is_mounted or missing.is_one_key)
            for missing in settings.missing
        )

        is_started_by_image = not script or script.startswith("-") or _LAUNCHER.search(settings.command)
        has_sign = self._files or any(name.startswith(server.signs) for name in self._variables)
        self._has_command, self._is_running = bool(commands), bool(commands or (is_started_by_image and has_sign))

    def _find_profiles(self, files: Mapping[str, Sequence[str]]) -> tuple[list[str], bool]:
        """Return the active profiles with those that they bring along, and whether no other can be active.

        *files* are those of each profile. Unless profiles are chosen here, the image may choose any.
        """
        server = self._server
        chosen = self._find(server.profiles)
        values = [chosen, *self._find_all(server.included_profiles, self._files)]
        active: list[str] = []
        for value in values:  # grows while it is read
            for profile in _PROFILE.findall(value):
                if profile not in active:
                    active.append(profile)
                    values += self._find_all(server.profile_group.for_name(profile), self._files)
                    values += self._find_all(server.included_profiles, files.get(profile, ()))  # before version 2.4
        return active, not any("$" in value for value in values) and bool(_PROFILE.search(chosen))

    def read(self) -> Workers | None:
        """Return what is known of the workers, or None if that is nothing."""
        server = self._server
        if not self._is_running:
            return None
        is_set = self._find(server.processes) or self._find(server.threads)
        processes = self._find_count(server.processes)
        if not (is_set or (server.has_own_defaults and self._has_command)):
            processes = None
        elif processes == 0:  # without workers, Puma serves from its main process
            processes = 1
        mode, connections = self._find(server.mode).lower(), self._find(server.connections)
        is_event_loop = server.event_loop_modes is not None and bool(re.fullmatch(server.event_loop_modes, mode))
        limits = [self._find_count(server.connections)] if connections else []
        if not is_event_loop:
            limits.append(self._find_count(server.threads) if self._do_threads_apply(mode) else None)
        per_process = min((limit or 0 for limit in limits), default=0)
        count = (processes or 0) * per_process or None
        if not (count or server.runtime):
            return None
        is_unlimited = is_event_loop and not connections
        return Workers(count=count, processes=processes, runtime=server.runtime, is_event_loop=is_unlimited)

    def _do_threads_apply(self, mode: str) -> bool:
        """Return True if each request surely occupies one of the configured threads."""
        server = self._server
        if server.ambiguity and any(re.search(server.ambiguity, text, re.MULTILINE) for text in self._files):
            return False
        if any(re.search(server.threads.in_file, text, re.MULTILINE) for text in self._unsure_files):
            return False
        if mode:
            return mode in server.blocking_modes
        return self._has_command or not server.needs_mode

    def _find_count(self, option: ServerOption) -> int | None:
        may_be_hidden = (self._lacks_file and option.in_file) or (self._lacks_variables and option.variables)
        count = _COUNT.fullmatch(self._find(option) or ("" if may_be_hidden else option.default))
        return int(count[1]) if count else None

    def _find(self, option: ServerOption) -> str:
        """Return the value of *option*, or "" if it is not set. Values that differ, as of two pools, are unknown.

        The files of active profiles override the others.
        """
        if flag := _find_flag(self._words, option.flags):
            return flag
        variable = self._find_variable(option)
        values = set(_find_in_files(option, self._profile_files) or _find_in_files(option, self._files))
        if not values or (variable and self._server.variables_override_files):
            return variable
        return values.pop() if len(values) == 1 else UNRESOLVED

    def _find_all(self, option: ServerOption, files: Sequence[str]) -> list[str]:
        """List the values that flags, variables and *files* give to *option*, in this order."""
        values = [_find_flag(self._words, option.flags), self._find_variable(option), *_find_in_files(option, files)]
        return [value for value in values if value]

    def _find_variable(self, option: ServerOption) -> str:
        return next(filter(None, map(self._variables.get, option.variables)), "").strip()

    def _resolve(self, text: str) -> str:
        return resolve_text(strip_comments(text), self._variables)


def _find_in_files(option: ServerOption, files: Sequence[str]) -> list[str]:
    matches = re.findall(option.in_file, "\n".join(files), re.MULTILINE) if option.in_file else []
    return [match.partition(";")[0].strip() for match in matches]


def _find_flag(words: Sequence[str], flags: Sequence[str]) -> str:
    """Return the last value of any of *flags*, written as ``--flag value``, ``--flag=value`` or ``-fvalue``."""
    value = ""
    for word, next_word in zip(words, [*words[1:], ""], strict=False):
        name, has_value, attached = word.partition("=")
        if name in flags:
            value = attached if has_value else next_word
        elif word[:2] in flags:
            value = word[2:]
    return value


def _flatten_yaml(text: str) -> str:
    """Rewrite the block mappings of *text* as lines such as ``server.port=80``. It need not be valid YAML."""
    lines, keys = [], dict[int, str]()
    for indent, key, value, item in _YAML_LINE.findall(text):
        if not key:
            lines.append(f"{'.'.join(keys.values())}={item}")
            continue
        keys = {level: outer for level, outer in keys.items() if level < len(indent)}
        keys[len(indent)] = key
        lines.append(f"{'.'.join(keys.values())}={value}")
    return "\n".join(lines)

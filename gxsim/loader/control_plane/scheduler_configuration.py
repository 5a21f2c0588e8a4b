"""Convert a KubeSchedulerConfiguration into scheduler profiles.

Every node is filtered and scored, so a ``percentageOfNodesToScore`` other than 0 or 100 is reported as not modelled. So
are extenders, and plugin settings that do not affect simulated placement.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from msgspec import Struct, to_builtins
from msgspec.structs import fields

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.defaulting import without_nulls
from gxsim.kube.apiserver.validation.scheduling import scheduling_violations
from gxsim.kube.decode.pods import topology_spread_constraint
from gxsim.kube.decode.selectors import node_selector, node_selector_term
from gxsim.kube.scheduler.registry import enabled_filters, score_weights
from gxsim.loader.control_plane import scheduler_fields as declared
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.files.documents import Document, split_path
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.reader import read_one
from gxsim.loader.files.typed_values import check_kind, read_typed
from gxsim.model.k8s.cluster import Unmodelled
from gxsim.model.k8s.control_plane import POD_BACKOFF
from gxsim.model.k8s.pod import PreferredNodeTerm
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE, SYSTEM_SPREAD, SchedulerProfile, ScoringStrategy

Steps = tuple[str | int, ...]

_VERSION = "kubescheduler.config.k8s.io/v1"
_GATES, _PREEMPTION = "SchedulingGates", "DefaultPreemption"
_OTHERS = (_GATES, "PrioritySort", _PREEMPTION, "DefaultBinder")


class SchedulerConfiguration(Struct, frozen=True, kw_only=True):
    """The profiles of a configuration file, and its settings that are not simulated."""

    profiles: tuple[SchedulerProfile, ...]
    unmodelled: tuple[Unmodelled, ...] = ()

    def profile(self, scheduler_name: str = "default-scheduler") -> SchedulerProfile:
        """Return the profile for pods with this ``schedulerName``. Raises ScenarioError if there is none."""
        for profile in self.profiles:
            if profile.scheduler_name == scheduler_name:
                others = tuple(other.scheduler_name for other in self.profiles if other is not profile)
                return replace(profile, other_names=others)
        names = [profile.scheduler_name for profile in self.profiles]
        raise ScenarioError("profiles", f"profile {scheduler_name!r} not found; {suggest_name(scheduler_name, names)}")


def read_scheduler_configuration(path: str | Path, digests: dict[str, str] | None = None) -> SchedulerConfiguration:
    """Read a KubeSchedulerConfiguration file. Raises ScenarioError for unknown fields, plugins and values."""
    document, file_digests = read_bundled("scheduler", Path(path), lambda: _read_with_digests(path))
    if digests is not None:
        digests |= file_digests
    return parse_scheduler_configuration(document)


def _read_with_digests(path: str | Path) -> tuple[Document, dict[str, str]]:
    digests: dict[str, str] = {}
    return read_one(path, digests), digests


def parse_scheduler_configuration(document: Document) -> SchedulerConfiguration:
    """Convert a KubeSchedulerConfiguration document. Raises ScenarioError for unknown fields, plugins and values."""
    return _SchedulerConfigParser(document).parse()


class _SchedulerConfigParser:
    """Converts one document and collects its unmodelled settings."""

    def __init__(self, document: Document):
        self._document = document
        self._weights = score_weights(DEFAULT_PROFILE)  # looked up late, because plugins may be registered after import
        self._plugins_at: dict[str, tuple[str, ...]] = {  # the extension points that a Profile distinguishes
            "preEnqueue": (_GATES,),
            "filter": enabled_filters(DEFAULT_PROFILE),
            "postFilter": (_PREEMPTION,),
            "score": tuple(self._weights),
        }
        self._known = tuple(dict.fromkeys((*self._plugins_at["filter"], *self._plugins_at["score"], *_OTHERS)))
        self._unmodelled: list[Unmodelled] = []

    def parse(self) -> SchedulerConfiguration:
        check_kind(self._document, "KubeSchedulerConfiguration", _VERSION)
        given = read_typed(declared.KubeSchedulerConfiguration, self._document, without_nulls(self._document.value))
        self._list_percentage((), given.percentage_of_nodes_to_score)
        for index, extender in enumerate(given.extenders):
            resources = frozenset(resource.name for resource in extender.managed_resources)
            filtered = resources if extender.filter_verb else None
            self._list_unmodelled(("extenders", index), "scheduler extenders are not called", filtered)
        self._list_changed((), given, ("pod_initial_backoff_seconds", "pod_max_backoff_seconds"), POD_BACKOFF)
        election, durations = given.leader_election, ("lease_duration", "renew_deadline", "retry_period")
        self._list_changed(("leaderElection",), election, durations, "set controlPlane.{} in a Model instead")
        entries = given.profiles or (declared.Profile(),)
        profiles = tuple(self._parse_profile(("profiles", i), profile) for i, profile in enumerate(entries))
        names = [p.scheduler_name for p in profiles]
        for index, name in enumerate(names):
            if name in names[:index]:
                raise self._document.error(
                    ("profiles", index, "schedulerName"), f"duplicate scheduler name {name!r}; names must be unique"
                )
        return SchedulerConfiguration(profiles=profiles, unmodelled=tuple(self._unmodelled))

    def _parse_profile(self, path: Steps, given: declared.Profile) -> SchedulerProfile:
        """Convert the ``profiles`` entry at *path*, applying its ``plugins`` and ``pluginConfig`` to the defaults."""
        self._list_percentage(path, given.percentage_of_nodes_to_score)
        result = SchedulerProfile(scheduler_name=given.scheduler_name)
        if given.plugins != declared.Plugins():
            active = self._enabled_plugins((*path, "plugins"), given.plugins)
            result = replace(
                result,
                filters=tuple(active["filter"]),
                scores=active["score"],
                scheduling_gates=_GATES in active["preEnqueue"],
                preemption=_PREEMPTION in active["postFilter"],
            )
        for i, entry in enumerate(given.plugin_config):
            result = self._apply_plugin_config((*path, "pluginConfig", i), entry, result)
        return result

    # ---- which plugins run -------------------------------------------------------------------------------------

    def _enabled_plugins(self, path: Steps, plugins: declared.Plugins) -> dict[str, dict[str, int]]:
        """Map each extension point to its enabled plugins and their weights, in execution order."""
        sets = {}
        for point in fields(plugins):
            name, given = point.encode_name, getattr(plugins, point.name)
            if given != declared.PluginSet() and name not in ("multiPoint", *self._plugins_at, "queueSort", "bind"):
                self._list_unmodelled((*path, name), "determined by the plugin's filter or score setting")
            sets[name] = self._parse_plugin_set((*path, name), given)
        multi_enabled, multi_disabled = sets["multiPoint"]
        active = {}
        for name, supported in self._plugins_at.items():
            enabled, disabled = sets[name]
            default = {
                plugin: self._weights.get(plugin, 1)
                for plugin in supported
                if not multi_disabled & {plugin, "*"} or plugin in multi_enabled
            }
            default |= {plugin: weight for plugin, weight in multi_enabled.items() if plugin in supported}
            added = {plugin: weight for plugin, weight in enabled.items() if plugin in supported}
            # As in kube-scheduler, a re-enabled default plugin keeps its position and any other comes first.
            active[name] = {plugin: weight for plugin, weight in added.items() if plugin not in default}
            for plugin, weight in default.items():
                if plugin in added or not disabled & {plugin, "*"}:
                    active[name][plugin] = added.get(plugin, weight)
        return active

    def _parse_plugin_set(self, path: Steps, given: declared.PluginSet) -> tuple[dict[str, int], set[str]]:
        """Return the enabled plugins with their weights, and the disabled names, in which ``*`` means all."""
        for i, plugin in enumerate(given.enabled):
            self._check_name((*path, "enabled", i), plugin.name)
        for i, plugin in enumerate(given.disabled):
            if plugin.name != "*":
                self._check_name((*path, "disabled", i), plugin.name)
        return {plugin.name: plugin.weight or 1 for plugin in given.enabled}, {plugin.name for plugin in given.disabled}

    def _check_name(self, path: Steps, name: str) -> None:
        """Raise ScenarioError unless *name* is a known scheduler plugin."""
        if name not in self._known:
            raise self._document.error((*path, "name"), f"unknown plugin {name!r}; {suggest_name(name, self._known)}")

    # ---- plugin arguments --------------------------------------------------------------------------------------

    def _apply_plugin_config(
        self, path: Steps, entry: declared.PluginConfig, profile: SchedulerProfile
    ) -> SchedulerProfile:
        """Return *profile* with one ``pluginConfig`` entry applied."""
        self._check_name(path, entry.name)
        args_path = (*path, "args")
        args: Any = None
        if entry.name in declared.ARGUMENTS:
            args = read_typed(declared.ARGUMENTS[entry.name], self._document, entry.args, args_path)
        match args:
            case declared.NodeResourcesFitArgs():
                return replace(
                    profile,
                    ignored_resources=frozenset(args.ignored_resources),
                    ignored_resource_groups=frozenset(args.ignored_resource_groups),
                    scoring_strategy=_strategy(args.scoring_strategy),
                )
            case declared.NodeResourcesBalancedAllocationArgs():
                names = tuple(resource.name for resource in args.resources)
                return replace(profile, balanced_resources=names or profile.balanced_resources)
            case declared.NodeAffinityArgs():
                affinity = args.added_affinity
                self._check_pod_fields(
                    (*args_path, "addedAffinity"), 2, affinity={"nodeAffinity": to_builtins(affinity)}
                )
                preferred = (
                    PreferredNodeTerm(term.weight, node_selector_term(term.preference))
                    for term in affinity.preferred or ()
                )
                return replace(
                    profile, added_affinity=node_selector(affinity.required), added_preferences=tuple(preferred)
                )
            case declared.PodTopologySpreadArgs():
                constraints = args.default_constraints
                self._check_pod_fields(
                    (*args_path, "defaultConstraints"), 1, topologySpreadConstraints=to_builtins(constraints)
                )
                system = args.defaulting_type == "System"
                spread = SYSTEM_SPREAD if system else tuple(map(topology_spread_constraint, constraints))
                return replace(profile, system_spread=system, default_spread=spread)
            case declared.InterPodAffinityArgs():
                return replace(
                    profile,
                    hard_pod_affinity_weight=args.hard_pod_affinity_weight,
                    ignore_preferred_terms_of_existing_pods=args.ignore_preferred_terms_of_existing_pods,
                )
        self._list_unmodelled(path, f"{entry.name} arguments do not affect simulated placement")
        return profile

    def _check_pod_fields(self, path: Steps, depth: int, **spec: Any) -> None:
        """Validate *spec* as pod scheduling fields. In an error, *path* replaces the first *depth* path steps."""
        for violation in scheduling_violations("", spec):
            raise self._document.error((*path, *split_path(violation.path)[depth:]), violation.message)

    # ---- unmodelled settings -----------------------------------------------------------------------------------

    def _list_percentage(self, path: Steps, percentage: int) -> None:
        """Record ``percentageOfNodesToScore`` as not simulated, unless it is 0 or 100."""
        if percentage not in (0, 100):
            self._list_unmodelled((*path, "percentageOfNodesToScore"), "every node is scored")

    def _list_changed(self, path: Steps, given: Struct, names: Sequence[str], reason: str) -> None:
        """Report each field in *names* that differs from its default. ``{}`` in *reason* becomes the field name."""
        for field in fields(given):
            if field.name in names and getattr(given, field.name) != field.default:
                self._list_unmodelled((*path, field.encode_name), reason.format(field.encode_name))

    def _list_unmodelled(self, path: Steps, reason: str, filtered_resources: frozenset[str] | None = None) -> None:
        """Record that the setting at *path* is not simulated."""
        name = ".".join(str(step) for step in path)
        self._unmodelled.append(
            Unmodelled(
                kind="KubeSchedulerConfiguration",
                name=name,
                source=self._document.at(path),
                reason=reason,
                filtered_resources=filtered_resources,
            )
        )


def _strategy(given: declared.ScoringStrategy) -> ScoringStrategy:
    shape = tuple((point.utilization, point.score) for point in given.requested_to_capacity_ratio.shape)
    weights = {resource.name: resource.weight or 1 for resource in given.resources}
    return ScoringStrategy(type=given.type, resources=weights or ScoringStrategy().resources, shape=shape)

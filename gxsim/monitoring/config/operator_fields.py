"""Check the fields of prometheus-operator objects: references to Secret keys, and settings that gxsim ignores.

The operator reads every referenced key, even an ``optional`` one (GetSecretKey and GetConfigMapKey in
pkg/assets/store.go). An ignored field gets a note unless it is harmless, meaning that it affects neither which series
exist nor whether notifications are sent. Field names follow pkg/apis/monitoring in prometheus-operator 0.93.
"""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.loader.files.documents import Document, describe_document
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects
from gxsim.monitoring.config.prometheus_configuration import not_modelled_note
from gxsim.monitoring.config.prometheus_servers import DURATION_FLAGS
from gxsim.monitoring.config.receiver_fields import iter_integrations
from gxsim.util.units import listed

_FREE_NAMES = ("labels", "matchLabels", "params")  # Mappings with user-defined keys.


def check_key_selectors(objects: MonitoringObjects, part: ConfigNode) -> None:
    """Raise ScenarioError if *part* refers to a key that its Secret or ConfigMap lacks.

    If the input lacks that object, the key is assumed to exist, with a note.
    """
    namespace, assumed = object_namespace(part.document.value), []
    for selector in _find_key_selectors(part):
        kind = "ConfigMap" if selector.path[-1] == "configMap" else "Secret"
        name, key = selector["name"].text(), selector["key"].text()
        holder, keys = f"{kind} {namespace}/{name}", objects.files((kind, namespace, name))
        if not keys:
            assumed.append((f"key {key} of {holder}", selector.source))
        elif key not in keys:
            raise selector["key"].error(f"{holder} has no key {key!r}, only {listed(sorted(map(str, keys)))}")
    reason = (
        f"not in the input; assumed to exist, as the operator rejects {describe_document(part.document)} without it"
    )
    for subject, source in assumed:
        objects.note(ASSUMED, subject, reason, source)


def _find_key_selectors(part: ConfigNode) -> Iterator[ConfigNode]:
    """Yield the key selectors (mappings of ``name`` and ``key``) within *part*, in document order."""
    waiting, seen = [part], set[int]()
    while waiting:
        value = (part := waiting.pop()).value
        if not isinstance(value, list | dict) or id(value) in seen:
            continue
        seen.add(id(value))
        if isinstance(value, list):
            waiting += reversed(part.entries())
        elif value.keys() - {"optional"} != {"name", "key"}:
            waiting += (part[name] for name in reversed(value) if name not in _FREE_NAMES)
        elif value["name"]:
            yield part


# These take effect through the StatefulSet. Without it, a note says that the pods are assumed to be always up.
_POD_FIELDS = """podMetadata version image baseImage tag sha imagePullPolicy imagePullSecrets replicas storage volumes
    volumeMounts persistentVolumeClaimRetentionPolicy resources nodeSelector schedulerName affinity tolerations
    topologySpreadConstraints securityContext podManagementPolicy updateStrategy priorityClassName minReadySeconds
    terminationGracePeriodSeconds secrets configMaps enableServiceLinks hostUsers serviceAccountName portName
    serviceName logLevel logFormat externalUrl routePrefix"""
_JOB_FIELDS = """params scheme scrapeTimeout honorLabels honorTimestamps trackTimestampsStaleness relabelings
    metricRelabelings"""
_MONITOR_FIELDS = """scrapeClass keepDroppedTargets sampleLimit targetLimit labelLimit labelNameLengthLimit
    labelValueLengthLimit bodySizeLimit nativeHistogramBucketLimit"""
_SELECTING_MONITOR_FIELDS = (
    f"{_MONITOR_FIELDS} jobLabel podTargetLabels selector selectorMechanism namespaceSelector attachMetadata"
)
_ENDPOINT_FIELDS = f"{_JOB_FIELDS} port portNumber targetPort path interval filterRunning"
# Fields that are read, have their own note or are harmless, by kind and by path below ``spec``.
_KNOWN_FIELDS = {
    "Prometheus": {
        "": f"""{_POD_FIELDS} serviceMonitorSelector serviceMonitorNamespaceSelector podMonitorSelector
            podMonitorNamespaceSelector probeSelector probeNamespaceSelector scrapeConfigSelector
            scrapeConfigNamespaceSelector ruleSelector ruleNamespaceSelector shards prometheusExternalLabelName
            replicaExternalLabelName externalLabels scrapeInterval scrapeTimeout evaluationInterval ruleQueryOffset
            additionalScrapeConfigs additionalAlertRelabelConfigs additionalAlertManagerConfigs additionalArgs
            overrideHonorLabels overrideHonorTimestamps ignoreNamespaceSelectors enforcedNamespaceLabel
            excludedFromEnforcement prometheusRulesExcludedFromEnforce sampleLimit enforcedSampleLimit
            enforcedTargetLimit podTargetLabels scrapeClasses serviceDiscoveryRole rules query alerting remoteRead
            remoteWrite keepDroppedTargets enforcedKeepDroppedTargets walCompression tracingConfig reloadStrategy
            maximumStartupDurationSeconds scrapeFailureLogFile queryLogFile runtime disableCompaction
            allowOverlappingBlocks exemplars enableAdminAPI thanos""",
        "query": "lookbackDelta",
        "rules.alert": "forOutageTolerance forGracePeriod",
        "scrapeClasses": "name default relabelings metricRelabelings attachMetadata",
        "alerting.alertmanagers": "namespace name port pathPrefix apiVersion timeout relabelings alertRelabelings",
    },
    "Alertmanager": {
        "": f"""{_POD_FIELDS} configSecret alertmanagerConfigSelector alertmanagerConfigNamespaceSelector
            alertmanagerConfigMatcherStrategy alertmanagerConfiguration clusterLabel""",
        "alertmanagerConfiguration": "name global",
        "alertmanagerConfiguration.global": "resolveTimeout slackApiUrl opsGenieApiKey",
    },
    "AlertmanagerConfig": {"": "route receivers inhibitRules muteTimeIntervals timeIntervals"},
    "ServiceMonitor": {
        "": f"{_SELECTING_MONITOR_FIELDS} targetLabels endpoints serviceDiscoveryRole",
        "endpoints": _ENDPOINT_FIELDS,
    },
    "PodMonitor": {"": f"{_SELECTING_MONITOR_FIELDS} podMetricsEndpoints", "podMetricsEndpoints": _ENDPOINT_FIELDS},
    "Probe": {"": f"{_MONITOR_FIELDS} {_JOB_FIELDS} jobName prober module targets interval", "prober": "url path"},
    "ScrapeConfig": {
        "": f"{_MONITOR_FIELDS} {_JOB_FIELDS} jobName staticConfigs metricsPath scrapeInterval enableCompression"
    },
}
# The address and credentials of an integration, which the receiver is assumed to accept, and its message texts.
_INTEGRATION_FIELDS = """sendResolved url urlSecret apiURL webhookUrl webhookURL smarthost to from channel routingKey
    serviceKey apiKey apiSecret corpID userKey token tokenID botToken chatID roomID topicARN targetARN phoneNumber
    title titleLink text html message description summary subject pretext footer fallback color username iconEmoji
    iconURL imageURL thumbURL linkNames shortFields mrkdwnIn fields actions details severity class group component
    client clientURL source tags note priority parseMode""".split()
_DEFAULTS = {"scheme": "http"} | dict.fromkeys(
    ("automountServiceAccountToken", "enableHttp2", "enableHTTP2", "followRedirects"), True
)
_REASON = "gxsim ignores this field when it simulates scrapes and notifications"


def ignored_field_notes(objects: MonitoringObjects) -> Iterator[Note]:
    """Yield one note per kind for each ignored field that is set in an object in use."""
    for kind in _KNOWN_FIELDS:
        occurrences = defaultdict[str, dict[Document, ConfigNode]](dict)
        for document in objects.of_kind(kind):
            if document in objects.used or kind in ("Prometheus", "Alertmanager"):
                with suppress(ScenarioError):  # The reader of the object reports the error.
                    for name, part in _find_ignored_fields(ConfigNode.root(document)["spec"], kind):
                        occurrences[name].setdefault(document, part)
        for name, parts in occurrences.items():
            subject = f"{name} of {listed([*map(describe_document, parts)], 2)}"
            yield not_modelled_note(next(iter(parts.values())), subject, _REASON)


def _find_ignored_fields(spec: ConfigNode, kind: str) -> Iterator[tuple[str, ConfigNode]]:
    """Yield the dotted name and node of each field or extra flag in *spec* that is set but ignored."""
    mappings = [
        (part, known.split()) for path, known in _KNOWN_FIELDS[kind].items() for part in _mappings_at(spec, path)
    ]
    mappings += [(settings, _INTEGRATION_FIELDS) for _, settings in iter_integrations(spec["receivers"])]
    for part, known in mappings:
        for name in map(str, part.names()):
            if name not in known and not name.endswith("SDConfigs") and _is_set(name, part[name].value):
                yield ".".join(step for step in part[name].path[1:] if isinstance(step, str)), part[name]
    for argument in spec["additionalArgs"].entries() if kind == "Prometheus" else ():
        if argument["name"].text() not in DURATION_FLAGS:
            yield f"--{argument['name'].text()}", argument


def _mappings_at(spec: ConfigNode, path: str) -> list[ConfigNode]:
    """Return the mapping at the dotted *path* in *spec*, or its entries if it is a list."""
    for name in filter(None, path.split(".")):
        spec = spec[name]
    return spec.entries() if isinstance(spec.value, list) else [spec]


def _is_set(name: str, value: object) -> bool:
    """Return True if *value* differs from the default of the field *name*. A mapping of empty values is unset."""
    if name in _DEFAULTS:
        return value is not None and str(value).lower() != str(_DEFAULTS[name]).lower()
    return any(value.values()) if isinstance(value, dict) else bool(value)

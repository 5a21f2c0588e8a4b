"""The actions that anonymise field values, one per kind of value.

An action takes the value and a ``Context``, and returns what is kept, or None to drop the field. ``kept_fields`` refers
to actions by their function names, which is why they are named after the kind of value.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any
from urllib.parse import urlsplit

from msgspec.json import decode, encode

from gxsim.commands.inputs.snapshot import public_words as public
from gxsim.commands.inputs.snapshot.custom_resources import ProfileWords
from gxsim.commands.inputs.snapshot.replacement import NameMarker, mark_address, mark_network, mark_word
from gxsim.commands.inputs.snapshot.saved_dependencies import anonymise_declaration, anonymise_saved_settings
from gxsim.kube.apiserver import pod_security_checks as checks
from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.controllers.admission.sidecar_injection import is_quantity
from gxsim.kube.datastores.setting_syntax import find_values, resolve_text
from gxsim.kube.decode.pods import MIRROR, parse_pre_stop
from gxsim.kube.node_pools.consolidation import DO_NOT_DISRUPT
from gxsim.kube.node_pools.group_scale_down import SAFE_TO_EVICT, SAFE_TO_EVICT_VOLUMES
from gxsim.kube.state.pod_addresses import VPC_CNI_VARIABLES
from gxsim.loader.apply.storage_classes import PROVISIONER_ANNOTATIONS
from gxsim.loader.control_plane.flags import (
    FIELDS,
    K3S_FLAG,
    K3S_GATE_FLAG,
    NOT_READY,
    NUMBER,
    TRUE_WORDS,
    UNREACHABLE,
    find_eviction_thresholds,
    find_feature_gates,
)
from gxsim.loader.control_plane.nodes import ETCD_SERVERS
from gxsim.loader.control_plane.versions import KNOWN_GATES
from gxsim.loader.custom_resources.keda import PAUSED_REPLICAS
from gxsim.loader.files.live_releases import FLUX_LABELS, HELM_NAME, HELM_NAMESPACE, TRACKING_ID, TRACKING_LABEL
from gxsim.loader.node_pools.autoscalers import SAVED_SETTINGS
from gxsim.loader.objects.announcements import IGNORE_EXCLUSION
from gxsim.loader.objects.ingress_annotations import CLASS_ANNOTATION, CONDITIONS, WITH_VALUE, retained_annotations
from gxsim.loader.objects.ingresses import F5_CONTROLLER, TraefikRule
from gxsim.loader.objects.not_modelled import SAFE_SYSCTLS
from gxsim.loader.objects.objects import REVISION
from gxsim.loader.objects.webhooks import RULE_WORDS
from gxsim.loader.operators.storage_systems import known_storage_systems
from gxsim.model.catalogue.datastores import DATASTORES
from gxsim.model.catalogue.injectors import INJECTION_ANNOTATIONS, INJECTORS, ISTIO
from gxsim.model.catalogue.lookup import PROXY_NAME, match_image
from gxsim.model.catalogue.store_settings import SNAPSHOTS
from gxsim.model.k8s.cluster import STAND_IN
from gxsim.model.k8s.image_names import LOOPBACK, registry_host
from gxsim.model.k8s.network_plugins import AWS_ENABLED, K3S_DISABLED, K3S_OTHER_PLUGIN, K3S_SERVER, detect_cni_plugin
from gxsim.model.k8s.node import K3S_ARGUMENTS, WITHOUT_CLOUD
from gxsim.model.k8s.pod import SAVED_DEPENDENCIES, SAVED_STORE_SETTINGS, STORE_ANNOTATION
from gxsim.model.k8s.replacement import REPLACES, split_replaced_names
from gxsim.model.k8s.volume_drivers import CLASSES, DRIVERS
from gxsim.model.spec.model import IMPACT_CLASS_ANNOTATION, IMPACT_CLASSES
from gxsim.simulation.dependencies.cluster_dns_names import parse_service_host
from gxsim.simulation.dependencies.proxies import CLASS_FLAG
from gxsim.simulation.dependencies.references import (
    ANSWER,
    START,
    TELEMETRY,
    Reference,
    SavedReferences,
    format_guess_reason,
)

FLAGS = frozenset((*FIELDS, NOT_READY, UNREACHABLE))
STORAGE_CLASS_INFIX = ".storageclass.storage.k8s.io/"  # follows the StorageClass name in quota resources
RESOURCE = re.compile(r"(count/|requests\.|limits\.|)(.*)")
SYSTEMS = tuple(known_storage_systems())
PARAMETERS = {key for system in SYSTEMS for key in (*system.copies, *dict((*system.local, *system.colocated)))}
PROVISIONERS = sorted((*DRIVERS, *(driver for system in SYSTEMS for driver in system.drivers)), key=len, reverse=True)
DENIED = re.compile("denied (the )?request")  # followed by the webhook's or policy's own text
MESSAGE_PART = re.compile(r"[\w./:-]*\w")
NUMBER_OPERATORS = ("Gt", "Lt")
HOST_SETTINGS = tuple("HOST HOSTNAME ADDR ADDRESS URL URI ENDPOINT ENDPOINTS SERVER SERVERS BROKERS".split())
HOST = re.compile(r"(?<![\w.-])([a-z0-9](?:[a-z0-9.-]*[a-z0-9])?)(:\d{1,5})?(?![\w@-])")  # text before @ is a password


@dataclass(frozen=True, slots=True)
class Context:
    """What the actions need to know about the rest of the cluster.

    ``profiles`` has the words that operator profiles read. ``compared`` holds the label keys that are compared
    numerically. ``services`` has the namespace and name of each Service, and ``ports`` all their ports. ``namespace``
    is the current object's. ``has_blocks`` is True if a NetworkPolicy distinguishes addresses.
    """

    names: NameMarker
    profiles: ProfileWords
    compared: Collection[str]
    services: Collection[tuple[str, str]]
    ports: Collection[str]
    namespace: str = ""
    has_blocks: bool = False


Action = Callable[[Any, Context], Any]


def name(value: Any, context: Context) -> Any:
    """Replace each private word in a name. Values that are not strings are kept."""
    return context.names.mark(value) if isinstance(value, str) else value


def word(value: Any, context: Context) -> Any:
    """Replace the whole value with a single pseudonym."""
    return mark_word(str(value))


def _name_like(value: str, patterns: Iterable[str], context: Context) -> str:
    """Replace a name so that it still matches the first of the shell *patterns* that it matches."""
    for literals in (pattern.split("*") for pattern in patterns if pattern != "*"):
        if match := re.fullmatch("(.*)".join(map(re.escape, literals)), value):
            replaced = (*(name(part, context) for part in match.groups()), "")
            return "".join(literal + part for literal, part in zip(literals, replaced, strict=True))
    return str(name(value, context))


def pdb_name(value: Any, context: Context) -> Any:
    """Replace the name of a PDB, keeping the part by which a profile recognises an operator's."""
    return _name_like(value, context.profiles.pdb_names, context)


def group_name(value: Any, context: Context) -> Any:
    """Replace the name of a custom resource like the label that names its group of pods."""
    return _name_like(value, context.profiles.group_names, context)


def operator_setting(value: Any, context: Context) -> Any:
    """Replace the names in the fields of a custom resource that a profile reads."""
    if isinstance(value, dict):
        return {
            field: (kind if field == "kind" else operator_setting)(inner, context) for field, inner in value.items()
        }
    if isinstance(value, list):
        return [operator_setting(element, context) for element in value]
    if value is None or context.profiles.is_public_setting(value):
        return value
    return _name_like(str(value), context.profiles.values, context)


def settings_by_name(value: Any, context: Context) -> Any:
    """Replace the keys of a map, such as the names of disks, and the names in its settings."""
    return {name(label, context): operator_setting(settings, context) for label, settings in value.items()}


def csi(value: Any, context: Context) -> Any:
    """Replace a CSI volume source. A handle that other objects refer to is replaced like a name."""
    is_named = any(fnmatchcase(value.get("driver") or "", pattern) for pattern in context.profiles.handle_drivers)
    handle = name if is_named else word
    actions = {"driver": driver, "volumeHandle": handle, "volumeAttributes": parameters}
    return {field: act(value[field], context) for field, act in actions.items() if value.get(field) is not None}


def pool(value: Any, context: Context) -> Any:
    """Replace the pool of an RBD image, unless it is the default ``rbd``."""
    return value if value in ("", "rbd") else mark_word(value)


def uid(value: Any, context: Context) -> Any:
    """Keep a server-generated UID: it reveals nothing, and the random draws of a run depend on it."""
    return value if re.fullmatch("[0-9a-f-]*", value) else mark_word(value)


def text(value: Any, context: Context) -> Any:
    """Keep the value unchanged. This is for cron schedules, time zones and API constants."""
    return value


def setting(value: Any, context: Context) -> Any:
    """Keep an annotation value that is a number or a known keyword, and replace any other."""
    return value if re.fullmatch("-?[0-9]*|true|false|yes|[Aa]uto|ip", value) else name(value, context)


def version(value: Any, context: Context) -> Any:
    """Keep a kubelet version, with its distribution suffix if that is a known one."""
    match = public.VERSION.match(value)
    return match[0] if match else None


def cloud(value: Any, context: Context) -> Any:
    """Reduce a providerID to a well-known provider, or else to ``cloud``."""
    begin, separator, _ = value.partition("://")
    return f"{begin if begin in (*WITHOUT_CLOUD, *public.PROVIDERS) else 'cloud'}://" if separator else None


def present(value: Any, context: Context) -> Any:
    """Reduce a value to whether it is set."""
    return {"anonymised": True} if value else value


def address(value: Any, context: Context) -> Any:
    """Replace an IP address or a host name."""
    try:
        return mark_address(value)
    except ValueError:
        return name(value, context)


def cluster_ip(value: Any, context: Context) -> Any:
    """Replace a cluster IP, but keep ``None``, which marks a headless Service."""
    return value if value in ("", "None") else address(value, context)


def network(value: Any, context: Context) -> Any:
    """Replace a CIDR range, unless it covers all addresses."""
    first, slash, length = value.partition("/")
    return value if length == "0" and is_ip_address(first) else f"{mark_network(first)}{slash}{length}"


def pod_networks(value: Any, context: Context) -> Any:
    """Replace a node's pod CIDRs if a NetworkPolicy has an ipBlock, and drop them otherwise."""
    if not context.has_blocks:
        return None
    return [network(cidr, context) for cidr in value] if isinstance(value, list) else network(value, context)


def constant(value: Any, context: Context) -> Any:
    """Keep a condition type or reason that Kubernetes defines, and replace a custom one."""
    return value if value in public.REASONS else name(value, context)


def kind(value: Any, context: Context) -> Any:
    """Keep a kind that is built in or that a profile reads, and replace any other."""
    return value if value in public.BUILTIN_KINDS or value in context.profiles.kinds else name(value, context)


def container(value: Any, context: Context) -> Any:
    """Replace a container name, keeping what identifies control-plane components and agents."""
    if value in public.PROGRAMS:
        return value
    return f"{name(value.removesuffix('-agent'), context)}-agent" if value.endswith("-agent") else name(value, context)


def image(value: Any, context: Context) -> Any:
    """Replace an image reference, keeping what identifies known software and whether its tag is ``latest``."""
    if value == ISTIO.placeholder_image:
        return value
    path, at, digest = value.partition("@")
    folder, slash, last = path.rpartition("/")
    program, colon, tag = last.partition(":")
    end = f"{colon}{tag if tag in ('', 'latest') else mark_word(tag)}{at}{mark_word(digest)}"
    match = match_image(value)
    pattern = match.pattern if match else _find_store_pattern(program)
    if not fnmatchcase(program, pattern.rpartition("/")[2]):  # a vendor's name for it
        program = pattern
    kept = _repository_like(f"{folder}{slash}{program}", pattern, context)
    if "*" in pattern.rpartition("/")[2] and any(fnmatchcase(program, known) for known in context.profiles.images):
        kept = f"{kept.rpartition('/')[0]}{slash}{_name_like(program, context.profiles.images, context)}"
    if (host := registry_host(value)).rpartition(":")[0] in LOOPBACK:  # a registry behind a node port
        kept = f"{host}/{kept.partition('/')[2]}"
    if plugin := detect_cni_plugin(value):
        kept = f"{plugin}/{kept}"
    return f"{kept}{end}"


def _find_store_pattern(program: str) -> str:
    """Return the pattern that keeps a datastore's name in the custom image *program*, where it may decide a guess."""
    words = () if PROXY_NAME.search(program) else re.findall("[a-z0-9]+", program)
    return next((f"*{word}*" for word in words if any(word in store.images for store in DATASTORES)), "*")


def _repository_like(repository: str, pattern: str, context: Context) -> str:
    """Replace the segments of an image *repository*, keeping the text by which it matches a catalogue *pattern*."""
    segments, parts = repository.split("/"), pattern.split("/")
    if pattern.endswith("/*"):
        return "/".join(segment if segment == parts[0] else name(segment, context) for segment in segments)
    folder, ending = segments[: -len(parts)], segments[-len(parts) :]
    kept = [_name_like(segment, (part,), context) for segment, part in zip(ending, parts, strict=True)]
    return "/".join([name("/".join(folder), context), *kept] if folder else kept)


def path(value: Any, context: Context) -> Any:
    """Replace the segments of a file path, except standard directories."""
    parts = str(value).split("/")
    return "/".join(part if part in public.DIRECTORIES else name(part, context) for part in parts)


def driver(value: Any, context: Context) -> Any:
    """Replace the name of a provisioner or CSI driver, keeping a known suffix. Some are prefixed with a namespace."""
    end = next((known for known in PROVISIONERS if value.endswith(known)), "")
    if not end:
        return _name_like(value, context.profiles.drivers, context)
    return f"{name(value.removesuffix(end), context)}{end}"


def storage_class(value: Any, context: Context) -> Any:
    """Keep the name of a well-known StorageClass, and replace any other."""
    return value if value in CLASSES else name(value, context)


def ingress_class(value: Any, context: Context) -> Any:
    """Replace the name of an IngressClass or its controller, keeping the product that it mentions."""
    if value == F5_CONTROLLER:
        return value
    return "-".join([name(value, context), *(product for product in public.INGRESS_CLASSES if product in value)])


def traefik_rule(value: Any, context: Context) -> Any:
    """Reduce the rule of a Traefik route to its hosts and its path, and replace those."""
    rule = TraefikRule.parse(value)
    return str(TraefikRule(tuple(name(host, context) for host in rule.hosts), name(rule.url_path, context)))


def parameters(value: Any, context: Context) -> Any:
    """Keep only the StorageClass or volume parameters that determine the number and placement of replicas."""
    names = {key: name(other, context) for key, other in value.items() if key in context.profiles.named_attributes}
    settings = PARAMETERS | context.profiles.attributes
    return {key: number for key, number in value.items() if key in settings} | names


# ---- labels, annotations, resources ---------------------------------------------------------------------------------


def key(value: Any, context: Context) -> Any:
    """Replace the key of a label or taint, keeping well-known keys and Kubernetes domains."""
    is_public = value in public.KEYS or value in (*FLUX_LABELS, TRACKING_LABEL) or public.INSTANCE_KEY.fullmatch(value)
    if is_public or value in context.profiles.labels:
        return value
    domain, slash, rest = value.rpartition("/")
    return f"{domain if domain in public.DOMAINS else name(domain, context)}{slash}{name(rest, context)}"


def _label_value(label: str, value: Any, context: Context) -> Any:
    """Replace the value of *label*, unless it is a boolean, well known, or a number that is compared."""
    if value in ("", "true", "false") or (label, value) in public.LABEL_VALUES:
        return value
    is_numeric = label in context.compared or label == public.POD_INDEX or public.INSTANCE_KEY.fullmatch(label)
    is_number = is_numeric and str(value).isdecimal()
    if is_number or not isinstance(value, str):
        return value
    return _name_like(value, context.profiles.labels.get(label, ()), context)


def labels(value: Any, context: Context) -> Any:
    """Replace the keys and values of a label map."""
    return {key(label, context): _label_value(label, label_value, context) for label, label_value in value.items()}


def requirement(value: Any, context: Context) -> Any:
    """Replace the key and values of a selector's match expression."""
    label, values = value["key"], value.get("values")
    rest: dict[str, Any] = (
        {} if values is None else {"values": [_label_value(label, label_value, context) for label_value in values]}
    )
    operator = {"operator": value["operator"]} if "operator" in value else {}
    rest |= {"minValues": int(value["minValues"])} if "minValues" in value else {}
    return {"key": key(label, context), **operator, **rest}


def selector(value: Any, context: Context) -> Any:
    """Replace a workload's label selector, which is a plain label map for a ReplicationController."""
    if not {"matchLabels", "matchExpressions"} >= value.keys():
        return labels(value, context)
    result = {}
    if value.get("matchLabels"):
        result["matchLabels"] = labels(value["matchLabels"], context)
    if value.get("matchExpressions"):
        result["matchExpressions"] = [requirement(expression, context) for expression in value["matchExpressions"]]
    return result


def _k3s_flags(value: Any, context: Context) -> Any:
    """Reduce the arguments of a K3s node to its role and the flags that gxsim reads, as a JSON list."""
    flags = [flag for flag in K3S_FLAG.findall(value) if any(known == flag.partition("=")[0] for known in FLAGS)]
    flags += _feature_gates(" ".join(f"--{flag.removeprefix('--')}" for flag in K3S_GATE_FLAG.findall(value)))
    thresholds = ",".join(f"{signal}<{threshold}" for signal, threshold in find_eviction_thresholds(value))
    kubelet_flags = [f'"--kubelet-arg","eviction-hard={thresholds}"'] if thresholds else []
    network_flags = [match[0] for pattern in (K3S_DISABLED, K3S_OTHER_PLUGIN) if (match := pattern.search(value))]
    role = ['"server"'] if K3S_SERVER.match(value) else []
    server_flags = [f'"--kube-controller-manager-arg","{flag}"' for flag in flags]
    return "[" + ",".join([*role, *server_flags, *kubelet_flags, *network_flags]) + "]"


def _feature_gates(line: str) -> list[str]:
    """Return a flag, without its dashes, for each feature gate in the command *line* that gxsim reads."""
    gates = ((gate, text.lower() in TRUE_WORDS) for gate, text in find_feature_gates(line) if gate in KNOWN_GATES)
    return [f"feature-gates={gate}={str(is_on).lower()}" for gate, is_on in gates]


def _saved_dependencies(value: Any, context: Context) -> Any:
    """Rewrite a workload's saved dependencies with pseudonyms, and without the settings that revealed them."""
    references = []
    for reference in decode(value, type=SavedReferences).references:
        if (reference.namespace, reference.name) in context.services and reference.kind in (ANSWER, START, TELEMETRY):
            service = name(reference.name, context)
            why = format_guess_reason(service) if reference.guess else f"its settings name {service}"
            namespace, group = name(reference.namespace, context), name(reference.group, context)
            pods = tuple(name(pod, context) for pod in reference.pods)
            details: dict[str, Any] = {
                "guess": reference.guess,
                "group": group,
                "pods": pods,
                "name_only": reference.name_only,
                "listed_services": reference.listed_services,
            }
            references.append(Reference(namespace, service, reference.kind, why, port=reference.port, **details))
        elif reference.resembles and (target := parse_service_host(reference.name)[0]):
            host = f"{name(target.name, context)}.{name(target.namespace, context)}.svc"
            intended = tuple("/".join(name(part, context) for part in key.split("/")) for key in reference.resembles)
            references.append(Reference("", host, reference.kind, f"its settings name {host}", resembles=intended))
    return encode(SavedReferences(tuple(references), complete=True)).decode()


def _autoscaler_settings(value: Any, context: Context) -> Any:
    """Reduce an autoscaler's settings to its kind, its version and the flags that gxsim reads."""
    kept = []
    for word in value.split():
        flag, _, argument = word.removeprefix("--").partition("=")
        if flag == "feature-gates":
            kept.append(f"--{flag}={','.join(public.FEATURE_GATE.findall(argument))}")
        elif flag in public.AUTOSCALER_FLAGS and argument:
            kept.append(word if public.AUTOSCALER_VALUE.fullmatch(argument) else f"--{flag}=set")
        elif public.AUTOSCALER_VALUE.fullmatch(word):
            kept.append(word)
    return " ".join(kept)


def _eviction_rule(value: Any, context: Context) -> Any:
    """Keep ``on-completion`` and durations, which tell an autoscaler how long to leave a pod alone."""
    return value if public.EVICTION_RULE.fullmatch(str(value)) else setting(value, context)


def _impact_class(value: Any, context: Context) -> Any:
    return value if value in IMPACT_CLASSES else setting(value, context)


def _injection_switch(value: Any, context: Context) -> Any:
    return value if str(value).lower() in public.INJECTION_WORDS else name(value, context)


def _quantity(value: Any, context: Context) -> Any:
    return value if is_quantity(str(value)) else name(value, context)


def _stand_in(value: Any, context: Context) -> Any:
    """Replace the names of the pods and PVCs in the annotation of a StatefulSet that gxsim has added."""
    fields = decode(value)
    suffixes = {name(volume, context): name(suffix, context) for volume, suffix in fields["pvcSuffixes"].items()}
    return encode({"podNames": [name(pod, context) for pod in fields["podNames"]], "pvcSuffixes": suffixes}).decode()


ANNOTATIONS: Mapping[str, Action] = {
    IMPACT_CLASS_ANNOTATION: _impact_class,
    SAVED_SETTINGS: _autoscaler_settings,
    REVISION: setting,
    PAUSED_REPLICAS: setting,
    STAND_IN: _stand_in,
    REPLACES: lambda value, context: ",".join(name(old, context) for old in split_replaced_names(value)),
    **dict.fromkeys(INJECTION_ANNOTATIONS, _injection_switch),
    **{size: _quantity for injector in INJECTORS for size in injector.annotations.values()},
    SAVED_DEPENDENCIES: _saved_dependencies,
    SAVED_STORE_SETTINGS: lambda value, context: anonymise_saved_settings(value),
    STORE_ANNOTATION: lambda value, context: anonymise_declaration(value),
    K3S_ARGUMENTS: _k3s_flags,
    TRACKING_ID: lambda value, context: name(value.partition(":")[0], context),
    **dict.fromkeys((HELM_NAME, HELM_NAMESPACE), name),
    **dict.fromkeys(PROVISIONER_ANNOTATIONS, driver),
    "volume.kubernetes.io/selected-node": name,
    SAFE_TO_EVICT_VOLUMES: lambda value, context: ",".join(name(volume, context) for volume in value.split(",")),
    "volume.beta.kubernetes.io/storage-class": storage_class,
    **dict.fromkeys(public.ANNOTATIONS, setting),
    **dict.fromkeys((SAFE_TO_EVICT, DO_NOT_DISRUPT), _eviction_rule),
    **dict.fromkeys((MIRROR, *public.BARE_ANNOTATIONS), lambda value, context: ""),
}


def annotations(value: Any, context: Context) -> Any:
    """Keep only the annotations that gxsim reads, each anonymised by its own action."""
    kept = {
        label: ANNOTATIONS[label](annotation_value, context)
        for label, annotation_value in value.items()
        if label in ANNOTATIONS
    }
    return kept | dict(_unconfined(value, context)) or None


def _unconfined(value: Any, context: Context) -> Iterator[tuple[str, str]]:
    """Yield the annotations that turn off AppArmor or seccomp, which Pod Security rejects."""
    for label in (label for label, profile in value.items() if profile == "unconfined"):
        domain, slash, rest = label.partition("/")
        if label == checks.SECCOMP_OF_POD:
            yield label, "unconfined"
        elif f"{domain}{slash}" in (checks.APP_ARMOR, checks.SECCOMP):
            yield f"{domain}{slash}{container(rest, context)}", "unconfined"


def ingress_annotations(value: Any, context: Context) -> Any:
    """Keep an Ingress's class, the settings that ``paths`` simulates, and placeholders for other settings."""
    kept = {}
    for label, annotation_value in retained_annotations(value).items():
        if label == CLASS_ANNOTATION:
            kept[label] = ingress_class(annotation_value, context)
        elif label == IMPACT_CLASS_ANNOTATION:
            kept[label] = _impact_class(annotation_value, context)
        elif label in WITH_VALUE:
            lists_conditions = CONDITIONS.issuperset(annotation_value.split())
            kept[label] = annotation_value if lists_conditions else setting(annotation_value, context)
        else:
            domain, _, rest = label.partition("/")
            kept[f"{domain}/{name(rest, context)}"] = ""
    return kept or None


def amounts(value: Any, context: Context) -> Any:
    """Keep resource quantities, and replace the private parts of the resource names."""
    return {_resource(resource, context): amount for resource, amount in value.items()}


def _resource(resource: str, context: Context) -> str:
    """Replace the StorageClass, custom resource or extended resource in a resource name."""
    class_name, suffix, rest = resource.partition(STORAGE_CLASS_INFIX)
    if suffix:
        return f"{storage_class(class_name, context)}{suffix}{rest}"
    match = RESOURCE.fullmatch(resource)
    assert match is not None
    prefix, base = match.groups()
    if prefix == "count/":
        plural, dot, group = base.partition(".")
        return resource if base in public.COUNTED else f"{prefix}{name(plural, context)}{dot}{name(group, context)}"
    return f"{prefix}{key(base, context)}" if "/" in base else resource


# ---- commands, variables, texts -------------------------------------------------------------------------------------


def find_service_hosts(value: str, context: Context, label: str = "") -> Iterator[str]:
    """Yield the anonymised host names of Services that occur in *value*, with their ports.

    A bare name may be a common word or a password. It counts only in a URL, with a port, or as the whole value of a
    setting whose *label* suggests a host. A port that no Service has may be a password too, and becomes 0.
    """
    for match in HOST.finditer(value):
        host, port = match.groups()
        parts = host.split(".")
        is_whole_setting = match[0] == value.strip() and label.upper().endswith(HOST_SETTINGS)
        is_host = port or is_whole_setting or "svc" in parts[1:] or value[: match.start()].endswith(("://", "@"))
        if is_host and _is_service(parts, context):
            if port and port[1:] not in context.ports:
                port = ":0"
            yield f"{name(host, context)}{port or ''}"


def _is_service(parts: Sequence[str], context: Context) -> bool:
    """Return True if a host name addresses a Service or one of its pods: ``db``, ``db.shop.svc``, ``db-0.db.shop``."""
    candidates = {(context.namespace, parts[0])}
    if len(parts) > 1:
        candidates |= {(parts[1], parts[0]), (context.namespace, parts[1])}
    if len(parts) > 2:
        candidates.add((parts[2], parts[1]))
    return not candidates.isdisjoint(context.services)


def variables(value: Any, context: Context) -> Any:
    """Reduce environment variables to Service host names, the roles of datastore members and operators' settings."""
    result = []
    for variable in value:
        label, raw = variable.get("name", ""), str(variable.get("value") or "")
        if label in public.ROLE_VARIABLES:
            role = public.ROLE_VARIABLES[label]
            result.append({"name": label, "value": role if role in re.split(r"[\s,]+", raw) else "other"})
        elif label in VPC_CNI_VARIABLES and public.SWITCH.fullmatch(raw):
            result.append({"name": label, "value": raw})
        elif settings := context.profiles.reduce_variable(label, raw):
            result.append({"name": label, "value": settings})
        elif service_hosts := list(find_service_hosts(raw, context, label)):
            result.append({"name": name(label, context), "value": ",".join(service_hosts)})
    return result or None


def arguments(value: Any, context: Context) -> Any:
    """Reduce a command line to Service host names, the flags that gxsim reads, and whether Redis persistence is off."""
    line = " ".join(map(str, value))
    kept = [f"--{flag}={number}" for flag, number in NUMBER.findall(line) if flag in FLAGS]
    kept += [f"--{flag}" for flag in _feature_gates(line)]
    for urls in ETCD_SERVERS.findall(line):
        servers = [urlsplit(url).hostname or "" for url in urls.split(",")]
        kept.append("--etcd-servers=" + ",".join(f"https://{_in_url(server, context)}" for server in servers))
    classes = (str(part).removeprefix(CLASS_FLAG) for part in value if str(part).startswith(CLASS_FLAG))
    kept += [f"{CLASS_FLAG}{ingress_class(class_name, context)}" for class_name in classes]
    kept += [flag for flag in (AWS_ENABLED, IGNORE_EXCLUSION) if flag in value]
    if "--save" in line and find_values(SNAPSHOTS, resolve_text(line, {})) == [0]:
        kept += ["--save", '""']
    return [*kept, *(host for part in value for host in find_service_hosts(str(part), context))] or None


def _in_url(host: str, context: Context) -> str:
    """Anonymise *host* for use in a URL, with brackets around an IPv6 address."""
    replaced = str(address(host, context))
    return f"[{replaced}]" if ":" in host else replaced  # RFC 3986


def pause(value: Any, context: Context) -> Any:
    """Reduce a preStop command to its sleep, and whether it first stops the server or runs something else."""
    hook = parse_pre_stop(value)
    sleep = ["sleep", f"{hook.sleep_s:f}".rstrip("0").removesuffix(".")]
    if hook.stops_first or hook.unknown_first:
        return ["sh", "-c", " ".join(["kill 1;" if hook.stops_first else "command;", *sleep])]
    return sleep if hook.sleep_s else ["true"]


def texts(value: Any, context: Context) -> Any:
    """Reduce the data of a ConfigMap to the Service host names in it."""
    hosts_by_key = {label: list(find_service_hosts(str(content), context, label)) for label, content in value.items()}
    return {
        name(label, context): " ".join(dict.fromkeys(service_hosts))
        for label, service_hosts in hosts_by_key.items()
        if service_hosts
    }


def refusal(value: Any, context: Context) -> Any:
    """Anonymise the message of an error or an eviction, keeping the words of Kubernetes. Drop all other messages.

    The text that a webhook or a policy appends is cut off.
    """
    if not public.REJECTION_PATTERN.search(value):
        return None
    end = DENIED.search(value)
    message = value[: end.end()] if end else value
    return MESSAGE_PART.sub(
        lambda part: part[0] if public.is_public_word(part[0], message[: part.start()]) else name(part[0], context),
        message,
    )


def rule_word(value: Any, context: Context) -> Any:
    """Replace the custom resources and API groups in a webhook rule, keeping the words that gxsim matches."""
    return "/".join(part if part in RULE_WORDS else name(part, context) for part in str(value).split("/"))


def sysctl(value: Any, context: Context) -> Any:
    """Keep a sysctl name that Kubernetes treats as safe, and replace any other."""
    return value if value in SAFE_SYSCTLS or value in checks.SYSCTLS else name(value, context)


def user(value: Any, context: Context) -> Any:
    """Reduce a user ID to 0 for root and 1 for anyone else."""
    return value and 1


def capability(value: Any, context: Context) -> Any:
    """Keep the name of a Linux capability, and replace anything else."""
    return value if value in public.CAPABILITIES else name(value, context)


def se_linux_type(value: Any, context: Context) -> Any:
    """Keep an SELinux type that Pod Security allows, and replace any other."""
    return value if value in checks.SELINUX_TYPES else name(value, context)


def probed_host(value: Any, context: Context) -> Any:
    """Reduce an httpGet or tcpSocket action to its anonymised host, or drop it if it has none."""
    return {"host": address(value["host"], context)} if value.get("host") else None


def handler(value: Any, context: Context) -> Any:
    """Reduce a lifecycle hook to the host that it names, or else to the fact that it exists."""
    actions = {action: probed_host(value.get(action) or {}, context) for action in ("httpGet", "tcpSocket")}
    hosts = {action: host for action, host in actions.items() if host}
    return hosts or probed_host(value, context) or present(value, context)


def active(value: Any, context: Context) -> Any:
    """Keep a Job's count of active pods, or the length of a CronJob's list of active Jobs."""
    return [{} for _ in value] if isinstance(value, list) else value


ACTIONS: Mapping[str, Action] = {
    function.__name__: function
    for function in (
        *(name, word, uid, text, version, cloud, present),
        *(address, cluster_ip, network, pod_networks, constant, kind, container, image),
        *(path, driver, storage_class, parameters, key, labels, requirement, selector, annotations, amounts),
        *(pdb_name, operator_setting, settings_by_name, csi),
        *(variables, arguments, pool, pause, texts, refusal, rule_word, sysctl, active),
        *(ingress_class, ingress_annotations, traefik_rule, user, capability, se_linux_type, probed_host, handler),
    )
}

"""Read the Settings that the manifests of Longhorn imply, and that only a running cluster has as objects.

Source: chart/templates/default-setting.yaml in longhorn/longhorn.
"""

from collections.abc import Iterator, Sequence

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import in_apply_order
from gxsim.util.nested_fields import mapping_at, text_at
lazy from gxsim.loader.files.yaml_values import parse_embedded_yaml

DEFAULTS, DEFAULTS_KEY = "longhorn-default-setting", "default-setting.yaml"


def build_default_settings(documents: Sequence[Document]) -> Iterator[Document]:
    """Yield the Settings that Longhorn creates from the manifest of its ConfigMap, which ``defaultSettings`` fills."""
    for config_map in find_manifests(documents, "ConfigMap", DEFAULTS)[-1:]:
        settings = parse_embedded_yaml(text_at(config_map.value, "data", DEFAULTS_KEY))
        for name, value in mapping_at(settings).items():
            metadata = {"name": name, "namespace": object_namespace(config_map.value)}
            setting = {"apiVersion": "longhorn.io/v1beta2", "kind": "Setting", "metadata": metadata, "value": value}
            yield Document(setting, config_map.file, None, config_map.line)


def find_manifests(documents: Sequence[Document], kind: str, name: str) -> Sequence[Document]:
    """Return the manifests of the object with this *kind* and *name*. The last one is in effect."""
    of_kind = (document for document in documents if document.kind == kind and not document.is_live)
    return in_apply_order([document for document in of_kind if text_at(document.value, "metadata", "name") == name])

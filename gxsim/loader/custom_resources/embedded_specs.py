"""Read the configuration files that operators keep in ConfigMaps."""

from collections.abc import Iterable, Iterator

from gxsim.loader.custom_resources.template_filler import WrittenValue
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import in_apply_order
from gxsim.model.catalogue.operator_objects import EMBEDDED_SPECS
from gxsim.util.nested_fields import mapping_at, text_at
lazy from gxsim.loader.files.yaml_values import parse_embedded_yaml


def find_embedded_specs(documents: Iterable[Document]) -> Iterator[tuple[tuple[str, str], WrittenValue]]:
    """Yield the API group and kind of each configuration that *documents* have, and its last version as a resource."""
    config_maps = [document for document in documents if document.kind == "ConfigMap"]
    for embedded in EMBEDDED_SPECS:
        versions = [document for document in config_maps if embedded.key in mapping_at(document.value, "data")]
        for document in in_apply_order(versions)[-1:]:
            settings = parse_embedded_yaml(text_at(document.value, "data", embedded.key))
            if spec := mapping_at(settings, embedded.field):
                yield (embedded.group, embedded.kind), WrittenValue({"kind": embedded.kind, "spec": spec}, document)

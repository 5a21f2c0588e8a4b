"""Name nodes without their DNS domain, such as ``ip-10-0-13-73``. Every command accepts these names.

Only a ``NamedNode`` is shortened. Commands and options keep full names, which kubectl and manifests need.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.util.sentences import NamedNode, Part, Sentence, map_parts


def find_short_names(state: ClusterState) -> dict[str, str]:
    """Map each node of *state* to its short name."""
    workloads = {owner.workload.name for owner in state.owners}
    return shorten_node_names((node.name for node in state.nodes), reserved=workloads)


def apply_short_names(text: str, short_names: Mapping[str, str]) -> str:
    """Replace each node in *text* by its entry in *short_names*."""

    def shorten(part: Part) -> Part:
        return NamedNode(short_names.get(part.name, part.name)) if isinstance(part, NamedNode) else part

    return map_parts(text, shorten) if isinstance(text, Sentence) else text


def shorten_nodes_in_fixes(fixes: Iterable[Fix], state: ClusterState) -> list[Fix]:
    """Shorten the nodes of *state* in the texts of *fixes*, which a screen then prints as they are."""
    short_names = find_short_names(state)
    return [replace(fix, text=apply_short_names(fix.text, short_names)) for fix in fixes]

"""The options that change the cluster before a command analyses it."""

from collections.abc import Callable
from inspect import Parameter
from pathlib import Path
from typing import Annotated, Any, NamedTuple

import typer

from gxsim.cli.common.view import Command, parameters_of, with_options, wrapping
from gxsim.loader.render.options import MODEL_PREFIX, use_render_options
from gxsim.util.shell_command import check_not_masked
lazy from gxsim.analysis.base.change import Change
lazy from gxsim.analysis.fixes.edits.plans import list_model_fields
lazy from gxsim.loader.node_pools.node_sets import split_prefix
lazy from gxsim.loader.scenario.targets import is_cluster_scoped

HELP = {  # in the order in which the changes are applied
    "add_node": "Add nodes: m6i.xlarge,count=2 or cpu=16,memory=64Gi, or copies of a node or pool/NAME. "
    "zone=NAME chooses their zone.",
    "apply": "Apply these manifests, or the plan that --out has written.",
    "set": "Set a field, such as deploy/web:spec.replicas=3 or model:kubelet.start=10s. "
    "+=, -= and *= calculate, as in team-*/deploy/*:spec.replicas*=2, and += appends to a list.",
    "scale": "Scale workloads, such as deploy/web=5 or shop/api-*=2.",
    "changes": "Apply a suggested fix, such as spread=shop/cart. For a workload: replica, spread, zone-spread, "
    "toleration (of 30s), standby (a copy with its own volume), any-node (no node selector), priority (a higher "
    "PriorityClass) or budget (a PDB). "
    "For a node: node (one more like it), uncordon or up (Ready again). Also taint=WORKLOAD:KEY (tolerate it), "
    "volume=POD:NODE (move both), max-replicas=WORKLOAD:COUNT, max-nodes=POOL:COUNT, no-quota=NAMESPACE, "
    "shared-service=WORKLOAD (one Service over it and its peers), off-node-backup=NAME (a backup in the Model), "
    "dns-checks=30s (health checks of public DNS), servers=3 or zone-servers=3 (control-plane nodes), and "
    "remedy=NAME:OBJECT (a known setting or migration, which -v names).",
    "grow": "More replicas of today's workloads: 20%, shop=20% or shop/db=2x. "
    "The first scales all Deployments outside kube-system.",
    "load": "More traffic, which HPAs follow: 3x, shop=3x or shop/web=+50%. It multiplies usage and request rates.",
    "remove_node": "Drain and delete a node, zone/NAME or a pattern such as web-*. pool/NAME retires a pool.",
}
FLAGS = {name: "--with" if name == "changes" else f"--{name.replace('_', '-')}" for name in HELP}


class Edits(NamedTuple):
    """The values of the change options, keyed by the arguments of ``whatif``."""

    given: dict[str, list[Any]]

    @property
    def options(self) -> dict[str, list[Any]]:
        """Return the values keyed by flag."""
        return {FLAGS[name]: texts for name, texts in self.given.items()}

    @property
    def flags(self) -> list[str]:
        """Return the flags that were given."""
        return [flag for flag, texts in self.options.items() if texts]

    def changes(self, in_namespace: Callable[[str], str]) -> dict[str, Any]:
        """Return the arguments of ``whatif``, with workload names qualified by *in_namespace*."""
        sets = []
        for text in self.given["set"]:
            names_nodes = split_prefix(text)[0] is not None
            sets.append(text if names_nodes or is_cluster_scoped(text) else in_namespace(text))
        scope = in_namespace("=").replace("/=", "=").removeprefix("=")  # "NAMESPACE=" with -n
        factors = {
            name: [text if "=" in text else scope + text for text in self.given[name]] for name in ("grow", "load")
        }
        return self.given | {"set": sets, "scale": [*map(in_namespace, self.given["scale"])], **factors}


def with_edits(command: Command) -> Command:
    """Add the change options to *command*, which receives them as ``edits``. An option of its own takes precedence."""
    taken = parameters_of(command)
    options = []
    for name, text in HELP.items():
        if name not in taken:
            kind: Any = list[Path] | None if name == "apply" else list[str] | None
            declared = typer.Option(FLAGS[name], help=f"{text} Repeatable.", show_default=False)
            options.append(Parameter(name, Parameter.KEYWORD_ONLY, default=None, annotation=Annotated[kind, declared]))
    return with_options(
        command, options, "edits", lambda **given: Edits({name: given.get(name) or [] for name in HELP})
    )


def with_model_fields(command: Command) -> Command:
    """Let ``--set model:PATH=VALUE`` apply to every Model that *command* loads, also if a Plan has it.

    Other assignments go to *command*.
    """

    @wrapping(command)
    def run(**arguments: Any) -> None:
        assignments = arguments.pop("set") or []
        for text in assignments:
            check_not_masked("--set", text)
        model_fields = [text for text in assignments if text.startswith(MODEL_PREFIX)]
        planned = []
        if paths := arguments.get("apply"):
            planned = list_model_fields(Change("apply", str(path)) for path in paths)
        with use_render_options(model_fields=[*model_fields, *planned]):
            command(**arguments, set=[text for text in assignments if text not in model_fields])

    return run

"""``gxsim can-i``: check RBAC permissions."""

from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import Files, echo
from gxsim.cli.common.view import View
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.traffic.can_i.can_i import can_i as ask
lazy from gxsim.commands.traffic.can_i.report import can_i_answer, input_caveats


@with_cluster_input(without=["scheduler", "autoscaling"], has_namespaces=False)
def can_i(
    verb: Annotated[str, typer.Argument(help="get, list, create, delete, …, or '*'.", show_default=False)] = "",
    resource: Annotated[
        str, typer.Argument(help="pods, deploy/web, deployments.apps, or a URL such as /metrics.", show_default=False)
    ] = "",
    *,
    filename: Files,
    as_user: Annotated[
        str, typer.Option("--as", help="User, ServiceAccount (sa/web, shop/web) or workload to check.")
    ] = "",
    as_groups: Annotated[
        list[str] | None, typer.Option("--as-group", help="Additional group of the subject. Repeatable.")
    ] = None,
    namespace: Annotated[
        str, typer.Option("--namespace", "-n", help="Namespace of the request. Default: 'default' with --as, else any.")
    ] = "",
    all_namespaces: Annotated[
        bool, typer.Option("--all-namespaces", "-A", help="Check the request across all namespaces.")
    ] = False,
    subresource: Annotated[str | None, typer.Option(help="Subresource, such as log, exec or scale.")] = None,
    list_permissions: Annotated[bool, typer.Option("--list", help="List all permissions of the --as subject.")] = False,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Check RBAC permissions, or list who has one.

    Shows the binding and rule that decide a request. Without --as, lists the subjects that can make it. Other
    authorizers and admission control are not simulated. The input needs no nodes.

    Exits with 1 if the request is denied, and with 2 if the snapshot lacks the roles or bindings needed to decide.
    """
    if list_permissions and (verb or subresource or not (as_user or as_groups)):
        raise typer.BadParameter("--list requires --as or --as-group, and takes no verb or resource")
    if not list_permissions and not resource:
        raise typer.BadParameter("name a verb and a resource, such as: get secrets; or use --list --as ACCOUNT")
    inputs = inputs._replace(view=view._replace(namespace=namespace))
    answer = ask(
        inputs.load(filename, allow_unrendered=True, rolls_out=bool(inputs.edits.flags)),
        verb,
        resource,
        as_user=as_user,
        as_groups=as_groups or (),
        namespace=namespace,
        all_namespaces=all_namespaces,
        subresource=subresource,
    )
    is_terse = view.quiet and not view.is_data
    show_answer(can_i_answer(answer, is_terse=is_terse), view)
    if is_terse or view.output == "csv":  # these formats have no place for caveats
        echo(*input_caveats(answer), err=True)
    raise typer.Exit(answer.exit_code)

"""Weigh the nodes that ``size`` would remove by hand against the scale-down that ``whatif`` predicts."""

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.capacity.sizing.result import REMOVED, Sizing
from gxsim.analysis.placement.cost import compute_saving, summarise_cost
from gxsim.analysis.placement.place import place_case
from gxsim.analysis.placement.scale_down import predict_remaining_nodes
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.loader.node_pools.membership import name_pools
from gxsim.loader.nodes.prices import format_money
from gxsim.util.sentences import gxsim_command
from gxsim.util.units import counted


def advise_on_scale_down(result: Sizing) -> Fix | None:
    """Return the advice to remove no node by hand, if autoscalers shrink one of the same pools and save more."""
    case = result.changed
    if case is None or not any(pool.autoscaler for pool in case.cluster.node_pools):
        return None
    nodes = case.cluster.nodes
    pool_of = dict(zip((node.name for node in nodes), name_pools(nodes, case.cluster), strict=True))
    planned = [{**entry, "pool": pool_of[entry["shape"]]} for entry in result.rows_of(REMOVED)]
    settled = predict_remaining_nodes(place_case(case))
    staying = {node.name for node in settled}
    shrinking_pools = {pool for name, pool in pool_of.items() if name not in staying}
    if shrinking_pools.isdisjoint(entry["pool"] for entry in planned):  # The savings add up.
        return None
    saved_nodes, saved_cost = compute_saving(nodes, settled)
    if saved_cost is None:
        saves_more = saved_nodes > sum(entry["nodes"] for entry in planned)
        saving = counted(saved_nodes, "node")
    else:
        saves_more = saved_cost > round(sum(entry["cost_per_month"] for entry in planned))
        saving = f"{format_money(saved_cost, summarise_cost(nodes)['currency'])} a month"
    if not saves_more:
        return None
    text = (
        f"Remove no node by hand: the autoscaler's own scale-down saves more ({saving}). Unlike this plan, it "
        "keeps no capacity for a failure."
    )
    subjects = (SizeConcern.REMOVAL, SizeConcern.SCALE_DOWN)
    return Fix(Label.TO_DO, text, subjects, commands=() if result.requests else (gxsim_command("whatif"),))

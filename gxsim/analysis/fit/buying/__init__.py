"""Choose the nodes to add, for the plans of ``capacity`` and the fixes of ``remediation`` alike.

"Add N nodes" has one meaning: N empty nodes join the cluster as it runs today, and then no pod is Pending, now or after
the failure. With one node fewer, some pod is. Only the later months of a plan do without proof of the latter; see
``NodeBuyer``.

Start with ``buyer``, which adds nodes until a shortage ends. ``offers`` are the nodes to choose from, and their
``market`` describes them as numbers. ``trial_nodes`` adds them to a copy of the cluster. A fix buys from the
``copy_market``.

This package decides:

- Which nodes are on offer? ``build_offers`` in ``offers``.
- Which shape and zone does the next node have? ``NodeMarket.add_cheapest`` in ``market``.
- How many nodes are bought, and where? ``NodeBuyer`` in ``buyer``.
"""

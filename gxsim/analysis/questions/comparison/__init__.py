"""Compare a cluster before and after a change, for ``whatif`` and ``diff``.

``placement_diff`` joins the rollout that ``edits`` simulates with what ``drain`` finds on the removed nodes.
``moves`` lists the pods that change their node.
"""

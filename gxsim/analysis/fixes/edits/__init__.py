"""Apply changes to a cluster and roll them out, for every command, the notebook API and the trials of fixes.

Start with ``revisions``, which has the one applier. ``edits`` turns each ``Change`` into an edit of the documents, and
``shorthands`` does so for ``--with``. ``keep_placement`` rolls a change out.
``plans`` puts the changes of a Plan in order, and ``plan_progress`` and ``node_totals`` find those that are done.
``replica_growth`` and ``load`` hold the rules of ``--grow`` and ``--load``.
``demand_growth`` and ``stand_ins`` hold those of ``--growth``, which ``grown_case`` applies to a Case.
The package ``overlay`` builds the changed cluster.

This package decides:

- In which order do changes apply? ``Changes`` in ``edits``.
- Which edits do not take full effect? ``notes_on_unsettled`` in ``rollouts``.
- Which edits are not simulated, or concern no pod? ``UnsimulatedParts`` in ``unsimulated_edits``.
- What does a stalled rollout need in the end? ``finish_stalled_rollouts`` in ``stalled_rollouts``.
- Which requests follow a load? ``LoadScope`` in ``load``.
- What does growth add? ``DemandGrowth`` in ``demand_growth``.
"""

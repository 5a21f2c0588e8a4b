"""Judge a change against the targets of a Suite, and changes to the Suite itself. Start with ``change_review``.

This package decides:

- Does a change miss a target? ``TargetComparison`` in ``target_changes``.
- May ``diff`` skip the assessments? ``has_same_evaluator_input`` in ``rules.edit_reach``.
- Does a rollout meet its target? ``RolloutJudgement`` in ``change_review``.
- Which unaffected failures does the answer still need? ``FailureSelection`` in ``change_review``.
- Does a change loosen the suite? ``loosening``.
"""

"""Judge what a failure does to each application against a team's recovery targets. Start with ``judge``.

This package decides:

- Which impact waits for an unknown start? ``UnknownStarts`` in ``unknown_starts``.
- Which application does an object belong to? ``Applications`` in ``applications``.
- By which mechanism does an impact come about? ``MechanismFinder`` in ``mechanisms``.
- How much does a workload matter? ``Importance`` in ``importance``.
- Is a harm severe enough to fail a gate? ``classify_severe_harm`` in ``severe_harm``.
- Which problem comes first? ``Stake`` in ``stakes``.
- Which failure is worst? ``rank_failures`` in ``stakes``.
- Which scheduling order is worst? ``choose_worst_order`` in ``scheduling_orders``.
- Does a pattern match a name? ``matches_pattern`` in ``applications``.
- Which exception would accept it? ``propose_exceptions`` in ``proposals``.
- Which backends does the input lack? ``find_absent_backends`` in ``unseen``.
- Is a target met only by luck? ``find_luck`` in ``luck``.
"""

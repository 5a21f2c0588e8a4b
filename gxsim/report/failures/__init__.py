"""Tables and sentences that ``lose``, ``survive``, ``drain`` and ``run`` share. Start with ``risks``.

This package decides:

- In which words is an effect shown? ``WORDINGS`` in ``effects``.
- In which words is a cause shown? ``describe_mechanism`` in ``mechanisms``.
- Which impacts of one loss, drain or run become risks? ``EventRisks``.
- How does an impact read in a row? ``describe_row`` in ``impact_rows``.
- What is the subject of a risk, and what else does it break? ``build_risk`` in ``risks``.
- Which risks share a block? ``merge_risks`` in ``arrange_risks``.
- How does the headline follow the first block? ``headlines``.
"""

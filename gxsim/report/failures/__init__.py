"""Tables and sentences that ``lose``, ``survive``, ``drain`` and ``run`` share. Start with ``risks``.

This package decides:

- In which words is an effect shown? ``WORDINGS`` in ``effects``.
- In which words is a cause shown? ``describe_mechanism`` in ``mechanisms``.
- Which impacts of one loss, drain or run become risks? ``EventRisks``.
- How does an impact read in a row? ``describe_row`` in ``impact_rows``.
- What is a risk called, and what else does it break? ``describe_record`` in ``risks``.
- Which risks share a block? ``merge_risks`` in ``arrange_risks``.
- How does the headline follow the first block? ``headlines``.
"""

"""Blocks, the foot and JSON output that all reports share. Start with ``answer``, which every command builds.

This package decides:

- Which risks get a block, and which are only named or counted? ``RiskList`` in ``risk_list``.
- Which blocks, tables and lines of the foot does every output show? ``build_outline`` in ``outline``.
- Which sentences of the foot are left to ``-v``? ``shorten_foot`` in ``short_foot``.
"""

"""Tables and figures for placement, headroom, sizing and growth, which ``report.commands`` assembles into reports.

Start with ``placement`` for a table and ``node_blocks`` for a figure.
"""

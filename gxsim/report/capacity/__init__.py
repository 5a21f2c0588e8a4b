"""Tables and figures for placement, headroom, sizing and growth. The reports in ``report.commands`` assemble them."""

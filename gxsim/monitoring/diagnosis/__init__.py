"""Attribute alerts to failures, and explain why a rule fires late or not at all. Start with ``observation``.

An alert that also fires without any fault is not counted. Any other belongs to the last fault that it needs in order to
fire, which is found by repeating the run without that fault.
"""

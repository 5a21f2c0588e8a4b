"""Attribute alerts to failures, and explain why a rule fires late or not at all. Start with ``observation``."""

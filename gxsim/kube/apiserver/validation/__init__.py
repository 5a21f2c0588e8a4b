"""The API server's validation rules, grouped by kind. Start with ``pods``.

Each rule takes a decoded and defaulted object, or a part of one with its field path, and yields field errors.
"""

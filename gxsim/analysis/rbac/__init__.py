"""RBAC authorization, risky permissions and privilege escalation paths.

Start with ``authorizer``. ``privileges`` defines the risky permissions, and ``escalation`` finds paths to
cluster-admin.
"""

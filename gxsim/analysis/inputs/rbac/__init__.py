"""RBAC authorization, risky permissions and privilege escalation paths.

Start with ``authorizer``. ``privileges`` defines the risky permissions, and ``escalation`` finds paths to
cluster-admin.

Other authorizers, admission and the groups that come from a login are not evaluated. Manifests are assumed to be
complete, whereas an incomplete snapshot gives unknown instead of no. Pod Security is assumed to have no exemptions and
no default level, because a snapshot does not show the admission configuration.
"""

"""Declare the family of ResourceQuota recordings: sequences of creates and deletes against real quotas."""

from gxsim.analysis.conformance.base.record import Family, Form
from gxsim.analysis.conformance.kubernetes.admission_sequences import Sequence, is_sequence, replay_sequence

_FORM = Form(lambda document: is_sequence(document, limit_range=False), Sequence, replay_sequence)
FAMILY = Family(name="quota", bound=1.0, forms=(_FORM,))

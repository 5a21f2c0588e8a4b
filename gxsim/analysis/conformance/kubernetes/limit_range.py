"""Declare the family of LimitRange recordings: sequences of creates in a namespace that has at least one."""

from gxsim.analysis.conformance.base.record import Family, Form
from gxsim.analysis.conformance.kubernetes.admission_sequences import Sequence, is_sequence, replay_sequence

_FORM = Form(lambda document: is_sequence(document, limit_range=True), Sequence, replay_sequence)
FAMILY = Family(name="limit_range", bound=1.0, forms=(_FORM,))

"""Say briefly why admission rejects pods."""

from gxsim.analysis.inputs.input_summary import RejectionMessage


def describe_rejection(why: RejectionMessage) -> str:
    """Return the API server's message without the pod's name and amounts, so that one cause has one text."""
    if why.denial is None:
        return why.message
    return why.denial.summary or why.message

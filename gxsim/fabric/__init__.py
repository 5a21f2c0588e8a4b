"""Throughput and latency of Hyperledger Fabric channels.

Start with ``channel`` for the data model. ``capacity`` gives each stage's limit in closed form, ``pipeline`` simulates
the transactions, and ``caliper_fit`` calibrates peer costs from a Caliper report. ``connections`` decides how long a
failed server goes unnoticed.

A *command* is one application write. It waits in an outbox until a submitter sends it as a transaction. The *event
peer* is the peer that clients use as their gateway and from which they learn of commits. The *projector* copies
committed transactions into the application's database. A *route* is a named network path, such as ``deliver/PEER``.
``Windows`` are arrays of (start, end) times during which something is available.

The gateway's choice of organisations is random in Fabric, whereas gxsim picks those with the most CPUs.

This package decides:

- Which stage of a channel holds up its writes? ``find_interruptions`` in ``interruptions``.
- When does Fabric notice a failed server? ``Server`` in ``connections``.
"""

"""A Kafka cluster of real brokers in a test, and the faults it can have: `start`, or the pytest fixture `kafka`."""

from ._cluster import Answer, Cluster, KafkariumError, Ledger, LostOffsetRange, start
from ._records import NewRecord, Record, RecordPosition

__all__ = [
    "Answer",
    "Cluster",
    "KafkariumError",
    "Ledger",
    "LostOffsetRange",
    "NewRecord",
    "Record",
    "RecordPosition",
    "start",
]

"""Records as a test writes and reads them, and their form in the cluster's HTTP API."""

from base64 import b64decode, b64encode
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True)
class NewRecord:
    """A record to write. Text is written as UTF-8, and the value `None` is a tombstone."""

    value: str | bytes | None
    key: str | bytes | None = None
    headers: Mapping[str, str | bytes | None] = field(default_factory=dict)
    partition: int | None = None
    """By default the key chooses it, as in Kafka's Java client."""
    timestamp_ms: int | None = None
    """Milliseconds since 1970 UTC; by default now."""


@dataclass(frozen=True)
class RecordPosition:
    """Where a record was written."""

    partition: int
    offset: int


@dataclass(frozen=True)
class Record:
    r"""A record that was read.

    `key`, `value` and `headers` are text: JSON where the cluster's registry has a schema, and `\xNN` for bytes that are
    not UTF-8. Of headers with one name the last counts.
    """

    partition: int
    offset: int
    timestamp_ms: int
    key: str | None
    value: str | None
    headers: dict[str, str]
    key_bytes: bytes | None = field(repr=False)
    value_bytes: bytes | None = field(repr=False)
    header_bytes: dict[str, bytes | None] = field(repr=False, compare=False, default_factory=dict)


def to_json(record: NewRecord | str | bytes) -> dict[str, Any]:
    """Convert a record, or a value, for `POST /produce`."""
    if not isinstance(record, NewRecord):
        record = NewRecord(record)
    return {
        "key_base64": _encode(record.key),
        "value_base64": _encode(record.value),
        "headers": [{"key": key, "value_base64": _encode(value)} for key, value in record.headers.items()],
        "partition": record.partition,
        "timestamp_ms": record.timestamp_ms,
    }


def from_json(record: dict[str, Any]) -> Record:
    """Convert a record of `POST /consume`."""
    return Record(
        partition=record["partition"],
        offset=record["offset"],
        timestamp_ms=record["timestamp_ms"],
        key=record["key"],
        value=record["value"],
        headers={header["key"]: header["value"] for header in record["headers"]},
        key_bytes=_decode(record["key_base64"]),
        value_bytes=_decode(record["value_base64"]),
        header_bytes={header["key"]: _decode(header["value_base64"]) for header in record["headers"]},
    )


def _encode(data: str | bytes | None) -> str | None:
    return None if data is None else b64encode(data.encode() if isinstance(data, str) else data).decode()


def _decode(text: str | None) -> bytes | None:
    return None if text is None else b64decode(text)

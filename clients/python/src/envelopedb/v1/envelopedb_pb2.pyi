from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ErrorCode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ERROR_CODE_UNSPECIFIED: _ClassVar[ErrorCode]
    ERROR_CODE_INVALID: _ClassVar[ErrorCode]
    ERROR_CODE_WRONG_TYPE: _ClassVar[ErrorCode]
    ERROR_CODE_ABORTED: _ClassVar[ErrorCode]
    ERROR_CODE_UNAVAILABLE: _ClassVar[ErrorCode]
    ERROR_CODE_OVERLOADED: _ClassVar[ErrorCode]
    ERROR_CODE_UNKNOWN_OUTCOME: _ClassVar[ErrorCode]
    ERROR_CODE_TIMEOUT: _ClassVar[ErrorCode]
    ERROR_CODE_UNAUTHENTICATED: _ClassVar[ErrorCode]
    ERROR_CODE_DENIED: _ClassVar[ErrorCode]
    ERROR_CODE_NO_SESSION: _ClassVar[ErrorCode]
    ERROR_CODE_FEED_EXPIRED: _ClassVar[ErrorCode]
    ERROR_CODE_SCRIPT: _ClassVar[ErrorCode]
    ERROR_CODE_CORRUPTION: _ClassVar[ErrorCode]
    ERROR_CODE_INTERNAL: _ClassVar[ErrorCode]
    ERROR_CODE_PROTOCOL: _ClassVar[ErrorCode]

class ReadLevel(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    READ_LEVEL_UNSPECIFIED: _ClassVar[ReadLevel]
    READ_LEVEL_LEASE: _ClassVar[ReadLevel]
    READ_LEVEL_STALE: _ClassVar[ReadLevel]

class Comparison(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    COMPARISON_UNSPECIFIED: _ClassVar[Comparison]
    COMPARISON_NOT_EQUAL: _ClassVar[Comparison]
    COMPARISON_LESS: _ClassVar[Comparison]
    COMPARISON_GREATER: _ClassVar[Comparison]

class ChangeType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CHANGE_TYPE_UNSPECIFIED: _ClassVar[ChangeType]
    CHANGE_TYPE_PUT: _ClassVar[ChangeType]
    CHANGE_TYPE_DELETE: _ClassVar[ChangeType]
    CHANGE_TYPE_DROP: _ClassVar[ChangeType]

class RelayStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RELAY_STATUS_UNSPECIFIED: _ClassVar[RelayStatus]
    RELAY_STATUS_TIMED_OUT: _ClassVar[RelayStatus]
    RELAY_STATUS_SINGLY: _ClassVar[RelayStatus]
    RELAY_STATUS_NEEDS_SOURCES: _ClassVar[RelayStatus]
    RELAY_STATUS_ANCHORED: _ClassVar[RelayStatus]
    RELAY_STATUS_PIECE: _ClassVar[RelayStatus]
ERROR_CODE_UNSPECIFIED: ErrorCode
ERROR_CODE_INVALID: ErrorCode
ERROR_CODE_WRONG_TYPE: ErrorCode
ERROR_CODE_ABORTED: ErrorCode
ERROR_CODE_UNAVAILABLE: ErrorCode
ERROR_CODE_OVERLOADED: ErrorCode
ERROR_CODE_UNKNOWN_OUTCOME: ErrorCode
ERROR_CODE_TIMEOUT: ErrorCode
ERROR_CODE_UNAUTHENTICATED: ErrorCode
ERROR_CODE_DENIED: ErrorCode
ERROR_CODE_NO_SESSION: ErrorCode
ERROR_CODE_FEED_EXPIRED: ErrorCode
ERROR_CODE_SCRIPT: ErrorCode
ERROR_CODE_CORRUPTION: ErrorCode
ERROR_CODE_INTERNAL: ErrorCode
ERROR_CODE_PROTOCOL: ErrorCode
READ_LEVEL_UNSPECIFIED: ReadLevel
READ_LEVEL_LEASE: ReadLevel
READ_LEVEL_STALE: ReadLevel
COMPARISON_UNSPECIFIED: Comparison
COMPARISON_NOT_EQUAL: Comparison
COMPARISON_LESS: Comparison
COMPARISON_GREATER: Comparison
CHANGE_TYPE_UNSPECIFIED: ChangeType
CHANGE_TYPE_PUT: ChangeType
CHANGE_TYPE_DELETE: ChangeType
CHANGE_TYPE_DROP: ChangeType
RELAY_STATUS_UNSPECIFIED: RelayStatus
RELAY_STATUS_TIMED_OUT: RelayStatus
RELAY_STATUS_SINGLY: RelayStatus
RELAY_STATUS_NEEDS_SOURCES: RelayStatus
RELAY_STATUS_ANCHORED: RelayStatus
RELAY_STATUS_PIECE: RelayStatus

class Request(_message.Message):
    __slots__ = ("id", "timeout_ms", "once", "consistency", "operation", "transaction", "get_many", "await_change", "scan", "feed", "vector_search", "command", "credit", "cancel", "ping", "hello", "open_session", "close_session", "relay", "listen", "subscribe")
    ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    ONCE_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    GET_MANY_FIELD_NUMBER: _ClassVar[int]
    AWAIT_CHANGE_FIELD_NUMBER: _ClassVar[int]
    SCAN_FIELD_NUMBER: _ClassVar[int]
    FEED_FIELD_NUMBER: _ClassVar[int]
    VECTOR_SEARCH_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    PING_FIELD_NUMBER: _ClassVar[int]
    HELLO_FIELD_NUMBER: _ClassVar[int]
    OPEN_SESSION_FIELD_NUMBER: _ClassVar[int]
    CLOSE_SESSION_FIELD_NUMBER: _ClassVar[int]
    RELAY_FIELD_NUMBER: _ClassVar[int]
    LISTEN_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBE_FIELD_NUMBER: _ClassVar[int]
    id: int
    timeout_ms: int
    once: Once
    consistency: Consistency
    operation: Operation
    transaction: Transaction
    get_many: GetMany
    await_change: AwaitChange
    scan: Scan
    feed: Feed
    vector_search: VectorSearch
    command: Command
    credit: Credit
    cancel: Cancel
    ping: Ping
    hello: Hello
    open_session: OpenSession
    close_session: CloseSession
    relay: Relay
    listen: Listen
    subscribe: Subscribe
    def __init__(self, id: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., once: _Optional[_Union[Once, _Mapping]] = ..., consistency: _Optional[_Union[Consistency, _Mapping]] = ..., operation: _Optional[_Union[Operation, _Mapping]] = ..., transaction: _Optional[_Union[Transaction, _Mapping]] = ..., get_many: _Optional[_Union[GetMany, _Mapping]] = ..., await_change: _Optional[_Union[AwaitChange, _Mapping]] = ..., scan: _Optional[_Union[Scan, _Mapping]] = ..., feed: _Optional[_Union[Feed, _Mapping]] = ..., vector_search: _Optional[_Union[VectorSearch, _Mapping]] = ..., command: _Optional[_Union[Command, _Mapping]] = ..., credit: _Optional[_Union[Credit, _Mapping]] = ..., cancel: _Optional[_Union[Cancel, _Mapping]] = ..., ping: _Optional[_Union[Ping, _Mapping]] = ..., hello: _Optional[_Union[Hello, _Mapping]] = ..., open_session: _Optional[_Union[OpenSession, _Mapping]] = ..., close_session: _Optional[_Union[CloseSession, _Mapping]] = ..., relay: _Optional[_Union[Relay, _Mapping]] = ..., listen: _Optional[_Union[Listen, _Mapping]] = ..., subscribe: _Optional[_Union[Subscribe, _Mapping]] = ...) -> None: ...

class Response(_message.Message):
    __slots__ = ("id", "result", "error", "transaction", "page", "changes", "hits", "reply", "pong", "welcome", "shard_map", "relayed", "published", "messages")
    ID_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    HITS_FIELD_NUMBER: _ClassVar[int]
    REPLY_FIELD_NUMBER: _ClassVar[int]
    PONG_FIELD_NUMBER: _ClassVar[int]
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    SHARD_MAP_FIELD_NUMBER: _ClassVar[int]
    RELAYED_FIELD_NUMBER: _ClassVar[int]
    PUBLISHED_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    id: int
    result: Result
    error: Error
    transaction: TransactionResult
    page: Page
    changes: Changes
    hits: Hits
    reply: Value
    pong: Pong
    welcome: Welcome
    shard_map: ShardMap
    relayed: Relayed
    published: Published
    messages: Messages
    def __init__(self, id: _Optional[int] = ..., result: _Optional[_Union[Result, _Mapping]] = ..., error: _Optional[_Union[Error, _Mapping]] = ..., transaction: _Optional[_Union[TransactionResult, _Mapping]] = ..., page: _Optional[_Union[Page, _Mapping]] = ..., changes: _Optional[_Union[Changes, _Mapping]] = ..., hits: _Optional[_Union[Hits, _Mapping]] = ..., reply: _Optional[_Union[Value, _Mapping]] = ..., pong: _Optional[_Union[Pong, _Mapping]] = ..., welcome: _Optional[_Union[Welcome, _Mapping]] = ..., shard_map: _Optional[_Union[ShardMap, _Mapping]] = ..., relayed: _Optional[_Union[Relayed, _Mapping]] = ..., published: _Optional[_Union[Published, _Mapping]] = ..., messages: _Optional[_Union[Messages, _Mapping]] = ...) -> None: ...

class Hello(_message.Message):
    __slots__ = ("version", "features", "user", "password", "client_name", "library_name", "library_version")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    FEATURES_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    CLIENT_NAME_FIELD_NUMBER: _ClassVar[int]
    LIBRARY_NAME_FIELD_NUMBER: _ClassVar[int]
    LIBRARY_VERSION_FIELD_NUMBER: _ClassVar[int]
    version: int
    features: _containers.RepeatedScalarFieldContainer[str]
    user: str
    password: bytes
    client_name: str
    library_name: str
    library_version: str
    def __init__(self, version: _Optional[int] = ..., features: _Optional[_Iterable[str]] = ..., user: _Optional[str] = ..., password: _Optional[bytes] = ..., client_name: _Optional[str] = ..., library_name: _Optional[str] = ..., library_version: _Optional[str] = ...) -> None: ...

class Welcome(_message.Message):
    __slots__ = ("version", "features", "user", "node_id", "shard_map", "request_bytes_max", "identity")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    FEATURES_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    SHARD_MAP_FIELD_NUMBER: _ClassVar[int]
    REQUEST_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    version: int
    features: _containers.RepeatedScalarFieldContainer[str]
    user: str
    node_id: int
    shard_map: ShardMap
    request_bytes_max: int
    identity: int
    def __init__(self, version: _Optional[int] = ..., features: _Optional[_Iterable[str]] = ..., user: _Optional[str] = ..., node_id: _Optional[int] = ..., shard_map: _Optional[_Union[ShardMap, _Mapping]] = ..., request_bytes_max: _Optional[int] = ..., identity: _Optional[int] = ...) -> None: ...

class ShardMap(_message.Message):
    __slots__ = ("nodes", "shards", "lineage")
    NODES_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    nodes: _containers.RepeatedCompositeFieldContainer[Node]
    shards: _containers.RepeatedCompositeFieldContainer[Shard]
    lineage: Lineage
    def __init__(self, nodes: _Optional[_Iterable[_Union[Node, _Mapping]]] = ..., shards: _Optional[_Iterable[_Union[Shard, _Mapping]]] = ..., lineage: _Optional[_Union[Lineage, _Mapping]] = ...) -> None: ...

class Lineage(_message.Message):
    __slots__ = ("history", "ancestors", "standbys", "is_standby")
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    ANCESTORS_FIELD_NUMBER: _ClassVar[int]
    STANDBYS_FIELD_NUMBER: _ClassVar[int]
    IS_STANDBY_FIELD_NUMBER: _ClassVar[int]
    history: str
    ancestors: _containers.RepeatedScalarFieldContainer[str]
    standbys: _containers.RepeatedScalarFieldContainer[str]
    is_standby: bool
    def __init__(self, history: _Optional[str] = ..., ancestors: _Optional[_Iterable[str]] = ..., standbys: _Optional[_Iterable[str]] = ..., is_standby: _Optional[bool] = ...) -> None: ...

class Node(_message.Message):
    __slots__ = ("id", "host", "port", "identity")
    ID_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    id: int
    host: str
    port: int
    identity: int
    def __init__(self, id: _Optional[int] = ..., host: _Optional[str] = ..., port: _Optional[int] = ..., identity: _Optional[int] = ...) -> None: ...

class Shard(_message.Message):
    __slots__ = ("first_slot", "leader")
    FIRST_SLOT_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    first_slot: int
    leader: int
    def __init__(self, first_slot: _Optional[int] = ..., leader: _Optional[int] = ...) -> None: ...

class Ping(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Pong(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Cancel(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Credit(_message.Message):
    __slots__ = ("responses",)
    RESPONSES_FIELD_NUMBER: _ClassVar[int]
    responses: int
    def __init__(self, responses: _Optional[int] = ...) -> None: ...

class Error(_message.Message):
    __slots__ = ("code", "message", "may_have_applied", "retryable")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    MAY_HAVE_APPLIED_FIELD_NUMBER: _ClassVar[int]
    RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    code: ErrorCode
    message: str
    may_have_applied: bool
    retryable: bool
    def __init__(self, code: _Optional[_Union[ErrorCode, str]] = ..., message: _Optional[str] = ..., may_have_applied: _Optional[bool] = ..., retryable: _Optional[bool] = ...) -> None: ...

class OpenSession(_message.Message):
    __slots__ = ("idle_ms",)
    IDLE_MS_FIELD_NUMBER: _ClassVar[int]
    idle_ms: int
    def __init__(self, idle_ms: _Optional[int] = ...) -> None: ...

class CloseSession(_message.Message):
    __slots__ = ("session",)
    SESSION_FIELD_NUMBER: _ClassVar[int]
    session: int
    def __init__(self, session: _Optional[int] = ...) -> None: ...

class Once(_message.Message):
    __slots__ = ("session", "lane", "number", "repeated")
    SESSION_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    REPEATED_FIELD_NUMBER: _ClassVar[int]
    session: int
    lane: int
    number: int
    repeated: bool
    def __init__(self, session: _Optional[int] = ..., lane: _Optional[int] = ..., number: _Optional[int] = ..., repeated: _Optional[bool] = ...) -> None: ...

class Consistency(_message.Message):
    __slots__ = ("level", "max_age_ms", "min_revision")
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    level: ReadLevel
    max_age_ms: int
    min_revision: int
    def __init__(self, level: _Optional[_Union[ReadLevel, str]] = ..., max_age_ms: _Optional[int] = ..., min_revision: _Optional[int] = ...) -> None: ...

class Operation(_message.Message):
    __slots__ = ("bucket", "key", "get", "put", "delete", "increment", "expire", "time_to_live", "json_get", "json_set", "json_delete", "vector_add", "vector_remove", "exists", "revision", "edit")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    PUT_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    INCREMENT_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_FIELD_NUMBER: _ClassVar[int]
    TIME_TO_LIVE_FIELD_NUMBER: _ClassVar[int]
    JSON_GET_FIELD_NUMBER: _ClassVar[int]
    JSON_SET_FIELD_NUMBER: _ClassVar[int]
    JSON_DELETE_FIELD_NUMBER: _ClassVar[int]
    VECTOR_ADD_FIELD_NUMBER: _ClassVar[int]
    VECTOR_REMOVE_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    EDIT_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    key: bytes
    get: Get
    put: Put
    delete: Delete
    increment: Increment
    expire: Expire
    time_to_live: TimeToLive
    json_get: JsonGet
    json_set: JsonSet
    json_delete: JsonDelete
    vector_add: VectorAdd
    vector_remove: VectorRemove
    exists: Exists
    revision: Revision
    edit: Edit
    def __init__(self, bucket: _Optional[str] = ..., key: _Optional[bytes] = ..., get: _Optional[_Union[Get, _Mapping]] = ..., put: _Optional[_Union[Put, _Mapping]] = ..., delete: _Optional[_Union[Delete, _Mapping]] = ..., increment: _Optional[_Union[Increment, _Mapping]] = ..., expire: _Optional[_Union[Expire, _Mapping]] = ..., time_to_live: _Optional[_Union[TimeToLive, _Mapping]] = ..., json_get: _Optional[_Union[JsonGet, _Mapping]] = ..., json_set: _Optional[_Union[JsonSet, _Mapping]] = ..., json_delete: _Optional[_Union[JsonDelete, _Mapping]] = ..., vector_add: _Optional[_Union[VectorAdd, _Mapping]] = ..., vector_remove: _Optional[_Union[VectorRemove, _Mapping]] = ..., exists: _Optional[_Union[Exists, _Mapping]] = ..., revision: _Optional[_Union[Revision, _Mapping]] = ..., edit: _Optional[_Union[Edit, _Mapping]] = ...) -> None: ...

class Result(_message.Message):
    __slots__ = ("ok", "value", "revision", "number")
    OK_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    ok: bool
    value: bytes
    revision: int
    number: int
    def __init__(self, ok: _Optional[bool] = ..., value: _Optional[bytes] = ..., revision: _Optional[int] = ..., number: _Optional[int] = ...) -> None: ...

class Get(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Exists(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Revision(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Edit(_message.Message):
    __slots__ = ("words",)
    WORDS_FIELD_NUMBER: _ClassVar[int]
    words: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, words: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Put(_message.Message):
    __slots__ = ("value", "ttl_ms", "if_revision", "if_value", "if_exists", "ticket")
    VALUE_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    IF_REVISION_FIELD_NUMBER: _ClassVar[int]
    IF_VALUE_FIELD_NUMBER: _ClassVar[int]
    IF_EXISTS_FIELD_NUMBER: _ClassVar[int]
    TICKET_FIELD_NUMBER: _ClassVar[int]
    value: bytes
    ttl_ms: int
    if_revision: int
    if_value: bytes
    if_exists: bool
    ticket: bytes
    def __init__(self, value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., if_revision: _Optional[int] = ..., if_value: _Optional[bytes] = ..., if_exists: _Optional[bool] = ..., ticket: _Optional[bytes] = ...) -> None: ...

class Delete(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Increment(_message.Message):
    __slots__ = ("by",)
    BY_FIELD_NUMBER: _ClassVar[int]
    by: int
    def __init__(self, by: _Optional[int] = ...) -> None: ...

class Expire(_message.Message):
    __slots__ = ("ttl_ms",)
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    ttl_ms: int
    def __init__(self, ttl_ms: _Optional[int] = ...) -> None: ...

class TimeToLive(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class JsonGet(_message.Message):
    __slots__ = ("path",)
    PATH_FIELD_NUMBER: _ClassVar[int]
    path: str
    def __init__(self, path: _Optional[str] = ...) -> None: ...

class JsonSet(_message.Message):
    __slots__ = ("path", "json")
    PATH_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    path: str
    json: bytes
    def __init__(self, path: _Optional[str] = ..., json: _Optional[bytes] = ...) -> None: ...

class JsonDelete(_message.Message):
    __slots__ = ("path",)
    PATH_FIELD_NUMBER: _ClassVar[int]
    path: str
    def __init__(self, path: _Optional[str] = ...) -> None: ...

class VectorAdd(_message.Message):
    __slots__ = ("element", "vector", "attributes")
    ELEMENT_FIELD_NUMBER: _ClassVar[int]
    VECTOR_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    element: bytes
    vector: _containers.RepeatedScalarFieldContainer[float]
    attributes: bytes
    def __init__(self, element: _Optional[bytes] = ..., vector: _Optional[_Iterable[float]] = ..., attributes: _Optional[bytes] = ...) -> None: ...

class VectorRemove(_message.Message):
    __slots__ = ("element",)
    ELEMENT_FIELD_NUMBER: _ClassVar[int]
    element: bytes
    def __init__(self, element: _Optional[bytes] = ...) -> None: ...

class GetMany(_message.Message):
    __slots__ = ("bucket", "keys")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, bucket: _Optional[str] = ..., keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class AwaitChange(_message.Message):
    __slots__ = ("bucket", "key", "revision", "ticket")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    TICKET_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    key: bytes
    revision: int
    ticket: bytes
    def __init__(self, bucket: _Optional[str] = ..., key: _Optional[bytes] = ..., revision: _Optional[int] = ..., ticket: _Optional[bytes] = ...) -> None: ...

class Transaction(_message.Message):
    __slots__ = ("guards", "success", "failure")
    GUARDS_FIELD_NUMBER: _ClassVar[int]
    SUCCESS_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    guards: _containers.RepeatedCompositeFieldContainer[Guard]
    success: _containers.RepeatedCompositeFieldContainer[Operation]
    failure: _containers.RepeatedCompositeFieldContainer[Operation]
    def __init__(self, guards: _Optional[_Iterable[_Union[Guard, _Mapping]]] = ..., success: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., failure: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ...) -> None: ...

class Guard(_message.Message):
    __slots__ = ("bucket", "key", "comparison", "revision", "value", "until_ms")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    COMPARISON_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    key: bytes
    comparison: Comparison
    revision: int
    value: bytes
    until_ms: int
    def __init__(self, bucket: _Optional[str] = ..., key: _Optional[bytes] = ..., comparison: _Optional[_Union[Comparison, str]] = ..., revision: _Optional[int] = ..., value: _Optional[bytes] = ..., until_ms: _Optional[int] = ...) -> None: ...

class TransactionResult(_message.Message):
    __slots__ = ("succeeded", "results")
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    succeeded: bool
    results: _containers.RepeatedCompositeFieldContainer[Result]
    def __init__(self, succeeded: _Optional[bool] = ..., results: _Optional[_Iterable[_Union[Result, _Mapping]]] = ...) -> None: ...

class Scan(_message.Message):
    __slots__ = ("bucket", "start", "end", "prefix", "reverse", "keys_only", "limit")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    REVERSE_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    start: bytes
    end: bytes
    prefix: bytes
    reverse: bool
    keys_only: bool
    limit: int
    def __init__(self, bucket: _Optional[str] = ..., start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., prefix: _Optional[bytes] = ..., reverse: _Optional[bool] = ..., keys_only: _Optional[bool] = ..., limit: _Optional[int] = ...) -> None: ...

class Page(_message.Message):
    __slots__ = ("entries", "next")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[Entry]
    next: bytes
    def __init__(self, entries: _Optional[_Iterable[_Union[Entry, _Mapping]]] = ..., next: _Optional[bytes] = ...) -> None: ...

class Entry(_message.Message):
    __slots__ = ("key", "value")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ...) -> None: ...

class Feed(_message.Message):
    __slots__ = ("bucket", "prefix", "position")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    prefix: bytes
    position: str
    def __init__(self, bucket: _Optional[str] = ..., prefix: _Optional[bytes] = ..., position: _Optional[str] = ...) -> None: ...

class Changes(_message.Message):
    __slots__ = ("changes", "position")
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    changes: _containers.RepeatedCompositeFieldContainer[Change]
    position: str
    def __init__(self, changes: _Optional[_Iterable[_Union[Change, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class Change(_message.Message):
    __slots__ = ("type", "key", "value", "revision", "collection")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    COLLECTION_FIELD_NUMBER: _ClassVar[int]
    type: ChangeType
    key: bytes
    value: bytes
    revision: int
    collection: str
    def __init__(self, type: _Optional[_Union[ChangeType, str]] = ..., key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., revision: _Optional[int] = ..., collection: _Optional[str] = ...) -> None: ...

class Subscribe(_message.Message):
    __slots__ = ("channels", "patterns")
    CHANNELS_FIELD_NUMBER: _ClassVar[int]
    PATTERNS_FIELD_NUMBER: _ClassVar[int]
    channels: _containers.RepeatedScalarFieldContainer[bytes]
    patterns: bool
    def __init__(self, channels: _Optional[_Iterable[bytes]] = ..., patterns: _Optional[bool] = ...) -> None: ...

class Messages(_message.Message):
    __slots__ = ("messages",)
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[ChannelMessage]
    def __init__(self, messages: _Optional[_Iterable[_Union[ChannelMessage, _Mapping]]] = ...) -> None: ...

class ChannelMessage(_message.Message):
    __slots__ = ("channel", "payload")
    CHANNEL_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    channel: bytes
    payload: bytes
    def __init__(self, channel: _Optional[bytes] = ..., payload: _Optional[bytes] = ...) -> None: ...

class VectorSearch(_message.Message):
    __slots__ = ("bucket", "key", "index", "vector", "count", "filter", "effort", "exact")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    VECTOR_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    EFFORT_FIELD_NUMBER: _ClassVar[int]
    EXACT_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    key: bytes
    index: str
    vector: _containers.RepeatedScalarFieldContainer[float]
    count: int
    filter: str
    effort: int
    exact: bool
    def __init__(self, bucket: _Optional[str] = ..., key: _Optional[bytes] = ..., index: _Optional[str] = ..., vector: _Optional[_Iterable[float]] = ..., count: _Optional[int] = ..., filter: _Optional[str] = ..., effort: _Optional[int] = ..., exact: _Optional[bool] = ...) -> None: ...

class Hits(_message.Message):
    __slots__ = ("hits",)
    HITS_FIELD_NUMBER: _ClassVar[int]
    hits: _containers.RepeatedCompositeFieldContainer[Hit]
    def __init__(self, hits: _Optional[_Iterable[_Union[Hit, _Mapping]]] = ...) -> None: ...

class Hit(_message.Message):
    __slots__ = ("name", "score", "value")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SCORE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: bytes
    score: float
    value: bytes
    def __init__(self, name: _Optional[bytes] = ..., score: _Optional[float] = ..., value: _Optional[bytes] = ...) -> None: ...

class Command(_message.Message):
    __slots__ = ("bucket", "words", "wait_ms")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    WORDS_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    words: _containers.RepeatedScalarFieldContainer[bytes]
    wait_ms: int
    def __init__(self, bucket: _Optional[str] = ..., words: _Optional[_Iterable[bytes]] = ..., wait_ms: _Optional[int] = ...) -> None: ...

class Value(_message.Message):
    __slots__ = ("data", "text", "integer", "real", "flag", "list", "map", "error")
    DATA_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    INTEGER_FIELD_NUMBER: _ClassVar[int]
    REAL_FIELD_NUMBER: _ClassVar[int]
    FLAG_FIELD_NUMBER: _ClassVar[int]
    LIST_FIELD_NUMBER: _ClassVar[int]
    MAP_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    text: str
    integer: int
    real: float
    flag: bool
    list: Values
    map: Values
    error: Error
    def __init__(self, data: _Optional[bytes] = ..., text: _Optional[str] = ..., integer: _Optional[int] = ..., real: _Optional[float] = ..., flag: _Optional[bool] = ..., list: _Optional[_Union[Values, _Mapping]] = ..., map: _Optional[_Union[Values, _Mapping]] = ..., error: _Optional[_Union[Error, _Mapping]] = ...) -> None: ...

class Values(_message.Message):
    __slots__ = ("items",)
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[Value]
    def __init__(self, items: _Optional[_Iterable[_Union[Value, _Mapping]]] = ...) -> None: ...

class Relay(_message.Message):
    __slots__ = ("bucket", "input", "resp3", "spare_ms", "settings", "watched", "sources", "anchor", "checks_only", "tracks", "arrival")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    RESP3_FIELD_NUMBER: _ClassVar[int]
    SPARE_MS_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    WATCHED_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    CHECKS_ONLY_FIELD_NUMBER: _ClassVar[int]
    TRACKS_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    input: bytes
    resp3: bool
    spare_ms: int
    settings: bytes
    watched: _containers.RepeatedCompositeFieldContainer[Watched]
    sources: _containers.RepeatedScalarFieldContainer[bytes]
    anchor: _containers.RepeatedScalarFieldContainer[bytes]
    checks_only: bool
    tracks: bool
    arrival: str
    def __init__(self, bucket: _Optional[str] = ..., input: _Optional[bytes] = ..., resp3: _Optional[bool] = ..., spare_ms: _Optional[int] = ..., settings: _Optional[bytes] = ..., watched: _Optional[_Iterable[_Union[Watched, _Mapping]]] = ..., sources: _Optional[_Iterable[bytes]] = ..., anchor: _Optional[_Iterable[bytes]] = ..., checks_only: _Optional[bool] = ..., tracks: _Optional[bool] = ..., arrival: _Optional[str] = ...) -> None: ...

class Relayed(_message.Message):
    __slots__ = ("replies", "status", "bucket", "watched", "anchor", "touched", "arrival")
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    WATCHED_FIELD_NUMBER: _ClassVar[int]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    TOUCHED_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    replies: _containers.RepeatedScalarFieldContainer[bytes]
    status: RelayStatus
    bucket: str
    watched: _containers.RepeatedCompositeFieldContainer[Watched]
    anchor: _containers.RepeatedScalarFieldContainer[bytes]
    touched: Touched
    arrival: str
    def __init__(self, replies: _Optional[_Iterable[bytes]] = ..., status: _Optional[_Union[RelayStatus, str]] = ..., bucket: _Optional[str] = ..., watched: _Optional[_Iterable[_Union[Watched, _Mapping]]] = ..., anchor: _Optional[_Iterable[bytes]] = ..., touched: _Optional[_Union[Touched, _Mapping]] = ..., arrival: _Optional[str] = ...) -> None: ...

class Touched(_message.Message):
    __slots__ = ("read", "written", "unlisted")
    READ_FIELD_NUMBER: _ClassVar[int]
    WRITTEN_FIELD_NUMBER: _ClassVar[int]
    UNLISTED_FIELD_NUMBER: _ClassVar[int]
    read: _containers.RepeatedScalarFieldContainer[bytes]
    written: _containers.RepeatedScalarFieldContainer[bytes]
    unlisted: bool
    def __init__(self, read: _Optional[_Iterable[bytes]] = ..., written: _Optional[_Iterable[bytes]] = ..., unlisted: _Optional[bool] = ...) -> None: ...

class Watched(_message.Message):
    __slots__ = ("bucket", "key", "revision", "missing", "until_ms")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    key: bytes
    revision: int
    missing: bool
    until_ms: int
    def __init__(self, bucket: _Optional[str] = ..., key: _Optional[bytes] = ..., revision: _Optional[int] = ..., missing: _Optional[bool] = ..., until_ms: _Optional[int] = ...) -> None: ...

class Listen(_message.Message):
    __slots__ = ("standby", "follows")
    STANDBY_FIELD_NUMBER: _ClassVar[int]
    FOLLOWS_FIELD_NUMBER: _ClassVar[int]
    standby: bool
    follows: bool
    def __init__(self, standby: _Optional[bool] = ..., follows: _Optional[bool] = ...) -> None: ...

class Published(_message.Message):
    __slots__ = ("id", "scope", "name", "push")
    ID_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PUSH_FIELD_NUMBER: _ClassVar[int]
    id: str
    scope: str
    name: bytes
    push: bytes
    def __init__(self, id: _Optional[str] = ..., scope: _Optional[str] = ..., name: _Optional[bytes] = ..., push: _Optional[bytes] = ...) -> None: ...

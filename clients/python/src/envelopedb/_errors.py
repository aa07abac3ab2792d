"""The errors that calls raise."""

from typing import Any

from .v1 import envelopedb_pb2 as pb


class Error(Exception):
    """A failed call. `code` is a code of the protocol, such as "DENIED", or one of the driver's own."""

    def __init__(self, code: str, message: str, may_have_applied: bool = False) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.may_have_applied = may_have_applied
        """The write may take effect, or may have done so. Otherwise it has changed nothing."""

    def __str__(self) -> str:
        note = " (the write may have been applied)" if self.may_have_applied else ""
        return f"{self.code}: {self.message}{note}"

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.code, self.message, self.may_have_applied)


class InvalidError(Error, ValueError):
    """INVALID: an argument is wrong, exceeds a limit or does not suit the stored value."""


class TimedOutError(Error, TimeoutError):
    """TIMEOUT: the call's time is up."""


class LockLostError(Error):
    """LOCK_LOST: a transaction was fenced by a lock that is no longer held."""


_CLASSES: dict[str, type[Error]] = {
    "INVALID": InvalidError,
    "TIMEOUT": TimedOutError,
    "LOCK_LOST": LockLostError,
}
_CODES = {number: name.removeprefix("ERROR_CODE_") for name, number in pb.ErrorCode.items()}


def error_of(code: str, message: str, *, may_have_applied: bool = False) -> Error:
    return _CLASSES.get(code, Error)(code, message, may_have_applied)


def decode_error(error: pb.Error) -> Error:
    code = _CODES.get(error.code, "UNSPECIFIED")
    return error_of(code, error.message, may_have_applied=error.may_have_applied)

"""The exceptions of the package."""


class Error(Exception):
    """The base class of every failure that the cluster or the client reports."""

    #: The first word of the server's answer, such as ``leaseNotFound``; empty if there was none.
    code = ""
    #: True if the failed call was a write that may have taken effect all the same.
    may_have_applied = False


class ConfigError(Error, ValueError):
    """An address, a cluster file, a token or a CA certificate cannot be used."""


class ConflictError(Error):
    """A condition has failed, or another client holds the lock. Nothing was changed."""

    #: The position of the step whose condition has failed.
    failed = 0


class LockLostError(ConflictError):
    """The lock that a write has named is no longer held. Nothing was changed."""


class NotFoundError(Error):
    """The file or the lease does not exist."""


class CompactedError(Error):
    """The history does not have that moment, or the cluster keeps no history."""


class DeniedError(Error):
    """The servers have refused the token, or the client has refused their certificates."""


class DeadlineError(Error):
    """No server has answered within the timeout."""


class RefusedError(Error):
    """The call is invalid, or cannot succeed if it is repeated."""


class ClosedError(Error):
    """The client has been closed."""

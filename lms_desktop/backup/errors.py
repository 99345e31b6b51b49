"""Errors raised while creating, verifying or restoring a backup."""

from lms_desktop.errors import UserFacingError


class BackupError(UserFacingError):
    """Base class of backup errors. `code` is machine-readable."""

    code = "backup_failed"


class BackupFolderUnavailableError(BackupError):
    """The backup folder cannot be reached, read or written."""

    code = "backup_unavailable"


class UnknownDriveError(BackupError):
    """The backup folder is not on a drive that held it before."""

    code = "backup_unknown_drive"


class BackupCancelledError(BackupError):
    """The user stopped the backup, or the other process of a relayed backup did."""

    code = "backup_cancelled"


class BackupFolderFullError(BackupError):
    """The backup folder has too little free space."""

    code = "backup_full"


class BackupFolderLockedError(BackupError):
    """Another backup is being written into this folder."""

    code = "backup_busy"


class CorruptBackupError(BackupError):
    """A backup or one of its parts is missing, corrupt or tampered with."""

    code = "backup_damaged"


class UnsupportedBackupFormatError(BackupError):
    """The backup has a format version that this program cannot read."""

    code = "backup_format"

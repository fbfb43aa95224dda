"""Logs of other programs as plain frames, for the tests of their parsers."""

from bandits.io.tables.file_formats.logs import is_npz, read_feedback_arrays, tabulate_log
from bandits.io.tables.table import Schema, Table


def read_dense_log(content: bytes):
    """Read a log as a dense frame with remarks; None for any other file."""
    if is_npz(content):
        return read_feedback_arrays(content), []
    if (log := tabulate_log(content)) is None:
        return None
    table = Table("the log", log.frame, schema=Schema(columns=log.columns), sparse=log.sparse)
    return table.with_columns(log.sparse).frame, log.remarks

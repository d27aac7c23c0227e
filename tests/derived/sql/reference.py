"""The SQLite library that the program itself loads. Python's module may have another version, and
versions differ in results such as the rounding of avg()."""

import ctypes
import functools
import re
import subprocess
from ctypes import byref, c_char_p, c_double, c_int64, c_void_p

from lib.cluster import binary
from lib.report import expect

OK, ROW, DONE = 0, 100, 101
INTEGER, REAL, TEXT, BLOB = 1, 2, 3, 4
COPY = c_void_p(-1)  # SQLITE_TRANSIENT


@functools.cache
def library():
    linked = subprocess.check_output(["ldd", binary()], text=True)
    sqlite = ctypes.CDLL(re.search(r"libsqlite3\S* => (\S+)", linked)[1])
    sqlite.sqlite3_column_int64.restype = c_int64
    sqlite.sqlite3_column_double.restype = c_double
    sqlite.sqlite3_column_blob.restype = c_void_p
    sqlite.sqlite3_errmsg.restype = c_char_p
    return sqlite


def bind(statement, number, value):
    match value:
        case None:
            return library().sqlite3_bind_null(statement, number)
        case int():
            return library().sqlite3_bind_int64(statement, number, c_int64(value))
        case float():
            return library().sqlite3_bind_double(statement, number, c_double(value))
        case str():
            text = value.encode()
            return library().sqlite3_bind_text(statement, number, text, len(text), COPY)
        case _:
            return library().sqlite3_bind_blob(statement, number, value, len(value), COPY)


def column(statement, index):
    kind = library().sqlite3_column_type(statement, index)
    if kind == INTEGER:
        return library().sqlite3_column_int64(statement, index)
    if kind == REAL:
        return library().sqlite3_column_double(statement, index)
    if kind not in (TEXT, BLOB):
        return None
    at = library().sqlite3_column_blob(statement, index)
    content = ctypes.string_at(at, library().sqlite3_column_bytes(statement, index))
    return content.decode() if kind == TEXT else content


class Database:
    """An empty database in memory."""

    def __init__(self):
        self.handle = c_void_p()
        self.check(library().sqlite3_open(b":memory:", byref(self.handle)))

    def check(self, status, expected=OK):
        expect(status == expected, f"SQLite says: {library().sqlite3_errmsg(self.handle)}")

    def execute(self, text, parameters=()):
        """Returns the rows, as tuples."""
        sqlite, statement, rows = library(), c_void_p(), []
        status = sqlite.sqlite3_prepare_v2(self.handle, text.encode(), -1, byref(statement), None)
        self.check(status)
        try:
            for number, value in enumerate(parameters, 1):
                self.check(bind(statement, number, value))
            width = sqlite.sqlite3_column_count(statement)
            while (status := sqlite.sqlite3_step(statement)) == ROW:
                rows.append(tuple(column(statement, index) for index in range(width)))
            self.check(status, DONE)
        finally:
            sqlite.sqlite3_finalize(statement)
        return rows

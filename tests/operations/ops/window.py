"""`quorate top` in a terminal: a pty of a given size, what stands on it, and keys."""
import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import termios

from lib.cluster import binary
from lib.report import expect, wait_until
from verbs import make_keyspace, start

ROWS, COLUMNS = 20, 64


class Window:
    def __init__(self, *words, **env):
        self.own, its = pty.openpty()
        fcntl.ioctl(its, termios.TIOCSWINSZ, struct.pack("HHHH", ROWS, COLUMNS, 0, 0))
        self.before = termios.tcgetattr(its)
        self.its = its
        self.text = ""
        self.process = subprocess.Popen([binary(), *words], stdin=its, stdout=its, stderr=its, env={**os.environ, "TERM": "xterm", **env})

    def read(self):
        while select.select([self.own], [], [], 0.05)[0]:
            self.text += os.read(self.own, 1 << 16).decode(errors="replace")

    def lines(self):
        """Those of the latest drawing that is whole."""
        self.read()
        drawn = [d for d in self.text.split("\x1b[H")[1:] if d.endswith("\x1b[K\x1b[0m")]
        return re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", drawn[-1]).split("\r\n") if drawn else []

    def shows(self, what):
        wait_until(lambda: any(what in line for line in self.lines()), lambda: f"the window lacks {what!r}: {self.lines()}")

    def press(self, keys):
        os.write(self.own, keys.encode())

    def end(self):
        wait_until(lambda: self.read() or self.process.poll() is not None, "top does not end")
        self.read()
        after = termios.tcgetattr(self.its)
        os.close(self.own)
        os.close(self.its)
        return after


def top_fits_its_window_and_has_keys(directory):
    with start(os.path.join(directory, "window")) as cluster:
        one = cluster.node(1)
        make_keyspace(one, "orders", "partitions=hash:16")
        door = ("top", "--node", f"127.0.0.1:{one.admin_port}")
        w = Window(*door)
        w.shows("orders")
        lines = w.lines()
        expect(len(lines) == ROWS and max(map(len, lines)) <= COLUMNS, f"it does not fit: {lines}")
        expect("more groups" in "".join(lines) and "? help" in lines[-1], f"what is left out: {lines}")
        expect("\x1b[1m" in w.text, "a terminal has colours")
        w.press("s")
        w.shows("s by writes")
        w.press("/def\r")
        w.shows("/ def")
        wait_until(lambda: not any("orders" in line for line in w.lines()), lambda: f"the filter: {w.lines()}")
        w.press("?")
        w.shows("order of the groups")
        w.press("q")
        expect(w.end() == w.before and w.process.returncode == 0, f"q ends it: {w.process.returncode}")
        expect(w.text.endswith("\x1b[?1049l"), "the terminal is left on another page")

        w = Window(*door, NO_COLOR="1")
        w.shows("orders")
        expect("\x1b[1m" not in w.text, "colours, though nobody wants any")
        w.process.terminate()
        expect(w.end() == w.before, "the terminal is not as it was before the signal")

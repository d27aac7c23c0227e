"""Load that runs beside the steps of a test."""
import contextlib
import threading


@contextlib.contextmanager
def in_threads(count, work):
    """Runs work(stop) in each thread. The event `stop` is set when the block ends."""
    stop = threading.Event()
    threads = [threading.Thread(target=work, args=(stop,)) for _ in range(count)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()

"""Celery's tasks, and who asks for them: results come by publish and subscribe, and so do `control` and `inspect`.

    celery -A tasks worker        BROKER names the node
    tasks.py COUNT                gives so many tasks, waits for each result, then looks at the worker
    tasks.py COUNT FILE FIRST     gives so many, numbered from FIRST, that note in FILE when they begin
    tasks.py results FILE         looks at the results of those
"""
import os
import sys
from typing import Any, Callable

from celery import Celery, group
from kombu.exceptions import OperationalError
from redis.exceptions import RedisError

app = Celery("tasks", broker=os.environ["BROKER"], backend=os.environ["RESULTS"])
app.conf.broker_connection_retry_on_startup = True
app.conf.result_expires = 86400
# What a node says while it reaches no leader is an error of this kind. Without this a worker ends.
app.conf.broker_channel_error_retry = True
app.conf.result_backend_always_retry = True
# What a worker had taken when its node died is given to another one after this time.
app.conf.broker_transport_options = {"visibility_timeout": int(os.environ.get("VISIBLE", "3600"))}


@app.task
def double(number: int) -> int:
    return 2 * number


@app.task
def note(number: int, path: str) -> int:
    with open(path, "a", encoding="ascii") as begun:
        begun.write(f"{number}\n")
    return number


def name_of(number: int) -> str:
    return f"note-{number}"


def give(number: int, path: str) -> None:
    """Until it is known to be given: after a lost answer it may be done twice."""
    while True:
        try:
            note.apply_async((number, path), task_id=name_of(number))
            return
        except (OperationalError, RedisError):
            continue


def look_at_results(path: str) -> None:
    with open(path, encoding="ascii") as begun:
        numbers = {int(line) for line in begun}
    found = {name: meta["result"] for name, meta in app.backend.get_many(map(name_of, numbers), timeout=120)}
    assert found == {name_of(i): i for i in numbers}, f"{len(found)} results of {len(numbers)}"


def main() -> None:
    if sys.argv[1] == "results":
        look_at_results(sys.argv[2])
        return
    count = int(sys.argv[1])
    if len(sys.argv) == 4:
        first = int(sys.argv[3])
        for i in range(first, first + count):
            give(i, sys.argv[2])
        return
    results = group(double.s(i) for i in range(count)).apply_async().get(timeout=240)
    assert results == [2 * i for i in range(count)], results[:10]
    answers = answered(lambda seconds: app.control.ping(timeout=seconds))
    assert len(answers) == 1, answers
    answered(lambda seconds: app.control.inspect(timeout=seconds).registered())
    print("ok")


def answered(ask: Callable[[int], Any]) -> Any:
    """Celery listens for the whole time that it is given, as more workers may answer."""
    for seconds in (1, 2, 4, 8, 16, 32, 64):
        if told := ask(seconds):
            return told
    raise AssertionError("no worker answers")


if __name__ == "__main__":
    main()

"""What the cases share."""
import itertools

from lib.kafka import now_ms
from lib.kafka_share import DEAD_TOPIC, NEVER_MS, TAKES_DEAD_LETTERS, Queue

NUMBERS = itertools.count()


def new_queue(cluster, records=0, settings=None, **options):
    """The value of each record is its offset."""
    q = Queue(cluster, f"q{next(NUMBERS)}", settings, **options)
    if records:
        q.produce(*map(str, range(records)))
    return q


def counted(offsets, deliveries=1):
    return [(offset, deliveries) for offset in offsets]


def delayed(value, delay_ms):
    return None, value, now_ms(), {"quorate-delay-ms": None if delay_ms is None else str(delay_ms)}


def start_waiting(member):
    """Only a wake-up ends this fetch before the test's watchdog."""
    member.send_fetch(wait_ms=NEVER_MS)
    member.queue.offsets()  # gives the broker a turn, so the fetch usually waits by now


def add_dead_topic(q, **options):
    name = f"{q.topic}-dead"
    q.cluster.create_topic(name, configs=TAKES_DEAD_LETTERS, **options)
    q.configure({DEAD_TOPIC: name})
    return name


def headers_of(letter):
    return {name.decode().removeprefix("__dlq.errors."): value.decode()
            for name, value in letter.headers}


def dead_offsets(cluster, topic, partition=0):
    return [int(headers_of(letter)["offset"]) for letter in cluster.consume(topic, partition)]

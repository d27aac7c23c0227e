"""redis-py as a test's own client. By default the library resends a command after a lost
connection, which would hide a fault or apply a write twice."""
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from lib.report import WATCHDOG

OPTIONS = {"protocol": 2, "retry": Retry(NoBackoff(), 0), "socket_timeout": WATCHDOG,
           "socket_connect_timeout": WATCHDOG}


def redis_client(*address, **options):
    return redis.Redis(*address, **OPTIONS | options)

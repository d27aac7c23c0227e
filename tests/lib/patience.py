"""For steps that are not about timeouts. On a busy machine a request may take longer than the
default of 1.5 s, or meet an election."""
from lib.report import WATCHDOG, Failed, wait_until

# Like cluster.LONG_REQUEST_TIMEOUT, for one connection.
LONG_DEADLINE = ("CLIENT", "DEADLINE", WATCHDOG * 1000)

# What the command line prints when a request met an election or a timeout.
TRANSIENT = ("NOQUORUM", "NOTREADY", "UNKNOWN", "timed out", "does not answer", "no HTTP answer")


def patient(node):
    """A connection whose requests wait for a leader and a quorum."""
    client = node.client()
    client.must(*LONG_DEADLINE)
    return client


def administer(cluster, *words):
    """Run an admin command, and repeat it while it has no outcome. After an attempt whose outcome
    is unknown, the next may be refused because the first took effect: the caller checks the effect.
    """
    why, in_doubt = "", False

    def has_outcome():
        nonlocal why, in_doubt
        try:
            cluster.quorate(*words)
        except Failed as refused:
            why = str(refused)
            if any(sign in why for sign in TRANSIENT):
                in_doubt = in_doubt or "NOTREADY" not in why
                return False
            if not in_doubt:
                raise
        return True
    wait_until(has_outcome, lambda: why, every=0.1)

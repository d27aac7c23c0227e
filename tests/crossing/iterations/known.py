"""Cases that still have a long iteration, with a bound in millions of instructions."""
KNOWN = {
    # One pass over one script or reply.
    "SCRIPT LOAD <long>": 15,
    "MULTI; HGETALL hash; SET x 1; KEYS *; EXEC": 20,
    # One pass over 20,000 keys: the frontend joins the replies, and a partition checks its span.
    "SELECT spread; MGET w:##; SELECT default": 12,
    "SELECT spread; DEL w:##; SELECT default": 20,
    "SELECT spread; SUNION w:##; SELECT default": 25,
    # OpenSSL's first digest.
    "Snapshot": 10,
    "PUT_OBJECT": 10,
}

"""Cases that still have a long iteration, with a bound in millions of instructions."""
KNOWN = {
    # One pass over one script or reply.
    "SCRIPT LOAD <long>": 15,
    "MULTI; HGETALL hash; SET x 1; KEYS *; EXEC": 20,
    # OpenSSL's first digest.
    "Snapshot": 10,
}

"""Cases that still have a long iteration, with a bound in millions of instructions."""
KNOWN = {
    # One pass over one value, script or reply.
    "BITCOUNT string": 10,
    "BITOP XOR out string string string": 15,
    "JSON.GET document INDENT - $..id $.items": 45,
    "JSON.NUMINCRBY document $..id 1": 25,
    "JSON.MERGE document $ <document>": 65,
    "JSON.OBJKEYS document $.items": 45,
    "JSON.DEL document $..on": 25,
    "SCRIPT LOAD <long>": 15,
    "MULTI; HGETALL hash; SET x 1; KEYS *; EXEC": 20,
    "LeaseTimeToLive": 15,
    # One piece of a fixed size.
    "MGET key:#": 10,
    "MSETNX new:#,v": 10,
    "Range sorted with a limit": 35,
    "Watch": 55,
    "Snapshot": 40,
    # The frontend matches patterns, and cannot pause.
    "PUBLISH <name> x; PUBSUB CHANNELS <pattern>": 40,
}

"""Each way by which a value of one keyspace gets another name. `covers` names rows of
server/stored/kinds.c and of definition_kinds.def; marker.py fails for a row that nothing covers."""
from collections import namedtuple

# In `steps` and `removal`, $S is the source and $T a keyspace and a topic of this flow alone. Each
# step is a command line; "remote" runs it at another cluster, and "SYNC" waits for the consumers.
# `copies` has what a purge must list, with "!" before a copy that the purge cannot clear.
Flow = namedtuple("Flow", "name covers steps copies removal", defaults=[()])

KEYSPACE = "ks create $T replicas=1 history=1h"
TOPIC = "topic create $T replicas=1 partitions=1"
COPY = "from=$S into=$T keys=$key copy=yes"
FAILING = "from=$S into=$T keys=$key sum=note on-error=skip"
DROP, DELETE = "ks drop $T --erase --yes", "ks drop topic:$T --erase --yes"
LINK = "remote link create $T into=$T from=$URL credentials=admin mode="

FLOWS = [
    Flow("view", "keys backlogs CORE_VIEW", [KEYSPACE, f"view create v {COPY}"],
         "$T !backups:$T", ["ks erase $T --yes"]),
    Flow("chain", "consumer-results",
         [KEYSPACE, "view create v from=$S-view/user: into=$T keys=$note count=yes"],
         "$T !backups:$T", ["ks erase $T --yes"]),
    Flow("stream", "", [KEYSPACE, "view create v from=$S/log: into=$T keys=$note count=yes"],
         "!$T !backups:$T", ["view rebuild v into=$T", "ks erase $T --yes"]),
    Flow("skipped", "dead-letters skipped-rows", [KEYSPACE, f"view create v {FAILING}"],
         "$T !backups:$T", ["ks erase $T --yes"]),
    Flow("trigger", "CORE_CONSUMER", [f"{KEYSPACE} subjects=hashtag", f"trigger create t {COPY}"],
         "!$T dead-letters:$T", ["subject erase $T early --yes", "subject erase $T late --yes"]),
    Flow("failed", "dead-letters", [KEYSPACE, f"processor create t {FAILING}"],
         "!$T !dead-letters:$T !backups:$T", [DROP]),
    Flow("publish", "", [TOPIC, "ks set $S topic=$T"],
         "!topic:$T dead-letters:$S !backups:topic:$T", ["ks set $S topic=", DELETE]),
    Flow("republish", "", [TOPIC, "ks set $S-view topic=$T"],
         "!topic:$T dead-letters:$S-view !backups:topic:$T", ["ks set $S-view topic=", DELETE]),
    Flow("processor", "records",
         [KEYSPACE, "processor create p from=topic:$S-publish into=$T keys=$value count=yes"],
         "!$T dead-letters:$T !backups:$T", [DROP]),
    Flow("queue", "records", [f"{TOPIC} errors.deadletterqueue.group.enable=true"],
         "!topic:$T !backups:topic:$T", [DELETE]),
    Flow("join", "", [KEYSPACE, TOPIC, "processor create p from=default/ask: into=$T "
                      "join=$S/$value keys=${joined.note} count=yes window=1h emit=topic:$T"],
         "!$T !topic:$T dead-letters:$T !backups:$T !backups:topic:$T", [DROP, DELETE]),
    Flow("dropped", "CORE_COPY",
         [KEYSPACE, f"view create v {COPY}", "SYNC", "consumer drop v into=$T"],
         "!$T !backups:$T", [DROP]),
    Flow("hidden", "", [KEYSPACE, f"view create v {COPY}", "SYNC", "ks drop $T --yes"],
         ""),
    # The second copy of the mirror is external:links/$S, for the subscriptions of all links.
    Flow("mirror", "linked-keys CORE_MIRROR", [f"remote {KEYSPACE}", f"{LINK}mirror"],
         "!external: !external:", ["remote link drop $T"]),
    Flow("cache", "cached-keys CORE_CACHE_LINK", ["remote ks create $T replicas=1", f"{LINK}cache"],
         "!external:", ["remote link drop $T"]),
]

ELSEWHERE = {
    "marker.py fills these for every flow": "log diagnostics indexes",
    "no keyspace with subjects has these; outside.py has the marker for the residency":
        "eventual-keys cached-objects CORE_ORIGIN CORE_LINK CORE_HUB CORE_EDGE",
    "no subjects; traffic/regions has the marker for the residency":
        "objects fragments hinted-writes etcd-keys",
    "the data goes only to clients, or has no values of keys": "ledger scripts shares metadata",
}

"""For each kind of named object, its verbs, and what a second user needs for each.

A call has NAME for the object, and KEYSPACE for the object's keyspace. SERVICE is an address that
the node may call. A kind of definition has the noun of its row in definition_kinds.def. A verb that
removes the object comes last."""
DATA = "rights on the keys behind the object"
COMMAND = "a rule that names the command or @admin, as the manual says"
NOTHING = "nothing, because the reply has no foreign key or value"
CLUSTER = "0" * 32

CONSUMER = {
    "Q.CONSUMER KEYSPACES": COMMAND,
    "Q.CONSUMER LIST": COMMAND,
    "Q.CONSUMER CREATE NAME TRIGGER from=source/theirs: keys=mine:$key copy=yes": DATA,
    "Q.CONSUMER CREATE NAME TRIGGER from=source/theirs: call=http://SERVICE/": DATA,
    **{f"Q.CONSUMER {verb} NAME": DATA
       for verb in ("PAUSE", "RESUME", "SKIP", "REBUILD", "VERIFY", "ADOPT", "DROP")},
}
INDEX = {
    "FT._LIST": NOTHING,
    "FT.INFO NAME": NOTHING,
    "FT.ALIASLIST NAME": NOTHING,
    "FT.SEARCH NAME *": NOTHING,
    "FT.AGGREGATE NAME * LOAD 1 @__key": NOTHING,
    "FT.TAGVALS NAME a": NOTHING,
    "FT.CREATE other PREFIX 2 mine: theirs: SCHEMA a TAG": DATA,
    "FT.ALTER NAME SCHEMA ADD added TAG": DATA,
    "FT.ALIASADD second NAME": DATA,
    "FT.ALIASUPDATE second NAME": DATA,
    "FT.ALIASDEL NAME": DATA,
    "FT.DROPINDEX NAME": DATA,
}
VERBS = {
    "index": INDEX,
    "alias": INDEX,
    "consumer": CONSUMER,
    "view": CONSUMER,
    "processor": {**CONSUMER, "Q.CONSUMER CREATE NAME PROCESSOR from=topic:events keys=mine:n "
                              "count=yes": DATA},
    "origin": {"Q.ORIGIN SHOW": COMMAND, "Q.ORIGIN SET bad": DATA, "Q.ORIGIN DROP": DATA},
    # Rights are checked before arguments, so `bad` keeps an allowed call short.
    "link": {
        "Q.LINK STATUS": COMMAND,
        "Q.LINK CREATE other into=KEYSPACE bad": DATA,
        f"Q.LINK HELLO 0 mirror {CLUSTER} 1": DATA,
        "Q.LINK EDGE bad NAME bad 1": DATA,
        "Q.LINK MERGE NAME 0 0 bad": DATA,
        f"Q.LINK YIELD NAME bad 0 {CLUSTER} 1 bad bad": DATA,
        "Q.LINK SWITCH NAME bad": DATA,
        "Q.LINK PROMOTE NAME bad": DATA,
        "Q.LINK DROP NAME": DATA,
    },
    "data set": {
        "Q.DP BUDGET NAME": COMMAND,
        "Q.DP COUNT NAME * EPSILON 1": COMMAND,
        "Q.DP SUM NAME * a EPSILON 1": COMMAND,
        "Q.DATASET LIST": COMMAND,
        "Q.DATASET CREATE other index=people unit=who epsilon=1": DATA,
        "Q.DATASET SET NAME epsilon=1000": DATA,
        "Q.DATASET DROP NAME": DATA,
    },
    "subscription": {
        "Q.FEED SUBSCRIPTIONS": NOTHING,
        "Q.FEED SUBSCRIBE other theirs:": DATA,
        "Q.FEED FETCH NAME 0": DATA,
        "Q.FEED BARRIER NAME": DATA,
        "Q.FEED ACK NAME 9000000000000000000-0-0": DATA,
        "Q.FEED BACKFILL NAME 9 RESTART": DATA,
        "Q.FEED UNSUBSCRIBE NAME": DATA,
    },
    "feed": {"Q.FEED READ 0": NOTHING, "Q.FEED BEGIN": COMMAND, "Q.FEED BEGIN 1mb": DATA,
             "Q.FEED END": DATA},
    "subject": {
        "Q.SUBJECT MARK": COMMAND,
        "Q.SUBJECT PURGE 1": COMMAND,
        "Q.SUBJECT FOLLOW 1": COMMAND,
        "Q.SUBJECT HOLDS": COMMAND,
        **{f"Q.SUBJECT {verb} NAME 0": DATA for verb in ("SCAN", "HOLD", "RELEASE", "DELETE")},
        **{f"Q.SUBJECT {verb} NAME": DATA for verb in ("KEY", "KEYS", "STATUS", "ERASE")},
    },
    "round": {
        "Q.SUM INFO": NOTHING,
        "Q.SUM ADD NAME 12345678": NOTHING,
        "Q.SUM OPEN other LENGTH 1 MIN 2": COMMAND,
        "Q.SUM FREEZE NAME": COMMAND,
        "Q.SUM RELEASE NAME nobody": COMMAND,
        "Q.SUM DROP NAME": COMMAND,
    },
    "session": {"Q.SESSION OPEN": NOTHING, "Q.SESSION CALL NAME 1 SET mine:k 1": DATA,
                "Q.SESSION ONCE NAME 2": NOTHING, "Q.SESSION CLOSE NAME": DATA},
    "topic": {"Q.TOPIC ADD NAME key value": DATA, "Q.TOPIC READ NAME 0 0": DATA},
    # The calls declare an allowed key, so the check inside the function has to refuse them.
    "saga": {
        **{f"FCALL saga_{call.replace(' ', ' 1 mine:{saga} ', 1)}": DATA for call in (
            'define d {"steps":[{"name":"a","do":"a"}]}', "start d other", "done NAME/a/do",
            "failed NAME/a/do 1", "unsure NAME/a/do 1", "turn 1", "retry NAME", "due 1",
            "list running 10", "show NAME")},
        "FUNCTION LOAD REPLACE FORGED": DATA,
        "FUNCTION DELETE saga": DATA,
    },
}

# These are about the connection or the cluster, or carry a command, which crossing/access tests.
WITHOUT_OBJECT = "at fence q.explain q.ledger q.members q.scan q.token q.txn"

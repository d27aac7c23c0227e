#include "cli/admin/level_words.h"

const struct level_words level_words[LEVEL_KINDS] = {
    [LEVEL_LEASE] = {"every write acknowledged before the read", "0 at the leader, else 1"},
    [LEVEL_QUORUM] = {"all acknowledged writes; needs no clock", "1 at the leader, else 2"},
    [LEVEL_FOLLOWER] = {"all acknowledged writes, at any replica", "1; 0 at the leader"},
    [LEVEL_STALE] = {"a state at most MS old", "0; 1 if the replica is too stale"},
    [LEVEL_SEQUENTIAL] = {"its connection's writes; monotonic reads", "0; as lease in another partition"},
    [LEVEL_SESSION] = {"its token's writes; monotonic reads", "0"},
    [LEVEL_LOCAL] = {"the state of the nearest replica", "0"},
};

const struct anomaly anomalies[ANOMALY_KINDS] = {
    [ANOMALY_HALF] = {"a partial transaction or a rolled-back write (dirty read)", "A: MULTI, SET x 2, SET y 2, EXEC",
                      "B, meanwhile: MGET x y -> 2 1"},
    [ANOMALY_OLD] = {"an old value", "A: SET x 2 -> OK (x was 1)", "B, afterwards: GET x -> 1"},
    [ANOMALY_TOO_OLD] = {"a value older than a bound", "A: SET x 2 -> OK (x was 1)", "B, a minute afterwards: GET x -> 1"},
    [ANOMALY_BACK] = {"time going backwards (non-monotonic read)", "A: GET x -> 2", "A, afterwards: GET x -> 1"},
    [ANOMALY_OWN] = {"a client misses its own write", "A: SET x 2 -> OK (x was 1)", "A, on the same connection: GET x -> 1"},
    [ANOMALY_ELSEWHERE] = {"a client misses its own write on another node", "A, at node 1: SET x 2 -> OK; Q.TOKEN -> token",
                           "A, at node 2: Q.TOKEN token; GET x -> 1"},
    [ANOMALY_APART] = {"writes to different partitions appear out of order", "A: SET x 1 -> OK, then SET y 1 -> OK",
                       "B: GET y -> 1, then GET x -> nil (x and y in different partitions)"},
};

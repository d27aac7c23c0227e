/* See refusals.h. */
#include "model/kv/redis/refusals.h"

#include "wire/resp/resp.h"

#include <string.h>

#define LINEARIZABLE "a linearizable keyspace"

static const struct merge_refusal refusals[] = {
    {"q.cas setnx msetnx hsetnx renamenx rpushx lpushx delex delifeq", true,
     "use " LINEARIZABLE " for what only one may do"},
    {"q.feed|begin q.feed|end q.feed|read q.feed|ack q.feed|backfill q.feed|barrier q.feed|fetch "
     "q.feed|subscribe q.feed|subscriptions q.feed|unsubscribe q.consumer|add q.consumer|advance "
     "q.consumer|guard q.consumer|restore q.consumer|spare q.link|apply",
     true, "a feed has one order of all changes: use " LINEARIZABLE},
    {"q.invalidate q.origin|configure q.origin|fill q.origin|lease q.origin|settle", true,
     "a lease needs one order of all writes: use " LINEARIZABLE},
    {"q.lock q.renew q.unlock fence", true, "a lock is held by one: take it in " LINEARIZABLE},
    {"q.paillier|add q.paillier|init", true,
     "concurrent additions do not merge: use " LINEARIZABLE},
    {"q.sum|drop q.sum|freeze q.sum|info q.sum|open q.sum|release q.sum|store q.dataset|charge "
     "q.dataset|close q.dataset|grant q.dataset|settle",
     true, "a release and a budget need one order of all writes: use " LINEARIZABLE},
    {"q.subject|adopt q.subject|delete q.subject|erase q.subject|erased q.subject|follow "
     "q.subject|guard q.subject|purge q.subject|retire",
     true, "an erasure needs one order of all writes: use " LINEARIZABLE},
    {"getset getdel", true,
     "Q.GET, then Q.SET or Q.DEL with its context, take away exactly what was read"},
    {"hgetdel", true, "HMGET, then HDEL; or use " LINEARIZABLE},
    {"increx", true, "INCRBY adds up without bounds; or use " LINEARIZABLE},
    {"eval evalsha fcall function|flush function|restore "
     "script|flush script|load q.txn|script",
     true, "scripts need one order of all writes: use " LINEARIZABLE},
    {"append setrange setbit bitfield", false,
     "SET the whole value, or give the keyspace conflict=lww, where the later one stays"},
    {"incrbyfloat", false,
     "ZINCRBY adds up fractions; or give the keyspace conflict=lww, where the later one stays"},
    {"hincrbyfloat", false, "ZINCRBY adds up fractions"},
    {"lpop rpop lmpop blpop brpop blmpop lmove blmove rpoplpush brpoplpush", false,
     "both would take the same element: LREM what LINDEX gave, where that may be, or "
     "use " LINEARIZABLE},
    {"lset linsert ltrim", false, "LREM elements, and RPUSH or LPUSH others"},
    {"spop", false,
     "both would take the same member: SREM what SRANDMEMBER gave, where that may be, or "
     "use " LINEARIZABLE},
    {"smove", false, "SADD it there, and SREM it here"},
    {"zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop", false,
     "both would take the same member: ZREM what ZRANGE gave, where that may be, or "
     "use " LINEARIZABLE},
    {"zremrangebyrank zremrangebyscore zremrangebylex", false,
     "ZREM the members that ZRANGE gives"},
    {"sinterstore sunionstore sdiffstore zinterstore zunionstore zdiffstore zrangestore "
     "geosearchstore bitop copy rename",
     false, "read, and write what was read under the other key"},
    {"georadius georadiusbymember", false,
     "GEOSEARCH, GEORADIUS_RO and GEORADIUSBYMEMBER_RO only read"},
    {"sort", false, "SORT_RO only reads"},
    {"pfmerge", false, "PFCOUNT counts several keys together"},
    {"pfdebug", false, "GET gives the sketch"},
    {"hexpire hpexpire hexpireat hpexpireat hpersist hgetex hsetex", false, "EXPIRE the whole key"},
    {"restore move swapdb", false, "write the value by the commands of its type"},
    {"xack xadd xautoclaim xclaim xdel xgroup|create xgroup|createconsumer xgroup|delconsumer "
     "xgroup|destroy xgroup|setid xreadgroup xsetid xtrim xackdel xcfgset xdelex "
     "xidmprecord xnack",
     false, "a stream has one order: use " LINEARIZABLE},
    {"json.arrappend json.arrinsert json.arrpop json.arrtrim json.clear json.del json.forget "
     "json.merge json.mset json.numincrby json.nummultby json.set json.strappend json.toggle",
     false, "HSET merges by field; or use " LINEARIZABLE},
    {"ft.aggregate ft.info ft.search ft.tagvals", true,
     "an index follows one order of all writes: use " LINEARIZABLE},
};

const struct merge_refusal *merge_refusal_of(const char *name)
{
    size_t len = strlen(name);

    for (u32 i = 0; i < ARRAY_LEN(refusals); i++)
        for (const char *at = refusals[i].commands; (at = strstr(at, name)); at += len) {
            bool begins = at == refusals[i].commands || at[-1] == ' ';
            if (begins && (at[len] == ' ' || !at[len])) return &refusals[i];
        }
    return NULL;
}

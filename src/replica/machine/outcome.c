#include "replica/machine/outcome.h"

#include "base/bytes.h"

#include <inttypes.h>

/* Kinds that need numbers in their sentence are said below. */
static const char *const sentences[OUTCOME_KINDS] = {
    [OUTCOME_NO_QUORUM] =
        "NOQUORUM no quorum of replicas was reached in time; nothing was done, try again",
    [OUTCOME_MOVED] =
        "NOQUORUM the keys have moved to another partition; nothing was done, try again",
    [OUTCOME_DISK_FULL] = "DISKFULL the disks are full and the keyspace is read-only until there "
                          "is space; nothing was done",
    [OUTCOME_WALK_LONG] = "TOOBIG limit=command.walk-time this read exceeds the request timeout; "
                          "ask for less, or list keys with SCAN",
    [OUTCOME_UNKNOWN] = "UNKNOWN the command was sent to a replica, but its outcome did not arrive "
                        "in time; it may have been done",
    [OUTCOME_FORGOTTEN] = "UNKNOWN the command was sent before, and its outcome is no longer "
                          "known; it may have been done",
    [OUTCOME_REPLY_LOST] = "UNKNOWN the command was done, but its reply was lost on the way and "
                           "was too long to be kept",
    [OUTCOME_SESSION_UNKNOWN] =
        "SESSION unknown or expired; open a new one with Q.SESSION OPEN. Nothing was executed now; "
        "an earlier attempt of this call may have been done",
    [OUTCOME_SESSION_GONE] = "SESSION this seq was answered before and its result is not kept any "
                             "more. Nothing was executed again",
    [OUTCOME_SESSION_NOT_KEPT] =
        "SESSION done before; the result was longer than 1024 bytes and is not kept",
    [OUTCOME_SESSION_TOO_LATE] = "SESSION EXPIRED this request was first sent longer ago than the "
                                 "session's TTL. Nothing was executed",
    [OUTCOME_SESSION_WINDOW] = "SESSION limit=client.session-calls too far ahead of the oldest "
                               "unanswered seq. Nothing was executed",
    [OUTCOME_SESSIONS_FULL] = "OVERLOADED retry=1000 limit=partition.sessions the session table is "
                              "full. Nothing was executed",
    [OUTCOME_TOKEN_UNKNOWN] =
        "SESSION this connection's token names a state that the keyspace does not have: the token "
        "belongs to another cluster, or the data was lost; start again without this token",
};

static void say_stale(const struct outcome *o, struct buf *out)
{
    if (!o->bound) {
        buf_append_text(out, "STALE no reachable replica has caught up with this connection's "
                             "session; nothing was done, try again or use another node");
        return;
    }
    buf_append_text(out, "STALE the state of the replica that was asked is ");
    if (o->number == OUTCOME_AGE_UNKNOWN)
        buf_append_text(out, "of unknown age");
    else
        buf_printf(out, "%" PRIu64 " ms old", o->number);
    buf_printf(out,
               ", at most %u ms was asked for, and the leader does not answer; use another node, a "
               "larger bound, or AT local",
               o->bound);
}

static void say_transaction(const struct outcome *o, struct buf *out)
{
    if (o->number) buf_append_text(out, "EXECABORT Transaction discarded because of: ");
}

void outcome_say(const struct outcome *o, struct buf *out)
{
    switch (o->kind) {
    case OUTCOME_REPLY:
    case OUTCOME_OK: break;
    case OUTCOME_COUNT: buf_printf(out, "%" PRIu64, o->number); break;
    case OUTCOME_OVERLOADED:
        buf_printf(out, "OVERLOADED retry=50 limit=%.*s this limit is reached; nothing was done",
                   STR_ARG(o->name));
        break;
    case OUTCOME_STALE: say_stale(o, out); break;
    case OUTCOME_NO_QUORUM:
        buf_append_text(out, o->bound ? "NOQUORUM the keyspace is being restored; nothing was done"
                                      : sentences[o->kind]);
        break;
    case OUTCOME_DISK_FULL:
        buf_append_text(out, o->bound ? "OOM command not allowed when used disk space > "
                                        "'disk-quota'. Nothing was done"
                                      : sentences[o->kind]);
        break;
    case OUTCOME_NO_MEMORY:
        say_transaction(o, out);
        buf_append_text(out, "OOM command not allowed when used memory > 'maxmemory'.");
        break;
    case OUTCOME_TOO_NEW:
        buf_printf(out,
                   "ERR node %" PRIu64
                   " is the leader, and its version is too old for %.*s; nothing was done",
                   o->number, STR_ARG(o->name));
        break;
    case OUTCOME_NOT_TRUSTED:
        buf_printf(out,
                   "ELSEWHERE users and settings can be changed only at a node with a replica of "
                   "the metadata service, like node %" PRIu64 " (%.*s). Nothing was done",
                   o->number, STR_ARG(o->name));
        break;
    case OUTCOME_ELSEWHERE:
        buf_printf(out,
                   "ELSEWHERE the keyspace has residency=strict, and this node is outside its "
                   "datacentres; use a node in %.*s. Nothing was done",
                   STR_ARG(o->name));
        break;
    case OUTCOME_RESIDENCY:
        buf_printf(
            out,
            "RESIDENCY keyspace %.*s can share a transaction only with keyspaces of the same "
            "residency, and only if keyspace default, which logs the decision, has it too. "
            "Nothing was done",
            STR_ARG(o->name));
        break;
    case OUTCOME_CLOCK:
        buf_printf(out,
                   "CLOCKUNSAFE the leader's clock may differ from the other clocks by %.*s ms, "
                   "more than half of clock-bound=%u; nothing was done. Synchronize all clocks "
                   "with NTP, or raise clock-bound",
                   STR_ARG(o->name), o->bound);
        break;
    case OUTCOME_BUSY:
        say_transaction(o, out);
        buf_printf(
            out,
            "BUSY Redis is busy running a script. You can only call %s KILL or SHUTDOWN NOSAVE.",
            str_equal(o->name, STR("function")) ? "FUNCTION" : "SCRIPT");
        break;
    default: buf_append_text(out, sentences[o->kind]);
    }
}

void outcome_encode(const struct outcome *o, struct buf *out)
{
    buf_append_u8(out, (u8)o->kind);
    buf_append_u64(out, o->number);
    buf_append_u32(out, o->bound);
    buf_append_str(out, o->name);
}

err outcome_decode(str bytes, struct outcome *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct outcome){.kind = (enum outcome_kind)reader_u8(&r)};
    out->number = reader_u64(&r);
    out->bound = reader_u32(&r);
    out->name = reader_str(&r, reader_left(&r));
    return r.bad || out->kind == OUTCOME_REPLY || out->kind >= OUTCOME_KINDS ? ERR_MALFORMED : OK;
}

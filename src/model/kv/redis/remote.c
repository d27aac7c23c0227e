/* See remote.h. */
#include "model/kv/redis/remote.h"

/* Q.TXN COPY key bytes: the replies of DUMP and PEXPIRETIME. For a value of more than `bytes`: its
 * version, and whether it has fields that expire. Those are not removed here, because the calls
 * that follow run at their own time. */
void cmd_q_txn_copy(struct kv_call *c)
{
    struct kv_call plain = *c;
    struct kv_row row;
    i64 bytes_max;

    if (!kv_get_i64(c, c->argv[3], &bytes_max)) return;
    resp_array(&c->w, 2);
    if (view_find_any(c->view, c->db, c->argv[2], &row) && view_row_is_live(c->view, &row.head) &&
        !(row.head.flags & HEAD_PARTIAL) && head_value_bytes(&row) > (u64)bytes_max) {
        resp_integer(&c->w, (i64)row.head.mod_ver);
        resp_integer(&c->w, (row.head.flags & HEAD_TIMED) != 0);
        return;
    }
    plain.argv++;
    plain.argc = 2;
    cmd_dump(&plain);
    cmd_pexpiretime(&plain);
}

/* Q.TXN PIN key time seed protocol: the rest of the EXEC runs with these, so that its commands do
 * the same in every PREPARE. The key only selects the partition. */
void cmd_q_txn_pin(struct kv_call *c)
{
    struct view *v = c->view;
    i64 time_us, seed, proto;

    if (!kv_get_i64(c, c->argv[3], &time_us) || !kv_get_i64(c, c->argv[4], &seed) ||
        !kv_get_i64(c, c->argv[5], &proto))
        return;
    if (time_us < 0 || (u64)time_us > hlc_us(UINT64_MAX) || (proto != 2 && proto != 3)) {
        kv_reply_syntax_error(c);
        return;
    }
    if (v->applying && !c->rehearsal && !c->told_ver) { /* a ledger's writer can log any command */
        resp_error(&c->w, "ERR only a transaction over several partitions can set its time");
        return;
    }
    /* A reader that was ahead of its own clock would ask for a TICK that never comes. */
    v->now_us = v->applying ? (u64)time_us : u64_min(v->now_us, (u64)time_us);
    v->seed = (u64)seed;
    c->w.proto = (u8)proto;
    kv_reply_ok(c);
}

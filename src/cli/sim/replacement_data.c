/* The writes of the workload `replacement`, and the checks of the restored data. */
#include "cli/sim/replacement.h"

#include "model/mvcc/backup.h"
#include "model/mvcc/reply.h"

#include <stdio.h>

#define WRITE_MEAN (100 * NANOS_MS)

/* ---- Redis ---- */

void replacement_run_writer(struct program *p)
{
    struct tool *t = tool_of(p);
    struct replacement *r = t->shared;

    while (r->begun < REPLACEMENT_WRITES_MAX && program_pause(p, WRITE_MEAN) &&
           !program_has_ended(&r->admin->program)) {
        if (!t->keyspace) continue;
        if (!program_below(p, 4)) program_hang_up(p, 0);
        u32 n = r->begun++;
        r->live.keys[n] = KEY_POSSIBLE;
        if (tool_ask(t, "SET key:%u %u", n, n + 1) && n >= r->first_certain)
            r->live.keys[n] = KEY_PRESENT;
        r->ended++;
    }
}

void replacement_begin_snapshot(const struct replacement *r, struct key_set *out)
{
    *out = r->live;
    out->settled = r->ended;
}

void replacement_end_snapshot(const struct replacement *r, struct key_set *out)
{
    for (u32 n = out->settled; n < r->begun; n++) out->keys[n] = KEY_POSSIBLE;
}

/* A write with an unknown outcome may be in any keyspace, and may arrive at any time. */
void replacement_note_switch(struct replacement *r, const struct key_set *source,
                             struct key_set *original)
{
    replacement_end_snapshot(r, original);
    for (u32 n = 0; n < r->begun; n++)
        r->live.keys[n] = original->keys[n] == KEY_POSSIBLE ? KEY_POSSIBLE : source->keys[n];
    r->first_certain = r->begun;
}

bool replacement_check_keys(struct replacement *r)
{
    struct program *p = &r->admin->program;

    r->awaited = "the restored keys";
    for (u32 n = r->ended; n-- > 0;) {
        if (r->live.keys[n] == KEY_POSSIBLE) continue;
        while (!tool_ask(r->admin, "GET key:%u", n))
            if (!tool_back_off(r->admin)) return false;
        str reply = p->reply;
        i64 value = -1, expected = r->live.keys[n] == KEY_PRESENT ? n + 1 : 0;
        if ((!program_take_number(&reply, &value) || value != expected) &&
            !program_may_read_old(p, r->admin->asked_at))
            world_violation(p->world,
                            "replacement: key:%u, written %s the switch, is %ld instead of %ld", n,
                            n < r->first_certain ? "before" : "after", value, expected);
    }
    return true;
}

bool replacement_take_token(struct replacement *r, i64 *out)
{
    r->awaited = "a lock";
    while (!tool_ask(r->admin, "Q.LOCK lock:%u 100", r->locks++))
        if (!tool_back_off(r->admin)) return false;
    str reply = r->admin->program.reply;
    if (!program_take_number(&reply, out) || !*out)
        world_violation(r->admin->program.world, "replacement: a new lock has no token");
    return true;
}

/* ---- etcd, through the route of restores ---- */

bool replacement_put_etcd_key(struct replacement *r)
{
    const u8 value[4 * sizeof(u64) + 1] = {0};
    char key[16];

    r->awaited = "an etcd write";
    (void)snprintf(key, sizeof key, "key:%u", r->etcd_keys++);
    const struct backup_row row = {.key = str_of(key), .value = str_from(value, sizeof value)};
    do {
        struct restore_client c;
        bool ok = memory_backup_open_client(&c, r->admin, r->ids[REPLACED_ETCD]) &&
                  mvcc_restore_key(&c.sink, &row, true);
        restore_client_close(&c);
        if (ok) return true;
    } while (tool_back_off(r->admin));
    return false;
}

bool replacement_check_etcd(struct replacement *r, u64 *revision)
{
    struct program *p = &r->admin->program;
    nanos since = program_now(p);
    struct mvcc_summary summary = {0};
    u64 earlier = *revision;

    r->awaited = "an etcd read";
    for (bool ok = false; !ok;) {
        struct restore_client c;
        ok = memory_backup_open_client(&c, r->admin, r->ids[REPLACED_ETCD]) &&
             mvcc_restore_read_summary(&c.sink, &summary, revision);
        restore_client_close(&c);
        if (!ok && !tool_back_off(r->admin)) return false;
    }
    if (program_may_read_old(p, since)) return true;
    if (summary.keys != r->etcd_keys)
        world_violation(p->world, "replacement: etcd has %lu keys instead of %u", summary.keys,
                        r->etcd_keys);
    if (*revision <= earlier)
        world_violation(p->world, "replacement: the revision %lu follows %lu", *revision, earlier);
    return true;
}

/* The purge of a partition's feeds, history and stored replies. See subjects.h. */
#include "model/kv/redis/subjects_internal.h"

#include "base/mutant.h"
#include "model/kv/history.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/subscriptions.h"
#include "model/kv/state.h"

#define MARK_AHEAD_US_MAX ((u64)86400 * 1000 * 1000)

static u64 raise_to_log(u64 mark, struct changes *log)
{
    changes_open(log);
    return u64_max(mark, u64_max(log->floor, log->last.hlc) + 1);
}

u64 subjects_next_mark(struct kv_machine *m)
{
    u64 mark = u64_max(kv_told(m->kv, m->kv->clock), subjects_find_marks(m).erased + 1);

    if (m->kv->records) mark = raise_to_log(mark, &m->changes);
    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++)
        if (m->subscriptions->all[i]->is_active)
            mark = raise_to_log(mark, &m->subscriptions->all[i]->log);
    return mark;
}

void cmd_q_subject_mark(struct kv_call *c)
{
    resp_integer(&c->w, (i64)subjects_find_marks(c->machine).erased);
}

/* A backfill names a key, and staged changes of a restore have no position yet. */
static bool is_behind(struct feed_subscription *s, u64 mark)
{
    const u8 letter = SUBSCRIPTION_STAGED_LETTER;
    str key, value;

    if (!s->is_active) return false;
    bool has_staged = kept_next(&s->log.rows, &(u32){0}, str_from(&letter, 1), &key, &value);
    return has_staged || (s->backfill.key.len && !s->backfill.is_done && !s->backfill.is_broken) ||
           changes_log_has_between(&s->log, &s->acknowledged, mark);
}

static void purge_subscription(struct feed_subscription *s, u64 mark)
{
    if (!s->is_active) return;
    (void)changes_log_drop_until(&s->log, mark);
    buf_clear(&s->backfill.key);
    subscription_save(s);
}

void subjects_purge(struct kv_machine *m, u64 mark)
{
    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++)
        purge_subscription(m->subscriptions->all[i], mark);
    u64 dropped = m->kv->records && !MUTANT(purge_keeps_feed)
                      ? changes_log_drop_until(&m->changes, mark)
                      : 0;
    if (dropped > m->changes.gone)
        changes_log_set_limits(&m->changes, m->changes.bytes_max, dropped);
    kv_reads_forget(m);
    history_forget(m->kv);
    subjects_put_marks(m,
                       (struct subject_marks){u64_max(subjects_find_marks(m).erased, mark), mark});
    m->has_purged = true;
}

/* False: an error is replied. */
static bool get_mark(struct kv_call *c, i64 *mark)
{
    const struct kv_machine *m = c->machine;

    if (!kv_get_i64(c, c->argv[2], mark)) return false;
    if (*mark >= 0 && ((u64)*mark <= subjects_find_marks(m).erased ||
                       hlc_us((u64)*mark) <= kv_time_us(m->kv) + MARK_AHEAD_US_MAX))
        return true;
    resp_error(&c->w, "ERR the mark is out of range; Q.SUBJECT MARK returns one");
    return false;
}

/* FOLLOW mark: counts as an erasure of all that a view or a trigger has deleted here so far. */
void cmd_q_subject_follow(struct kv_call *c)
{
    struct kv_machine *m = c->machine;
    bool is_view = m->is_guarded && !m->kv->is_mirror;
    i64 of_source;

    if (!get_mark(c, &of_source) || (is_view && !subjects_remove_dead_letters(c))) return;
    u64 mark = u64_max(subjects_next_mark(m), (u64)of_source);
    subjects_put_marks(m, (struct subject_marks){mark, subjects_find_marks(m).purged});
    resp_integer(&c->w, (i64)mark);
}

void cmd_q_subject_purge(struct kv_call *c)
{
    struct kv_machine *m = c->machine;
    i64 mark;

    if (!get_mark(c, &mark)) return;
    bool is_due = (u64)mark > subjects_find_marks(m).purged;
    for (u32 i = 0; is_due && m->subscriptions && i < m->subscriptions->count; i++) {
        struct feed_subscription *s = m->subscriptions->all[i];
        if (!is_behind(s, (u64)mark)) continue;
        resp_errorf(&c->w, "TRYAGAIN subscription '%.*s' has not read the deletions yet",
                    STR_ARG(s->name));
        return;
    }
    if (is_due && !subjects_find_marks(m).erased && !subjects_reserve(c)) return;
    if (is_due) subjects_purge(m, (u64)mark);
    kv_reply_ok(c);
}

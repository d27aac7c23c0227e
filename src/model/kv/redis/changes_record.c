/* Records the changes of a log entry, and adds them to the partition's logs. See changes.h. */
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/subscriptions.h"
#include "model/kv/state.h"
#include "replica/machine/feed.h"

#define VALUE_MAX  (64 * KIB) /* longer ones are told by their length alone, */
#define VALUES_MAX (4 * MIB)  /* and those of an entry behind so many bytes of changes */

static void put_words(const struct kv_call *c, struct buf *out)
{
    buf_append_u32(out, c->argc);
    for (u32 i = 0; i < c->argc; i++) {
        buf_append_u32(out, (u32)c->argv[i].len);
        buf_append_str(out, c->argv[i]);
    }
}

/* It says all there is to say. */
static bool is_end(str event)
{
    return str_equal(event, STR("del")) || str_equal(event, STR("expired")) ||
           str_equal(event, STR("evicted"));
}

static enum holds put_rest(struct kv_call *c, str event, u8 db, str key, struct buf *out)
{
    struct kv_row row;
    u64 bytes = 0, most = c->machine->kv->recorded.bytes.len < VALUES_MAX ? VALUE_MAX : 0;

    if (!c->command || !key.len || is_end(event)) return HOLDS_NOTHING;
    if (view_find_any(c->view, db, key, &row) && row.head.type == HEAD_TYPE_STRING) {
        if (row.value.len <= most) {
            buf_append_str(out, row.value);
            return HOLDS_VALUE;
        }
        buf_append_u64(out, row.value.len);
        return HOLDS_LENGTH;
    }
    for (u32 i = 0; i < c->argc; i++) bytes += c->argv[i].len;
    if (bytes <= most)
        put_words(c, out);
    else
        buf_append_u64(out, bytes);
    return bytes <= most ? HOLDS_WORDS : HOLDS_LENGTH;
}

void changes_note(struct kv_call *c, str event, u8 db, str key)
{
    struct kv *kv = c->machine->kv;
    struct buf change = {0}, rest = {0};

    if (LIKELY(!kv->records)) return;
    enum holds holds = put_rest(c, event, db, key, &rest);
    buf_append_u8(&change, (u8)event.len);
    buf_append_u8(&change, db);
    buf_append_u8(&change, (u8)holds);
    buf_append_u32(&change, (u32)key.len);
    buf_append_u32(&change, (u32)rest.len);
    buf_append_str(&change, event);
    buf_append_str(&change, key);
    buf_append_str(&change, buf_str(&rest));
    feed_add(&kv->recorded, &(struct feed_event){FEED_RECORDED, 1, buf_str(&change)});
    buf_done(&change);
    buf_done(&rest);
}

static void take(struct kv_machine *m, const struct kv_prepared *p, u64 hlc)
{
    struct kv *kv = m->kv;

    subscriptions_take(m, p, hlc);
    if (!kv->recorded.count || !kv->records) return;
    (void)changes_log_add(&m->changes, kv, p, hlc, &kv->recorded, 1);
    feed_clear(&kv->recorded);
    if (kv->recorded.bytes.cap > MIB) buf_done(&kv->recorded.bytes);
}

void changes_take(struct kv_machine *m) { take(m, NULL, 0); }

void changes_take_txn(struct kv_machine *m, const struct kv_prepared *p, u64 hlc)
{
    take(m, p, hlc);
}

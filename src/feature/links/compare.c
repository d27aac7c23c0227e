/* See compare.h. The sides are read at different moments, so a key with two digests is only a suspect.
 * A change of that key in the feed clears the suspect. So does a later equal reading, because each side
 * expires keys by its own clock. */
#include "feature/links/compare.h"

#include "base/hash.h"
#include "base/hash_table.h"
#include "feature/catalogue/request.h"
#include "feature/links/mirror.h"
#include "frontend/redis/dispatch.h"

#include <stdio.h>

#define SCAN_COUNT     1000
#define REQUEST_KEYS   1000
#define REQUEST_BYTES  (16 * MIB) /* of keys and values; a larger value goes alone */
#define SUSPECTS_MAX   1000       /* then the scan waits */
#define SUSPECT_PAUSE  (100 * NANOS_MS)
#define CLOCK_PATIENCE (3 * NANOS_SEC)

struct suspect {
    struct hash_link in_table;
    struct list link;
    str key;   /* owned */
    u64 bytes; /* of the key and the mirror's value */
};

struct comparison {
    struct link_runner *runner;
    struct hash_table by_key;
    struct list suspects;
};

/* ---- Digests, on both sides ---- */

static str take_reply(str *rest)
{
    str reply = str_from(rest->at, resp_value_length(*rest));

    *rest = str_from(rest->at + reply.len, rest->len - reply.len);
    return reply;
}

/* `keys` are bulk strings. */
static bool put_digests(struct job *job, u32 keyspace, str keys, struct buf *out)
{
    struct commands list = {0};

    for (str whole, key; keys.len && resp_take_bulk(&keys, &whole, &key);) {
        COMMANDS_ADD(&list, STR("OBJECT"), STR("DIGEST"), key);
        COMMANDS_ADD(&list, STR("PEXPIRETIME"), key);
    }
    if (!job_send(job, keyspace, &list)) return false;
    for (str rest = job->replies; rest.len;) {
        str value = take_reply(&rest), deadline = take_reply(&rest);
        buf_append_u64(out, hash64(value.at, value.len + deadline.len));
    }
    return true;
}

static bool ask_key_count(struct job *job, u32 keyspace)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("DBSIZE"));
    return job_send(job, keyspace, &list);
}

static bool serve_key_count(struct catalogue_request *r)
{
    if (!ask_key_count(&r->job, r->keyspace)) return false;
    buf_append_str(&r->reply, r->job.replies);
    return true;
}

static bool serve_digests(struct catalogue_request *r)
{
    struct buf digests = {0};
    bool ok = put_digests(&r->job, r->keyspace, buf_str(&r->text), &digests);

    resp_bulk(&r->w, buf_str(&digests));
    buf_done(&digests);
    return ok;
}

void compare_serve_digests(struct call *call, const str *keys, u32 count)
{
    if (count > REQUEST_KEYS) {
        resp_errorf(&call->w, "ERR DIGEST takes at most %d keys", REQUEST_KEYS);
        return;
    }
    struct catalogue_request *r = catalogue_request_start(call,
                                                          count ? serve_digests : serve_key_count);
    for (u32 i = 0; i < count; i++) resp_bulk(&(struct resp_writer){&r->text, 2}, keys[i]);
}

/* The source may take timeout= for each REQUEST_BYTES of `bytes`. */
static bool ask_source(struct link_runner *r, str keys, u32 count, u64 bytes, str *reply)
{
    struct commands list = {0};
    struct resp_writer w = link_begin_hello(&r->job, &r->link, 1 + (size_t)count, &list);

    resp_bulk_text(&w, "DIGEST");
    buf_append_str(w.out, keys);
    return link_send(r->remote, &list, r->link.definition.timeout * (1 + bytes / REQUEST_BYTES),
                     reply);
}

bool compare_key_counts(struct link_runner *r)
{
    str theirs;

    if (!ask_source(r, STR(""), 0, 0, &theirs)) return link_hello_has_no_options(&r->job);
    return ask_key_count(&r->job, r->link.keyspace) &&
           (str_equal(theirs, r->job.replies) ||
            link_feed_lose(&r->job, "the copy has diverged in its number of keys"));
}

/* ---- Suspects ---- */

static struct suspect *suspect_at(struct list *at)
{
    return CONTAINER_OF(at, struct suspect, link);
}

static struct suspect *find_suspect(const struct comparison *c, str key)
{
    struct hash_link *l = hash_table_find(&c->by_key, hash64(key.at, key.len));

    while (l && !str_equal(CONTAINER_OF(l, struct suspect, in_table)->key, key))
        l = hash_table_next(l);
    return l ? CONTAINER_OF(l, struct suspect, in_table) : NULL;
}

static void add_suspect(struct comparison *c, str key, u64 bytes)
{
    if (find_suspect(c, key)) return;
    struct suspect *s = mem_zalloc(sizeof *s);
    s->key = str_copy(key);
    s->bytes = bytes;
    hash_table_add(&c->by_key, &s->in_table, hash64(key.at, key.len));
    list_push(&c->suspects, &s->link);
}

static void clear_suspect(struct comparison *c, struct suspect *s)
{
    hash_table_remove(&c->by_key, &s->in_table);
    list_remove(&s->link);
    str_free(&s->key);
    mem_free(s);
}

void compare_note_change(struct comparison *c, str key)
{
    struct suspect *s = c ? find_suspect(c, key) : NULL;

    if (s) clear_suspect(c, s);
}

/* Compares as many suspects as fit one request, and moves *next behind them. */
static bool compare_some(struct comparison *c, struct list **next)
{
    struct link_runner *r = c->runner;
    struct buf keys = {0}, ours = {0};
    str reply, whole, theirs = {0};
    u64 bytes = 0;
    u32 count = 0;

    for (struct list *at = *next; at != &c->suspects && count < REQUEST_KEYS; at = at->next) {
        if (count && bytes + suspect_at(at)->bytes > REQUEST_BYTES) break;
        bytes += suspect_at(at)->bytes;
        resp_bulk(&(struct resp_writer){&keys, 2}, suspect_at(at)->key);
        count++;
    }
    bool ok = put_digests(&r->job, r->link.keyspace, buf_str(&keys), &ours) &&
              ask_source(r, buf_str(&keys), count, bytes, &reply) &&
              ((resp_take_bulk(&reply, &whole, &theirs) && theirs.len == ours.len) ||
               job_reply_is_malformed(&r->job));
    for (size_t at = 0; ok && at < theirs.len; at += sizeof(u64)) {
        struct suspect *s = suspect_at(*next);
        *next = s->link.next;
        if (get_u64(theirs.at + at) == get_u64(buf_bytes(&ours) + at)) clear_suspect(c, s);
    }
    buf_done(&keys);
    buf_done(&ours);
    return ok;
}

/* Leaves the suspects whose difference no change of the source explains. */
static bool compare_suspects(struct comparison *c)
{
    struct link_runner *r = c->runner;
    struct change_place barrier;

    for (struct list *next = c->suspects.next; next != &c->suspects;)
        if (!compare_some(c, &next)) return false;
    if (!link_feed_barrier(&r->job, &r->link, r->remote, &barrier)) return false;
    do {
        if (!mirror_follow(r, false)) return false;
    } while (change_place_compare(&r->link.cursor.place, &barrier) < 0);
    return true;
}

/* Each mirror_follow commits the cursor's error. */
static bool await_no_suspects(struct comparison *c)
{
    struct job *job = &c->runner->job;
    char *error = c->runner->link.cursor.error;

    for (nanos report_at = job_now(job) + CLOCK_PATIENCE; c->by_key.count;) {
        if (job_now(job) >= report_at)
            (void)snprintf(
                error, JOB_ERROR_BYTES,
                LINK_ERROR
                "the mirror differs from its source in at least %u of its keys; cancel the switch, "
                "and then promote the mirror with --force, or link it again with replace=yes",
                c->by_key.count);
        if (!job_sleep(job, error[0] ? NANOS_SEC : SUSPECT_PAUSE) || !compare_suspects(c))
            return false;
    }
    return true;
}

/* ---- The scan of the mirror ---- */

/* `keys` are bulk strings. */
static bool add_suspects(struct comparison *c, str keys)
{
    struct job *job = &c->runner->job;
    struct commands list = {0};
    str whole, key, rest;
    i64 bytes;

    for (rest = keys; rest.len && resp_take_bulk(&rest, &whole, &key);)
        COMMANDS_ADD(&list, STR("MEMORY"), STR("USAGE"), key);
    if (list.count && !job_send(job, c->runner->link.keyspace, &list)) return false;
    for (rest = job->replies; keys.len && resp_take_bulk(&keys, &whole, &key);)
        if (resp_take_number(take_reply(&rest), ':', &bytes, &whole))
            add_suspect(c, key, (u64)bytes);
    return true;
}

static bool scan_page(struct comparison *c, struct buf *cursor)
{
    struct job *job = &c->runner->job;
    struct commands list = {0};
    str rest, whole, next;
    i64 count;

    COMMANDS_ADD(&list, STR("SCAN"), buf_str(cursor), STR("COUNT"), NUMBER_STR(SCAN_COUNT));
    if (!job_send(job, c->runner->link.keyspace, &list)) return false;
    if (!resp_take_number(job->replies, '*', &count, &rest) ||
        !resp_take_bulk(&rest, &whole, &next) || !resp_take_number(rest, '*', &count, &rest))
        return job_reply_is_malformed(job);
    buf_clear(cursor);
    buf_append_str(cursor, next);
    str keys = str_copy(rest);
    bool ok = add_suspects(c, keys);
    str_free(&keys);
    return ok;
}

bool compare_values(struct link_runner *r)
{
    struct mirror *m = r->state;
    struct comparison c = {.runner = r};
    struct buf cursor = {0};
    bool ok = true;

    list_init(&c.suspects);
    m->comparison = &c;
    buf_append_text(&cursor, "0");
    for (bool is_last = false; ok && !is_last;) {
        ok = scan_page(&c, &cursor) && compare_suspects(&c);
        is_last = str_equal(buf_str(&cursor), STR("0"));
        if (ok && (is_last || c.by_key.count >= SUSPECTS_MAX)) ok = await_no_suspects(&c);
        if (ok) r->link.cursor.error[0] = 0;
    }
    m->comparison = NULL;
    LIST_EACH_SAFE(at, &c.suspects) clear_suspect(&c, suspect_at(at));
    hash_table_done(&c.by_key);
    buf_done(&cursor);
    return ok || link_hello_has_no_options(&r->job);
}

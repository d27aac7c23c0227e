/* See origins.h. This file has what precedes and follows a client's command. */
#include "model/kv/redis/origins.h"

#include "base/hex.h"
#include "base/mutant.h"
#include "model/kv/origin_fields.h"
#include "model/kv/redis/origin_base.h"
#include "model/kv/redis/origin_commands.h"
#include "model/kv/redis/sort_pattern.h"
#include "model/kv/redis/stopped.h"
#include "replica/machine/parcel.h"

#define MISS_KEYSPACE KV_ORIGIN_ERROR "miss keyspace="
#define MISS_KEY      " key="

#define HAS_EXPIRED                                                                                \
    "ERR the expiry time has passed; use Q.INVALIDATE, or DEL to delete at the origin"

#define OTHER_TYPES (ACL_LIST | ACL_SET | ACL_SORTEDSET | ACL_STREAM | ACL_GEO | ACL_BLOCKING)

/* ---- Kinds of commands ---- */

static bool is_among(const struct redis_command *cmd, const char *names)
{
    for (str rest = str_of(names); rest.len;)
        if (str_equal(str_next_word(&rest), str_of(cmd->name))) return true;
    return false;
}

static bool ignores_origin(const struct redis_command *cmd)
{
    if (cmd->run == cmd_q_consumer_add) return false; /* it writes an ordinary key */
    return !command_has_keys(cmd) || cmd->flags & (CMD_INTERNAL | CMD_AS_SCRIPT) ||
           cmd->run == cmd_q_invalidate || cmd->run == cmd_fence || cmd->run == cmd_q_txn_claim ||
           cmd->run == cmd_q_txn_release;
}

static bool is_delete(const struct redis_command *cmd)
{
    return cmd->flags & CMD_WRITE && is_among(cmd, "del unlink");
}

static bool changes_only_expiry(const struct redis_command *cmd)
{
    return is_among(cmd, "expire pexpire expireat pexpireat persist getex");
}

static bool may_expire_at_once(const struct redis_command *cmd)
{
    return changes_only_expiry(cmd) || is_among(cmd, "set msetex increx restore q.restore");
}

static bool is_unconditional_set(const str *argv, u32 argc)
{
    if (argc != 5) return argc == 3;
    return str_is_word(argv[3], "ex") || str_is_word(argv[3], "px") ||
           str_is_word(argv[3], "exat") || str_is_word(argv[3], "pxat");
}

bool origin_command_reads(const struct redis_command *cmd, const str *argv, u32 argc)
{
    if (ignores_origin(cmd)) return false;
    if (!(cmd->flags & CMD_WRITE)) return true;
    if (MUTANT(update_skips_load)) return false;
    if (cmd->run == cmd_set) return !is_unconditional_set(argv, argc);
    return !is_among(cmd, "mset setex psetex del unlink");
}

static bool next_origin_key(const struct kv_call *c, struct key_walk *k, str *key)
{
    for (u32 at; command_next_key(k, &at);) {
        *key = c->argv[at];
        if (origin_has_key(c->machine->kv->origin, c->db, *key)) return true;
    }
    return false;
}

/* ---- Refusals ---- */

/* A server would resolve a dot segment of a URL to another resource. */
bool origin_is_valid_key(const struct origin_settings *s, str key)
{
    str suffix = str_from(key.at + s->prefix.len, key.len - s->prefix.len);

    if (s->type == ORIGIN_TYPE_LINKED) return key.len <= ORIGIN_KEY_BYTES_MAX;
    return suffix.len && key.len <= ORIGIN_KEY_BYTES_MAX && !str_equal(suffix, STR(".")) &&
           !str_equal(suffix, STR(".."));
}

static bool crosses_databases(const struct kv_call *c, const struct redis_command *cmd)
{
    for (u32 at = 3; cmd->run == cmd_copy && at < c->argc; at++)
        if (str_is_word(c->argv[at], "db")) return true;
    return cmd->run == cmd_move || cmd->run == cmd_swapdb;
}

static bool has_binary_field(const struct kv_call *c)
{
    for (u32 at = 2; at < c->argc; at++) {
        for (str rest = c->argv[at]; rest.len;) {
            u32 bytes = str_utf8(rest);
            if (!bytes) return true;
            rest = str_from(rest.at + bytes, rest.len - bytes);
        }
    }
    return false;
}

static const char *refusal_of_linked(const struct kv_call *c, const struct redis_command *cmd)
{
    struct key_walk k = command_keys(cmd, c->argv, c->argc);

    if (cmd->flags & CMD_WRITE)
        return "READONLY a cache passes on only plain commands and MULTI; send this to its source";
    if (cmd->flags & CMD_BLOCKING) return "ERR a cache has no commands that can block";
    if (origin_has_unsafe_keys(c->machine))
        return "STALE the cache could not empty itself after a loss; link a new keyspace";
    for (u32 at; command_next_key(&k, &at);)
        if (c->db || c->argv[at].len > ORIGIN_KEY_BYTES_MAX)
            return "ERR a cache has only the keys of database 0 with at most 1024 bytes";
    return NULL;
}

/* NULL: the command may run. */
/* A link lists the leases and negative entries to invalidate their keys. */
static bool is_sweep_of_link(const struct kv_call *c, const struct redis_command *cmd)
{
    return cmd->run == cmd_scan && !c->view->applying &&
           c->machine->kv->origin->settings.type == ORIGIN_TYPE_LINKED;
}

static const char *refusal_of(const struct kv_call *c, const struct redis_command *cmd)
{
    const struct origin_settings *s = &c->machine->kv->origin->settings;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);

    if (c->db >= ORIGIN_DB_ENTRIES && !is_sweep_of_link(c, cmd) &&
        !(cmd->flags & (CMD_ANYWHERE | CMD_AS_SCRIPT)))
        return "ERR a keyspace with an origin reserves databases 13 to 15";
    if (crosses_databases(c, cmd))
        return "ERR a keyspace with an origin has no MOVE, SWAPDB or COPY with DB";
    if (ignores_origin(cmd)) return NULL;
    if (c->db == 0 && sort_reads_others(cmd, c->argv, c->argc))
        return "ERR a keyspace with an origin has no SORT with patterns";
    if (s->type == ORIGIN_TYPE_LINKED) return refusal_of_linked(c, cmd);
    for (str key; next_origin_key(c, &k, &key);) {
        if (cmd->categories & OTHER_TYPES || cmd->flags & CMD_BLOCKING)
            return "WRONGTYPE the keys of an origin hold strings, hashes or JSON documents";
        if (!origin_is_valid_key(s, key))
            return "ERR a key of an origin has at most 1024 bytes, and after the prefix it is not "
                   "empty, '.' or '..'";
        if (s->write_mode && cmd->flags & CMD_WRITE &&
            is_among(cmd, "hexpire hpexpire hexpireat hpexpireat hgetex hsetex"))
            return "ERR fields cannot expire in a key that is written to an origin";
        if (s->write_mode && is_among(cmd, "rename renamenx"))
            return "ERR an origin could accept only the delete of a rename; write the new key "
                   "first";
        if (s->write_mode && cmd->flags & CMD_WRITE && cmd->categories & ACL_HASH &&
            !is_among(cmd, "hdel") && has_binary_field(c))
            return "ERR a hash is written to its origin as JSON, so its names and values must be "
                   "UTF-8";
    }
    return NULL;
}

/* ---- Misses ---- */

static void reply_miss(const struct view *v, str key, struct resp_writer *w)
{
    if (v->kv->past) {
        resp_error(w, KV_ORIGIN_ERROR "the key was not cached at that time");
    } else if (v->has_databases) { /* a retry would flush the loaded key again */
        resp_error(w, KV_ORIGIN_ERROR "a transaction cannot load a key after its own flush");
    } else {
        buf_printf(w->out, "-" MISS_KEYSPACE "%u" MISS_KEY, v->kv->origin->settings.keyspace);
        hex_append(w->out, key.at, key.len);
        buf_append_text(w->out, "; nothing was done\r\n");
    }
}

bool origin_read_miss(str reply, u32 *keyspace, struct buf *key)
{
    u64 id;

    if (!kv_reply_is_error(reply, MISS_KEYSPACE)) return false;
    str rest = str_from(reply.at + sizeof MISS_KEYSPACE, reply.len - sizeof MISS_KEYSPACE);
    if (!origin_parse_u64(str_next_word(&rest), &id) || id > UINT32_MAX ||
        !str_begins(rest, STR("key=")))
        return false;
    for (size_t at = strlen("key="); at + 1 < rest.len; at += 2) {
        int high = hex_digit(rest.at[at]), low = hex_digit(rest.at[at + 1]);
        if (high < 0 || low < 0) break;
        buf_append_u8(key, (u8)(high << 4 | low));
    }
    *keyspace = (u32)id;
    return key->len && key->len <= ORIGIN_KEY_BYTES_MAX;
}

/* Of a key that has no row. */
static bool is_known_absent(struct view *v, str key)
{
    struct origin_pending pending;
    str text;

    if (origin_find_pending(v, key, &pending))
        return pending.is_delete && !MUTANT(pending_delete_is_reloaded);
    enum origin_entry_kind kind = origin_find_entry(v, key, &text);
    return kind == ORIGIN_ENTRY_ABSENT || kind == ORIGIN_ENTRY_DELETED;
}

static bool is_unconfirmed(struct view *v, str key, bool is_write)
{
    struct origin_pending pending;
    const struct origin_settings *s = &v->kv->origin->settings;
    bool is_through = s->write_mode == ORIGIN_WRITE_THROUGH && !MUTANT(read_passes_write_through);

    return (is_through || is_write) && !v->kv->past && origin_find_pending(v, key, &pending) &&
           !pending.is_new && (is_through || origin_is_restored_series(s, &pending));
}

static bool is_missing(struct view *v, str key, bool is_write)
{
    struct kv_row row;

    if (!view_find(v, 0, key, &row)) return v->kv->past || !is_known_absent(v, key);
    if (!is_write && !v->kv->past && origin_is_due_for_refresh(v, &row.head))
        origin_hint_refresh(v, key);
    return false;
}

static bool exceeds_pending_max(struct view *v, str key)
{
    const struct origin_settings *s = &v->kv->origin->settings;
    struct origin_pending pending;

    return s->write_mode && v->kv->dbs[ORIGIN_DB_PENDING].keys >= s->pending_max &&
           !origin_find_pending(v, key, &pending);
}

static bool stops_at_key(const struct kv_call *c, const struct redis_command *cmd, bool is_commit,
                         struct resp_writer *w)
{
    struct view *v = c->view;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    bool reads = origin_command_reads(cmd, c->argv, c->argc), is_write = cmd->flags & CMD_WRITE;

    for (str key; next_origin_key(c, &k, &key);) {
        bool is_full = is_write && !is_commit && exceeds_pending_max(v, key);
        if (is_full && !v->kv->origin->settings.pending_max) {
            resp_error(w, KV_ORIGIN_ERROR "the origin is being dropped; nothing was done");
            return true;
        }
        if (is_full) {
            resp_errorf(w,
                        KV_ORIGIN_IS_FULL " this partition has %llu keys whose writes the origin "
                                          "has not confirmed; nothing was done",
                        (unsigned long long)v->kv->origin->settings.pending_max);
            return true;
        }
        if (is_unconfirmed(v, key, is_write) || (reads && is_missing(v, key, is_write))) {
            reply_miss(v, key, w);
            return true;
        }
    }
    return false;
}

bool origin_stops(const struct kv_call *c, const struct redis_command *cmd, bool is_commit,
                  struct resp_writer *w)
{
    return !c->machine->kv->lacks && !ignores_origin(cmd) && !refusal_of(c, cmd) &&
           stops_at_key(c, cmd, is_commit, w);
}

/* ---- Writes ---- */

enum change { UNCHANGED, WRITTEN, RETIMED, DELETED };

/* The row's version if an earlier command of this entry has changed only its expiry, and else 0. */
static u64 retimed_version(struct view *v, str key)
{
    struct origin_pending pending;
    struct kv_row row;

    if (origin_find_pending(v, key, &pending) || !view_find_any(v, 0, key, &row)) return 0;
    return row.head.mod_ver == v->ver ? row.head.version : 0;
}

/* A key that is pending stays so when the mode changes to none. */
static bool goes_to_origin(struct view *v, str key)
{
    struct origin_pending pending;

    return v->kv->origin->settings.write_mode || origin_find_pending(v, key, &pending);
}

struct before { /* a key before the command */
    u64 retimed;
    struct origin_base base;
};

static void put_before(const struct kv_call *c, str key, struct buf *out)
{
    const struct origin_settings *s = &c->machine->kv->origin->settings;
    bool needs_base = s->is_conditional && !is_delete(c->command) &&
                      !changes_only_expiry(c->command) && goes_to_origin(c->view, key);
    struct buf body = {0};

    buf_append_u64(out, retimed_version(c->view, key));
    buf_append_u8(out, (u8)(needs_base ? origin_read_base(c->view, key, &body) : ORIGIN_BASE_NONE));
    buf_append_u32(out, (u32)body.len);
    buf_append_str(out, buf_str(&body));
    buf_done(&body);
}

static struct before next_before(struct reader *r)
{
    struct before b = {.retimed = reader_u64(r)};

    b.base.kind = (enum origin_base_kind)reader_u8(r);
    b.base.body = reader_str(r, reader_u32(r));
    return b;
}

/* The command has passed stops_at_key, so a key that it reads had a row or was known to be absent.
 * `retimed` is retimed_version before the command. */
static enum change change_of(const struct kv_call *c, str key, u64 retimed, struct kv_row *row)
{
    struct view *v = c->view;

    if (!view_find(v, 0, key, row))
        return origin_command_reads(c->command, c->argv, c->argc) && is_known_absent(v, key)
                   ? UNCHANGED
                   : DELETED;
    if (row->head.mod_ver != v->ver || row->head.version == retimed) return UNCHANGED;
    return changes_only_expiry(c->command) ? RETIMED : WRITTEN;
}

/* NULL: the origin can take the change. */
static const char *refusal_of_change(const struct kv_call *c, str key, struct before before)
{
    struct kv_row row;

    if (!goes_to_origin(c->view, key)) return NULL;
    enum change change = change_of(c, key, before.retimed, &row);
    if (change == DELETED && !is_delete(c->command) && may_expire_at_once(c->command) &&
        !MUTANT(expiry_deletes_at_origin))
        return HAS_EXPIRED;
    if (change != WRITTEN) return NULL;
    if (row.head.type != c->machine->kv->origin->settings.type || row.head.flags & HEAD_TIMED)
        return "WRONGTYPE the value would not have the type= of the keyspace's origin";
    if (head_value_bytes(&row) > ORIGIN_VALUE_BYTES_MAX)
        return "TOOBIG limit=origin.value-bytes a value that is written to an origin has at most "
               "1 MiB; nothing was done";
    if (before.base.kind == ORIGIN_BASE_TOO_LARGE)
        return "TOOBIG limit=origin.value-bytes a value that a conditional write replaces has at "
               "most 1 MiB; nothing was done";
    return NULL;
}

static void tell_frontend(struct kv_call *c, str key, struct origin_write_id id)
{
    u8 token[ORIGIN_WRITE_TOKEN_BYTES];

    put_u32(token, c->machine->kv->origin->settings.keyspace);
    put_u64(token + 4, id.time_us);
    put_u64(token + 12, id.seed);
    parcel_put(&c->machine->messages, &(struct parcel_message){PARCEL_ORIGIN_WRITE, c->machine->nth,
                                                               key, str_from(token, sizeof token)});
}

/* The other commands on a hash change a field only if they give it another value. */
static bool add_set_fields(const struct kv_call *c, u64 version, struct buf *fields)
{
    if (c->machine->kv->origin->settings.type != HEAD_TYPE_HASH) return false;
    if (!(c->command->categories & ACL_HASH)) {
        origin_fields_set_all(fields, version);
        return true;
    }
    if (!is_among(c->command, "hset hmset")) return false;
    for (u32 at = 2; at < c->argc; at += 2) origin_fields_set(fields, c->argv[at], version);
    return true;
}

/* `base` is that of a new series. A series that has begun stays even if the option is turned off. */
static void extend_series(struct kv_call *c, str key, const struct origin_pending *p,
                          struct origin_base base)
{
    struct origin_base stored;
    struct buf fields = {0};
    bool has_base = origin_find_base(c->view, key, &stored);
    bool continues = has_base && !p->is_delete && !MUTANT(later_write_forgets_base);

    if (!has_base && !c->machine->kv->origin->settings.is_conditional) return;
    base.series = p->version;
    if (continues) base = stored;
    if (p->is_delete) base = (struct origin_base){.series = p->version};
    buf_append_str(&fields, base.fields);
    bool sets_fields = !p->is_delete && add_set_fields(c, p->version, &fields);
    base.fields = buf_str(&fields);
    if (!continues || sets_fields) origin_put_base(c->view, key, &base);
    buf_done(&fields);
}

/* The id has to be the same in the trial run of a PREPARE and in its commit. */
static void mark_pending(struct kv_call *c, str key, bool deletes, u64 expire_us,
                         struct origin_base base)
{
    struct view *v = c->view;
    struct origin_pending p;
    bool was_pending = origin_find_pending(v, key, &p);

    if (!was_pending && v->kv->origin->settings.write_mode == ORIGIN_WRITE_THROUGH) {
        p.id = (struct origin_write_id){v->now_us, v->seed};
        if (!MUTANT(write_through_replies_early)) tell_frontend(c, key, p.id);
    }
    p.version = u64_max(p.version + 1, v->kv->clock);
    p.generation = v->kv->origin->settings.generation;
    p.is_delete = deletes;
    if (expire_us || !origin_command_reads(c->command, c->argv, c->argc)) p.expire_us = expire_us;
    p.retry_us = 0;
    origin_put_pending(v, key, &p);
    extend_series(c, key, &p, base);
    if (!MUTANT(pending_key_expires)) origin_set_expiry(v, key, 0);
}

static void note_change(struct kv_call *c, str key, struct before before)
{
    struct view *v = c->view;
    struct origin_pending p;
    struct kv_row row;
    enum change change = change_of(c, key, before.retimed, &row);
    u64 expire_us = change == WRITTEN || change == RETIMED ? row.head.expire_us : 0;

    if (change == UNCHANGED) return;
    bool is_pending = origin_find_pending(v, key, &p);
    if (!is_pending && !MUTANT(write_keeps_lease)) origin_remove_row(v, ORIGIN_DB_ENTRIES, key);
    if (change == RETIMED && is_pending) {
        if (expire_us) p.expire_us = expire_us;
        origin_put_pending(v, key, &p);
        origin_set_expiry(v, key, 0);
    } else if (change != RETIMED && goes_to_origin(v, key)) {
        mark_pending(c, key, change == DELETED, expire_us, before.base);
    } else if (change == DELETED) {
        origin_put_entry(v, key, ORIGIN_ENTRY_DELETED, STR(""), 1);
    } else {
        origin_set_expiry(v, key, origin_bound_expiry(v, expire_us));
    }
}

static void undo_command(struct kv_call *c, u64 mark, size_t reply_at, const char *error)
{
    view_back(c->view, mark);
    buf_clear(&c->view->kv->notes);
    buf_truncate(c->w.out, reply_at);
    resp_error(&c->w, error);
}

static void run_write(struct kv_call *c, void (*run)(struct kv_call *c))
{
    struct view *v = c->view;
    struct view_marks marks = v->marks;
    struct key_walk first = command_keys(c->command, c->argv, c->argc), k = first;
    size_t before = c->w.out->len;
    u64 mark = view_mark(v);
    const char *refusal = NULL;
    struct buf befores = {0};
    str key;

    for (bool notes_uses = v->notes_uses; next_origin_key(c, &k, &key);
         v->notes_uses = notes_uses) {
        v->notes_uses = false;
        put_before(c, key, &befores);
    }
    if (c->by_script || !stops_at_key(c, c->command, c->told_ver != 0, &c->w)) run(c);
    if (v->is_long) view_back(v, mark); /* it begins anew, and expires the same keys again */
    bool has_run = !v->failed && !v->is_long && !v->is_over && c->w.out->len > before &&
                   buf_bytes(c->w.out)[before] != '-';
    v->notes_uses = false;
    struct reader r = reader_of(buf_str(&befores));
    for (k = first; has_run && !refusal && next_origin_key(c, &k, &key);)
        refusal = refusal_of_change(c, key, next_before(&r));
    r = reader_of(buf_str(&befores));
    for (k = first; has_run && !refusal && next_origin_key(c, &k, &key);)
        note_change(c, key, next_before(&r));
    if (refusal)
        undo_command(c, mark, before, refusal);
    else if (has_run && marks.on)
        view_unmark(v, &marks);
    buf_done(&befores);
}

/* ---- Copies of keys, on which a transaction over several partitions runs ---- */

static u32 count_existing(const struct kv_call *c)
{
    struct key_walk k = command_keys(c->command, c->argv, c->argc);
    struct kv_row row;
    u32 count = 0;

    for (str key; next_origin_key(c, &k, &key);) count += view_find(c->view, 0, key, &row);
    return count;
}

static bool retimes_unwritten_key(const struct kv_call *c)
{
    struct kv_row row;

    return changes_only_expiry(c->command) &&
           origin_has_key(c->machine->kv->origin, c->db, c->argv[1]) &&
           view_find(c->view, 0, c->argv[1], &row) && row.head.mod_ver != c->view->ver;
}

/* The partitions have loaded the keys, and they check and mark the changes. But a copy that has
 * expired would reach its partition as a DEL, and one with another expiry time as a write. */
static void run_on_copies(struct kv_call *c, void (*run)(struct kv_call *c))
{
    if (!c->machine->kv->origin->settings.write_mode || !may_expire_at_once(c->command)) {
        run(c);
        return;
    }
    if (retimes_unwritten_key(c)) {
        resp_error(&c->w, "ERR a script over several partitions has to write a key of the origin "
                          "before it changes the key's expiry");
        return;
    }
    size_t before = c->w.out->len;
    u64 mark = view_mark(c->view);
    u32 existing = count_existing(c);
    run(c);
    if (!c->view->is_long && count_existing(c) < existing)
        undo_command(c, mark, before, HAS_EXPIRED);
}

/* ---- Flushes ---- */

/* A flush invalidates every key, so the leases and negative entries go as well. False: the command
 * ends here. */
static bool begin_flush(struct kv_call *c)
{
    if (c->machine->kv->dbs[ORIGIN_DB_PENDING].keys && !MUTANT(flush_drops_pending_key)) {
        resp_error(&c->w, KV_ORIGIN_ERROR "a flush would lose writes that the origin has not "
                                          "confirmed; nothing was done");
        return false;
    }
    if (!view_settle(c->view)) return false;
    kv_reads_forget(c->machine);
    if (view_flush(c->view, ORIGIN_DB_ENTRIES, 1)) return true;
    resp_error(&c->w, "ERR this partition has used up its ids for emptied databases");
    return false;
}

void origin_run(struct kv_call *c, void (*run)(struct kv_call *c))
{
    const struct redis_command *cmd = c->command;
    const char *refusal = refusal_of(c, cmd);

    if (refusal) {
        resp_error(&c->w, refusal);
    } else if (c->machine->kv->lacks) {
        run_on_copies(c, run);
    } else if (cmd->run == cmd_flushall || (cmd->run == cmd_flushdb && c->db == 0)) {
        if (begin_flush(c)) run(c);
    } else if (!ignores_origin(cmd) && cmd->flags & CMD_WRITE) {
        run_write(c, run);
    } else if (ignores_origin(cmd) || c->by_script || !stops_at_key(c, cmd, false, &c->w)) {
        run(c);
    }
}

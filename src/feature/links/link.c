/* A link of the catalogue as a job sees it, and its cursor.
 *
 *   cursor  fmt:u8 = 1 | stage:u8 | scan:u32 | place | applied | contact_ms:u64 | current_ms:u64 |
 *           unsent_bytes:u64 | changes:u64 | other_keys:u64 | len:u16 | error | len:u16 | reason
 *
 * Format 2, of level 4, ends with the delivered position. */
#include "feature/links/links.h"

#include "base/mutant.h"
#include "feature/catalogue/guard.h"
#include "feature/catalogue/propose.h"
#include "feature/links/fence.h"
#include "model/core/buckets.h"

#include <inttypes.h>
#include <stdio.h>

enum { CURSOR_FMT = 1, CURSOR_FMT_DELIVERED };

struct link_id link_id_of(u64 token)
{
    struct link_id id;

    (void)snprintf(id.text, sizeof id.text, LINK_SUBSCRIPTION_PREFIX "%016" PRIx64, token);
    return id;
}

/* ---- The catalogue ---- */

const struct core_definition *link_next(const struct core *map, const struct core_definition *d)
{
    u32 keyspace_count, count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &keyspace_count);

    for (u32 k = 0; k < keyspace_count; k++) {
        if (d && keyspaces[k]->id < core_definition_keyspace(d->id)) continue;
        const struct core_definition *const *all = core_definitions(map, keyspaces[k]->id, &count);
        for (u32 i = 0; i < count; i++)
            if ((core_is_link(all[i]->kind) || all[i]->kind == CORE_FORMER_SOURCE) &&
                (!d || all[i]->id > d->id))
                return all[i];
    }
    return NULL;
}

static const struct core_definition *find_named(const struct core *map, str name, bool is_link)
{
    const struct core_definition *d = link_next(map, NULL);

    while (d && (core_is_link(d->kind) != is_link || !str_equal(core_str(&d->name), name)))
        d = link_next(map, d);
    return d;
}

const struct core_definition *link_named(const struct core *map, str name)
{
    return find_named(map, name, true);
}

const struct core_definition *link_or_record_named(const struct core *map, str name)
{
    const struct core_definition *d = link_named(map, name);

    return d ? d : find_named(map, name, false);
}

struct link_side link_local_side(const struct core *map, u32 keyspace)
{
    return (struct link_side){core_cluster(map)->uuid, keyspace};
}

static bool init(struct link *l, const struct core *map, u32 keyspace, str name, str owner,
                 str text, struct problem *problem)
{
    const struct core_keyspace *k = core_keyspace(map, keyspace);
    bool has_leader = k && core_engine_traits(k)->has_leader && !core_is_bucket(k);

    *l = (struct link){.keyspace = keyspace,
                       .home = has_leader ? keyspace : CORE_KEYSPACE_DEFAULT,
                       .name = str_copy(name),
                       .owner = str_copy(owner),
                       .text = str_copy(text)};
    return link_parse(l->text, &l->definition, problem);
}

bool link_init_stored(struct link *l, const struct core *map, const struct core_definition *d)
{
    struct problem problem;
    bool is_valid = init(l, map, core_definition_keyspace(d->id), core_str(&d->name),
                         core_str(&d->owner), d->text, &problem);

    l->epoch = d->changed;
    l->made = d->made;
    l->is_record = d->kind == CORE_FORMER_SOURCE;
    if (l->is_record) return link_parse(fence_decode_record(l->text, l), &l->definition, &problem);
    l->is_restored = link_is_restored(d);
    return is_valid && l->definition.mode->kind == d->kind;
}

bool link_init_new(struct job *job, struct link *l, u32 keyspace, str name, str owner, str text)
{
    struct problem problem;

    return init(l, job_map(job), keyspace, name, owner.len ? owner : STR("default"), text,
                &problem) ||
           job_fail(job, "ERR %s", problem.text);
}

void link_done(struct link *l)
{
    str_free(&l->name);
    str_free(&l->owner);
    str_free(&l->text);
}

static struct catalogue_change define(const struct link *l)
{
    return (struct catalogue_change){.keyspace = l->keyspace,
                                     .kind = (u8)l->definition.mode->kind,
                                     .name = l->name,
                                     .epoch = l->epoch};
}

/* A runner may move the link on before this node looks, so the phase that it finds may be a later one. */
bool link_define(struct job *job, struct link *l, enum link_phase phase)
{
    struct catalogue_change change = define(l);
    struct link_definition next = l->definition;
    struct problem problem;
    struct buf text = {0};

    next.phase = phase;
    link_encode(&next, &text);
    change.text = buf_str(&text);
    change.ignores_exclusions = link_is_fence(&next);
    if (phase != LINK_PREPARING) change.owner = l->owner;
    bool is_defined = catalogue_propose(job, &change);
    buf_done(&text);
    if (!is_defined) return false;
    const struct core_definition *d = core_definition_named(job_map(job), l->keyspace, change.kind,
                                                            l->name);
    bool is_seen = d && d->changed > l->epoch && link_parse(d->text, &next, &problem) &&
                   next.token == l->definition.token;
    if (phase == LINK_PREPARING && !(is_seen && next.phase == phase))
        return job_fail(job, "TRYAGAIN another command has changed the link; try again");
    l->definition.phase = phase;
    if (is_seen && next.phase == phase) l->epoch = d->changed;
    return true;
}

bool link_undefine(struct job *job, const struct link *l)
{
    struct catalogue_change change = define(l);

    change.removes = true;
    return catalogue_propose(job, &change);
}

/* ---- Guards ---- */

static struct view_guard guard_of(u8 kind, enum link_phase phase, u64 epoch)
{
    if (phase == LINK_ENDED || (phase == LINK_YIELDED && MUTANT(switch_source_stays_writable)))
        return (struct view_guard){.epoch = epoch};
    bool is_read_only = kind == CORE_MIRROR || phase == LINK_PREPARING;
    return (struct view_guard){.epoch = epoch, .is_on = !is_read_only, .is_mirror = is_read_only};
}

struct view_guard link_guard(const struct core_definition *d)
{
    return guard_of(d->kind, link_is_restored(d) ? LINK_ENDED : link_phase_of(d), d->changed);
}

bool link_send_guard(struct job *job, const struct link *l)
{
    u8 kind = (u8)l->definition.mode->kind;

    return !core_link_owns_keyspace(kind) ||
           catalogue_send_guard(job, l->keyspace, guard_of(kind, l->definition.phase, l->epoch));
}

/* ---- The cursor ---- */

static void put_text(struct buf *out, const char *text)
{
    buf_append_u16(out, (u16)strlen(text));
    buf_append_text(out, text);
}

static void encode_cursor(const struct link_cursor *c, struct buf *out)
{
    buf_append_u8(out, c->delivered.hlc ? CURSOR_FMT_DELIVERED : CURSOR_FMT);
    buf_append_u8(out, (u8)c->stage);
    buf_append_u32(out, c->scan);
    change_place_encode(&c->place, out);
    change_place_encode(&c->applied, out);
    buf_append_u64(out, (u64)c->contact_ms);
    buf_append_u64(out, (u64)c->current_ms);
    buf_append_u64(out, c->unsent_bytes);
    buf_append_u64(out, c->changes);
    buf_append_u64(out, c->other_keys);
    put_text(out, c->error);
    put_text(out, c->scan_reason);
    if (c->delivered.hlc) change_place_encode(&c->delivered, out);
}

static void read_text(struct reader *r, char out[JOB_ERROR_BYTES])
{
    str text = reader_str(r, reader_u16(r));

    (void)snprintf(out, JOB_ERROR_BYTES, "%.*s", STR_ARG(text));
}

static bool decode_cursor(str state, struct link_cursor *c)
{
    struct reader r = reader_of(state);
    u8 fmt = reader_u8(&r), stage = reader_u8(&r);

    c->stage = (enum link_stage)stage;
    c->scan = reader_u32(&r);
    c->place = change_place_decode(&r);
    c->applied = change_place_decode(&r);
    c->contact_ms = (i64)reader_u64(&r);
    c->current_ms = (i64)reader_u64(&r);
    c->unsent_bytes = reader_u64(&r);
    c->changes = reader_u64(&r);
    c->other_keys = reader_u64(&r);
    read_text(&r, c->error);
    read_text(&r, c->scan_reason);
    if (fmt == CURSOR_FMT_DELIVERED) c->delivered = change_place_decode(&r);
    return !reader_end(&r) && fmt >= CURSOR_FMT && fmt <= CURSOR_FMT_DELIVERED &&
           stage < LINK_STAGES;
}

bool link_read_cursor(struct job *job, struct link *l)
{
    struct link_id id = link_id_of(l->definition.token);
    struct commands list = {0};
    str rest, whole, state;
    i64 count;

    COMMANDS_ADD(&list, STR("Q.CONSUMER"), STR("CURSOR"), str_of(id.text));
    if (!job_send(job, l->home, &list)) return false;
    l->cursor = (struct link_cursor){0};
    return (resp_take_number(job->replies, '*', &count, &rest) &&
            resp_take_number(rest, ':', &l->version, &rest) &&
            resp_take_bulk(&rest, &whole, &state) &&
            (!state.len || decode_cursor(state, &l->cursor))) ||
           job_reply_is_malformed(job);
}

static bool commit(struct job *job, struct link *l, struct commands *effects, const char *spare,
                   const struct link_cursor *next)
{
    struct link_id id = link_id_of(l->definition.token);
    bool has_effects = effects && effects->count;
    struct commands list = {0};
    struct buf state = {0};

    if (has_effects) {
        COMMANDS_ADD(&list, STR("MULTI"));
        commands_append(&list, effects);
    }
    if (effects) commands_done(effects);
    encode_cursor(next, &state);
    const str words[] = {STR("Q.CONSUMER"), spare ? STR("SPARE") : STR("ADVANCE"),
                         str_of(id.text),   NUMBER_STR(l->version),
                         buf_str(&state),   str_of(spare ? spare : "")};
    commands_add(&list, words, spare ? 6 : 5);
    buf_done(&state);
    if (has_effects) COMMANDS_ADD(&list, STR("EXEC"));
    if (!job_send(job, l->home, &list)) return false;
    l->cursor = *next;
    l->version++;
    return true;
}

bool link_commit(struct job *job, struct link *l, struct commands *effects,
                 const struct link_cursor *next)
{
    return commit(job, l, effects, NULL, next);
}

bool link_commit_spare(struct job *job, struct link *l, const char *what,
                       const struct link_cursor *next)
{
    return commit(job, l, NULL, what, next);
}

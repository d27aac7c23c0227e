/* See definitions.h. The row: docs/formats/core.md. */
#include "model/core/core_internal.h"

#include "base/problem.h"
#include "base/search.h"
#include "model/core/buckets.h"
#include "model/core/flows.h"

#define ROW_FMT                 1
#define RECORDS_OF_DELETED_MAX  1024
#define EXTERNAL_OF_DELETED_MAX 32 /* of one source, whose users may cause any number */

/* ---- Rows ---- */

static void put_text(struct buf *out, const struct core_text *t)
{
    buf_append_u8(out, t->len);
    buf_append_str(out, core_str(t));
}

static struct core_text text_of(str s)
{
    struct core_text t = {.len = (u8)s.len};

    assert(s.len <= CORE_TEXT_BYTES_MAX);
    mem_copy(t.bytes, s.at, s.len);
    return t;
}

void core_definition_encode(const struct core_definition *d, struct buf *out)
{
    buf_append_u8(out, ROW_FMT);
    buf_append_u64(out, d->id);
    buf_append_u8(out, d->kind);
    buf_append_u64(out, d->made);
    buf_append_u64(out, d->changed);
    put_text(out, &d->name);
    put_text(out, &d->owner);
    buf_append_u32(out, (u32)d->text.len);
    buf_append_str(out, d->text);
}

err core_definition_decode(str row, struct core_definition *out)
{
    struct reader r = reader_of(row);

    if (reader_u8(&r) != ROW_FMT) return ERR_UNSUPPORTED;
    out->id = reader_u64(&r);
    out->kind = reader_u8(&r);
    out->made = reader_u64(&r);
    out->changed = reader_u64(&r);
    out->name = text_of(reader_str(&r, reader_u8(&r)));
    out->owner = text_of(reader_str(&r, reader_u8(&r)));
    out->text = reader_str(&r, reader_u32(&r));
    if (reader_end(&r) || !out->kind) return ERR_CORRUPT;
    return out->kind < CORE_DEFINITION_KINDS ? OK : ERR_UNSUPPORTED;
}

void core_definition_free(struct core_definition *d)
{
    str_free(&d->text);
    mem_free(d);
}

/* ---- Reads ---- */

static u32 place_of(const struct core *c, u64 id)
{
    u32 at;

    LOWER_BOUND(at, c->definition_count, c->definitions[at]->id < id);
    return at;
}

struct core_definition *core_find_definition(const struct core *c, u64 id)
{
    u32 at = place_of(c, id);

    return at < c->definition_count && c->definitions[at]->id == id ? c->definitions[at] : NULL;
}

const struct core_definition *const *core_definitions(const struct core *c, u32 keyspace,
                                                      u32 *count)
{
    u32 first = place_of(c, (u64)keyspace << 32), end;

    LOWER_BOUND(end, c->definition_count,
                core_definition_keyspace(c->definitions[end]->id) <= keyspace);
    *count = end - first;
    return *count ? (const struct core_definition *const *)c->definitions + first : NULL;
}

const struct core_definition *core_definition_named(const struct core *c, u32 keyspace, u8 kind,
                                                    str name)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(c, keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == kind && str_equal(core_str(&all[i]->name), name)) return all[i];
    return NULL;
}

const struct core_definition *core_index_named(const struct core *c, u32 keyspace, str name)
{
    const struct core_definition *index = core_definition_named(c, keyspace, CORE_INDEX, name);
    const struct core_definition *alias =
        index ? NULL : core_definition_named(c, keyspace, CORE_INDEX_ALIAS, name);

    return alias ? core_definition_named(c, keyspace, CORE_INDEX, alias->text) : index;
}

/* `kinds` has a bit for each. */
static const struct core_definition *first_among(const struct core *c, u32 keyspace, u64 kinds)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(c, keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (kinds & BIT(all[i]->kind)) return all[i];
    return NULL;
}

bool core_has_definition(const struct core *c, u32 keyspace, u8 kind)
{
    return first_among(c, keyspace, BIT(kind));
}

const struct core_definition *core_view_of(const struct core *c, u32 keyspace)
{
    return first_among(c, keyspace, BIT(CORE_VIEW));
}

const struct core_definition *core_origin_of(const struct core *c, u32 keyspace)
{
    return first_among(c, keyspace, BIT(CORE_ORIGIN) | BIT(CORE_CACHE_LINK));
}

static const struct core_definition *owner_of(const struct core *c, u32 keyspace)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(c, keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (core_kind(all[i]->kind)->ownership == KIND_OWNS_KEYSPACE) return all[i];
    return NULL;
}

const struct core_definition *core_owning_link_of(const struct core *c, u32 keyspace)
{
    const struct core_definition *owner = owner_of(c, keyspace);

    return owner && core_is_link(owner->kind) ? owner : NULL;
}

/* ---- The command ---- */

void core_remove_definition(struct core_call *call, u64 id)
{
    core_note_gone(call, CORE_DEFINITION, id);
    core_drop_definition(call->core, core_find_definition(call->core, id));
}

void core_drop_definitions_of(struct core_call *call, u32 keyspace)
{
    const struct core_keyspace *k = core_keyspace(call->core, keyspace);
    u32 count;

    core_record_copies(call, k, NULL);
    (void)core_definitions(call->core, keyspace, &count);
    for (u32 i = count; i-- > 0;)
        core_remove_definition(call, core_definitions(call->core, keyspace, &count)[i]->id);
}

/* The partitions of a bucket can refuse the requests of older maps by the bucket's epoch. */
static void raise_epoch_of_bucket(struct core_call *call)
{
    struct core_keyspace *k = core_find_keyspace(call->core, call->cmd->keyspace);

    if (core_is_bucket(k)) core_save_keyspace(call, k);
}

static void drop_with_aliases(struct core_call *call, const struct core_definition *d)
{
    struct core *c = call->core;
    u32 keyspace = call->cmd->keyspace, first = place_of(c, (u64)keyspace << 32), count;

    (void)core_definitions(c, keyspace, &count);
    for (u32 at = first + count; d->kind == CORE_INDEX && at-- > first;)
        if (c->definitions[at]->kind == CORE_INDEX_ALIAS &&
            str_equal(c->definitions[at]->text, core_str(&d->name)))
            core_remove_definition(call, c->definitions[at]->id);
    core_record_copies(call, core_keyspace(c, keyspace), d);
    core_remove_definition(call, d->id);
    raise_epoch_of_bucket(call);
}

static void drop_all_of_kind(struct core_call *call)
{
    for (u32 count, at = 0;;) {
        const struct core_definition *const *all = core_definitions(call->core, call->cmd->keyspace,
                                                                    &count);
        if (at >= count) return;
        bool drops = all[at]->kind == call->cmd->kind;
        if (drops) drop_with_aliases(call, all[at]);
        at = drops ? 0 : at + 1;
    }
}

static u32 class_of(const struct core_keyspace *k) /* enum kind_keyspaces, or 0 */
{
    if (core_is_bucket(k)) return KIND_IN_BUCKET;
    if (k->id == CORE_KEYSPACE) return KIND_IN_CORE;
    if (k->settings[CORE_MODEL] != CORE_MODEL_REDIS) return 0;
    return core_engine_traits(k)->has_leader ? KIND_IN_REDIS : KIND_IN_LEADERLESS;
}

/* Topics and etcd keyspaces have no class, and no definitions but copy records. */
static bool allows_kind(const struct core_keyspace *k, u8 kind)
{
    return class_of(k) ? core_kind(kind)->keyspaces & class_of(k) : kind == CORE_COPY;
}

static bool keyspace_fits(struct core_call *call)
{
    const struct core_command *cmd = call->cmd;
    const struct core_keyspace *k = core_find_keyspace(call->core, cmd->keyspace);
    const struct core_kind *kind = core_kind(cmd->kind);

    if (call->core->cluster.version < 3)
        core_refuse(
            call, CORE_VERSION,
            "definitions need format level 3: upgrade all nodes, then run `quorate version raise`");
    else if (!kind || kind->level > call->core->cluster.version ||
             !(cmd->name.len || cmd->flags & CORE_UNDEFINE))
        core_refuse(call, CORE_INVALID, "a definition needs a known kind and a name");
    else if (!k || core_is_gone_for_clients(call->core, k->id))
        core_refuse(call, CORE_NO_SUCH, "there is no keyspace %u", cmd->keyspace);
    else if (!allows_kind(k, cmd->kind))
        core_refuse(call, CORE_INVALID,
                    "the %s needs a linearizable Redis keyspace with leader=yes", kind->noun);
    else if (k->settings[CORE_SUBJECTS] && !(cmd->flags & CORE_UNDEFINE) &&
             kind->subjects == KIND_REVIVES_SUBJECTS)
        core_refuse(call, CORE_INVALID,
                    "a keyspace with subjects can have no %s, which would bring erased keys back",
                    kind->noun);
    return call->status == CORE_OK;
}

static bool is_expected(struct core_call *call, const struct core_definition *d)
{
    const struct core_command *cmd = call->cmd;
    const char *kind = core_kind(cmd->kind)->noun;

    if (!d && (cmd->epoch || cmd->flags & CORE_UNDEFINE))
        core_refuse(call, CORE_NO_SUCH, "there is no such %s", kind);
    else if (d && !cmd->epoch)
        core_refuse(call, CORE_EXISTS, "the keyspace has another %s of that name", kind);
    else if (d && d->changed != cmd->epoch)
        core_refuse(call, CORE_STALE, "the %s was changed meanwhile; try again", kind);
    return call->status == CORE_OK;
}

static void refuse_second_owner(struct core_call *call, const struct core_definition *owner)
{
    u32 pair = BIT(call->cmd->kind) | BIT(owner->kind);

    if (pair == BIT(CORE_VIEW))
        core_refuse(call, CORE_EXISTS, "this keyspace is a view already");
    else if (pair == (BIT(CORE_VIEW) | BIT(CORE_ORIGIN)))
        core_refuse(call, CORE_INVALID, "a keyspace cannot be a view and have an origin");
    else if (pair != BIT(CORE_ORIGIN)) /* level 3 relies on the origin's fixed name */
        core_refuse(call, CORE_INVALID,
                    "a keyspace can be only one of a view, a mirror and a cache, and this one has "
                    "the %s '%.*s'",
                    core_kind(owner->kind)->noun, STR_ARG(core_str(&owner->name)));
}

static bool fits_other_definitions(struct core_call *call)
{
    const struct core_command *cmd = call->cmd;
    const struct core_definition *owner = owner_of(call->core, cmd->keyspace);
    struct problem problem = {0};

    if (core_bucket_link(call->core, cmd->keyspace))
        core_refuse(call, CORE_EXISTS, "this bucket has a link already");
    else if (owner && core_kind(cmd->kind)->ownership == KIND_OWNS_KEYSPACE)
        refuse_second_owner(call, owner);
    else if (call->core->cluster.version >= 4 && !core_kinds_allow(call->core, cmd, &problem))
        core_refuse(call, CORE_INVALID, "%s", problem.text);
    return call->status == CORE_OK;
}

static u32 count_copy_records(const struct core *c, u32 keyspace)
{
    u32 count, records = 0;
    const struct core_definition *const *all = core_definitions(c, keyspace, &count);

    for (u32 i = 0; i < count; i++) records += all[i]->kind == CORE_COPY;
    return records;
}

u32 core_count_definitions(const struct core *c, u32 keyspace)
{
    u32 count;

    (void)core_definitions(c, keyspace, &count);
    return count - count_copy_records(c, keyspace);
}

u64 core_catalogue_bytes(const struct core *c, const struct core_definition *except)
{
    u64 bytes = 0;

    for (u32 i = 0; i < c->definition_count; i++)
        if (c->definitions[i] != except)
            bytes += 2 * sizeof(struct core_text) + c->definitions[i]->text.len;
    return bytes;
}

static bool has_room(struct core_call *call, const struct core_definition *old)
{
    const struct core *c = call->core;
    u64 bytes = call->cmd->key.len + core_catalogue_bytes(c, old);

    if (call->cmd->key.len > CORE_DEFINITION_BYTES_MAX)
        core_refuse(call, CORE_LIMIT, "a definition has at most %zu bytes",
                    CORE_DEFINITION_BYTES_MAX);
    else if (!old && core_count_definitions(c, call->cmd->keyspace) == CORE_DEFINITIONS_MAX)
        core_refuse(call, CORE_LIMIT, "a keyspace has at most %d definitions",
                    CORE_DEFINITIONS_MAX);
    else if (bytes > CORE_CATALOGUE_BYTES_MAX)
        core_refuse(call, CORE_LIMIT, "the definitions of all keyspaces have at most %zu bytes",
                    CORE_CATALOGUE_BYTES_MAX);
    return call->status == CORE_OK;
}

static struct core_definition *add(struct core_call *call, u32 keyspace, u8 kind, str name)
{
    struct core *c = call->core;
    struct core_definition *d = mem_zalloc(sizeof *d);

    d->made = c->cluster.epoch + !call->stamped; /* that of this command */
    for (u32 low = (u32)d->made; !d->id || core_find_definition(c, d->id); low++)
        d->id = (u64)keyspace << 32 | low;
    d->kind = kind;
    d->name = text_of(name);
    u32 at = place_of(c, d->id);
    c->definitions = mem_insert((void *)c->definitions, at, &c->definition_count,
                                &c->definition_cap, sizeof *c->definitions);
    return c->definitions[at] = d;
}

static void add_record(struct core_call *call, u32 keyspace, str owner, str label, str cause)
{
    struct core_definition *d = add(call, keyspace, CORE_COPY, label);

    d->owner = text_of(owner);
    d->text = str_copy(str_from(cause.at, size_min(cause.len, CORE_TEXT_BYTES_MAX)));
    core_save_definition(call, d);
}

void core_add_copy_record(struct core_call *call, u32 keyspace, str label, str cause)
{
    if (!label.len || !core_lacks_copy_record(call->core, keyspace, label)) return;
    if (!core_has_room_for_copy(call->core, keyspace, label)) label = STR(COPY_OVERFLOW);
    add_record(call, keyspace, STR(""), label, cause);
}

static bool has_record_of_deleted(const struct core *c, str source, str label)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(c, CORE_KEYSPACE, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_COPY && str_equal(core_str(&all[i]->owner), source) &&
            str_equal(core_str(&all[i]->name), label))
            return true;
    return false;
}

static u32 count_external_of_deleted(const struct core *c, str source)
{
    u32 count, records = 0;
    const struct core_definition *const *all = core_definitions(c, CORE_KEYSPACE, &count);

    for (u32 i = 0; i < count; i++)
        records += all[i]->kind == CORE_COPY && str_equal(core_str(&all[i]->owner), source) &&
                   str_begins(core_str(&all[i]->name), STR(COPY_EXTERNAL));
    return records;
}

void core_add_record_of_deleted(struct core_call *call, str source, str label, str cause)
{
    if (str_begins(label, STR(COPY_EXTERNAL)) &&
        !has_record_of_deleted(call->core, source, label) &&
        count_external_of_deleted(call->core, source) >= EXTERNAL_OF_DELETED_MAX)
        label = STR(COPY_OVERFLOW);
    if (has_record_of_deleted(call->core, source, label)) return;
    if (count_copy_records(call->core, CORE_KEYSPACE) < RECORDS_OF_DELETED_MAX)
        add_record(call, CORE_KEYSPACE, source, label, cause);
    else if (!has_record_of_deleted(call->core, STR(""), STR(COPY_OVERFLOW)))
        add_record(call, CORE_KEYSPACE, STR(""), STR(COPY_OVERFLOW), STR("a deleted keyspace"));
}

void core_do_define(struct core_call *call)
{
    const struct core_command *cmd = call->cmd;
    struct core *c = call->core;

    if (!keyspace_fits(call)) return;
    if (cmd->kind ==
        CORE_COPY) { /* any node may propose this kind, so no command removes a record */
        core_add_copy_record(call, cmd->keyspace, cmd->name, cmd->key);
        return;
    }
    if (!cmd->name.len) {
        drop_all_of_kind(call);
        return;
    }
    const struct core_definition *old = core_definition_named(c, cmd->keyspace, cmd->kind,
                                                              cmd->name);
    if (old && cmd->flags & CORE_SAME_IS_FINE && str_equal(old->text, cmd->key)) return;
    if (!is_expected(call, old)) return;
    if (old && cmd->flags & CORE_UNDEFINE) {
        drop_with_aliases(call, old);
        return;
    }
    if (cmd->kind == CORE_INDEX_ALIAS &&
        !core_definition_named(c, cmd->keyspace, CORE_INDEX, cmd->key)) {
        core_refuse(call, CORE_NO_SUCH, "there is no such index");
        return;
    }
    if (!old && !fits_other_definitions(call)) return;
    if (!core_residency_allows_definition(call)) return;
    if (!has_room(call, old)) return;
    struct core_definition *d = old ? core_find_definition(c, old->id)
                                    : add(call, cmd->keyspace, cmd->kind, cmd->name);
    d->owner = text_of(cmd->owner);
    str_free(&d->text);
    d->text = str_copy(cmd->key);
    core_save_definition(call, d);
    raise_epoch_of_bucket(call);
}

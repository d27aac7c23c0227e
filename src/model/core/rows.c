/* The objects to bytes and back: docs/formats/core.md. One encoding per object, the same in the
 * store, in deltas and in replies; a decoder accepts nothing that its encoder would not write. */
#include "model/core/core_internal.h"

#include "base/bytes.h"

#define ROW_FMT 1
#define ROW_FMT_EXTENDED 2 /* level 3; only for a row that format 1 cannot hold */
#define ROW_FMT_CHUNK_GROUP 3 /* level 3: format 1, and the position of each member */
#define ROW_FMT_LINEAGE 4 /* level 4: a prefix of a keyspace's row */
#define ROW_FMT_TOPIC_IDS 5 /* level 4: a prefix of the cluster's row */

/* As of the first release, whose rows always have so many. */
#define CLUSTER_SETTINGS_FIRST  (CORE_SPLIT_LOAD + 1)
#define KEYSPACE_SETTINGS_FIRST (CORE_LEVEL + 1)

static void put_uuid(struct buf *out, const struct core_uuid *u)
{
    buf_append(out, u->bytes, 16);
}

static void get_uuid(struct reader *r, struct core_uuid *out)
{
    str bytes = reader_str(r, 16);
    if (bytes.len) memcpy(out->bytes, bytes.at, 16);
}

static void put_text(struct buf *out, const struct core_text *t)
{
    buf_append_u8(out, t->len);
    buf_append_str(out, core_str(t));
}

static void get_text(struct reader *r, struct core_text *out)
{
    str s = reader_str(r, reader_u8(r));
    out->len = (u8)s.len;
    mem_copy(out->bytes, s.at, s.len);
}

static void put_settings(struct buf *out, const u64 *values, u32 count)
{
    buf_append_u8(out, (u8)count);
    for (u32 i = 0; i < count; i++) buf_append_u64(out, values[i]);
}

/* Those that came later are written from the first on that was set: until then rows are as older programs write and read
 * them. */
static u32 settings_told(const u64 *values, const u64 *normal, u32 count, u32 first_ones)
{
    while (count > first_ones && values[count - 1] == normal[count - 1]) count--;
    return count;
}

/* Fewer than known: the rest has its defaults. False: more, by a newer program. */
static bool get_settings(struct reader *r, u64 *values, u32 count)
{
    u32 given = reader_u8(r);

    if (given > count) return false;
    for (u32 i = 0; i < given && !r->bad; i++) values[i] = reader_u64(r);
    return true;
}

static err finish(const struct reader *r)
{
    return r->bad || reader_left(r) ? ERR_CORRUPT : OK;
}

void core_cluster_encode(const struct core_cluster *o, struct buf *out)
{
    u64 normal[CORE_CLUSTER_SETTINGS];

    core_settings_default(normal);
    if (o->next_topic_part) {
        buf_append_u8(out, ROW_FMT_TOPIC_IDS);
        buf_append_u64(out, o->next_topic_part);
    }
    buf_append_u8(out, o->topic_defaults.is_set ? ROW_FMT_EXTENDED : ROW_FMT);
    put_uuid(out, &o->uuid);
    buf_append_u32(out, o->version);
    buf_append_u64(out, o->epoch);
    buf_append_u32(out, o->next_node);
    buf_append_u32(out, o->next_keyspace);
    buf_append_u64(out, o->next_part);
    put_settings(out, o->next_id, CORE_ID_KINDS);
    put_settings(out, o->settings, settings_told(o->settings, normal, CORE_CLUSTER_SETTINGS, CLUSTER_SETTINGS_FIRST));
    if (o->topic_defaults.is_set) core_topic_config_encode(&o->topic_defaults, out);
}

err core_cluster_decode(str row, struct core_cluster *out)
{
    struct reader r = reader_of(row);

    *out = (struct core_cluster){0};
    core_settings_default(out->settings);
    for (u32 i = 0; i < CORE_ID_KINDS; i++) out->next_id[i] = 1;
    u8 fmt = reader_u8(&r);
    if (fmt == ROW_FMT_TOPIC_IDS) {
        out->next_topic_part = reader_u64(&r);
        r.bad |= !out->next_topic_part;
        fmt = reader_u8(&r);
    }
    if (fmt != ROW_FMT && fmt != ROW_FMT_EXTENDED) return ERR_UNSUPPORTED;
    get_uuid(&r, &out->uuid);
    out->version = reader_u32(&r);
    out->epoch = reader_u64(&r);
    out->next_node = reader_u32(&r);
    out->next_keyspace = reader_u32(&r);
    out->next_part = reader_u64(&r);
    if (!get_settings(&r, out->next_id, CORE_ID_KINDS)) return ERR_UNSUPPORTED;
    if (!get_settings(&r, out->settings, CORE_CLUSTER_SETTINGS)) return ERR_UNSUPPORTED;
    if (fmt == ROW_FMT) return finish(&r);
    if (!core_topic_config_decode(&r, &out->topic_defaults)) return ERR_UNSUPPORTED;
    return out->topic_defaults.is_set ? finish(&r) : ERR_CORRUPT;
}

void core_node_encode(const struct core_node *o, struct buf *out)
{
    bool is_fixed = listeners_are_fixed(&o->listeners);

    buf_append_u8(out, is_fixed ? ROW_FMT : ROW_FMT_EXTENDED);
    buf_append_u32(out, o->id);
    put_uuid(out, &o->incarnation);
    buf_append_u8(out, o->state);
    buf_append_u64(out, o->changed);
    buf_append_u32(out, o->version_min);
    buf_append_u32(out, o->version_max);
    put_text(out, &o->peer);
    if (is_fixed)
        listeners_encode_fixed(&o->listeners, out);
    else
        listeners_encode(&o->listeners, out);
    put_text(out, &o->rack);
}

err core_node_decode(str row, struct core_node *out)
{
    struct reader r = reader_of(row);

    *out = (struct core_node){0};
    u8 fmt = reader_u8(&r);
    if (fmt != ROW_FMT && fmt != ROW_FMT_EXTENDED) return ERR_UNSUPPORTED;
    out->id = reader_u32(&r);
    get_uuid(&r, &out->incarnation);
    out->state = reader_u8(&r);
    out->changed = reader_u64(&r);
    out->version_min = reader_u32(&r);
    out->version_max = reader_u32(&r);
    get_text(&r, &out->peer);
    if (fmt == ROW_FMT)
        listeners_decode_fixed(&r, &out->listeners);
    else
        listeners_decode(&r, &out->listeners);
    if (listeners_are_fixed(&out->listeners) != (fmt == ROW_FMT)) return ERR_CORRUPT;
    get_text(&r, &out->rack);
    if (out->state < CORE_JOINING || out->state > CORE_REMOVED || out->id == 0) return ERR_CORRUPT;
    return finish(&r);
}

static u8 count_texts(const struct core_keyspace *k)
{
    u8 count = 0;

    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++)
        if (k->texts[s].len) count++;
    return count;
}

static void put_texts(struct buf *out, const struct core_keyspace *k)
{
    buf_append_u8(out, count_texts(k));
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++) {
        if (!k->texts[s].len) continue;
        assert(k->texts[s].len <= CORE_TEXT_BYTES_MAX);
        buf_append_u8(out, (u8)s);
        buf_append_u8(out, (u8)k->texts[s].len);
        buf_append_str(out, k->texts[s]);
    }
}

/* False: the row has a setting of a newer program. */
static bool get_texts(struct reader *r, struct core_keyspace *out)
{
    u32 count = reader_u8(r), least = 0;

    if (count == 0) r->bad = true;
    for (u32 i = 0; i < count && !r->bad; i++) {
        u32 s = reader_u8(r);
        if (s >= CORE_TEXT_SETTINGS) return false;
        out->texts[s] = reader_str(r, reader_u8(r));
        if (s < least || !out->texts[s].len || !core_text_is_valid(out->texts[s])) r->bad = true;
        least = s + 1;
    }
    return true;
}

static bool needs_lineage_prefix(const struct core_keyspace *k)
{
    return k->number || k->lineage || k->hidden || k->restore_state || k->first_term;
}

static void put_lineage_prefix(struct buf *out, const struct core_keyspace *k)
{
    buf_append_u8(out, ROW_FMT_LINEAGE);
    buf_append_u32(out, k->number);
    buf_append_u64(out, k->lineage);
    buf_append_u8(out, k->hidden);
    buf_append_u8(out, k->restore_state);
    buf_append_u32(out, k->first_term);
    if (!k->hidden) return;
    buf_append_u64(out, k->hidden_us);
    put_text(out, &k->public_name);
}

static void get_lineage_prefix(struct reader *r, struct core_keyspace *out)
{
    out->number = reader_u32(r);
    out->lineage = reader_u64(r);
    out->hidden = reader_u8(r);
    out->restore_state = reader_u8(r);
    out->first_term = reader_u32(r);
    r->bad |= out->restore_state >= CORE_RESTORE_STATES;
    if (!needs_lineage_prefix(out) || out->hidden >= CORE_HIDDEN_STATES) r->bad = true;
    if (!out->hidden) return;
    out->hidden_us = reader_u64(r);
    get_text(r, &out->public_name);
}

void core_keyspace_encode(const struct core_keyspace *o, struct buf *out)
{
    u64 normal[CORE_KEYSPACE_SETTINGS];
    bool has_texts = count_texts(o) > 0;

    core_keyspace_settings_default(normal);
    if (needs_lineage_prefix(o)) put_lineage_prefix(out, o);
    buf_append_u8(out, has_texts ? ROW_FMT_EXTENDED : ROW_FMT);
    buf_append_u32(out, o->id);
    buf_append_u64(out, o->changed);
    buf_append_u8(out, o->accepted_risk);
    put_text(out, &o->name);
    put_settings(out, o->settings, settings_told(o->settings, normal, CORE_KEYSPACE_SETTINGS, KEYSPACE_SETTINGS_FIRST));
    if (has_texts) put_texts(out, o);
    if (o->settings[CORE_MODEL] == CORE_MODEL_TOPIC) {
        put_uuid(out, &o->topic_id);
        buf_append_u64(out, o->topic_since);
        core_topic_config_encode(&o->topic_config, out);
    }
    if (o->settings[CORE_MODEL] == CORE_MODEL_BUCKET) buf_append_u64(out, o->created_us);
    if (o->settings[CORE_MODEL] == CORE_MODEL_POOL) put_uuid(out, &o->name_key);
    if (o->key.len) put_text(out, &o->key);
}

err core_keyspace_decode(str row, struct core_keyspace *out)
{
    struct reader r = reader_of(row);

    *out = (struct core_keyspace){0};
    core_keyspace_settings_default(out->settings);
    u8 fmt = reader_u8(&r);
    if (fmt == ROW_FMT_LINEAGE) {
        get_lineage_prefix(&r, out);
        fmt = reader_u8(&r);
        if (r.bad) return ERR_CORRUPT;
    }
    if (fmt != ROW_FMT && fmt != ROW_FMT_EXTENDED) return ERR_UNSUPPORTED;
    out->id = reader_u32(&r);
    out->changed = reader_u64(&r);
    u8 risk = reader_u8(&r);
    out->accepted_risk = risk == 1;
    get_text(&r, &out->name);
    if (!get_settings(&r, out->settings, CORE_KEYSPACE_SETTINGS)) return ERR_UNSUPPORTED;
    if (!r.bad && !core_model_at(out->settings[CORE_MODEL])) return ERR_UNSUPPORTED;
    if (fmt == ROW_FMT_EXTENDED && !get_texts(&r, out)) return ERR_UNSUPPORTED;
    if (out->settings[CORE_MODEL] == CORE_MODEL_TOPIC) {
        get_uuid(&r, &out->topic_id);
        out->topic_since = reader_u64(&r);
        if (!core_topic_config_decode(&r, &out->topic_config)) return ERR_UNSUPPORTED;
    }
    if (out->settings[CORE_MODEL] == CORE_MODEL_BUCKET) out->created_us = reader_u64(&r);
    if (out->settings[CORE_MODEL] == CORE_MODEL_POOL) get_uuid(&r, &out->name_key);
    if (!core_code_is_valid(out->settings[CORE_CODE])) return ERR_CORRUPT;
    bool has_key = reader_left(&r) > 0;
    if (has_key) get_text(&r, &out->key);
    if (out->id == 0 || risk > 1 || (has_key && out->key.len <= CORE_KEY_NAME_BYTES)) return ERR_CORRUPT;
    return finish(&r);
}

void core_kept_key_encode(const struct core_kept_key *o, struct buf *out)
{
    buf_append_u8(out, ROW_FMT);
    buf_append_u64(out, o->id);
    buf_append_u64(out, o->changed);
    buf_append_u64(out, o->lineage);
    put_text(out, &o->label);
    put_text(out, &o->key);
}

err core_kept_key_decode(str row, struct core_kept_key *out)
{
    struct reader r = reader_of(row);

    if (reader_u8(&r) != ROW_FMT) return ERR_UNSUPPORTED;
    *out = (struct core_kept_key){.id = reader_u64(&r)};
    out->changed = reader_u64(&r);
    out->lineage = reader_u64(&r);
    get_text(&r, &out->label);
    get_text(&r, &out->key);
    return out->key.len >= CORE_KEY_NAME_BYTES ? finish(&r) : ERR_CORRUPT;
}

void core_deleted_name_encode(const struct core_deleted_name *o, struct buf *out)
{
    buf_append_u8(out, ROW_FMT);
    buf_append_u64(out, o->id);
    buf_append_u64(out, o->changed);
    buf_append_u64(out, o->deleted_us);
}

err core_deleted_name_decode(str row, struct core_deleted_name *out)
{
    struct reader r = reader_of(row);

    if (reader_u8(&r) != ROW_FMT) return ERR_UNSUPPORTED;
    out->id = reader_u64(&r);
    out->changed = reader_u64(&r);
    out->deleted_us = reader_u64(&r);
    return finish(&r);
}

void core_user_encode(const struct core_user *o, struct buf *out)
{
    buf_append_u8(out, ROW_FMT);
    buf_append_u64(out, o->id);
    buf_append_u8(out, o->is_role);
    buf_append_u64(out, o->made);
    buf_append_u64(out, o->changed);
    put_text(out, &o->name);
    buf_append_u16(out, (u16)o->rules.len);
    buf_append_str(out, o->rules);
}

err core_user_decode(str row, struct core_user *out)
{
    struct reader r = reader_of(row);

    *out = (struct core_user){0};
    if (reader_u8(&r) != ROW_FMT) return ERR_UNSUPPORTED;
    out->id = reader_u64(&r);
    u8 is_role = reader_u8(&r);
    out->is_role = is_role == 1;
    out->made = reader_u64(&r);
    out->changed = reader_u64(&r);
    get_text(&r, &out->name);
    out->rules = reader_str(&r, reader_u16(&r));
    if (is_role > 1 || r.bad || out->rules.len == 0 || out->id != core_user_id(out->is_role, core_str(&out->name)))
        return ERR_CORRUPT;
    return finish(&r);
}

/* ---- a partition ---- */

static void put_key(struct buf *out, str key)
{
    assert(key.len <= CORE_KEY_BYTES_MAX);
    buf_append_u16(out, (u16)key.len);
    buf_append_str(out, key);
}

static str get_key(struct reader *r)
{
    str key = reader_str(r, reader_u16(r));

    if (key.len > CORE_KEY_BYTES_MAX) r->bad = true;
    return key;
}

static void put_op(struct buf *out, const struct core_op *op)
{
    buf_append_u8(out, op->kind);
    if (op->kind == CORE_OP_NONE) return;
    buf_append_u8(out, op->step);
    buf_append_u32(out, op->kind == CORE_OP_SPLIT ? op->upper_prefers : op->in);
    buf_append_u32(out, op->out);
    buf_append_u64(out, op->other);
    buf_append_u16(out, op->slot);
    put_key(out, op->key);
    buf_append_u64(out, op->begun);
}

static void get_op(struct reader *r, struct core_op *op)
{
    op->kind = reader_u8(r);
    if (op->kind == CORE_OP_NONE) return;
    op->step = reader_u8(r);
    *(op->kind == CORE_OP_SPLIT ? &op->upper_prefers : &op->in) = reader_u32(r);
    op->out = reader_u32(r);
    op->other = reader_u64(r);
    op->slot = reader_u16(r);
    op->key = get_key(r);
    op->begun = reader_u64(r);
    if (op->kind >= CORE_OP_KINDS || op->step == 0 || op->step >= CORE_STEPS) r->bad = true;
}

void core_part_encode(const struct core_part *o, struct buf *out)
{
    buf_append_u8(out, o->is_chunk_group ? ROW_FMT_CHUNK_GROUP : o->assigned_count ? ROW_FMT_EXTENDED : ROW_FMT);
    buf_append_u64(out, o->id);
    buf_append_u32(out, o->keyspace);
    buf_append_u64(out, o->epoch);
    buf_append_u64(out, o->changed);
    buf_append_u8(out, o->is_range);
    if (o->is_range) {
        put_key(out, o->from);
        put_key(out, o->to);
    } else {
        buf_append_u16(out, o->slot_first);
        buf_append_u16(out, o->slot_last);
    }
    buf_append_u32(out, o->next_replica);
    buf_append_u8(out, (u8)o->member_count);
    for (u32 i = 0; i < o->member_count; i++) {
        const struct core_member *m = &o->members[i];
        buf_append_u32(out, m->replica);
        buf_append_u32(out, m->node);
        put_uuid(out, &m->incarnation);
        buf_append_u8(out, m->role);
        if (o->is_chunk_group) buf_append_u8(out, m->position);
    }
    buf_append_u64(out, o->leader_term);
    buf_append_u32(out, o->leader);
    buf_append_u32(out, o->prefer_node);
    put_op(out, &o->op);
    if (o->assigned_count) buf_append_u8(out, (u8)o->assigned_count);
    for (u32 i = 0; i < o->assigned_count; i++) buf_append_u32(out, o->assigned[i]);
}

static void get_assigned(struct reader *r, struct core_part *out)
{
    u32 count = reader_u8(r);

    if (count == 0 || count > CORE_VOTERS_MAX) r->bad = true;
    while (!r->bad && out->assigned_count < count) out->assigned[out->assigned_count++] = reader_u32(r);
}

static void get_members(struct reader *r, struct core_part *out)
{
    u32 last = 0;

    out->next_replica = reader_u32(r);
    out->member_count = reader_u8(r);
    if (out->member_count == 0 || out->member_count > ARRAY_LEN(out->members)) {
        r->bad = true;
        return;
    }
    for (u32 i = 0; i < out->member_count; i++) {
        struct core_member *m = &out->members[i];
        m->replica = reader_u32(r);
        m->node = reader_u32(r);
        get_uuid(r, &m->incarnation);
        m->role = reader_u8(r);
        if (out->is_chunk_group) m->position = reader_u8(r);
        if (m->position >= CORE_CHUNK_MEMBERS_MAX - 1) r->bad = true;
        if (m->replica <= last || m->replica >= out->next_replica) r->bad = true;
        if (m->role < CORE_LEARNER || m->role > CORE_OBSERVER) r->bad = true;
        last = m->replica;
    }
    if (out->member_count > core_part_members_max(out)) r->bad = true;
}

err core_part_decode(str row, struct core_part *out)
{
    struct reader r = reader_of(row);

    *out = (struct core_part){0};
    u8 fmt = reader_u8(&r);
    if (fmt < ROW_FMT || fmt > ROW_FMT_CHUNK_GROUP) return ERR_UNSUPPORTED;
    out->is_chunk_group = fmt == ROW_FMT_CHUNK_GROUP;
    out->id = reader_u64(&r);
    out->keyspace = reader_u32(&r);
    out->epoch = reader_u64(&r);
    out->changed = reader_u64(&r);
    u8 is_range = reader_u8(&r);
    out->is_range = is_range == 1;
    if (is_range > 1) return ERR_CORRUPT;
    if (out->is_range) {
        out->from = get_key(&r);
        out->to = get_key(&r);
    } else {
        out->slot_first = reader_u16(&r);
        out->slot_last = reader_u16(&r);
        if (out->slot_first > out->slot_last || out->slot_last >= SLOTS) r.bad = true;
    }
    get_members(&r, out);
    out->leader_term = reader_u64(&r);
    out->leader = reader_u32(&r);
    out->prefer_node = reader_u32(&r);
    get_op(&r, &out->op);
    if (fmt == ROW_FMT_EXTENDED) get_assigned(&r, out);
    bool fits = out->id && !r.bad && !reader_left(&r);
    if (fits && out->is_range && out->to.len && str_compare(out->from, out->to) >= 0) fits = false;
    if (!fits) {
        out->from = out->to = out->op.key = (str){0}; /* borrowed so far */
        return ERR_CORRUPT;
    }
    out->from = str_copy(out->from);
    out->to = str_copy(out->to);
    out->op.key = str_copy(out->op.key);
    return OK;
}

void core_part_done(struct core_part *p)
{
    mem_free((void *)(uintptr_t)p->from.at);
    mem_free((void *)(uintptr_t)p->to.at);
    mem_free((void *)(uintptr_t)p->op.key.at);
    p->from = p->to = p->op.key = (str){0};
}

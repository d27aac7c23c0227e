/* See records.h. */
#include "model/coordinator/codec.h"

static void group_fields(struct codec c, struct coordinator_group *g)
{
    codec_str(c, &g->id);
    codec_below(c, &g->type, COORDINATOR_GROUP_TYPES);
    codec_below(c, &g->phase, COORDINATOR_PHASES);
    CODEC_FIXED(c, g->epoch);
    CODEC_FIXED(c, g->phase_us);
    codec_str(c, &g->protocol_type);
    codec_str(c, &g->protocol);
    codec_str(c, &g->leader);
    CODEC_FIXED(c, g->delay_until_us);
    CODEC_FIXED(c, g->assignment_epoch);
    CODEC_FIXED(c, g->roster);
    CODEC_FIXED(c, g->topics_hash);
    CODEC_FIXED(c, g->map_epoch);
}

static void member_fields(struct codec c, struct coordinator_member *m)
{
    codec_str(c, &m->id);
    codec_str(c, &m->instance);
    codec_str(c, &m->client_id);
    codec_str(c, &m->host);
    CODEC_FIXED(c, m->session_ms);
    CODEC_FIXED(c, m->rebalance_ms);
    CODEC_FIXED(c, m->epoch);
    CODEC_FIXED(c, m->changed_us);
    codec_bool(c, &m->is_pending);
    codec_list(c, &m->protocols, 2);
    codec_str(c, &m->assignment);
    CODEC_FIXED(c, m->previous_epoch);
    CODEC_FIXED(c, m->revoking_us);
    codec_str(c, &m->rack);
    codec_str(c, &m->assignor);
    codec_list(c, &m->topics, 1);
    codec_str(c, &m->regex);
    codec_set(c, &m->target);
    codec_set(c, &m->assigned);
    codec_set(c, &m->revoking);
    codec_set(c, &m->gained);
}

static void offset_fields(struct codec c, struct coordinator_offset *o)
{
    CODEC_FIXED(c, o->partition);
    CODEC_FIXED(c, o->offset);
    CODEC_FIXED(c, o->leader_epoch);
    codec_str(c, &o->metadata);
    CODEC_FIXED(c, o->committed_us);
    CODEC_FIXED(c, o->retention_ms);
    CODEC_FIXED(c, o->map_epoch);
}

void coordinator_group_append(const struct coordinator_group *g, struct buf *out)
{
    struct coordinator_group copy = *g;
    group_fields((struct codec){.out = out}, &copy);
}

void coordinator_member_append(const struct coordinator_member *m, struct buf *out)
{
    struct coordinator_member copy = *m;
    member_fields((struct codec){.out = out}, &copy);
}

void coordinator_offset_append(const struct coordinator_offset *o, struct buf *out)
{
    struct coordinator_offset copy = *o;
    offset_fields((struct codec){.out = out}, &copy);
}

static bool has_more(const struct reader *r) { return !r->bad && reader_left(r); }

bool coordinator_group_next(struct reader *r, struct coordinator_group *out)
{
    if (!has_more(r)) return false;
    *out = (struct coordinator_group){0};
    group_fields((struct codec){.in = r}, out);
    return !r->bad;
}

bool coordinator_member_next(struct reader *r, struct coordinator_member *out)
{
    if (!has_more(r)) return false;
    *out = (struct coordinator_member){0};
    member_fields((struct codec){.in = r}, out);
    return !r->bad;
}

bool coordinator_offset_next(struct reader *r, struct coordinator_offset *out)
{
    if (!has_more(r)) return false;
    *out = (struct coordinator_offset){0};
    offset_fields((struct codec){.in = r}, out);
    return !r->bad;
}

static void share_fields(struct codec c, struct coordinator_share *s)
{
    codec_str(c, &s->group);
    codec_list(c, &s->settings, 2);
    codec_set(c, &s->topics);
}

void coordinator_share_append(const struct coordinator_share *s, struct buf *out)
{
    struct coordinator_share copy = *s;
    share_fields((struct codec){.out = out}, &copy);
}

bool coordinator_share_next(struct reader *r, struct coordinator_share *out)
{
    *out = (struct coordinator_share){0};
    if (!has_more(r)) return false;
    share_fields((struct codec){.in = r}, out);
    return !r->bad;
}

void coordinator_list_append(str item, struct buf *list)
{
    buf_append_u32(list, (u32)item.len);
    buf_append_str(list, item);
}

bool coordinator_list_next(struct reader *list, str *out)
{
    if (!has_more(list)) return false;
    *out = reader_str(list, reader_u32(list));
    return !list->bad;
}

bool coordinator_pair_next(struct reader *pairs, str *name, str *value)
{
    return coordinator_list_next(pairs, name) && coordinator_list_next(pairs, value);
}

bool coordinator_pair_find(str pairs, str name, str *value)
{
    struct reader r = reader_of(pairs);

    for (str found, its_value; coordinator_pair_next(&r, &found, &its_value);) {
        if (!str_equal(found, name)) continue;
        *value = its_value;
        return true;
    }
    return false;
}

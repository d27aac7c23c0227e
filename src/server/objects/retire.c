/* Deletes the files of a former member. A move can end without the outgoing member, and then misses
 * a chunk whose other fragments have vanished. So the former member checks each chunk, and hands a
 * fragment over to its successor if the group cannot do without that fragment. */
#include "server/objects/objects_internal.h"

struct retirement {
    struct coroutine *co;
    struct member *member;
    struct chunk_group group;
    erasure_set silent; /* voters that are not asked again in this pass */
};

struct replies {
    erasure_set intact, damaged, missing;
};

static struct replies ask_voters(struct retirement *r, erasure_set voters, u8 op,
                                 const struct chunk_id *id)
{
    struct chunk_calls calls = {0};

    voters &= chunk_group_reachable(r->co, &r->group) & ~r->silent;
    chunk_call_each(r->co, &calls, &r->group, voters, &(struct chunk_request){.op = op, .id = *id});
    struct replies replies = {chunk_calls_with(&calls, CHUNK_OK),
                              chunk_calls_with(&calls, CHUNK_DAMAGED),
                              chunk_calls_with(&calls, CHUNK_MISSING)};
    r->silent |= chunk_calls_with(&calls, CHUNK_PENDING);
    chunk_calls_done(&calls);
    return replies;
}

/* True: the voter at this position has made the fragment durable. */
static bool send_fragment(struct retirement *r, const struct chunk_id *id, u32 position)
{
    struct chunk_request read = {.id = *id, .length = CHUNK_COPY_BYTES};
    struct chunk_request write = {.op = CHUNK_WRITE, .epoch = r->group.epoch, .id = *id};
    struct chunk_calls calls = {0};
    struct buf piece = {0};
    bool ok = true;

    for (; ok && !write.is_last; read.offset += CHUNK_COPY_BYTES) {
        buf_clear(&piece);
        ok = !member_read(r->co, r->member, &read, &piece);
        write.offset = read.offset;
        write.data = buf_str(&piece);
        write.is_last = piece.len < CHUNK_COPY_BYTES;
        ok = ok && chunk_call_each(r->co, &calls, &r->group, BIT(position), &write);
    }
    if (!ok)
        chunk_tell(r->co, &r->group, BIT(position),
                   &(struct chunk_request){.op = CHUNK_ABORT, .id = *id});
    chunk_calls_done(&calls);
    buf_done(&piece);
    return ok;
}

/* A fragment with damaged cells must not replace a file, whose cells may be better. */
static bool is_improvement(struct retirement *r, const struct chunk_id *id, u32 position)
{
    struct buf footer = {0};
    bool is_intact = !member_verify(r->co, r->member, id, 0, &footer);

    buf_done(&footer);
    return is_intact || ask_voters(r, BIT(position), CHUNK_FOOTER, id).missing;
}

/* Like any writer, the former member waits for the end of a move. */
static bool hand_over(struct retirement *r, const struct chunk_id *id, u32 position)
{
    const struct chunk_group *g = &r->group;
    bool can_send = g->op.kind == CORE_OP_NONE &&
                    BIT(position) & chunk_group_reachable(r->co, g) & ~r->silent;

    if (!can_send || !is_improvement(r, id, position) || !send_fragment(r, id, position))
        return false;
    chunk_tell(r->co, g, g->voters, &(struct chunk_request){.op = CHUNK_REPAIR});
    env_log(objects_of(r->co)->self->env, LOG_WARN,
            "a former member has handed over a missing fragment: group=%llu bucket=%u",
            (unsigned long long)g->id, id->bucket);
    return true;
}

static bool has_enough_intact(struct retirement *r, const struct chunk_id *id)
{
    return MUTANT(former_member_deletes_unchecked) ||
           count_of(ask_voters(r, r->group.voters, CHUNK_VERIFY, id).intact) >= r->group.code.data;
}

/* Without a footer, the fragment's position is unknown, so any voter may be the successor. A move
 * copies a damaged file as it is. */
static bool release_without_footer(struct retirement *r, const struct chunk_id *id)
{
    struct replies footers = ask_voters(r, r->group.voters, CHUNK_FOOTER, id);

    if ((footers.intact | footers.damaged) == r->group.voters || has_enough_intact(r, id))
        return true;
    enum chunk_use use = chunk_search_use(r->co, r->group.id, id);
    if (use == CHUNK_IN_USE && !r->member->has_reported_kept) {
        r->member->has_reported_kept = true;
        env_log(objects_of(r->co)->self->env, LOG_WARN,
                "a former member keeps a damaged fragment that the group lacks: group=%llu "
                "bucket=%u",
                (unsigned long long)r->group.id, id->bucket);
    }
    return use == CHUNK_UNUSED || use == CHUNK_DYING;
}

/* The move has verified the successor's fragment. Other voters may have damaged cells. */
static bool release_with_footer(struct retirement *r, const struct fragment_footer *f, str footer)
{
    if (ask_voters(r, BIT(f->position), CHUNK_FOOTER, &f->id).intact ||
        has_enough_intact(r, &f->id))
        return true;
    enum chunk_use use = chunk_ask_use(r->co, r->group.id, footer, NULL);
    return use == CHUNK_UNUSED || use == CHUNK_DYING ||
           (use != CHUNK_USE_UNKNOWN && hand_over(r, &f->id, f->position));
}

/* True: the fragment may be deleted. */
static bool release(struct retirement *r, const struct chunk_id *id)
{
    struct buf footer = {0};
    struct fragment_footer f;

    if (coroutine_is_cancelled(r->co)) return false;
    if (!chunk_group_get(r->co, r->member->dir.group, &r->group)) return true; /* no pool has it */
    bool has_footer = !member_read_footer(r->co, r->member, id, &footer) &&
                      fragment_footer_decode(buf_str(&footer), &f);
    bool is_released = has_footer ? release_with_footer(r, &f, buf_str(&footer))
                                  : release_without_footer(r, id);
    buf_done(&footer);
    return is_released;
}

enum pass_result retire_pass(struct coroutine *co, struct member *m)
{
    struct retirement r = {.co = co, .member = m};
    struct buf ids = {0};
    struct chunk_id id = {0};
    enum chunk_status fenced = member_open(co, m) ? CHUNK_FAILED
                                                  : member_raise_fence(co, m, CHUNK_FENCE_RETIRED);
    bool ok = (!fenced || fenced == CHUNK_FULL) && list_is_empty(&m->writes), has_kept = false;

    while (ok && (ok = !member_list(co, m, &id, &ids)) && ids.len) {
        for (; ok && ids.len; buf_consume(&ids, sizeof id)) {
            mem_copy(&id, buf_bytes(&ids), sizeof id);
            if (release(&r, &id))
                ok = !member_delete(co, m, &id);
            else
                has_kept = true;
        }
    }
    buf_done(&ids);
    m->is_retired = ok && !has_kept;
    return m->is_retired ? PASS_SETTLED : PASS_UNFINISHED;
}

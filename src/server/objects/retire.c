/* Deletes the files of a former member. A move can end without the outgoing member, and then misses
 * a chunk whose other fragments have vanished. So the former member checks each chunk, and hands a
 * fragment over to its successor if the group cannot do without that fragment. */
#include "server/objects/objects_internal.h"

#define PIECE_BYTES ((u32)(256 * KIB))

struct retirement {
    struct coroutine *co;
    struct member *member;
    struct chunk_group group;
    erasure_set silent; /* voters that are not asked again in this pass */
};

static erasure_set find_holders(struct retirement *r, const struct chunk_id *id)
{
    struct chunk_request request = {.op = CHUNK_FOOTER, .id = *id};
    struct chunk_calls calls = {0};
    erasure_set asked = chunk_group_reachable(r->co, &r->group) & ~r->silent;
    erasure_set holders = chunk_call_each(r->co, &calls, &r->group, asked, &request);

    r->silent |= chunk_calls_with(&calls, CHUNK_PENDING);
    chunk_calls_done(&calls);
    return holders;
}

/* True: the voter at this position has made the fragment durable. */
static bool send_fragment(struct retirement *r, const struct chunk_id *id, u32 position)
{
    struct chunk_request read = {.id = *id, .length = PIECE_BYTES};
    struct chunk_request write = {.op = CHUNK_WRITE, .epoch = r->group.epoch, .id = *id};
    struct chunk_calls calls = {0};
    struct buf piece = {0};
    bool ok = true;

    for (; ok && !write.is_last; read.offset += PIECE_BYTES) {
        buf_clear(&piece);
        ok = !member_read(r->co, r->member, &read, &piece);
        write.offset = read.offset;
        write.data = buf_str(&piece);
        write.is_last = piece.len < PIECE_BYTES;
        ok = ok && chunk_call_each(r->co, &calls, &r->group, BIT(position), &write);
    }
    if (!ok)
        chunk_tell(r->co, &r->group, BIT(position),
                   &(struct chunk_request){.op = CHUNK_ABORT, .id = *id});
    chunk_calls_done(&calls);
    buf_done(&piece);
    return ok;
}

/* Like any writer, the former member waits for the end of a move. */
static bool hand_over(struct retirement *r, const struct chunk_id *id, u32 position)
{
    const struct chunk_group *g = &r->group;
    bool can_send = g->op.kind == CORE_OP_NONE &&
                    BIT(position) & chunk_group_reachable(r->co, g) & ~r->silent;

    if (!can_send || !send_fragment(r, id, position)) return false;
    chunk_tell(r->co, g, g->voters, &(struct chunk_request){.op = CHUNK_REPAIR});
    env_log(objects_of(r->co)->self->env, LOG_WARN,
            "a former member has handed over a missing fragment: group=%llu bucket=%u",
            (unsigned long long)g->id, id->bucket);
    return true;
}

/* For a chunk with fewer than k holders. Without a footer, the fragment's position is unknown. */
static bool release_scarce(struct retirement *r, const struct chunk_id *id, erasure_set holders)
{
    struct buf footer = {0};
    struct fragment_footer f;
    enum chunk_status status = member_read_footer(r->co, r->member, id, &footer);
    bool is_released = status <= CHUNK_DAMAGED;

    if (!status && fragment_footer_decode(buf_str(&footer), &f) && !(holders & BIT(f.position))) {
        enum chunk_use use = chunk_ask_use(r->co, r->group.id, buf_str(&footer), NULL);
        is_released = use == CHUNK_UNUSED || use == CHUNK_DYING ||
                      (use != CHUNK_USE_UNKNOWN && hand_over(r, id, f.position));
    }
    buf_done(&footer);
    return is_released;
}

/* True: the fragment may be deleted. */
static bool release(struct retirement *r, const struct chunk_id *id)
{
    if (coroutine_is_cancelled(r->co)) return false;
    if (!chunk_group_get(r->co, r->member->dir.group, &r->group)) return true; /* no pool has it */
    erasure_set holders = find_holders(r, id);
    return count_of(holders) >= r->group.code.data || MUTANT(former_member_deletes_unchecked) ||
           release_scarce(r, id, holders);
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

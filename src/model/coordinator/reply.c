/* See reply.h. */
#include "model/coordinator/reply.h"

#include "model/coordinator/codec.h"

static void header_fields(struct codec c, struct coordinator_reply *reply)
{
    codec_below(c, &reply->status, COORDINATOR_STATUSES);
    CODEC_FIXED(c, reply->flags);
    CODEC_FIXED(c, reply->epoch);
    codec_str(c, &reply->member);
}

void coordinator_reply_encode(const struct coordinator_reply *reply, struct buf *out)
{
    struct coordinator_reply copy = *reply;

    header_fields((struct codec){.out = out}, &copy);
    buf_append(out, reply->body.at, reader_left(&reply->body));
}

err coordinator_reply_decode(str bytes, struct coordinator_reply *out)
{
    *out = (struct coordinator_reply){.body = reader_of(bytes)};
    header_fields((struct codec){.in = &out->body}, out);
    return out->body.bad ? ERR_MALFORMED : OK;
}

void coordinator_listed_append(const struct coordinator_listed *listed, struct buf *out)
{
    coordinator_group_append(&listed->group, out);
    buf_append_u32(out, listed->members);
    coordinator_list_append(listed->offsets, out);
}

bool coordinator_listed_next(struct reader *r, struct coordinator_listed *out)
{
    if (!coordinator_group_next(r, &out->group)) return false;
    out->members = reader_u32(r);
    return coordinator_list_next(r, &out->offsets);
}

const char *coordinator_phase_name(enum coordinator_phase phase)
{
    static const char *const names[COORDINATOR_PHASES] = {
        [COORDINATOR_EMPTY] = "Empty",
        [COORDINATOR_STABLE] = "Stable",
        [COORDINATOR_JOINING] = "PreparingRebalance",
        [COORDINATOR_SYNCING] = "CompletingRebalance",
        [COORDINATOR_ASSIGNING] = "Assigning",
        [COORDINATOR_RECONCILING] = "Reconciling",
    };

    return names[phase];
}

const char *coordinator_type_name(enum coordinator_group_type type)
{
    static const char *const names[COORDINATOR_GROUP_TYPES] = {"classic", "consumer", "share"};

    return names[type];
}

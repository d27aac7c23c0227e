/* How members find each other on new addresses, before a quorum can put those into the cluster map.
 *
 * A link that is down dials the recorded address and a candidate in turn. A candidate is an address
 * that another member has sent in ADDRESSES, or one of --join. The handshake authenticates the node
 * at either address, so a wrong candidate only costs a failed attempt. */
#include "server/peers/peers_internal.h"

#include "server/self/address.h"
#include "wire/peer/join.h"

#define SEND_EVERY NANOS_SEC

enum { DISCOVERY_LEVEL = 4, WANTS_REPLY = 1 };

static bool is_up(const struct peer *q) { return !q->gone && q->links[0].state == LINK_UP; }

static bool is_dialled_anyway(const struct peers *p, const struct node_member *seed)
{
    for (u32 i = 0; i < p->count; i++)
        if (address_equal(&p->peer[i]->member, seed)) return true;
    return false;
}

struct node_member discovery_next_address(const struct peers *p, struct link *l)
{
    const struct node_config *c = &p->self->config;
    const struct peer *q = l->peer;
    u32 attempt = l->attempts++;

    if (address_is_named(c, q->id) || MUTANT(new_addresses_not_tried)) return q->member;
    if (attempt % 2 == 0) return q->member;
    if (q->candidate.peer_port) return q->candidate;
    if (q->boot || !c->seed_count) return q->member;
    const struct node_member *seed = &c->seeds[attempt / 2 % c->seed_count];
    return is_dialled_anyway(p, seed) ? q->member : *seed;
}

void discovery_note(struct peers *p, node_id node, const struct node_member *address)
{
    struct peer *q = peer_find(p, node);

    if (q) q->candidate = *address;
}

static void send_addresses(struct peers *p, node_id to, u64 flags)
{
    const struct node_config *c = &p->self->config;
    char texts[NODE_MEMBERS_MAX][DOOR_TEXT_MAX];
    struct join_reply list = {0};
    struct doors own;

    if (node_level_max(c) < DISCOVERY_LEVEL || peers_level(p, to) < DISCOVERY_LEVEL) return;
    for (u32 i = 0; i < c->member_count; i++) {
        const struct peer *q = peer_find(p, c->members[i].id);
        if (c->members[i].id == c->self) {
            doors_of(c, &c->members[i], &own);
            list.members[list.member_count++] = (struct join_member){c->self, str_of(own.peer)};
        } else if (q && is_up(q)) {
            const struct node_member *at = &q->links[0].address;
            str text = address_print(texts[i], sizeof texts[i], at->host, at->peer_port);
            list.members[list.member_count++] = (struct join_member){q->id, text};
        }
    }
    struct frame f = {.type = FRAME_ADDRESSES, .req = flags};
    struct buf *out = peers_begin(p, to, &f, true);
    if (!out) return;
    join_reply_encode(&list, out);
    peers_end(p);
}

bool discovery_on_frame(struct peers *p, node_id from, const struct frame *f, str body)
{
    struct join_reply list;

    if (join_reply_decode(body, &list)) return false;
    for (u32 i = 0; i < list.member_count; i++) {
        struct node_member at = {0};
        if (address_parse(list.members[i].peer, at.host, &at.peer_port))
            discovery_note(p, list.members[i].node, &at);
    }
    if (f->req & WANTS_REPLY) send_addresses(p, from, 0);
    return true;
}

/* A fully connected node sends nothing. */
void discovery_turn(struct peers *p)
{
    node_id connected[NODE_MEMBERS_MAX];
    bool misses_peer = false;

    if (p->self->now < p->discovery.sent_at + SEND_EVERY) return;
    p->discovery.sent_at = p->self->now;
    for (u32 i = 0; i < p->count; i++) {
        const struct peer *q = p->peer[i];
        misses_peer |= !q->gone && !is_up(q);
        if (is_up(q) && !q->reply_path) send_addresses(p, q->id, 0);
    }
    u32 count = misses_peer ? peers_connected(p, DISCOVERY_LEVEL, connected) : 0;
    if (count) send_addresses(p, connected[p->discovery.asked++ % count], WANTS_REPLY);
}

/* How a new secret comes to all members. Each says on its connections which one it has; who has a
 * newer one gives it, sealed for the receiver. The one before counts until all members have the
 * newest, so nobody is cut off, however long it was away; then it is forgotten. */
#include "server/peers/peers_internal.h"

#include "base/bytes.h"
#include "server/self/address.h"
#include "server/self/guard.h"
#include "wire/remedy/remedy.h"

#include <sodium.h>

#define TELL_EVERY (5 * NANOS_SEC)
#define TIME_TO_SHOW                                                                               \
    (10 * NANOS_SEC) /* from when the secret counts, on connections that are older */

void put_frame(struct peers *p, struct buf *out, u16 type, node_id to, u32 boot, str body)
{
    struct frame f = {.type = type,
                      .src_node = p->self->config.self,
                      .src_boot = p->self->identity.boot,
                      .dst_node = to,
                      .dst_boot = boot};

    size_t place = frame_begin(out, &f);
    buf_append_str(out, body);
    frame_end(out, place);
}

bool strangers_are_news(struct peers *p)
{
    if (p->self->now < p->next_tell) return false;
    p->next_tell = p->self->now + TELL_EVERY;
    return true;
}

void tell_stranger(struct peers *p, struct stream *s, const char *why)
{
    char from[128] = "?";

    p->stats.refused++;
    if (!strangers_are_news(p)) return;
    env_peer_name(p->env, s, from, sizeof from);
    if (!from[0]) from[0] = '?', from[1] = 0;
    env_log(p->env, LOG_WARN, "peer refused: %s how=accepted from=%s", why, from);
    if (p->handlers.on_refused) p->handlers.on_refused(p->handlers.context, why, from);
}

/* ---- to others ---- */

static struct secret_name newest(const struct peers *p)
{
    return secret_name_of(&p->self->secrets.newest);
}

static bool is_same(const struct secret_name *a, const struct secret_name *b)
{
    return a->generation == b->generation && mem_equal(a->id, b->id, sizeof a->id);
}

/* False: there is no way now. */
static bool tell_have(struct peers *p, struct peer *q, const struct secret_name *n)
{
    struct frame f = {.type = FRAME_SECRET_HAVE, .req = n->generation, .part = get_u64(n->id)};

    q->told_secret = peers_begin(p, q->id, &f, false) != NULL;
    if (q->told_secret) peers_end(p);
    return q->told_secret;
}

static bool give(struct peers *p, struct peer *q)
{
    struct frame f = {.type = FRAME_SECRET_GIVE};
    struct buf *out = peers_begin(p, q->id, &f, false);

    if (!out) return false;
    secret_seal(p->env, &p->self->secrets, &p->seal, q->public_key, out);
    peers_end(p);
    return true;
}

static void end_unproven(struct peers *p)
{
    if (!p->agreed_at || p->self->now < p->agreed_at + TIME_TO_SHOW) return;
    p->agreed_at = 0;
    for (u32 i = 0; i < links_count(p); i++)
        if (links_at(p, i)->state == LINK_UP && !links_at(p, i)->greeting.is_proven)
            link_close(p, links_at(p, i));
    inbound_end_unproven(p);
}

static bool may_renew(const struct peers *p, node_id node)
{
    return !p->handlers.may_renew || p->handlers.may_renew(p->handlers.context, node);
}

/* Nobody takes a secret from a node that has left the core, so one that it made there must give way. */
static bool replaces(const struct peers *p, const struct secret_name *given,
                     const struct secret_name *own, node_id owner)
{
    if (given->generation != own->generation || may_renew(p, owner)) return secret_is_newer(given, own);
    return !is_same(given, own);
}

/* A node offers its secret once for each time that it hears of an older one. */
static void ask_again_for_refused(struct peers *p)
{
    p->has_refused_gift = false;
    for (u32 i = 0; i < p->count; i++) {
        struct peer *q = p->peer[i];
        if (!q->is_gift_refused) continue;
        if (!may_renew(p, q->id)) {
            p->has_refused_gift = true;
            continue;
        }
        q->is_gift_refused = q->told_secret = false;
        p->has_secret_news = true;
    }
}

void spread_turn(struct peers *p)
{
    end_unproven(p);
    if (p->has_refused_gift) ask_again_for_refused(p);
    if (!p->has_secret_news) return;
    struct secret_name mine = newest(p);
    p->has_secret_news = false;
    for (u32 i = 0; i < p->count; i++) {
        struct peer *q = p->peer[i];
        if (q->gone || peers_level(p, q->id) < 2 || q->links[0].state != LINK_UP)
            continue; /* a new link is news */
        if (!q->told_secret) p->has_secret_news |= !tell_have(p, q, &mine);
        bool lacks = q->said_secret && replaces(p, &mine, &q->secret, q->id);
        if (!lacks || sodium_is_zero(q->public_key, PROOF_BYTES)) continue;
        q->said_secret = !give(p, q); /* until it says so */
        p->has_secret_news |= q->said_secret;
    }
}

nanos spread_deadline(const struct peers *p)
{
    return p->agreed_at ? p->agreed_at + TIME_TO_SHOW : NANOS_NEVER;
}

void spread_on_way(struct peers *p, struct peer *q)
{
    q->told_secret = false;
    p->has_secret_news = true;
}

/* ---- from others ---- */

void spread_on_have(struct peers *p, struct peer *q, const struct frame *f)
{
    q->secret.generation = f->req;
    put_u64(q->secret.id, f->part);
    q->said_secret = true;
    p->has_secret_news = true;
}

/* A node makes a new generation only when all members have the previous one. So a later generation
 * proves that agreement to a node that missed it, and the others may accept nothing older. */
struct secrets spread_secrets_after(const struct secrets *own, const struct secret *given)
{
    bool is_later = given->generation > own->newest.generation;

    return (struct secrets){.newest = *given, .agreed = is_later ? own->newest : own->agreed};
}

static bool take_newest(struct peers *p, const struct secret *s)
{
    struct secrets next = spread_secrets_after(&p->self->secrets, s);

    if (!self_saved(p->self, secrets_save(p->env, &next),
                    "the file `" SECRET_FILE "` cannot be written"))
        return false;
    p->self->secrets = next;
    for (u32 i = 0; i < p->count; i++) p->peer[i]->told_secret = false;
    p->has_secret_news = true;
    return true;
}

void spread_on_gift(struct peers *p, struct peer *q, str body)
{
    struct secrets s;

    q->is_gift_refused = !may_renew(p, q->id);
    p->has_refused_gift |= q->is_gift_refused;
    if (q->is_gift_refused) return; /* others give it, too */
    if (!secret_unseal(&p->seal, body, &s))
        return; /* sealed for an earlier life: it is asked for again */
    struct secret_name mine = newest(p), given = secret_name_of(&s.newest);
    if (!replaces(p, &given, &mine, p->self->config.self) || !take_newest(p, &s.newest)) return;
    env_log(p->env, LOG_INFO, "the cluster has a new secret generation=%lu",
            (unsigned long)s.newest.generation);
}

/* ---- the newest counts ---- */

err peers_roll_secret(struct peers *p)
{
    struct secret s;
    struct secret_name now = newest(p), agreed = secret_name_of(&p->self->secrets.agreed);

    if (!is_same(&now, &agreed)) return ERR_STALE;
    secret_make(p->env, now.generation + 1, &s);
    return take_newest(p, &s) ? OK : ERR_IO;
}

bool peers_has_secret(const struct peers *p, node_id of)
{
    const struct peer *q = peer_find(p, of);
    struct secret_name mine = newest(p);

    return q && mine.generation && is_same(&q->secret, &mine);
}

void peers_say_unproven(const struct peers *p, struct buf *out)
{
    const struct self *self = p->self;
    u32 lacking = 0;

    if (self_wants_proofs(self) || host_is_loopback(self->config.host)) return;
    if (!self->secrets.newest.generation) {
        if (self->serves_others && !guard_serves_anonymous(self))
            buf_append_text(out, REMEDY_SECRET_MISSING);
        return;
    }
    for (u32 i = 0; i < p->count; i++) {
        const struct peer *q = p->peer[i];
        if (q->gone || peers_has_secret(p, q->id)) continue;
        buf_printf(out, "%snode %u", lacking++ ? ", " : "the cluster's secret has not reached ", q->id);
    }
    if (lacking)
        buf_printf(out, REMEDY_SECRET_NOT_SPREAD,
                   lacking == 1 ? "that node" : "those nodes");
    else
        buf_append_text(out, REMEDY_SECRET_NEEDS_LEVEL);
}

void peers_agree(struct peers *p, bool may)
{
    struct secrets next = p->self->secrets;
    struct secret_name mine = newest(p), agreed = secret_name_of(&next.agreed);
    bool all = may && mine.generation && !is_same(&mine, &agreed);

    for (u32 i = 0; i < p->count && all; i++)
        all = p->peer[i]->gone || is_same(&p->peer[i]->secret, &mine);
    if (!all || inbound_admits_unproven(p)) return; /* that node needs the secret, too */
    next.agreed = next.newest;
    if (!self_saved(p->self, secrets_save(p->env, &next),
                    "the file `" SECRET_FILE "` cannot be written"))
        return;
    p->self->secrets = next;
    p->agreed_at = p->self->now;
    inbound_ask_again(p);
    env_log(p->env, LOG_INFO,
            "all members have the cluster's secret: nodes without it are refused from now on");
}

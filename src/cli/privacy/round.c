/* See round.h. */
#include "cli/privacy/round.h"

#include "base/hex.h"
#include "runtime/env/env_real.h"
#include "security/privacy/shares.h"
#include "wire/resp/resp.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- Looking up ---- */

bool round_list(struct party *p, str name)
{
    return party_ask(p, (str[]){STR("Q.SUM"), STR("INFO"), name}, name.len ? 3 : 2) &&
           (listing_take(&p->redis, NULL, "rounds", &p->listing) || call_fail_malformed(p->call));
}

static bool take_party(struct parties *all, u32 at, struct shared_round *r)
{
    struct party *p = &all->at[at];
    const struct json *j = &p->listing;
    u32 row = json_each(j, json_get(j, 0, "rounds"), 0);

    if (!row) return party_fail(p, "there is no round %.*s", STR_ARG(r->name));
    u64 length = json_get_u64(j, row, "length"), bits = json_get_u64(j, row, "fraction-bits");
    if (!length || length > UINT32_MAX || bits >= SHARE_MAGNITUDE_BITS)
        return call_fail_malformed(p->call);
    if (at && (length != r->length || bits != r->fraction_bits))
        return party_fail(p, "the round has another length= or fraction-bits= than at %s",
                          all->at[0].url);
    (void)snprintf(r->ids[at], sizeof r->ids[at], "%.*s", STR_ARG(json_get_str(j, row, "id")));
    for (u32 i = 0; i < at; i++)
        if (!strcmp(r->ids[i], r->ids[at]))
            return party_fail(p, "this is the same party as %s", all->at[i].url);
    r->length = length;
    r->fraction_bits = bits;
    r->minimum_least = u64_min(r->minimum_least, json_get_u64(j, row, "min"));
    r->minimum_most = u64_max(r->minimum_most, json_get_u64(j, row, "min"));
    r->contributors_least = u64_min(r->contributors_least, json_get_u64(j, row, "contributors"));
    r->is_open &= str_equal(json_get_str(j, row, "state"), STR("open"));
    return true;
}

bool round_look_up(struct parties *all, str name, struct shared_round *out)
{
    *out = (struct shared_round){name, .minimum_least = UINT64_MAX,
                                 .contributors_least = UINT64_MAX, .is_open = true};
    for (u32 i = 0; i < all->count; i++)
        if (!round_list(&all->at[i], name) || !take_party(all, i, out)) return false;
    return true;
}

/* ---- Contributing ---- */

/* The tag names this split. Shares of two different splits would add up to a random number. */
bool round_contribute(struct parties *all, const struct shared_round *r, struct buf *vector)
{
    const u64 nonce = env_real_random();
    struct csprng random = {0};
    struct buf share = {0};
    char tag[2 * sizeof nonce + 1] = "";
    bool ok = true;

    hex_write(&nonce, sizeof nonce, tag);
    for (u32 i = 0; i < ARRAY_LEN(random.seed); i++) random.seed[i] = env_real_random();
    for (u32 i = 0; ok && i < all->count; i++) {
        bool is_last = i + 1 == all->count;
        buf_clear(&share);
        if (!is_last) share_split_off(&random, vector, &share);
        const str words[] = {
            STR("Q.SUM"), STR("ADD"),  r->name,   buf_str(is_last ? vector : &share),
            STR("TAG"),   str_of(tag), STR("ID"), str_of(r->ids[i])};
        ok = party_ask(&all->at[i], words, ARRAY_LEN(words));
    }
    csprng_done(&random);
    buf_done(&share);
    return ok;
}

/* ---- Collecting ---- */

struct listed {
    str name, tag;
    u32 party;
};

struct listing { /* of all parties; its texts lie in `replies` */
    struct buf replies[PARTIES_MAX];
    struct listed *at;
    u32 count, cap;
};

static bool freeze(struct party *p, u32 party, str round, struct listing *l)
{
    struct listed one = {.party = party};
    str rest, whole;
    i64 count;

    if (!party_ask(p, (str[]){STR("Q.SUM"), STR("FREEZE"), round}, 3)) return false;
    buf_append_str(&l->replies[party], buf_str(&p->redis.reply));
    if (!resp_take_number(buf_str(&l->replies[party]), '*', &count, &rest))
        return call_fail_malformed(p->call);
    while (rest.len) {
        if (!resp_take_bulk(&rest, &whole, &one.name) || !resp_take_bulk(&rest, &whole, &one.tag))
            return call_fail_malformed(p->call);
        l->at = mem_grow(l->at, l->count, &l->cap, sizeof *l->at);
        l->at[l->count++] = one;
    }
    return true;
}

static int compare_listed(const void *a, const void *b)
{
    return str_compare(((const struct listed *)a)->name, ((const struct listed *)b)->name);
}

/* Writes the names that every party lists with the same tag. A party that has released the round
 * lists only the released set, so a repeated collection arrives at the same names. */
static void intersect(struct listing *l, u32 party_count, str *names, struct round_result *out)
{
    if (l->count) qsort(l->at, l->count, sizeof *l->at, compare_listed);
    for (u32 first = 0, end = 0; first < l->count; first = end) {
        const struct listed *one = &l->at[first];
        u32 parties = 0;
        for (; end < l->count && str_equal(l->at[end].name, one->name); end++)
            if (str_equal(l->at[end].tag, one->tag)) parties |= 1U << l->at[end].party;
        bool is_everywhere = parties == (1U << party_count) - 1;
        struct buf *list = is_everywhere ? &out->included : &out->dropouts;
        if (list->len) buf_append_u8(list, ',');
        json_put(list, one->name);
        if (is_everywhere) names[out->included_count++] = one->name;
        out->dropout_count += !is_everywhere;
    }
}

static bool release(struct party *p, const str *words, u32 count, struct buf *sum)
{
    str whole, share;

    if (!party_ask(p, words, count)) return false;
    str reply = buf_str(&p->redis.reply);
    if (!resp_take_bulk(&reply, &whole, &share) || share.len != sum->len)
        return call_fail_malformed(p->call);
    share_add(buf_bytes(sum), share);
    return true;
}

static bool has_enough(const struct parties *all, const struct shared_round *r, u64 count,
                       const char *consequence)
{
    return count >= r->minimum_most ||
           !call_fail(all->at[0].call, "REFUSED",
                      "%llu contributors have reached every party, and the round needs %llu; %s",
                      (unsigned long long)count, (unsigned long long)r->minimum_most, consequence);
}

bool round_collect(struct parties *all, const struct shared_round *r, struct round_result *out)
{
    size_t bytes = r->length * SHARE_ELEMENT_BYTES;
    struct listing l = {0};
    bool ok = has_enough(all, r, r->contributors_least, "nothing was changed");

    *out = (struct round_result){0};
    for (u32 i = 0; ok && i < all->count; i++) ok = freeze(&all->at[i], i, r->name, &l);
    str *words = mem_zalloc_array(3 + (size_t)l.count, sizeof *words);
    memcpy(words, (str[]){STR("Q.SUM"), STR("RELEASE"), r->name}, 3 * sizeof *words);
    intersect(&l, all->count, words + 3, out);
    ok = ok && has_enough(all, r, out->included_count, "it is frozen, and can only be dropped");
    memset(buf_reserve(&out->sum, bytes), 0, bytes);
    buf_extend(&out->sum, bytes);
    for (u32 i = 0; ok && i < all->count; i++)
        ok = release(&all->at[i], words, 3 + out->included_count, &out->sum);
    for (u32 i = 0; i < all->count; i++) buf_done(&l.replies[i]);
    mem_free(l.at);
    mem_free(words);
    return ok;
}

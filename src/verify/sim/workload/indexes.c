/* JSON documents and an index over them, which clients create and sometimes drop. A client queries
 * only documents that it alone writes, so it knows the exact result. After an unknown outcome it
 * goes on with new documents. */
#include "verify/sim/workload/table.h"

#include "verify/sim/churn.h"

#include <stdio.h>

enum { DOCUMENTS = 6, NUMBERS = 20, TEXT = 64 };
enum { PADDING = 12000 }; /* of one document of each client, so that indexes outgrow small nodes */
enum { TAG_WRITE, TAG_DEFINE, TAG_SEARCH, TAG_SUM };

struct state {
    u32 generation, db;
    u32 numbers[DOCUMENTS]; /* 0: the document is absent */
    u32 written[DOCUMENTS]; /* the same, if the write in flight succeeds */
    u32 least;              /* of the query in flight */
    nanos asked_at;
    bool is_writing, lacks_index;
};

static void begin_generation(struct client *c)
{
    struct state *s = c->state;

    *s = (struct state){
        .generation = s->generation + 1, .db = c->db, .lacks_index = s->lacks_index};
}

static str key_of(const struct client *c, u32 document, char out[TEXT])
{
    const struct state *s = c->state;

    snprintf(out, TEXT, "k%u:indexes:%u:%u:%u", c->db, c->number, s->generation, document);
    return str_of(out);
}

static str new_text(struct client *c, u32 document, char out[TEXT + PADDING])
{
    struct state *s = c->state;

    s->written[document] = 1 + (u32)prng_below(&c->chance, NUMBERS);
    snprintf(out, TEXT + PADDING, "{\"owner\":\"c%ug%u\",\"n\":%u,\"pad\":\"%0*u\"}", c->number,
             s->generation, s->written[document], document ? 1 : PADDING, 0u);
    return str_of(out);
}

static void send_write(struct client *c)
{
    struct state *s = c->state;
    u32 a = (u32)prng_below(&c->chance, DOCUMENTS), b = (a + 1) % DOCUMENTS,
        dice = (u32)prng_below(&c->chance, 10);
    char keys[2][TEXT], texts[2][TEXT + PADDING];
    str key = key_of(c, a, keys[0]);

    s->is_writing = true;
    memcpy(s->written, s->numbers, sizeof s->written);
    if (dice < 2) {
        s->written[a] = 0;
        CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("JSON.DEL"), key);
    } else if (dice < 4 && s->numbers[a]) {
        s->written[a]++;
        CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("JSON.NUMINCRBY"), key, STR("$.n"), STR("1"));
    } else if (dice < 7) {
        CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("JSON.SET"), key, STR("$"),
                    new_text(c, a, texts[0]));
    } else { /* often a transaction, which is answered before it is applied everywhere */
        str first = new_text(c, a, texts[0]), second = new_text(c, b, texts[1]);
        CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("JSON.MSET"), key, STR("$"), first,
                    key_of(c, b, keys[1]), STR("$"), second);
    }
}

/* There are few different queries, so the cache answers some. */
static void send_query(struct client *c)
{
    struct state *s = c->state;
    char query[TEXT];

    s->asked_at = client_now(c);
    s->least = (u32)prng_below(&c->chance, 2) * NUMBERS / 2;
    snprintf(query, sizeof query, "@owner:{c%ug%u} @n:[%u +inf]", c->number, s->generation,
             s->least);
    if (chance_one_in(&c->chance, 3))
        CLIENT_SEND(c, TAG_SUM, NO_PLACE, STR("FT.AGGREGATE"), STR("documents"), str_of(query),
                    STR("GROUPBY"), STR("0"), STR("REDUCE"), STR("SUM"), STR("1"), STR("@n"),
                    STR("AS"), STR("sum"));
    else
        CLIENT_SEND(c, TAG_SEARCH, NO_PLACE, STR("FT.SEARCH"), STR("documents"), str_of(query),
                    STR("RETURN"), STR("1"), STR("n"));
}

static void turn(struct client *c)
{
    struct state *s = c->state;

    if (!c->db || chance_one_in(&c->chance, 200)) {
        client_hang_up(c); /* and choose anew */
        return;
    }
    if (s->db != c->db) begin_generation(c);
    if (s->lacks_index) {
        s->lacks_index = false;
        CLIENT_SEND(c, TAG_DEFINE, NO_PLACE, STR("FT.CREATE"), STR("documents"), STR("ON"),
                    STR("JSON"), STR("SCHEMA"), STR("$.owner"), STR("AS"), STR("owner"), STR("TAG"),
                    STR("$.n"), STR("AS"), STR("n"), STR("NUMERIC"), STR("$.pad"), STR("TAG"),
                    STR("SORTABLE"));
    } else if (chance_one_in(&c->chance, 300)) {
        CLIENT_SEND(c, TAG_DEFINE, NO_PLACE, STR("FT.DROPINDEX"), STR("documents"));
    } else if (chance_one_in(&c->chance, 2)) {
        send_write(c);
    } else {
        send_query(c);
    }
}

static bool is_number(const struct reply *pairs, u32 expected)
{
    i64 number;

    return pairs->count == 2 && str_to_i64(pairs->items[1].text, &number) && number == expected;
}

/* Rows come in the order of their keys. */
static bool is_expected(const struct client *c, u32 tag, const struct reply *r)
{
    const struct state *s = c->state;
    u32 matches = 0, sum = 0;
    char key[TEXT];

    for (u32 i = 0; i < DOCUMENTS; i++) {
        if (!s->numbers[i] || s->numbers[i] < s->least) continue;
        u32 at = 1 + 2 * matches++;
        sum += s->numbers[i];
        if (tag == TAG_SEARCH &&
            (at + 1 >= r->count || !str_equal(r->items[at].text, key_of(c, i, key)) ||
             !is_number(&r->items[at + 1], s->numbers[i])))
            return false;
    }
    if (tag == TAG_SEARCH) return r->count == 1 + 2 * matches && r->items[0].integer == matches;
    return matches ? r->count == 2 && is_number(&r->items[1], sum) : r->count == 1;
}

static void lost(struct client *c)
{
    if (((struct state *)c->state)->is_writing) begin_generation(c);
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct state *s = c->state;

    (void)place;
    if (tag == TAG_DEFINE) return; /* another client may have been first */
    if (r->kind == REPLY_ERROR && str_begins(r->text, STR("ERR documents: no such index"))) {
        s->lacks_index = true;
    } else if (reply_is_error(r, "ERR") && churn_drops(c->host->world, c->db)) {
        client_hang_up(c);
    } else if (client_outcome(c, r) != HISTORY_OK) {
        lost(c);
    } else if (tag == TAG_WRITE) {
        s->is_writing = false;
        memcpy(s->numbers, s->written, sizeof s->numbers);
    } else if (!is_expected(c, tag, r) && !client_may_read_old(c, s->asked_at)) {
        world_violation(
            c->host->world,
            "client %u: %s of its documents of generation %u differs from what it wrote", c->number,
            tag == TAG_SUM ? "the sum" : "a search", s->generation);
    }
}

const struct workload workload_indexes = {.name = "indexes",
                                          .state_bytes = sizeof(struct state),
                                          .choose_db = client_choose_keyspace,
                                          .turn = turn,
                                          .reply = reply,
                                          .lost = lost};

/* What the clients ask. Each request that may change or show an object is an operation of the
 * history, on a register. A damaged body is a value that nobody has written. */
#include "verify/sim/s3/s3_internal.h"

#include "base/hash.h"
#include "base/mem.h"
#include "verify/sim/swarm/swarm.h"
#include "wire/s3/xml.h"

#include <stdarg.h>
#include <stdio.h>

enum tag { GET, WRITE, RANGE, BEGIN_UPLOAD, PUT_PART, LIST_UPLOADS, DROP_BUCKET, OTHER };

struct state {
    u32 key; /* of the latest request */
    char target[160];
    struct buf body, fields;

    u32 read_key; /* of the latest GET that found an object; 0: none */
    struct buf read_body, read_etag;
    str range; /* of `read_body` */

    char upload[64]; /* empty: none is open */
    u32 parts, parts_wanted;
    struct buf whole, part_list;

    u32 step; /* of the buckets' workload */
};

static struct history *history_of(struct client *c) { return &sim_s3_of(c)->history; }

static u32 value_of(struct client *c, str body)
{
    char text[48];

    (void)snprintf(text, sizeof text, "%zu-%016llx", body.len,
                   (unsigned long long)hash64(body.at, body.len));
    return history_intern(history_of(c), str_of(text));
}

static u32 key_of(struct client *c, const char *bucket, u32 number)
{
    struct sim_s3 *s = sim_s3_of(c);
    u32 texts = history_text_count(&s->history);
    char text[48];

    (void)snprintf(text, sizeof text, "%s/%u.%llu", bucket, number,
                   (unsigned long long)(client_now(c) / SIM_S3_EPOCH));
    u32 key = history_intern(&s->history, str_of(text));
    if (history_text_count(&s->history) == texts) return key;
    s->keys = mem_grow(s->keys, s->key_count, &s->key_cap, sizeof *s->keys);
    return s->keys[s->key_count++] = key;
}

/* Mostly several cells and chunks. Eight random bytes make every body unique. */
static str make_body(struct client *c)
{
    struct state *s = c->state;
    u64 words = 1 + prng_below(&c->chance, chance_one_in(&c->chance, 3) ? 20 : 700);

    buf_clear(&s->body);
    while (words--) buf_append_u64(&s->body, prng_next(&c->chance));
    buf_append(&s->body, "1234567", prng_below(&c->chance, 8));
    return buf_str(&s->body);
}

static void send(struct client *c, const char *method, str body, enum tag tag, u32 place,
                 const char *query_format, ...) PRINTF_LIKE(6, 7);
static void send(struct client *c, const char *method, str body, enum tag tag, u32 place,
                 const char *query_format, ...)
{
    struct state *s = c->state;
    int used = snprintf(s->target, sizeof s->target, "/%.*s",
                        STR_ARG(history_text(history_of(c), s->key)));
    bool pauses = sim_s3_of(c)->phase == SIM_S3_RUNNING && chance_one_in(&c->chance, 4);
    va_list args;

    va_start(args, query_format);
    (void)vsnprintf(s->target + used, sizeof s->target - (size_t)used, query_format, args);
    va_end(args);
    s3_send(c,
            &(struct s3_message){method, str_of(s->target), buf_str(&s->fields), body,
                                 pauses ? 1 + chance_exponential(&c->chance, 300 * NANOS_MS) : 0},
            tag, place);
    buf_clear(&s->fields);
}

static u32 open_op(struct client *c, enum history_op op, u32 value, u32 expect)
{
    return history_open(history_of(c), c->number, op, ((struct state *)c->state)->key, value,
                        expect, client_now(c));
}

static void get(struct client *c)
{
    send(c, "GET", STR(""), GET, open_op(c, HISTORY_GET, 0, 0), "%s", "");
}

static void put(struct client *c, enum history_op op)
{
    str body = make_body(c);

    if (op == HISTORY_SETNX)
        buf_append_text(&((struct state *)c->state)->fields, "If-None-Match: *\n");
    send(c, "PUT", body, WRITE, open_op(c, op, value_of(c, body), 0), "%s", "");
}

static void delete (struct client *c)
{
    send(c, "DELETE", STR(""), WRITE, open_op(c, HISTORY_SET, HISTORY_NULL, 0), "%s", "");
}

/* ---- Requests about the version that was read last ---- */

static void require_read_version(struct state *s)
{
    s->key = s->read_key;
    s->read_key = 0;
    buf_printf(&s->fields, "If-Match: %.*s\n", STR_ARG(buf_str(&s->read_etag)));
}

static void replace(struct client *c, bool appends)
{
    struct state *s = c->state;
    u32 expect = value_of(c, buf_str(&s->read_body));
    str body = make_body(c);

    require_read_version(s);
    if (appends)
        buf_printf(&s->fields, "x-amz-write-offset-bytes: %zu\n", s->read_body.len);
    else
        buf_clear(&s->read_body);
    buf_append_str(&s->read_body, body);
    send(c, "PUT", body, WRITE,
         open_op(c, HISTORY_CAS, value_of(c, buf_str(&s->read_body)), expect), "%s", "");
}

static void get_range(struct client *c)
{
    struct state *s = c->state;
    size_t first = prng_below(&c->chance, s->read_body.len);

    require_read_version(s);
    s->range = str_from(buf_bytes(&s->read_body) + first,
                        1 + prng_below(&c->chance, s->read_body.len - first));
    buf_printf(&s->fields, "Range: bytes=%zu-%zu\n", first, first + s->range.len - 1);
    send(c, "GET", STR(""), RANGE, NO_PLACE, "%s", "");
}

/* ---- Multipart uploads. One that fails is left open ---- */

static void continue_upload(struct client *c)
{
    struct state *s = c->state;

    if (s->parts < s->parts_wanted) {
        send(c, "PUT", make_body(c), PUT_PART, NO_PLACE, "?uploadId=%s&partNumber=%u", s->upload,
             s->parts + 1);
        return;
    }
    buf_append_text(&s->part_list, "</CompleteMultipartUpload>");
    if (chance_one_in(&c->chance, 5))
        send(c, "DELETE", STR(""), OTHER, NO_PLACE, "?uploadId=%s", s->upload);
    else
        send(c, "POST", buf_str(&s->part_list), WRITE,
             open_op(c, HISTORY_SET, value_of(c, buf_str(&s->whole)), 0), "?uploadId=%s",
             s->upload);
    s->upload[0] = 0;
}

/* The id of the upload in this element or in its first Upload, whose key becomes the client's. */
static bool take_upload(struct client *c, str document)
{
    struct state *s = c->state;
    struct mem_arena arena = {0};
    const struct s3_element *root, *upload;
    char key[64];

    if (s3_xml_parse(document, &arena, &root)) {
        world_violation(c->host->world, "s3: %s answers invalid XML", s->target);
    } else {
        upload = s3_xml_child(root, "Upload") ? s3_xml_child(root, "Upload") : root;
        (void)snprintf(s->upload, sizeof s->upload, "%.*s",
                       STR_ARG(s3_xml_text(upload, "UploadId")));
        (void)snprintf(key, sizeof key, "%.*s/%.*s", STR_ARG(s3_xml_text(root, "Bucket")),
                       STR_ARG(s3_xml_text(upload, "Key")));
        s->key = history_intern(history_of(c), str_of(key));
    }
    mem_arena_done(&arena);
    return s->upload[0];
}

static void on_upload_reply(struct client *c, enum tag tag, const struct s3_reply *r)
{
    struct state *s = c->state;

    if (r->status != 200) {
        s->upload[0] = 0;
    } else if (tag == BEGIN_UPLOAD) {
        take_upload(c, r->body);
        s->parts = 0;
        s->parts_wanted = 1 + (u32)prng_below(&c->chance, 3);
        buf_clear(&s->whole);
        buf_clear(&s->part_list);
        buf_append_text(&s->part_list, "<CompleteMultipartUpload>");
    } else if (!chance_one_in(&c->chance, 6)) { /* else the part is replaced */
        buf_append_str(&s->whole, buf_str(&s->body));
        buf_printf(&s->part_list, "<Part><PartNumber>%u</PartNumber><ETag>%.*s</ETag></Part>",
                   ++s->parts, STR_ARG(r->etag));
    }
}

/* ---- Replies ---- */

static bool on_read(struct client *c, u32 place, const struct s3_reply *r)
{
    struct state *s = c->state;
    bool is_answer = r->status == 200 || r->status == 404;

    history_close(history_of(c), place, is_answer ? HISTORY_OK : HISTORY_FAILED,
                  r->status == 200 ? value_of(c, r->body) : HISTORY_NULL, client_now(c));
    s->read_key = r->status == 200 && r->body.len ? s->key : 0;
    buf_clear(&s->read_body);
    buf_append_str(&s->read_body, r->body);
    buf_clear(&s->read_etag);
    buf_append_str(&s->read_etag, r->etag);
    return is_answer;
}

/* Only 500 leaves the outcome open. */
static bool on_written(struct client *c, u32 place, const struct s3_reply *r)
{
    struct history *h = history_of(c);
    bool is_done = r->status / 100 == 2, is_conditional = h->items[place].op != HISTORY_SET;
    bool is_refused = r->status == 412 || (r->status == 404 && h->items[place].op == HISTORY_CAS);

    if (r->status == 500) return false;
    history_close(h, place, is_done || is_refused ? HISTORY_OK : HISTORY_FAILED,
                  is_conditional ? history_intern(h, is_done ? STR("1") : STR("0")) : HISTORY_NULL,
                  client_now(c));
    return is_done;
}

/* True: the request has had the wanted effect. */
static bool take_reply(struct client *c, const struct client_request *request,
                       const struct s3_reply *r)
{
    struct state *s = c->state;
    struct world *w = c->host->world;

    const u8 *error = r->status >= 400 && r->body.len ? memchr(r->body.at, '\n', r->body.len)
                                                      : NULL;
    world_say(w, c->host, "%s at n%u: %u %.*s", s->target, c->node, r->status,
              error ? (int)(r->body.at + r->body.len - error - 1) : 0,
              error ? (const char *)error + 1 : "");
    if (r->status == 400 || r->status == 416)
        world_violation(w, "s3: %s is refused: %.*s", s->target, STR_ARG(r->body));
    if (request->tag == RANGE && r->status == 206 && !str_equal(r->body, s->range))
        world_violation(w, "s3: a range of %s has other bytes than the object", s->target);
    if (request->tag == BEGIN_UPLOAD || request->tag == PUT_PART)
        on_upload_reply(c, request->tag, r);
    if (request->tag == GET) return on_read(c, request->place, r);
    return request->tag == WRITE ? on_written(c, request->place, r) : r->status / 100 == 2;
}

static void on_lost(struct client *c) { ((struct state *)c->state)->upload[0] = 0; }

/* ---- Objects ---- */

static const char *const lasting_buckets[] = {SIM_S3_COPIES, SIM_S3_CODED};

static void objects_turn(struct client *c)
{
    struct state *s = c->state;
    u32 number = (u32)prng_below(&c->chance, SIM_S3_NAMES);
    u64 kind = prng_below(&c->chance, 100);

    if (s3_send_rest(c)) return;
    if (s->upload[0]) {
        continue_upload(c);
        return;
    }
    s->key = key_of(c, lasting_buckets[number % 2], number);
    if (kind < 10 && s->read_key)
        get_range(c);
    else if (kind < 30 && s->read_key)
        replace(c, kind < 18);
    else if (kind < 60)
        get(c);
    else if (kind < 86)
        put(c, kind < 80 ? HISTORY_SET : HISTORY_SETNX);
    else if (kind < 93)
        delete (c);
    else
        send(c, "POST", STR(""), BEGIN_UPLOAD, NO_PLACE, "?uploads");
}

static void objects_on_reply(struct client *c, const struct client_request *request,
                             const struct s3_reply *r)
{
    if (take_reply(c, request, r) && request->tag == WRITE) swarm_reach(c->host->world, FEATURE_S3);
}

const struct s3_workload s3_objects_workload = {
    {"s3-objects", &s3_protocol, sizeof(struct state), .turn = objects_turn, .lost = on_lost},
    objects_on_reply};

/* ---- Buckets: an object that was acknowledged keeps its bucket from being deleted ---- */

enum { CREATE, PUT, GET_IT, DELETE_IT, DROP, STEPS };

static void buckets_turn(struct client *c)
{
    struct state *s = c->state;

    if (s3_send_rest(c)) return;
    u32 step = s->step++ % STEPS;
    if (step == CREATE || step == DROP) {
        s->key = history_intern(history_of(c), STR(SIM_S3_SCRATCH));
        send(c, step == DROP ? "DELETE" : "PUT", STR(""), step == DROP ? DROP_BUCKET : OTHER,
             NO_PLACE, "%s", "");
    } else if (step == PUT) {
        s->key = key_of(c, SIM_S3_SCRATCH, c->number);
        put(c, HISTORY_SET);
    } else {
        (step == GET_IT ? get : delete)(c);
    }
}

static void buckets_on_reply(struct client *c, const struct client_request *request,
                             const struct s3_reply *r)
{
    struct state *s = c->state;
    bool is_done = take_reply(c, request, r);

    sim_s3_of(c)->coverage[S3_COVERED_DROPPED_BUCKETS] += is_done && request->tag == DROP_BUCKET;
    if (request->tag == WRITE && s->step % STEPS == DROP && r->status >= 500) s->step--;
}

const struct s3_workload s3_buckets_workload = {
    {"s3-buckets", &s3_protocol, sizeof(struct state), .turn = buckets_turn}, buckets_on_reply};

/* ---- The auditor, after healing. It repeats each request until that succeeds ---- */

static void auditor_turn(struct client *c)
{
    const struct sim_s3 *all = sim_s3_of(c);
    struct state *s = c->state;
    u32 bucket = all->buckets_done & 1;

    c->next_at = client_now(c) + 100 * NANOS_MS;
    if (all->phase == SIM_S3_SETTLING && all->buckets_done != 3) {
        s->key = key_of(c, lasting_buckets[bucket], SIM_S3_NAMES);
        put(c, HISTORY_SET);
    } else if (all->phase >= SIM_S3_READING && all->keys_done < all->key_count) {
        s->key = all->keys[all->keys_done];
        (all->phase == SIM_S3_READING ? get : delete)(c);
    } else if (s->upload[0]) {
        send(c, "DELETE", STR(""), OTHER, NO_PLACE, "?uploadId=%s", s->upload);
        s->upload[0] = 0;
    } else if (all->phase == SIM_S3_DELETING && all->buckets_done != 3) {
        s->key = history_intern(history_of(c), str_of(lasting_buckets[bucket]));
        send(c, "GET", STR(""), LIST_UPLOADS, NO_PLACE, "?uploads");
    }
}

static void auditor_on_reply(struct client *c, const struct client_request *request,
                             const struct s3_reply *r)
{
    struct sim_s3 *all = sim_s3_of(c);
    const struct state *s = c->state;
    bool is_done = take_reply(c, request, r);

    if (request->tag == LIST_UPLOADS
            ? is_done && !take_upload(c, r->body)
            : is_done && all->phase == SIM_S3_SETTLING && s->body.len > KIB)
        all->buckets_done = 2 * all->buckets_done + 1;
    if (all->phase >= SIM_S3_READING && request->place != NO_PLACE)
        all->keys_done += is_done || r->status == 404;
    if (!is_done && r->status != 404) client_hang_up(c);
}

const struct s3_workload s3_auditor_workload = {
    {"s3-auditor", &s3_protocol, sizeof(struct state), .turn = auditor_turn}, auditor_on_reply};

void s3_workload_done(struct client *c)
{
    struct state *s = c->state;
    struct buf *all[] = {&s->body,      &s->fields, &s->read_body,
                         &s->read_etag, &s->whole,  &s->part_list};

    for (size_t i = 0; i < ARRAY_LEN(all); i++) buf_done(all[i]);
}

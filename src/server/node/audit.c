#include "server/node/audit.h"

#include "base/bytes.h"
#include "base/crc.h"
#include "base/escape.h"
#include "base/mem.h"
#include "server/node/audit_data.h"
#include "server/self/address.h"
#include "server/self/metric.h"
#include "wire/json/bytes.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <time.h>

#define TEXT_BYTES      1536 /* as JSON, of a text that somebody else has chosen; a longer one is cut */
#define WHAT_BYTES      10000 /* as JSON; the rest follows in further lines */
#define NAME_BYTES      8192  /* as JSON, of a key; the `what` of its line is short */
#define REFUSALS_SECOND 100   /* more are counted: who is refused must not fill the disk */

#define AUDITED_FILE "audited"

struct audit {
    struct self *self;
    struct audit_mark latest;
    nanos second;
    u32 refusals; /* in that second */
    u64 left_out; /* not told yet */
    u64 lines, lost;
    u64 gap; /* lost lines that the log does not mention yet */
    struct audit_rules data;
    struct buf audited; /* AUDITED_FILE: the CRC-32C of each keyspace name that a rule has had */
};

struct audit *audit_new(struct self *self)
{
    struct audit *a = mem_zalloc(sizeof *a);

    a->self = self;
    a->latest = self->config.audit_latest;
    audit_tell(
        a, &(struct audit_event){.event = "start",
                                 .what = str_of(self->config.version ? self->config.version : "")});
    return a;
}

static void put_time(struct buf *out, bool *first, u64 us)
{
    time_t seconds = (time_t)(us / 1000000);
    char day[32], text[64];
    struct tm utc;

    gmtime_r(&seconds, &utc);
    strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &utc);
    snprintf(text, sizeof text, "%s.%06uZ", day, (u32)(us % 1000000));
    json_put_text(out, first, "time", str_of(text));
}

/* The whole characters at the start of `text` that take at most `most` bytes in a line. */
static str fitting(str text, size_t most)
{
    size_t len = 0;

    for (size_t used = 0; len < text.len;) {
        struct escaped e = escape_first(str_from(text.at + len, text.len - len));
        if (e.bytes != e.taken)
            used += sizeof e.text;
        else
            used += e.bytes + (size_t)(e.text[0] == '"' || e.text[0] == '\\');
        if (used > most) break;
        len += e.taken;
    }
    return str_from(text.at, len);
}

/* Returns whether the text was cut. */
static bool put_text(struct buf *out, bool *first, const char *name, str text)
{
    str kept = fitting(text, TEXT_BYTES);

    if (text.len) json_put_text(out, first, name, kept);
    return kept.len < text.len;
}

/* An empty key or prefix is written too. Returns whether the name was cut. */
static bool put_data(struct buf *out, bool *first, const struct audit_data *data)
{
    static const char *const members[] = {
        [AUDIT_PREFIX] = "prefix", [AUDIT_KEY] = "key", [AUDIT_TOPIC] = "topic"};
    str kept = fitting(data->name, NAME_BYTES);

    bool has_room = kept.len <= NAME_BYTES / 8; /* for six bytes each, and a copy in base64 */
    (has_room ? json_put_bytes : json_put_text)(out, first, members[data->extent], kept);
    return kept.len < data->name.len;
}

/* `what` is the part of e->what for this line. */
static bool try_line(struct audit *a, const struct audit_event *e, str what, u64 count)
{
    struct env *env = a->self->env;
    struct audit_mark next = a->latest;
    struct buf members = {0}, line = {0};
    bool first = true;

    buf_append_u8(&members, '{');
    put_time(&members, &first, env_wall_us(env));
    json_put_number(&members, &first, "node", a->self->config.self);
    json_put_text(&members, &first, "event", str_of(e->event));
    bool is_cut = put_text(&members, &first, "user", e->user);
    is_cut |= put_text(&members, &first, "from", e->from);
    if (what.len) json_put_text(&members, &first, "what", what);
    is_cut |= put_text(&members, &first, "keyspace", e->keyspace);
    if (e->data) is_cut |= put_data(&members, &first, e->data);
    if (e->reason) json_put_text(&members, &first, "reason", str_of(e->reason));
    if (e->status) json_put_number(&members, &first, "status", e->status);
    if (e->result) json_put_text(&members, &first, "result", str_of(e->result));
    if (count) json_put_number(&members, &first, "count", count);
    if (is_cut) json_put_bool(&members, &first, "cut", true);
    if (what.len && what.at + what.len < e->what.at + e->what.len)
        json_put_bool(&members, &first, "continues", true);
    escape_append(&line, buf_str(&members)); /* JSON allows C1 controls; terminals obey them */
    audit_seal(&next, &line);
    bool is_written = env->ops->audit && env->ops->audit(env, buf_str(&line));
    if (is_written) a->latest = next;
    a->lines += is_written;
    buf_done(&members);
    buf_done(&line);
    return is_written;
}

/* The chain stays whole across lost lines, so a line has to mention them. */
static bool write_gap(struct audit *a)
{
    if (a->gap && try_line(a, &(struct audit_event){.event = "lost"}, (str){0}, a->gap)) a->gap = 0;
    return !a->gap;
}

static void write_line(struct audit *a, const struct audit_event *e, str what, u64 count)
{
    if (write_gap(a) && try_line(a, e, what, count)) return;
    a->lost++;
    if (!a->gap++)
        env_log(a->self->env, LOG_ERROR, "the audit log cannot be written: events are lost");
}

static void write_left_out(struct audit *a)
{
    if (!a->left_out) return;
    write_line(a,
               &(struct audit_event){.event = "refused",
                                     .reason = "too many refusals to log individually"},
               (str){0}, a->left_out);
    a->left_out = 0;
}

void audit_free(struct audit *a)
{
    if (!a) return;
    write_left_out(a);
    (void)write_gap(a);
    audit_rules_done(&a->data);
    buf_done(&a->audited);
    mem_free(a);
}

static bool is_too_much(struct audit *a)
{
    nanos second = a->self->now / NANOS_SEC;

    if (second != a->second) {
        write_left_out(a);
        a->second = second;
        a->refusals = 0;
    }
    if (a->refusals++ < REFUSALS_SECOND) return false;
    a->left_out++;
    return true;
}

void audit_tell(struct audit *a, const struct audit_event *e)
{
    if (!a || !a->self->config.has_audit) return;
    if (strcmp(e->event, "refused") != 0)
        write_left_out(a);
    else if (is_too_much(a))
        return;
    for (str rest = e->what;;) {
        str part = fitting(rest, WHAT_BYTES);
        write_line(a, e, part, 0);
        if (part.len == rest.len) return;
        rest = str_from(rest.at + part.len, rest.len - part.len);
    }
}

/* A copy record needs a quorum and format level 4, and the log gets key names without either. */
static void remember_keyspaces(struct audit *a)
{
    err e = env_file_read(a->self->env, AUDITED_FILE, MIB, &a->audited);

    if (e || a->audited.len % sizeof(u32)) buf_clear(&a->audited);
    size_t known = a->audited.len;
    for (u32 i = 0; i < a->data.count; i++) {
        str name = a->data.rules[i].keyspace;
        if (a->data.rules[i].extent != AUDIT_TOPIC && !audit_has_followed(a, name))
            buf_append_u32(&a->audited, crc32c(name.at, name.len));
    }
    if (a->audited.len > known)
        e = env_file_replace(a->self->env, AUDITED_FILE, buf_str(&a->audited));
    if (e && e != ERR_NOT_FOUND)
        env_log(a->self->env, LOG_WARN, "cannot keep the file `" AUDITED_FILE "`: %s", err_text(e));
}

void audit_follow_data(struct audit *a, str rules)
{
    bool is_valid = audit_rules_parse(rules, &a->data, &(struct problem){0});

    assert(is_valid);
    remember_keyspaces(a);
    if (rules.len) audit_tell(a, &(struct audit_event){.event = "rules", .what = rules});
}

bool audit_follows_data(const struct audit *a) { return a && a->data.count; }

bool audit_has_followed(const struct audit *a, str name)
{
    for (size_t at = 0; a && at < a->audited.len; at += sizeof(u32))
        if (!name.len || get_u32(buf_bytes(&a->audited) + at) == crc32c(name.at, name.len))
            return true;
    return false;
}

u64 audit_line_count(const struct audit *a) { return a ? a->lines + a->lost : 0; }

void audit_data_access(struct audit *a, const struct audit_client *client, struct audit_data data)
{
    char address[128];
    struct audit_data shown;

    for (u32 i = 0; a && i < a->data.count; i++) {
        if (!audit_rule_covers(&a->data.rules[i], &data, &shown)) continue;
        if (client->stream) env_peer_name(a->self->env, client->stream, address, sizeof address);
        audit_tell(a, &(struct audit_event){
                          .event = "data",
                          .user = client->principal ? principal_name(client->principal) : STR(""),
                          .from = client->stream ? str_of(address) : client->from,
                          .what = client->operation,
                          .keyspace = shown.keyspace,
                          .data = &shown});
        if (shown.extent != AUDIT_PREFIX) return;
    }
}

/* The operator of a password or hash counts wherever a rule could begin in the word. */
static size_t find_secret(str word)
{
    for (size_t at = 0; at < word.len; at++) {
        bool begins_rule = !at || word.at[at - 1] <= ' ' || word.at[at - 1] == '(';
        if (begins_rule && memchr("#$><!", word.at[at], 5)) return at;
    }
    return word.len;
}

/* Hides what follows the byte at `last`, if the word has such a byte. */
static void put_up_to(struct buf *out, str word, size_t last)
{
    struct buf kept = {0};

    buf_append(&kept, word.at, size_min(last + 1, word.len));
    if (last < word.len) buf_append_text(&kept, AUDIT_HIDDEN);
    escape_word(out, buf_str(&kept));
    buf_done(&kept);
}

void audit_put_rule(struct buf *out, str word) { put_up_to(out, word, find_secret(word)); }

void audit_put_name(struct buf *out, str name)
{
    size_t last = 0;

    while (last < name.len && name.at[last] > ' ') last++;
    put_up_to(out, name, size_min(last, find_secret(name)));
}

void audit_on_access(void *audit, const struct access_event *e)
{
    char from[INET6_ADDRSTRLEN] = "";

    if (e->verdict.reason == AUTH_OK) return;
    if (e->principal->has_address) {
        bool is_v4 = mem_equal(e->principal->address, (const u8[12]){[10] = 0xff, [11] = 0xff}, 12);
        inet_ntop(is_v4 ? AF_INET : AF_INET6, e->principal->address + (is_v4 ? 12 : 0), from,
                  sizeof from);
    }
    if (e->token_fault) {
        char room[sizeof from + 8];
        str address = address_print(room, sizeof room, from, e->principal->port);
        audit_tell(audit, &(struct audit_event){.event = "refused",
                                                .from = address,
                                                .what = STR("token"),
                                                .reason = e->token_fault});
        return;
    }
    audit_tell(audit,
               &(struct audit_event){.event = "refused",
                                     .user = e->name,
                                     .from = str_of(from),
                                     .what = e->request ? e->request->command : STR("login"),
                                     .keyspace = e->request ? e->request->keyspace : (str){0},
                                     .reason = auth_reason_name(e->verdict.reason)});
}

void audit_metrics(const struct audit *a, struct buf *out)
{
    if (!a || !a->self->config.has_audit) return;
    metric_counter(out, "audit_lines_total", "Lines written to the audit log.", a->lines);
    metric_counter(out, "audit_lost_total", "Events that could not be written to the audit log.",
                   a->lost);
}

#include "server/self/cluster_secret.h"

#include "base/bytes.h"
#include "base/hex.h"
#include "server/self/self.h"
#include "wire/remedy/remedy.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#define HEAD       "quorate-secret "
#define TOKEN_HEAD "qj1-"

_Static_assert(SECRET_BYTES == crypto_auth_KEYBYTES, "the key of an HMAC");
_Static_assert(sizeof TOKEN_HEAD + 2 * (SECRET_ID_BYTES + 8 + 8 + SECRET_BYTES) <= TOKEN_TEXT_BYTES,
               "a token's text has room");

struct secret_name secret_name_of(const struct secret *s)
{
    struct secret_name n = {.generation = s->generation};
    u8 hash[crypto_generichash_BYTES_MIN];

    if (!s->generation) return n;
    crypto_generichash(hash, sizeof hash, s->key, sizeof s->key, NULL, 0);
    mem_copy(n.id, hash, sizeof n.id);
    return n;
}

bool secret_is_newer(const struct secret_name *a, const struct secret_name *than)
{
    if (a->generation != than->generation) return a->generation > than->generation;
    return memcmp(a->id, than->id, sizeof a->id) > 0;
}

void secret_make(struct env *env, u64 generation, struct secret *out)
{
    out->generation = generation;
    for (u32 i = 0; i < SECRET_BYTES; i += 8) put_u64(out->key + i, env_random(env));
}

void secrets_new(struct secrets *out)
{
    out->newest.generation = 1;
    randombytes_buf(out->newest.key, SECRET_BYTES);
    out->agreed = out->newest;
}

const struct secret *secrets_find(const struct secrets *s, const u8 id[SECRET_ID_BYTES])
{
    const struct secret *both[] = {&s->newest, &s->agreed};

    for (u32 i = 0; i < ARRAY_LEN(both); i++) {
        struct secret_name n = secret_name_of(both[i]);
        if (n.generation && mem_equal(n.id, id, sizeof n.id)) return both[i];
    }
    return NULL;
}

/* ---- as text ---- */

static str next_line(str *text)
{
    const u8 *end = text->len ? memchr(text->at, '\n', text->len) : NULL;
    size_t len = end ? (size_t)(end - text->at) : text->len;
    str line = str_from(text->at, len);

    *text = str_from(text->at + len + (end != NULL), text->len - len - (end != NULL));
    while (line.len && (line.at[line.len - 1] == '\r' || line.at[line.len - 1] == ' ')) line.len--;
    return line;
}

/* GENERATION HEX */
static bool read_secret(str line, struct secret *out)
{
    const u8 *space = line.len ? memchr(line.at, ' ', line.len) : NULL;
    i64 generation;

    if (!space || !str_to_i64(str_from(line.at, (size_t)(space - line.at)), &generation))
        return false;
    out->generation = (u64)generation;
    size_t used = (size_t)(space - line.at) + 1;
    return generation > 0 &&
           hex_read(str_from(line.at + used, line.len - used), out->key, SECRET_BYTES);
}

static bool take_head(str *line, const char *head)
{
    size_t len = strlen(head);

    if (line->len < len || !mem_equal(line->at, head, len)) return false;
    *line = str_from(line->at + len, line->len - len);
    return true;
}

bool secrets_is_nodes(str text) { return take_head(&text, HEAD); }

bool secrets_parse(str text, struct secrets *out)
{
    str line = next_line(&text);

    *out = (struct secrets){0};
    if (!take_head(&line, HEAD)) { /* of somebody's own making */
        if (line.len < SECRET_TEXT_MIN || next_line(&text).len) return false;
        out->newest.generation = 1;
        crypto_generichash(out->newest.key, SECRET_BYTES, line.at, line.len, NULL, 0);
        out->agreed = out->newest;
        return true;
    }
    if (!read_secret(line, &out->newest)) return false;
    line = next_line(&text);
    if (line.len == 0)
        out->agreed = out->newest;
    else if (!take_head(&line, "before ") ||
             (!str_equal(line, STR("none")) && !read_secret(line, &out->agreed)))
        return false;
    return next_line(&text).len == 0;
}

static void print_secret(const struct secret *s, const char *head, struct buf *out)
{
    buf_printf(out, "%s%" PRIu64 " ", head, s->generation);
    hex_append(out, s->key, SECRET_BYTES);
    buf_append_u8(out, '\n');
}

void secrets_print(const struct secrets *s, struct buf *out)
{
    print_secret(&s->newest, HEAD, out);
    if (s->agreed.generation == 0)
        buf_append_text(out, "before none\n");
    else if (!mem_equal(s->agreed.key, s->newest.key, SECRET_BYTES))
        print_secret(&s->agreed, "before ", out);
}

err secrets_save(struct env *env, const struct secrets *s)
{
    struct buf text = {0};

    secrets_print(s, &text);
    err e = env_file_replace_private(env, SECRET_FILE, buf_str(&text));
    sodium_memzero(buf_bytes(&text), text.len);
    buf_done(&text);
    return e;
}

/* ---- tokens ---- */

void token_derive(const struct secret *s, struct join_token *t)
{
    u8 what[32] = "quorate join";

    put_u64(what + 16, t->expires_us);
    mem_copy(what + 24, t->salt, 8);
    struct secret_name n = secret_name_of(s);
    mem_copy(t->secret_id, n.id, sizeof n.id);
    crypto_auth(t->key, what, sizeof what, s->key);
}

void token_make(const struct secret *s, u64 expires_us, struct join_token *out)
{
    *out = (struct join_token){.expires_us = expires_us};
    randombytes_buf(out->salt, sizeof out->salt);
    token_derive(s, out);
}

void token_print(const struct join_token *t, char out[TOKEN_TEXT_BYTES])
{
    u8 expires[8];
    char *at = out + snprintf(out, TOKEN_TEXT_BYTES, TOKEN_HEAD);

    put_u64be(expires, t->expires_us);
    hex_write(t->secret_id, SECRET_ID_BYTES, at);
    hex_write(expires, 8, at + 16);
    hex_write(t->salt, 8, at + 32);
    hex_write(t->key, SECRET_BYTES, at + 48);
    at[48 + 2 * SECRET_BYTES] = 0;
}

bool token_parse(str text, struct join_token *out)
{
    u8 bytes[SECRET_ID_BYTES + 8 + 8 + SECRET_BYTES];

    if (!take_head(&text, TOKEN_HEAD) || !hex_read(text, bytes, sizeof bytes)) return false;
    mem_copy(out->secret_id, bytes, 8);
    out->expires_us = get_u64be(bytes + 8);
    mem_copy(out->salt, bytes + 16, 8);
    mem_copy(out->key, bytes + 24, SECRET_BYTES);
    return out->expires_us != 0;
}

/* ---- this node's ---- */

static err read_secrets(struct self *s)
{
    struct buf text = {0};

    err e = env_file_read(s->env, SECRET_FILE, SECRET_FILE_MAX, &text);
    if (!e && !secrets_parse(buf_str(&text), &s->secrets)) e = ERR_CORRUPT;
    if (text.len) sodium_memzero(buf_bytes(&text), text.len);
    buf_done(&text);
    return e;
}

/* A cluster that is there already may have members without a secret: they get it from this node. */
static void take_given(struct self *s)
{
    s->secrets = s->config.secret;
    if (s->identity.is_found && s->identity.node) s->secrets.agreed = (struct secret){0};
}

err self_open_secrets(struct self *s, char *problem, size_t size)
{
    const struct node_config *c = &s->config;
    bool founds_alone = s->identity.blank && c->member_count == 0 && c->seed_count == 0 &&
                        !c->fixed_members;

    if (node_level_max(c) < 2) return OK; /* as a program that knows of none */
    if (sodium_init() < 0) return ERR_UNSUPPORTED;
    if (!s->identity.node) { /* it joins: the cluster says whether what it was given is right */
        s->secrets = c->secret;
        return OK;
    }
    err e = read_secrets(s);
    if (!e) return OK;
    if (e != ERR_NOT_FOUND) {
        snprintf(problem, size, REMEDY_SECRET_DAMAGED, err_text(e));
        return e;
    }
    if (c->secret.newest.generation) {
        take_given(s);
    } else if (founds_alone && !c->is_insecure) {
        secret_make(s->env, 1, &s->secrets.newest);
        s->secrets.agreed = s->secrets.newest;
    } else {
        if (s->had_users)
            env_log(s->env, LOG_WARN,
                    "the directory's file `" SECRET_FILE
                    "` is missing, so the other nodes refuse this node; copy it from another node, "
                    "or pass --cluster-secret-file");
        return OK;
    }
    e = secrets_save(s->env, &s->secrets);
    if (e)
        snprintf(problem, size, "cannot write the directory's file `" SECRET_FILE "`: %s",
                 err_text(e));
    return e;
}

/* EVAL and its kin, SCRIPT. A partition keeps the bodies that it was sent, as part of its state:
 *
 *   key     's' | SHA-1 of the text, 40 hexadecimal digits
 *   value   fmt:u8 = 1 | loaded:u8 | ver:u64 | the text
 *
 * Those that came with an EVAL alone are forgotten when there are many; those of SCRIPT LOAD stay. */
#include "model/kv/redis/libraries.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/scripts.h"
#include "model/kv/redis/stopped.h"

enum { BODY_FMT = 1, BODY_HEAD_BYTES = 10, KEY_BYTES = 1 + SCRIPT_SHA_TEXT };
enum { GUESTS_MAX = 500 }; /* bodies that came with an EVAL */

struct body_key {
    u8 bytes[KEY_BYTES];
};

static str key_of(const struct script_sha *sha, struct body_key *k)
{
    k->bytes[0] = 's';
    memcpy(k->bytes + 1, sha->text, SCRIPT_SHA_TEXT);
    return str_from(k->bytes, KEY_BYTES);
}

static str text_of(str value)
{
    return str_from(value.at + BODY_HEAD_BYTES, value.len - BODY_HEAD_BYTES);
}
static bool is_guest(str value) { return value.at[1] == 0; }

str kv_script_loaded_text(str value) { return is_guest(value) ? (str){0} : text_of(value); }

err kv_script_row_check(str key, str value)
{
    if (key.len && key.at[0] == 'f') return library_check(value);
    if (key.len != KEY_BYTES || key.at[0] != 's' || value.len < BODY_HEAD_BYTES) return ERR_CORRUPT;
    return value.at[0] == BODY_FMT ? OK : ERR_UNSUPPORTED;
}

/* ---- keeping bodies ---- */

/* The body that came first of those that came with an EVAL; at NULL: there is none. */
static str oldest_guest(const struct kept *k, u32 *guests)
{
    str key, value, oldest = {0};
    u64 first = UINT64_MAX;

    *guests = 0;
    for (u32 at = 0; kept_next(k, &at, STR("s"), &key, &value) && key.at[0] == 's';) {
        if (!is_guest(value)) continue;
        ++*guests;
        u64 ver = get_u64(value.at + 2);
        if (ver < first) first = ver, oldest = key;
    }
    return oldest;
}

bool kv_scripts_make_room(struct kept *k, size_t bytes)
{
    for (u32 guests;;) {
        str oldest = oldest_guest(k, &guests);
        if (guests < GUESTS_MAX && k->bytes + bytes <= KV_SCRIPTS_BYTES_MAX) return true;
        if (!oldest.at) return false;
        kept_remove(k, oldest);
    }
}

/* False: there is no room for it. */
static bool keep(struct kv_call *c, str text, const struct script_sha *sha, bool loaded)
{
    struct kept *k = &c->machine->kept;
    struct body_key key;
    struct buf value = {0};
    str old;

    bool has = kept_find(k, key_of(sha, &key), &old);
    if (has && (!loaded || !is_guest(old))) return true;
    if (!has && !kv_scripts_make_room(k, KEY_BYTES + BODY_HEAD_BYTES + text.len)) return false;
    buf_append_u8(&value, BODY_FMT);
    buf_append_u8(&value, loaded);
    buf_append_u64(&value, c->view->ver);
    buf_append_str(&value, text);
    kept_put(k, str_from(key.bytes, KEY_BYTES), buf_str(&value));
    buf_done(&value);
    return true;
}

bool kv_script_is_short(struct resp_writer *w, str text)
{
    if (LIKELY(text.len <= KV_SCRIPT_BYTES_MAX)) return true;
    resp_errorf(w, "TOOBIG limit=script.bytes a script has at most %zu bytes", KV_SCRIPT_BYTES_MAX);
    return false;
}

void kv_scripts_reply_full(struct resp_writer *w)
{
    resp_errorf(w,
                "TOOBIG limit=scripts.bytes the scripts and functions of this keyspace have %zu "
                "bytes, the most a partition keeps; SCRIPT FLUSH and FUNCTION DELETE make room",
                KV_SCRIPTS_BYTES_MAX);
}

size_t scripts_pinned_bytes(const struct kept *k)
{
    size_t bytes = k->bytes;
    str key, value;

    for (u32 at = 0; kept_next(k, &at, STR("s"), &key, &value) && key.at[0] == 's';)
        if (is_guest(value)) bytes -= key.len + value.len;
    return bytes;
}

/* ---- EVAL ---- */

static const char not_a_number[] = "ERR value is not an integer or out of range";

static bool run(struct kv_call *c, str text, const struct script_sha *sha, u32 keys, bool read_only)
{
    struct script_shebang head;

    if (!script_read_shebang(text, &head, &c->w)) return false;
    bool writes = !(head.flags & SCRIPT_NO_WRITES);
    if (read_only && head.bytes && writes) {
        kv_script_refuse_writer(c);
        return false;
    }
    return kv_script_run(
        c, &(struct kv_script){.name = str_from(sha->text, SCRIPT_SHA_TEXT),
                               .sha = sha,
                               .body = str_from(text.at + head.bytes, text.len - head.bytes),
                               .keys = keys,
                               .read_only = read_only || !writes,
                               .has_flags = head.bytes,
                               .flags = head.flags});
}

static void eval(struct kv_call *c, bool read_only)
{
    struct script_sha sha;
    u32 keys;

    if (!kv_script_keys(c, not_a_number, &keys) || !kv_script_is_short(&c->w, c->argv[1])) return;
    script_sha_of(c->argv[1], &sha);
    bool ran = run(c, c->argv[1], &sha, keys, read_only);
    if (ran && c->view->applying) (void)keep(c, c->argv[1], &sha, false);
}

void cmd_eval(struct kv_call *c) { eval(c, false); }
void cmd_eval_ro(struct kv_call *c) { eval(c, true); }

/* The digits may be of either case. False: it is none. */
static bool read_sha(str text, struct script_sha *out)
{
    if (text.len != SCRIPT_SHA_TEXT) return false;
    for (u32 i = 0; i < SCRIPT_SHA_TEXT; i++) {
        u8 c = text.at[i];
        out->text[i] = c >= 'A' && c <= 'Z' ? c | 0x20 : c;
    }
    return true;
}

str kv_script_text(const struct kept *k, str digits)
{
    struct script_sha sha;
    struct body_key key;
    str value;

    bool found = read_sha(digits, &sha) && kept_find(k, key_of(&sha, &key), &value);
    return found ? text_of(value) : (str){0};
}

static void eval_by_sha(struct kv_call *c, bool read_only)
{
    struct script_sha sha;
    struct body_key key;
    str value;
    u32 keys;

    if (!kv_script_keys(c, not_a_number, &keys)) return;
    if (read_sha(c->argv[1], &sha) && kept_find(&c->machine->kept, key_of(&sha, &key), &value))
        (void)run(c, text_of(value), &sha, keys, read_only);
    else
        resp_error(&c->w, KV_NO_SCRIPT);
}

void cmd_evalsha(struct kv_call *c) { eval_by_sha(c, false); }
void cmd_evalsha_ro(struct kv_call *c) { eval_by_sha(c, true); }

/* ---- SCRIPT ---- */

static void load(struct kv_call *c, bool stays)
{
    struct script_shebang head;
    struct script_sha sha;
    str text = c->argv[2];

    if (!kv_script_is_short(&c->w, text) || !script_read_shebang(text, &head, &c->w)) return;
    script_sha_of(text, &sha);
    str body = str_from(text.at + head.bytes, text.len - head.bytes);
    if (!script_check(kv_script_engine(c), body, &sha, &c->w)) return;
    if (keep(c, text, &sha, stays))
        resp_bulk(&c->w, str_from(sha.text, SCRIPT_SHA_TEXT));
    else
        kv_scripts_reply_full(&c->w);
}

void cmd_script_load(struct kv_call *c) { load(c, true); }

/* Q.TXN SCRIPT text: as if an EVAL had brought it. */
void cmd_q_txn_script(struct kv_call *c) { load(c, false); }

void cmd_script_exists(struct kv_call *c)
{
    struct script_sha sha;
    struct body_key key;
    str value;

    resp_array(&c->w, c->argc - 2);
    for (u32 i = 2; i < c->argc; i++)
        resp_integer(&c->w, read_sha(c->argv[i], &sha) &&
                                kept_find(&c->machine->kept, key_of(&sha, &key), &value));
}

void cmd_script_show(struct kv_call *c)
{
    str text = kv_script_text(&c->machine->kept, c->argv[2]);

    if (text.at)
        resp_bulk(&c->w, text);
    else
        resp_error(&c->w, "NOSCRIPT No matching script.");
}

void cmd_script_flush(struct kv_call *c)
{
    struct kept *k = &c->machine->kept;
    str key, value;
    u32 at = 0;

    if (c->argc > 3 ||
        (c->argc == 3 && !str_is_word(c->argv[2], "sync") && !str_is_word(c->argv[2], "async"))) {
        resp_error(&c->w, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        return;
    }
    while (kept_next(k, &at, STR("s"), &key, &value) && key.at[0] == 's') kept_remove(k, key);
    kv_reply_ok(c);
}

struct kv_script_counts kv_count_scripts(const struct machine *m)
{
    const struct kept *k = &kv_machine_of(m)->kept;
    struct kv_script_counts n = {0};
    struct library l;
    str key, value;

    for (u32 at = 0; kept_next(k, &at, STR("s"), &key, &value) && key.at[0] == 's';) n.scripts++;
    for (u32 at = 0; library_next(k, &at, &l); n.libraries++) n.functions += l.count;
    return n;
}

void cmd_script_debug(struct kv_call *c)
{
    if (str_is_word(c->argv[2], "no"))
        kv_reply_ok(c);
    else if (str_is_word(c->argv[2], "yes") || str_is_word(c->argv[2], "sync"))
        resp_error(&c->w, "ERR scripts have no debugger here");
    else
        resp_error(&c->w, "ERR Use SCRIPT DEBUG YES/SYNC/NO");
}

/* While one runs, long_entry.c answers. */
void cmd_script_kill(struct kv_call *c)
{
    resp_error(&c->w, "NOTBUSY No scripts in execution right now.");
}

void cmd_script_help(struct kv_call *c)
{
    static const char *const lines[] = {
        "SCRIPT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "EXISTS <sha1> [<sha1> ...]",
        "    Whether the keyspace has these scripts.",
        "FLUSH [ASYNC|SYNC]",
        "    Forget all scripts.",
        "KILL",
        "    End the script that runs; nothing of it stays.",
        "LOAD <script>",
        "    Keep a script for EVALSHA, without running it.",
        "SHOW <sha1>",
        "    The text of a script.",
        "HELP",
        "    Print this help."};

    resp_array(&c->w, ARRAY_LEN(lines));
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) resp_simple(&c->w, lines[i]);
}

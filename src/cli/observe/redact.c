#include "cli/observe/redact.h"

#include "base/hex.h"
#include "base/mutant.h"
#include "cli/common/settings.h"
#include "cli/observe/json_copy.h"

#include <sodium.h>

enum { HASH_BYTES = 8 };

/* Members whose strings are constants of the program, addresses of nodes, or names that an
 * administrator chose, such as those of keyspaces. */
static const struct {
    const char *document, *members;
} allowed[] = {
    {"cluster", "cluster paused anonymous name problem"},
    {"nodes", "state peer redis admin protocol keyspace address rack member incarnation refused"},
    {"groups", "keyspace leader role kind step"},
    {"plan", "kind why reason blocked"},
    {"tolerance", "name reason unknown"},
    {"keyspaces", "name model partitions consistency durability level policy notify read write "
                  "require-fence sloppy conflict leader auth code public datacentres leaders "
                  "observers residency subjects cleanup.policy"},
    {"local",
     "version starting damaged-file anonymous-remedy unproven-remedy problem limit keyspace name "
     "state type consumer into durability recovery obstacle held-by series unit "
     "dead-letter-warning cluster"},
    {"config", "version name from"},
    {"limits", "name unit owner change what"},
    {"hot-keys", "keyspace"},
    {"forecast", "resource unit state reason"},
    {"history-fine", "name unit"},
    {"history-coarse", "name unit"},
    {"logs", "level"},
    {"directory", "cluster name"},
};

/* Other settings of free text may hold a command, a URL or a credential. */
static const char allowed_text_settings[] =
    "dir host announce rack datacentre kafka s3 redis-version unix-socket-mode "
    "trace-sample";

void redactor_init(struct redactor *r)
{
    if (sodium_init() < 0) panic("libsodium cannot start");
    randombytes_buf(r->salt, sizeof r->salt);
}

static bool has_word(const char *words, str word)
{
    for (str rest = str_of(words); rest.len;)
        if (str_equal(str_next_word(&rest), word)) return true;
    return false;
}

static bool is_allowed_setting(str name)
{
    enum setting_id id;

    if (!settings_find(FOR_START, name, &id)) return false;
    return settings_table[id].kind != KIND_TEXT || has_word(allowed_text_settings, name);
}

struct pass {
    const struct redactor *redactor;
    const char *document, *members;
};

static size_t safe_bytes(const struct pass *p, const struct json *j, u32 parent, str name, str text)
{
    if (has_word(p->members, name) || MUTANT(bundle_copies_unlisted_text)) return text.len;
    if (has_word("logs events", str_of(p->document)) && str_equal(name, STR("text")))
        return redact_safe_bytes(text);
    if (strcmp(p->document, "config") == 0 && str_equal(name, STR("value")))
        return is_allowed_setting(json_get_str(j, parent, "name")) ? text.len : 0;
    return 0;
}

static void put_string(void *context, const struct json *j, u32 parent, str name, u32 item,
                       struct buf *out)
{
    const struct pass *p = context;
    str text = json_str(j, item);
    size_t kept = safe_bytes(p, j, parent, name, text);
    struct buf result = {0};

    buf_append(&result, text.at, kept);
    if (kept < text.len) {
        u8 hash[crypto_generichash_BYTES_MIN];
        crypto_generichash(hash, sizeof hash, text.at + kept, text.len - kept, p->redactor->salt,
                           sizeof p->redactor->salt);
        buf_append_u8(&result, '#');
        hex_append(&result, hash, HASH_BYTES);
    }
    json_put(out, buf_str(&result));
    buf_done(&result);
}

void redact_document(const struct redactor *r, const char *document, const struct json *j,
                     struct buf *out)
{
    struct pass p = {r, document, ""};

    for (size_t i = 0; i < ARRAY_LEN(allowed); i++)
        if (strcmp(allowed[i].document, document) == 0) p.members = allowed[i].members;
    json_copy(j, 0, out, put_string, &p);
}

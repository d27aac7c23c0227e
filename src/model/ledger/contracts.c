/* The commands of a ledger with contracts=only. FCALL is the only write to keys, and FUNCTION LOAD
 * takes only code whose hash is in the configuration. Every replica checks this as it executes a
 * batch, so a faulty member gains nothing by skipping its frontend. docs/design/ledger.md. */
#include "model/ledger/machine_internal.h"

#include "base/mutant.h"
#include "model/kv/redis/command.h"
#include "wire/resp/resp.h"

#include <string.h>

/* The approved library with the code of this FUNCTION LOAD. */
static bool find_approved(const struct ledger_config *config, const struct entry_command *words,
                          struct ledger_library *out)
{
    struct digest code;

    digest_of(words->argv[words->argc - 1], &code);
    for (struct reader r = reader_of(config->libraries); ledger_library_next(&r, out);)
        if (digest_equal(&out->code, &code) || MUTANT(ledger_unapproved_code_loads)) return true;
    return false;
}

static const char *why_not(const struct ledger_config *config, const struct redis_command *cmd,
                           const struct entry_command *words)
{
    if (words->db) return "ERR a ledger has one database";
    if (!(cmd->flags & CMD_WRITE) || !strcmp(cmd->name, "fcall")) return NULL;
    if (!strcmp(cmd->name, "function|load") &&
        find_approved(config, words, &(struct ledger_library){0}))
        return NULL;
    if (functions_take(words))
        return "NOPERM this ledger has contracts=only, and its members have not approved this "
               "change of functions: use quorate ledger permit or quorate ledger retire";
    if (MUTANT(ledger_plain_write_passes)) return NULL;
    return "NOPERM this ledger has contracts=only, so only its functions write: use FCALL";
}

bool contracts_allow(struct ledger *l, const struct redis_command *cmd,
                     const struct entry_command *words, struct buf *reply)
{
    const struct ledger_config *config = law_in_force(l);
    const char *refusal = config->contracts_only ? why_not(config, cmd, words) : NULL;

    if (refusal) resp_error(&(struct resp_writer){reply, 2}, refusal);
    return !refusal;
}

/* A library is retired by name, so one that was loaded under another name would stay for ever. */
bool contracts_allow_name(struct ledger *l, const struct entry_command *words, str loaded)
{
    const struct ledger_config *config = law_in_force(l);
    struct ledger_library library;
    str whole, name;

    return !config->contracts_only ||
           (find_approved(config, words, &library) && resp_take_bulk(&loaded, &whole, &name) &&
            str_equal(name, library.name));
}

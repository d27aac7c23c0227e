/* The FT commands that read, as a partition runs them. The frontend has replaced the index's name
 * by its definition, and merges the partitions' replies (frontend/redis/commands/search.c). */
#include "model/kv/redis/search.h"

#include "model/kv/redis/call.h"
#include "model/search/indexes.h"
#include "security/auth/auth.h"

#define FRAME_ROOM (64 * KIB)

enum search_command kv_search_command_of(const struct redis_command *cmd)
{
    return cmd->run == cmd_ft_search      ? FT_SEARCH
           : cmd->run == cmd_ft_aggregate ? FT_AGGREGATE
           : cmd->run == cmd_ft_tagvals   ? FT_TAGVALS
                                          : FT_INFO;
}

static bool may_read(const void *call, str key) { return kv_may_see(call, key, AUTH_READ); }

/* Results depend on libraries, so they must never decide what an entry writes. An EXEC lacks the
 * words of the user's rights. */
static void run(struct kv_call *c)
{
    if (c->view->applying || c->by_script || (c->asker && !c->rights.len)) {
        resp_errorf(&c->w, "ERR '%s' is not allowed in a script or a transaction",
                    c->command->name);
        return;
    }
    bool reads_all = kv_may_see(c, STR("*"), AUTH_READ | AUTH_ANY_KEY);
    struct search_call call = {.view = c->view,
                               .command = kv_search_command_of(c->command),
                               .definition = c->argv[1],
                               .args = c->argv + 2,
                               .count = c->argc - 2,
                               .rights = reads_all ? (str){0} : c->rights,
                               .may_read = may_read,
                               .context = c,
                               .bytes_max = kv_reply_bytes_max(c->machine->kv) - FRAME_ROOM};

    c->view->notes_uses = false; /* a scan is no use of the keys that it passes */
    (void)search_run(c->machine->indexes, &call, &c->w);
}

void cmd_ft_search(struct kv_call *c) { run(c); }
void cmd_ft_aggregate(struct kv_call *c) { run(c); }
void cmd_ft_tagvals(struct kv_call *c) { run(c); }
void cmd_ft_info(struct kv_call *c) { run(c); }

void kv_machine_share_budget(struct machine *base, struct search_budget *budget)
{
    struct kv_machine *m = kv_machine_of(base);

    m->indexes = search_indexes_new(m->kv, budget);
}

u64 kv_machine_index_bytes(const struct machine *m)
{
    return kv_machine_kv(m) ? search_indexes_bytes(kv_machine_of(m)->indexes) : 0;
}

void kv_machine_set_index_share(struct machine *m, u64 bytes)
{
    search_indexes_set_share(kv_machine_of(m)->indexes, bytes);
}

void kv_machine_define_indexes(struct machine *m, const struct search_definitions *d)
{
    search_indexes_define(kv_machine_of(m)->indexes, d);
}

const char *kv_machine_index_state(const struct machine *m, str definition)
{
    static const char *const names[] = {[INDEX_BUILDING] = "building",
                                        [INDEX_COMPLETE] = "ready",
                                        [INDEX_OVER_LIMIT] = "over-limit",
                                        [INDEX_DROPPED] = NULL};

    return names[search_indexes_state(kv_machine_of(m)->indexes, definition)];
}

err kv_build_indexes(struct machine *base, bool *more)
{
    struct kv_machine *m = kv_machine_of(base);

    return !m->indexes || m->long_entry || kv_read_blocks_indexes(m)
               ? OK
               : search_indexes_work(m->indexes, kv_read_goes_on(base), more);
}

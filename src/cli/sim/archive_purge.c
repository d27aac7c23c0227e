/* The keys file of the workload `archive`, and a client that writes, erases and purges marker values:
 * archive.h. Once the archive has a point behind a purge, no key of the file may decrypt the marker. */
#include "cli/sim/archive.h"

#include "cli/backup/target.h"

#include <stdio.h>

#define MARKER    "marker-of-subject-%u."
#define KEPT_MEAN (2 * NANOS_SEC) /* the agent mostly archives a marker before its erasure */

void purge_give_keys(struct sim_archive *s)
{
    static const struct master_keys masters = {.count = 1, .at = {"the master key of the agents"}};

    s->flags = (struct backup_flags){.keys_file = SIM_KEYS_FILE,
                                     .simulated_masters = &masters,
                                     .datacentre = "vault"}; /* outside each residency */
}

void purge_read_keys(struct sim_archive *s, struct backup_keys *out)
{
    struct problem failure = {0};
    struct verb_call call = {.flags = &s->flags, .failure = &failure};
    bool exists = false;

    *out = (struct backup_keys){.archive = STR(SIM_SCHEDULE)};
    if (target_exists(SIM_KEYS_FILE, &exists) && exists &&
        !(backup_keys_read_master(out, &call) && backup_keys_find(out, &call, SIM_KEYS_FILE)))
        world_violation(s->world, "archive: %s", failure.text);
}

/* ---- The client ---- */

static bool erase_and_purge(struct tool *t, u32 number)
{
    i64 mark = 0;

    if (!tool_ask(t, "Q.SUBJECT ERASE %u", number) || !tool_ask(t, "Q.SUBJECT MARK")) return false;
    str reply = t->program.reply;
    return program_take_number(&reply, &mark) && mark && tool_ask(t, "Q.SUBJECT PURGE %ld", mark);
}

/* A write with an unknown outcome may arrive after the erasure, so its subject is not used. An old
 * mark would purge too little. */
void purge_run_eraser(struct program *p)
{
    struct tool *t = tool_of(p);
    struct sim_archive *s = t->shared;

    for (u32 subject = 0; s->flags.keys_file && tool_back_off(t) && !s->is_ending; subject++) {
        t->keyspace = reserved_keyspace_id(p->world, ARCHIVE_PEOPLE);
        if (!t->keyspace || !tool_ask(t, "SET value:{%u} " MARKER, subject, subject)) continue;
        if (!program_pause(p, KEPT_MEAN)) return;
        nanos since = program_now(p);
        while (!erase_and_purge(t, subject))
            if (!tool_back_off(t)) return;
        if (!program_may_read_old(p, since)) buf_append_u32(&s->purged, subject);
    }
}

/* ---- The check ---- */

static void check_payload(struct sim_archive *s, const char *path, str payload, str purged)
{
    for (struct reader r = reader_of(purged); reader_left(&r);) {
        char marker[48];
        size_t len = (size_t)snprintf(marker, sizeof marker, MARKER, reader_u32(&r));
        if (payload.len && memmem(payload.at, payload.len, marker, len))
            world_violation(s->world, "archive: a surviving key decrypts the purged %s in %s",
                            marker, path);
    }
}

/* Files that no index names count too. Blobs and the keys file have no blocks. */
static void check_file(struct sim_archive *s, const struct archive_choice *c,
                       const struct memory_object *o, str purged)
{
    char path[BACKUP_PATH_MAX];
    struct archive_reader r;
    struct archive_block block;
    str payload;

    (void)snprintf(path, sizeof path, "%.*s", STR_ARG(o->path));
    (void)archive_reader_open(&r, path, target_open_bytes(o->bytes));
    while (archive_reader_next(&r, &block))
        if (block.keyspace == s->eraser->keyspace && sim_archive_can_decrypt(c, &block) &&
            archive_reader_payload(&r, &block, c->keys, &payload))
            check_payload(s, path, payload, purged);
    (void)archive_reader_close(&r, &(struct problem){0});
}

void purge_check(struct sim_archive *s, const struct archive_choice *c)
{
    const struct archive_keyspace *k = archive_index_keyspace(&c->index, s->eraser->keyspace);
    const struct hold_instant *at = k && k->range.to_us ? agents_instant(s, k->range.to_us) : NULL;

    if (!at || at->purged_bytes <= s->checked_bytes) return;
    s->checked_bytes = at->purged_bytes;
    for (u32 i = 0; i < s->repository.count && !s->world->stopped; i++)
        check_file(s, c, &s->repository.objects[i],
                   str_from(buf_bytes(&s->purged), s->checked_bytes));
    world_say(s->world, NULL, "archive: no key decrypts %zu purged markers",
              s->checked_bytes / sizeof(u32));
}

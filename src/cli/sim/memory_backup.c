/* See memory_backup.h. */
#include "cli/sim/memory_backup.h"

#include "cli/backup/backup_cut.h"
#include "cli/backup/restore_client.h"
#include "cli/backup/target.h"
#include "model/core/hidden.h"
#include "verify/sim/churn.h"

#include <stdio.h>

void memory_backup_done(struct memory_backup *b)
{
    while (b->file_count) buf_done(&b->files[--b->file_count].bytes);
}

/* ---- Backup ---- */

static bool open_file(const struct memory_file *f, struct backup_reader *out)
{
    return backup_reader_begin(out, target_open_bytes(buf_str(&f->bytes)), "memory", NULL);
}

static bool is_whole(const struct memory_file *f)
{
    struct backup_reader reader;
    struct backup_row row;

    for (bool has_more = open_file(f, &reader); has_more;)
        has_more = backup_reader_next(&reader, &row);
    backup_reader_close(&reader);
    return !reader.problem[0];
}

static bool take_file(struct memory_backup *b, const struct backup_cut *c,
                      const struct backup_group *g, u32 keyspace, bool has_scripts)
{
    char path[128];
    u8 header[BACKUP_HEADER_BYTES];
    struct http_request q = {.place = c->nodes[g->node].place,
                             .method = "GET",
                             .path = path,
                             .timeout_ms = 5000,
                             .env = c->env};
    struct http_answer a;

    assert(b->file_count < MEMORY_BACKUP_FILES_MAX);
    struct memory_file *f = &b->files[b->file_count++];
    *f = (struct memory_file){.keyspace = keyspace, .has_scripts = has_scripts};
    (void)snprintf(path, sizeof path, "/v1/groups/%lu/%s?stamp=%lu", g->id,
                   has_scripts ? "scripts" : "rows", c->stamp);
    http_ask(&q, &a);
    backup_header_encode(BACKUP_FILE_PLAIN, (u32)g->keyspace, g->id, c->stamp, header);
    buf_append(&f->bytes, header, sizeof header);
    buf_append_str(&f->bytes, buf_str(&a.body));
    bool ok = a.status == 200 && is_whole(f);
    http_answer_done(&a);
    return ok;
}

/* The files are in the order of a restore: the keys of a keyspace, and then its scripts. */
static bool take_keyspace(struct memory_backup *b, const struct backup_cut *c, u32 keyspace, u32 id)
{
    u32 before = b->file_count;

    for (u32 scripts = 0; scripts < 2; scripts++)
        for (const struct backup_group *g = c->groups; g < c->groups + c->group_count; g++)
            if (g->keyspace == id && !take_file(b, c, g, keyspace, scripts)) return false;
    return b->file_count > before;
}

bool memory_backup_take(struct memory_backup *b, struct tool *t, const u32 *ids, u32 count)
{
    struct backup_cut cut = {.env = &t->env, .place = tool_any_admin_port(t)};
    bool is_cut = backup_cut_try(&cut), ok = is_cut;

    memory_backup_done(b);
    for (u32 i = 0; ok && i < count; i++) ok = take_keyspace(b, &cut, i, ids[i]);
    if (is_cut) backup_cut_end(&cut);
    if (!t->program.is_cancelled)
        world_say(t->program.world, t->program.host, "a backup %s. %s", ok ? "is whole" : "fails",
                  cut.problem);
    backup_cut_done(&cut);
    return ok;
}

/* ---- Restore ---- */

/* A node with an old map would take the name for that of the keyspace that was dropped. */
bool memory_backup_open_client(struct restore_client *c, struct tool *t, u32 id)
{
    const struct core *map = t->program.is_cancelled ? NULL : churn_map(t->program.world);
    const struct core_keyspace *k = map ? core_keyspace(map, id) : NULL;
    struct http_place place = tool_any_admin_port(t);

    *c = (struct restore_client){0};
    return k && restore_client_open_in(c, &t->env, &place, core_str(&k->name)) && c->id == id;
}

bool memory_backup_restore(const struct memory_backup *b, struct tool *t, u32 keyspace, u32 id)
{
    struct restore_counts counts = {0};
    struct restore_client client;

    while (!memory_backup_open_client(&client, t, id)) {
        restore_client_close(&client);
        if (!tool_back_off(t)) return false;
        const struct core *map = churn_map(t->program.world);
        if (map && core_is_gone_for_clients(map, id)) return false;
    }
    bool ok = true;
    for (const struct memory_file *f = b->files; ok && f < b->files + b->file_count; f++) {
        struct backup_reader reader;
        if (f->keyspace != keyspace) continue;
        ok = open_file(f, &reader) &&
             restore_client_read(&client, &reader, f->has_scripts, &counts);
        backup_reader_close(&reader);
    }
    ok = ok && restore_client_finish(&client);
    if (!t->program.is_cancelled)
        world_say(t->program.world, t->program.host, "%lu keys and %u definitions are restored. %s",
                  counts.keys, counts.definitions, client.sink.problem);
    restore_client_close(&client);
    return ok;
}

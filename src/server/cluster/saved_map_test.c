/* The env of this test has no files: the event loop must leave them to the job. */
#include "server/cluster/testing/lone_cluster.h"

#include "model/core/hidden.h"
#include "server/cluster/saved_map.h"

static struct env_job *submitted;

static void submit(struct env *env, struct env_job *job)
{
    (void)env;
    CHECK(!submitted);
    submitted = job;
}

void map_adopt(struct map *m, struct core *saved) { (void)m, (void)saved; }

static void turn(struct cluster *c)
{
    c->now += NANOS_SEC;
    saved_map_turn(c);
}

static void end_job(void)
{
    submitted->result = OK;
    submitted->done(submitted);
    submitted = NULL;
}

TEST(saved_map, is_written_by_one_job_at_a_time_until_the_file_has_the_newest_map)
{
    static const struct env_ops ops = {.log = lone_log, .job_submit = submit};
    struct env env = {.ops = &ops};
    struct cluster *c = lone_open();

    c->env = &env;
    replicas_add(c->replicas, &(struct replica_row){.part = ORDERS, .machine = REPLICA_RING});
    turn(c);
    CHECK(submitted);
    lone_join_node_4();
    turn(c);
    end_job();
    turn(c);
    CHECK(submitted);
    end_job();
    turn(c);
    CHECK(!submitted);
    lone_close();
}

static err succeed(struct env *env, const char *path) { return (void)env, (void)path, OK; }

TEST(saved_map, is_removed_if_a_full_disk_would_leave_old_users_in_it)
{
    static const struct env_ops ops = {
        .log = lone_log, .job_submit = submit, .file_unlink = succeed, .dir_sync = succeed};
    struct env env = {.ops = &ops};
    struct cluster *c = lone_open();

    c->env = &env;
    replicas_add(c->replicas, &(struct replica_row){.part = ORDERS, .machine = REPLICA_REDIS});
    turn(c);
    end_job();
    self_note_full(c->self);
    lone_join_node_4();
    turn(c);
    CHECK(c->saved_map.has_file);
    c->saved_map.users_epoch++; /* the file and the map differ in their users */
    turn(c);
    CHECK(!c->saved_map.has_file);
    lone_close();
}

TEST(saved_map, lacks_a_fence_until_the_write_has_ended_which_a_full_disk_does_not_put_off)
{
    static const struct env_ops ops = {.log = lone_log, .job_submit = submit};
    struct env env = {.ops = &ops};
    struct cluster *c = lone_open();

    c->env = &env;
    replicas_add(c->replicas, &(struct replica_row){.part = ORDERS, .machine = REPLICA_REDIS});
    const struct core *map = map_newest(c->map);
    const struct core_keyspace *k = core_keyspace(map, core_part(map, ORDERS)->keyspace);
    ((struct core_keyspace *)(uintptr_t)k)->restore_state = CORE_RESTORE_GUARDED;
    self_note_full(c->self);
    turn(c);
    CHECK(saved_map_lacks_fence(c));
    end_job();
    CHECK(!saved_map_lacks_fence(c));
    lone_close();
}

TEST(saved_map, loses_an_erased_backup_key_on_a_full_disk)
{
    static const struct env_ops ops = {.log = lone_log, .job_submit = submit};
    struct env env = {.ops = &ops};
    struct cluster *c = lone_open();
    const struct core_keyspace *k = core_keyspace(map_newest(c->map), CORE_KEYSPACE_DEFAULT);
    struct core_text *key = (struct core_text *)(uintptr_t)&k->key;

    c->env = &env;
    key->len = 20;
    turn(c);
    end_job();
    self_note_full(c->self);
    lone_join_node_4();
    turn(c);
    CHECK(!submitted);
    key->len = 0;
    turn(c);
    CHECK(submitted);
    end_job();
    lone_close();
}

TEST_MAIN(RUN(saved_map, loses_an_erased_backup_key_on_a_full_disk),
          RUN(saved_map,
              lacks_a_fence_until_the_write_has_ended_which_a_full_disk_does_not_put_off),
          RUN(saved_map, is_removed_if_a_full_disk_would_leave_old_users_in_it),
          RUN(saved_map, is_written_by_one_job_at_a_time_until_the_file_has_the_newest_map))

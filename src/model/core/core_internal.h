/* For this folder: the state, one command under way, and what the files ask of each other. */
#pragma once

#include "base/assert.h"
#include "base/mutant.h"
#include "model/core/definitions.h"
#include "model/core/hidden.h"
#include "model/core/regions.h"

#include <stdarg.h>

/* ---- state.c: the objects, their order, the changes of the map ---- */

struct core_change {
    u64 epoch, id;
    u8 kind;
};

struct core_deleted_name {
    u64 id; /* the hash of a topic's name */
    u64 changed, deleted_us;
};

struct core {
    struct store *store;
    bool founded;
    struct core_cluster cluster;
    u64 cluster_changed;
    struct core_node **nodes; /* by id */
    u32 node_count, node_cap;
    struct core_keyspace **keyspaces; /* by id */
    u32 keyspace_count, keyspace_cap;
    struct hash_table keyspace_names; /* of all models */
    struct hash_table topic_ids;
    struct core_part **parts; /* by id */
    u32 part_count, part_cap;
    struct core_user **users; /* by id; users.c */
    u32 user_count, user_cap;
    u64 users_epoch;
    struct core_definition **definitions; /* by id, and so by keyspace */
    u32 definition_count, definition_cap;
    struct core_kept_key **kept_keys; /* by id */
    u32 kept_key_count, kept_key_cap;
    struct core_deleted_name **deleted_names; /* by id */
    u32 deleted_name_count, deleted_name_cap;
    u64 time_us;       /* of the entry that is being applied */
    bool is_linked;    /* the derived fields of nodes and keyspaces agree with the partitions */
    u64 parts_checked; /* while linking; tests measure work by it */

    /* The last changes of the map, oldest first; a ring. Not state: a restart begins it anew. */
    struct core_change *changes;
    u32 change_first, change_count;
    u64 changes_after; /* every change of a greater epoch is in the ring */
    struct buf row;    /* scratch */
};

struct core_node *core_find_node(const struct core *c, u32 id);
struct core_keyspace *core_find_keyspace(const struct core *c, u32 id);
struct core_part *core_find_part(const struct core *c, u64 id);

void core_node_free(struct core_node *n);
void core_keyspace_free(struct core_keyspace *k);
void core_part_free(struct core_part *p);
void core_index_keyspace(struct core *c, struct core_keyspace *k);
void core_unindex_keyspace(struct core *c, struct core_keyspace *k);
void core_note_change(struct core *c, enum core_object_kind kind, u64 id); /* at the map's epoch */
void core_empty(struct core *c);
void core_count_replicas(struct core *c, const struct core_part *p, i32 by);

/* Add an object, owned by the core from now on. */
void core_add_node(struct core *c, struct core_node *n);
void core_add_keyspace(struct core *c, struct core_keyspace *k);
void core_add_part(struct core *c, struct core_part *p);
void core_forget_node(struct core *c, struct core_node *n);
void core_drop_part(struct core *c, struct core_part *p);         /* row and object */
void core_drop_keyspace(struct core *c, struct core_keyspace *k); /* with its partitions */
void core_drop_user(struct core *c, struct core_user *u);
void core_drop_definition(struct core *c, struct core_definition *d);

/* The place of a partition among its keyspace's, or where one beginning so would go. */
u32 core_span_index(const struct core_keyspace *k, bool is_range, u16 slot, str key);
void core_span_add(struct core_keyspace *k, struct core_part *p);
int core_span_compare(const struct core_part *a, const struct core_part *b);

/* ---- load.c ---- */

err core_load_row(struct core *c, str key, str row); /* one object more, at the end of its array */
bool core_link_part(struct core *c, struct core_part *p); /* false: it contradicts the map */
bool core_spans_are_whole(struct core *c, const struct core_keyspace *k);
MUST_USE err core_link_all(struct core *c); /* the arrays are in order; ERR_CORRUPT */

/* ---- apply.c: one command ---- */

struct core_call {
    struct core *core;
    const struct core_command *cmd;
    enum core_status status;
    struct buf reason, result;
    bool stamped; /* the map's epoch is this command's */
};

/* The session table stores a refusal, so its text is part of the replicated state. Below level 3,
 * older releases may apply the same entry, and the text must equal theirs. */
#define CORE_WORDING(call, released, from_level_3)                                                 \
    ((call)->core->cluster.version < 3 ? (released) : (from_level_3))

void core_refuse(struct core_call *call, enum core_status status, const char *format, ...)
    PRINTF_LIKE(3, 4);
void core_refuse_stale(struct core_call *call, const struct core_part *p);

/* Write the object's row and note the change of the map. */
void core_save_cluster(struct core_call *call);
void core_save_node(struct core_call *call, struct core_node *n);
void core_save_keyspace(struct core_call *call, struct core_keyspace *k);
void core_save_part(struct core_call *call, struct core_part *p);
void core_save_user(struct core_call *call, struct core_user *u);
void core_save_definition(struct core_call *call, struct core_definition *d);
void core_save_leader(struct core_call *call, struct core_part *p); /* leaves p->epoch alone */
void core_note_gone(struct core_call *call, enum core_object_kind kind, u64 id);
void core_write_cluster(struct core *c);

typedef void (*core_handler)(struct core_call *call);
void core_do_found(struct core_call *call);
void core_do_node_join(struct core_call *call);
void core_do_node_update(struct core_call *call);
void core_do_node_drain(struct core_call *call);
void core_do_node_undrain(struct core_call *call);
void core_do_node_remove(struct core_call *call);
void core_do_ks_create(struct core_call *call);
void core_do_ks_set(struct core_call *call);
void core_do_ks_drop(struct core_call *call);
void core_do_ks_pin(struct core_call *call);
void core_do_ks_key(struct core_call *call);
void core_do_part_begin(struct core_call *call);
void core_do_part_step(struct core_call *call);
void core_do_part_done(struct core_call *call);
void core_do_part_leader(struct core_call *call);
void core_do_settings(struct core_call *call);
void core_do_version_raise(struct core_call *call);
void core_do_id_block(struct core_call *call);
void core_do_user_set(struct core_call *call);
void core_do_user_drop(struct core_call *call);
void core_do_topic(struct core_call *call);
void core_do_bucket(struct core_call *call);
void core_do_define(struct core_call *call);
void core_do_hidden(struct core_call *call);

/* ---- Kept keys: keys.c, rows.c and state.c. An empty key changes nothing ---- */

void core_keep_key(struct core_call *call, const struct core_keyspace *k, str key);
/* The key becomes that of `k`, or a kept key if `k` has another. The caller saves `k`. */
void core_inherit_key(struct core_call *call, struct core_keyspace *k, str key);
void core_erase_key_of(struct core_call *call, struct core_keyspace *k); /* the caller saves `k` */
void core_erase_keys(struct core_call *call, str label, u64 lineage);    /* 0: of every lineage */
void core_note_deleted_key(struct core_call *call, str key);
void core_rewrap_kept_key(struct core_call *call);
struct core_kept_key *core_find_kept_key(const struct core *c, u64 id);
void core_save_kept_key(struct core_call *call, struct core_kept_key *kept);
void core_drop_kept_key(struct core *c, struct core_kept_key *kept);
void core_kept_key_encode(const struct core_kept_key *o, struct buf *out);
MUST_USE err core_kept_key_decode(str row, struct core_kept_key *out);

/* Does nothing unless `k` is a topic that clients can still see. */
void core_note_deleted_name(struct core_call *call, const struct core_keyspace *k);
struct core_deleted_name *core_find_deleted_name(const struct core *c, u64 id);
void core_save_deleted_name(struct core_call *call, struct core_deleted_name *name);
void core_deleted_name_encode(const struct core_deleted_name *o, struct buf *out);
MUST_USE err core_deleted_name_decode(str row, struct core_deleted_name *out);

/* ---- settings.c ---- */

/* Put the command's rows over `values`; a row that does not fit refuses the call. */
bool core_settings_take(struct core_call *call, u64 values[CORE_CLUSTER_SETTINGS]);
/* The texts that it takes are borrowed from the command. */
bool core_keyspace_settings_take(struct core_call *call, u64 values[CORE_KEYSPACE_SETTINGS],
                                 str texts[CORE_TEXT_SETTINGS], bool creating);
bool core_text_is_valid(str text);

/* ---- regions.c. False: the call is refused ---- */

/* `before` is NULL for a new keyspace. */
bool core_regions_fit(struct core_call *call, const struct core_keyspace *before,
                      const u64 settings[CORE_KEYSPACE_SETTINGS],
                      const str texts[CORE_TEXT_SETTINGS]);
/* May the node get a new member in place of replica `replaced` (0: none)? */
bool core_check_destination(struct core_call *call, const struct core_part *p,
                            const struct core_node *n, enum core_role role, u32 replaced);

/* ---- residency.c. `before` is NULL at a keyspace's creation ---- */

bool core_residency_fits(struct core_call *call, const struct core_keyspace *before,
                         const u64 settings[CORE_KEYSPACE_SETTINGS],
                         const str texts[CORE_TEXT_SETTINGS]);
bool core_residency_allows_definition(struct core_call *call);
bool core_residency_allows_label(struct core_call *call, const struct core_node *n, str rack);

/* ---- nodes.c ---- */

struct core_node *core_admit_node(struct core_call *call, const struct core_node_spec *spec,
                                  u8 state);
bool core_check_spec(struct core_call *call, const struct core_node_spec *spec);
void core_note_drained(struct core_call *call, u32 node); /* if its last replica has just left */
u32 core_nodes_up(const struct core *c);

/* ---- keyspaces.c ---- */

struct core_keyspace *core_make_keyspace(struct core_call *call, str name,
                                         const u64 settings[CORE_KEYSPACE_SETTINGS],
                                         const str texts[CORE_TEXT_SETTINGS]);
/* A new partition of `k` on these nodes. The caller sets its span and adds it. */
struct core_part *core_make_part(struct core *c, const struct core_keyspace *k,
                                 struct core_node *const *nodes, u32 count);
void core_delete_keyspace(struct core_call *call, struct core_keyspace *k);
bool core_check_drop(struct core_call *call, const struct core_keyspace *k); /* false: refused */
void core_drop_by_setting(struct core_call *call, struct core_keyspace *k);  /* hidden_apply.c */
bool core_check_pin(struct core_call *call, u32 node); /* 0: to none. False: it is refused */

bool core_has_room_for(struct core_call *call,
                       u64 parts); /* of a new keyspace. False: it is refused */

/* ---- buckets.c ---- */

bool core_code_parse(str text, u64 *out);
bool core_code_is_valid(u64 value);
void core_code_print(u64 value, struct buf *out);
/* Both: false, and the call is refused. The first sets what follows from the model and the code. */
bool core_bucket_complete_settings(struct core_call *call, u64 s[CORE_KEYSPACE_SETTINGS]);
bool core_bucket_settings_fit(struct core_call *call, const u64 s[CORE_KEYSPACE_SETTINGS]);
const struct core_keyspace *core_pool_named(const struct core *c, str name);
/* A pool outlives its last bucket, because a new one would use up partition ids. It is dropped when a node has to leave. */
bool core_pool_is_unused(const struct core *c, const struct core_keyspace *k);
void core_drop_unused_pools(struct core_call *call);
u8 core_chunk_free_position(const struct core_part *p);

/* ---- topics.c, topic_settings.c ---- */

u64 core_name_hash(str name); /* equal for names that differ only in '.' and '_' */
void core_topic_config_encode(const struct core_topic_config *config, struct buf *out);
/* False: it has a setting of a newer program. A value out of range sets r->bad. */
bool core_topic_config_decode(struct reader *r, struct core_topic_config *out);

/* ---- users.c ---- */

u64 core_user_id(bool is_role, str name);
u32 core_user_place(const struct core *c, u64 id); /* where it is, or would go */
struct core_user *core_find_user(const struct core *c, u64 id);
void core_user_free(struct core_user *u);

/* ---- definitions.c ---- */

struct core_definition *core_find_definition(const struct core *c, u64 id);
void core_definition_free(struct core_definition *d);
void core_drop_definitions_of(struct core_call *call, u32 keyspace);
void core_definition_encode(const struct core_definition *d, struct buf *out);
MUST_USE err core_definition_decode(str row,
                                    struct core_definition *out); /* the text is borrowed */

/* ---- place.c: where the replicas of a new partition go ---- */

u32 core_rack_numbers(const struct core *c,
                      u32 *out); /* of each node; nodes without a label share none */
struct core_placer;
struct core_placer *core_placer_new(const struct core_call *call, const struct core_keyspace *k);
/* Among equals, the node with this place (modulo their number) gets the first leader. */
void core_placer_rotate(struct core_placer *p, u32 by);
void core_placer_free(struct core_placer *p);
/* Up to `want` nodes, no two alike, spread over racks, fewest replicas first; how many. The first
 * one is reachable and has the fewest first places: it is the natural leader. */
u32 core_placer_next(struct core_placer *p, u32 want, struct core_node **out);

/* ---- partitions: members.c ---- */

struct core_member *core_part_member(const struct core_part *p, u32 replica);
struct core_member *core_part_member_on(const struct core_part *p, u32 node);
/* The same of a member of this partition: where each has a log of its own nobody counts on promises, and a new disk is filled. */
bool core_replica_is_lost(const struct core *c, const struct core_part *p,
                          const struct core_member *m);
bool core_part_lives_on(const struct core *c, const struct core_part *p, u32 node);
void core_seat_founders(struct core_call *call, struct core_part *p);
void core_bind_founder_to_disk(struct core_call *call, const struct core_node *n); /* its old one */
u32 core_part_wanted(const struct core *c, const struct core_part *p);             /* replicas */
bool core_part_is_assigned_to(const struct core_part *p, u32 node);
u32 core_part_members_max(const struct core_part *p);
u32 core_part_voters(const struct core_part *p);
struct core_member *core_part_add(struct core *c, struct core_part *p, const struct core_node *n,
                                  enum core_role role);
void core_part_remove(struct core *c, struct core_part *p, u32 replica);
void core_op_clear(struct core_part *p);
bool core_check_part_ids(struct core_call *call, u64 count); /* false: too few left, refused */
bool core_move_hangs(
    const struct core *c,
    const struct core_part *p); /* nobody is left who could end it: it is to be undone */

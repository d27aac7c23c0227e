/* Between the planner's files. A plan_* function for an object of the file adds the step that makes
 * the cluster's object equal to it, if one is needed. A sketch_* function adds an object of the
 * cluster to the sketch. */
#pragma once

#include "cli/spec/plan.h"
#include "model/core/sketch.h"

struct planner {
    const struct spec *file, *cluster;
    const struct spec_options *options;
    struct spec_plan *plan;
    struct spec_problems *problems;
    struct core *map;  /* the sketch, after the steps so far */
    struct buf reason; /* of the latest refusal */
};

/* ---- steps.c ---- */

/* All three report a problem of the object, and return false. */
bool plan_fail(struct planner *p, const struct spec_object *o, u32 line, const char *format, ...)
    PRINTF_LIKE(4, 5);
bool plan_fail_reason(struct planner *p,
                      const struct spec_object *o); /* p->reason, which it clears */
bool plan_fail_fixed(struct planner *p, const struct spec_object *o, const char *name, str from,
                     str to);

/* `names` has blanks between the names. */
bool name_is_among(str name, const char *names);
bool plan_has_only(struct planner *p, const struct spec_object *o, const char *names);
bool plan_read_switch(struct planner *p, const struct spec_object *o, const char *name, bool *out);
bool plan_rehearse(struct planner *p, const struct spec_object *o, const struct core_command *cmd);
str plan_printf(struct planner *p, const char *format, ...) PRINTF_LIKE(2, 3);
str plan_take(struct planner *p, struct buf *text); /* moves the bytes into the plan */

/* The functions below it add to the latest step. `o` is the cluster's for a drop, else the file's. */
struct spec_step *step_begin(struct planner *p, const struct spec_object *o,
                             enum spec_action action);
void step_note(struct planner *p, str name, str from, str to);
void step_note_fields(struct planner *p, const struct spec_object *o);
/* Adds a POST to PREFIX + name + SUFFIX, and takes the body, which may be NULL. */
void step_post(struct planner *p, const char *prefix, str name, const char *suffix,
               struct buf *body);
void step_command(struct planner *p, const str *words, u32 count);
/* Of a step that deletes data of a keyspace, a bucket or a topic, by `setting` or else (NULL) by a
 * drop. False: that needs --accept-loss. */
bool step_may_delete_data(struct planner *p, const struct spec_object *o, struct spec_id holder,
                          const char *setting);
/* False: --accept-loss lacks `name`, and the plan fails with the text `risk`. */
bool plan_has_consent(struct planner *p, const struct spec_object *o, u32 line, str name, str risk);

void form_put(struct buf *body, str name, str value);

/* ---- plan_guards.c ---- */

/* Of a change that weakens a protection. False: the file only omits the setting. */
bool plan_is_stated(struct planner *p, const struct spec_object *o, struct spec_change change);
bool keyspace_setting_weakens(enum core_keyspace_setting s, const u64 *old, const u64 *new);
bool topic_default_is_weaker(enum core_topic_setting s, i64 old);
/* Both call step_may_delete_data if the latest step needs it. `o` of the second is a topic, or the
 * broker settings. */
void guard_keyspace_setting(struct planner *p, const struct spec_object *o,
                            enum core_keyspace_setting s, const u64 *old, const u64 *new);
void guard_topics(struct planner *p, const struct spec_object *o,
                  const struct core_topic_config *wanted);

/* ---- plan_map.c ---- */

bool sketch_map(struct planner *p); /* creates p->map, with settings and nodes */
bool sketch_keyspace(struct planner *p, const struct spec_object *k);
void plan_settings(struct planner *p, const struct spec_object *o);
void plan_node(struct planner *p, const struct spec_object *o, bool drains);
void plan_keyspace(struct planner *p, const struct spec_object *o);
void drop_drain(struct planner *p, const struct spec_object *node);
void drop_keyspace(struct planner *p, const struct spec_object *k);

/* ---- plan_topics.c ---- */

bool topic_change_of(struct planner *p, const struct spec_object *o, struct core_topic_change *out);
void plan_kafka(struct planner *p, const struct spec_object *o);
void plan_topic(struct planner *p, const struct spec_object *o);
void drop_topic(struct planner *p, const struct spec_object *topic);

/* ---- plan_users.c: roles, too ---- */

bool sketch_user(struct planner *p, const struct spec_object *u);
void plan_user(struct planner *p, const struct spec_object *o);
void drop_user(struct planner *p, const struct spec_object *u);
/* The rules name the role or the keyspace. */
bool user_refers_to(const struct spec_object *u, struct spec_id id);

/* ---- plan_functions.c, plan_indexes.c, plan_definitions.c ---- */

void plan_functions(struct planner *p, const struct spec_object *keyspace);
void index_encode(const struct spec_object *o, struct buf *out);
void plan_index(struct planner *p, const struct spec_object *o);
void plan_alias(struct planner *p, const struct spec_object *o);

/* Puts a definition into the sketch. False: p->reason. */
bool sketch_definition(struct planner *p, const struct spec_object *o);
void plan_consumer(struct planner *p, const struct spec_object *o);
void plan_origin(struct planner *p, const struct spec_object *o);
void plan_link(struct planner *p, const struct spec_object *o);
void plan_dataset(struct planner *p, const struct spec_object *o);
void drop_definition(struct planner *p, const struct spec_object *d); /* or a library */
/* The consumer reads or writes the keyspace or the topic. */
bool consumer_refers_to(const struct spec_object *consumer, struct spec_id id);

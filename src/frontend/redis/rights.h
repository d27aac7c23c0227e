/* May this client run this command? Every request is asked here before anything else is done with it, also one that
 * MULTI queues, or that stands inside another one. Who is refused gets Redis's words, and stands in ACL LOG. */
#pragma once

#include "base/str.h"
#include "frontend/redis/pubsub/subscriptions.h"
#include "model/kv/redis/rights_question.h"

struct auth_user;
struct buf;
struct call;
struct client;
struct principal;
struct rcbuf;
struct redis_command;
struct redis_door;
struct resp_writer;
struct transaction;

/* What a command asks for in this keyspace; rights_question_done. */
struct rights_question redis_rights_question(str keyspace, const struct auth_user *u,
                                             const struct redis_command *cmd, const str *argv,
                                             u32 argc);
/* False: the error is written into w. */
bool redis_rights_allow(const struct call *call, const struct redis_command *cmd, const str *argv,
                        u32 argc, struct resp_writer *w);
/* The rules have changed since these were queued. */
bool redis_rights_allow_queued(const struct call *exec, const struct transaction *t,
                               struct resp_writer *w);
/* Scripts, and commands that tell names of keys, take along what their asker may do: the same entry, or a new one in its place. */
struct rcbuf *redis_rights_carry(struct client *c, const struct redis_command *cmd,
                                 struct rcbuf *entry);
/* The same, to the command that begins at `at` and is the last one. */
void redis_rights_add(struct client *c, const struct redis_command *cmd, struct buf *commands,
                      size_t at);
bool redis_rights_see(struct client *c, str key); /* may it know that this key has changed? */
u32 redis_rights_categories(const struct redis_command *cmd); /* for an auth_request */
/* Who it is; its certificate is looked at once there are users. */
struct principal *redis_principal(struct client *c);
/* Who shows the certificate of a user is that one without a word, and begins in its home. */
void redis_take_certificate(struct client *c);
/* Forget a login under way: the client goes. */
void redis_login_drop(struct client *c); /* commands/connection.c */
/* What ACL DRYRUN says. */
void redis_rights_try(struct call *call, const struct auth_user *u, const struct redis_command *cmd,
                      const str *argv, u32 argc);
/* May it work in this keyspace? */
bool redis_rights_allow_keyspace(const struct call *call, str name, struct resp_writer *w);

/* Some user has changed: who is gone, or listens to what it may not hear any more, is cut off. */
void redis_rights_turn(struct redis_door *d);
/* For a subscription that begins later than its check. If the user has lost the channel meanwhile,
 * the connection is closed, as redis_rights_turn would do. False: the connection is closed. */
bool redis_rights_keep_channel(struct client *c, enum channel_kind kind, str name);

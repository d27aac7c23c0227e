/* Subscriptions to the change feed. A subscription records the images (kv/images.h) of the keys with
 * its prefix in a log of its own (changes.h), and retains them until its reader acknowledges them.
 * Every partition of the keyspace has the subscription. All of this is replicated state.
 *
 * docs/formats/keys.md has the rows. */
#pragma once

#include "model/kv/images.h"
#include "model/kv/redis/changes.h"

struct kv_prepared;
struct redis_command;

#define SUBSCRIPTIONS_MAX           64
#define SUBSCRIPTION_NAME_BYTES_MAX 128
#define SUBSCRIPTION_ROW_LETTER     'i'
#define SUBSCRIPTION_SETTINGS_KEY   STR("b")   /* among the rows of its log, and before them */
#define SUBSCRIPTION_FREED_KEY      STR("m")   /* likewise: subscription_gaps.h */
#define SUBSCRIPTION_DELIVERED_KEY  STR("d")   /* likewise */
#define SUBSCRIPTION_HAS_LOSS       UINT64_MAX /* as `gone` of the log: link_loss.c */
#define SUBSCRIPTION_STAGED_LETTER  'p'        /* likewise, after them: restore_subscriptions.c */
#define KV_BACKLOG_IS_FULL          "OVERLOADED limit=feed.backlog"

struct feed_subscription {
    str name;            /* owned, as the next two */
    str prefix, fields;  /* as in struct image_watch */
    bool is_active;      /* else it waits until the store has deleted its rows */
    bool refuses_writes; /* at the backlog limit; else it drops its oldest changes */
    enum watch_records records;
    u64 backlog_max;
    struct change_place acknowledged;
    struct change_place freed; /* subscription_gaps.h. Not replicated, so only reads may use it */
    struct backfill backfill;
    struct changes log;
};

struct feed_subscriptions {
    struct feed_subscription **all; /* in the order of their names */
    u32 count, cap;
    struct images images;
    bool is_committing; /* a prepared transaction is being applied, so no limit holds */
};

struct feed_subscription *subscription_find(const struct kv_machine *m, str name); /* NULL: none */
/* `like` has the name and the settings, which are copied. NULL: there are too many. */
struct feed_subscription *subscription_begin(struct kv_machine *m,
                                             const struct feed_subscription *like,
                                             bool replaces_another);
void subscription_end(struct kv_machine *m, struct feed_subscription *s);
void subscription_save(struct feed_subscription *s); /* after a change of anything but its log */
MUST_USE err subscription_decode(str row, struct feed_subscription *s);
void subscription_forget_settings(struct feed_subscription *s);
void subscription_acknowledge(struct feed_subscription *s, struct change_place place);
u64 subscription_backlog(struct feed_subscription *s); /* bytes */
/* The position of its latest change; zero if that is acknowledged. */
struct change_place subscription_pending_end(struct feed_subscription *s);

/* The subscription whose backlog forbids this write. NULL: it may run. */
const struct feed_subscription *subscriptions_refuse(const struct kv_call *c,
                                                     const struct redis_command *cmd);
void subscription_reply_full(struct kv_call *c, const struct feed_subscription *s);
/* Moves what the entry has recorded into the logs. `p` and `hlc` as for changes_take_txn, or NULL. */
void subscriptions_take(struct kv_machine *m, const struct kv_prepared *p, u64 hlc);

/* Blocked readers: `subjects` and `available` of machine.h. */
#define KV_SUBSCRIPTION 101 /* in place of a type in kv_subject */
bool subscriptions_put_subject(const str *argv, u32 argc, struct buf *out);
u64 subscriptions_available(const struct kv_machine *m, str subject);

/* For machine_ops.local_rows. */
void subscriptions_free(struct kv_machine *m);
void subscriptions_each(struct kv_machine *m, enum machine_rows which, machine_row_fn fn,
                        void *context);
MUST_USE err subscriptions_restore(struct kv_machine *m, str key, str value);
u64 subscriptions_digest(struct kv_machine *m);
void subscriptions_unite(struct kv_machine *left, struct kv_machine *right, u8 apply_ver);

/* For the node: the name of each subscription. `m` may be of any model. */
void kv_each_subscription(const struct machine *m, machine_key_fn fn, void *context);
/* The same of those that refuse writes now. */
void kv_each_full_subscription(const struct machine *m, machine_key_fn fn, void *context);
/* For a forced recovery. A view may contain changes that its source has lost, and a view without its
 * subscription is rebuilt before the next read. */
void kv_end_view_subscriptions(struct machine *m);

/* Warnings about consumers, links, origins, data sets, subscriptions and indexes. */
#include "server/survey/warnings_internal.h"

#include "base/escape.h"
#include "base/mem.h"
#include "server/survey/derived.h"
#include "wire/remedy/remedy.h"

static void warn_of_consumer(const struct derived_row *r, struct warnings *w)
{
    bool is_stopped = str_equal(r->state, STR("stopped"));

    if (str_equal(r->state, STR("restored")))
        warnings_add(w, WARNING_TROUBLE, REMEDY_CONSUMER_RESTORED, STR_ARG(r->type),
                     STR_ARG(r->name), STR_ARG(r->name), STR_ARG(r->keyspace));
    else if (is_stopped || str_equal(r->state, STR("retrying")))
        warnings_add(w, WARNING_TROUBLE, REMEDY_CONSUMER_FAILS, STR_ARG(r->type), STR_ARG(r->name),
                     is_stopped ? "is stopped" : "keeps retrying",
                     r->error.len ? " after the error " : "", STR_ARG(r->error), STR_ARG(r->name),
                     STR_ARG(r->keyspace));
    else if (str_equal(r->state, STR("paused")))
        warnings_add(w, WARNING_NOTE, REMEDY_CONSUMER_PAUSED, STR_ARG(r->type), STR_ARG(r->name),
                     STR_ARG(r->name), STR_ARG(r->keyspace));
}

static void warn_of_link(const struct derived_row *r, struct warnings *w)
{
    if (str_equal(r->state, STR("restored")) || str_equal(r->state, STR("incomplete")))
        warnings_add(w, WARNING_TROUBLE, REMEDY_LINK_RESTORED, STR_ARG(r->name), STR_ARG(r->state),
                     STR_ARG(r->keyspace), STR_ARG(r->name), STR_ARG(r->name));
    else if (str_equal(r->state, STR("retrying")) || str_equal(r->state, STR("partial")))
        warnings_add(w, WARNING_TROUBLE, REMEDY_LINK_FAILS, STR_ARG(r->name),
                     str_equal(r->state, STR("partial")) ? "does not mirror all keys of its source"
                                                         : "keeps failing",
                     STR_ARG(r->name));
    else if (str_equal(r->state, STR("scanning")))
        warnings_add(w, WARNING_NOTE, REMEDY_LINK_RESCANS, STR_ARG(r->name), STR_ARG(r->name));
}

static void warn_of_origin(const struct derived_row *r, struct warnings *w)
{
    if (str_equal(r->state, STR("restored")))
        warnings_add(w, WARNING_TROUBLE, REMEDY_ORIGIN_RESTORED, STR_ARG(r->keyspace),
                     STR_ARG(r->keyspace));
    else if (str_equal(r->state, STR("retrying")))
        warnings_add(w, WARNING_TROUBLE, REMEDY_ORIGIN_FAILS, STR_ARG(r->keyspace),
                     STR_ARG(r->keyspace));
}

static void warn_of_dataset(const struct derived_row *r, struct warnings *w)
{
    if (str_equal(r->state, STR("locked")))
        warnings_add(w, WARNING_TROUBLE, REMEDY_DATASET_LOCKED, STR_ARG(r->name), STR_ARG(r->name),
                     STR_ARG(r->keyspace));
    else if (str_equal(r->state, STR("exhausted")))
        warnings_add(w, WARNING_NOTE, "data set %.*s of keyspace %.*s has spent its privacy budget",
                     STR_ARG(r->name), STR_ARG(r->keyspace));
}

static void warn_of_full_subscription(const struct derived_row *r, struct warnings *w)
{
    if (r->consumer.len)
        warnings_add(w, WARNING_OUTAGE, REMEDY_CONSUMER_BACKLOG_FULL, STR_ARG(r->keyspace),
                     STR_ARG(r->consumer), STR_ARG(r->consumer), STR_ARG(r->into));
    else
        warnings_add(w, WARNING_OUTAGE, REMEDY_SUBSCRIPTION_FULL, STR_ARG(r->keyspace),
                     STR_ARG(r->name));
}

static void warn_of_index(const struct derived_row *r, struct warnings *w)
{
    struct buf name = {0};

    if (!str_equal(r->state, STR("over-limit"))) return;
    escape_word(&name, r->name);
    warnings_add(w, WARNING_NOTE, REMEDY_INDEX_OVER_LIMIT, STR_ARG(buf_str(&name)),
                 STR_ARG(r->keyspace));
    buf_done(&name);
}

static void warn_of_each(const struct survey *s, const char *member, struct warnings *w,
                         void (*warn_of)(const struct derived_row *r, struct warnings *w))
{
    u32 count;
    struct derived_row *rows = survey_derived(s, member, &count);

    for (u32 i = 0; i < count; i++) warn_of(&rows[i], w);
    mem_free(rows);
}

void warnings_of_definitions(const struct survey *s, struct warnings *w)
{
    warn_of_each(s, "full-subscriptions", w, warn_of_full_subscription);
    warn_of_each(s, "consumers", w, warn_of_consumer);
    warn_of_each(s, "origins", w, warn_of_origin);
    warn_of_each(s, "links", w, warn_of_link);
    warn_of_each(s, "datasets", w, warn_of_dataset);
    warn_of_each(s, "indexes", w, warn_of_index);
}

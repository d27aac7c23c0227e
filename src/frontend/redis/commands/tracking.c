/* CLIENT TRACKING, CACHING, TRACKINGINFO, GETREDIR. */
#include "model/kv/redis/levels.h"
#include "frontend/redis/dispatch.h"
#include "wire/peer/track.h"

#include <stdlib.h>

static void refuse_switch(struct call *call, const char *mode)
{
    resp_errorf(&call->w,
                "ERR You can't switch %s before disabling tracking for this client, and then "
                "re-enabling it with a different mode.",
                mode);
}

/* ---- options ---- */

static bool read_redirect(struct call *call, str value, struct client_tracking *t)
{
    i64 id;

    if (t->redirect) {
        resp_error(&call->w, "ERR A client can only redirect to a single other client");
    } else if (!str_to_i64(value, &id)) {
        resp_error(&call->w, "ERR value is not an integer or out of range");
    } else if (id < 1 || !redis_client_find(call->door, (u64)id)) {
        resp_error(&call->w, "ERR The client ID you want redirect to does not exist");
    } else {
        t->redirect = (u64)id;
        return true;
    }
    return false;
}

static bool read_options(struct call *call, struct client_tracking *t)
{
    for (u32 i = 3; i < call->argc; i++) {
        str option = call->argv[i];
        bool has_value = i + 1 < call->argc;
        if (str_is_word(option, "redirect") && has_value) {
            if (!read_redirect(call, call->argv[++i], t)) return false;
        } else if (str_is_word(option, "prefix") && has_value) {
            track_put_prefix(call->argv[++i], &t->prefixes);
        } else if (str_is_word(option, "bcast")) {
            t->bcast = true;
        } else if (str_is_word(option, "optin")) {
            t->optin = true;
        } else if (str_is_word(option, "optout")) {
            t->optout = true;
        } else if (str_is_word(option, "noloop")) {
            t->noloop = true;
        } else {
            resp_error(&call->w, "ERR syntax error");
            return false;
        }
    }
    return true;
}

static bool fit_together(struct call *call, const struct client_tracking *t)
{
    const struct client_tracking *before = &call->client->tracking;

    if (t->prefixes.len && !t->bcast)
        resp_error(&call->w, "ERR PREFIX option requires BCAST mode to be enabled");
    else if (before->is_on && before->bcast != t->bcast)
        refuse_switch(call, "BCAST mode on/off");
    else if (t->bcast && (t->optin || t->optout))
        resp_error(&call->w, "ERR OPTIN and OPTOUT are not compatible with BCAST");
    else if (t->optin && t->optout)
        resp_error(&call->w, "ERR You can't specify both OPTIN mode and OPTOUT mode");
    else if ((t->optin && before->optout) || (t->optout && before->optin))
        refuse_switch(call, "OPTIN/OPTOUT mode");
    else
        return true;
    return false;
}

/* ---- prefixes ---- */

static bool overlap(str a, str b) { return mem_equal(a.at, b.at, size_min(a.len, b.len)); }

/* `others`, up to `end`, has one that begins as this one does, or the other way round. */
static bool find_overlap(str prefix, struct reader others, str *out)
{
    while (track_next_prefix(&others, out))
        if (overlap(prefix, *out)) return true;
    return false;
}

static int compare_prefixes(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

/* The list ends with the first prefix beyond the node's limit. */
static struct buf sorted_prefixes(str list)
{
    struct reader r = reader_of(list);
    struct buf sorted = {0};
    str *all = NULL, prefix;
    u32 count = 0, cap = 0;

    while (list.len - reader_left(&r) <= TRACKING_PREFIXES_MAX && track_next_prefix(&r, &prefix)) {
        all = mem_grow(all, count, &cap, sizeof *all);
        all[count++] = prefix;
    }
    if (count) qsort(all, count, sizeof *all, compare_prefixes);
    for (u32 i = 0; i < count; i++) track_put_prefix(all[i], &sorted);
    mem_free(all);
    return sorted;
}

/* If any two prefixes overlap, then two neighbours in sorted order do. */
static bool has_overlap(str own, str more)
{
    struct buf all = sorted_prefixes(more);
    size_t bytes = all.len + own.len;

    redis_prefixes_merge(&all, own);
    struct reader r = reader_of(buf_str(&all));
    bool found = all.len < bytes;
    for (str before = {0}, prefix; !found && track_next_prefix(&r, &prefix); before = prefix)
        found = before.at && overlap(before, prefix);
    buf_done(&all);
    return found;
}

static bool prefixes_are_apart(struct call *call, const struct client_tracking *t)
{
    struct reader r = reader_of(buf_str(&t->prefixes));
    str prefix, other;

    if (t->prefixes.len > TRACKING_PREFIXES_MAX) return true; /* add_prefixes refuses them */
    if (!has_overlap(buf_str(&call->client->tracking.prefixes), buf_str(&t->prefixes))) return true;
    while (track_next_prefix(&r, &prefix)) {
        bool is_new = !find_overlap(prefix, reader_of(buf_str(&call->client->tracking.prefixes)),
                                    &other);
        if (is_new && !find_overlap(prefix, r, &other)) continue;
        resp_errorf(
            &call->w,
            "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single client "
            "must not overlap.",
            STR_ARG(prefix), is_new ? "another provided" : "an existing", STR_ARG(other));
        return false;
    }
    return true;
}

static bool add_prefixes(struct call *call, const struct client_tracking *t)
{
    struct client_tracking *own = &call->client->tracking;
    struct buf before = own->prefixes;

    own->prefixes = sorted_prefixes(buf_str(&t->prefixes));
    if (!t->prefixes.len) track_put_prefix(STR(""), &own->prefixes);
    redis_prefixes_merge(&own->prefixes, buf_str(&before));
    if (own->prefixes.len <= TRACKING_PREFIXES_MAX) {
        redis_tracking_gather_prefixes(call->door);
        buf_done(&before);
        return true;
    }
    buf_done(&own->prefixes);
    own->prefixes = before;
    resp_error(&call->w, "OVERLOADED limit=client.tracking-prefixes the prefixes that clients of "
                         "this node track are too long; nothing was done");
    return false;
}

/* ---- TRACKING ---- */

static void turn_on(struct call *call, const struct client_tracking *t)
{
    struct client *c = call->client;
    struct client_tracking *own = &c->tracking;
    bool has_no_invalidations = c->keyspace->merges_writes || c->keyspace->single_key;

    if (has_no_invalidations && t->bcast) { /* in the other modes each tracked read is refused */
        resp_error(&call->w, redis_tracking_refusal(c));
        return;
    }
    redis_tracking_begin(c);
    if (t->bcast && !add_prefixes(call, t)) {
        if (!own->is_on) {
            own->is_on = true;
            redis_tracking_end(c);
        }
        return;
    }
    own->is_on = true;
    own->bcast = t->bcast;
    own->optin = t->optin;
    own->optout = t->optout;
    own->noloop = t->noloop;
    own->redirect = t->redirect;
    own->is_broken = false;
    if (redis_tracking_is_ready(c) || call->in_exec || has_no_invalidations) {
        resp_simple(&call->w, "OK");
        return;
    }
    call->later = true;
    redis_slot_hold(redis_slot_push(c, call->request_bytes));
    own->waits_until = call->door->self->now + redis_client_patience(c);
    list_push(&call->door->tracking.waiting, &own->waits);
}

void door_client_tracking(struct call *call)
{
    struct client_tracking t = {0};
    bool on = str_is_word(call->argv[2], "on");

    if (call->client->gone) return; /* nobody keeps anything */
    if (!read_options(call, &t)) {
        buf_done(&t.prefixes);
        return;
    }
    if (on) {
        if (fit_together(call, &t) && prefixes_are_apart(call, &t)) turn_on(call, &t);
    } else if (str_is_word(call->argv[2], "off")) {
        redis_tracking_end(call->client);
        resp_simple(&call->w, "OK");
    } else {
        resp_error(&call->w, "ERR syntax error");
    }
    buf_done(&t.prefixes);
}

/* ---- the others ---- */

void door_client_caching(struct call *call)
{
    struct client_tracking *t = &call->client->tracking;
    bool yes = str_is_word(call->argv[2], "yes"), no = str_is_word(call->argv[2], "no");

    if (!t->optin && !t->optout) {
        resp_error(&call->w, "ERR CLIENT CACHING can be called only when the client is in tracking "
                             "mode with OPTIN or OPTOUT mode enabled");
    } else if (!yes && !no) {
        resp_error(&call->w, "ERR syntax error");
    } else if (yes && !t->optin) {
        resp_error(&call->w,
                   "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
    } else if (no && !t->optout) {
        resp_error(&call->w,
                   "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
    } else {
        t->caching = yes ? CACHING_YES : CACHING_NO;
        resp_simple(&call->w, "OK");
    }
}

void door_client_getredir(struct call *call)
{
    const struct client_tracking *t = &call->client->tracking;
    resp_integer(&call->w, t->is_on ? (i64)t->redirect : -1);
}

void door_client_trackinginfo(struct call *call)
{
    const struct client_tracking *t = &call->client->tracking;
    struct reader r = reader_of(buf_str(&t->prefixes));
    const struct {
        bool set;
        const char *name;
    } flags[] = {{!t->is_on, "off"},
                 {t->is_on, "on"},
                 {t->bcast, "bcast"},
                 {t->optin, "optin"},
                 {t->caching == CACHING_YES, "caching-yes"},
                 {t->optout, "optout"},
                 {t->caching == CACHING_NO, "caching-no"},
                 {t->noloop, "noloop"},
                 {t->is_broken, "broken_redirect"}};
    u32 count = 0;
    str prefix;

    for (u32 i = 0; i < ARRAY_LEN(flags); i++) count += flags[i].set;
    resp_map(&call->w, 3);
    resp_bulk_text(&call->w, "flags");
    resp_set(&call->w, count);
    for (u32 i = 0; i < ARRAY_LEN(flags); i++)
        if (flags[i].set) resp_bulk_text(&call->w, flags[i].name);
    resp_bulk_text(&call->w, "redirect");
    door_client_getredir(call);
    resp_bulk_text(&call->w, "prefixes");
    for (count = 0; track_next_prefix(&r, &prefix);) count++;
    resp_array(&call->w, count);
    for (r = reader_of(buf_str(&t->prefixes)); track_next_prefix(&r, &prefix);)
        resp_bulk(&call->w, prefix);
}

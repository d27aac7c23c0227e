#include "frontend/admin/chaos.h"

#include "base/hex.h"
#include "frontend/admin/admin_internal.h"
#include "frontend/admin/chaos_guard.h"
#include "server/self/metric.h"

#include <stdio.h>

#define LEASE_TIME (15 * NANOS_SEC) /* after the run's latest request, or after its fault */

static bool has_run(const struct admin_door *d) { return d->self->now < d->chaos.until; }
static bool has_fault(const struct admin_door *d) { return d->self->now < d->chaos.fault.until; }

static bool is_holder(const struct admin_door *d, str run)
{
    return has_run(d) && str_equal(run, str_of(d->chaos.run));
}

/* ---- What the node reports ---- */

static void put_targets(const struct chaos_targets *targets, struct buf *out)
{
    for (u32 i = 0; i < targets->count; i++) buf_printf(out, "%s%u", i ? "," : "", targets->at[i]);
}

static void put_run(const struct admin_door *d, bool *first, struct buf *out)
{
    const struct chaos_lease *l = &d->chaos;

    if (has_run(d)) json_put_text(out, first, "run", str_of(l->run));
    if (!has_fault(d)) return;
    json_put_text(out, first, "fault", str_of(chaos_kind_name(l->fault.kind)));
    json_put_name(out, first, "nodes");
    buf_append_u8(out, '[');
    put_targets(&l->targets, out);
    buf_append_u8(out, ']');
    json_put_number(out, first, "ms-left", (l->fault.until - d->self->now) / NANOS_MS);
}

static void reply_with_state(struct admin_request *r)
{
    const struct self *self = r->door->self;
    struct buf *out = &r->reply->body;
    bool first = true;

    r->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_number(out, &first, "node", self->config.self);
    json_put_number(out, &first, "boot", self->identity.boot);
    json_put_number(out, &first, "effects", injector_effects(self->config.injector));
    put_run(r->door, &first, out);
    buf_append_text(out, "}\n");
}

void admin_chaos_status(const void *door, struct buf *out)
{
    bool first = true;

    if (!has_run(door)) return;
    buf_append_text(out, ",\"chaos\":{");
    put_run(door, &first, out);
    buf_append_u8(out, '}');
}

void admin_chaos_metrics(const void *door, struct buf *out)
{
    const struct admin_door *d = door;

    metric_gauge(out, "chaos_run_active", "1 while a run of quorate chaos holds this node's lease.",
                 has_run(d));
    metric_head(out, "chaos_fault_active", "gauge",
                "1 while quorate chaos injects a fault of this kind into any node. Only nodes with "
                "--allow-chaos know of faults.");
    for (enum chaos_kind kind = 0; kind < CHAOS_KINDS; kind++)
        buf_printf(out, "quorate_chaos_fault_active{kind=\"%s\"} %d\n", chaos_kind_name(kind),
                   has_fault(d) && d->chaos.fault.kind == kind);
}

/* ---- Parameters. False: the request is refused. ---- */

static bool require_flag(struct admin_request *r)
{
    const struct node_config *config = &r->door->self->config;

    if (config->injector) return true;
    admin_refuse(r->reply, 409, "NOCHAOS", "node %u was started without --allow-chaos",
                 config->self);
    return false;
}

static bool require(struct admin_request *r, bool holds, const char *rule)
{
    if (!holds) admin_refuse(r->reply, 400, "INVALID", "%s", rule);
    return holds;
}

static bool take_run(struct admin_request *r, str *out)
{
    u8 id[CHAOS_RUN_DIGITS / 2];

    *out = admin_param(r->params, "run");
    return require(r, hex_read(*out, id, sizeof id), "run= must be 16 hexadecimal digits");
}

static bool take_range(struct admin_request *r, const char *name, i64 min, i64 max, i64 *out)
{
    if (str_to_i64(admin_param(r->params, name), out) && *out >= min && *out <= max) return true;
    admin_refuse(r->reply, 400, "INVALID", "%s= must be a number from %ld to %ld", name, min, max);
    return false;
}

static bool take_fault(struct admin_request *r, struct chaos_fault *out)
{
    i64 ms;

    if (!require(r, chaos_kind_parse(admin_param(r->params, "kind"), &out->kind),
                 "kind= must be crash, pause, partition, delay, clock or slow-disk") ||
        !take_range(r, "for-ms", 1, CHAOS_FAULT_MS_MAX, &ms))
        return false;
    out->until = r->door->self->now + (nanos)ms * NANOS_MS;
    if (out->kind == CHAOS_CLOCK)
        return take_range(r, "amount-ms", -CHAOS_SKEW_MS_MAX, CHAOS_SKEW_MS_MAX, &out->amount_ms);
    if (out->kind == CHAOS_DELAY || out->kind == CHAOS_SLOW_DISK)
        return take_range(r, "amount-ms", 1, CHAOS_DELAY_MS_MAX, &out->amount_ms);
    return true;
}

static bool take_targets(struct admin_request *r, const struct core *map, struct chaos_targets *out)
{
    static const char rule[] = "nodes= must list different nodes of the cluster, such as 2,5";
    str rest = admin_param(r->params, "nodes");

    for (bool has_more = true; has_more;) {
        const u8 *comma = rest.len ? memchr(rest.at, ',', rest.len) : NULL;
        size_t len = comma ? (size_t)(comma - rest.at) : rest.len;
        i64 id;
        if (!require(r,
                     str_to_i64(str_from(rest.at, len), &id) && id > 0 && id <= UINT32_MAX &&
                         core_node(map, (u32)id) && !chaos_is_target(out, (u32)id) &&
                         out->count < ARRAY_LEN(out->at),
                     rule))
            return false;
        out->at[out->count++] = (u32)id;
        has_more = comma != NULL;
        if (comma) rest = str_from(comma + 1, rest.len - len - 1);
    }
    return true;
}

static bool require_known_params(struct admin_request *r)
{
    str unknown = admin_param_unknown(r->params);

    if (unknown.len)
        admin_refuse(r->reply, 400, "INVALID", "unknown parameter %.*s", STR_ARG(unknown));
    return !unknown.len;
}

/* ---- The lease ---- */

static bool may_hold_lease(struct admin_request *r, str run, bool is_new)
{
    const struct chaos_lease *l = &r->door->chaos;

    if (has_run(r->door) && !is_holder(r->door, run)) {
        admin_refuse(r->reply, 409, "CHAOSBUSY",
                     "chaos run %s is in progress; wait for its end, or run quorate chaos stop",
                     l->run);
        return false;
    }
    if (l->is_stopped && !is_new) {
        admin_refuse(r->reply, 409, "STOPPED", "quorate chaos stop has ended the run");
        return false;
    }
    return true;
}

static void extend_lease(struct admin_door *d, str run)
{
    struct chaos_lease *l = &d->chaos;

    (void)snprintf(l->run, sizeof l->run, "%.*s", STR_ARG(run));
    l->until = u64_max(d->self->now, l->fault.until) + LEASE_TIME;
    l->is_stopped = false;
}

/* ---- Routes ---- */

void admin_get_chaos(struct admin_request *r)
{
    if (require_flag(r)) reply_with_state(r);
}

void admin_post_chaos(struct admin_request *r)
{
    bool is_new = admin_is_yes(r, "begin");
    str run;

    if (!require_flag(r) || !take_run(r, &run) || !require_known_params(r) ||
        !may_hold_lease(r, run, is_new))
        return;
    extend_lease(r->door, run);
    reply_with_state(r);
}

static void inject(struct admin_door *d)
{
    const struct chaos_lease *l = &d->chaos;

    self_event(node_self(d->node), LOG_WARN,
               "chaos fault injected node=%u kind=%s for-ms=%lu amount-ms=%ld run=%s",
               d->self->config.self, chaos_kind_name(l->fault.kind),
               (l->fault.until - d->self->now) / NANOS_MS, l->fault.amount_ms, l->run);
    injector_begin(d->self->config.injector, &l->fault);
}

void admin_post_chaos_fault(struct admin_request *r)
{
    struct admin_door *d = r->door;
    bool allows_majority = admin_is_yes(r, "majority");
    const struct core *map = require_flag(r) ? admin_map(r) : NULL;
    struct chaos_fault fault = {0};
    struct chaos_targets targets = {0};
    char reason[512];
    str run;

    if (!map || !take_run(r, &run) || !take_fault(r, &fault) || !take_targets(r, map, &targets) ||
        !require_known_params(r) || !may_hold_lease(r, run, false))
        return;
    if (has_fault(d)) {
        admin_refuse(r->reply, 409, "CHAOSBUSY", "the previous fault is still active");
        return;
    }
    if (!chaos_is_safe(map, fault.kind, &targets, allows_majority, reason, sizeof reason)) {
        admin_refuse(r->reply, 409, "UNSAFE", "%s", reason);
        return;
    }
    d->chaos.fault = fault;
    d->chaos.targets = targets;
    extend_lease(d, run);
    if (chaos_is_target(&targets, d->self->config.self)) inject(d);
    reply_with_state(r);
}

void admin_post_chaos_stop(struct admin_request *r)
{
    bool is_any_run = !admin_param_is_given(r->params, "run");
    str run = {0};

    if (!require_flag(r) || (!is_any_run && !take_run(r, &run)) || !require_known_params(r)) return;
    reply_with_state(r);
    if (!is_any_run && !is_holder(r->door, run)) return;
    r->door->chaos = (struct chaos_lease){.is_stopped = is_any_run};
    injector_end(r->door->self->config.injector);
}

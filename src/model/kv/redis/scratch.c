/* See scratch.h. */
#include "model/kv/redis/scratch.h"

#include "base/mem.h"
#include "base/meter.h"
#include "model/kv/redis/call.h"
#include "model/kv/state.h"

struct scratch {
    struct meter_scheduler forward;
    struct meter *outer;
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
    u64 ver;
    u8 apply_ver;
    u64 ahead_us; /* its stamps never go back; the times it is asked for may */
};

struct scratch *scratch_new(size_t value_bytes_max, u64 step_budget)
{
    struct scratch *s = mem_zalloc(sizeof *s);
    struct store_options so = {.part = 1, .memory_bytes_max = SIZE_MAX / 2};
    struct kv_options ko = {.value_bytes_max = value_bytes_max, .step_budget = step_budget};

    s->apply_ver = ENTRY_APPLY_VER;
    s->image = kvs_image_new();
    s->kvs = kvs_memory_open(s->image);
    s->store = store_new(s->kvs, &so);
    s->machine = kv_machine_new(kv_new(s->store, &ko));
    return s;
}

void scratch_free(struct scratch *s)
{
    if (!s) return;
    s->machine->ops->free(s->machine);
    store_free(s->store);
    s->kvs->ops->close(s->kvs);
    kvs_image_free(s->image);
    mem_free(s);
}

static void forward_work(struct meter_scheduler *forward)
{
    meter_work(CONTAINER_OF(forward, struct scratch, forward)->outer, METER_PERIOD);
}

void scratch_report_to(struct scratch *s, struct meter *outer)
{
    s->outer = outer;
    s->forward.check = forward_work;
    store_meter(s->store)->scheduler = &s->forward;
}

void scratch_use_rules(struct scratch *s, u8 apply_ver) { s->apply_ver = apply_ver; }

void scratch_name_value_limit(struct scratch *s, const char *text)
{
    kv_machine_of(s->machine)->value_limit = text;
}

void scratch_set_caller(struct scratch *s, str caller)
{
    kv_machine_of(s->machine)->contract_caller = caller;
}

struct machine *scratch_machine(struct scratch *s) { return s->machine; }

u64 scratch_keys(const struct scratch *s) { return kv_key_count(kv_machine_kv(s->machine)); }

size_t scratch_bytes(const struct scratch *s) { return store_memory_bytes(s->store); }

bool scratch_gave_tokens(const struct scratch *s)
{
    return kv_machine_kv(s->machine)->ver_base != 0;
}

/* As a log whose stamps are from the future says it (docs/design/time.md). */
static err tell_time(struct scratch *s, u64 now_us)
{
    u64 stamp = s->machine->ops->clock_hlc(s->machine);
    struct buf body = {0}, nothing = {0};

    if (now_us + s->ahead_us >= hlc_us(stamp)) return OK;
    s->ahead_us = hlc_us(stamp) - now_us;
    entry_put_ahead(s->ahead_us, &body);
    struct entry tick = {
        .apply_ver = ENTRY_APPLY_VER, .op = ENTRY_TICK, .hlc = stamp, .body = buf_str(&body)};
    err e = s->machine->ops->apply(s->machine, &tick, ++s->ver, &nothing);
    buf_done(&body);
    buf_done(&nothing);
    return e;
}

err scratch_apply(struct scratch *s, u64 now_us, struct entry *e, struct buf *reply)
{
    err failed = tell_time(s, now_us);
    if (failed) return failed;
    e->apply_ver = s->apply_ver;
    e->hlc = hlc_from_us(now_us + s->ahead_us);
    return s->machine->ops->apply(s->machine, e, ++s->ver, reply);
}

static err run(struct scratch *s, const struct scratch_call *c, bool writes, struct buf *reply)
{
    struct buf body = {0};
    bool need_tick;

    entry_encode_command(c->db, c->argv, c->argc, &body);
    struct entry e = {.apply_ver = ENTRY_APPLY_VER,
                      .op = ENTRY_COMMAND,
                      .flags = c->flags,
                      .body = buf_str(&body)};
    err failed = writes ? scratch_apply(s, c->now_us, &e, reply)
                        : s->machine->ops->read(s->machine, &e, c->now_us, 1, reply, &need_tick);
    buf_done(&body);
    return failed;
}

err scratch_write(struct scratch *s, const struct scratch_call *c, struct buf *reply)
{
    return run(s, c, true, reply);
}

err scratch_read(struct scratch *s, const struct scratch_call *c, struct buf *reply)
{
    struct kv_machine *m = kv_machine_of(s->machine);

    m->reads_by_old_rules = s->apply_ver < ENTRY_APPLY_VER_2;
    err failed = run(s, c, false, reply);
    m->reads_by_old_rules = false;
    return failed;
}

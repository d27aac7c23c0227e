/* See load.h: the clock of the open loop, and its results. */
#include "verify/bench/load_conn.h"

#include "base/mem.h"
#include "verify/bench/workloads.h"

#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

enum { EVENTS_MAX = 512, DESCRIPTORS_MORE = 16 };

#define DIAL_FOR        (10 * NANOS_SEC)
#define ANSWER_FOR      (5 * NANOS_SEC)  /* after the end, for what is still on its way */
#define FILL_ANSWER_FOR (60 * NANOS_SEC) /* a fill needs every response, also for large objects */

/* ---- what there is before the first request ---- */

static bool add_address(struct load *l, str host, u16 port)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char service[8];

    if (l->address_count == LOAD_ADDRESSES_MAX) {
        snprintf(l->problem, sizeof l->problem, "there are more than %d servers",
                 LOAD_ADDRESSES_MAX);
        return false;
    }
    struct load_address *a = &l->addresses[l->address_count];
    snprintf(a->host, sizeof a->host, "%.*s", STR_ARG(host));
    snprintf(service, sizeof service, "%u", port);
    int failed = getaddrinfo(a->host, service, &hints, &found);
    if (failed) {
        snprintf(l->problem, sizeof l->problem, "%.180s: %s", a->host, gai_strerror(failed));
        return false;
    }
    memcpy(&a->socket, found->ai_addr, found->ai_addrlen);
    a->bytes = found->ai_addrlen;
    a->port = port;
    freeaddrinfo(found);
    l->address_count++;
    return true;
}

bool load_find_address(struct load *l, str host, u16 port, u32 *place)
{
    for (*place = 0; *place < l->address_count; ++*place)
        if (l->addresses[*place].port == port && str_equal(str_of(l->addresses[*place].host), host))
            return true;
    return add_address(l, host, port);
}

static bool resolve(struct load *l)
{
    for (u32 i = 0; i < l->options->place_count; i++)
        if (!add_address(l, str_of(l->options->places[i].host), l->options->places[i].port))
            return false;
    return true;
}

static bool allow_descriptors(struct load *l)
{
    u64 wanted = l->options->connections + DESCRIPTORS_MORE;
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur >= wanted) return true;
    limit.rlim_cur = limit.rlim_max;
    if (limit.rlim_max >= wanted && setrlimit(RLIMIT_NOFILE, &limit) == 0) return true;
    snprintf(l->problem, sizeof l->problem,
             "%u connections need %lu open files and the limit is %lu: raise it (ulimit -n)",
             l->options->connections, wanted, (u64)limit.rlim_max);
    return false;
}

static bool begin_tls(struct load *l)
{
    const struct tls_options *o = l->options->tls;
    return !o || tls_context_new(o, &l->tls, l->problem, sizeof l->problem) == OK;
}

static void make_conns(struct load *l)
{
    const struct load_options *o = l->options;

    l->conns = mem_zalloc_array(o->connections, sizeof *l->conns);
    l->idle = (struct load_ring){.at = mem_zalloc_array(o->connections, sizeof *l->idle.at),
                                 .cap = o->connections};
    l->down = (struct load_ring){.at = mem_zalloc_array(o->connections, sizeof *l->down.at),
                                 .cap = o->connections};
    for (u32 i = 0; i < o->connections; i++) {
        l->conns[i].fd = -1;
        l->conns[i].place = i % o->place_count;
        load_ring_push(&l->down, &l->conns[i]);
    }
    l->input = mem_alloc(LOAD_INPUT_BYTES);
    l->values = mem_alloc(o->value_bytes + LOAD_VALUE_STEPS);
    for (size_t i = 0; i < o->value_bytes + LOAD_VALUE_STEPS; i++)
        l->values[i] = (u8)('!' + prng_below(&l->chance, 90));
}

static void free_conns(struct load *l)
{
    for (u32 i = 0; i < l->options->connections; i++) {
        if (l->conns[i].fd >= 0) close(l->conns[i].fd);
        tls_free(l->conns[i].tls);
        if (l->conns[i].state_of_protocol) l->protocol->free_state(l->conns[i].state_of_protocol);
        buf_done(&l->conns[i].out);
    }
    mem_free(l->conns);
    mem_free(l->idle.at);
    mem_free(l->down.at);
    mem_free(l->input);
    mem_free(l->values);
}

/* ---- the loop ---- */

/* Ctrl-C: what was measured so far is told. */
static void take_interrupt(struct load *l)
{
    struct signalfd_siginfo info;

    if (read(l->signals, &info, sizeof info) != sizeof info) return;
    l->interrupted = true;
    l->until = u64_min(l->until, l->now);
}

/* Sleeps until that time at most, and takes what has come. */
static void take_events(struct load *l, nanos until)
{
    struct epoll_event events[EVENTS_MAX];
    nanos left = until > l->now ? until - l->now : 0;
    struct timespec wait = {.tv_sec = (time_t)(left / NANOS_SEC),
                            .tv_nsec = (long)(left % NANOS_SEC)};
    int count = epoll_pwait2(l->epoll, events, EVENTS_MAX, &wait, NULL);

    if (count < 0 && errno != EINTR) /* a kernel or container without it: to the millisecond */
        count = epoll_wait(l->epoll, events, EVENTS_MAX, (int)(left / NANOS_MS));
    l->now = bench_now();
    for (int i = 0; i < count && !l->failed; i++) {
        if (!events[i].data.ptr) {
            take_interrupt(l);
            continue;
        }
        load_on_event(l, events[i].data.ptr, events[i].events);
        l->now = bench_now();
    }
    load_dial(l);
}

/* When the batch after so many requests is due. */
static nanos due_after(const struct load *l, nanos began, u64 requests)
{
    return began + (nanos)((unsigned __int128)requests * NANOS_SEC / l->options->rate);
}

/* Sends what is due; the time when there is more to send. */
static nanos send_due(struct load *l, nanos began, u64 *sent)
{
    const struct load_options *o = l->options;

    while (l->idle.count && !l->failed) {
        nanos due = o->rate ? due_after(l, began, *sent) : l->now;
        if (due > l->now) return u64_min(due, l->until);
        if (due >= l->until) break;
        struct load_conn *c = load_ring_pop(&l->idle);
        if (c->state == LOAD_DOWN) {
            load_ring_push(&l->down, c);
            continue;
        }
        u32 requests = o->requests_max ? (u32)u64_min(o->pipeline, o->requests_max - *sent)
                                       : o->pipeline;
        if (requests == 0) {
            l->until = l->now;
            break;
        }
        if (o->rate && due >= l->from)
            fine_histogram_add(&l->result->late, (l->now - u64_max(due, l->idle_since)) / 1000,
                               requests);
        load_send(l, c, due, requests);
        *sent += requests;
        l->now = bench_now();
    }
    return u64_min(l->until, l->now + 100 * NANOS_MS);
}

/* Due before the end, and no connection was free: they have waited at least until now. */
static void count_unsent(struct load *l, nanos began, u64 sent)
{
    const struct load_options *o = l->options;

    if (!o->rate || l->failed) return;
    for (nanos due; (due = due_after(l, began, sent)) < l->until; sent += o->pipeline) {
        if (due < l->from) continue;
        u32 reads = load_choose_reads(l, o->pipeline);
        nanos waited = (l->now - due) / 1000;
        if (reads) fine_histogram_add(&l->result->reads, waited, reads);
        if (reads < o->pipeline)
            fine_histogram_add(&l->result->writes, waited, o->pipeline - reads);
        l->result->unsent += o->pipeline;
    }
}

static nanos own_cpu(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (nanos)t.tv_sec * NANOS_SEC + (nanos)t.tv_nsec;
}

static nanos drain_timeout(const struct load *l)
{
    return l->options->requests_max && !l->interrupted ? FILL_ANSWER_FOR : ANSWER_FOR;
}

static void measure(struct load *l)
{
    const struct load_options *o = l->options;
    nanos began = l->now, next = began, cpu = 0;
    u64 sent = 0;

    l->from = began + o->warmup;
    l->until = o->duration >= NANOS_NEVER - l->from ? NANOS_NEVER : l->from + o->duration;
    while (l->now < l->until && !l->failed) {
        next = send_due(l, began, &sent);
        take_events(l, next);
        if (!cpu && l->now >= l->from) cpu = own_cpu();
    }
    l->result->took = l->until > l->from ? l->until - l->from : 0;
    l->result->cpu = cpu ? own_cpu() - cpu : 0;
    count_unsent(l, began, sent);
    nanos ended = l->now;
    while (l->busy && l->now < ended + drain_timeout(l) && !l->failed)
        take_events(l, ended + drain_timeout(l));
    for (u32 i = 0; i < o->connections && !l->failed; i++)
        if (l->conns[i].state == LOAD_BUSY) load_give_up(l, &l->conns[i], "no answer");
}

static bool connect_all(struct load *l)
{
    nanos end = l->now + DIAL_FOR;

    while (l->idle.count < l->options->connections && !l->failed && !l->interrupted && l->now < end)
        take_events(l, l->now + 10 * NANOS_MS);
    if (!l->failed && l->idle.count < l->options->connections) {
        if (!l->problem[0])
            snprintf(l->problem, sizeof l->problem, "only %u of %u connections were made%s",
                     l->idle.count, l->options->connections, l->interrupted ? "" : " in 10 s");
        l->failed = true;
    }
    return !l->failed;
}

static int by_count(const void *a, const void *b)
{
    const struct load_error *x = a, *y = b;
    return (x->count < y->count) - (x->count > y->count);
}

/* From here on Ctrl-C is an event of the loop. */
static void open_loop(struct load *l, sigset_t *before)
{
    struct epoll_event ev = {.events = EPOLLIN};
    sigset_t interrupt;

    l->epoll = epoll_create1(EPOLL_CLOEXEC);
    sigemptyset(&interrupt);
    sigaddset(&interrupt, SIGINT);
    sigprocmask(SIG_BLOCK, &interrupt, before);
    l->signals = signalfd(-1, &interrupt, SFD_CLOEXEC | SFD_NONBLOCK);
    if (l->epoll < 0 || l->signals < 0 || epoll_ctl(l->epoll, EPOLL_CTL_ADD, l->signals, &ev)) {
        snprintf(l->problem, sizeof l->problem, "no event loop: %s", strerrordesc_np(errno));
        l->failed = true;
    }
    prctl(PR_SET_TIMERSLACK, 1000ul); /* ns: requests are due at odd times */
}

static void close_loop(struct load *l, const sigset_t *before)
{
    if (l->signals >= 0) close(l->signals);
    if (l->epoll >= 0) close(l->epoll);
    sigprocmask(SIG_SETMASK, before, NULL);
}

bool load_run(const struct load_options *options, struct load_result *out, char *problem,
              size_t size)
{
    struct load *l = mem_zalloc(sizeof *l);
    sigset_t before;

    memset(out, 0, sizeof *out);
    l->options = options;
    l->protocol = options->protocol ? options->protocol : &load_redis;
    l->result = out;
    l->keys = options->keys;
    prng_init(&l->chance, options->seed, 1);
    l->now = bench_now();
    l->from = l->until = NANOS_NEVER;
    open_loop(l, &before);
    if (!l->failed && resolve(l) && allow_descriptors(l) && begin_tls(l)) {
        make_conns(l);
        if (connect_all(l)) measure(l);
        free_conns(l);
    } else {
        l->failed = true;
    }
    qsort(out->errors, out->error_count, sizeof *out->errors, by_count);
    bool ok = !l->failed;
    if (!ok) snprintf(problem, size, "%s", l->problem);
    close_loop(l, &before);
    tls_context_free(l->tls);
    mem_free(l);
    return ok;
}

bool load_fill(const struct load_options *options, char *problem, size_t size)
{
    struct load_options each = *options;
    struct load_result *r = mem_zalloc(sizeof *r);

    each.rate = each.reads = each.wait = 0;
    each.warmup = 0;
    each.duration = NANOS_NEVER;
    each.requests_max = options->keys.count;
    each.keys.distribution = LOAD_EACH;
    each.connections = (u32)u64_min(options->connections, 16);
    each.pipeline = (u32)u64_max(1, u64_min(64, MIB / (options->value_bytes + 1)));
    if (options->protocol)
        each.pipeline = (u32)u64_min(each.pipeline, options->protocol->pipeline_max);
    if (options->topic) each.together = 0;
    bool ok = load_run(&each, r, problem, size);
    if (ok && r->writes.count < options->keys.count) {
        snprintf(problem, size, "%lu of %lu keys were not written (%s); try it again",
                 options->keys.count - r->writes.count, options->keys.count,
                 r->error_count ? r->errors[0].name : "interrupted");
        ok = false;
    }
    mem_free(r);
    return ok;
}

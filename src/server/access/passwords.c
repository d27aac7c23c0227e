/* Logins. A password costs some 20 ms of a processor on purpose, so it is looked at in a job, one at a time; what was right
 * once is known again at once, as long as the process lives. Many who say the same at the same time, as after a restart,
 * wait for one answer. Wrong ones are counted by where they came from: behind a burst of 30, one a second is heard.
 * A lookup in the cache also tests a guess, so lookups have the same limit for each pair of an address and a user. */
#include "server/access/access_internal.h"

#include "server/access/bearer.h"
#include "server/access/credentials.h"

#define GUESSES_AT_ONCE (30 * NANOS_SEC)
#define JOB_STREAM      0x70617373u /* passwords: one at a time, beside checkpoints and the like */

/* What is compared when there is no such user, so that it takes as long. Nobody knows its password. */
static const char nobody[] = "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$"
                             "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

void passwords_init(struct access *a)
{
    list_init(&a->passwords.jobs);
    for (u32 i = 0; i < AUTH_PROOF_BYTES; i += 8)
        put_u64(a->passwords.key + i, env_random(a->self->env));
}

static void job_free(struct password_job *j)
{
    struct list *at;

    while ((at = list_first(&j->logins)))
        access_cancel(CONTAINER_OF(at, struct access_login, link));
    list_remove(&j->link);
    if (j->password.data) auth_wipe(j->password.data, j->password.cap);
    buf_done(&j->password);
    buf_done(&j->hashes);
    mem_free(j);
}

void passwords_done(struct access *a)
{
    struct list *at;

    if (a->passwords.is_running)
        list_remove(
            list_first(&a->passwords.jobs)); /* its thread has it: it ends with the process */
    while ((at = list_first(&a->passwords.jobs)))
        job_free(CONTAINER_OF(at, struct password_job, link));
    mem_free(a->passwords.proven);
    mem_free(a->passwords.guessers);
    mem_free(a->passwords.misses);
}

/* ---- who guesses ---- */

/* IPv6 gives each customer a network of 64 bits. */
static void mask(u8 address[16])
{
    static const u8 mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (memcmp(address, mapped, sizeof mapped)) memset(address + 8, 0, 8);
}

static struct guesser *find_guesser(struct access *a, const u8 address[16])
{
    for (u32 i = 0; a->passwords.guessers && i < GUESSERS_MAX; i++)
        if (memcmp(a->passwords.guessers[i].address, address, 16) == 0)
            return &a->passwords.guessers[i];
    return NULL;
}

static bool guesses_too_much(struct access *a, const u8 address[16])
{
    const struct guesser *g = find_guesser(a, address);
    return g && g->until > a->self->now + GUESSES_AT_ONCE;
}

/* The one that is at peace for longest gives its place. */
static void note_wrong(struct access *a, const u8 address[16])
{
    struct guesser *g = find_guesser(a, address);

    if (!a->passwords.guessers) a->passwords.guessers = mem_zalloc_array(GUESSERS_MAX, sizeof *g);
    if (!g) {
        g = a->passwords.guessers;
        for (u32 i = 1; i < GUESSERS_MAX; i++)
            if (a->passwords.guessers[i].until < g->until) g = &a->passwords.guessers[i];
        memcpy(g->address, address, 16);
        g->until = 0;
    }
    g->until = u64_max(g->until, a->self->now) + NANOS_SEC;
}

/* ---- what was right once ---- */

static u8 *place_of_proof(const struct access *a, const u8 *proof)
{
    return a->passwords.proven[get_u32(proof) & (PROVEN_MAX - 1)];
}

static bool is_proven(const struct access *a, const u8 *proof)
{
    return a->passwords.proven && memcmp(place_of_proof(a, proof), proof, AUTH_PROOF_BYTES) == 0;
}

static void keep_proof(struct access *a, const u8 *proof)
{
    if (!a->passwords.proven) a->passwords.proven = mem_zalloc_array(PROVEN_MAX, AUTH_PROOF_BYTES);
    memcpy(place_of_proof(a, proof), proof, AUTH_PROOF_BYTES);
}

/* Pairs that share a slot share its limit. The hash is keyed, so a client cannot choose a slot. */
static struct cache_misses *misses_of(struct access *a, const u8 address[16], str name)
{
    u8 hash[AUTH_PROOF_BYTES];

    if (!a->passwords.misses)
        a->passwords.misses = mem_zalloc_array(MISS_SLOTS, sizeof *a->passwords.misses);
    auth_proof(a->passwords.key, str_from(address, 16), name, hash);
    return &a->passwords.misses[get_u32(hash) % MISS_SLOTS];
}

/* A repeated miss tests no new guess and is free. So a client that retries an old password does
 * not lock out the other clients at its address. */
static bool cache_accepts(struct access *a, const u8 address[16], str name, const u8 *proof)
{
    struct cache_misses *m = misses_of(a, address, name);

    if (m->until > a->self->now + GUESSES_AT_ONCE) return false;
    if (is_proven(a, proof)) return true;
    for (u32 i = 0; i < MISSES_KEPT; i++)
        if (m->recent[i] == get_u32(proof)) return false;
    m->recent[m->count++ % MISSES_KEPT] = get_u32(proof);
    m->until = u64_max(m->until, a->self->now) + NANOS_SEC;
    return false;
}

/* ---- one question ---- */

static void run(struct env_job *job)
{
    struct password_job *j = job->owner;

    j->right = auth_find_hash(buf_str(&j->hashes), buf_str(&j->password)).len > 0;
}

/* The user may have changed while it was looked at. */
static void end_login(struct access *a, struct access_login *l, enum auth_reason reason)
{
    str name = l->name;

    l->name = (str){0};
    l->reason = reason;
    if (reason == AUTH_OK)
        l->reason = access_assume(a, l->principal, name); /* which tells it */
    else
        access_tell_login(a, l, name);
    str_free(&name);
}

static void answer_all(struct password_job *j, enum auth_reason reason)
{
    struct access *a = j->access;
    struct list *at;

    access_look(a);
    while ((at = list_first(&j->logins))) {
        struct access_login *l = CONTAINER_OF(at, struct access_login, link);
        list_remove(at);
        end_login(a, l, reason);
        l->done(l);
    }
    job_free(j);
}

static void on_looked_at(struct env_job *job);

static void begin_next(struct access *a)
{
    struct list *at;

    while (!a->passwords.is_running && (at = list_first(&a->passwords.jobs))) {
        struct password_job *j = CONTAINER_OF(at, struct password_job, link);
        if (list_is_empty(&j->logins)) { /* nobody waits any more */
            job_free(j);
        } else if (guesses_too_much(a, j->address)) {
            answer_all(j, AUTH_TOO_MANY);
        } else {
            a->passwords.is_running = true;
            j->job = (struct env_job){.run = run, .done = on_looked_at, .owner = j};
            access_job_submit(a, &j->job);
        }
    }
}

void access_job_submit(struct access *a, struct env_job *j)
{
    j->stream = JOB_STREAM;
    list_init(&j->link);
    env_job_submit(a->self->env, j);
}

static void on_looked_at(struct env_job *job)
{
    struct password_job *j = job->owner;
    struct access *a = j->access;

    a->passwords.is_running = false;
    if (j->right)
        keep_proof(a, j->proof);
    else
        note_wrong(a, j->address);
    answer_all(j, j->right ? AUTH_OK : AUTH_PASSWORD_WRONG);
    begin_next(a);
}

/* ---- a login ---- */

static void put_hashes(const struct user_here *u, struct buf *out)
{
    if (u && u->is_on) auth_rules_hashes(auth_user_rules(u->rules), out);
    if (!out->len) buf_append_text(out, nobody);
}

/* One that asks the same; or a new one. */
static struct password_job *find_job(struct access *a, const u8 *proof)
{
    LIST_EACH(at, &a->passwords.jobs)
    {
        struct password_job *j = CONTAINER_OF(at, struct password_job, link);
        if (memcmp(j->proof, proof, AUTH_PROOF_BYTES) == 0) return j;
    }
    struct password_job *j = mem_zalloc(sizeof *j);
    j->access = a;
    memcpy(j->proof, proof, AUTH_PROOF_BYTES);
    list_init(&j->logins);
    list_push(&a->passwords.jobs, &j->link);
    return j;
}

/* True: it is known at once, and l->reason says what. */
static bool is_plain(struct access *a, struct access_login *l, const struct user_here *u, str name,
                     const u8 *proof, const u8 *address)
{
    bool is_free = a->is_open || a->is_awaited ||
                   (u && u->is_on && auth_user_rules(u->rules)->nopass);

    if (is_free || (u && cache_accepts(a, address, name, proof))) {
        l->reason = access_enter(a, l->principal, name, !is_free);
        return true;
    }
    if (!guesses_too_much(a, address)) return false;
    l->reason = AUTH_TOO_MANY;
    access_tell_login(a, l, name);
    return true;
}

bool access_login(struct access *a, struct access_login *l, struct principal *p, str name,
                  str password)
{
    struct user_here *u = access_is_open(a) ? NULL : access_find(a, name);
    struct buf hashes = {0};
    u8 proof[AUTH_PROOF_BYTES], address[16];

    if (bearer_is_token(a, u, password)) return access_login_by_token(a, l, p, password);
    *l = (struct access_login){.done = l->done, .principal = p};
    list_init(&l->link);
    memcpy(address, p->address, sizeof address);
    mask(address);
    put_hashes(u, &hashes);
    auth_proof(a->passwords.key, buf_str(&hashes), password, proof);
    if (is_plain(a, l, u, name, proof, address)) {
        buf_done(&hashes);
        return true;
    }
    struct password_job *j = find_job(a, proof);
    l->name = str_copy(name);
    list_push(&j->logins, &l->link);
    if (j->hashes.len) { /* it is under way */
        buf_done(&hashes);
        return false;
    }
    j->hashes = hashes;
    buf_append(&j->password, password.at, size_min(password.len, AUTH_PASSWORD_BYTES_MAX + 1));
    memcpy(j->address, address, sizeof j->address);
    begin_next(a);
    return false;
}

enum auth_reason access_login_by_proof(struct access *a, struct principal *p, str name,
                                       bool is_right)
{
    struct access_login l = {.principal = p, .reason = AUTH_TOO_MANY};
    u8 address[16];

    memcpy(address, p->address, sizeof address);
    mask(address);
    if (!guesses_too_much(a, address)) {
        if (is_right) return access_assume(a, p, name);
        note_wrong(a, address);
        l.reason = AUTH_PASSWORD_WRONG;
    }
    access_tell_login(a, &l, name);
    return l.reason;
}

enum auth_reason access_login_by_signature(struct access *a, struct principal *p, str name,
                                           bool is_right)
{
    if (is_right) return access_assume(a, p, name);
    access_tell_login(a, &(struct access_login){.principal = p, .reason = AUTH_PASSWORD_WRONG},
                      name);
    return AUTH_PASSWORD_WRONG;
}

void access_cancel(struct access_login *l)
{
    if (l->link.next) list_remove(&l->link);
    str_free(&l->name);
}

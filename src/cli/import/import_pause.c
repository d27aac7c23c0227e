/* The pause of the source's writes during a switch. It is a lease: a child process renews a short
 * CLIENT PAUSE and dies with the importer, so the source resumes by itself if the importer or its
 * machine is lost. Only a finished switch leaves a long pause behind. See import.h. */
#include "cli/import/import.h"

#include "runtime/env/env_real.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { RENEW_MS = 250, PATIENCE = 25 /* of a loader */ };
#define LEASE (3 * NANOS_SEC)

struct import_pause { /* in memory that both processes see */
    nanos end;        /* of --pause */
    _Atomic nanos held_until;
    _Atomic bool has_lapsed;
    int keeper_pid;
};

static struct loader *connect_all(struct import *m)
{
    struct loader *masters = mem_zalloc_array(m->feed_count, sizeof *masters);

    for (u32 i = 0; i < m->feed_count; i++) {
        import_open_source(m, &m->feeds[i].source, &masters[i]);
        masters[i].stop_fd = 0; /* Ctrl-C must not stop an UNPAUSE */
        masters[i].patience_max = PATIENCE;
    }
    return masters;
}

static void close_all(const struct import *m, struct loader *masters)
{
    for (u32 i = 0; i < m->feed_count; i++) loader_close(&masters[i]);
    mem_free(masters);
}

/* Pauses every master until `until` at least. */
static bool renew(struct import *m, struct loader *masters, nanos until, bool *refused)
{
    struct import_pause *p = m->pause;
    struct buf reply = {0};
    bool ok = true;

    *refused = false;
    for (u32 i = 0; ok && !*refused && i < m->feed_count; i++) {
        char ms[24];
        nanos now = env_real_mono();
        snprintf(ms, sizeof ms, "%lu", (until > now ? until - now : 0) / NANOS_MS + 1);
        str words[] = {STR("CLIENT"), STR("PAUSE"), str_of(ms), STR("WRITE")};
        ok = loader_ask_words(&masters[i], words, ARRAY_LEN(words), &reply) ||
             import_fail(m, "%s", masters[i].problem);
        *refused = ok && buf_bytes(&reply)[0] == '-';
    }
    buf_done(&reply);
    if (!ok || *refused) return ok;
    nanos held_until = atomic_load(&p->held_until);
    if (held_until && env_real_mono() >= held_until) atomic_store(&p->has_lapsed, true);
    atomic_store(&p->held_until, until);
    return true;
}

static nanos lease_end(const struct import_pause *p)
{
    return u64_min(env_real_mono() + LEASE, p->end);
}

static void keep(struct import *m)
{
    struct loader *masters = connect_all(m);
    bool refused = false;

    while (!refused && env_real_mono() < m->pause->end &&
           renew(m, masters, lease_end(m->pause), &refused))
        tool_sleep_ms(NULL, RENEW_MS);
    close_all(m, masters);
}

int import_fork(struct import *m)
{
    int parent = getpid();

    fflush(NULL);
    int pid = fork();
    if (pid < 0) import_fail(m, "cannot start a process: %s", strerror(errno));
    if (pid) return pid;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    close(m->lock_fd);
    if (getppid() != parent) _exit(0);
    return 0;
}

static void stop_keeper(struct import_pause *p)
{
    if (p->keeper_pid <= 0) return;
    kill(p->keeper_pid, SIGKILL);
    waitpid(p->keeper_pid, NULL, 0);
    p->keeper_pid = 0;
}

static void forget(struct import *m)
{
    munmap(m->pause, sizeof *m->pause);
    m->pause = NULL;
}

static bool renew_once(struct import *m, nanos until, bool *refused)
{
    struct loader *masters = connect_all(m);
    bool ok = renew(m, masters, until, refused);

    close_all(m, masters);
    return ok;
}

bool import_pause_begin(struct import *m, bool *refused)
{
    struct import_pause *p = mmap(NULL, sizeof *p, PROT_READ | PROT_WRITE,
                                  MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    if (p == MAP_FAILED) return import_fail(m, "out of memory: %s", strerror(errno));
    m->pause = p;
    p->end = env_real_mono() + m->o.pause_s * NANOS_SEC;
    if (!renew_once(m, lease_end(p), refused)) return false;
    if (*refused) {
        import_pause_cancel(m);
        return true;
    }
    int pid = import_fork(m);
    if (!pid) {
        keep(m);
        _exit(0);
    }
    p->keeper_pid = pid;
    return pid > 0;
}

bool import_pause_has_lapsed(struct import *m)
{
    if (!m->pause) return false;
    bool is_over = env_real_mono() >= atomic_load(&m->pause->held_until);
    return atomic_exchange(&m->pause->has_lapsed, false) || is_over;
}

bool import_pause_has_time(struct import *m)
{
    return !m->pause || env_real_mono() + NANOS_SEC < m->pause->end ||
           import_fail(m, "the source's pause of %u s was too short: raise --pause", m->o.pause_s);
}

bool import_pause_hand_over(struct import *m)
{
    bool refused;

    if (!m->pause) return true;
    stop_keeper(m->pause);
    if (!import_pause_has_time(m)) return false;
    if (!renew_once(m, m->pause->end, &refused)) return false;
    return (!refused && !import_pause_has_lapsed(m)) ||
           import_fail(m, "the source's pause was interrupted; run the same command again");
}

void import_pause_leave(struct import *m)
{
    if (!m->pause) return;
    nanos now = u64_min(env_real_mono(), m->pause->end);
    m->pause_left_s = u64_max((m->pause->end - now) / NANOS_SEC, 1);
    forget(m);
}

void import_pause_cancel(struct import *m)
{
    struct buf reply = {0};

    if (!m->pause) return;
    stop_keeper(m->pause);
    /* New connections: the failure may have left the others unusable. Where this one fails too,
     * the lease expires. */
    struct loader *masters = connect_all(m);
    for (u32 i = 0; i < m->feed_count; i++)
        (void)!loader_ask_words(&masters[i], (str[]){STR("CLIENT"), STR("UNPAUSE")}, 2, &reply);
    close_all(m, masters);
    buf_done(&reply);
    forget(m);
}

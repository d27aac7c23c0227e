#include "server/self/guard.h"

#include "server/self/address.h"
#include "server/self/directory.h"
#include "wire/peer/frame.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

#define GUARD_FILE "guard"
#define GUARD_HEAD "quorate-guard"
#define FILE_BYTES 128

static err save(struct self *s)
{
    char text[FILE_BYTES];

    snprintf(text, sizeof text, GUARD_HEAD " users=%s others=%s closed=%s inherits=%s\n",
             s->had_users ? "yes" : "no", s->serves_others ? "yes" : "no",
             s->is_closed ? "yes" : "no", s->inherits ? "yes" : "no");
    return env_file_replace(s->env, GUARD_FILE, str_of(text));
}

static err read(struct self *s)
{
    char users[4], others[4], closed[4] = "no", inherits[4] = "", line[FILE_BYTES];
    struct buf text = {0};

    err e = env_file_read(s->env, GUARD_FILE, FILE_BYTES - 1, &text);
    snprintf(line, sizeof line, "%.*s", STR_ARG(buf_str(&text)));
    buf_done(&text);
    if (e) return e;
    if (sscanf(line, GUARD_HEAD " users=%3s others=%3s closed=%3s inherits=%3s", users, others,
               closed, inherits) < 2)
        return ERR_CORRUPT;
    s->had_users = users[0] == 'y';
    s->serves_others = others[0] == 'y';
    s->is_closed = closed[0] == 'y';
    s->inherits = inherits[0] ? inherits[0] == 'y' : s->had_users || s->serves_others;
    return OK;
}

/* By a program that did not ask whom: it left a log, and no promise either (host/promise.c). */
static bool has_served_all(const struct self *s)
{
    return directory_has_log(s->env) && !directory_has(s->env, "promise");
}

err guard_open(struct self *s, char *problem, size_t size)
{
    err e = read(s);
    if (e && e != ERR_NOT_FOUND) {
        snprintf(problem, size, REMEDY_GUARD_DAMAGED, err_text(e));
        return e;
    }
    if (e) s->inherits = s->serves_others = has_served_all(s);
    if (e && !s->serves_others && directory_has_log(s->env))
        env_log(s->env, LOG_WARN,
                "the directory's file `" GUARD_FILE
                "` is missing: clients on other machines need credentials, unless the other nodes "
                "allow anonymous access");
    if (!e && (s->serves_others || !s->config.is_insecure)) return OK;
    s->serves_others |= s->config.is_insecure;
    e = save(s);
    if (e)
        snprintf(problem, size, "cannot write the directory's file `" GUARD_FILE "`: %s",
                 err_text(e));
    return e;
}

void guard_note(struct self *s, bool has_users, bool closes)
{
    bool had_users = s->had_users, was_closed = s->is_closed;

    if (((had_users || !has_users) && (was_closed || !closes)) || self_is_full(s)) return;
    s->had_users |= has_users;
    s->is_closed |= closes;
    if (self_saved(s, save(s), "the file `" GUARD_FILE "` cannot be written")) return;
    s->had_users = had_users;
    s->is_closed = was_closed;
}

void guard_follow_open_cluster(struct self *s)
{
    if (s->is_closed || self_is_full(s)) return;
    s->serves_others = true;
    (void)self_saved(s, save(s), "the file `" GUARD_FILE "` cannot be written");
}

u64 guard_marks(const struct self *s)
{
    if (s->is_closed) return STATUS_CLOSED;
    return s->inherits && (s->serves_others || s->had_users) ? STATUS_INHERITS : 0;
}

/* A node with a history of its own keeps it, so one closed node cannot cut off the others' clients. */
void guard_follow_peers(struct self *s, u64 marks)
{
    if (s->inherits || s->is_closed || self_is_full(s)) return;
    if (marks & STATUS_CLOSED) {
        guard_note(s, false, true);
    } else if (marks & STATUS_INHERITS) {
        s->inherits = true;
        s->inherits = self_saved(s, save(s), "the file `" GUARD_FILE "` cannot be written");
    }
}

bool guard_is_near(const struct self *s, const char *from)
{
    const struct node_config *c = &s->config;
    char host[NODE_HOST_MAX];
    u16 port;

    if (!from[0] || !strcmp(from, "127.0.0.1:0")) return true; /* the latter: a Unix socket */
    if (!address_parse(str_of(from), host, &port)) return false;
    return host_is_loopback(host) || strcmp(host, c->host) == 0 ||
           (c->announce_is_guess && strcmp(host, c->announce) == 0);
}

bool guard_serves_anonymous(const struct self *s)
{
    if (s->config.is_insecure) return true;
    return !s->is_closed && (s->serves_others || (s->inherits && s->had_users));
}

/* `quorate audit`: is an audit log as the nodes wrote it? */
#include "cli/start/audit_file.h"

#include "cli/common/commands.h"
#include "cli/common/verbs.h"
#include "security/audit/data_rules.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TAIL_BYTES (2 * AUDIT_LINE_MAX)

bool audit_data_check(const struct settings *s, char *problem, size_t size)
{
    const char *text = settings_text(s, SET_AUDIT_DATA);
    struct problem why = {0};
    struct audit_rules rules;

    if (!text) return true;
    bool ok = audit_rules_parse(str_of(text), &rules, &why) &&
              (!rules.count || settings_text(s, SET_AUDIT_FILE) ||
               problem_set(&why, "the rules need --audit-file"));
    audit_rules_done(&rules);
    if (!ok) snprintf(problem, size, "--audit-data: %s", why.text);
    return ok;
}

bool audit_file_open(const struct settings *s, struct env_real_options *env, struct node_config *c,
                     char *problem, size_t size)
{
    const char *path = settings_text(s, SET_AUDIT_FILE);
    struct stat st;

    if (!audit_data_check(s, problem, size)) return false;
    if (!path) return true;
    int fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0 || fstat(fd, &st)) {
        snprintf(problem, size, "--audit-file %s cannot be written: %s", path, strerror(errno));
        return false;
    }
    u8 *tail = mem_alloc(TAIL_BYTES);
    off_t from = st.st_size > TAIL_BYTES ? st.st_size - TAIL_BYTES : 0;
    ssize_t bytes = pread(fd, tail, TAIL_BYTES, from);
    if (bytes > 0 && tail[bytes - 1] != '\n' && write(fd, "\n", 1) != 1)
        bytes = 0; /* the machine crashed within a line */
    c->audit_latest = audit_find_latest(str_from(tail, bytes > 0 ? (size_t)bytes : 0));
    mem_free(tail);
    c->has_audit = true;
    env->audit_fd = fd;
    env->audit_path = path;
    return true;
}

/* ---- verify ---- */

struct checked {
    struct verb_call *call;
    struct audit_mark latest;
    u64 lines, faults;
};

static void tell_fault(struct checked *c, const char *path, u64 number, enum audit_fault fault)
{
    static const struct {
        const char *name, *text;
    } faults[] = {
        [AUDIT_CHANGED] = {"changed", "was changed, or is not an audit log line"},
        [AUDIT_MISSING] = {"missing", "lines before it are missing"},
        [AUDIT_MOVED] = {"moved", "is out of order or duplicated"},
        [AUDIT_FORGED] = {"forged", "does not follow the line before it"},
    };

    if (!c->call->json) {
        printf("%s:%lu: %s\n", path, number, faults[fault].text);
    } else {
        struct buf out = {0};
        bool first = true;
        buf_append_text(&out, c->faults ? ",{" : "{");
        json_put_text(&out, &first, "file", str_of(path));
        json_put_number(&out, &first, "line", number);
        json_put_text(&out, &first, "fault", str_of(faults[fault].name));
        buf_append_u8(&out, '}');
        fwrite(buf_bytes(&out), 1, out.len, stdout);
        buf_done(&out);
    }
    c->faults++;
}

static bool check_file(struct checked *c, const char *path)
{
    FILE *f = fopen(path, "re");
    char *line = NULL;
    size_t room = 0;
    ssize_t len;

    if (!f) return false;
    for (u64 number = 1; (len = getline(&line, &room, f)) > 0; number++) {
        len -= line[len - 1] == '\n';
        if (!len) continue;
        enum audit_fault fault = audit_check(&c->latest, str_from(line, (size_t)len));
        if (fault) tell_fault(c, path, number, fault);
        if (fault == AUDIT_CHANGED)
            c->latest = (struct audit_mark){0}; /* nobody knows which one it was */
        c->lines++;
    }
    bool ok = !ferror(f);
    mem_free(line);
    fclose(f);
    return ok;
}

static int verify_run(struct verb_call *call)
{
    struct checked c = {.call = call};

    for (u32 i = 0; i < call->word_count; i++)
        if (access(call->words[i], R_OK))
            return call_fail(call, "NOTFOUND", "%s: %s", call->words[i], strerror(errno));
    if (call->json) printf("{\"faults\":[");
    for (u32 i = 0; i < call->word_count; i++)
        if (!check_file(&c, call->words[i]))
            fprintf(stderr, "quorate audit verify: %s: %s\n", call->words[i], strerror(errno));
    if (call->json)
        printf("],\"lines\":%lu,\"latest\":%lu}\n", c.lines, c.latest.number);
    else if (!c.faults)
        printf("%lu lines, up to number %lu, are as they were written\n", c.lines, c.latest.number);
    return c.faults ? 1 : 0;
}

static const struct verb verbs[] = {
    {"verify", "FILE...",
     "check that no line was changed, removed or reordered; give the oldest file first", 1,
     VERB_WORDS_MAX, VERB_TELLS, verify_run, NULL},
};

const struct noun audit_noun = {
    "audit", "Verify a node's audit log (--audit-file), which records refusals and changes.", verbs,
    ARRAY_LEN(verbs),
    "  quorate audit verify /var/log/quorate/audit.log.1 /var/log/quorate/audit.log\n"};

#include "cli/common/certs.h"

#include "cli/common/read_file.h"
#include "cli/common/values.h"
#include "runtime/env/env_real.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

enum { DAY = 24 * 3600, CA_DAYS = 3650, FILE_BYTES_MAX = 1 << 20 };

bool certs_is_name(const char *text)
{
    size_t len = strlen(text);

    for (size_t i = 0; i < len; i++)
        if (!isalnum((u8)text[i]) && (i == 0 || !strchr(".-_", text[i]))) return false;
    return len > 0 && len < CERTS_NAME_BYTES;
}

static struct issue valid_for(u64 days, const char *name)
{
    u64 now = env_real_wall_us() / 1000000;

    return (struct issue){.name = name, .now = now, .ends = now + days * DAY};
}

bool certs_new_ca(const char *cluster, struct certs_ca *out, struct problem *problem)
{
    const struct issue what = valid_for(CA_DAYS, cluster);

    (void)snprintf(out->cluster, sizeof out->cluster, "%s", cluster);
    return !issue_authority(&what, &out->pem, problem->text, sizeof problem->text);
}

bool certs_read_ca(const char *dir, struct certs_ca *out, struct problem *problem)
{
    char cert[512], key[512], name[2 * CERTS_NAME_BYTES] = "";
    struct certificate_facts f = {0};

    (void)snprintf(cert, sizeof cert, "%s/ca.crt", dir);
    (void)snprintf(key, sizeof key, "%s/ca.key", dir);
    if (!read_file(cert, FILE_BYTES_MAX, &out->pem.cert) ||
        !read_file(key, FILE_BYTES_MAX, &out->pem.key))
        return problem_set(problem, "%s and %s cannot both be read: %m", cert, key);
    str text = buf_str(&out->pem.cert);
    if (certificate_look(&text, &f) && f.is_authority && strncmp(f.names, "CN:", 3) == 0)
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(f.names + 3, "\n"), f.names + 3);
    certificate_facts_done(&f);
    if (!certs_is_name(name))
        return problem_set(problem, "%s was not made by quorate cert create", cert);
    mem_copy(out->cluster, name, strlen(name) + 1);
    return true;
}

struct certs_uri certs_uri(const struct certs_ca *ca, const struct certs_subject *subject)
{
    struct certs_uri uri;
    u64 id;

    if (!subject->is_node)
        (void)snprintf(uri.text, sizeof uri.text, "quorate://%s/user/%s", ca->cluster,
                       subject->name);
    else if (value_number(subject->name, 1, UINT32_MAX, &id))
        (void)snprintf(uri.text, sizeof uri.text, "quorate://%s/node/%lu", ca->cluster, id);
    else
        (void)snprintf(uri.text, sizeof uri.text, "quorate://%s/node", ca->cluster);
    return uri;
}

static void add_host(struct issue *what, const char *host)
{
    for (u32 i = 0; i < what->host_count; i++)
        if (strcmp(what->hosts[i], host) == 0) return;
    what->hosts[what->host_count++] = host;
}

bool certs_issue(const struct certs_ca *ca, const struct certs_subject *subject, struct pem *out,
                 struct problem *problem)
{
    const struct certs_uri uri = certs_uri(ca, subject);
    char name[2 * CERTS_NAME_BYTES];

    assert(subject->host_count <= CERTS_HOSTS_MAX);
    (void)snprintf(name, sizeof name, "%s%s", subject->is_node ? "node-" : "", subject->name);
    struct issue what = valid_for(subject->days, name);
    what.uri = uri.text;
    what.serves = subject->is_node;
    for (u32 i = 0; i < subject->host_count; i++) add_host(&what, subject->hosts[i]);
    if (subject->is_node) { /* for clients on the node's machine */
        add_host(&what, "localhost");
        add_host(&what, "127.0.0.1");
        add_host(&what, "::1");
    }
    return !issue_certificate(&what, &ca->pem, out, problem->text, sizeof problem->text);
}

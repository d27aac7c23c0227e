/* The certificates that `quorate cert` and `quorate init` issue. A CA has the name of its cluster. */
#pragma once

#include "base/problem.h"
#include "security/tls/issue.h"

enum { CERTS_DAYS = 365, CERTS_NAME_BYTES = 65, CERTS_HOSTS_MAX = ISSUE_HOSTS_MAX - 3 };

struct certs_ca { /* zero, and afterwards pem_done(&pem) */
    struct pem pem;
    char cluster[CERTS_NAME_BYTES];
};

struct certs_subject {
    bool is_node;
    const char *name; /* of a node: its id, or any other word for a certificate of any node */
    const char *const *hosts;
    u32 host_count;
    u64 days;
};

bool certs_is_name(const char *text);

bool certs_new_ca(const char *cluster, struct certs_ca *out, struct problem *problem);
/* From ca.crt and ca.key in `dir`. */
bool certs_read_ca(const char *dir, struct certs_ca *out, struct problem *problem);

struct certs_uri {
    char text[256];
};
struct certs_uri certs_uri(const struct certs_ca *ca, const struct certs_subject *subject);
bool certs_issue(const struct certs_ca *ca, const struct certs_subject *subject, struct pem *out,
                 struct problem *problem);

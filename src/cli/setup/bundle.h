/* A bundle is a directory with all that one host needs. README.md lists its files. */
#pragma once

#include "cli/common/certs.h"
#include "server/self/config.h"

#define BUNDLE_SCHEDULE    "hourly"
#define BUNDLE_BACKUP_HOME "/etc/quorate-backup"

enum { BUNDLE_HOSTS_MAX = 8, BUNDLE_ADMIN_PORT = 8379 };

struct bundle_cluster {
    struct certs_ca ca;
    struct buf secret, master_key;
    const char *hosts[BUNDLE_HOSTS_MAX]; /* the founders */
    u32 host_count;
    const char *memory;
    char id[33]; /* only for founders */
};

/* Creates DIR/NAME, and never overwrites a file. */
bool bundle_put(const char *dir, const char *name, str text, bool is_secret,
                struct problem *problem);
bool bundle_make_dir(const char *dir, const char *name, char *path, size_t size,
                     struct problem *problem);

/* HOST:PORT of each founder, with commas. */
void bundle_put_addresses(const struct bundle_cluster *c, u16 port, struct buf *out);

/* Writes a node's files into `dir`. `id` is that of a founder, or 0 for a node that joins. */
bool bundle_write_node(const struct bundle_cluster *c, const char *dir, const char *host, u32 id,
                       struct problem *problem);

#include "cli/setup/bundle.h"

#include "cli/common/put_file.h"
#include "cli/start/service.h"
#include "server/self/address.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

enum { PEER_PORT = 7379, ETCD_PORT = 2379, KAFKA_PORT = 9092, S3_PORT = 9379 };

static bool refuse_path(const char *path, struct problem *problem)
{
    return errno == EEXIST ? problem_set(problem, "%s exists, and is not overwritten", path)
                           : problem_set(problem, "cannot create %s: %m", path);
}

bool bundle_put(const char *dir, const char *name, str text, bool is_secret,
                struct problem *problem)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return create_file(path, text, is_secret ? 0600 : 0644) || refuse_path(path, problem);
}

bool bundle_make_dir(const char *dir, const char *name, char *path, size_t size,
                     struct problem *problem)
{
    (void)snprintf(path, size, "%s%s%s", dir, *name ? "/" : "", name);
    return mkdir(path, 0700) == 0 || refuse_path(path, problem);
}

static void put_address(const char *host, u16 port, struct buf *out)
{
    char text[DOOR_TEXT_MAX];

    buf_append_str(out, address_print(text, sizeof text, host, port));
}

void bundle_put_addresses(const struct bundle_cluster *c, u16 port, struct buf *out)
{
    for (u32 i = 0; i < c->host_count; i++) {
        buf_append_text(out, i ? "," : "");
        put_address(c->hosts[i], port, out);
    }
}

static void put_members(const struct bundle_cluster *c, u32 id, struct buf *out)
{
    if (!id) {
        buf_append_text(out, "join: \"");
        bundle_put_addresses(c, PEER_PORT, out);
        buf_append_text(out, "\"\n");
        return;
    }
    buf_printf(out, "cluster-id: \"%s\"\nnode: %u\npeers:\n", c->id, id);
    for (u32 i = 0; i < c->host_count; i++) {
        buf_printf(out, "  %u: \"", i + 1);
        put_address(c->hosts[i], PEER_PORT, out);
        buf_append_text(out, "\"\n");
    }
}

/* The listeners take every address: behind NAT, or by its own /etc/hosts, a host is known by
 * another address than its peers use. */
static void put_config(const struct bundle_cluster *c, const char *host, u32 id, struct buf *out)
{
    bool is_ipv6 = strchr(host, ':');
    const char *any = is_ipv6 ? "[::]" : "0.0.0.0";

    buf_printf(out, "# A node of the cluster %s. `quorate config example` explains all settings.\n",
               c->ca.cluster);
    put_members(c, id, out);
    buf_printf(out,
               "announce: \"%s\"\n"
               "# rack: rack-1\n\n"
               "host: \"%s\"\n"
               "etcd: \"%s:%d\"\n"
               "kafka: \"%s:%d\"\n"
               "s3: \"%s:%d\"\n\n"
               "dir: " SERVICE_DIR "\n"
               "# chunk-dir: /mnt/objects\n"
               "memory: %s\n"
               "memory-strict: on\n\n"
               "cluster-secret-file: /etc/quorate/secret\n"
               "master-key-file: /etc/quorate/master.key\n"
               "tls-ca: /etc/quorate/ca.crt\n"
               "tls-cert: /etc/quorate/node.crt\n"
               "tls-key: /etc/quorate/node.key\n"
               "audit-file: " SERVICE_DIR "/audit.log\n",
               host, is_ipv6 ? "::" : any, any, ETCD_PORT, any, KAFKA_PORT, any, S3_PORT,
               c->memory);
}

bool bundle_write_node(const struct bundle_cluster *c, const char *dir, const char *host, u32 id,
                       struct problem *problem)
{
    char name[16] = "added";
    const struct certs_subject subject = {
        .is_node = true, .name = name, .hosts = &host, .host_count = 1, .days = CERTS_DAYS};
    struct buf config = {0};
    struct pem pem = {0};

    if (id) (void)snprintf(name, sizeof name, "%u", id);
    put_config(c, host, id, &config);
    bool ok = certs_issue(&c->ca, &subject, &pem, problem) &&
              bundle_put(dir, "quorate.yaml", buf_str(&config), false, problem) &&
              bundle_put(dir, "ca.crt", buf_str(&c->ca.pem.cert), false, problem) &&
              bundle_put(dir, "node.crt", buf_str(&pem.cert), false, problem) &&
              bundle_put(dir, "node.key", buf_str(&pem.key), true, problem) &&
              bundle_put(dir, "secret", buf_str(&c->secret), true, problem) &&
              bundle_put(dir, "master.key", buf_str(&c->master_key), true, problem);
    pem_done(&pem);
    buf_done(&config);
    return ok;
}

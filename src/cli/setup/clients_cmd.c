/* `quorate clients`: the command's own login and the cluster's addresses, as other programs want them. */
#include "cli/client/profile.h"
#include "cli/client/who.h"
#include "cli/setup/setup.h"
#include "security/tls/tls.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

struct login {
    bool has_tls;
    char ca[PATH_MAX], cert[PATH_MAX], key[PATH_MAX]; /* absolute; empty: none */
    const char *user, *password;                      /* NULL without a password */
};

struct endpoints {
    struct http_place at[NODE_MEMBERS_MAX];
    u32 count;
};

/* ---- Syntax ---- */

static void put_shell(struct buf *out, const char *before, const char *word)
{
    bool is_plain = true;

    for (const char *c = word; *c; c++) is_plain &= isalnum((u8)*c) || strchr("/.,:_-+@", *c);
    buf_printf(out, "%s%s", before, is_plain ? "" : "'");
    for (const char *c = word; *c; c++)
        buf_append_str(out, *c == '\'' ? STR("'\\''") : str_from(c, 1));
    buf_append_text(out, is_plain ? "" : "'");
}

static void put_export(struct buf *out, const char *name, const char *value)
{
    if (!value || !*value) return;
    buf_printf(out, "export %s", name);
    put_shell(out, "=", value);
    buf_append_u8(out, '\n');
}

static void put_property(struct buf *out, const char *name, const char *value)
{
    if (value && *value) buf_printf(out, "%s=%s\n", name, value);
}

/* A string of JAAS inside a properties file, so each escape is doubled. */
static void put_jaas(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, " %s=\"", name);
    for (const char *c = value; *c; c++)
        buf_printf(out, "%s%c", *c == '"' ? "\\\\" : *c == '\\' ? "\\\\\\" : "", *c);
    buf_append_u8(out, '"');
}

/* The caller frees the text. */
static char *join(const struct endpoints *e, u32 count, const char *scheme)
{
    struct buf list = {0};

    for (u32 i = 0; i < count; i++) {
        const struct http_place *p = &e->at[i];
        buf_printf(&list, strchr(p->host, ':') ? "%s%s[%s]:%u" : "%s%s%s:%u", i ? "," : "", scheme,
                   p->host, p->port);
    }
    buf_append_u8(&list, 0);
    char *text = mem_strdup((const char *)buf_bytes(&list));
    buf_done(&list);
    return text;
}

/* ---- The clients ---- */

static void put_redis(const struct login *l, const struct endpoints *e, struct buf *out)
{
    put_export(out, "REDISCLI_AUTH", l->password);
    put_shell(out, "redis-cli() { command redis-cli -h ", e->at[0].host);
    buf_printf(out, " -p %u%s", e->at[0].port, l->has_tls ? " --tls" : "");
    if (*l->ca) put_shell(out, " --cacert ", l->ca);
    if (*l->cert) put_shell(out, " --cert ", l->cert);
    if (*l->key) put_shell(out, " --key ", l->key);
    if (l->user) put_shell(out, " --user ", l->user);
    buf_append_text(out, " \"$@\"; }\n");
}

static void put_etcd(const struct login *l, const struct endpoints *e, struct buf *out)
{
    char *endpoints = join(e, e->count, l->has_tls ? "https://" : "http://");

    put_export(out, "ETCDCTL_ENDPOINTS", endpoints);
    put_export(out, "ETCDCTL_CACERT", l->ca);
    put_export(out, "ETCDCTL_CERT", l->cert);
    put_export(out, "ETCDCTL_KEY", l->key);
    put_export(out, "ETCDCTL_USER", l->user);
    put_export(out, "ETCDCTL_PASSWORD", l->password);
    mem_free(endpoints);
}

static void put_kafka_common(const struct login *l, const struct endpoints *e, struct buf *out)
{
    char *servers = join(e, e->count, "");

    put_property(out, "bootstrap.servers", servers);
    buf_printf(out, "security.protocol=%s%s\n", l->user ? "SASL_" : "",
               l->has_tls ? "SSL" : "PLAINTEXT");
    if (l->user) put_property(out, "sasl.mechanism", "PLAIN");
    mem_free(servers);
}

static void put_librdkafka(const struct login *l, const struct endpoints *e, struct buf *out)
{
    put_kafka_common(l, e, out);
    put_property(out, "sasl.username", l->user);
    put_property(out, "sasl.password", l->password);
    put_property(out, "ssl.ca.location", l->ca);
    put_property(out, "ssl.certificate.location", l->cert);
    put_property(out, "ssl.key.location", l->key);
}

static void put_java(const struct login *l, const struct endpoints *e, struct buf *out)
{
    put_kafka_common(l, e, out);
    if (l->user) {
        buf_append_text(
            out,
            "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required");
        put_jaas(out, "username", l->user);
        put_jaas(out, "password", l->password);
        buf_append_text(out, ";\n");
    }
    if (*l->ca) buf_printf(out, "ssl.truststore.type=PEM\nssl.truststore.location=%s\n", l->ca);
    if (*l->cert)
        buf_printf(out,
                   "# Join %s and %s into one file, and name it here.\n"
                   "ssl.keystore.type=PEM\nssl.keystore.location=FILE\n",
                   l->key, l->cert);
}

static void put_s3(const struct login *l, const struct endpoints *e, struct buf *out)
{
    char *endpoint = join(e, 1, l->has_tls ? "https://" : "http://");
    const char *id = profile_value(PROFILE_S3_KEY_ID), *secret = profile_value(PROFILE_S3_SECRET);

    put_export(out, "AWS_ENDPOINT_URL", endpoint);
    put_export(out, "AWS_CA_BUNDLE", l->ca);
    put_export(out, "AWS_DEFAULT_REGION", "us-east-1");
    if (!id && (l->user || *l->cert)) {
        buf_append_text(
            out, "# quorate user key create USER prints the two variables of an access key.\n");
    } else { /* a cluster without users takes any key */
        put_export(out, "AWS_ACCESS_KEY_ID", id ? id : "anonymous");
        put_export(out, "AWS_SECRET_ACCESS_KEY", id ? secret : "anonymous");
    }
    mem_free(endpoint);
}

static const struct client {
    const char *name, *protocol, *title;
    void (*put)(const struct login *l, const struct endpoints *e, struct buf *out);
} clients[] = {
    {"redis", "redis", "redis-cli, for bash or zsh", put_redis},
    {"etcd", "etcd", "etcdctl, for a shell", put_etcd},
    {"kafka", "kafka", "kcat -F FILE, and other clients of librdkafka", put_librdkafka},
    {"kafka-java", "kafka", "Kafka's Java clients and tools", put_java},
    {"s3", "s3", "the AWS CLI and SDKs, for a shell", put_s3},
};

/* ---- The command ---- */

static void find_login(const struct verb_call *call, struct login *out)
{
    struct tls_options tls;

    out->has_tls = place_wants_tls(&call->place, &tls);
    if (!out->has_tls || !tls.ca || !realpath(tls.ca, out->ca)) *out->ca = 0;
    if (!out->has_tls || !tls.cert || !realpath(tls.cert, out->cert)) *out->cert = 0;
    if (!out->has_tls || !tls.key || !realpath(tls.key, out->key)) *out->key = 0;
    out->password = who_password();
    out->user = out->password ? who_name() : NULL;
}

/* The first listener of each node. The node that has answered comes first, because it is alive. */
static void find_endpoints(const struct json *j, const char *protocol, struct endpoints *out)
{
    out->count = 0;
    for (u32 nodes = json_get(j, 0, "nodes"), n = 0; (n = json_each(j, nodes, n));) {
        u32 all = json_get(j, n, "listeners"), l = 0;
        while (all && (l = json_each(j, all, l)) &&
               !str_equal(json_get_str(j, l, "protocol"), str_of(protocol))) {
        }
        struct http_place place;
        if (!l || out->count == ARRAY_LEN(out->at) || !cli_admin_place(j, l, "address", &place))
            continue;
        bool is_first = json_get_u64(j, n, "id") == json_get_u64(j, 0, "self") && out->count;
        out->at[out->count++] = is_first ? out->at[0] : place;
        if (is_first) out->at[0] = place;
    }
}

static bool is_known(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(clients); i++)
        if (!strcmp(name, clients[i].name)) return true;
    return false;
}

static int clients_run(struct verb_call *call)
{
    const char *wanted = call->word_count ? call->words[0] : NULL;
    struct endpoints endpoints;
    struct login login;
    struct buf out = {0}, text = {0};
    bool first = true;

    if (wanted && !is_known(wanted)) {
        (void)call_fail(call, "USAGE", "'%.80s': CLIENT is redis, etcd, kafka, kafka-java or s3",
                        wanted);
        return 2;
    }
    if (!call_get_addresses(call)) return call_status(call);
    find_login(call, &login);
    for (const struct client *c = clients; c < clients + ARRAY_LEN(clients); c++) {
        if (wanted && strcmp(wanted, c->name) != 0) continue;
        find_endpoints(&call->answer, c->protocol, &endpoints);
        if (!endpoints.count && wanted)
            return call_fail(call, "NOSUCH", "no node has the setting `%s`", c->protocol);
        if (!endpoints.count) continue;
        c->put(&login, &endpoints, &text);
        if (call->json)
            json_put_text(&out, &first, c->name, buf_str(&text));
        else
            buf_printf(&out, "%s# %s: %s\n%.*s", out.len ? "\n" : "", c->name, c->title,
                       STR_ARG(buf_str(&text)));
        buf_done(&text);
    }
    printf(call->json ? "{%.*s}\n" : "%.*s", STR_ARG(buf_str(&out)));
    buf_done(&out);
    return 0;
}

static const struct verb verbs[] = {
    {NULL, "[CLIENT]", "", 0, 1, VERB_TELLS, clients_run, NULL},
};

const struct noun clients_noun = {
    "clients",
    "Print settings for clients, with the cluster's addresses and this command's login, including "
    "its password.\n"
    "CLIENT is redis, etcd, kafka, kafka-java or s3; the default is all of them.",
    verbs, ARRAY_LEN(verbs),
    "  quorate clients\n"
    "  eval \"$(quorate clients etcd)\"\n"
    "  quorate clients kafka --user shop > kcat.conf\n"};

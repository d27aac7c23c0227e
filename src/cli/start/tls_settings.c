#include "cli/start/tls_settings.h"

#include "cli/start/kafka_listeners.h"

#include <string.h>

static enum env_tls_mode mode_from(const struct settings *s, enum setting_id id,
                                   enum env_tls_mode otherwise)
{
    const char *text = settings_text(s, id);

    if (!text) return otherwise;
    if (strcmp(text, "on") == 0) return ENV_TLS_ON;
    return strcmp(text, "off") == 0 ? ENV_TLS_OFF : ENV_TLS_OPTIONAL;
}

enum env_tls_mode tls_mode_of_clients(const struct settings *s)
{
    return mode_from(s, SET_TLS, settings_text(s, SET_TLS_CERT) ? ENV_TLS_ON : ENV_TLS_OFF);
}

static enum tls_proof proof_from(const struct settings *s)
{
    const char *text = settings_text(s, SET_TLS_AUTH_CLIENTS);

    if (text && strcmp(text, "yes") == 0) return TLS_PROOF_REQUIRED;
    if (text && strcmp(text, "no") == 0) return TLS_PROOF_IGNORED;
    /* Those who the world's authorities vouch for are no users here. */
    return settings_text(s, SET_TLS_CA) ? TLS_PROOF_OPTIONAL : TLS_PROOF_IGNORED;
}

static bool refuse(char *problem, size_t size, const char *why)
{
    snprintf(problem, size, "%s", why);
    return false;
}

static bool add_kafka_ports(const struct settings *s, struct env_tls_options *o, char *problem,
                            size_t size)
{
    _Static_assert(NODE_KAFKA_NAMED_MAX <= ENV_TLS_PORTS_MAX, "each listener has its own mode");
    struct kafka_listeners all;

    if (!kafka_listeners_from(s, o->clients, &all, problem, size)) return false;
    for (u32 i = 0; i < all.count; i++) {
        if (all.tls[i] && !o->files.cert)
            return refuse(
                problem, size,
                "--kafka-listener-tls needs a certificate: --tls-cert FILE --tls-key FILE");
        if (all.tls[i] != ENV_TLS_ON && o->clients == ENV_TLS_ON &&
            o->files.proof == TLS_PROOF_REQUIRED)
            return refuse(problem, size,
                          "--kafka-listener-tls must be on, because --tls-auth-clients yes "
                          "requires a certificate of every client");
        o->ports[o->port_count++] = (struct env_tls_port){all.at[i].port, all.tls[i]};
    }
    return true;
}

bool tls_options_from(const struct settings *s, struct env_tls_options *out, char *problem,
                      size_t size)
{
    const char *cert = settings_text(s, SET_TLS_CERT),
               *peer_cert = settings_text(s, SET_TLS_PEER_CERT);
    enum env_tls_mode mode = tls_mode_of_clients(s);
    const char *ca = settings_text(s, SET_TLS_CA), *peer_ca = settings_text(s, SET_TLS_PEER_CA);

    *out = (struct env_tls_options){
        .clients = mode,
        .admins = mode_from(s, SET_TLS_ADMIN, mode),
        .nodes = mode_from(s, SET_TLS_PEERS, mode),
        .files = {.cert = cert,
                  .key = settings_text(s, SET_TLS_KEY),
                  .ca = ca,
                  .proof = proof_from(s)},
        .peer_files = {.cert = peer_cert ? peer_cert : cert,
                       .key = settings_text(s, peer_cert ? SET_TLS_PEER_KEY : SET_TLS_KEY),
                       .ca = peer_ca ? peer_ca : ca,
                       .proof = TLS_PROOF_REQUIRED},
    };
    if ((out->clients || out->admins) && !cert)
        return refuse(problem, size,
                      "--tls needs a certificate: --tls-cert FILE --tls-key FILE; `quorate cert "
                      "create node` creates them");
    if (out->files.proof == TLS_PROOF_REQUIRED && !ca)
        return refuse(problem, size,
                      "--tls-auth-clients yes needs --tls-ca FILE to verify client certificates");
    if (out->nodes && !(out->peer_files.cert && out->peer_files.ca))
        return refuse(problem, size,
                      "TLS between nodes needs --tls-ca FILE and a certificate, so that nodes can "
                      "authenticate each other; --tls-peers off disables it");
    return add_kafka_ports(s, out, problem, size);
}

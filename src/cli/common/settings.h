/* The settings of `quorate start` and `quorate demo`: one table drives the flags, the QUORATE_*
 * environment, the YAML file and --help, so a name means the same everywhere. A flag wins over the
 * environment, the environment over the file, the file over the default.
 *
 *   struct settings s;
 *   enum settings_outcome o = settings_read(&s, FOR_START, argc, argv, problem, sizeof problem);
 *   ... settings_text(&s, SET_DIR), settings_bytes(&s, SET_MEMORY) ...
 *   settings_done(&s);
 *
 * Every value is checked against its kind while it is read, so the getters cannot fail. */
#pragma once

#include "base/buf.h"
#include "base/str.h"
#include "base/types.h"

#include <stddef.h>
#include <stdio.h>

enum setting_id {
    SET_NODE,
    SET_PEERS,
    SET_JOIN,
    SET_RACK,
    SET_DATACENTRE,
    SET_CLUSTER_ID,
    SET_CLUSTER_SECRET_FILE,
    SET_INSECURE,
    SET_NODES,
    SET_PORT_OFFSET,
    SET_ETCD_PORT,
    SET_KAFKA_PORT,
    SET_S3_PORT,
    SET_RESTART,
    SET_HOST,
    SET_REDIS_PORT,
    SET_TRUSTED_PROXIES,
    SET_UNIX_SOCKET,
    SET_UNIX_SOCKET_MODE,
    SET_SENTINEL_PORT,
    SET_SENTINEL_MASTER,
    SET_SENTINEL_ANONYMOUS,
    SET_PEER_PORT,
    SET_ADMIN_PORT,
    SET_ETCD,
    SET_KAFKA,
    SET_KAFKA_LISTENER,
    SET_KAFKA_LISTENER_ANNOUNCE,
    SET_KAFKA_LISTENER_TLS,
    SET_KAFKA_LISTENER_ANONYMOUS_USER,
    SET_S3,
    SET_S3_DOMAIN,
    SET_ANNOUNCE,
    SET_ANNOUNCE_REDIS_PORT,
    SET_ANNOUNCE_PEER_PORT,
    SET_ANNOUNCE_ADMIN_PORT,
    SET_ANNOUNCE_KAFKA_PORT,
    SET_TLS,
    SET_TLS_ADMIN,
    SET_TLS_PEERS,
    SET_TLS_CERT,
    SET_TLS_KEY,
    SET_TLS_CA,
    SET_TLS_AUTH_CLIENTS,
    SET_TLS_PEER_CERT,
    SET_TLS_PEER_KEY,
    SET_TLS_PEER_CA,
    SET_DIR,
    SET_IO,
    SET_CHUNK_DIR,
    SET_DIRECT,
    SET_WAL_SEGMENT,
    SET_LOG_KEEP,
    SET_CHECKPOINT_DIRTY,
    SET_CHECKPOINT_EVERY,
    SET_MEMORY,
    SET_MEMORY_STRICT,
    SET_VALUE_MAX,
    SET_ETCD_REQUEST_MAX,
    SET_CLIENTS_MAX,
    SET_REDIS_VERSION,
    SET_REACTORS,
    SET_SPREAD_GROUPS,
    SET_HOT_KEY_READS,
    SET_REQUEST_TIMEOUT,
    SET_ENTRY_TIME,
    SET_ELECTION_TIMEOUT,
    SET_HEARTBEAT,
    SET_MAX_OFFSET,
    SET_ETCD_PROGRESS_INTERVAL,
    SET_KAFKA_IDLE_TIMEOUT,
    SET_MASTER_KEY_FILE,
    SET_MASTER_KEY_COMMAND,
    SET_CONFIG,
    SET_LOG_LEVEL,
    SET_LOG_FORMAT,
    SET_LOG_FILE,
    SET_AUDIT_DATA,
    SET_AUDIT_FILE,
    SET_JWT_KEY_FILE,
    SET_JWT_AUDIENCE,
    SET_JWT_ISSUER,
    SET_JWT_USER_CLAIM,
    SET_JWT_ROLE_CLAIM,
    SET_OIDC_ISSUER,
    SET_USER_CHANGES,
    SET_REDIS_ANONYMOUS_USER,
    SET_ETCD_ANONYMOUS_USER,
    SET_KAFKA_ANONYMOUS_USER,
    SET_S3_ANONYMOUS_USER,
    SET_LOG_TOPIC,
    SET_TRACE_TO,
    SET_TRACE_SAMPLE,
    SET_TRACE_HEADERS_FILE,
    SET_SAGA_HTTP,
    SET_ORIGIN_HTTP,
    SET_LINK_TO,
    SET_LINK_CREDENTIALS,
    SET_LINK_CA,
    SET_DEBUG_COMMANDS,
    SET_ALLOW_CHAOS,
    SET_DIE_WITH_PARENT,
    SET_RESTLESS,
    SET_HISTORY_INTERVAL,
    SET_SCRATCH,
    SETTING_COUNT
};

enum setting_kind {
    KIND_TEXT,
    KIND_NUMBER,
    KIND_BYTES,
    KIND_DURATION,
    KIND_SWITCH,
    KIND_CHOICE,
    KIND_ID,
    KIND_PEERS,
    KIND_LIST, /* texts with commas between them */
};

enum setting_use {
    FOR_START = BIT(0),
    FOR_DEMO = BIT(1),
    PASSED_ON = BIT(2), /* demo hands it to its nodes as it is */
    HIDDEN = BIT(3),
    OF_MACHINE = BIT(4), /* bytes may be a percentage of its memory */
    REPEATABLE = BIT(5), /* of a list: each repetition of the flag adds to it */
};

struct setting {
    const char *name; /* the flag is --name, the variable QUORATE_NAME, the key of the file name */
    enum setting_kind kind;
    u32 uses;
    const char *value;    /* the placeholder in --help; of KIND_CHOICE the choices "a|b" */
    const char *fallback; /* the default as people write it; NULL: none, or see help */
    u64 min, max;         /* of numbers, bytes and durations */
    const char *group, *help;
};

extern const struct setting settings_table[SETTING_COUNT];

enum setting_source { SOURCE_NONE, SOURCE_FILE, SOURCE_ENVIRONMENT, SOURCE_FLAG };

struct settings {
    struct {
        char *text; /* owned; NULL: not set, the fallback holds */
        enum setting_source source;
    } value[SETTING_COUNT];
    char doubt[512]; /* the file is probably read otherwise than it was meant; "": no */
};

enum settings_outcome { SETTINGS_READ, SETTINGS_HELP, SETTINGS_REFUSED };

/* argv[0] is the subcommand. REFUSED: problem is a sentence that names the flag and the remedy. */
enum settings_outcome settings_read(struct settings *s, enum setting_use command, int argc,
                                    char **argv, char *problem, size_t problem_size);
void settings_done(struct settings *s);

bool settings_is_set(const struct settings *s, enum setting_id id); /* by anyone but the default */
const char *settings_text(const struct settings *s, enum setting_id id); /* NULL: no default */
u64 settings_number(const struct settings *s, enum setting_id id);
u64 settings_bytes(const struct settings *s, enum setting_id id);
nanos settings_duration(const struct settings *s, enum setting_id id);
bool settings_switch(const struct settings *s, enum setting_id id);

/* "--memory", "QUORATE_MEMORY" or "memory: in FILE": how the user has set it. */
void settings_spell(const struct settings *s, enum setting_id id, char *out, size_t size);

/* [{"name":..., "value":..., "from":...}, ...]: of all that the command takes */
void settings_put_json(const struct settings *s, enum setting_use command, struct buf *out);

void settings_print_help(enum setting_use command, FILE *to); /* the flags, by group */
/* settings_file.c: fills what is not set yet. */
bool settings_read_file(struct settings *s, const char *path, char *problem, size_t problem_size);

/* By its name, among those of these commands. */
bool settings_find(u32 commands, str name, enum setting_id *out);
const char *
settings_nearest(u32 commands,
                 str name); /* what was meant by a misspelt name; NULL: nothing is near */

/* QUORATE_ variables that are no settings but nearly, each a line that says what was meant. */
void settings_print_misspelt(char *const *environment, FILE *to);

/* For settings_file.c: take a text if nothing stronger has set it; false if it is not of its kind.
 */
bool settings_take(struct settings *s, enum setting_id id, enum setting_source source,
                   const char *text, char *problem, size_t problem_size);

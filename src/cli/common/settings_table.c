/* Every setting there is. A new one is a row here and one line where it is used. */
#include "cli/common/settings.h"

#define GIB  (1024 * MIB)
#define BOTH (FOR_START | FOR_DEMO)

static const char members[] = "Identity and members";
static const char cluster[] = "The local cluster";
static const char doors[] = "Addresses";
static const char tls[] = "TLS (docs/how-to/secure.md)";
static const char limits[] = "Limits";
static const char timing[] = "Timing";
static const char disk[] = "Data";
static const char looking[] = "Configuration and diagnostics";

const struct setting settings_table[SETTING_COUNT] = {
    [SET_DIR] = {"dir", KIND_TEXT, BOTH, "DIR", NULL, 0, 0, disk,
                 "data directory, created if missing; it belongs to one node of one cluster (default: ./quorate-data; for the demo, "
                 "./data)"},
    [SET_CONFIG] = {"config", KIND_TEXT, BOTH | PASSED_ON, "FILE", NULL, 0, 0, looking,
                    "read settings from a YAML file of `name: value` lines"},
    [SET_NODE] =
        {"node", KIND_NUMBER, FOR_START, "N", NULL, 1, UINT32_MAX, members,
         "this node's id in --peers; without --peers, the node founds a one-node cluster as node 1"},
    [SET_PEERS] = {"peers", KIND_PEERS, FOR_START, "1=HOST:PORT,2=...", NULL, 0, 0, members,
                   "ids and peer addresses of all founding members, including this node; use the same list on every node"},
    [SET_JOIN] = {"join", KIND_LIST, FOR_START, "HOST:PORT[,...]", NULL, 0, 0, members,
                  "join the cluster through any of these peer addresses; ignored if the data directory already belongs to a cluster"},
    [SET_RACK] = {"rack", KIND_TEXT, FOR_START, "LABEL", NULL, 0, 0, members,
                  "failure domain of this node; the replicas of a partition are spread over different racks"},
    [SET_DATACENTRE] = {"datacentre", KIND_TEXT, FOR_START, "NAME", NULL, 0, 0, members,
                        "datacentre of this node; in eventual keyspaces, AT r=local-quorum and w=local-quorum use the replicas in this "
                        "datacentre"},
    [SET_CLUSTER_ID] =
        {"cluster-id", KIND_ID, FOR_START, "HEX", NULL, 0, 0, members,
         "cluster id: 32 hex digits, the same on every node; a data directory of another cluster is refused"},
    [SET_CLUSTER_SECRET_FILE] =
        {"cluster-secret-file", KIND_TEXT, FOR_START, "FILE", NULL, 0, 0, members,
         "credential for joining: a copy of the file `secret` from a member's data directory, or a token from `quorate secret token`; "
         "after joining, the node keeps its own copy of the secret"},
    [SET_INSECURE] = {"insecure", KIND_SWITCH, FOR_START, "on|off", "off", 0, 0, members,
                      "serve remote clients without credentials, and admit nodes without a secret; any host that can reach this node "
                      "gets full access"},
    [SET_NODES] = {"nodes", KIND_NUMBER, FOR_DEMO, "N", "3", 1, 7, cluster,
                   "number of nodes, 1 to 7; stored with the data"},
    [SET_PORT_OFFSET] =
        {"port-offset", KIND_NUMBER, FOR_DEMO, "N", "0", 0, 50000, cluster,
         "offset added to every port; node i (counted from 0) uses Redis port 6379+i, peer port 7379+i and admin port 8379+i"},
    [SET_ETCD_PORT] = {"etcd-port", KIND_NUMBER, FOR_DEMO, "PORT", "2379", 0, 65535, cluster,
                       "node i serves the etcd API for keyspace etcd at this port plus i and --port-offset; 0 for none"},
    [SET_KAFKA_PORT] = {"kafka-port", KIND_NUMBER, FOR_DEMO, "PORT", "9092", 0, 65535, cluster,
                        "node i serves Kafka clients at this port plus i and --port-offset; 0 for none"},
    [SET_RESTART] = {"restart", KIND_SWITCH, FOR_DEMO, "on|off", "off", 0, 0, cluster,
                     "restart a dead node, with increasing delays, instead of only reporting it"},
    [SET_HOST] =
        {"host", KIND_TEXT, FOR_START, "ADDRESS", NULL, 0, 0, doors,
         "address of all listeners (default: 127.0.0.1; with --peers, this node's address in that list)"},
    [SET_REDIS_PORT] = {"redis-port", KIND_NUMBER, FOR_START, "PORT", "6379", 1, 65535, doors,
                        "port for Redis clients"},
    [SET_UNIX_SOCKET] = {"unix-socket", KIND_TEXT, FOR_START, "PATH", NULL, 0, 0, doors,
                         "also serve Redis clients at this Unix socket, without TLS"},
    [SET_UNIX_SOCKET_MODE] = {"unix-socket-mode", KIND_TEXT, FOR_START, "OCTAL", "660", 0, 0, doors,
                              "file permissions of the Unix socket"},
    [SET_SENTINEL_PORT] = {"sentinel-port", KIND_NUMBER, FOR_START, "PORT", NULL, 1, 65535, doors,
                           "a second Redis port, for clients that expect Sentinel at 26379"},
    [SET_SENTINEL_MASTER] = {"sentinel-master", KIND_TEXT, BOTH | PASSED_ON, "NAME,...", NULL, 0, 0, doors,
                             "the master names that Sentinel clients ask for (default: mymaster)"},
    [SET_SENTINEL_ANONYMOUS] = {"sentinel-anonymous", KIND_SWITCH, BOTH | PASSED_ON, "on|off", "off", 0, 0, doors,
                                "give node addresses to Sentinel clients that have not logged in"},
    [SET_PEER_PORT] = {"peer-port", KIND_NUMBER, FOR_START, "PORT", NULL, 1, 65535, doors,
                       "port for other nodes (default: 7379; with --peers, this node's port in that list)"},
    [SET_ADMIN_PORT] = {"admin-port", KIND_NUMBER, FOR_START, "PORT", "8379", 1, 65535, doors,
                        "HTTP port for quorate commands, the web page, /healthz, /readyz, /metrics, /cluster and /v1"},
    [SET_ETCD] = {"etcd", KIND_LIST, FOR_START | REPEATABLE, "[KEYSPACE=]HOST:PORT", NULL, 0, 0, doors,
                  "serve the etcd v3 API for a keyspace (default name: etcd), which the first request creates; repeat the flag for up "
                  "to 8 keyspaces"},
    [SET_KAFKA] = {"kafka", KIND_TEXT, FOR_START, "HOST:PORT", NULL, 0, 0, doors,
                   "serve Kafka clients at this address, like 127.0.0.1:9092; the node's id is its broker id"},
    [SET_ANNOUNCE] =
        {"announce", KIND_TEXT, FOR_START, "HOST", NULL, 0, 0, doors,
         "address advertised to clients and other nodes; set it in containers or behind NAT (default: --host; for 0.0.0.0, this "
         "machine's first address)"},
    [SET_ANNOUNCE_REDIS_PORT] = {"announce-redis-port", KIND_NUMBER, FOR_START, "PORT", NULL, 1, 65535, doors,
                                 "advertised Redis port, if ports are mapped (default: --redis-port)"},
    [SET_ANNOUNCE_PEER_PORT] = {"announce-peer-port", KIND_NUMBER, FOR_START, "PORT", NULL, 1, 65535, doors,
                                "advertised peer port, if ports are mapped (default: --peer-port; with --peers, this node's port in that "
                                "list)"},
    [SET_ANNOUNCE_ADMIN_PORT] = {"announce-admin-port", KIND_NUMBER, FOR_START, "PORT", NULL, 1, 65535, doors,
                                 "advertised admin port, if ports are mapped (default: --admin-port)"},
    [SET_ANNOUNCE_KAFKA_PORT] = {"announce-kafka-port", KIND_NUMBER, FOR_START, "PORT", NULL, 1, 65535, doors,
                                 "advertised Kafka port, if ports are mapped (default: the port of --kafka)"},
    [SET_REDIS_VERSION] = {"redis-version", KIND_TEXT, BOTH | PASSED_ON, "N.N.N", "7.0.15", 0, 0, doors,
                           "Redis version reported by INFO and HELLO; raise it for clients that require a newer version for a feature "
                           "such as client-side caching"},
    [SET_TLS] = {"tls", KIND_CHOICE, BOTH | PASSED_ON, "off|optional|on", NULL, 0, 0, tls,
                 "TLS for clients; optional accepts TLS and plaintext on the same port, for migration (default: on with --tls-cert, else "
                 "off); the demo creates its own certificates"},
    [SET_TLS_ADMIN] = {"tls-admin", KIND_CHOICE, FOR_START, "off|optional|on", NULL, 0, 0, tls,
                       "TLS on the admin port (default: same as --tls)"},
    [SET_TLS_PEERS] = {"tls-peers", KIND_CHOICE, FOR_START, "off|optional|on", NULL, 0, 0, tls,
                       "TLS between nodes; optional tries TLS first (default: same as --tls)"},
    [SET_TLS_CERT] = {"tls-cert", KIND_TEXT, BOTH | PASSED_ON, "FILE", NULL, 0, 0, tls,
                      "this node's certificate (PEM); create one with `quorate cert create`"},
    [SET_TLS_KEY] = {"tls-key", KIND_TEXT, BOTH | PASSED_ON, "FILE", NULL, 0, 0, tls, "private key of the certificate"},
    [SET_TLS_CA] = {"tls-ca", KIND_TEXT, BOTH | PASSED_ON, "FILE", NULL, 0, 0, tls,
                    "CA certificates used to verify clients and other nodes"},
    [SET_TLS_AUTH_CLIENTS] = {"tls-auth-clients", KIND_CHOICE, BOTH | PASSED_ON, "no|optional|yes", NULL, 0, 0, tls,
                              "whether clients must present a certificate (default: optional with --tls-ca, else no)"},
    [SET_TLS_PEER_CERT] = {"tls-peer-cert", KIND_TEXT, FOR_START, "FILE", NULL, 0, 0, tls,
                           "separate certificate for connections between nodes (default: --tls-cert)"},
    [SET_TLS_PEER_KEY] = {"tls-peer-key", KIND_TEXT, FOR_START, "FILE", NULL, 0, 0, tls, "private key of the certificate"},
    [SET_TLS_PEER_CA] = {"tls-peer-ca", KIND_TEXT, FOR_START, "FILE", NULL, 0, 0, tls,
                         "CA certificates used to verify other nodes (default: --tls-ca)"},
    [SET_MEMORY] = {"memory", KIND_BYTES, BOTH | PASSED_ON | OF_MACHINE, "BYTES", "1GB", 64 * MIB, 1024 * GIB,
                    limits, "memory budget of one node: a size, or a share of the machine's memory like 25%; the data set may be larger"},
    [SET_VALUE_MAX] = {"value-max", KIND_BYTES, BOTH | PASSED_ON, "BYTES", "16MB", 64 * KIB,
                       64 * MIB, limits, "maximum size of a value; larger values are refused with -TOOBIG"},
    [SET_ETCD_REQUEST_MAX] = {"etcd-request-max", KIND_BYTES, BOTH | PASSED_ON, "BYTES", "1536KB", KIB, 64 * MIB, limits,
                              "maximum size of an etcd request; limited to --value-max"},
    [SET_CLIENTS_MAX] = {"clients-max", KIND_NUMBER, BOTH | PASSED_ON, "N", "10000", 1, 1000000,
                         limits,
                         "maximum number of client connections per node; the open-file limit must be high enough"},
    [SET_REACTORS] = {"reactors", KIND_NUMBER, BOTH | PASSED_ON, "N", NULL, 1, 64, limits,
                      "event-loop threads per node; the first owns the log, and the rest take work when it is busy (default: the number "
                      "of processors, at most one per 512MB of --memory)"},
    [SET_SPREAD_GROUPS] = {"spread-groups", KIND_SWITCH, BOTH | PASSED_ON, "on|off", "off", 0, 0, limits,
                           "let the extra event loops run replicas as well as client sockets; no gain has been measured"},
    [SET_REQUEST_TIMEOUT] = {"request-timeout", KIND_DURATION, BOTH | PASSED_ON, "TIME", "1.5s",
                             50 * NANOS_MS, 60 * NANOS_SEC, timing,
                             "time after which a command fails with -NOQUORUM or -UNKNOWN"},
    [SET_ENTRY_TIME] = {"entry-time", KIND_DURATION, BOTH | PASSED_ON, "TIME", "60s",
                        NANOS_SEC, 24 * 3600 * NANOS_SEC, timing,
                        "time limit of a script; a slower script is aborted and its writes are discarded"},
    [SET_ELECTION_TIMEOUT] =
        {"election-timeout", KIND_DURATION, BOTH | PASSED_ON, "TIME", "300ms", 50 * NANOS_MS,
         60 * NANOS_SEC, timing,
         "time without contact from the leader before followers start an election; the lease and the heartbeat scale with this value"},
    [SET_HEARTBEAT] = {"heartbeat", KIND_DURATION, BOTH | PASSED_ON, "TIME", "60ms", 5 * NANOS_MS,
                       10 * NANOS_SEC, timing, "interval between the heartbeats of an idle leader"},
    [SET_MAX_OFFSET] = {"max-offset", KIND_DURATION, BOTH | PASSED_ON, "TIME", "5s", 10 * NANOS_MS,
                        3600 * NANOS_SEC, timing,
                        "maximum wall-clock offset from the majority of nodes; a node with a larger offset leads no partition"},
    [SET_ETCD_PROGRESS_INTERVAL] = {"etcd-progress-interval", KIND_DURATION, BOTH | PASSED_ON, "TIME", "10m", 10 * NANOS_MS,
                                    24 * 3600 * NANOS_SEC, timing,
                                    "interval between progress notifications of an idle etcd watch that asks for them"},
    [SET_KAFKA_IDLE_TIMEOUT] = {"kafka-idle-timeout", KIND_DURATION, BOTH | PASSED_ON, "TIME", "10m", NANOS_SEC,
                                24 * 3600 * NANOS_SEC, timing,
                                "time without a request after which a Kafka connection is closed"},
    [SET_IO] = {"io", KIND_CHOICE, BOTH | PASSED_ON, "uring|thread|auto", "auto", 0, 0, disk,
                "I/O method for durable writes; auto uses io_uring if the system allows it"},
    [SET_DIRECT] = {"direct", KIND_SWITCH, BOTH | PASSED_ON, "on|off", "on", 0, 0, disk,
                    "bypass the page cache where the file system allows it"},
    [SET_WAL_SEGMENT] = {"wal-segment", KIND_BYTES, BOTH | PASSED_ON, "BYTES", "64MB", MIB, GIB,
                         disk, "size of a write-ahead log file; must be a power of two"},
    [SET_LOG_KEEP] = {"log-keep", KIND_BYTES, BOTH | PASSED_ON, "BYTES", "256MB", MIB, 64 * GIB,
                      disk, "maximum log size that a replica retains for lagging followers; limited to a sixth of --memory, but at least "
                            "three times --value-max"},
    [SET_CHECKPOINT_DIRTY] = {"checkpoint-dirty", KIND_BYTES, BOTH | PASSED_ON, "BYTES", "64MB",
                              64 * KIB, 64 * GIB, disk,
                              "start a checkpoint when this much data has changed in memory"},
    [SET_CHECKPOINT_EVERY] = {"checkpoint-every", KIND_DURATION, BOTH | PASSED_ON, "TIME", "60s",
                              100 * NANOS_MS, 24 * 3600 * NANOS_SEC, disk,
                              "start a checkpoint when the previous checkpoint is this old"},
    [SET_MASTER_KEY_FILE] = {"master-key-file", KIND_TEXT, BOTH | PASSED_ON, "FILE", NULL, 0, 0, disk,
                             "encrypt data at rest; the file holds the master key, which encrypts the data keys: 64 hex digits (openssl "
                             "rand -hex 32). The data cannot be read without this key"},
    [SET_MASTER_KEY_COMMAND] = {"master-key-command", KIND_TEXT, BOTH | PASSED_ON, "COMMAND", NULL, 0, 0, disk,
                                "like --master-key-file, but read the key from the output of this shell command, such as a vault client"},
    [SET_LOG_LEVEL] = {"log-level", KIND_CHOICE, BOTH | PASSED_ON, "error|warn|info|debug", "info",
                       0, 0, looking, "minimum severity of logged messages"},
    [SET_LOG_FORMAT] = {"log-format", KIND_CHOICE, BOTH | PASSED_ON, "text|json", "text", 0, 0, looking,
                        "log format: plain text, or one JSON object per line"},
    [SET_LOG_FILE] = {"log-file", KIND_TEXT, FOR_START, "FILE", NULL, 0, 0, looking,
                      "log file (default: standard error); SIGHUP reopens the file, for logrotate"},
    [SET_AUDIT_FILE] = {"audit-file", KIND_TEXT, FOR_START, "FILE", NULL, 0, 0, looking,
                        "audit log of refusals and changes, one JSON object per line; check it with quorate audit verify; SIGHUP reopens "
                        "the file"},
    [SET_JWT_KEY_FILE] = {"jwt-key-file", KIND_TEXT, FOR_START, "FILE", NULL, 0, 0, doors,
                          "keys that verify JSON web tokens on the admin port: a JWKS, PEM public keys (RSA, P-256), or a secret of 32 "
                          "bytes"},
    [SET_JWT_AUDIENCE] = {"jwt-audience", KIND_TEXT, FOR_START, "TEXT", NULL, 0, 0, doors, "value required in a token's `aud` claim (default: "
                                                                                           "no such claim, or quorate)"},
    [SET_JWT_ISSUER] = {"jwt-issuer", KIND_TEXT, FOR_START, "TEXT", NULL, 0, 0, doors, "value required in a token's `iss` claim"},
    [SET_JWT_USER_CLAIM] = {"jwt-user-claim", KIND_TEXT, FOR_START, "NAME", "sub", 0, 0, doors, "token claim that holds the user name"},
    [SET_TRACE_TO] = {"trace-to", KIND_TEXT, BOTH | PASSED_ON, "URL", NULL, 0, 0, looking,
                      "OpenTelemetry collector for request traces, like http://HOST:4318 (OTLP, JSON)"},
    [SET_TRACE_SAMPLE] = {"trace-sample", KIND_TEXT, BOTH | PASSED_ON, "PERCENT", "0%", 0, 0, looking,
                          "share of requests to trace, like 0.1%, unless the client decides with CLIENT TRACE"},
    [SET_SAGA_HTTP] = {"saga-http", KIND_TEXT, BOTH | PASSED_ON, "HOST:PORT,...", NULL, 0, 0, doors,
                       "addresses that saga steps may call over HTTP (default: none)"},
    [SET_DEBUG_COMMANDS] = {"debug-commands", KIND_SWITCH, BOTH | PASSED_ON, "on|off", "off", 0, 0,
                            looking, "allow DEBUG SLEEP and similar commands"},
    [SET_DIE_WITH_PARENT] = {"die-with-parent", KIND_NUMBER, FOR_START | HIDDEN, "PID", NULL, 1,
                             INT32_MAX, looking,
                             "exit when the parent process PID exits"},
    [SET_RESTLESS] = {"restless", KIND_NUMBER, BOTH | PASSED_ON | HIDDEN, "N", "0", 0, UINT32_MAX,
                      looking, "for tests: move connections and groups off the first event loop at once, and back after N iterations"},
};

/* The errors of the etcd API. Clients recognize an error by its exact text. */
#pragma once

#include "replica/machine/outcome.h"
#include "wire/grpc/status.h"

#define ETCD_ERROR_LIST(X)                                                                         \
    X(ETCD_OK, GRPC_OK, "")                                                                        \
    X(ETCD_EMPTY_KEY, GRPC_INVALID_ARGUMENT, "etcdserver: key is not provided")                    \
    X(ETCD_KEY_NOT_FOUND, GRPC_INVALID_ARGUMENT, "etcdserver: key not found")                      \
    X(ETCD_VALUE_PROVIDED, GRPC_INVALID_ARGUMENT, "etcdserver: value is provided")                 \
    X(ETCD_LEASE_PROVIDED, GRPC_INVALID_ARGUMENT, "etcdserver: lease is provided")                 \
    X(ETCD_TOO_MANY_OPS, GRPC_INVALID_ARGUMENT, "etcdserver: too many operations in txn request")  \
    X(ETCD_DUPLICATE_KEY, GRPC_INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request") \
    X(ETCD_INVALID_SORT, GRPC_INVALID_ARGUMENT, "etcdserver: invalid sort option")                 \
    X(ETCD_TOO_LARGE, GRPC_INVALID_ARGUMENT, "etcdserver: request is too large")                   \
    X(ETCD_COMPACTED, GRPC_OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted") \
    X(ETCD_FUTURE_REVISION, GRPC_OUT_OF_RANGE,                                                     \
      "etcdserver: mvcc: required revision is a future revision")                                  \
    X(ETCD_TTL_TOO_LARGE, GRPC_OUT_OF_RANGE, "etcdserver: too large lease TTL")                    \
    X(ETCD_NO_SPACE, GRPC_RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded")         \
    X(ETCD_TOO_MANY_REQUESTS, GRPC_RESOURCE_EXHAUSTED, "etcdserver: too many requests")            \
    X(ETCD_LEASE_NOT_FOUND, GRPC_NOT_FOUND, "etcdserver: requested lease not found")               \
    X(ETCD_MEMBER_NOT_FOUND, GRPC_NOT_FOUND, "etcdserver: member not found")                       \
    X(ETCD_LEASE_EXISTS, GRPC_FAILED_PRECONDITION, "etcdserver: lease already exists")             \
    X(ETCD_BAD_TRANSFEREE, GRPC_FAILED_PRECONDITION, "etcdserver: bad leader transferee")          \
    X(ETCD_PERMISSION_DENIED, GRPC_PERMISSION_DENIED, "etcdserver: permission denied")             \
    X(ETCD_NO_LEADER, GRPC_UNAVAILABLE, "etcdserver: no leader")                                   \
    X(ETCD_TIMEOUT, GRPC_UNAVAILABLE, "etcdserver: request timed out")                             \
    X(ETCD_STOPPED, GRPC_UNAVAILABLE, "etcdserver: server stopped")                                \
    X(ETCD_CORRUPT, GRPC_DATA_LOSS, "etcdserver: corrupt cluster")                                 \
    X(ETCD_USER_EMPTY, GRPC_INVALID_ARGUMENT, "etcdserver: user name is empty")                    \
    X(ETCD_ROLE_EMPTY, GRPC_INVALID_ARGUMENT, "etcdserver: role name is empty")                    \
    X(ETCD_AUTH_FAILED, GRPC_INVALID_ARGUMENT,                                                     \
      "etcdserver: authentication failed, invalid user ID or password")                            \
    X(ETCD_PERMISSION_NOT_GIVEN, GRPC_INVALID_ARGUMENT, "etcdserver: permission not given")        \
    X(ETCD_INVALID_AUTH_MANAGEMENT, GRPC_INVALID_ARGUMENT, "etcdserver: invalid auth management")  \
    X(ETCD_ROOT_USER_MISSING, GRPC_FAILED_PRECONDITION, "etcdserver: root user does not exist")    \
    X(ETCD_ROOT_ROLE_MISSING, GRPC_FAILED_PRECONDITION,                                            \
      "etcdserver: root user does not have root role")                                             \
    X(ETCD_USER_EXISTS, GRPC_FAILED_PRECONDITION, "etcdserver: user name already exists")          \
    X(ETCD_USER_NOT_FOUND, GRPC_FAILED_PRECONDITION, "etcdserver: user name not found")            \
    X(ETCD_ROLE_EXISTS, GRPC_FAILED_PRECONDITION, "etcdserver: role name already exists")          \
    X(ETCD_ROLE_NOT_FOUND, GRPC_FAILED_PRECONDITION, "etcdserver: role name not found")            \
    X(ETCD_ROLE_NOT_GRANTED, GRPC_FAILED_PRECONDITION,                                             \
      "etcdserver: role is not granted to the user")                                               \
    X(ETCD_PERMISSION_NOT_GRANTED, GRPC_FAILED_PRECONDITION,                                       \
      "etcdserver: permission is not granted to the role")                                         \
    X(ETCD_AUTH_NOT_ENABLED, GRPC_FAILED_PRECONDITION,                                             \
      "etcdserver: authentication is not enabled")                                                 \
    X(ETCD_INVALID_TOKEN, GRPC_UNAUTHENTICATED, "etcdserver: invalid auth token")                  \
    X(ETCD_NOT_LOCAL, GRPC_PERMISSION_DENIED,                                                      \
      "quorate: this node accepts only local clients, because the cluster has no users; create a " \
      "user from the node's machine, or start the node with --insecure")                           \
    X(ETCD_TOO_MANY_LOGINS, GRPC_RESOURCE_EXHAUSTED,                                               \
      "quorate: too many failed logins from this address; wait a second")                          \
    X(ETCD_PASSWORD_TOO_LONG, GRPC_INVALID_ARGUMENT,                                               \
      "quorate: a password can have at most 1024 bytes")                                           \
    X(ETCD_BAD_PASSWORD_HASH, GRPC_INVALID_ARGUMENT,                                               \
      "quorate: hashedPassword must be the base64 of a bcrypt hash with a cost of 4 to 14")        \
    X(ETCD_ROLE_BUILT_IN, GRPC_FAILED_PRECONDITION,                                                \
      "quorate: this role is built in, and can only be granted and revoked")                       \
    X(ETCD_FENCED, GRPC_FAILED_PRECONDITION,                                                       \
      "quorate: the token in quorate-fence does not hold the lock")                                \
    X(ETCD_FENCE_REQUIRED, GRPC_FAILED_PRECONDITION,                                               \
      "quorate: this keyspace has require-fence; send the metadata quorate-fence: NAME:TOKEN")     \
    X(ETCD_BAD_FENCE, GRPC_INVALID_ARGUMENT,                                                       \
      "quorate: quorate-fence must be NAME:TOKEN, with a positive decimal token")                  \
    X(ETCD_BAD_LEVEL, GRPC_INVALID_ARGUMENT,                                                       \
      "quorate: quorate-level must be lease, quorum, follower, stale:MS or local")                 \
    X(ETCD_BAD_ENUM, GRPC_INVALID_ARGUMENT,                                                        \
      "quorate: an enum field of the request has an unknown value")                                \
    X(ETCD_TOO_STALE, GRPC_UNAVAILABLE,                                                            \
      "quorate: no reachable replica is as recent as quorate-level asks")                          \
    X(ETCD_REPLY_TOO_LARGE, GRPC_RESOURCE_EXHAUSTED,                                               \
      "quorate: the response would be too large; use a limit, a smaller range or RangeStream")     \
    X(ETCD_TOO_MANY_ALARMS, GRPC_RESOURCE_EXHAUSTED, "quorate: too many alarms are active")        \
    X(ETCD_IN_USE, GRPC_FAILED_PRECONDITION,                                                       \
      "quorate: clients have already written to this keyspace")                                    \
    X(ETCD_RESTORING, GRPC_UNAVAILABLE,                                                            \
      "quorate: a restore of this keyspace has not finished; if it has failed, drop the keyspace") \
    X(ETCD_NOT_TRUSTED, GRPC_FAILED_PRECONDITION,                                                  \
      "quorate: only a node with a replica of group 1 can change the cluster; use another "        \
      "endpoint")                                                                                  \
    X(ETCD_NO_PROVIDER_KEYS, GRPC_UNAVAILABLE,                                                     \
      "quorate: this node lacks the current keys of the identity provider; try again")             \
    X(ETCD_OUTSIDE_TENANT, GRPC_PERMISSION_DENIED,                                                 \
      "quorate: the administrator of a keyspace manages at most 256 users and roles, which are "   \
      "named NAME@KEYSPACE and have no other rights")                                              \
    X(ETCD_ELSEWHERE, GRPC_FAILED_PRECONDITION,                                                    \
      "quorate: ELSEWHERE the keyspace has residency=strict, and this node is outside its "        \
      "datacentres; use another endpoint")                                                         \
    /* Not Unavailable: a client would resume its watches in the next keyspace of that name. */    \
    X(ETCD_DROPPED, GRPC_ABORTED, "quorate: the keyspace was dropped")                             \
    X(ETCD_LEADER_TOO_OLD, GRPC_FAILED_PRECONDITION,                                               \
      "quorate: the leader runs an older program that lacks this request")                         \
    X(ETCD_INTERNAL, GRPC_INTERNAL, "quorate: the keyspace gave an unexpected reply")

enum etcd_error {
#define ETCD_ERROR_ENUM(name, code, text) name,
    ETCD_ERROR_LIST(ETCD_ERROR_ENUM)
#undef ETCD_ERROR_ENUM
};

struct grpc_status etcd_error_status(enum etcd_error e);
enum etcd_error etcd_error_of_status(u8 mvcc_status);
/* ETCD_TIMEOUT is the only result after which a write may have been applied. */
enum etcd_error etcd_error_of_outcome(enum outcome_kind kind);

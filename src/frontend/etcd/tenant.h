/* The administrator of one etcd keyspace: a user with the rule +admin.users and all keys there, but
 * without that right for the cluster.
 *
 * Such a tenant manages the users and roles named NAME@KEYSPACE, while they allow nothing but ranges
 * of the keyspace. The suffix keeps the tenant from taking a name that a certificate, a token or a
 * later change by the cluster's administrator would give more rights. */
#pragma once

#include "frontend/etcd/calls.h"

/* The rules of a new user of the Auth service. The argument is the keyspace. */
#define ETCD_USER_RULES "on home=%.*s +@connection -@admin -@dangerous"

bool etcd_is_tenant(struct etcd_call *call);
bool etcd_is_tenant_name(const struct etcd_call *call, str name);
bool etcd_tenant_may_propose(const struct etcd_call *call, const struct core_command *cmd);
/* May the client read this user or role? False: the call has failed. */
bool etcd_may_inspect_name(struct etcd_call *call, str name);

/* The parts that frontend.c puts together. */
#pragma once

#include "frontend/etcd/calls.h"

extern const struct etcd_service etcd_cluster_service;
extern const struct etcd_service etcd_health_service;
extern const struct etcd_service etcd_kv_service;
extern const struct etcd_service etcd_snapshot_service;
extern const struct etcd_service etcd_maintenance_service;
extern const struct etcd_service etcd_lease_service;
extern const struct etcd_service etcd_lock_service;
extern const struct etcd_service etcd_watch_service;

extern const struct etcd_service etcd_auth_service, etcd_users_service, etcd_roles_service;

void etcd_services_reset(struct etcd_endpoint *e);

/* members.c */
u32 etcd_voter_on(const struct etcd_endpoint *e, u64 node); /* its replica number; 0: none */

/* maintenance.c */
struct part *etcd_local_replica(const struct etcd_frontend *f, u64 part); /* NULL: none */
void etcd_call_read_summary(struct etcd_call *call, struct level level, etcd_reply_fn on_reply);
const char *etcd_alarm_name(u8 type);

/* health.c: plain GET requests */
extern const struct etcd_method etcd_get_method;
void etcd_get(struct etcd_call *call, str path, str query);

/* metrics.c */
void etcd_put_status(const void *frontend, struct buf *out);
void etcd_put_metrics(const void *frontend, struct buf *out);
void etcd_put_compatible_metrics(struct etcd_endpoint *e, struct buf *out); /* with etcd's names */

/* standard_metrics.c */
void etcd_put_standard_metrics(struct etcd_endpoint *e, struct buf *out);

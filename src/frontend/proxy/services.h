/* Services and their instances, as a reader holds them. docs/formats/services.md describes the
 * stored forms. */
#pragma once

#include "base/buf.h"
#include "server/self/address.h"

#define SERVICES_KEYSPACE "services"
#define NODE_SERVICE      "quorate-" /* begins the names of the nodes' own listeners */
/* The listeners of the nodes that the other built-in services leave out. */
#define UNREACHABLE_SERVICE NODE_SERVICE "unreachable"
#define OUTDATED_SERVICE    NODE_SERVICE "outdated" /* their release knows no PROXY header */

#define SERVICE_NAME_BYTES    63 /* with its NUL: '_' and the name are one DNS label */
#define DATACENTRE_BYTES      64
#define SERVICES_MAX          4096
#define SERVICE_INSTANCES_MAX 1024
#define INSTANCE_WEIGHT_MAX   255
#define LEASE_DEFAULT         (10 * NANOS_SEC)
#define LEASE_MIN             (3 * NANOS_SEC)
#define LEASE_MAX             (600 * NANOS_SEC)

struct instance {
    char address[DOOR_TEXT_MAX]; /* HOST:PORT */
    char datacentre[DATACENTRE_BYTES];
    u32 weight;
    bool is_draining;
    nanos lease; /* 0: it does not expire */
};

struct service {
    char name[SERVICE_NAME_BYTES];
    struct instance *instances; /* owned; sorted by address */
    u32 count, cap;
};

struct services {        /* zero is empty */
    struct service *all; /* owned; sorted by name; none is empty */
    u32 count, cap;
    u64 version;      /* grows with each change */
    bool is_complete; /* the whole registry was read, so a missing service does not exist */
};

struct datacentre_count {
    const char *name; /* borrowed from the service; empty: the instances name no datacentre */
    u32 instances, draining;
};

bool service_name_is_valid(str name);
bool service_is_of_nodes(str name);

/* From a field of the service's hash and its value. False: one of them is invalid. */
bool instance_parse(str address, str value, struct instance *out);
void instance_write(const struct instance *i, struct buf *out); /* the value */

const struct instance *service_find(const struct service *s, const char *address);
/* False: the service is full, or has this address. */
bool service_add(struct service *s, const struct instance *i);
/* Adds the instances of a RESP2 reply to HGETALL. Returns how many fields it left out. */
u32 service_add_fields(struct service *s, str reply);
/* Sorted by name. Returns how many datacentres there are. */
u32 service_count_by_datacentre(const struct service *s,
                                struct datacentre_count out[SERVICE_INSTANCES_MAX]);
void service_done(struct service *s);

const struct service *services_find(const struct services *all, str name);
/* Takes over `s`, which replaces the service of its name. An empty one removes that service. */
void services_put(struct services *all, struct service *s);
void services_done(struct services *all);

void services_write(const struct services *all, struct buf *out);
void services_write_object(const struct services *all, struct buf *out); /* the member "services" */
MUST_USE err services_read(struct services *all, str text);

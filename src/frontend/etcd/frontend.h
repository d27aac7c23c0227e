/* The parts that frontend.c puts together. */
#pragma once

#include "frontend/etcd/calls.h"

extern const struct etcd_service etcd_kv_service;
extern const struct etcd_service etcd_lease_service;
extern const struct etcd_service etcd_watch_service;

void etcd_services_reset(struct etcd_endpoint *e);

/* GET /metrics. It takes the credentials of an etcd call, and also those of the admin port. */
#pragma once

#include "frontend/etcd/calls.h"
#include "server/access/access.h"

struct etcd_scrape { /* zero is idle */
    struct etcd_call *call;
    struct access_login login;
    struct principal principal;
};

void etcd_scrape_begin(struct etcd_scrape *s, struct etcd_call *call);
void etcd_scrape_done(struct etcd_scrape *s);

/* The page of the admin port, and what it asks for: docs/reference/admin-api.md. */
#pragma once

#include "frontend/admin/admin_internal.h"

/* page.c: the page itself, which is part of the program. */
void page_get(struct admin_request *r);

/* page_guard.c: a browser sends a POST for any page that is open in it. Only this node's own may, and other programs. */
enum page_post { PAGE_POST_REFUSED, PAGE_POST_ALLOWED, PAGE_POST_NEEDS_LOGIN };
enum page_post page_may_post(const struct admin_client *c);

/* page_peers.c: what another node's admin door says to a GET; only paths that routes.c marks `told`. */
struct page_question { /* zero is none */
    struct list link;
    bool is_open;
    node_id node;
    u32 what; /* the asker's */
    u64 number;
    nanos until;
    struct buf body; /* empty: no answer */
};
void page_ask(struct admin_door *d, struct page_question *q, node_id node, const char *path);
void page_question_done(struct page_question *q); /* answered or not */
void page_peers_turn(struct admin_door *d);       /* who waits for too long */
err page_on_frame(void *door, node_id from, const struct frame *f, str body);
void page_on_lost(void *door, node_id peer);

/* page_judge.c: what all of them say together, as JSON. Pure, as it runs off the reactor. */
enum page_what {
    PAGE_CLUSTER,
    PAGE_KEYSPACES,
    PAGE_NODES,
    PAGE_GROUPS,
    PAGE_PLAN,
    PAGE_LOCAL,
    PAGE_VIEW,
    PAGE_WHATS
};
struct page_evidence {
    node_id self;
    struct page_question *all; /* `what` is enum page_what */
    u32 count;
    node_id reached[NODE_MEMBERS_MAX]; /* somebody takes connections there, whatever he says */
    u32 reached_count;
    struct buf tolerance; /* as GET /v1/tolerance answers */
};
void page_judge(const struct page_evidence *e, struct buf *out);

/* page_survey.c: GET /v1/survey. The nodes are asked once a second at most, however many look. */
void page_get_survey(struct admin_request *r);
void page_survey_turn(struct admin_door *d);
void page_survey_free(struct admin_door *d);

/* page_prices.c: GET /v1/prices/KEYSPACE: /v1/price of all nodes, put together. */
void page_get_prices(struct admin_request *r);

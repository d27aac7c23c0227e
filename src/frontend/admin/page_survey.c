/* GET /v1/survey: all nodes are asked what they say, and a job puts it together: it may be megabytes, and the reactor has other
 * things to do. Who asks meanwhile, or within a second, gets the same answer. */
#include "frontend/admin/page.h"

#include "base/mem.h"
#include "frontend/admin/verdict.h"
#include "server/peers/peers.h"
#include "server/survey/survey.h"

#define FRESH (1 * NANOS_SEC)

struct page_survey {
    struct env_job job; /* its owner is the door */
    struct page_evidence evidence;
    bool is_asking, is_judging;
    nanos began;
    struct buf judged; /* by the job */
    struct buf latest;
    nanos latest_began; /* the answer is as old as that */
};

struct survey_wait {
    struct admin_wait wait;
    nanos since;
};

static const char *const paths[PAGE_WHATS] = {
    [PAGE_CLUSTER] = "/v1/cluster", [PAGE_KEYSPACES] = "/v1/keyspaces?kafka=1",
    [PAGE_NODES] = "/v1/nodes",     [PAGE_GROUPS] = "/v1/groups",
    [PAGE_PLAN] = "/v1/plan",       [PAGE_LOCAL] = "/v1/local",
    [PAGE_VIEW] = "/cluster",
};

/* ---- asking ---- */

static void ask(struct admin_door *d, struct page_evidence *e, node_id node, enum page_what what)
{
    struct page_question *q = &e->all[e->count++];

    q->what = what;
    page_ask(d, q, node, paths[what]);
}

/* A stopped program's connections stay for a while, and new ones are taken by its kernel. */
static void note_reached(const struct admin_door *d, struct page_evidence *e)
{
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 count = node_peers(d->node) ? peers_view(node_peers(d->node), peers, NODE_MEMBERS_MAX) : 0;

    e->reached_count = 0;
    for (u32 i = 0; i < count; i++)
        if (peers[i].refuses || peers_is_connected(node_peers(d->node), peers[i].id))
            e->reached[e->reached_count++] = peers[i].id;
}

static void begin(struct admin_door *d, const struct core *map)
{
    struct page_survey *s = d->survey;
    struct page_evidence *e = &s->evidence;
    node_id self = d->self->config.self, leader = map_core_leader(node_map(d->node));
    u32 count, asked = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    s->is_asking = true;
    s->began = d->self->now;
    e->self = self;
    e->count = 0;
    e->all = mem_zalloc_array(PAGE_LOCAL + 3 + 2 * SURVEY_NODES_MAX, sizeof *e->all);
    for (u32 what = PAGE_CLUSTER; what < PAGE_LOCAL; what++) ask(d, e, self, (enum page_what)what);
    /* The core's leader sees more; where it says nothing, this node's word counts. */
    for (u32 what = PAGE_NODES; what < PAGE_LOCAL && leader && leader != self; what++)
        ask(d, e, leader, (enum page_what)what);
    for (u32 i = 0; i < count && asked < SURVEY_NODES_MAX; i++) {
        if (nodes[i]->state == CORE_REMOVED) continue;
        ask(d, e, nodes[i]->id, PAGE_LOCAL);
        ask(d, e, nodes[i]->id, PAGE_VIEW);
        asked++;
    }
}

/* ---- judging ---- */

static void run_judging(struct env_job *job)
{
    struct page_survey *s = CONTAINER_OF(job, struct page_survey, job);
    page_judge(&s->evidence, &s->judged);
}

static void drop_evidence(struct page_survey *s)
{
    for (u32 i = 0; i < s->evidence.count; i++) page_question_done(&s->evidence.all[i]);
    mem_free(s->evidence.all);
    s->evidence.all = NULL;
    s->evidence.count = 0;
    buf_done(&s->evidence.tolerance);
}

static void on_judged(struct env_job *job)
{
    struct admin_door *d = job->owner;
    struct page_survey *s = d->survey;

    s->is_judging = false;
    drop_evidence(s);
    buf_done(&s->latest);
    s->latest = s->judged;
    s->judged = (struct buf){0};
    s->latest_began = s->began;
}

void page_survey_turn(struct admin_door *d)
{
    struct page_survey *s = d->survey;

    if (!s || !s->is_asking) return;
    if (!s->evidence.tolerance.len && !verdict_put(d, s->began, &s->evidence.tolerance)) return;
    for (u32 i = 0; i < s->evidence.count; i++)
        if (s->evidence.all[i].is_open) return;
    note_reached(d, &s->evidence);
    s->job = (struct env_job){.run = run_judging, .done = on_judged, .owner = d};
    list_init(&s->job.link);
    if (env_job_submit_bulk(d->env, &s->job)) return; /* the next turn tries again */
    s->is_asking = false;
    s->is_judging = true;
}

void page_survey_free(struct admin_door *d)
{
    struct page_survey *s = d->survey;

    if (!s || s->is_judging) return; /* the process ends, and its job thread may still be at it */
    drop_evidence(s);
    buf_done(&s->latest);
    mem_free(s);
}

/* ---- who waits for it ---- */

static void drop(struct admin_client *c)
{
    mem_free(CONTAINER_OF(c->wait, struct survey_wait, wait));
}

static void look(struct admin_client *c)
{
    struct survey_wait *w = CONTAINER_OF(c->wait, struct survey_wait, wait);
    struct page_survey *s = c->door->survey;
    struct admin_reply r = {.status = 200, .type = "application/json"};

    if (!s->latest.len || s->latest_began + FRESH < w->since) {
        const struct core *map = map_newest(node_map(c->door->node));
        if (!s->is_asking && !s->is_judging && map) begin(c->door, map);
        return;
    }
    admin_wait_end(c);
    mem_free(w);
    r.body = s->latest; /* lent */
    admin_http_answered(c, &r);
}

void page_get_survey(struct admin_request *r)
{
    struct admin_door *d = r->door;

    if (!admin_map(r)) return;
    if (!d->survey) d->survey = mem_zalloc(sizeof *d->survey);
    struct survey_wait *w = mem_zalloc(sizeof *w);
    *w = (struct survey_wait){.wait = {.look = look, .drop = drop}, .since = d->self->now};
    admin_wait_begin(r->client, &w->wait);
}

/* Sends one request to all nodes at once: backup_cut.h. Writes wait during the hold and the cut, and a
 * hold lapses after a second, so the nodes' round trips and TLS handshakes must not add up. */
#include "base/mem.h"
#include "cli/backup/backup_cut.h"
#include "cli/client/admin.h"

#include <pthread.h>

struct sender {
    struct backup_node *node;
    struct http_request request;
    pthread_t thread;
    bool has_thread;
};

static void *send_request(void *sender)
{
    struct sender *s = sender;

    s->node->has_answer = cli_admin_ask(&s->request, &s->node->answer, &s->node->result);
    return NULL;
}

void backup_cut_broadcast(struct backup_cut *c, const struct http_request *request)
{
    struct sender *all = mem_zalloc_array(c->node_count + 1, sizeof *all);

    for (u32 n = 0; n < c->node_count; n++) {
        struct sender *s = &all[n];
        if (c->nodes[n].is_silent) continue;
        *s = (struct sender){.node = &c->nodes[n], .request = *request};
        s->request.place = s->node->place;
        /* A simulation has a single thread. */
        s->has_thread = !c->env && !pthread_create(&s->thread, NULL, send_request, s);
        if (!s->has_thread) send_request(s);
    }
    for (u32 n = 0; n < c->node_count; n++)
        if (all[n].has_thread) pthread_join(all[n].thread, NULL);
    mem_free(all);
}

/* See denial.h. */
#include "server/access/denial.h"

#include "server/access/access_internal.h"

struct access_denial access_denial(struct access *a)
{
    bool is_founder = !a->self->config.seed_count && !a->self->identity.has_joined;

    if (access_is_open(a) || (is_founder && a->is_awaited))
        return (struct access_denial){
            .text = "this node accepts only local clients, because the cluster has no users. "
                    "Create a user from the node's machine (ACL SETUSER), or start the node with "
                    "--insecure to give every client full access"};
    return (struct access_denial){
        .is_temporary = true,
        .text = "this node is joining a cluster, and has not received the cluster map; check that "
                "all nodes can reach each other's peer ports"};
}

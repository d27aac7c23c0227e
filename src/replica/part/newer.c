/* Entries that only a newer program knows. None comes into a log before the cluster works at its
 * level, and at that level no older program runs; so whoever meets one says what it is and goes no
 * further. To apply what one knows of it would be another history than that of the others. */
#include "replica/part/part_internal.h"

#include <stdio.h>

enum entry_places { AT_FORMAT = 0, AT_RULES = 1, AT_OPERATION = 2 };

bool part_is_newer(const struct part *p, str entry, char what[PART_NEWER_TEXT_MAX])
{
    struct entry e;
    struct buf name = {0};

    if (entry.len <= AT_OPERATION) return false; /* it is no entry */
    if (entry.at[AT_FORMAT] > ENTRY_FMT) {
        snprintf(what, PART_NEWER_TEXT_MAX, "format %u of entries", entry.at[AT_FORMAT]);
        return true;
    }
    if (!entry_op_level(entry.at[AT_OPERATION])) {
        snprintf(what, PART_NEWER_TEXT_MAX, "operation %u of entries", entry.at[AT_OPERATION]);
        return true;
    }
    if (entry.at[AT_RULES] > ENTRY_APPLY_VER_MAX) {
        snprintf(what, PART_NEWER_TEXT_MAX, "rules %u of applying entries", entry.at[AT_RULES]);
        return true;
    }
    if (entry_decode(entry, &e) || !p->machine->ops->requests.newer) return false;
    bool newer = p->machine->ops->requests.newer(p->machine, &e, &name);
    if (newer) snprintf(what, PART_NEWER_TEXT_MAX, "%.*s", STR_ARG(buf_str(&name)));
    buf_done(&name);
    return newer;
}

void newer_tell(struct part *p, const struct raft_entry *re)
{
    char what[PART_NEWER_TEXT_MAX], line[PART_NEWER_TEXT_MAX + 160];

    if (!re->data || !part_is_newer(p, rcbuf_str(re->data), what)) return;
    snprintf(line, sizeof line,
             "entry %llu needs a newer program, which knows %s; this node stops without applying "
             "the entry",
             (unsigned long long)re->pos.index, what);
    p->host.log(p->host.context, LOG_ERROR, line);
}

/* Warnings about disks, damaged files and the fragments of objects. */
#include "server/survey/warnings_internal.h"

#include "base/units.h"
#include "server/survey/objects.h"
#include "wire/remedy/remedy.h"

enum { LOW_FREE_PERCENT = 15 }; /* a disk takes no fragments below 10% */
enum { SLOW_WRITE_US = 100000 };
enum { SLOW_WRITE_SHOWN_MS = 5000 }; /* an idle node's latest write may be old */

static void warn_of_disk(const struct json *j, u32 n, const struct json *l, struct warnings *w)
{
    u64 id = json_get_u64(j, n, "id");
    u64 free = l ? json_get_u64(l, 0, "disk-free") : 0,
        all = l ? json_get_u64(l, 0, "disk-bytes") : 0;
    bool is_full = json_get_true(j, n, "disk-full") || (l && json_get_true(l, 0, "disk-full"));

    if (is_full)
        warnings_add(w, WARNING_TROUBLE, REMEDY_DISK_FULL, id, l ? units_bytes(free).at : "?");
    if (!l) return;
    if (all && free < all / 10 && !json_get_true(l, 0, "disk-full"))
        warnings_add(w, WARNING_TROUBLE, "node %lu has %s of %s left on its disk", id,
                     units_bytes(free).at, units_bytes(all).at);
    if (json_get(l, 0, "standins-bytes"))
        warnings_add(w, WARNING_NOTE, REMEDY_NODE_HAS_HINTS, id,
                     units_bytes(json_get_u64(l, 0, "standins-bytes")).at);
    u64 quarantined = json_get_u64(l, 0, "quarantined-partition");
    if (quarantined)
        warnings_add(w, WARNING_NOTE, REMEDY_PARTITION_QUARANTINED, id, quarantined, quarantined);
    str file = json_get_str(l, 0, "damaged-file");
    if (file.len) warnings_add(w, WARNING_TROUBLE, REMEDY_STORE_DAMAGED, id, STR_ARG(file));
    file = json_get_str(l, 0, "unrepaired-file");
    if (file.len) warnings_add(w, WARNING_TROUBLE, REMEDY_STORE_UNREPAIRED, id, STR_ARG(file), id);
    if (json_get_true(l, 0, "disk-slow"))
        warnings_add(w, WARNING_NOTE, REMEDY_DISK_SLOW, id);
    else if (json_get_u64(l, 0, "log-write-us") > SLOW_WRITE_US &&
             json_get_u64(l, 0, "log-write-age-ms") < SLOW_WRITE_SHOWN_MS)
        warnings_add(w, WARNING_NOTE, "node %lu: its latest write to the log took %lu ms", id,
                     json_get_u64(l, 0, "log-write-us") / 1000);
}

static void warn_of_resync(const struct json *l, u64 id, struct warnings *w)
{
    u64 count = json_get_u64(l, 0, "resyncing");
    str starting = json_get_str(l, 0, "starting");

    if (count)
        warnings_add(w, WARNING_TROUBLE, REMEDY_NODE_RESYNCING, id, count);
    else if (starting.len)
        warnings_add(w, WARNING_NOTE, "node %lu is not ready: %.*s", id, STR_ARG(starting));
}

/* One warning for each node, because a bad disk damages many partitions. */
static void warn_of_segments(const struct json *l, u64 id, struct warnings *w)
{
    u32 groups = json_get(l, 0, "groups");
    u64 files = 0, first = 0;

    for (u32 g = groups ? json_each(l, groups, 0) : 0; g; g = json_each(l, groups, g)) {
        files += json_get_u64(l, g, "damaged-files");
        if (files && !first) first = json_get_u64(l, g, "id");
    }
    if (files)
        warnings_add(w, WARNING_TROUBLE, REMEDY_SEGMENTS_DAMAGED, id, files, files == 1 ? "" : "s",
                     first);
}

static void warn_of_chunk_disk(const struct json *l, u64 id, struct warnings *w)
{
    u32 objects = json_get(l, 0, "objects");

    if (objects && json_get_true(l, objects, "full"))
        warnings_add(w, WARNING_TROUBLE, REMEDY_CHUNK_DISK_FULL, id);
}

static void warn_of_directories(const struct json *l, u64 id, struct warnings *w)
{
    u32 all = json_get(l, 0, "directories");

    for (u32 d = all ? json_each(l, all, 0) : 0; d; d = json_each(l, all, d)) {
        str path = json_get_str(l, d, "path");
        u64 free = json_get_u64(l, d, "disk-free"), size = json_get_u64(l, d, "disk-bytes");
        bool has_failed = str_equal(json_get_str(l, d, "state"), STR("failed"));
        if (has_failed && str_begins(path, STR("/")))
            warnings_add(w, WARNING_TROUBLE, REMEDY_CHUNK_DISK_FAILED, id, STR_ARG(path));
        else if (has_failed)
            warnings_add(w, WARNING_TROUBLE, "node %lu: writes to its directory %.*s fail or hang",
                         id, STR_ARG(path));
        else if (free < size / 100 * LOW_FREE_PERCENT && !str_equal(path, STR(".")))
            warnings_add(w, WARNING_TROUBLE, "node %lu has %s of %s left in %.*s", id,
                         units_bytes(free).at, units_bytes(size).at, STR_ARG(path));
    }
}

void warnings_of_objects(const struct survey *s, struct warnings *w)
{
    struct survey_objects o;

    if (!survey_objects(s, &o)) return;
    if (survey_objects_are_unreadable(&o))
        warnings_add(w, WARNING_OUTAGE, REMEDY_OBJECTS_UNREADABLE);
    else if (o.has_spare && !o.least_spare)
        warnings_add(w, WARNING_TROUBLE, REMEDY_OBJECTS_WITHOUT_SPARE);
    else if (o.groups_repairing)
        warnings_add(w, WARNING_TROUBLE, "fragments of objects are being repaired");
}

void warnings_of_storage(const struct json *nodes, u32 node, const struct json *local,
                         struct warnings *w)
{
    u64 id = json_get_u64(nodes, node, "id");

    warn_of_disk(nodes, node, local, w);
    if (!local) return;
    warn_of_resync(local, id, w);
    warn_of_segments(local, id, w);
    warn_of_chunk_disk(local, id, w);
    warn_of_directories(local, id, w);
}

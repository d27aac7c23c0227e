/* See retain_for.h. */
#include "model/core/retain_for.h"

#include "base/hash.h"
#include "model/core/core_internal.h"

/* A blank beside a comma would name a group that never comes. */
bool core_retain_for_is_valid(str list)
{
    if (list.len > CORE_TEXT_BYTES_MAX || !core_text_is_valid(list)) return false;
    while (list.at) {
        str group = str_cut(&list, ',');
        if (!group.len || group.at[0] <= ' ' || group.at[group.len - 1] <= ' ') return false;
    }
    return true;
}

u64 core_retain_for_hash(const struct core_keyspace *topic)
{
    str list = topic->texts[CORE_RETAIN_FOR];

    return list.len ? hash64(list.at, list.len) | 1 : 0;
}

str core_retain_for_group(const struct core_keyspace *topic, u64 position)
{
    for (str list = topic->texts[CORE_RETAIN_FOR]; list.len; position--) {
        str group = str_cut(&list, ',');
        if (!position) return group;
    }
    return STR("");
}

bool core_retains_for(const struct core_keyspace *topic, str group)
{
    for (str list = topic->texts[CORE_RETAIN_FOR]; list.len;)
        if (str_equal(str_cut(&list, ','), group)) return true;
    return false;
}

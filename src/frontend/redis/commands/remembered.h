/* Parameters of Redis that say how it lays out values and files. They have no effect here, and none
 * on what clients get from Redis either: a node takes them and remembers them until it ends. */
#pragma once

#include "wire/resp/resp.h"

struct redis_door;

enum { REMEMBERED_MAX = 96 };
enum { SAVE_POINTS_BYTES = 128 };
struct remembered {
    i64 values[REMEMBERED_MAX];
    char save_points
        [SAVE_POINTS_BYTES]; /* "3600 1 60 10000": what was answered is saved, whatever they are */
};

void remembered_init(struct remembered *r);
/* The name of each, up to NULL. Two names may be one parameter. */
const char *remembered_name(u32 i);
u16 remembered_since(u32 i); /* the version of Redis that added the parameter, or 0 */
u32 remembered_format(const struct remembered *r, u32 i, u8 out[RESP_I64_TEXT]);
/* May it be set to this? Replies with the error if not. */
bool remembered_check(struct resp_writer *w, u32 i, str value);
/* In milliseconds: the one that counts (docs/reference/redis.md, Scripts). */
i64 remembered_busy_after(const struct remembered *r);
/* Pairs of seconds and changes, as the parameter `save` has them. false: they are none, or too many. */
bool remembered_read_save_points(str text, char out[SAVE_POINTS_BYTES]);
void remembered_set(struct remembered *r, u32 i, str value); /* after the check */

/* The catalogue: named definitions of a keyspace, such as its indexes. They are objects of the map,
 * and change by compare-and-set. The metadata service does not interpret their texts.
 *
 * CORE_DEFINE takes `keyspace`, `kind`, `name`, `owner`, the text in `key`, and in `epoch` the
 * `changed` of the definition that it replaces or removes; 0 creates one. CORE_UNDEFINE without a
 * name removes all of that kind. */
#pragma once

#include "model/core/core.h"
#include "model/core/definition_kinds.h"

#define CORE_DEFINITION_BYTES_MAX (32 * KIB)
#define CORE_DEFINITIONS_MAX      1024       /* of one keyspace */
#define CORE_CATALOGUE_BYTES_MAX  (32 * MIB) /* of all keyspaces */
#define CORE_ORIGIN_NAME          "origin"

struct core_definition {
    u64 id; /* the keyspace, then the low 32 bits of `made` */
    u8 kind;
    struct core_text name, owner;
    str text;          /* owned */
    u64 made, changed; /* map epochs */
};

static inline u32 core_definition_keyspace(u64 id) { return (u32)(id >> 32); }

const struct core_definition *const *core_definitions(const struct core *c, u32 keyspace,
                                                      u32 *count);
const struct core_definition *core_definition_named(const struct core *c, u32 keyspace, u8 kind,
                                                    str name); /* or NULL */
bool core_has_definition(const struct core *c, u32 keyspace, u8 kind);
/* By its name or by an alias. NULL: there is none. */
const struct core_definition *core_index_named(const struct core *c, u32 keyspace, str name);
const struct core_definition *core_view_of(const struct core *c, u32 keyspace); /* or NULL */
/* Of kind CORE_ORIGIN or CORE_CACHE_LINK, or NULL. */
const struct core_definition *core_origin_of(const struct core *c, u32 keyspace);
/* Of kind CORE_MIRROR or CORE_CACHE_LINK, or NULL. */
const struct core_definition *core_owning_link_of(const struct core *c, u32 keyspace);

/* What counts towards CORE_DEFINITIONS_MAX and CORE_CATALOGUE_BYTES_MAX. `except` may be NULL. */
u32 core_count_definitions(const struct core *c, u32 keyspace);
u64 core_catalogue_bytes(const struct core *c, const struct core_definition *except);

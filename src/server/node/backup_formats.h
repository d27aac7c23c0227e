/* Finds the backup formats (replica/machine/backup.h) in the tables of models and engines. */
#pragma once

#include "replica/machine/backup.h"

struct core_keyspace;

/* NULL, all: this program knows none. */
const struct backup_format *backup_format_of(u8 record_type);
const struct backup_format *backup_format_of_model(const struct core_keyspace *k);
const struct restore_model *restore_model_of(const struct core_keyspace *k);
const struct restore_model *restore_model_named(str name);

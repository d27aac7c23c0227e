/* What the files of Q.SUBJECT share. A function that returns false has replied with an error. */
#pragma once

#include "model/kv/redis/call.h"
#include "model/kv/redis/subjects.h"

enum { SUBJECT_PAGE_ROWS = 1024 };

/* ---- subjects.c ---- */

struct subject_marks subjects_find_marks(const struct kv_machine *m);
void subjects_put_marks(struct kv_machine *m, struct subject_marks marks);
bool subjects_reserve(struct kv_call *c); /* the database of the records */
struct subject_record subjects_find_record(struct kv_call *c, str name); /* zero: there is none */
void subjects_put_record(struct kv_call *c, str name, const struct subject_record *record);

/* ---- subject_erase.c ---- */

bool subjects_remove_dead_letters(struct kv_call *c);

/* ---- subject_purge.c ---- */

u64 subjects_next_mark(struct kv_machine *m);
void subjects_purge(struct kv_machine *m, u64 mark);

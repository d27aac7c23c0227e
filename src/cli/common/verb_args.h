/* Checks a verb's arguments against its usage line, before anything is asked or written.
 *
 * The usage line is the declaration. In "ID [at=SLOT|KEY] [node=N]", ID is a word and the others
 * are settings. The table in verb_args.c says what each placeholder stands for. A value in lower
 * case, as in until=now, is one of the alternatives that are spelled out. */
#pragma once

#include "cli/common/verbs.h"

/* False: `problem` names the argument and what is expected in its place. */
bool verb_args_check(const struct verb_call *call, char *problem, size_t size);

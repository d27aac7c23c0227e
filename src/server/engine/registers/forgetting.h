/* Registers that need not stay. One whose time to live has ended is agreed on as gone. A deleted register leaves a row, or some member that missed
 * the deletion would bring its text back. When all members have accepted that it is gone they forget it together; one that is away keeps all
 * such rows. A promise that nobody used is forgotten by each member alone. */
#pragma once

#include "base/types.h"

struct proposers;
struct forgetting;

struct forgetting *forgetting_new(struct proposers *proposers);
void forgetting_free(struct forgetting *f); /* after the gateways of its copies */
void forgetting_turn(struct forgetting *f, nanos now);
nanos forgetting_deadline(const struct forgetting *f);

/* What a replica that was started with options.accepts_loss has done about the loss. */
#pragma once

#include <stdbool.h>

struct part;

/* False: the machine has to learn of the loss (machine_ops.loss.note), and that entry is not yet
 * durable and applied. */
bool part_has_logged_loss(struct part *p);

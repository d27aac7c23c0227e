/* What the cluster map decides about the start of a node whose store has lost rows. */
#pragma once

#include "server/host/host.h"

enum loss_remedy damaged_start_remedy(const struct self *self, str parts); /* host.loss_remedy */

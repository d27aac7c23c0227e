/* The file `founder`: proof that this directory is the one with which its node founded the cluster. */
#pragma once

#include "server/self/self.h"

bool founder_is_noted(const struct self *s);
MUST_USE err founder_note(const struct self *s);

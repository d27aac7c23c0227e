/* `quorate spec`, `diff` and `apply`. */
#pragma once

#include "cli/common/verbs.h"

extern const struct noun spec_noun, diff_noun, apply_noun;

int spec_main(int argc, char **argv);
int diff_main(int argc, char **argv);
int apply_main(int argc, char **argv);

/* The rows of remedies.def as constant arrays, so that the compiler checks each use of a format:
 *
 *     snprintf(problem, size, REMEDY_DIRECTORY_IN_USE, pid); */
#pragma once

#define REMEDY(name, format) __attribute__((unused)) static const char REMEDY_##name[] = format;
#include "wire/remedy/remedies.def"
#undef REMEDY

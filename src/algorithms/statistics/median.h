#pragma once

#include "base/types.h"

/* Sorts `values`, of which there is at least one and none is NaN. */
double median_sort(double *values, size_t count);

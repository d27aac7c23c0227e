#include "algorithms/statistics/trend.h"

#include "algorithms/statistics/median.h"
#include "base/mem.h"

#include <math.h>

#define NORMAL_QUANTILE 1.96 /* 97.5% */

struct trend trend_fit(const double *values, u32 count)
{
    struct trend t = {0};
    size_t pairs = 0;

    for (u32 i = 0; i < count; i++) t.points += isnan(values[i]) ? 0 : 1;
    if (t.points < 2) return t;

    double *slopes = mem_zalloc_array((size_t)t.points * (t.points - 1) / 2, sizeof *slopes);
    for (u32 i = 0; i < count; i++)
        for (u32 k = i + 1; k < count; k++)
            if (!isnan(values[k] - values[i])) slopes[pairs++] = (values[k] - values[i]) / (k - i);
    t.slope = median_sort(slopes, pairs);

    /* The interval is as many ranks wide as Kendall's statistic varies by chance. */
    double n = t.points, width = NORMAL_QUANTILE * sqrt(n * (n - 1) * (2 * n + 5) / 18);
    size_t outside = (size_t)fmax(((double)pairs - width) / 2 - 1, 0);
    t.low = slopes[outside];
    t.high = slopes[pairs - 1 - outside];
    mem_free(slopes);
    return t;
}

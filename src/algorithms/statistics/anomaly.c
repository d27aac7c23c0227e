#include "algorithms/statistics/anomaly.h"

#include "algorithms/statistics/median.h"

#include <math.h>

enum { DEVIATIONS = 6, FACTOR_MIN = 2 };

void anomaly_learn(struct anomaly *a, double value)
{
    if (!isnan(value)) a->baseline[a->learned++ % ANOMALY_BASELINE] = (float)value;
}

/* A distance of logarithms is a ratio, so the median ratio to the centre stands for the MAD.
 * Values count as at least half the floor: zero has no logarithm, and noise so low means nothing.
 */
static bool is_high(struct anomaly *a, double value, double floor)
{
    size_t count = (size_t)u64_min(a->learned, ANOMALY_BASELINE);
    double values[ANOMALY_BASELINE], least = floor / FACTOR_MIN, factor = 1;

    if (!(value > floor) || count < ANOMALY_BASELINE_MIN) return false;
    for (size_t i = 0; i < count; i++) values[i] = a->baseline[i];
    a->usual = median_sort(values, count);
    double centre = fmax(a->usual, least);
    for (size_t i = 0; i < count; i++) {
        double ratio = fmax(values[i], least) / centre;
        values[i] = fmax(ratio, 1 / ratio);
    }
    double deviation = median_sort(values, count);
    for (u32 i = 0; i < DEVIATIONS; i++) factor *= deviation;
    return value > centre * fmax(factor, FACTOR_MIN);
}

enum anomaly_change anomaly_step(struct anomaly *a, double value, double floor)
{
    bool high = is_high(a, value, floor);

    if (high) a->latest = value;
    if (!high && !a->is_active) anomaly_learn(a, value);
    a->streak = high == a->is_active ? 0 : a->streak + 1;
    if (a->streak == (a->is_active ? ANOMALY_ENDS_AFTER : ANOMALY_BEGINS_AFTER)) {
        a->is_active = high;
        a->streak = 0;
        if (high) a->age = 0;
        return high ? ANOMALY_BEGINS : ANOMALY_ENDS;
    }
    if (!a->is_active || ++a->age < ANOMALY_BASELINE) return ANOMALY_NO_CHANGE;
    a->is_active = false;
    a->learned = a->streak = 0;
    return ANOMALY_BECOMES_NORMAL;
}

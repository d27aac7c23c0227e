/* Detects a lasting rise of one series. A value is high if it exceeds all of these: a floor, twice
 * the median of the baseline, and that median plus 6 MAD on a logarithmic scale. High values stay
 * out of the baseline, and so does everything during an anomaly. */
#pragma once

#include "base/types.h"

enum {
    ANOMALY_BASELINE = 360,    /* values */
    ANOMALY_BASELINE_MIN = 30, /* with fewer, no value is high */
    ANOMALY_BEGINS_AFTER = 3,  /* high values in a row */
    ANOMALY_ENDS_AFTER = 6,    /* other values in a row */
};

enum anomaly_change {
    ANOMALY_NO_CHANGE,
    ANOMALY_BEGINS,
    ANOMALY_ENDS,
    ANOMALY_BECOMES_NORMAL, /* it has lasted ANOMALY_BASELINE values; a new baseline begins */
};

struct anomaly { /* zero is empty */
    float baseline[ANOMALY_BASELINE];
    u64 learned; /* values that ever entered this baseline */
    u32 streak;  /* values in a row that speak for a change of `is_active` */
    bool is_active;
    u32 age;              /* values since it became active */
    double usual, latest; /* while active: the baseline's median, and the latest high value */
};

/* `value` is NaN if there is too little evidence, which is never high. `floor` is above 0. */
enum anomaly_change anomaly_step(struct anomaly *a, double value, double floor);
/* Adds a value to the baseline without judging it. */
void anomaly_learn(struct anomaly *a, double value);

/* The limits of machine_long_reads_ops. */
#pragma once

enum {
    MACHINE_ASIDE_MAX = 8,     /* reads of one partition that run beside its writes */
    MACHINE_WALK_ROWS = 10000, /* between two pauses of a read: about 2 ms */
};

/* The limit of machine_long_reads_ops.set_aside. */
#pragma once

enum { MACHINE_ASIDE_MAX = 8 }; /* reads of one partition that run beside its writes */

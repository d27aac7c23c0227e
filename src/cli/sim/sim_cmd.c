/* `quorate sim`. */
#include "cli/common/commands.h"
#include "cli/sim/programs.h"
#include "verify/sim/sim.h"

int sim_main(int argc, char **argv)
{
    static const struct workload_programs *const programs[] = {
        &statement_programs, &recovery_programs, &replacement_programs, &archive_programs, NULL};

    return sim_run_command(argc, argv, programs);
}

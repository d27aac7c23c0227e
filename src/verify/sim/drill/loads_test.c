#include "verify/sim/drill/loads.h"

#include "base/testing/test.h"
#include "server/stored/stored.h"
#include "verify/sim/options.h"

TEST(drill_loads, each_row_of_stored_data_has_a_workload_or_a_reason)
{
    const struct drill_load *load = drill_loads;
    struct sim_options options = {0};

    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++, load++) {
        CHECK(load->kind);
        CHECK(strcmp(load->kind, kind->name) == 0);
        CHECK(load->features ? sim_options_set(&options, "--features", load->features)
                             : load->reason != NULL);
    }
    CHECK(!load->kind);
}

TEST_MAIN(RUN(drill_loads, each_row_of_stored_data_has_a_workload_or_a_reason))

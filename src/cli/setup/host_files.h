/* Puts the files of a bundle into their places on this host. */
#pragma once

#include "base/problem.h"

bool host_files_have_agent(const char *bundle);

/* Changes nothing. False: the bundle is incomplete or another host's, or the host has another node. */
bool host_files_check(const char *bundle, bool is_behind_nat, struct problem *problem);

/* The services' users must exist. A repeated call keeps the files that are there, but takes a
 * renewed certificate. */
bool host_files_install(const char *bundle, struct problem *problem);

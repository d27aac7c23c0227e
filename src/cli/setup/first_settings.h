/* The first users and settings of a new cluster. Until a user exists, a node serves only its own
 * host, so `quorate install` sends them. The file has one admin request on each line: a path, a
 * space and a form. Each request may be repeated, also by several hosts at once. */
#pragma once

#include "base/problem.h"
#include "cli/client/dial.h"

#define FIRST_SETTINGS_WAIT "wait-for-backup" /* a line that is no request */

/* Sends the requests if the cluster has no users, or if this host has begun to send them before.
 * So a later installation from the same bundle never brings an old password back. */
bool first_settings_send(const struct http_place *node, const char *file, struct problem *problem);

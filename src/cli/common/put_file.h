/* Files that a command writes. */
#pragma once

#include "base/str.h"

#include <sys/types.h>

/* Continues after a short or interrupted write. False: errno says why. */
bool write_whole(int fd, str bytes);

/* A new file, whole and synced, or none. False: errno says why; EEXIST: the old file is unchanged. */
bool create_file(const char *path, str text, mode_t mode);

/* A file that was written and synced under another name takes its place.
 * Durably: also after a power cut. False: errno says why. */
bool put_file(const char *written, const char *path);

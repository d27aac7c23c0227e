/* The record that stands for unreadable data in a partial backup. Its value is a line of text, such
 * as "offsets 10 to 19". The record is the only one of its block. */
#pragma once

#define BACKUP_MISSING_ROW 28

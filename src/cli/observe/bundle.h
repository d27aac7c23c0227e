/* A support bundle (docs/formats/bundle.md): writing its files, and reading it as a survey. */
#pragma once

#include "cli/observe/archive.h"
#include "cli/observe/redact.h"
#include "server/survey/survey.h"

struct bundle_writer {
    struct archive_writer archive;
    struct redactor redactor;
    u64 created_ms;
    struct buf missing; /* the manifest's array, still open */
};

/* False: errno says why. */
bool bundle_create(struct bundle_writer *b, const char *path, u64 now_ms);
bool bundle_finish(struct bundle_writer *b, bool leader_silent);
void bundle_done(struct bundle_writer *b); /* removes an unfinished archive */

/* The only way into the archive, so that every document is redacted. `folder` is "", or ends with a
 * slash. */
void bundle_add(struct bundle_writer *b, const char *folder, const char *document,
                const struct json *j);
/* `error` is a name such as UNREACHABLE. */
void bundle_note_missing(struct bundle_writer *b, u64 node, const char *document,
                         const char *error);

/* Adds the documents of a data directory, which is only read. False: `problem` says why not. */
bool bundle_add_directory(struct bundle_writer *b, const char *dir, char *problem, size_t size);

/* False: s->error and s->problem say why. */
bool bundle_read_survey(const char *path, struct survey *s, u64 *created_ms);

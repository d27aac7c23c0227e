#include "cli/start/secret_file.h"

#include "base/bytes.h"
#include "cli/common/read_file.h"
#include "wire/remedy/remedy.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define DIR_BYTES 200

static size_t read_secret(const char *path, char text[SECRET_FILE_MAX])
{
    FILE *f = fopen(path, "re");

    if (!f) return 0;
    size_t bytes = fread(text, 1, SECRET_FILE_MAX, f);
    if (ferror(f)) bytes = 0;
    fclose(f);
    return bytes;
}

bool secret_file_read(const char *path, struct secrets *secret, struct join_token *token,
                      char *problem, size_t size)
{
    char text[SECRET_FILE_MAX];

    errno = 0;
    size_t bytes = read_secret(path, text);
    bool ok = bytes && (token_parse(without_blanks(str_from(text, bytes)), token) ||
                        secrets_parse(str_from(text, bytes), secret));
    explicit_bzero(text, sizeof text);
    if (!ok)
        snprintf(problem, size, REMEDY_SECRET_FILE_INVALID, path,
                 errno ? "cannot be read: " : "has no secret", errno ? strerror(errno) : "",
                 SECRET_TEXT_MIN);
    return ok;
}

/* A stranger named the place: only what a node wrote is taken for a secret. */
static bool read_members(const char *place, struct secrets *out)
{
    char text[SECRET_FILE_MAX];

    size_t bytes = read_secret(place, text);
    bool ok = secrets_is_nodes(str_from(text, bytes)) && secrets_parse(str_from(text, bytes), out);
    explicit_bzero(text, sizeof text);
    return ok;
}

bool secret_settings_from(const struct settings *s, struct node_config *c, char *problem,
                          size_t size)
{
    const char *path = settings_text(s, SET_CLUSTER_SECRET_FILE), *dir = settings_text(s, SET_DIR);
    char here[DIR_BYTES] = "";
    struct buf place = {0};

    c->is_insecure = settings_switch(s, SET_INSECURE);
    c->read_secret = read_members;
    if (!dir) dir = "quorate-data";
    if (dir[0] == '/' || getcwd(here, sizeof here))
        buf_printf(&place, "%s%s%s/" SECRET_FILE, here, here[0] ? "/" : "", dir);
    if (place.len < sizeof c->secret_place) /* else who joins from here has to be given it */
        mem_copy(c->secret_place, buf_bytes(&place), place.len);
    buf_done(&place);
    return !path || secret_file_read(path, &c->secret, &c->token, problem, size);
}

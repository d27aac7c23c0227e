#include "cli/client/profile_file.h"

#include "base/buf.h"
#include "base/mem.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

enum { FILE_BYTES_MAX = 64 * KIB };

static const char *const names[PROFILE_FIELDS] = {
    [PROFILE_NODES] = "nodes",         [PROFILE_TLS_CA] = "tls-ca",
    [PROFILE_TLS_CERT] = "tls-cert",   [PROFILE_TLS_KEY] = "tls-key",
    [PROFILE_USER] = "user",           [PROFILE_PASSWORD] = "password",
    [PROFILE_S3_KEY_ID] = "s3-key-id", [PROFILE_S3_SECRET] = "s3-secret",
};

/* Empty for a list or a mapping. */
static str text_of(const yaml_node_t *n)
{
    return n->type == YAML_SCALAR_NODE ? str_from(n->data.scalar.value, n->data.scalar.length)
                                       : STR("");
}

/* A message never shows a value or an unknown name, because either could be a password. */
static bool take_pair(struct profile *p, const char *dir, const yaml_node_t *key, str value,
                      struct problem *problem)
{
    size_t line = key->start_mark.line + 1;
    u32 field = 0;
    struct buf text = {0};

    while (field < PROFILE_FIELDS && !str_equal(text_of(key), str_of(names[field]))) field++;
    if (field == PROFILE_FIELDS)
        return problem_set(problem,
                           "line %zu: the names are nodes, tls-ca, tls-cert, tls-key, user, "
                           "password, s3-key-id and s3-secret",
                           line);
    if (p->values[field])
        return problem_set(problem, "line %zu: %s is set twice", line, names[field]);
    bool is_line = value.len;
    for (size_t i = 0; i < value.len; i++) is_line &= value.at[i] >= ' ';
    if (!is_line)
        return problem_set(problem, "line %zu: %s takes one line of text", line, names[field]);
    bool is_path = field >= PROFILE_TLS_CA && field <= PROFILE_TLS_KEY;
    if (is_path && value.at[0] != '/') buf_printf(&text, "%s/", dir);
    buf_printf(&text, "%.*s%c", STR_ARG(value), 0);
    p->values[field] = mem_strdup((const char *)buf_bytes(&text));
    buf_done(&text);
    return true;
}

static bool take_nodes(struct profile *p, struct problem *problem)
{
    const char *at = p->values[PROFILE_NODES] ? p->values[PROFILE_NODES] : "";

    for (size_t len = 0; *(at += len + strspn(at + len, ", "));) {
        char address[NODE_HOST_MAX + 32];
        len = strcspn(at, ", ");
        (void)snprintf(address, sizeof address, "%.*s", (int)len, at);
        if (p->node_count == PROFILE_NODES_MAX || len >= sizeof address ||
            !place_parse(address, &p->nodes[p->node_count++]))
            return problem_set(problem, "nodes takes up to %d addresses like 10.0.0.1:8379",
                               PROFILE_NODES_MAX);
    }
    return p->node_count || problem_set(problem, "nodes is missing");
}

static bool take_document(struct profile *p, const char *dir, yaml_document_t *document,
                          struct problem *problem)
{
    const yaml_node_t *root = yaml_document_get_root_node(document);

    if (!root || root->type != YAML_MAPPING_NODE)
        return problem_set(problem, "each line must be `name: value`");
    for (const yaml_node_pair_t *i = root->data.mapping.pairs.start;
         i < root->data.mapping.pairs.top; i++)
        if (!take_pair(p, dir, yaml_document_get_node(document, i->key),
                       text_of(yaml_document_get_node(document, i->value)), problem))
            return false;
    if (!p->values[PROFILE_TLS_CERT] != !p->values[PROFILE_TLS_KEY] ||
        !p->values[PROFILE_USER] != !p->values[PROFILE_PASSWORD] ||
        !p->values[PROFILE_S3_KEY_ID] != !p->values[PROFILE_S3_SECRET])
        return problem_set(problem, "these go together: tls-cert and tls-key, user and password, "
                                    "s3-key-id and s3-secret");
    return take_nodes(p, problem);
}

bool profile_parse(str text, const char *dir, struct profile *out, struct problem *problem)
{
    yaml_parser_t parser;
    yaml_document_t document;

    *out = (struct profile){0};
    if (!yaml_parser_initialize(&parser)) return problem_set(problem, "there is no memory");
    yaml_parser_set_input_string(&parser, text.len ? text.at : (const u8 *)"", text.len);
    bool ok = yaml_parser_load(&parser, &document);
    if (ok) {
        ok = take_document(out, dir, &document, problem);
        yaml_document_delete(&document);
    } else {
        (void)problem_set(problem, "line %zu: %s", parser.problem_mark.line + 1,
                          parser.problem ? parser.problem : "the file is not YAML");
    }
    yaml_parser_delete(&parser);
    return ok;
}

bool profile_read(const char *path, struct profile *out, struct problem *problem)
{
    char whole[PATH_MAX];
    struct buf text = {0};
    FILE *f = realpath(path, whole) ? fopen(whole, "re") : NULL;

    *out = (struct profile){0};
    if (!f) return problem_set(problem, "%m");
    buf_extend(&text, fread(buf_reserve(&text, FILE_BYTES_MAX), 1, FILE_BYTES_MAX, f));
    bool ok = (!ferror(f) || problem_set(problem, "%m")) &&
              (feof(f) || problem_set(problem, "the file is larger than 64 KiB")) &&
              profile_parse(buf_str(&text), dirname(whole), out, problem);
    (void)fclose(f);
    buf_done(&text);
    return ok;
}

void profile_done(struct profile *p)
{
    for (u32 i = 0; i < PROFILE_FIELDS; i++) mem_free(p->values[i]);
    *p = (struct profile){0};
}

/* The files that a spec names: passwords, and the code of function libraries. */
#include "cli/spec/spec.h"

#include "cli/common/read_file.h"
#include "security/auth/auth.h"

#include <errno.h>

#define BYTE_ORDER_MARK STR("\xef\xbb\xbf")

static bool read_named_file(const struct spec_field *f, const char *spec_path, struct buf *out,
                            struct spec_problems *problems)
{
    const char *slash = strrchr(spec_path, '/');
    int directory = slash && !str_begins(f->value, STR("/")) ? (int)(slash - spec_path) + 1 : 0;
    struct buf path = {0};

    buf_printf(&path, "%.*s%.*s", directory, spec_path, STR_ARG(f->value));
    buf_append_u8(&path, 0);
    const char *name = (const char *)buf_bytes(&path);
    bool ok = read_file(name, SPEC_FILE_BYTES_MAX, out) ||
              spec_fail(problems, f->line, "cannot read %s: %s", name, strerror(errno));
    buf_done(&path);
    return ok;
}

/* The password is the first line, as for --password-file, which would keep a byte order mark. */
static void take_password(struct spec *s, struct spec_field *f, str text,
                          struct spec_problems *problems)
{
    size_t len = 0;

    while (len < text.len && text.at[len] != '\r' && text.at[len] != '\n') len++;
    if (str_begins(text, BYTE_ORDER_MARK) || (len && memchr(text.at, 0, len)))
        (void)spec_fail(problems, f->line,
                        "%.*s has a byte order mark or is UTF-16; save it as UTF-8 without a mark",
                        STR_ARG(f->value));
    else if (!len || len > AUTH_PASSWORD_BYTES_MAX)
        (void)spec_fail(problems, f->line,
                        "the first line of %.*s must be a password of 1 to %d bytes",
                        STR_ARG(f->value), AUTH_PASSWORD_BYTES_MAX);
    else
        f->content = spec_keep(&s->arena, str_from(text.at, len));
}

/* A checkout on Windows gives the same library. */
static void take_code(struct spec *s, struct spec_field *f, struct buf *text)
{
    size_t len = 0;

    if (str_begins(buf_str(text), BYTE_ORDER_MARK)) buf_consume(text, BYTE_ORDER_MARK.len);
    u8 *bytes = buf_bytes(text);
    for (size_t i = 0; i < text->len; i++)
        if (bytes[i] != '\r' || i + 1 == text->len || bytes[i + 1] != '\n') bytes[len++] = bytes[i];
    f->content = spec_keep(&s->arena, str_from(bytes, len));
}

bool spec_read_files(struct spec *s, const char *path, struct spec_problems *problems)
{
    for (u32 i = 0; i < s->count; i++) {
        struct spec_object *o = s->objects[i];
        for (struct spec_field *f = o->fields; f && f < o->fields + o->field_count; f++) {
            bool is_password = o->id.kind == SPEC_USER && spec_field_is(f, "password-file");
            bool is_code = o->id.kind == SPEC_FUNCTION && spec_field_is(f, "file");
            struct buf text = {0};
            if ((is_password || is_code) && read_named_file(f, path, &text, problems)) {
                if (is_code) take_code(s, f, &text);
                if (is_password) take_password(s, f, buf_str(&text), problems);
            }
            buf_done(&text);
        }
    }
    return !problems->count;
}

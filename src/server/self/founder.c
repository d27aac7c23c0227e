/* See founder.h. The file has the directory's incarnation. */
#include "server/self/founder.h"

#define FOUNDER_FILE "founder"

static str incarnation_of(const struct self *s)
{
    return str_from(s->identity.incarnation, sizeof s->identity.incarnation);
}

bool founder_is_noted(const struct self *s)
{
    struct buf named = {0};
    bool is_noted = !env_file_read(s->env, FOUNDER_FILE, incarnation_of(s).len, &named) &&
                    str_equal(buf_str(&named), incarnation_of(s));

    buf_done(&named);
    return is_noted;
}

err founder_note(const struct self *s)
{
    return founder_is_noted(s) ? OK : env_file_replace(s->env, FOUNDER_FILE, incarnation_of(s));
}

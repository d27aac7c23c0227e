/* `quorate top`: the cluster as it works, drawn again each second, until somebody has seen enough. */
#include "base/mem.h"
#include "cli/common/ask.h"
#include "cli/common/commands.h"
#include "cli/admin/screen.h"
#include "cli/admin/top.h"
#include "cli/common/verbs.h"
#include "runtime/env/env_real.h"

#include <stdlib.h>

enum { EVERY_MS = 1000, LINES_ONCE = 48, PAGE = 10 };

struct view {
    struct top top;
    struct http_place place; /* who is asked */
    char problem[400];       /* why there is nothing newer */
    bool paused, helps, types;
};

static const char help[] =
    "\002quorate top\n\n"
    "  q        quit\n"
    "  s        change the order of the groups: load, writes, reads, size, lag\n"
    "  /        filter keyspaces by name; Enter keeps the filter, Esc clears it\n"
    "  space    pause or resume\n"
    "  arrows   scroll the groups by one; PgUp and PgDn by ten\n"
    "  ?        show or hide this help\n\n"
    "Rates cover the time between two refreshes. LAG: log entries that the slowest replica "
    "lacks.\n";

/* ---- looking ---- */

static bool ask(struct view *v, const struct http_place *place)
{
    struct survey now;

    if (!survey_take(&now, place)) {
        snprintf(v->problem, sizeof v->problem, "%s", now.problem);
        return false;
    }
    survey_done(&v->top.before);
    v->top.before = v->top.now;
    v->top.now = now;
    v->place = *place;
    v->problem[0] = 0;
    return true;
}

/* When the node that was asked is gone, another one knows as much. */
static bool look(struct view *v)
{
    const struct json *j = &v->top.now.nodes;
    struct http_place other;

    if (ask(v, &v->place)) return true;
    u32 nodes = json_get(j, 0, "nodes");
    for (u32 n = nodes ? json_each(j, nodes, 0) : 0; n; n = json_each(j, nodes, n))
        if (cli_admin_place(j, n, "admin", &other) && ask(v, &other)) return true;
    return false;
}

/* ---- drawing ---- */

static void draw(struct view *v)
{
    char *text = NULL, foot[512];
    size_t len = 0;
    FILE *f = open_memstream(&text, &len);

    assert(f);
    if (v->helps)
        fputs(help, f);
    else
        top_print(&v->top, screen_size().rows - 1, true, f);
    fclose(f);
    if (v->types)
        snprintf(foot, sizeof foot, " keyspace: %s_", v->top.filter);
    else if (v->problem[0])
        snprintf(foot, sizeof foot, " this view is out of date: %s", v->problem);
    else
        snprintf(foot, sizeof foot, " q quit  s by %s  / %s  space %s  ? help",
                 top_order_name(v->top.order), v->top.filter[0] ? v->top.filter : "keyspace",
                 v->paused ? "resume (paused)" : "pause");
    screen_draw(str_from(text, len), foot);
    mem_free(text);
}

/* ---- keys ---- */

static void type(struct view *v, u32 key)
{
    size_t len = strlen(v->top.filter);

    if (key == KEY_ENTER || key == KEY_ESCAPE) v->types = false;
    if (key == KEY_ESCAPE) v->top.filter[0] = 0;
    if (key == KEY_ERASE && len) v->top.filter[len - 1] = 0;
    if (key <= ' ' || key >= KEY_ERASE || len + 1 >= sizeof v->top.filter) return;
    v->top.filter[len] = (char)key;
    v->top.filter[len + 1] = 0;
    v->top.skip = 0;
}

static void scroll(struct top *t, i32 by)
{
    t->skip = by < 0 && t->skip < (u32)-by ? 0 : (u32)((i32)t->skip + by);
}

/* False: it was the last one. */
static bool obey(struct view *v, u32 key)
{
    if (v->types) {
        type(v, key);
        return true;
    }
    switch (key) {
    case 'q': return false;
    case 's': v->top.order = (v->top.order + 1) % TOP_ORDERS; break;
    case '/': v->types = true; break;
    case KEY_ESCAPE:
        v->top.filter[0] = 0;
        v->helps = false;
        break;
    case ' ':
    case 'p': v->paused = !v->paused; break;
    case '?':
    case 'h': v->helps = !v->helps; break;
    case KEY_UP: scroll(&v->top, -1); break;
    case KEY_DOWN: scroll(&v->top, 1); break;
    case KEY_PAGE_UP: scroll(&v->top, -PAGE); break;
    case KEY_PAGE_DOWN: scroll(&v->top, PAGE); break;
    default: break;
    }
    return true;
}

static void watch(struct view *v)
{
    nanos next = env_real_mono() + EVERY_MS * NANOS_MS;
    bool goes_on = true;

    while (goes_on) {
        nanos now = env_real_mono();
        if (now >= next) {
            if (!v->paused) look(v);
            next = env_real_mono() + EVERY_MS * NANOS_MS;
            now = env_real_mono();
        }
        draw(v);
        goes_on = obey(v, screen_key((int)((next - now) / NANOS_MS) + 1));
    }
}

static int top_run(struct verb_call *call)
{
    struct view *v = mem_zalloc(sizeof *v);
    bool known;

    v->place = call->place;
    known = look(v);
    if (!known) {
        fprintf(stderr, "quorate top: %s%s\n", v->problem, dial_remedy(v->problem));
    } else if (screen_open()) {
        watch(v);
        screen_close();
    } else { /* once */
        tool_sleep_ms(NULL, EVERY_MS);
        known = look(v);
        top_print(&v->top, LINES_ONCE, false, stdout);
    }
    survey_done(&v->top.now);
    survey_done(&v->top.before);
    mem_free(v);
    return known ? 0 : 1;
}

static const struct verb verbs[] = {{NULL, "", "", 0, 0, 0, top_run, NULL}};

const struct noun top_noun = {"top",
                              "Show live cluster activity: warnings, operations per second, load "
                              "and lag of the busiest groups, and the progress of\n"
                              "moves. The screen refreshes every second; if the output is not a "
                              "terminal, top prints once. Press q to quit, ? for help.",
                              verbs, ARRAY_LEN(verbs),
                              "  quorate top\n"
                              "  quorate top --node 10.0.0.2:8379\n"};

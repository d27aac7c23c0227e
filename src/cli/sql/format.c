#include "cli/sql/format.h"

#include "base/escape.h"
#include "base/hex.h"
#include "model/document/document.h"
#include "wire/json/unicode.h"

#include <ctype.h>
#include <math.h>

#define PADDED_WIDTH_MAX 80 /* a longer cell shifts only the rest of its own line */
#define COLUMN_GAP       2

/* ---- Values ---- */

/* A statement can make TEXT of any bytes, with CAST. */
static bool is_binary(struct sql_value v) { return v.type == SQL_BLOB || !sql_is_text(v.bytes); }

static void put_hex(struct buf *out, const char *before, str bytes, const char *after)
{
    buf_append_text(out, before);
    if (bytes.len) hex_append(out, bytes.at, bytes.len);
    buf_append_text(out, after);
}

/* A real has the fewest digits that identify it. SQLite has no NaN. */
static void put_number(struct buf *out, struct sql_value v, const char *infinity)
{
    if (v.type == SQL_INTEGER)
        buf_printf(out, "%ld", v.integer);
    else if (isinf(v.real))
        buf_printf(out, "%s%s", v.real < 0 ? "-" : "", infinity);
    else
        doc_put_float(v.real, out);
}

static void put_table_value(struct buf *out, struct sql_value v)
{
    if (v.type == SQL_NULL)
        buf_append_text(out, "NULL");
    else if (sql_is_number(v))
        put_number(out, v, "Inf");
    else if (is_binary(v))
        put_hex(out, "x'", v.bytes, "'");
    else
        escape_append(out, v.bytes);
}

static void put_json_value(struct buf *out, struct sql_value v)
{
    if (v.type == SQL_NULL)
        buf_append_text(out, "null");
    else if (sql_is_number(v))
        put_number(out, v, "1e999");
    else if (is_binary(v))
        put_hex(out, "{\"hex\":\"", v.bytes, "\"}");
    else
        escape_quote(out, v.bytes, SIZE_MAX);
}

/* CSV has no escapes, and a terminal may be at the end of a pipe. */
static bool has_controls(str text)
{
    while (text.len) {
        struct escaped e = escape_first(text);
        if (e.bytes != e.taken && !strchr("\t\n\r", text.at[0])) return true;
        text = str_from(text.at + e.taken, text.len - e.taken);
    }
    return false;
}

/* Such as A1, $B$2 or R1C1: a word of one to three letters, and then a digit. 1e5 is a number. */
static bool is_cell_reference(str text, size_t at)
{
    size_t end = at;

    if (isalnum(text.at[at - 1])) return false;
    while (end < text.len && isalpha(text.at[end])) end++;
    if (end == at || end - at > 3) return false;
    if (end < text.len && text.at[end] == '$') end++;
    return end < text.len && (isdigit(text.at[end]) || text.at[end] == ':');
}

/* A call has a name before its parenthesis, unlike +1 (555) 0100. `!`, `|` and `[` refer to a sheet,
 * a program and a file. A spreadsheet may skip white space at the start. */
static bool is_formula(str text)
{
    bool has_name = false;
    size_t at = 0;

    while (at < text.len && isspace(text.at[at])) at++;
    if (at == text.len || !strchr("=+-@", text.at[at])) return false;
    if (text.at[at] == '=') return true;
    while (++at < text.len) {
        u8 byte = text.at[at];
        bool has_operand = at + 1 < text.len && !isspace(text.at[at + 1]);
        has_name |= isalpha(byte) || byte >= 0x80;
        if ((has_name && (byte == '(' || (has_operand && strchr("!|[", byte)))) ||
            is_cell_reference(text, at))
            return true;
    }
    return false;
}

static void put_csv_text(struct buf *out, str text, bool is_exact)
{
    bool is_quoted = !text.len; /* an empty field without quotes is NULL */

    for (size_t i = 0; i < text.len && !is_quoted; i++) is_quoted = strchr(",\"\n\r", text.at[i]);
    if (is_quoted) buf_append_u8(out, '"');
    if (!is_exact && is_formula(text)) buf_append_u8(out, '\'');
    for (size_t i = 0; i < text.len; i++) {
        if (text.at[i] == '"') buf_append_u8(out, '"');
        buf_append_u8(out, text.at[i]);
    }
    if (is_quoted) buf_append_u8(out, '"');
}

static void put_csv_value(struct sql_writer *w, struct sql_value v)
{
    struct buf *out = &w->line;

    if (v.type == SQL_NULL) return;
    if (sql_is_number(v))
        put_number(out, v, "Inf");
    else if (is_binary(v) || has_controls(v.bytes) || str_begins(v.bytes, STR("\\x")))
        put_hex(out, "\\x", v.bytes, "");
    else
        put_csv_text(out, v.bytes, w->format == SQL_FORMAT_EXACT_CSV);
}

/* ---- Tables ---- */

static bool flush_line(struct sql_writer *w, struct sql_spool *to)
{
    bool ok = sql_spool_write(to, buf_str(&w->line), w->error);

    buf_clear(&w->line);
    return ok;
}

static size_t count_characters(str text)
{
    size_t count = 0;

    assert(text.at || !text.len);
    for (size_t i = 0; i < text.len; i++) count += (text.at[i] & 0xc0) != 0x80;
    return count;
}

/* A cell is stored as bytes:u64 | text. */
static bool store_cell(struct sql_writer *w, u32 column, struct sql_value v)
{
    struct sql_table_column *c = &w->columns[column];

    buf_append_u64(&w->line, 0);
    put_table_value(&w->line, v);
    str text = str_from(buf_bytes(&w->line) + sizeof(u64), w->line.len - sizeof(u64));
    put_u64(buf_bytes(&w->line), text.len);
    c->width = size_max(c->width, size_min(count_characters(text), PADDED_WIDTH_MAX));
    return flush_line(w, &w->cells);
}

static bool load_cell(struct sql_writer *w, struct buf *out)
{
    return sql_spool_read(&w->cells, sizeof(u64), out, w->error) &&
           sql_spool_read(&w->cells, get_u64(buf_bytes(out)), out, w->error);
}

/* Spaces are written only before text, so no line ends with padding. */
static bool print_line(struct sql_writer *w, struct buf *cell)
{
    size_t spaces = 0;

    for (const struct sql_table_column *c = w->columns; c < w->columns + w->width; c++) {
        if (!load_cell(w, cell)) return false;
        size_t padding = c->width - size_min(c->width, count_characters(buf_str(cell)));
        bool is_right_aligned = c->has_numbers && !c->has_strings;
        if (is_right_aligned) spaces += padding;
        for (; spaces && cell->len; spaces--) buf_append_u8(&w->line, ' ');
        buf_append_str(&w->line, buf_str(cell));
        spaces += COLUMN_GAP + (is_right_aligned ? 0 : padding);
    }
    buf_append_u8(&w->line, '\n');
    return flush_line(w, w->out);
}

static bool print_table(struct sql_writer *w)
{
    struct buf cell = {0};
    bool ok = sql_spool_seal(&w->cells, w->error);

    while (ok && sql_spool_unread(&w->cells)) ok = print_line(w, &cell);
    buf_done(&cell);
    return ok;
}

static bool add_table_row(struct sql_writer *w, const struct sql_value *row)
{
    for (u32 i = 0; i < w->width; i++) {
        w->columns[i].has_numbers |= sql_is_number(row[i]);
        w->columns[i].has_strings |= sql_is_string(row[i]);
        if (!store_cell(w, i, row[i])) return false;
    }
    return true;
}

/* ---- Results ---- */

bool sql_writer_begin(struct sql_writer *w, enum sql_format format, const str *names, u32 count,
                      struct sql_spool *out, struct problem *error)
{
    *w = (struct sql_writer){.format = format,
                             .out = out,
                             .error = error,
                             .width = count,
                             .cells = {.bytes_max = out->bytes_max}};
    assert(count > 0);
    if (format == SQL_FORMAT_TABLE) {
        w->columns = mem_zalloc_array(count, sizeof *w->columns);
        for (u32 i = 0; i < count; i++)
            if (!store_cell(w, i, sql_string(names[i]))) return false;
        return true;
    }
    if (format == SQL_FORMAT_JSON) buf_append_text(&w->line, "{\"columns\":[");
    for (u32 i = 0; i < count; i++) {
        if (i) buf_append_u8(&w->line, ',');
        if (format != SQL_FORMAT_JSON)
            put_csv_value(w, sql_string(names[i]));
        else if (sql_is_text(names[i]))
            put_json_value(&w->line, sql_string(names[i]));
        else
            json_put_unicode(&w->line, names[i]);
    }
    buf_append_text(&w->line, format == SQL_FORMAT_JSON ? "],\"rows\":[" : "\n");
    return flush_line(w, out);
}

bool sql_writer_add_row(struct sql_writer *w, const struct sql_value *row)
{
    bool is_json = w->format == SQL_FORMAT_JSON;

    w->row_count++;
    if (w->format == SQL_FORMAT_TABLE) return add_table_row(w, row);
    if (is_json) buf_append_text(&w->line, w->row_count > 1 ? ",\n[" : "\n[");
    for (u32 i = 0; i < w->width; i++) {
        if (i) buf_append_u8(&w->line, ',');
        if (is_json)
            put_json_value(&w->line, row[i]);
        else
            put_csv_value(w, row[i]);
        if (w->line.len > SQL_SPOOL_MEMORY_BYTES && !flush_line(w, w->out)) return false;
    }
    buf_append_u8(&w->line, is_json ? ']' : '\n');
    return flush_line(w, w->out);
}

bool sql_writer_end(struct sql_writer *w, const struct sql_summary *summary)
{
    if (w->format == SQL_FORMAT_TABLE && !print_table(w)) return false;
    if (w->format == SQL_FORMAT_JSON) {
        buf_append_text(&w->line, "\n],\"snapshot\":");
        put_json_value(&w->line, summary->timestamp[0] ? sql_string(str_of(summary->timestamp))
                                                       : (struct sql_value){0});
        buf_printf(&w->line, ",\"requests\":%lu,\"rows_read\":%lu}\n", summary->requests,
                   summary->rows_read);
    }
    return flush_line(w, w->out) && sql_spool_seal(w->out, w->error);
}

void sql_writer_done(struct sql_writer *w)
{
    buf_done(&w->line);
    sql_spool_done(&w->cells);
    mem_free(w->columns);
    *w = (struct sql_writer){0};
}

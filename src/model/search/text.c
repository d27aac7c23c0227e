/* See text.h. This is the only file that uses libstemmer and utf8proc. */
#include "model/search/text.h"

#include "base/hash.h"
#include "base/search.h"

#include <libstemmer.h>
#include <utf8proc.h>

#define STEMMED_MIN 4 /* bytes of a word, as in RediSearch */
#define STEMMED_MAX 128

static u8 convert_byte(u8 c, bool to_upper)
{
    return (u8)(c - (to_upper ? 'a' : 'A')) < 26 ? c ^ 0x20 : c;
}

/* Takes one character. Bytes that are no UTF-8 stay as they are. */
static void take_converted(str *text, bool to_upper, struct buf *out)
{
    u8 c = text->at[0], encoded[4];
    utf8proc_int32_t code;
    utf8proc_ssize_t len = c < 0x80
                               ? 0
                               : utf8proc_iterate(text->at, (utf8proc_ssize_t)text->len, &code);

    if (len > 0) {
        code = to_upper ? utf8proc_toupper(code) : utf8proc_tolower(code);
        buf_append(out, encoded, (size_t)utf8proc_encode_char(code, encoded));
    } else {
        buf_append_u8(out, convert_byte(c, to_upper));
        len = 1;
    }
    *text = str_from(text->at + len, text->len - (size_t)len);
}

static void convert(str text, bool to_upper, struct buf *out)
{
    u8 run[256]; /* of ASCII characters */

    while (text.len) {
        size_t len = 0, most = size_min(text.len, sizeof run);
        for (; len < most && text.at[len] < 0x80; len++)
            run[len] = convert_byte(text.at[len], to_upper);
        if (len) buf_append(out, run, len);
        text = str_from(text.at + len, text.len - len);
        if (len < most) take_converted(&text, to_upper, out);
    }
}

void search_fold(str text, struct buf *out) { convert(text, false, out); }

void search_upper(str text, struct buf *out) { convert(text, true, out); }

static bool is_space(u8 c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

str search_trim(str text)
{
    while (text.len && is_space(text.at[0])) text = str_from(text.at + 1, text.len - 1);
    while (text.len && is_space(text.at[text.len - 1])) text.len--;
    return text;
}

bool search_is_word_byte(u8 c)
{
    return c >= 0x80 || c == '_' || (c >= '0' && c <= '9') ||
           ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
}

bool search_next_word(str *text, struct buf *word)
{
    buf_clear(word);
    while (text->len) {
        bool is_escape = text->at[0] == '\\' && text->len > 1;
        bool is_letter = search_is_word_byte(text->at[0]);
        if (!is_escape && !is_letter && word->len) break;
        if (!is_letter) *text = str_from(text->at + 1, text->len - 1);
        if (is_escape || is_letter) take_converted(text, false, word);
    }
    return word->len > 0;
}

/* ---- Stems ---- */

struct search_stemmer {
    const char *language;
    struct sb_stemmer *snowball; /* made when first needed */
};

struct search_stemmer *search_stemmer_new(str language)
{
    for (const char **name = sb_stemmer_list(); *name; name++)
        if (str_is_word(language, *name))
            return mem_copy_of(&(struct search_stemmer){*name, NULL},
                               sizeof(struct search_stemmer));
    return NULL;
}

void search_stemmer_free(struct search_stemmer *s)
{
    if (s && s->snowball) sb_stemmer_delete(s->snowball);
    mem_free(s);
}

str search_stem(struct search_stemmer *s, str word)
{
    if (word.len < STEMMED_MIN || word.len > STEMMED_MAX) return word;
    for (size_t at = 0, len; at < word.len; at += len) { /* Snowball trusts its input */
        len = word.at[at] < 0x80 ? 1 : str_utf8(str_from(word.at + at, word.len - at));
        if (!len) return word;
    }
    if (!s->snowball) s->snowball = sb_stemmer_new(s->language, "UTF_8");
    const sb_symbol *stem = s->snowball ? sb_stemmer_stem(s->snowball, word.at, (int)word.len)
                                        : NULL;
    if (!stem) panic("search: the stemmer is out of memory");
    return str_from(stem, (size_t)sb_stemmer_length(s->snowball));
}

/* libstemmer has no version number, but its releases have differed in their languages. */
u64 search_text_fingerprint(void)
{
    const char *unicode = utf8proc_unicode_version();
    u64 hash = hash64(unicode, strlen(unicode));

    for (const char **name = sb_stemmer_list(); *name; name++)
        hash = hash_mix(hash, hash64(*name, strlen(*name)));
    return hash;
}

bool search_is_default_stop_word(str word)
{
    static const char words[][6] = {
        "a",   "an",    "and",  "are",   "as",    "at",   "be",   "but", "by",  "for",  "if",
        "in",  "into",  "is",   "it",    "no",    "not",  "of",   "on",  "or",  "such", "that",
        "the", "their", "then", "there", "these", "they", "this", "to",  "was", "will", "with"};
    u32 at;

    if (word.len >= sizeof words[0]) return false;
    LOWER_BOUND(at, ARRAY_LEN(words), str_compare(str_of(words[at]), word) < 0);
    return at < ARRAY_LEN(words) && str_equal(str_of(words[at]), word);
}

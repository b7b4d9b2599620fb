/*
 * words.c - split text into words and tags, fold their case, and stem them.
 */
#include "storage/query/words.h"

#include "base/ascii.h"
#include "base/printable.h"
#include "storage/query/case_table.h"

#include <libstemmer.h>
#include <stdlib.h>

void
words_deinit(struct words *words)
{
    buf_deinit(&words->folded);
    if (words->stemmer != NULL) sb_stemmer_delete(words->stemmer);
    *words = (struct words){0};
}

/* Return true if folding and unescaping leave the byte alone in a word. */
static inline bool
is_plain(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
}

bool
words_is_separator(char c)
{
    return !is_plain(c) && !(c >= 'A' && c <= 'Z') && c != '\\' &&
           (unsigned char)c < 0x80;
}

static int
compare_run(const void *key, const void *entry)
{
    int32_t code = *(const int32_t *)key;
    const struct case_run *run = entry;

    return (code > run->last) - (code < run->first);
}

/* Fold one valid character of several bytes, and return its new size. */
static size_t
fold_character(char *out, struct bytes character)
{
    int32_t code = (unsigned char)character.data[0] & (0x7f >> character.size);
    const struct case_run *run;
    size_t size, i;

    for (i = 1; i < character.size; i++)
        code = code << 6 | (character.data[i] & 0x3f);
    run = bsearch(&code, case_runs, sizeof(case_runs) / sizeof(case_runs[0]),
                  sizeof(case_runs[0]), compare_run);
    if (run != NULL && (code - run->first) % run->step == 0) code += run->shift;
    size = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (i = size - 1; i > 0; i--, code >>= 6)
        out[i] = (char)(0x80 | (code & 0x3f));
    out[0] = (char)(size == 1 ? code : code | 0xff00 >> size);
    return size;
}

enum { UNESCAPES = 1, UNESCAPES_SIGNS = 2, COLLAPSES = 4 };

/* Return true if the text has a backslash here that is to be removed. */
static inline bool
is_escape(struct bytes text, size_t at, int changes)
{
    if (text.data[at] != '\\') return false;
    if (!(changes & UNESCAPES_SIGNS)) return changes & UNESCAPES;
    return ++at < text.size && (words_is_separator(text.data[at]) ||
                                text.data[at] == '\\' || text.data[at] == '_');
}

static struct bytes
rewrite(struct words *words, struct bytes text, bool folds, int changes)
{
    size_t at = 0, used = 0;
    char *out;

    /* Folding turns two bytes into three at most. */
    if (buf_reserve(&words->folded, text.size + text.size / 2 + 1) != 0) {
        words->has_failed = true;
        return text;
    }
    out = words->folded.data;
    while (at < text.size) {
        size_t size = 0;
        char c;

        while ((changes & COLLAPSES) && at + 1 < text.size &&
               text.data[at] == ' ' && text.data[at + 1] == ' ')
            at++;
        if (is_escape(text, at, changes) && ++at == text.size) break;
        c = text.data[at];
        if (folds && (unsigned char)c >= 0x80)
            size =
                printable_utf8_size(bytes_of(text.data + at, text.size - at));
        if (size > 0) {
            used += fold_character(out + used, bytes_of(text.data + at, size));
            at += size;
        } else {
            out[used++] = (char)(folds && c >= 'A' && c <= 'Z' ? c | 0x20 : c);
            at++;
        }
    }
    return bytes_of(out, used);
}

struct bytes
words_fold(struct words *words, struct bytes text)
{
    return rewrite(words, text, true, 0);
}

struct bytes
words_unescape(struct words *words, struct bytes text, bool folds)
{
    return rewrite(words, text, folds, UNESCAPES);
}

struct bytes
words_unescape_tag(struct words *words, struct bytes text, bool folds,
                   bool collapses)
{
    return rewrite(words, text, folds,
                   UNESCAPES_SIGNS | (collapses ? COLLAPSES : 0));
}

size_t
words_span(struct bytes text)
{
    size_t at = 0;

    while (at < text.size && !words_is_separator(text.data[at]))
        at += text.data[at] == '\\' ? 2 : 1;
    return at < text.size ? at : text.size;
}

int
words_compare(const void *one, const void *other)
{
    return bytes_compare(*(const struct bytes *)one,
                         *(const struct bytes *)other);
}

bool
words_is_stop(const struct schema *schema, struct bytes word)
{
    return word.size == 0 ||
           ((schema->stop_sizes[word.data[0] & 31] >> (word.size & 31) & 1) &&
            bsearch(&word, schema->sorted_stop_words, schema->stop_word_count,
                    sizeof(word), words_compare) != NULL);
}

#define EACH(byte) (UINT64_C(0x0101010101010101) * (uint8_t)(byte))

/* Set the top bit of the lowest zero byte, and perhaps those of higher ones. */
static inline uint64_t
mark_zero(uint64_t bytes)
{
    return (bytes - EACH(1)) & ~bytes;
}

/*
 * Look for the part's first two bytes in either case, at eight places at once.
 * An escape or a character beyond ASCII can become anything, so it stops the
 * search too.
 */
void
words_skip(struct bytes *text, struct bytes part)
{
    uint64_t first, second, second_mask = part.size > 1 ? EACH(0xdf) : 0;
    size_t at = 0;

    if (part.size == 0 || text->size < 9) return;
    first = EACH(part.data[0]);
    second = EACH(part.data[part.size > 1]);
    for (;;) {
        uint64_t here = bytes_little(text->data + at, 8);
        uint64_t next = bytes_little(text->data + at + 1, 8);
        uint64_t pair =
            ((here ^ first) & EACH(0xdf)) | ((next ^ second) & second_mask);
        uint64_t marks = mark_zero(pair) | mark_zero(here ^ EACH('\\')) | here;

        if ((marks &= EACH(0x80)) != 0) {
            at += (size_t)__builtin_ctzll(marks) / 8;
            break;
        }
        if (at == text->size - 9) {
            at += 8;
            break;
        }
        at = at + 8 < text->size - 9 ? at + 8 : text->size - 9;
    }
    while (at > 0 && !words_is_separator(text->data[at - 1]))
        at--;
    *text = bytes_of(text->data + at, text->size - at);
}

bool
words_next(struct words *words, const struct schema *schema, struct bytes *text,
           struct bytes *word)
{
    while (text->size > 0) {
        const char *at = text->data, *end = at + text->size, *start;

        while (at < end && words_is_separator(*at))
            at++;
        for (start = at; at < end && is_plain(*at);)
            at++;
        *word = bytes_of(start, (size_t)(at - start));
        if (at < end && !words_is_separator(*at)) {
            at += words_span(bytes_of(at, (size_t)(end - at)));
            *word = words_unescape(words, bytes_of(start, (size_t)(at - start)),
                                   true);
        }
        *text = bytes_of(at, (size_t)(end - at));
        if (!words_is_stop(schema, *word)) return true;
    }
    return false;
}

/* Unlike ascii_take_until(), this yields an empty last part. */
static bool
next_part(struct bytes *text, char separator, struct bytes *part)
{
    const char *end = NULL;

    if (text->data == NULL) return false;
    if (separator != 0) end = memchr(text->data, separator, text->size);
    *part = *text;
    if (end != NULL) part->size = (size_t)(end - text->data);
    *text = end != NULL ? bytes_of(end + 1, text->size - part->size - 1)
                        : bytes_of(NULL, 0);
    return true;
}

bool
words_next_tag(struct words *words, const struct schema_field *field,
               struct bytes *text, struct bytes *tag)
{
    if (!next_part(text, field->separator, tag)) return false;
    while (tag->size > 0 && ascii_is_space(tag->data[0]))
        *tag = bytes_of(tag->data + 1, tag->size - 1);
    while (tag->size > 0 && ascii_is_space(tag->data[tag->size - 1]))
        tag->size--;
    if (!schema_has_flag(field, SCHEMA_CASESENSITIVE))
        *tag = words_fold(words, *tag);
    return true;
}

bool
words_next_text(const struct schema *schema, struct bytes *value,
                struct bytes *text)
{
    return next_part(value, schema->is_json ? WORDS_BREAK : '\0', text);
}

struct bytes
words_stem(struct words *words, struct bytes word)
{
    const sb_symbol *stem = NULL;

    /* The stemmer would remove a leading apostrophe. */
    if (word.size < 3 || word.size > WORDS_STEM_BYTES_MAX ||
        word.data[0] == '\'')
        return word;
    if (words->stemmer == NULL)
        words->stemmer = sb_stemmer_new("english", "UTF_8");
    if (words->stemmer != NULL)
        stem = sb_stemmer_stem(words->stemmer, (const sb_symbol *)word.data,
                               (int)word.size);
    if (stem != NULL)
        return bytes_of(stem, (size_t)sb_stemmer_length(words->stemmer));
    words->has_failed = true;
    return word;
}

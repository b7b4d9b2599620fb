/*
 * words.h - split text into words and tags, fold their case, and stem them.
 *
 * Documents and queries use the same functions, so they agree on what a word
 * is.
 */
#ifndef STORAGE_QUERY_WORDS_H
#define STORAGE_QUERY_WORDS_H

#include "base/buf.h"
#include "storage/query/schema.h"

#define WORDS_BREAK '\xff' /* between JSON's texts; not valid in UTF-8 */

enum { WORDS_STEM_BYTES_MAX = 128 }; /* a longer word is not English */

/* One thread's work space. Zero it before the first use. A function's result is
 * valid until the next call of any of them. */
struct words {
    struct buf folded;
    struct sb_stemmer *stemmer;
    bool has_failed; /* memory ran out, so a result was wrong; stays set */
};

void words_deinit(struct words *words);

/* Return true if the byte separates words. */
bool words_is_separator(char c);
/* Fold the case. Bytes that are not UTF-8 stay as they are. */
struct bytes words_fold(struct words *words, struct bytes text);
/* Remove the backslashes that escape, and perhaps fold the case. */
struct bytes words_unescape(struct words *words, struct bytes text, bool folds);
/* The same for a tag, where a backslash escapes only punctuation and spaces.
 * Unescaped spaces may collapse to one. */
struct bytes words_unescape_tag(struct words *words, struct bytes text,
                                bool folds, bool collapses);
/* Return the size of the word that begins the text, with its escapes. */
size_t words_span(struct bytes text);
/* For qsort() and bsearch() of struct bytes. */
int words_compare(const void *one, const void *other);
bool words_is_stop(const struct schema *schema, struct bytes word);
/* Remove words from the start of `text` that cannot contain `part` once they
 * are folded. This is much faster than words_next(), and may leave some. */
void words_skip(struct bytes *text, struct bytes part);
/* Remove the next word from `text`, and return it folded and without escapes.
 * Stop words are skipped. Return false at the end. */
bool words_next(struct words *words, const struct schema *schema,
                struct bytes *text, struct bytes *word);
/* The same for a field's tags, which are trimmed. The end is a NULL `data`. */
bool words_next_tag(struct words *words, const struct schema_field *field,
                    struct bytes *text, struct bytes *tag);
/* Remove one of the texts of a document's value; see document.h. */
bool words_next_text(const struct schema *schema, struct bytes *value,
                     struct bytes *text);
/* The argument stays valid. The stem has the word's first byte, and all but its
 * last two bytes are the word's. */
struct bytes words_stem(struct words *words, struct bytes word);

#endif

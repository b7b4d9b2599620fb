/*
 * dictionary.h - a node's zstd dictionaries, by number.
 *
 *     added --> CURRENT --> kept for its values --> RETIRED --> freed
 *
 * New values use the current one. Each stored value holds a reference to its
 * dictionary, and the values of a retired one are to be encoded again. A
 * dictionary contains pieces of values, so it must never leave the process.
 */
#ifndef STORAGE_OBJECT_DICTIONARY_H
#define STORAGE_OBJECT_DICTIONARY_H

#include "base/bytes.h"

enum { DICTIONARY_NUMBERS = 32 }; /* 0 stands for none */

struct dictionaries;
struct dictionary;

/* Train on `count` values that lie end to end, which takes 20 ms for each MiB.
 * `sources` is for dictionaries_retire_sources(). Return NULL on failure. */
struct dictionary *dictionary_train(struct bytes values, const size_t *sizes,
                                    uint32_t count, uint64_t sources);
void dictionary_free(struct dictionary *dictionary); /* accepts NULL */

struct dictionaries *dictionaries_new(void);
void dictionaries_free(struct dictionaries *all);

/* ---- Any thread may call these. ---- */

uint32_t dictionaries_current(const struct dictionaries *all);
/* The same, and add a reference unless the result is 0. */
uint32_t dictionaries_hold_current(struct dictionaries *all);
/* Drop (-1) a reference, or add (1) one beside another. Ignores number 0. */
void dictionaries_refer(struct dictionaries *all, uint32_t number,
                        int64_t change);
/* The result lasts as long as a reference does. NULL: there is none. */
const struct dictionary *dictionaries_get(const struct dictionaries *all,
                                          uint32_t number);
bool dictionaries_is_retired(const struct dictionaries *all, uint32_t number);
uint64_t dictionaries_references(const struct dictionaries *all,
                                 uint32_t number);
/* Retire it, and encode nothing more with it. */
void dictionaries_withdraw(struct dictionaries *all, uint32_t number);

/* Return the size, or 0 if it exceeds `capacity`. The dictionary need not have
 * been added. */
size_t dictionaries_encode(struct dictionaries *all,
                           const struct dictionary *dictionary,
                           struct bytes value, char *out, size_t capacity);
/* Return false unless the result has exactly `size` bytes. */
bool dictionaries_decode(struct dictionaries *all, uint32_t number,
                         struct bytes encoded, char *out, size_t size);

struct dictionary_counts {
    uint32_t kept, retired; /* now; the first includes the second */
    uint64_t added, damaged;
};
struct dictionary_counts dictionaries_count(const struct dictionaries *all);

/* ---- The caller serializes these. ---- */

/* Take it over and make it current. A number must be free. */
void dictionaries_add(struct dictionaries *all, struct dictionary *dictionary);
/* Retire all that share a bit with `sources`. The current one stays current. */
void dictionaries_retire_sources(struct dictionaries *all, uint64_t sources);
/* Free the unused ones, retire little used ones, and check one for damage. */
void dictionaries_tick(struct dictionaries *all);
/* For tests: overwrite the current one's content. */
void dictionaries_damage(struct dictionaries *all);

#endif

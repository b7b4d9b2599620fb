/*
 * spelling.h - find the name that a misspelt word was meant to be.
 */
#ifndef BASE_SPELLING_H
#define BASE_SPELLING_H

#include "base/bytes.h"

struct spelling {
    struct bytes word;
    const char *nearest; /* NULL: no name so far is near enough */
    uint32_t distance;   /* the next name must need fewer edits */
};

struct spelling spelling_of(struct bytes word);
void spelling_offer(struct spelling *spelling, const char *name);

#endif

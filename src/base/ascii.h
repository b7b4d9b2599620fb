/*
 * ascii.h - white space, prefixes and hexadecimal digits, in any locale.
 */
#ifndef BASE_ASCII_H
#define BASE_ASCII_H

#include "base/bytes.h"

static inline bool
ascii_is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline bool
ascii_starts_with(struct bytes text, const char *prefix)
{
    return text.size >= strlen(prefix) &&
           memcmp(text.data, prefix, strlen(prefix)) == 0;
}

/* Return the value of a digit in either case, or -1. */
static inline int
ascii_hex_value(char c)
{
    if (c >= '0' && c <= '9') return c - '0';
    if (c >= 'a' && c <= 'f') return c - 'a' + 10;
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

#endif

/*
 * sha1.h - the digest that names a script.
 */
#ifndef REDIS_SCRIPT_SHA1_H
#define REDIS_SCRIPT_SHA1_H

#include "base/bytes.h"

enum { SHA1_DIGITS = 40 };

/* Lower-case hexadecimal, without a terminator. */
struct sha1 {
    char digits[SHA1_DIGITS];
};

struct sha1 sha1_of(struct bytes data);
/* Accept either case. Return false if the length is wrong. */
bool sha1_parse(struct bytes text, struct sha1 *sha1);

#endif

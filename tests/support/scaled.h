/*
 * scaled.h - SCALED(full, short): how much of it. Short where a sanitizer makes
 * everything ten times as slow: there it is the kinds of things done that
 * count, the others builds do them often.
 */
#ifndef SUPPORT_SCALED_H
#define SUPPORT_SCALED_H

#include <stdlib.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define IS_SANITIZED 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define IS_SANITIZED 1
#endif
#endif
#ifndef IS_SANITIZED
#define IS_SANITIZED 0
#endif

#define SCALED(full, short) (IS_SANITIZED ? (short) : (full))

/* Return true under utils/test --full. */
static inline bool
is_full_run(void)
{
    const char *full = getenv("KULA_FULL");

    return full != NULL && full[0] == '1';
}

static inline bool
is_release_run(void)
{
    const char *release = getenv("KULA_RELEASE");

    return release != NULL && release[0] == '1';
}

#endif

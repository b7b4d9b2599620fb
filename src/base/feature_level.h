/*
 * feature_level.h - the levels that gate what the previous release cannot
 * understand. "Feature levels" in src/README has the rules.
 */
#ifndef BASE_FEATURE_LEVEL_H
#define BASE_FEATURE_LEVEL_H

enum {
    FEATURE_LEVEL_12 = 12, /* release 1.0 */
    FEATURE_LEVEL_13 = 13, /* release 2.0 */
    /* A node runs no lower one; see system/server/upgrade/README. */
    FEATURE_LEVEL_FLOOR = FEATURE_LEVEL_12,
    FEATURE_LEVEL_MAX = FEATURE_LEVEL_13,
};

#endif
